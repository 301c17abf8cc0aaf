//! Events about balancing and handovers.

use std::time::Duration;

use super::failover::UNTIL_RESUMED;
use crate::placement::{Load, Weight};
use crate::report::catalog::declare::events;
use crate::report::catalog::wording::{list, plural};
use crate::report::{ClusterEvent, MetricUpdate, Moving};
use crate::util::time::millis;
use crate::util::words::{are, format_elapsed, pluralize};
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

/// Describes what each aggregator of a group has, such as `106-107 producers`.
fn describe_loads(loads: &[AggregatorLoad]) -> String {
    // A weight includes samplers that are down, so it would not be what the aggregator collects now.
    let weights: Option<Vec<Weight>> =
        loads.iter().map(|each| each.load.filter(|_| each.down == 0).map(|load| load.weight)).collect();
    if let Some(weights) = weights {
        let [least, most] = [weights.iter().min(), weights.iter().max()].map(|end| end.copied().unwrap_or_default());
        let [least, most] = [least, most].map(|weight| weight.to_string());
        return if least == most { most } else { format!("{least} to {most}") };
    }
    let counts = || loads.iter().map(|each| each.producers);
    let (least, most) = (counts().min().unwrap_or_default(), counts().max().unwrap_or_default());
    if least == most { pluralize(most, "producer") } else { format!("{least}-{most} producers") }
}

/// Returns the number of moving producers as a text, the aggregators that they leave, and those that they go to.
pub(super) fn totals(moves: &[Moving]) -> (String, NameSet, NameSet) {
    let count = pluralize(moves.iter().map(|moving| moving.producers.len()).sum::<usize>(), "producer");
    let from = moves.iter().map(|moving| moving.from.clone()).collect();
    (count, from, moves.iter().map(|moving| moving.to.clone()).collect())
}

pub(super) const DELIVERED_TWICE: &str = "Streams and messages are delivered twice until the handover is complete.";

/// Returns a sentence about producers that deliver nothing, such as `2 producers (a,b) are not connected.`
fn describe_fault(producers: &NameSet, singular: &str, several: &str) -> Option<String> {
    let count = producers.len();
    let fault = plural(count, singular, several);
    (count > 0).then(|| format!("{} ({}) {fault}.", pluralize(count, "producer"), list(producers)))
}

/// Returns the event for one batch, which concerns both aggregators.
fn batch_event(what: String, moving: &Moving) -> ClusterEvent {
    ClusterEvent { moves: vec![moving.clone()], is_step: true, ..ClusterEvent::info(what) }
        .of([&moving.from, &moving.to])
}

events! {
    /// maestro has begun a return or a rebalancing. The old aggregators keep collecting until the new ones are ready.
    HANDOVER_IN_PROGRESS = MovesStarted {
        group: Name,
        moves: Vec<Moving>,
        /// The new aggregators that are paused. No handover begins while the old one is.
        paused: NameSet,
        /// Whether the group subscribes to streams or messages.
        has_subscriptions: bool,
    } => {
        let (count, from, to) = totals(moves);
        let advice = if !paused.is_empty() {
            format!("The handover to {}, which {} paused, waits {UNTIL_RESUMED}.", list(paused), are(paused.len()))
        } else if *has_subscriptions {
            DELIVERED_TWICE.to_owned()
        } else {
            String::new()
        };
        let what = format!("maestro is handing over {count} from {} to {}", list(&from), list(&to));
        ClusterEvent { moves: moves.clone(), ..ClusterEvent::info(what) }.advice(advice).of(from.union(&to)).in_group(group)
    }

    /// No producer of a return or a rebalancing is moving any more. `moves` is empty if all handovers have failed.
    HANDOVER_IN_PROGRESS = MovesFinished { group: Name, moves: Vec<Moving>, duration: Duration } => {
        let (count, from, to) = totals(moves);
        let duration = format_elapsed(millis(*duration));
        let what = if moves.is_empty() {
            format!("the handovers in {group} have ended after {duration}, and no producer has moved")
        } else {
            format!("{count} moved from {} to {} in {duration}", list(&from), list(&to))
        };
        ClusterEvent { moves: moves.clone(), ..ClusterEvent::resolved(what) }.of(from.union(&to)).in_group(group)
    }

    /// One batch of a planned move has begun.
    HANDOVER_IN_PROGRESS = HandoverStarted {
        group: Name,
        moving: Moving,
        cause: HandoverCause,
        /// `None` unless the group is balanced by metric sets.
        load: Option<Load>,
    } => {
        let Moving { from, to, producers } = moving;
        let load = load.map_or_default(|load| format!(" with {load}"));
        batch_event(format!("handing over {}{load} from {from} to {to}", list(producers)), moving)
            .measured(MetricUpdate::Moves(cause.label()))
            .in_group(group)
    }

    /// The new aggregator of one batch is collecting the producers, so the old one can stop them.
    HANDOVER_IN_PROGRESS = HandoverComplete { group: Name, moving: Moving } => {
        let Moving { from, to, producers } = moving;
        let what = format!("{to} has taken over {} from {from}", list(producers));
        ClusterEvent { is_resolved: true, ..batch_event(what, moving) }.in_group(group)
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
        /// One entry for each aggregator that is up, except drained ones without producers.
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
        let each = describe_loads(loads);
        let faults = [
            describe_fault(not_connected, "is not connected", "are not connected"),
            describe_fault(without_sets, "has no metric sets", "have no metric sets"),
        ];
        let faults: Vec<String> = faults.into_iter().flatten().collect();
        let idle: NameSet = loads.iter().filter(|each| each.producers == 0).map(|each| each.aggregator.clone()).collect();
        let is_lopsided = !idle.is_empty() && loads.iter().any(|each| each.producers > 1 && each.load.is_none());
        let what = match &loads[..] {
            [only] => format!("{} has {each}, and is the only working aggregator of its group", only.aggregator),
            _ if is_lopsided => format!("group {group} has settled without any producers on {}", list(&idle)),
            _ => format!("group {group} is balanced{basis}: {}, {each} each", pluralize(loads.len(), "aggregator")),
        };
        ClusterEvent::info(what)
            .advice(faults.join(" "))
            .in_group(group)
    }
}
