//! Chooses the owner of each producer, by translating between the planner's state and [`crate::placement`].

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use super::state::GroupState;
use super::{GroupPlanner, reach};
use crate::config::model::Producer;
use crate::controller::group::plan::{PlanContext, PlanOutcome};
use crate::placement::{Load, PlacementInput, Role, Tolerance, Unit, Weight};
use crate::util::sorted_lookup::SortedLookup;
use crate::util::{Name, Now};

/// Metric sets are balanced only when every sampler that is up has reported its own, or this long after the first
/// placement. Before that, each report would move sets back and forth.
const WEIGHTS_TIMEOUT: Duration = Duration::from_mins(1);
/// How often the group is planned while it waits for samplers to report the weights of their metric sets.
const WEIGHTS_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How often the group is planned while an aggregator waits for a downstream connection.
const DOWNSTREAM_POLL_INTERVAL: Duration = Duration::from_secs(1);

impl GroupPlanner {
    /// Returns whether all samplers have reported the weights of their metric sets, or have had the time to do so.
    /// An unreadable sampler is still being collected, so a guess of its weight must move nothing.
    pub(crate) fn has_weights(&self, context: PlanContext<'_>) -> bool {
        // Another maestro instance may not have published the weights of its samplers yet.
        let is_awaited = |daemon: &Name| context.views.of(daemon).is_none() && context.site.cluster.is_managed(daemon);
        let is_unreadable = |daemon: &Name| {
            context.views.of(daemon).is_some_and(|view| view.source.is_unreadable && view.source.sets.is_none())
        };
        let mut samplers = context.group.producers.values().map(|producer| &producer.daemon);
        if self.placed_at.is_some_and(|placed_at| context.now.mono >= placed_at + WEIGHTS_TIMEOUT) {
            !samplers.any(is_unreadable)
        } else {
            are_weights_known(context) && !samplers.any(is_awaited)
        }
    }

    /// Returns the input of the placement algorithm.
    pub(crate) fn situation(&self, context: PlanContext<'_>) -> PlacementInput {
        let producers = placeable_producers(context);
        let candidates = self.eligibility.candidates(&self.state, context, self.placed_at);
        let may_balance = !context.is_weighed || (self.is_placed() && self.has_weights(context));
        let is_weight_known = |producer: &Producer| context.views.load_of(producer).is_some();
        PlacementInput {
            units: units(&self.state, context, &producers),
            producers: producers.into_iter().cloned().collect(),
            is_weighed: context.is_weighed && context.group.producers.values().any(is_weight_known),
            band: if may_balance { context.settings.band } else { Tolerance::NO_BALANCING },
            advertised: reach::of_advertised(&self.state, &self.roster.presences, context, &candidates),
            advertisers: advertisers(context).into_iter().filter(|(daemon, producer)| daemon != producer).collect(),
            is_placed: self.is_placed(),
            pace: None,
            candidates,
        }
    }
}

/// Runs the placement algorithm, and records the preferred aggregators. Returns the new owner of each producer that
/// should move.
pub(super) fn choose_owners(
    state: &mut GroupState,
    situation: &PlacementInput,
    now: Now,
    outcome: &mut PlanOutcome,
) -> BTreeMap<Name, Name> {
    if situation.band == Tolerance::NO_BALANCING {
        outcome.requeue_by(now.mono + WEIGHTS_POLL_INTERVAL);
    }
    let mut roles = situation.candidates.iter().zip(situation.roles());
    if roles.any(|(candidate, role)| candidate.is_disconnected && role == Role::Keeps) {
        outcome.requeue_by(now.mono + DOWNSTREAM_POLL_INTERVAL);
    }
    let placement = situation.place();
    let units = || situation.producers.iter().zip(&situation.units);
    for ((producer, unit), home) in units().zip(&placement.homes) {
        if unit.home != *home
            && let Some(home) = situation.name_of(*home)
        {
            state.homes.insert(producer.clone(), home.clone());
            outcome.homes_changed = true;
        }
    }
    let mut new_owners = BTreeMap::new();
    for ((producer, unit), owner) in units().zip(&placement.owners) {
        if unit.owner != *owner
            && let Some(owner) = situation.name_of(*owner)
        {
            new_owners.insert(producer.clone(), owner.clone());
        }
    }
    new_owners
}

/// Returns the advertised producer of each daemon, by daemon name.
pub(super) fn advertisers(context: PlanContext<'_>) -> BTreeMap<Name, Name> {
    context.group.advertised().map(|producer| (producer.daemon.clone(), producer.name.clone())).collect()
}

/// Returns the total load of some producers; `None` if the group is not balanced by metric sets, or if the load of a
/// producer is unknown although its daemon is not down.
pub(super) fn load_of<'a>(context: PlanContext<'_>, producers: impl IntoIterator<Item = &'a Name>) -> Option<Load> {
    if !context.is_weighed {
        return None;
    }
    producers.into_iter().try_fold(Load::default(), |total, name| {
        let load = context.views.load_of(context.group.producers.get(name)?);
        Some(total.and(load.or_else(|| context.is_down(name).then(Load::default))?))
    })
}

/// Returns whether the balancer has all the weights that it needs. A group that is balanced by metric sets needs those
/// of every sampler, except samplers that are down or have no view.
pub(super) fn are_weights_known(context: PlanContext<'_>) -> bool {
    let mut samplers = context.group.producers.values().filter_map(|producer| context.views.of(&producer.daemon));
    !context.is_weighed || samplers.all(|view| view.source.sets.is_some() || view.contact.is_down())
}

/// Returns the producers that need an owner, in order: all except bridges and split producers, whose parts
/// (shares) are listed instead.
pub(super) fn placeable_producers(context: PlanContext<'_>) -> Vec<&Name> {
    let split: BTreeSet<&Name> =
        context.group.producers.values().filter_map(|producer| Some(&producer.share.as_ref()?.of)).collect();
    context.group.collected_producers().filter(|name| !split.contains(name)).collect()
}

/// Returns the weight and the current aggregators of each producer. Aggregators are given by their index in the group.
fn units(state: &GroupState, context: PlanContext<'_>, producers: &[&Name]) -> Vec<Unit> {
    let indices: HashMap<&Name, u16> = context.group.aggregators.iter().zip(0..).collect();
    let indices = &indices;
    let indices_in = |map| {
        let mut aggregators = SortedLookup::new(map);
        producers.iter().map(move |producer| indices.get(&aggregators.get(*producer)?).copied())
    };
    let mut homes = indices_in(&state.homes);
    let mut owners = indices_in(state.owners());
    let mut standbys = indices_in(&state.standbys);
    let unit = |weight| Unit {
        weight,
        home: homes.next().flatten(),
        owner: owners.next().flatten(),
        standby: standbys.next().flatten(),
    };
    weights(context, producers).into_iter().map(unit).collect()
}

/// Returns the weight of each producer: that of its metric sets, or the same for all. A sampler with unknown sets gets
/// the average weight, so that many samplers that are down do not all end up on one aggregator.
pub(crate) fn weights(context: PlanContext<'_>, producers: &[&Name]) -> Vec<Weight> {
    if !context.is_weighed {
        return vec![Weight::unit(); producers.len()];
    }
    let weight = |name: &&Name| Some(context.views.load_of(context.group.producers.get(*name)?)?.weight);
    let weights: Vec<Option<Weight>> = producers.iter().map(weight).collect();
    let known: Vec<Weight> = weights.iter().flatten().copied().collect();
    let average = if known.is_empty() { Weight::unit() } else { Weight::average(&known) };
    weights.into_iter().map(|weight| weight.unwrap_or(average)).collect()
}
