//! Reports the drain of an aggregator to operators: when it begins, when no producer is left, and when it ends.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use super::state::GroupState;
use crate::controller::drains::{Drain, DrainCause};
use crate::controller::plan::{PlanContext, PlanOutcome};
use crate::facts::ClusterEvent;
use crate::notation::Name;
use crate::notation::words::many;
use crate::status::Drained;

/// Remembers which drains have been reported, so that each change is reported once.
#[derive(Debug, Default)]
pub(super) struct DrainEvents {
    reported: BTreeMap<Name, DrainPhase>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum DrainPhase {
    HasProducers,
    Empty,
}

impl DrainEvents {
    /// Adds an event for each drain that has changed. An aggregator whose drain has ended is marked as returned.
    pub(super) fn report(&mut self, state: &mut GroupState, context: PlanContext<'_>, outcome: &mut PlanOutcome) {
        // The drain of an aggregator that is being removed never ends, and is not reported.
        let is_being_removed =
            |aggregator: &Name| context.drains.of(aggregator).is_some_and(|drain| drain.cause == DrainCause::Removal);
        self.reported.retain(|name, _| context.group.aggregators.contains(name) && !is_being_removed(name));
        for aggregator in context.group.aggregators.iter().filter(|aggregator| !is_being_removed(aggregator)) {
            let change = match context.drains.of(aggregator) {
                Some(drain) => self.on_drained(state, context, aggregator, drain),
                None => self.on_not_drained(state, aggregator),
            };
            if let Some(change) = change {
                outcome.facts.push(ClusterEvent::info(format!("aggregator {aggregator} {change}")).of([aggregator]));
            }
        }
    }

    /// Records the phase of a drain, and describes it if the drain has just begun or completed.
    fn on_drained(
        &mut self,
        state: &GroupState,
        context: PlanContext<'_>,
        aggregator: &Name,
        drain: Drain,
    ) -> Option<String> {
        let remaining = state.remaining_on(aggregator);
        let phase = if remaining == 0 { DrainPhase::Empty } else { DrainPhase::HasProducers };
        match self.reported.insert(aggregator.clone(), phase) {
            None => Some(describe_start(context, drain, remaining)),
            Some(DrainPhase::HasProducers) if phase == DrainPhase::Empty => {
                Some(format!("is drained: it has {}", Drained::DONE))
            }
            // If the aggregator has producers again, that was reported with the failure of the other aggregators.
            Some(_) => None,
        }
    }

    /// Describes the end of an aggregator's drain, if it was drained until now.
    fn on_not_drained(&mut self, state: &mut GroupState, aggregator: &Name) -> Option<String> {
        self.reported.remove(aggregator)?;
        state.returned.insert(aggregator.clone());
        Some("is no longer drained: its producers come back".to_owned())
    }
}

/// Describes a drain that has just begun, or that began before this instance started. The aggregator has `remaining`
/// producers.
fn describe_start(context: PlanContext<'_>, drain: Drain, remaining: usize) -> String {
    let since = drain.since.map_or_else(String::new, |since| {
        let since = SystemTime::UNIX_EPOCH + Duration::from_millis(since.as_millis());
        format!(" since {}", humantime::format_rfc3339_seconds(since))
    });
    let cause = match drain.cause {
        DrainCause::Command => "maestro_ctrl drain",
        DrainCause::StoreFailure => "it cannot store, and another one of its group can",
        DrainCause::Configuration | DrainCause::Removal => "as configured",
    };
    let count = many(remaining, "producer");
    let effect = if remaining == 0 {
        ", collects nothing, and may be taken out of service".to_owned()
    } else if context.up().all(|(aggregator, _)| context.drains.is_drained(aggregator)) {
        format!(", but no other of its group can take over: it goes on with its {count}")
    } else {
        format!(": handing over its {count}")
    };
    format!("is drained{since} ({cause}){effect}")
}
