//! The first plan of a group without its handovers, for a [`Rehearsal`](crate::controller::Rehearsal).

use std::collections::BTreeMap;

use super::assignments::{self, Assignments};
use super::state::GroupState;
use super::{GroupPlanner, adoption};
use crate::controller::group::plan::{PlanContext, PlanOutcome};
use crate::util::Name;

impl GroupPlanner {
    pub(crate) fn adopt_without_plan(&mut self, context: PlanContext<'_>) {
        self.eligibility.update(context, None, &mut self.state, &mut PlanOutcome::default());
        adoption::adopt(&mut self.state, context);
        self.placed_at = Some(context.now.mono);
    }

    /// Returns the assignments in which these producers have their new owners, and each runs only on its owner.
    pub(crate) fn assignments_after(&self, new_owners: BTreeMap<Name, Name>, context: PlanContext<'_>) -> Assignments {
        let mut state = GroupState::default();
        for (producer, owner) in self.state.owners().iter().chain(&new_owners) {
            state.adopt(producer, owner);
        }
        let mut assignments = assignments::build(
            &state,
            &self.roster,
            &self.assignments,
            context,
            self.known_since,
            &mut PlanOutcome::default(),
        );
        for (aggregator, assignment) in &mut assignments {
            let of_others =
                state.owners().iter().filter(|(_, owner)| *owner != aggregator).map(|(producer, _)| producer);
            assignment
                .stopped
                .extend(of_others.filter(|producer| context.views.running(aggregator, producer).is_some()).cloned());
        }
        assignments
    }
}
