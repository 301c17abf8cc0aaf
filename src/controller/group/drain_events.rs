//! Tells the operator of the aggregators that are drained: when that begins, when nothing is left on them, and when it
//! ends.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use super::state::GroupState;
use crate::controller::drains::{Drain, DrainCause};
use crate::controller::plan::{PlanContext, PlanOutcome};
use crate::facts::Fact;
use crate::notation::Name;
use crate::notation::words::many;
use crate::status::Drained;

/// The drained aggregators that the operator has been told of, and whether as having nothing left.
#[derive(Debug, Default)]
pub(super) struct Told(BTreeMap<Name, bool>);

impl Told {
    pub(super) fn tell(&mut self, c: PlanContext<'_>, state: &mut GroupState, changes: &mut PlanOutcome) {
        let is_leaving =
            |aggregator: &Name| c.drains.of(aggregator).is_some_and(|drain| drain.cause == DrainCause::Removal);
        // The drain of an aggregator that leaves the configuration does not end: nothing comes back to it.
        self.0.retain(|name, _| c.group.aggregators.contains(name) && !is_leaving(name));
        for aggregator in c.group.aggregators.iter().filter(|aggregator| !is_leaving(aggregator)) {
            let told = match c.drains.of(aggregator) {
                None if self.0.remove(aggregator).is_none() => continue,
                None => {
                    state.returned.insert(aggregator.clone());
                    "is no longer drained: its producers come back".to_owned()
                }
                Some(drain) => {
                    let left = state.left_on(aggregator);
                    match self.0.insert(aggregator.clone(), left == 0) {
                        None => begun(drain, left, is_alone(c)),
                        Some(false) if left == 0 => format!("is drained: it has {}", Drained::DONE),
                        // If it has work again, that was told with the loss of the others.
                        Some(_) => continue,
                    }
                }
            };
            changes.facts.push(Fact::news(format!("aggregator {aggregator} {told}")).of([aggregator]));
        }
    }
}

/// An aggregator is drained from now on, or was before this maestro started, and has so many producers left.
fn begun(drain: Drain, left: usize, is_alone: bool) -> String {
    let since = drain.since.map_or_else(String::new, |since| {
        let since = SystemTime::UNIX_EPOCH + Duration::from_millis(since.as_millis());
        format!(" since {}", humantime::format_rfc3339_seconds(since))
    });
    let by = match drain.cause {
        DrainCause::Command => "maestro_ctrl drain",
        DrainCause::StoreFailure => "it cannot store, and another one of its group can",
        DrainCause::Configuration | DrainCause::Removal => "as configured",
    };
    let all = many(left, "producer");
    let doing = match (left, is_alone) {
        (0, _) => ", collects nothing, and may be taken out of service".to_owned(),
        (_, false) => format!(": handing over its {all}"),
        (_, true) => format!(", but no other of its group can take over: it goes on with its {all}"),
    };
    format!("is drained{since} ({by}){doing}")
}

/// Whether no aggregator of the group is up that could take over from drained ones.
fn is_alone(c: PlanContext<'_>) -> bool {
    c.up().all(|(other, _)| c.drains.is_drained(other))
}
