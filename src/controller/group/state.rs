//! The state that a group's planner keeps from one plan to the next.
//!
//! Owners and handovers change only through the transitions of [`GroupState`]:
//!
//! ```text
//!                 adopt, reassign
//!                       │
//!                       ▼      begin_handover, find_leftover
//!                   one owner ───────────────────────────────▶ Overlapping
//!                     ▲   ▲                                      │    │
//!                     │   └────────────── give_back ─────────────┘    │ stop_previous
//!                     └───────── finish ───────── Stopping ◀──────────┘
//! ```

use std::collections::{BTreeMap, BTreeSet};

use super::failed_moves::FailedMoves;
use super::holds::Holds;
use crate::config::model::{AggregatorGroup, Producer, share_name};
use crate::report::Moving;
use crate::report::catalog::events::balancing::HandoverCause;
use crate::util::{MonoTime, Name, NameSet};

/// Which aggregator of a group collects which producer, and which handovers are in progress.
#[derive(Debug, Default)]
pub(super) struct GroupState {
    /// The aggregator that should collect each producer from now on.
    owners: BTreeMap<Name, Name>,
    /// The preferred aggregator of each producer.
    pub(super) homes: BTreeMap<Name, Name>,
    /// The producers that still run on an aggregator other than their owner.
    handovers: BTreeMap<HandoverKey, Handover>,
    pub(super) overlaps: BTreeMap<Name, Overlap>,
    /// The aggregator on which each producer stands by.
    pub(super) standbys: BTreeMap<Name, Name>,
    pub(super) failed: FailedMoves,
    /// The aggregators to which the next level must reconnect after the current handovers.
    pub(super) to_renew: BTreeSet<Name>,
    /// Until when samplers may be creating their metric sets again, for a new `config` of a plugin.
    pub(super) reloading_until: Option<MonoTime>,
    /// The producers that have just got their first owner, and until when they stay there.
    pub(super) newly_placed: BTreeMap<Name, MonoTime>,
    /// The aggregators that are back from an outage or a drain, and may not have all their producers yet.
    pub(super) returned: BTreeSet<Name>,
    /// Why the latest plan has left moves waiting.
    pub(super) holds: Holds,
    /// Whether the aggregators already had ready metric sets when this maestro instance began to manage the group.
    pub(super) was_collecting: bool,
    /// Whether the group has finished starting: every producer has delivered a sample since the group was placed. One
    /// producer is enough if the group was already collecting.
    pub(super) has_delivered: bool,
}

/// A storing aggregator runs producers of other owners. Unlike a handover, this outlasts a failover.
#[derive(Debug)]
pub(super) struct Overlap {
    pub(super) since: MonoTime,
    /// The aggregator's count of delays at that time.
    pub(super) earlier_delays: u64,
}

/// Identifies a handover. A producer that runs on several aggregators has several handovers, which sort next to each
/// other.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct HandoverKey {
    pub(super) producer: Name,
    /// The aggregator that must give up the producer.
    pub(super) from: Name,
}

impl HandoverKey {
    pub(super) fn new(producer: &Name, from: &Name) -> HandoverKey {
        HandoverKey { producer: producer.clone(), from: from.clone() }
    }
}

/// The state of a producer that still runs on an aggregator other than its owner.
#[derive(Debug)]
pub(super) struct Handover {
    pub(super) cause: Cause,
    /// When the current owner was asked to take over.
    pub(super) since: MonoTime,
    /// From when the timeout counts.
    pub(super) timed_since: MonoTime,
    pub(super) phase: Phase,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Cause {
    /// The planner chose this move, so it is reported to operators.
    Planned(HandoverCause),
    /// The producer was found running on the wrong aggregator, or its owner has changed again.
    Leftover,
    /// The previous owner has failed to deliver the producer.
    Retry,
    /// The producer delivers nothing, and begins or ends a visit to another member.
    Scout,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    /// Both aggregators run the producer.
    Overlapping {
        /// When the downstream aggregators were last asked over which path they have the sets.
        asked_downstream_at: Option<MonoTime>,
    },
    /// The owner has taken over, and the previous aggregator is stopping the producer. The handover is kept until the
    /// stop succeeds. Otherwise a producer whose stop fails would be mistaken for a misplaced one.
    Stopping {
        /// Both aggregators offer sets that the next level fetches.
        may_race: bool,
    },
}

impl Handover {
    fn new(cause: Cause, now: MonoTime) -> Handover {
        Handover { cause, since: now, timed_since: now, phase: Phase::Overlapping { asked_downstream_at: None } }
    }

    pub(super) fn is_stopping(&self) -> bool {
        matches!(self.phase, Phase::Stopping { .. })
    }

    pub(super) fn is_planned(&self) -> bool {
        matches!(self.cause, Cause::Planned(_))
    }
}

/// The transitions.
impl GroupState {
    /// Gives a producer an owner on which it already runs, or is assumed to have run.
    pub(super) fn adopt(&mut self, producer: &Name, owner: &Name) {
        self.owners.insert(producer.clone(), owner.clone());
    }

    /// Changes the owner of a producer at once, because the previous one is down or does not run it. A handover from
    /// the new owner is cancelled, and those from other aggregators start over.
    pub(super) fn reassign(&mut self, producer: &Name, to: &Name, now: MonoTime) {
        let first_key = HandoverKey { producer: producer.clone(), from: Name::from("") };
        for (_, handover) in self.handovers.range_mut(first_key..).take_while(|(key, _)| key.producer == *producer) {
            *handover = Handover::new(Cause::Leftover, now);
        }
        self.handovers.remove(&HandoverKey::new(producer, to));
        self.owners.insert(producer.clone(), to.clone());
    }

    /// Changes the owner of a producer that keeps running on `key.from` until `to` is ready.
    pub(super) fn begin_handover(&mut self, key: HandoverKey, to: &Name, cause: Cause, now: MonoTime) {
        self.handovers.remove(&HandoverKey::new(&key.producer, to));
        self.owners.insert(key.producer.clone(), to.clone());
        self.handovers.insert(key, Handover::new(cause, now));
    }

    /// Notes that a producer runs on an aggregator other than its owner, unless that is known.
    pub(super) fn find_leftover(&mut self, key: HandoverKey, now: MonoTime) {
        self.handovers.entry(key).or_insert_with(|| Handover::new(Cause::Leftover, now));
    }

    pub(super) fn ask_downstream(&mut self, key: &HandoverKey, now: MonoTime) {
        self.set_phase(key, Phase::Overlapping { asked_downstream_at: Some(now) });
    }

    pub(super) fn extend(&mut self, key: &HandoverKey, now: MonoTime) {
        if let Some(handover) = self.handovers.get_mut(key) {
            handover.timed_since = now;
        }
    }

    pub(super) fn stop_previous(&mut self, key: &HandoverKey, may_race: bool) {
        self.set_phase(key, Phase::Stopping { may_race });
    }

    pub(super) fn withdraw_stop(&mut self, key: &HandoverKey) {
        self.set_phase(key, Phase::Overlapping { asked_downstream_at: None });
    }

    /// Ends a handover, because the previous owner has stopped the producer or is down.
    pub(super) fn finish(&mut self, key: &HandoverKey) {
        self.handovers.remove(key);
    }

    /// Cancels a handover, and makes the previous owner the owner again. Returns the aggregator that was to take over.
    pub(super) fn give_back(&mut self, key: &HandoverKey) -> Option<Name> {
        self.handovers.remove(key);
        self.owners.insert(key.producer.clone(), key.from.clone())
    }

    /// Discards everything except the preferred aggregators.
    pub(super) fn reset(&mut self) {
        *self = GroupState { homes: std::mem::take(&mut self.homes), ..GroupState::default() };
    }

    fn set_phase(&mut self, key: &HandoverKey, phase: Phase) {
        if let Some(handover) = self.handovers.get_mut(key) {
            handover.phase = phase;
        }
    }

    /// Forgets the producers that have been removed or split, and the aggregators that have left the group.
    pub(super) fn retain_configured(&mut self, group: &AggregatorGroup) {
        let GroupState { owners, homes, handovers, overlaps, standbys, failed, returned, .. } = self;
        let is_member = |aggregator: &Name| group.aggregators.binary_search(aggregator).is_ok();
        let exists = |producer: &Name| group.producers.contains_key(producer);
        returned.retain(is_member);
        overlaps.retain(|aggregator, _| is_member(aggregator));
        for places in [owners, homes, standbys] {
            places
                .retain(|producer, aggregator| exists(producer) && !is_split(group, producer) && is_member(aggregator));
        }
        handovers.retain(|key, _| exists(&key.producer) && is_member(&key.from));
        failed.retain_producers(exists);
    }
}

impl GroupState {
    pub(super) fn owners(&self) -> &BTreeMap<Name, Name> {
        &self.owners
    }

    pub(super) fn handovers(&self) -> &BTreeMap<HandoverKey, Handover> {
        &self.handovers
    }

    /// Returns the cause of a move that has just begun.
    pub(super) fn cause_of(&self, moving: &Moving) -> Option<HandoverCause> {
        match self.handovers.get(&HandoverKey::new(moving.producers.first()?, &moving.from))?.cause {
            Cause::Planned(cause) => Some(cause),
            Cause::Leftover | Cause::Retry | Cause::Scout => None,
        }
    }

    pub(super) fn on_member_failed(&mut self, aggregator: &Name, now: MonoTime) {
        self.failed.on_member_failed(aggregator, |producer| self.owners.get(producer) == Some(aggregator), now);
    }

    /// Returns the producers that an aggregator should collect.
    pub(super) fn owned_by(&self, aggregator: &Name) -> impl Iterator<Item = &Name> {
        self.owners.iter().filter(move |(_, owner)| *owner == aggregator).map(|(producer, _)| producer)
    }

    /// Returns the other aggregators that own producers whose preferred aggregator is `home`, once for each such
    /// producer.
    pub(super) fn substitute_owners(&self, home: &Name) -> impl Iterator<Item = &Name> {
        let producers = self.homes.iter().filter(move |(_, aggregator)| *aggregator == home);
        producers.filter_map(|(producer, _)| self.owners.get(producer)).filter(move |owner| *owner != home)
    }

    /// Counts the producers that an aggregator owns or has yet to hand over.
    pub(super) fn remaining_on(&self, aggregator: &Name) -> usize {
        let leaving = self.handovers.keys().filter(|key| key.from == *aggregator).map(|key| &key.producer);
        self.owned_by(aggregator).chain(leaving).collect::<BTreeSet<_>>().len()
    }

    /// Returns whether an aggregator owns nothing, but still runs producers that other aggregators have taken over.
    pub(super) fn has_leftovers(&self, aggregator: &Name) -> bool {
        self.handovers.keys().any(|key| key.from == *aggregator) && self.owned_by(aggregator).next().is_none()
    }

    /// Returns the producers that `from` collects until their owners are ready, each with its owner. If `from` fails,
    /// these producers may be uncollected for a moment.
    pub(super) fn pending_handovers<'a>(
        &'a self,
        group: &'a AggregatorGroup,
        from: &Name,
    ) -> impl Iterator<Item = (&'a Name, &'a Name)> {
        let pending = self.handovers.iter().filter(move |(key, handover)| key.from == *from && !handover.is_stopping());
        pending.flat_map(move |(key, _)| self.successors(group, &key.producer))
    }

    /// Returns what takes over from a producer, as pairs of a producer and its owner: the producer itself or, if it has
    /// been split, its shares (the parts).
    pub(super) fn successors<'a>(&'a self, group: &'a AggregatorGroup, producer: &Name) -> Vec<(&'a Name, &'a Name)> {
        match self.owners.get_key_value(producer) {
            Some(owned) => vec![owned],
            None => shares_of(group, producer).filter_map(|share| self.owners.get_key_value(&share.name)).collect(),
        }
    }
}

/// Returns the shares of a split producer: the producers that each collect some of its metric sets. Their names sort
/// after the split producer's name.
pub(crate) fn shares_of<'g>(group: &'g AggregatorGroup, whole: &Name) -> impl Iterator<Item = &'g Producer> + use<'g> {
    let following = group.producers.range(share_name(whole, 1)..).map(|(_, producer)| producer);
    let whole = whole.clone();
    following.take_while(move |producer| producer.share.as_ref().is_some_and(|share| share.of == whole))
}

/// Returns whether a producer has been split into shares, each with some of its metric sets. Such a producer has no
/// owner; only its shares do.
pub(super) fn is_split(group: &AggregatorGroup, producer: &Name) -> bool {
    shares_of(group, producer).next().is_some()
}

/// Groups moving producers by their previous and their new aggregator.
#[derive(Debug, Default)]
pub(super) struct Moves(BTreeMap<Route, NameSet>);

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Route {
    from: Name,
    to: Name,
}

impl Moves {
    pub(super) fn add(&mut self, from: &Name, to: &Name, producer: &Name) {
        let route = Route { from: from.clone(), to: to.clone() };
        self.0.entry(route).or_default().insert(producer.clone());
    }

    /// Returns one entry for each pair of aggregators, in the order of their names.
    pub(super) fn into_grouped(self) -> impl Iterator<Item = Moving> {
        self.0.into_iter().map(|(Route { from, to }, producers)| Moving { from, to, producers })
    }
}
