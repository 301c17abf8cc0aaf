//! The memory of a group's planner from one plan to the next.

use std::collections::{BTreeMap, BTreeSet};

use crate::cluster::{AggregatorGroup, Producer, share_name};
use crate::facts::Moving;
use crate::notation::time::{MonoTime, Now};
use crate::notation::{Name, NameSet};

/// Which aggregator of a group collects which producer, and which hand-overs are under way.
#[derive(Debug, Default)]
pub(super) struct GroupState {
    /// The aggregator that should collect each producer from now on.
    pub(super) owners: BTreeMap<Name, Name>,
    /// The aggregator that each configured producer belongs to when none is away.
    pub(super) homes: BTreeMap<Name, Name>,
    /// Producers that still run on another aggregator than their owner, by the producer and that other aggregator.
    pub(super) handovers: BTreeMap<(Name, Name), Handover>,
    /// The aggregator that each producer stands by on.
    pub(super) standbys: BTreeMap<Name, Name>,
    /// Producers that could not be moved, and until when they stay where they are.
    pub(super) pinned: BTreeMap<Name, MonoTime>,
    /// Producers that advertised themselves, and since when they have been seen.
    pub(super) advertised: BTreeMap<Name, MonoTime>,
    /// The daemons that these stand for, each with its producer, as far as that is known.
    pub(super) advertisers: BTreeMap<Name, Name>,
    /// Aggregators that have come back, or are no longer drained, and may not have all their work yet.
    pub(super) returned: BTreeSet<Name>,
    /// Producers that have just moved, and until when the levels above may fetch their sets quickly.
    pub(super) boosted: BTreeMap<Name, MonoTime>,
    /// Samples of all have come since the group was placed.
    pub(super) has_delivered: bool,
}

/// A producer that still runs on an aggregator which is not its owner.
#[derive(Debug)]
pub(super) struct Handover {
    /// Since when its owner should take over.
    pub(super) since: MonoTime,
    /// The plan has decided on the move, so the operator is told of it. `false` for a misplaced producer.
    pub(super) is_planned: bool,
    /// The new owner fetches its sets quickly at first.
    pub(super) is_boosted: bool,
    /// The owner has taken over, and the producer is being stopped on the former aggregator. The hand-over stays on the
    /// list until that has happened. Otherwise a producer whose stop fails would be taken for a misplaced one.
    pub(super) is_stopping: bool,
}

impl Handover {
    pub(super) fn since(now: Now) -> Handover {
        Handover { since: now.mono, is_planned: false, is_boosted: false, is_stopping: false }
    }
}

impl GroupState {
    /// Forgets producers that the configuration no longer has or that have been cut into shares, and aggregators that
    /// have left the group.
    pub(super) fn keep(&mut self, group: &AggregatorGroup) {
        let GroupState { owners, homes, handovers, standbys, pinned, advertised, returned, .. } = self;
        let is_member = |aggregator: &Name| group.aggregators.binary_search(aggregator).is_ok();
        let is_configured = |name: &Name| group.producers.contains_key(name);
        let has_home = |name: &Name| is_configured(name) && !is_cut(group, name);
        let is_placed = |name: &Name| has_home(name) || advertised.contains_key(name);
        returned.retain(is_member);
        owners.retain(|name, owner| is_placed(name) && is_member(owner));
        homes.retain(|name, home| has_home(name) && is_member(home));
        standbys.retain(|name, standby| is_placed(name) && is_member(standby));
        handovers.retain(|(name, from), _| (is_configured(name) || advertised.contains_key(name)) && is_member(from));
        pinned.retain(|name, _| is_configured(name));
    }

    /// The producers that an aggregator should collect.
    pub(super) fn owned_by(&self, aggregator: &Name) -> impl Iterator<Item = &Name> {
        self.owners.iter().filter(move |(_, owner)| *owner == aggregator).map(|(producer, _)| producer)
    }

    /// How many producers an aggregator collects or has yet to hand over.
    pub(super) fn left_on(&self, aggregator: &Name) -> usize {
        let handed_over = self.handovers.keys().filter(|(_, from)| from == aggregator).map(|(producer, _)| producer);
        self.owned_by(aggregator).chain(handed_over).collect::<BTreeSet<_>>().len()
    }

    /// The producers that an aggregator collects until their owners have taken over, with these owners. If the
    /// aggregator is lost, nobody may collect them for a moment.
    pub(super) fn handed_over_by<'a>(
        &'a self,
        group: &'a AggregatorGroup,
        from: &Name,
    ) -> impl Iterator<Item = (&'a Name, &'a Name)> {
        let under_way = self.handovers.iter().filter(move |((_, on), handover)| on == from && !handover.is_stopping);
        under_way.flat_map(move |((producer, _), _)| self.successors(group, producer))
    }

    /// A producer with its owner. If it has been cut into shares, these shares with their owners.
    pub(super) fn successors<'a>(&'a self, group: &'a AggregatorGroup, producer: &Name) -> Vec<(&'a Name, &'a Name)> {
        match self.owners.get_key_value(producer) {
            Some(own) => vec![own],
            None => shares_of(group, producer).filter_map(|share| self.owners.get_key_value(&share.name)).collect(),
        }
    }
}

/// Returns the shares into which a producer has been split. They follow it in the order of names.
pub(in crate::controller) fn shares_of<'g>(
    group: &'g AggregatorGroup,
    whole: &Name,
) -> impl Iterator<Item = &'g Producer> + use<'g> {
    let following = group.producers.range(share_name(whole, 1)..).map(|(_, producer)| producer);
    let whole = whole.clone();
    following.take_while(move |producer| producer.share.as_ref().is_some_and(|share| share.of == whole))
}

/// Whether a producer has been cut into shares.
pub(super) fn is_cut(group: &AggregatorGroup, producer: &Name) -> bool {
    shares_of(group, producer).next().is_some()
}

/// Producers by the aggregator that they leave and the one that they go to.
#[derive(Debug, Default)]
pub(super) struct Moves(BTreeMap<(Name, Name), NameSet>);

impl Moves {
    pub(super) fn add(&mut self, from: &Name, to: &Name, producer: &Name) {
        self.0.entry((from.clone(), to.clone())).or_default().insert(producer.clone());
    }

    pub(super) fn all(self) -> impl Iterator<Item = Moving> {
        self.0.into_iter().map(|((from, to), producers)| Moving { from, to, producers })
    }
}
