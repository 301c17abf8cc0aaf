//! Chooses another owner for a producer that the balancer's choice fails to deliver.

use std::collections::BTreeMap;

use super::failed_moves::Purpose;
use super::state::GroupState;
use crate::controller::group::plan::PlanContext;
use crate::placement::Candidate;
use crate::util::Name;

/// The number of producers of each member, including those that it has just been chosen for.
pub(super) struct Substitutes(BTreeMap<Name, usize>);

impl Substitutes {
    pub(super) fn of(state: &GroupState) -> Substitutes {
        let mut loads: BTreeMap<Name, usize> = BTreeMap::new();
        for owner in state.owners().values() {
            *loads.entry(owner.clone()).or_default() += 1;
        }
        Substitutes(loads)
    }

    /// Chooses the most ready of the `candidates`, then one that has not failed with other producers, then the least
    /// loaded.
    pub(super) fn choose<'c>(
        &mut self,
        producer: &Name,
        candidates: impl Iterator<Item = &'c Candidate>,
        state: &GroupState,
        context: PlanContext<'_>,
    ) -> Option<&'c Name> {
        let loads = &self.0;
        let has_failed = |name: &Name| state.failed.obstacle(producer, name, Purpose::Ranking).is_some();
        let has_memory =
            |each: &&Candidate| each.most_producers.is_none_or(|most| loads.get(&each.name) < Some(&(most as usize)));
        let chosen = candidates
            .filter(|each| each.readiness().is_available() && context.can_connect(&each.name, producer))
            .filter(has_memory)
            .min_by_key(|each| (each.readiness(), has_failed(&each.name), loads.get(&each.name)))?;
        *self.0.entry(chosen.name.clone()).or_default() += 1;
        Some(&chosen.name)
    }
}
