//! Events about aggregators that fail and return.

use std::time::Duration;

use crate::report::DownReason;
use crate::report::catalog::daemons::SILENT_STORE_ADVICE;
use crate::report::catalog::declare::events;
use crate::report::catalog::wording::{list, plural};
use crate::report::{ClusterEvent, MetricUpdate, Moving};
use crate::util::time::{micros, millis};
use crate::util::words::{are, format_elapsed, pluralize};
use crate::util::{Name, NameSet};

/// The end of a sentence about something that a pause delays.
pub(super) const UNTIL_RESUMED: &str = "until you run `maestro_ctrl resume`";

/// The step at which an aggregator fails to collect a producer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stall {
    Paused,
    NotStarted,
    NotConnected,
    /// Like `NotConnected`, but nothing shows that the producer's daemon is running.
    MayBeOff,
    NoLookup,
}

/// How an aggregator that has come up joins its group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Rejoin {
    /// No other aggregator is up, so there is no delay.
    Alone {
        is_only_aggregator: bool,
        is_paused: bool,
    },
    /// The aggregator is up for the first time, together with the rest of the site. This is not a return.
    AtStartup,
    Paused,
    Drained,
    /// The aggregator gets its producers back when it has stayed up for `delay`, except those that the paused
    /// aggregators in `paused_owners` have.
    After {
        delay: Duration,
        paused_owners: NameSet,
    },
}

impl Rejoin {
    fn describe(&self, group: &Name, aggregator: &Name) -> String {
        match self {
            Rejoin::AtStartup => String::new(),
            Rejoin::Alone { is_only_aggregator: true, is_paused: false } => {
                "maestro is restarting collection from its producers.".to_owned()
            }
            Rejoin::Alone { is_only_aggregator: true, is_paused: true } => {
                format!("{aggregator} is paused, so maestro will not configure it {UNTIL_RESUMED}.")
            }
            Rejoin::Alone { is_only_aggregator: false, is_paused: false } => {
                format!("{aggregator} is the only aggregator of {group} that is up, so it gets all producers now.")
            }
            Rejoin::Alone { is_only_aggregator: false, is_paused: true } => format!(
                "{aggregator} is the only aggregator of {group} that is up, but it is paused. maestro will not start \
                 any producers there {UNTIL_RESUMED}."
            ),
            Rejoin::Paused => format!("{aggregator} is paused, so it gets no producers {UNTIL_RESUMED}."),
            Rejoin::Drained => format!("{aggregator} is still drained, so it gets no producers."),
            Rejoin::After { delay, paused_owners } => {
                let seconds = micros(*delay).div_ceil(1_000_000);
                format!("{aggregator} gets its producers back once it has stayed up for {seconds} s.")
                    + &describe_paused_owners(paused_owners)
            }
        }
    }
}

/// Returns a sentence, with a leading space, about paused aggregators that cannot give producers back. Empty if there
/// are none.
pub(super) fn describe_paused_owners(paused: &NameSet) -> String {
    if paused.is_empty() {
        return String::new();
    }
    format!(
        " However, {} {} paused, so the producers there will not move {UNTIL_RESUMED}.",
        list(paused),
        are(paused.len())
    )
}

/// Returns the reason that the status shows for an unresponsive aggregator that keeps its producers.
pub(crate) fn explain_unresponsive(reason: &DownReason, is_delivering: bool) -> String {
    let evidence = if is_delivering {
        "but samples are still arriving downstream"
    } else {
        "possibly because of a network problem on maestro's side"
    };
    format!("{}, {evidence}", reason.explain())
}

fn describe_down(aggregator: &Name, reason: &DownReason) -> String {
    format!("aggregator {aggregator} is down ({})", reason.explain())
}

fn describe_failover(moves: &[Moving]) -> String {
    let count = pluralize(moves.iter().map(|moving| moving.producers.len()).sum::<usize>(), "producer");
    let to: NameSet = moves.iter().map(|moving| moving.to.clone()).collect();
    format!("maestro has moved {count} to {}.", list(&to))
}

fn describe_paused_successors(paused: &NameSet) -> String {
    format!("{} {} paused and will not take over {UNTIL_RESUMED}.", list(paused), are(paused.len()))
}

/// Formats a time in seconds, rounded up to a tenth: `0.9 s`.
fn format_tenths_of_second(elapsed: Duration) -> String {
    let tenths = elapsed.as_micros().div_ceil(100_000);
    format!("{}.{} s", tenths / 10, tenths % 10)
}

events! {
    /// An aggregator has gone down while another aggregator of its group is up. This is a warning unless the
    /// aggregator is drained.
    AGGREGATOR_DOWN = AggregatorFailed {
        group: Name,
        aggregator: Name,
        reason: DownReason,
        /// Where its producers go.
        moves: Vec<Moving>,
        /// The number of its producers that no other aggregator can take.
        stranded: usize,
        /// The aggregators that would take over if they were not paused.
        paused: NameSet,
        is_drained: bool,
    } => {
        let mut sentences = Vec::new();
        if !moves.is_empty() {
            sentences.push(describe_failover(moves));
        }
        if *stranded > 0 {
            sentences.push(format!("No other aggregator can take over {stranded} of its producers."));
        }
        if !paused.is_empty() {
            sentences.push(describe_paused_successors(paused));
        }
        if sentences.is_empty() {
            sentences.push("No producers need to fail over.".to_owned());
        }
        // A drained aggregator is expected to be shut down.
        let event = if *is_drained {
            ClusterEvent::info(format!("drained {}", describe_down(aggregator, reason)))
        } else {
            sentences.push("Check the host and restart its ldmsd.".to_owned());
            ClusterEvent::warning(describe_down(aggregator, reason))
        };
        ClusterEvent { moves: moves.clone(), ..event }
            .advice(sentences.join(" "))
            .measured(MetricUpdate::Moves("loss"))
            .of([aggregator])
            .in_group(group)
    }

    /// An aggregator has gone down, and no other aggregator of its group is up.
    AGGREGATOR_DOWN = LastAggregatorFailed {
        group: Name,
        aggregator: Name,
        reason: DownReason,
        /// All producers of the group.
        producers: NameSet,
        /// The daemons behind the producers.
        sources: NameSet,
        is_only_aggregator: bool,
        has_stores: bool,
    } => {
        let cause = if *is_only_aggregator {
            "The group has no other aggregator".to_owned()
        } else {
            format!("No other aggregator of {group} is up")
        };
        let effect = match producers.len() {
            0 => String::new(),
            count => format!(", so data from {} ({}) is not being collected", pluralize(count, "producer"), list(sources)),
        };
        let advice = if *has_stores && reason.cause().is_unanswered() {
            format!("{cause}, and it is unknown what is stored. {SILENT_STORE_ADVICE}")
        } else {
            format!("{cause}{effect}. Check the host and restart its ldmsd.")
        };
        let event = ClusterEvent::warning(describe_down(aggregator, reason));
        ClusterEvent { uncollected: producers.clone(), is_critical: *has_stores, ..event }
            .advice(advice)
            .of([aggregator])
            .in_group(group)
    }

    /// An aggregator has come up after its group's producers were first assigned.
    AGGREGATOR_DOWN = AggregatorUp { group: Name, aggregator: Name, rejoin: Rejoin } => {
        let again = if *rejoin == Rejoin::AtStartup { "" } else { " again" };
        ClusterEvent::resolved(format!("aggregator {aggregator} is up{again}"))
            .advice(rejoin.describe(group, aggregator))
            .of([aggregator])
            .in_group(group)
    }

    /// An aggregator is not responding to maestro, but keeps its producers. Either its samples are still arriving
    /// downstream, or so much of its group is unresponsive that maestro itself may be cut off.
    AGGREGATOR_DOWN = AggregatorUnresponsive {
        group: Name,
        aggregator: Name,
        reason: DownReason,
        /// Whether a downstream aggregator has received samples from it since it stopped responding.
        is_delivering: bool,
        /// The shortest time for which maestro delays the failover if there is no evidence from downstream.
        grace: Duration,
    } => {
        let advice = if *is_delivering {
            format!(
                "Its samples are still arriving downstream, so {aggregator} keeps its producers. Check the load on its \
                 host, and the network between maestro and that host."
            )
        } else {
            format!(
                "Other aggregators of {group} are not responding either, so maestro itself may be cut off. maestro \
                 delays the failover by at least {}, unless a downstream aggregator confirms the failure. Check the \
                 network between maestro and the aggregators.",
                format_elapsed(millis(*grace))
            )
        };
        ClusterEvent::warning(format!("aggregator {aggregator} is unreachable ({})", reason.explain()))
            .advice(advice)
            .of([aggregator])
            .in_group(group)
    }

    /// An aggregator has responded before any failover. It was reported as unreachable, or may have lost samples.
    AGGREGATOR_DOWN = AggregatorResponding { group: Name, aggregator: Name } => {
        ClusterEvent::resolved(format!("aggregator {aggregator} is responding again and has kept its producers"))
            .of([aggregator])
            .in_group(group)
    }

    /// The samples of all producers of a failed aggregator arrive again, through other aggregators or the same one
    /// after a restart. Producers whose own daemon is down do not count.
    FAILOVER_COMPLETE = FailoverComplete {
        group: Name,
        aggregator: Name,
        producers: usize,
        elapsed: Duration,
        /// Whether the group subscribes to streams or messages.
        has_subscriptions: bool,
    } => {
        let lost_messages = "Streams and messages that were published during the failover were lost.";
        ClusterEvent::info(format!(
            "{} of aggregator {aggregator} {} being collected again, {} after the failover began",
            pluralize(*producers, "producer"),
            are(*producers),
            format_tenths_of_second(*elapsed)
        ))
        .advice(if *has_subscriptions { lost_messages } else { "" })
        .measured(MetricUpdate::Takeover(*elapsed))
        .of([aggregator])
        .in_group(group)
    }

    /// An aggregator responds to maestro, but the samples of some producers do not get through it.
    DATA_PATH_BLOCKED = BlockedProducersMoved { group: Name, moving: Moving, peers: NameSet } => {
        let Moving { from, to, producers } = moving;
        let what = format!("no samples pass between aggregator {from} and {}", list(peers));
        ClusterEvent { moves: vec![moving.clone()], ..ClusterEvent::warning(what) }
            .advice(format!("maestro is trying {to} for {} ({}).", pluralize(producers.len(), "producer"), list(producers)))
            .measured(MetricUpdate::Moves("loss"))
            .of([from, to])
            .in_group(group)
    }

    /// The samples of such producers pass again, after a reconnection, a move or a repair.
    DATA_PATH_BLOCKED = BlockedProducersDelivered { group: Name, producers: NameSet } => {
        ClusterEvent::info(format!("samples from {} pass through group {group} again", list(producers))).in_group(group)
    }

    /// An aggregator has failed to collect producers that it took over, and whose daemons are not known to be down.
    FAILOVER_RETRIED = FailoverRetried { group: Name, moving: Moving, stall: Stall, uses_munge: bool } => {
        let Moving { from, to, producers } = moving;
        let count = pluralize(producers.len(), "producer");
        let (problem, check) = match stall {
            Stall::Paused => ("has not started", "whether the pause is still needed"),
            Stall::NotStarted => ("has not started", "the ldmsd log"),
            Stall::NotConnected | Stall::MayBeOff if *uses_munge => {
                ("cannot connect to", "that munged is running, and check the network")
            }
            Stall::NotConnected | Stall::MayBeOff => ("cannot connect to", "the network and the ldmsd log"),
            Stall::NoLookup => ("cannot look up the metric sets of", "the ldmsd log and the memory for metric sets"),
        };
        let what = format!("aggregator {from} {problem} {count} ({}) that it took over", list(producers));
        let advice = if *stall == Stall::MayBeOff {
            format!("An unmanaged node may be off. maestro is trying {to} instead. If that works, check {check} on {from}.")
        } else {
            format!("Samples are being lost, so maestro is trying {to} instead. On {from}, check {check}.")
        };
        ClusterEvent { moves: vec![moving.clone()], ..ClusterEvent::warning(what) }
            .advice(advice)
            .measured(MetricUpdate::Moves("loss"))
            .of([from, to])
            .in_group(group)
    }

    /// A minute after an aggregator failed, some of its producers are still not being collected.
    FAILOVER_INCOMPLETE = FailoverIncomplete {
        group: Name,
        aggregator: Name,
        /// The number of producers that had to fail over.
        producers: usize,
        missing: NameSet,
        /// The aggregators that are up and should be collecting the missing producers.
        owners: NameSet,
        /// The subset of `owners` that is paused.
        paused: NameSet,
        elapsed: Duration,
    } => {
        let what = format!(
            "{} of {} of aggregator {aggregator} {} still not being collected, {} after the failure",
            missing.len(),
            pluralize(*producers, "producer"),
            are(missing.len()),
            format_elapsed(millis(*elapsed))
        );
        let advice = if !paused.is_empty() {
            describe_paused_successors(paused)
        } else if owners.is_empty() {
            format!("No aggregator that could take over is up. Start the aggregators of {group} that are down.")
        } else {
            format!("Check the ldmsd {} of {} for the cause.", plural(owners.len(), "log", "logs"), list(owners))
        };
        ClusterEvent { uncollected: missing.clone(), ..ClusterEvent::warning(what) }
            .advice(advice)
            .of([aggregator])
            .in_group(group)
    }

    /// A minute after a failed aggregator's producers were taken over, their samples are still missing on the last
    /// level.
    FAILOVER_INCOMPLETE = FailoverUndelivered { group: Name, aggregator: Name, lacking: NameSet, elapsed: Duration } => {
        let what = format!(
            "the producers of aggregator {aggregator} are being collected again, but their samples have not reached {}, \
             {} after the failure",
            list(lacking),
            format_elapsed(millis(*elapsed))
        );
        ClusterEvent::warning(what).advice("Run `maestro_ctrl status` for the cause.").of([aggregator]).in_group(group)
    }

    /// A daemon has restarted, after exiting more than three times in a row within 10 s of maestro's first command.
    /// maestro treats the daemon as down during the backoff.
    CRASH_LOOP = CrashLoop {
        daemon: Name,
        /// `None` for a sampler.
        group: Option<Name>,
        crashes: u32,
        /// The last command that maestro sent, without secrets.
        command: String,
        backoff: Duration,
    } => {
        let what = format!("{daemon} has exited {crashes} times in a row shortly after being configured");
        ClusterEvent { group: group.clone(), ..ClusterEvent::warning(what) }
            .advice(format!(
                "The last command was `{command}`. maestro treats {daemon} as down, and retries in {} s or when the \
                 configuration changes. Check the ldmsd log for the cause.",
                backoff.as_secs()
            ))
            .of([daemon])
    }

    /// Updates of some metric sets of a producer never complete, so maestro restarts that producer on the aggregator.
    /// This repeats with backoff, from once a minute to once an hour.
    SETS_STALE = StuckSetsReconnect { group: Option<Name>, aggregator: Name, producers: NameSet, is_paused: bool } => {
        let producer = plural(producers.len(), "producer", "producers");
        let what = format!("updates of some metric sets from {producer} {} are stuck on {aggregator}", list(producers));
        let action = if *is_paused {
            format!("{aggregator} is paused, so maestro will not reconnect the {producer} {UNTIL_RESUMED}.")
        } else {
            format!("maestro is reconnecting the {producer}.")
        };
        ClusterEvent { group: group.clone(), ..ClusterEvent::warning(what) }
            .advice(format!("New samples of these sets are being lost. {action}"))
            .of([aggregator])
    }
}
