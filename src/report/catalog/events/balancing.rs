//! Events about balancing and handovers.

use std::time::Duration;

use super::failover::UNTIL_RESUMED;
use crate::placement::Load;
use crate::report::catalog::declare::events;
use crate::report::catalog::wording::{list, plural};
use crate::report::{ClusterEvent, MetricUpdate, Moving};
use crate::util::time::millis;
use crate::util::words::{format_elapsed, pluralize};
use crate::util::{Name, NameSet};

/// Why producers are handed over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HandoverCause {
    /// The old aggregator is drained.
    Drain,
    /// The new aggregator is back from an outage or a drain.
    Return,
    /// Any other cause, such as a change of the group's members or of their load.
    Balance,
}

impl HandoverCause {
    /// Returns the `reason` label of the metric.
    fn label(self) -> &'static str {
        match self {
            HandoverCause::Drain => "drain",
            HandoverCause::Return => "return",
            HandoverCause::Balance => "balance",
        }
    }
}

/// What one aggregator of a balanced group collects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AggregatorLoad {
    pub aggregator: Name,
    pub producers: usize,
    /// The number of these producers whose daemon is down.
    pub down: usize,
    /// `None` unless the group is balanced by metric sets.
    pub load: Option<Load>,
}

impl AggregatorLoad {
    fn describe(&self) -> String {
        let aggregator = &self.aggregator;
        let producers = pluralize(self.producers, "producer");
        match self.load {
            None => format!("{aggregator} has {producers}"),
            // The load includes samplers that are down, so it is not what the aggregator collects now.
            Some(_) if self.down > 0 => format!("{aggregator} has {producers} ({} down)", self.down),
            Some(load) => format!("{aggregator} has {load}"),
        }
    }
}

/// Returns a sentence about producers that deliver nothing, such as `2 producers (a,b) are not connected.`
fn describe_fault(producers: &NameSet, singular: &str, several: &str) -> Option<String> {
    let count = producers.len();
    let fault = plural(count, singular, several);
    (count > 0).then(|| format!("{} ({}) {fault}.", pluralize(count, "producer"), list(producers)))
}

/// Returns an event about a move, which concerns both aggregators.
fn move_event(what: String, moving: &Moving) -> ClusterEvent {
    ClusterEvent { moves: vec![moving.clone()], ..ClusterEvent::info(what) }.of([&moving.from, &moving.to])
}

events! {
    /// maestro has begun a planned move of producers. The old aggregator keeps collecting them until the new one is
    /// ready.
    HANDOVER_IN_PROGRESS = HandoverStarted {
        group: Name,
        moving: Moving,
        cause: HandoverCause,
        /// `None` unless the group is balanced by metric sets.
        load: Option<Load>,
        /// Whether the new aggregator is paused. No handover begins while the old one is.
        is_paused: bool,
        /// Whether the group subscribes to streams or messages.
        has_subscriptions: bool,
    } => {
        let Moving { from, to, producers } = moving;
        let count = pluralize(producers.len(), "producer");
        let load = load.map(|load| format!(" with {load}")).unwrap_or_default();
        let event = if *is_paused {
            move_event(format!("the handover of {count}{load} from {from} to {to} is waiting"), moving)
                .advice(format!("{to} is paused, so collection continues on {from} {UNTIL_RESUMED}."))
        } else {
            let duplicates = "Streams and messages are delivered twice until the handover is complete.";
            move_event(format!("maestro is handing over {count}{load} from {from} to {to}"), moving)
                .advice(if *has_subscriptions { duplicates } else { "" })
        };
        event.measured(MetricUpdate::Moves(cause.label())).in_group(group)
    }

    /// The new aggregator of a planned move is collecting the producers, so the old one can stop them.
    HANDOVER_IN_PROGRESS = HandoverComplete { group: Name, moving: Moving } => {
        let Moving { from, to, producers } = moving;
        let what = format!("{to} has taken over {} from {from}", pluralize(producers.len(), "producer"));
        ClusterEvent { is_resolved: true, ..move_event(what, moving) }.in_group(group)
    }

    /// The new aggregator of a producer was not ready in time, so the producer stays on the old one.
    HANDOVER_FAILED = HandoverFailed {
        group: Name,
        producer: Name,
        from: Name,
        to: Name,
        /// Whether the new aggregator is paused.
        is_paused: bool,
        timeout: Duration,
        /// The time until the producer may move again.
        retry_after: Duration,
    } => {
        let timeout = format_elapsed(millis(*timeout));
        let action = if *is_paused {
            format!("{to} is paused, and cannot take over {UNTIL_RESUMED}.")
        } else {
            format!("Check the ldmsd log of {to} and its network connections.")
        };
        ClusterEvent::warning(format!("the handover of producer {producer} to {to} timed out after {timeout}"))
            .advice(format!(
                "{from} is still collecting the producer, and keeps it for at least {}. {action}",
                format_elapsed(millis(*retry_after))
            ))
            .of([from, to])
            .in_group(group)
    }

    /// After a start or a change, no producer of a group has to move any more, and the metric sets are arriving. If
    /// some producers deliver nothing, the event comes after 15 s without progress.
    GROUP_BALANCED = GroupBalanced {
        group: Name,
        /// One entry for each aggregator that is up.
        loads: Vec<AggregatorLoad>,
        not_connected: NameSet,
        without_sets: NameSet,
    } => {
        let basis = if loads.iter().all(|each| each.load.is_none()) {
            ""
        } else if loads.iter().any(|each| each.down > 0) {
            " by metric sets, including those of samplers that are down"
        } else {
            " by metric sets"
        };
        let loads: Vec<String> = loads.iter().map(AggregatorLoad::describe).collect();
        let faults = [
            describe_fault(not_connected, "is not connected", "are not connected"),
            describe_fault(without_sets, "has no metric sets", "have no metric sets"),
        ];
        let faults: Vec<String> = faults.into_iter().flatten().collect();
        let what = match &loads[..] {
            [only] => format!("{only}, and is the only running aggregator of its group"),
            _ => format!("group {group} is balanced{basis}: {}", loads.join(", ")),
        };
        ClusterEvent::info(what)
            .advice(faults.join(" "))
            .in_group(group)
    }
}
