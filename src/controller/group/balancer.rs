//! Decides which aggregator of a group should collect each producer.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use super::state::GroupState;
use super::{GroupPlanner, advertised};
use crate::controller::plan::{PlanContext, PlanOutcome};
use crate::controller::view::Health;
use crate::notation::Name;
use crate::notation::time::Now;
use crate::placement::{Band, Load, Situation, Unit, Weight};

/// Metric sets are balanced only when every sampler that is up has told of its own, or so long after the first
/// placement. Before that, each sampler that tells its weight would move sets to and fro.
const COMPLETE_AFTER: Duration = Duration::from_secs(60);
/// While some samplers have not told of their sets, the group is planned again after this time.
const TRY_AGAIN: Duration = Duration::from_secs(1);
/// With a band as wide as this, only producers without an aggregator are placed.
const NO_BALANCING: Band = Band { percent: 10_000 };

impl GroupPlanner {
    /// All that decides who should collect what.
    pub(in crate::controller) fn situation(&self, c: PlanContext<'_>) -> Situation {
        let (names, candidates) = (units_of(c), self.eligibility.candidates(c));
        let is_complete = |placed_at| c.now.mono >= placed_at + COMPLETE_AFTER || are_sets_known(c);
        let is_balanced = !c.is_weighed || self.placed_at.is_some_and(is_complete);
        Situation {
            units: units(&self.state, c, &names),
            producers: names.into_iter().cloned().collect(),
            is_weighed: c.is_weighed,
            band: if is_balanced { c.settings.band } else { NO_BALANCING },
            advertised: advertised::placeable(&self.state, c, &candidates),
            is_placed: self.is_placed(),
            candidates,
        }
    }
}

/// Says which aggregator should collect each producer that is advertised or moves, and notes where the configured belong.
pub(super) fn target(
    state: &mut GroupState,
    situation: &Situation,
    now: Now,
    changes: &mut PlanOutcome,
) -> BTreeMap<Name, Name> {
    if situation.band == NO_BALANCING {
        changes.requeue_by(now.mono + TRY_AGAIN);
    }
    let placement = situation.place();
    for ((name, unit), home) in situation.producers.iter().zip(&situation.units).zip(&placement.homes) {
        if unit.home != *home
            && let Some(home) = situation.name_of(*home)
        {
            state.homes.insert(name.clone(), home.clone());
            changes.homes_changed = true;
        }
    }
    let advertised = situation.advertised.keys().zip(situation.place_advertised(&placement));
    let configured = situation.producers.iter().zip(&situation.units).zip(placement.owners);
    let moved = configured.filter(|((_, unit), owner)| unit.owner != *owner).map(|((name, _), owner)| (name, owner));
    moved
        .chain(advertised)
        .filter_map(|(name, owner)| Some((name.clone(), situation.name_of(owner)?.clone())))
        .collect()
}

/// Says where each producer stands by: on the aggregator that would take it over.
pub(super) fn standbys(situation: &Situation) -> BTreeMap<Name, Name> {
    let placed = situation.producers.iter().zip(situation.standbys());
    placed.filter_map(|(name, standby)| Some((name.clone(), situation.name_of(standby)?.clone()))).collect()
}

/// The load of some producers together.
pub(super) fn load_of<'a>(c: PlanContext<'_>, producers: impl IntoIterator<Item = &'a Name>) -> Load {
    let known = producers.into_iter().filter_map(|name| c.views.load_of(c.group.producers.get(name)?));
    known.fold(Load::default(), Load::and)
}

/// Whether the sets of all samplers of the group are known, except for samplers that are down or have no view.
pub(super) fn are_sets_known(c: PlanContext<'_>) -> bool {
    c.group.producers.values().all(|producer| match c.views.of(&producer.daemon) {
        None => true,
        Some(view) => view.source.sets.is_some() || view.health == Health::Down,
    })
}

/// The producers to place: all but those that have been cut into shares.
pub(super) fn units_of<'a>(c: PlanContext<'a>) -> Vec<&'a Name> {
    let cut: BTreeSet<&Name> =
        c.group.producers.values().filter_map(|producer| Some(&producer.share.as_ref()?.of)).collect();
    c.group.producers.keys().filter(|name| !cut.contains(name)).collect()
}

fn units(state: &GroupState, c: PlanContext<'_>, names: &[&Name]) -> Vec<Unit> {
    let numbers: HashMap<&Name, u16> = c.group.aggregators.iter().zip(0..).collect();
    let numbers_in = |placed| aggregators_of(names, placed).map(|aggregator| numbers.get(aggregator?).copied());
    let placed = numbers_in(&state.homes).zip(numbers_in(&state.owners)).zip(numbers_in(&state.standbys));
    let weighed = weights(c, names).into_iter().zip(placed);
    weighed.map(|(weight, ((home, owner), standby))| Unit { weight, home, owner, standby }).collect()
}

/// The aggregators of many producers. Both lists are sorted, and walking through both is much faster than a search for
/// each producer.
fn aggregators_of<'m>(producers: &[&Name], placed: &'m BTreeMap<Name, Name>) -> impl Iterator<Item = Option<&'m Name>> {
    let mut placed = placed.iter().peekable();
    producers.iter().map(move |producer| {
        while placed.next_if(|(before, _)| *before < *producer).is_some() {}
        placed.next_if(|(found, _)| found == producer).map(|(_, aggregator)| aggregator)
    })
}

/// The weight of each producer: the same for all, or what its metric sets weigh. A sampler of which nothing is known
/// weighs as much as the others do on average, so that many samplers that are down do not all end on one aggregator.
fn weights(c: PlanContext<'_>, names: &[&Name]) -> Vec<Weight> {
    if !c.is_weighed {
        return vec![Weight::unit(); names.len()];
    }
    let weight = |name: &&Name| Some(c.views.load_of(c.group.producers.get(*name)?)?.weight);
    let known: Vec<Option<Weight>> = names.iter().map(weight).collect();
    let told: Vec<Weight> = known.iter().flatten().copied().collect();
    let average = if told.is_empty() { Weight::unit() } else { Weight::average(&told) };
    known.into_iter().map(|weight| weight.unwrap_or(average)).collect()
}
