//! Takes up the failures that happened before the first plan of a group, so that they are handled like any other.
//!
//! The checkpoint tells which aggregators have failed or restarted without a reported failover
//! ([`Checkpoint::has_open_failover`]), and which producers they should have had.
//!
//! [`Checkpoint::has_open_failover`]: crate::controller::checkpoint::Checkpoint::has_open_failover

use std::collections::{BTreeMap, BTreeSet};

use super::GroupPlanner;
use super::eligibility::Failure;
use super::state::{GroupState, Moves};
use crate::controller::group::plan::{MovePhase, PlanContext, PlanOutcome};
use crate::util::Name;

impl GroupPlanner {
    /// Begins a takeover for each open failover. A producer that runs nowhere gets its previous owner back, from which
    /// the plan then moves it. Returns the failures that leave such producers without an aggregator, and the producers
    /// whose owners are up.
    pub(super) fn inherit_failures(&mut self, context: PlanContext<'_>) -> (Vec<Failure>, Moves) {
        let mut failures = Vec::new();
        let mut settled = Moves::default();
        for (aggregator, producers) in interrupted_producers(&self.state, context) {
            for producer in &producers {
                if !self.state.owners().contains_key(producer) {
                    self.state.adopt(producer, aggregator);
                }
                let owner = &self.state.owners()[producer];
                if context.views.is_up(owner) {
                    settled.add(aggregator, owner, producer);
                }
            }
            // Nothing shows whether an unmanaged node was on, so the others decide when the failover is complete.
            let (managed, unmanaged): (Vec<_>, Vec<_>) = producers.iter().partition(|each| context.is_managed(each));
            self.takeovers.follow(context, aggregator, if managed.is_empty() { unmanaged } else { managed });
            if self.state.owned_by(aggregator).next().is_some()
                && let Some(reason) = context.views.of(aggregator).and_then(|view| view.source.down.clone())
            {
                failures.push(Failure { aggregator: aggregator.clone(), reason });
            }
        }
        (failures, settled)
    }

    /// Requests the boosts for the producers from [`Self::inherit_failures`], once the plan has chosen their owners. A
    /// restarted aggregator has no advertised producers yet, so its own may start elsewhere.
    pub(super) fn boost_inherited(&self, settled: Moves, context: PlanContext<'_>, outcome: &mut PlanOutcome) {
        let mut moves = Moves::default();
        for moving in settled.into_grouped() {
            for producer in &moving.producers {
                let has_yet_to_start = context.views.running(&moving.to, producer).is_none();
                let owner = self.state.owners().get(producer).filter(|_| has_yet_to_start).unwrap_or(&moving.to);
                moves.add(&moving.from, owner, producer);
            }
        }
        outcome.moved.extend(moves.into_grouped().map(|moving| (MovePhase::Lost, moving)));
    }
}

/// Returns the producers that each aggregator with an open failover was probably collecting.
fn interrupted_producers<'a>(state: &GroupState, context: PlanContext<'a>) -> BTreeMap<&'a Name, BTreeSet<Name>> {
    let aggregators = context.group.aggregators.iter();
    let failed: Vec<&Name> = aggregators.filter(|name| context.checkpoint.has_open_failover(name)).collect();
    let mut interrupted: BTreeMap<&Name, BTreeSet<Name>> = BTreeMap::new();
    for (producer, home) in state.homes.iter().filter(|_| !failed.is_empty()) {
        let is_drained = context.drains.is_drained(home);
        let previous = match failed.iter().find(|failed| **failed == home) {
            Some(home) if !is_drained => Some(home),
            _ if state.owners().contains_key(producer) => None,
            // The checkpoint does not record which aggregator stood in for the preferred one.
            _ if is_drained || !context.views.is_up(home) => failed.first(),
            _ => None,
        };
        if let Some(previous) = previous {
            interrupted.entry(previous).or_default().insert(producer.clone());
        }
    }
    interrupted
}
