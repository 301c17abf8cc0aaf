//! Chooses the aggregator on which each producer stands by: the one that would take it over.

use std::collections::BTreeMap;

use super::GroupPlanner;
use crate::controller::group::plan::PlanContext;
use crate::placement::{PlacementInput, Role, Tolerance, Weight, standby_roles};
use crate::util::Name;

/// The standbys are placed again only when these inputs change.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct StandbyInputs {
    owners: BTreeMap<Name, Name>,
    /// The role of each aggregator of the group.
    roles: Vec<Role>,
    /// The weight of each producer.
    weights: Vec<Weight>,
    band: Tolerance,
}

impl GroupPlanner {
    /// Places the standbys again if their inputs have changed. `balanced` is the input from which this plan has chosen
    /// the owners. Standbys follow the same weights and tolerance, so they too stay while weights are missing.
    pub(super) fn update_standbys(&mut self, context: PlanContext<'_>, balanced: &PlacementInput) {
        if !are_enabled(context) {
            return;
        }
        let roles = standby_roles(&self.eligibility.candidates(&self.state, context, self.placed_at));
        let weights = balanced.units.iter().map(|unit| unit.weight).collect();
        let inputs = StandbyInputs { owners: self.state.owners().clone(), roles, weights, band: balanced.band };
        if self.standby_inputs.as_ref() != Some(&inputs) {
            self.state.standbys = place(&self.situation(context));
            self.standby_inputs = Some(inputs);
        }
    }
}

/// Returns the standby aggregator of each producer. An advertised producer needs none, because it is connected to all.
fn place(situation: &PlacementInput) -> BTreeMap<Name, Name> {
    let placed = situation.producers.iter().zip(situation.standbys());
    let placed = placed.filter(|(producer, _)| !situation.advertised.contains_key(*producer));
    placed.filter_map(|(producer, standby)| Some((producer.clone(), situation.name_of(standby)?.clone()))).collect()
}

/// Returns whether a group has standbys. Two kinds of groups have none, whatever the setting:
///
/// - A group with subscriptions. Every connection delivers the subscribed messages, so each would arrive twice.
/// - A group with LDMS 4.4 that collects from aggregators. A set that moves between upstream aggregators stops being
///   updated there if a standby has also offered it.
pub(super) fn are_enabled(context: PlanContext<'_>) -> bool {
    let collects_from_aggregators =
        context.site.aggregators_below(context.name).is_some_and(|upstream| !upstream.is_empty());
    let is_v44 = |aggregator: &Name| context.views.of(aggregator).is_some_and(|view| view.is_v44);
    context.settings.standby
        && context.group.aggregators.len() > 1
        && context.group.subscriptions.is_empty()
        && !(collects_from_aggregators && context.group.aggregators.iter().any(is_v44))
}
