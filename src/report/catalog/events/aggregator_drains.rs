//! Events about the progress of an aggregator's drain.

use std::time::Duration;

use super::balancing::{DELIVERED_TWICE, totals};
use super::failover::{UNTIL_RESUMED, describe_paused_owners};
use crate::report::catalog::declare::events;
use crate::report::catalog::wording::list;
use crate::report::template::clock;
use crate::report::{ClusterEvent, Moving};
use crate::util::time::millis;
use crate::util::words::{format_elapsed, pluralize};
use crate::util::{Name, NameSet};

/// What happens to the producers of an aggregator when its drain begins. Each number counts those producers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DrainEffect {
    NoProducers,
    HandingOver {
        count: usize,
        /// Whether the group subscribes to streams or messages.
        has_subscriptions: bool,
    },
    /// The aggregator is paused, so its producers cannot move.
    Paused(usize),
    /// A downstream aggregator is paused, and would lose samples in a handover.
    DownstreamPaused(usize),
    /// Every other aggregator of the group is down, drained, paused or unable to store.
    NoSuccessor(usize),
}

impl DrainEffect {
    fn describe(self, aggregator: &Name) -> String {
        match self {
            DrainEffect::NoProducers => format!("{aggregator} has no producers, so you can safely stop it."),
            DrainEffect::HandingOver { count, has_subscriptions } => {
                let count = pluralize(count, "producer");
                let text = format!("Do not stop it yet: maestro is handing over {count} to the rest of the group.");
                if has_subscriptions { format!("{text} {DELIVERED_TWICE}") } else { text }
            }
            DrainEffect::Paused(count) => {
                format!(
                    "{aggregator} is also paused, so it keeps its {} {UNTIL_RESUMED}.",
                    pluralize(count, "producer")
                )
            }
            DrainEffect::DownstreamPaused(count) => format!(
                "A downstream aggregator is paused, so {aggregator} keeps its {} {UNTIL_RESUMED}.",
                pluralize(count, "producer")
            ),
            DrainEffect::NoSuccessor(0) => format!(
                "No other aggregator of the group is available, so {aggregator} collects all producers while it is up."
            ),
            DrainEffect::NoSuccessor(count) => format!(
                "No other aggregator of the group is available, so {aggregator} keeps its {} for now.",
                pluralize(count, "producer")
            ),
        }
    }
}

/// Whether an aggregator gets its producers back when its drain ends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Refill {
    /// The producers return, except those that the paused aggregators in `paused_owners` have.
    Returning {
        paused_owners: NameSet,
    },
    Paused,
    Down,
    LacksPolicies,
}

impl Refill {
    fn describe(&self, aggregator: &Name) -> String {
        match self {
            Refill::Returning { paused_owners } => {
                format!("{aggregator} will get its producers back.{}", describe_paused_owners(paused_owners))
            }
            Refill::Paused => format!("{aggregator} is still paused, so no producers move to it {UNTIL_RESUMED}."),
            Refill::LacksPolicies => format!("{aggregator} gets no producers until all its storage policies work."),
            Refill::Down => format!("{aggregator} will get its producers back after it is up again."),
        }
    }
}

events! {
    /// An operator or the configuration has drained an aggregator. A maestro instance also reports the drains that
    /// exist when it starts to manage the group.
    AGGREGATOR_DRAINED = AggregatorDrainStarted {
        group: Name,
        aggregator: Name,
        /// True for `drained: true` in the configuration, and false for `maestro_ctrl drain`.
        is_configured: bool,
        /// In milliseconds since the epoch; `None` if unknown.
        since_ms: Option<u64>,
        effect: DrainEffect,
    } => {
        let cause = if *is_configured { "`drained: true` in the configuration" } else { "`maestro_ctrl drain`" };
        let at = since_ms.map_or_default(|since_ms| format!(" at {} UTC", clock(since_ms, 0)));
        ClusterEvent::info(format!("aggregator {aggregator} was drained{at} by {cause}"))
            .advice(effect.describe(aggregator))
            .of([aggregator])
            .in_group(group)
    }

    /// maestro has drained an aggregator that cannot store data while another aggregator of its group can.
    AGGREGATOR_CANNOT_STORE = StoreDrainStarted { group: Name, aggregator: Name, effect: DrainEffect } => {
        ClusterEvent::info(format!("aggregator {aggregator} cannot store data, so maestro has drained it"))
            .advice(format!("{} Check the space and the speed of its disks, and its ldmsd log.", effect.describe(aggregator)))
            .of([aggregator])
            .in_group(group)
    }

    /// A drained aggregator has handed over its last producer.
    DRAIN_COMPLETE = DrainComplete { group: Name, aggregator: Name, moves: Vec<Moving>, duration: Duration } => {
        let mut what = format!("drained aggregator {aggregator} has no producers left");
        if !moves.is_empty() {
            let (count, _, to) = totals(moves);
            what += &format!(": {count} moved to {} in {}", list(&to), format_elapsed(millis(*duration)));
        }
        ClusterEvent { moves: moves.clone(), ..ClusterEvent::info(what) }
            .advice("You can now safely stop its ldmsd.")
            .of([aggregator])
            .in_group(group)
    }

    /// The drain of an aggregator by an operator or by the configuration has ended.
    AGGREGATOR_DRAINED = AggregatorDrainEnded { group: Name, aggregator: Name, refill: Refill } => {
        ClusterEvent::resolved(format!("aggregator {aggregator} is no longer drained"))
            .advice(refill.describe(aggregator))
            .of([aggregator])
            .in_group(group)
    }

    /// maestro has ended the drain of an aggregator that could not store data.
    AGGREGATOR_CANNOT_STORE = StoreDrainEnded { group: Name, aggregator: Name, refill: Refill } => {
        ClusterEvent::resolved(format!("aggregator {aggregator} is no longer drained for its store failure"))
            .advice(refill.describe(aggregator))
            .of([aggregator])
            .in_group(group)
    }
}
