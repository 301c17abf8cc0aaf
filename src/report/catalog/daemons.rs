//! Conditions about the availability of daemons: down, drained or paused.

use std::time::Duration;

use super::declare::conditions;
use super::instances::missing_leader;
use super::wording::{list, plural};
use crate::ldmsd::timing::CLOCK_TOLERANCE;
use crate::report::{Cases, Condition, Impact, MessageTemplate};
use crate::report::{DownReason, StatusReason};
use crate::util::time::millis;
use crate::util::words::{are, capitalize, format_elapsed, pluralize};
use crate::util::{Name, NameSet};

pub(super) const SILENT_STORE_ADVICE: &str =
    "A slow store can cause this, so check its file system first. Restart the ldmsd if no rows arrive.";

const AUTH_ADVICE: &str = "The endpoint's `auth` must name the method of ldmsd's `-a`, as in `auth: munge`.";

const RESTARTING: &str = "{are} restarting repeatedly";
const NO_LONGER_RESTARTING: &str = "{are} no longer restarting";

/// A service on maestro's own host that its connections need.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LocalService {
    Munge,
    Names,
}

/// What has become of the producers of aggregators that are down.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Failover {
    /// No aggregator of the group is up, so this number of producers is not being collected.
    Impossible {
        uncollected: usize,
        is_only_aggregator: bool,
    },
    /// The aggregators have kept their producers, because they may still be collecting them.
    Withheld,
    NoLeader {
        has_quorum: bool,
    },
    /// The other aggregators are drained, or have only just returned.
    NoActiveAggregator,
    /// All daemons are paused.
    Paused,
    /// Every aggregator of the group that is up is paused.
    RestPaused,
    /// `last` is the only aggregator that is still working, if there is only one.
    InProgress {
        last: Option<Name>,
    },
    Complete {
        last: Option<Name>,
    },
}

impl Failover {
    fn describe(&self, down: usize) -> String {
        let its = plural(down, "its", "their");
        match self {
            Failover::Impossible { uncollected, is_only_aggregator } => {
                let group =
                    if *is_only_aggregator { "The group has no other aggregator" } else { "The whole group is down" };
                format!(
                    "{group}, so {} {} not being collected.",
                    pluralize(*uncollected, "producer"),
                    are(*uncollected)
                )
            }
            Failover::Withheld => "maestro has not started a failover.".to_owned(),
            Failover::NoLeader { has_quorum } => {
                let (cause, remedy) = missing_leader(*has_quorum);
                format!("There is no failover, because {cause}. {remedy}.")
            }
            Failover::NoActiveAggregator => "No other aggregator of the group is active.".to_owned(),
            Failover::Paused => format!("All daemons are paused, so {its} producers cannot fail over."),
            Failover::RestPaused => format!("The rest of the group is paused, so {its} producers cannot fail over."),
            Failover::InProgress { last: None } => format!("The rest of the group is taking over {its} producers."),
            Failover::InProgress { last: Some(last) } => {
                format!("The producers are moving to {last}, the last working aggregator of the group.")
            }
            Failover::Complete { last: None } => format!("The rest of the group is collecting {its} producers."),
            Failover::Complete { last: Some(last) } => {
                format!("The producers have moved to {last}, the last working aggregator of the group.")
            }
        }
    }
}

fn count_daemons(cases: &Cases) -> usize {
    cases.iter().map(|(_, names)| names.len()).sum()
}

fn describe_restarts(daemons: &Cases, most: u32) -> String {
    format!("{} restarted {most} times.", plural(count_daemons(daemons), "The ldmsd has", "The worst ldmsd has"))
}

fn aggregators_of(group: &Name, state: &str, end: &str) -> MessageTemplate {
    MessageTemplate { of: format!(" in {group}"), by_name: true, ..MessageTemplate::new("aggregator", state, end) }
}

/// Adds to a condition whose daemons are all paused that maestro repairs nothing there.
pub(crate) fn while_paused(condition: Condition) -> Condition {
    let subject = plural(condition.names.len(), "The daemon is", "These daemons are");
    let advice = &condition.advice;
    let advice = format!("{advice} {subject} paused, so maestro takes no action until you run `maestro_ctrl resume`.");
    condition.advice(advice)
}

/// Returns the command that ends the pause of some daemons, in backticks.
pub(super) fn resume_command(daemons: &NameSet) -> String {
    let quote = if daemons.len() > 1 { "'" } else { "" };
    format!("`maestro_ctrl resume {quote}{}{quote}`", daemons.folded())
}

fn stop_ldmsd(aggregators: &NameSet) -> String {
    format!("stop the ldmsd of {}", list(aggregators))
}

fn still_running(paused: &NameSet, producers: &NameSet) -> String {
    let (verb, count) = (are(paused.len()), pluralize(producers.len(), "producer"));
    format!("{} {verb} paused, and still running {count} that other aggregators have taken over", list(paused))
}

conditions! {
    /// Aggregators of one group are down.
    AGGREGATOR_DOWN = AggregatorDown {
        group: Name,
        aggregators: Cases,
        /// The distinct reasons why they are down.
        reasons: Vec<StatusReason>,
        failover: Failover,
        /// Whether all storing aggregators of the cluster are down.
        is_last_store: bool,
        /// Those that may still store what others have taken over.
        unstopped: NameSet,
        /// Whether they store, and may only be blocked by their store.
        may_be_storing: bool,
        /// Whether the group has storage policies.
        stores: bool,
        /// Whether the group can survive another failure.
        has_spare: bool,
        now_ms: u64,
    } => {
        let impact = match failover {
            _ if *is_last_store => Impact::Loss,
            Failover::Impossible { .. } => Impact::Interruption,
            _ if *has_spare => Impact::Advisory,
            _ => Impact::Risk,
        };
        let down = count_daemons(aggregators);
        let is_auth_mismatch = reasons.iter().any(|reason| reason.has_other_auth);
        let may_store_twice = *stores
            && !matches!(failover, Failover::Impossible { .. } | Failover::Withheld)
            && reasons.iter().any(|reason| reason.may_be_running);
        let mut reasons: Vec<String> = reasons.iter().map(StatusReason::to_string).collect();
        reasons.dedup();
        let action = if is_auth_mismatch {
            AUTH_ADVICE
        } else if *failover == Failover::Withheld && *may_be_storing {
            "Check for a slow store, the load on the host, and the network between it and maestro."
        } else if *failover == Failover::Withheld {
            "Check the load on the host, and the network between it and maestro."
        } else if *may_be_storing {
            SILENT_STORE_ADVICE
        } else {
            plural(down, "Check the host and restart its ldmsd.", "Check the hosts and restart their ldmsds.")
        };
        let effect = match failover {
            Failover::Impossible { .. } | Failover::Withheld if *may_be_storing => {
                "There is no failover, and it is unknown what is stored.".to_owned()
            }
            Failover::Impossible { .. } if *is_last_store => "No other storing aggregator is up.".to_owned(),
            _ if unstopped.is_empty() && may_store_twice => {
                let whose = plural(down, "its ldmsd is", "their ldmsds are");
                format!("{} If {whose} still running, rows are stored twice.", failover.describe(down))
            }
            _ if unstopped.is_empty() => failover.describe(down),
            _ => format!("{} Rows may be stored twice until you {}.", failover.describe(down), stop_ldmsd(unstopped)),
        };
        Condition::per_daemon(impact, aggregators_of(group, "{are} down", "{are} up again"), aggregators, *now_ms)
            .advice(format!("{}. {effect} {action}", capitalize(&reasons.join("; "))))
            .in_group(group)
            .object(group)
    }

    /// Aggregators are up again, and must stay up for a while before they get their producers back.
    AGGREGATOR_RETURNING = AggregatorReturning { group: Name, aggregators: Cases, remaining_s: u64, now_ms: u64 } => {
        let its = plural(count_daemons(aggregators), "its", "their");
        Condition::per_daemon(Impact::Routine, aggregators_of(group, "{are} up again", ""), aggregators, *now_ms)
            .advice(format!("{} producers will move back in {remaining_s} s.", capitalize(its)))
            .in_group(group)
            .object(group)
    }

    /// Aggregators are up, and get no producers until their downstream aggregators have connected to them.
    AGGREGATOR_RETURNING = AggregatorAwaitsDownstream { group: Name, aggregators: Cases, now_ms: u64 } => {
        let phrase = aggregators_of(group, "{are} waiting for a downstream connection", "");
        Condition::per_daemon(Impact::Routine, phrase, aggregators, *now_ms)
            .advice(
                "The rest of the group keeps the producers until the downstream aggregator has connected. If this \
                 takes longer than `reconnect`, check the ldmsd log of the downstream aggregator.",
            )
            .in_group(group)
            .object(format!("{group} downstream"))
    }

    /// maestro has drained aggregators that cannot store data.
    AGGREGATOR_CANNOT_STORE = AggregatorCannotStore { group: Name, aggregators: Cases, now_ms: u64 } => {
        let its = plural(count_daemons(aggregators), "its", "their");
        Condition::per_daemon(Impact::Exempted, aggregators_of(group, "cannot store data", ""), aggregators, *now_ms)
            .advice(format!("The rest of the group is collecting {its} producers until storing works again."))
            .in_group(group)
            .object(group)
    }

    /// maestro has drained stores that could not keep up. An idle store shows no slowness, so no other condition remains.
    AGGREGATOR_CANNOT_STORE = SlowStoreDrained { group: Name, aggregators: Cases, now_ms: u64 } => {
        let its = plural(count_daemons(aggregators), "its", "their");
        let phrase = aggregators_of(group, "{are} drained for being too slow to store", "{are} no longer drained for being too slow");
        Condition::per_daemon(Impact::Risk, phrase, aggregators, *now_ms)
            .advice(format!(
                "maestro moves {its} producers if the rest of the group can take them. Check the speed of {its} disks. \
                 maestro tries again after 10 minutes to 4 hours, and at once after `undrain`."
            ))
            .in_group(group)
            .object(format!("{group} slow"))
    }

    /// maestro has drained stores that wrote almost nothing. An idle store does not show that, so no other condition remains.
    AGGREGATOR_CANNOT_STORE = UnwritingStoreDrained { group: Name, aggregators: Cases, now_ms: u64 } => {
        let its = plural(count_daemons(aggregators), "its", "their");
        let phrase = aggregators_of(group, "{are} drained for writing almost nothing", "{are} no longer drained for writing almost nothing");
        Condition::per_daemon(Impact::Risk, phrase, aggregators, *now_ms)
            .advice(format!(
                "maestro moves {its} producers if the rest of the group can take them. Check {its} disks, quotas and ldmsd \
                 logs. maestro tries again after 10 minutes to 4 hours, and at once after `undrain`."
            ))
            .in_group(group)
            .object(format!("{group} unwritten"))
    }

    /// An operator or the configuration has drained aggregators.
    AGGREGATOR_DRAINED = AggregatorDrained {
        group: Name,
        aggregators: Cases,
        /// The number of producers that have not been handed over yet.
        remaining: usize,
        /// Who drained them, until when and why, as sentences.
        terms: Vec<String>,
        now_ms: u64,
    } => {
        let phrase = aggregators_of(group, "{are} drained", "");
        let condition = if *remaining > 0 {
            Condition::per_daemon(Impact::Routine, phrase, aggregators, *now_ms)
                .advice(format!("{} {} not handed over yet.", pluralize(*remaining, "producer"), are(*remaining)))
        } else {
            let its = plural(count_daemons(aggregators), "its", "their");
            let advice = format!("The rest of the group is collecting {its} producers. {}", terms.join(" "));
            Condition::per_daemon(Impact::Exempted, phrase, aggregators, *now_ms).advice(advice.trim_end())
        };
        condition.in_group(group).object(group)
    }

    /// Samplers are down for the same reason.
    SAMPLER_DOWN = SamplerDown {
        samplers: Cases,
        reason: StatusReason,
        /// Whether more than a tenth of the producers of a group are down or have another fault of their own.
        is_widespread: bool,
        now_ms: u64,
    } => {
        let impact = if *is_widespread { Impact::Interruption } else { Impact::Risk };
        let advice = plural(
            count_daemons(samplers),
            "Check the node and its ldmsd. Collection resumes automatically when it is back.",
            "Check the nodes and their ldmsds. Collection resumes automatically when they are back.",
        );
        let advice = if reason.has_other_auth { AUTH_ADVICE } else { advice };
        Condition::per_daemon(impact, MessageTemplate::new("sampler", "{are} down", "{are} up again"), samplers, *now_ms)
            .advice(format!("{}. {advice}", capitalize(&reason.phrase)))
    }

    /// Samplers have restarted several times within a few minutes.
    SAMPLER_KEEPS_RESTARTING = SamplerKeepsRestarting {
        samplers: Cases,
        /// The highest count of restarts among them.
        restarts: u32,
        /// As for [`SamplerDown`].
        is_widespread: bool,
        now_ms: u64,
    } => {
        let impact = if *is_widespread { Impact::Loss } else { Impact::Risk };
        let phrase = MessageTemplate::new("sampler", RESTARTING, NO_LONGER_RESTARTING);
        Condition::per_daemon(impact, phrase, samplers, *now_ms).losing_samples().advice(format!(
            "{} Each restart can lose samples. Check the ldmsd log and the journal for a plugin that crashes, or a \
             memory limit.",
            describe_restarts(samplers, *restarts)
        ))
    }

    /// Aggregators of one group have restarted several times within a few minutes.
    AGGREGATOR_KEEPS_RESTARTING = AggregatorKeepsRestarting {
        group: Name,
        aggregators: Cases,
        /// The highest count of restarts among them.
        restarts: u32,
        /// Whether the group has storage policies.
        stores: bool,
        /// Whether the group has a working member that does not keep restarting.
        has_substitute: bool,
        now_ms: u64,
    } => {
        let impact = if *has_substitute { Impact::Risk } else { Impact::Loss };
        let cause = if *stores {
            "Check for a full disk, on which SOS and CSV with a decomposition abort the ldmsd. Then check"
        } else {
            "Check"
        };
        Condition::per_daemon(impact, aggregators_of(group, RESTARTING, NO_LONGER_RESTARTING), aggregators, *now_ms)
            .advice(format!(
                "{} Each restart can lose samples. {cause} the ldmsd log and the journal for a crash, or a memory limit.",
                describe_restarts(aggregators, *restarts)
            ))
            .in_group(group)
            .object(group)
    }

    /// A fault on maestro's own host has kept it from connecting to daemons since it started.
    LOCAL_FAILURE = LocalFailure { daemons: NameSet, service: LocalService, reason: DownReason } => {
        let (object, check) = match service {
            LocalService::Munge => ("munge", "Check munge, or the secret file, on maestro's host."),
            LocalService::Names => ("names", "Check the name service of maestro's host, and `hosts` in the YAML file."),
        };
        Condition::warning(format!("maestro cannot connect to {} ({})", list(daemons), reason.explain()))
            .advice(format!("{check} Existing collection continues, but maestro cannot manage these daemons."))
            .resolution("the fault on maestro's host no longer prevents connections")
            .affecting(daemons)
            .object(object)
    }

    /// An operator has drained samplers with one command.
    SAMPLER_DRAINED = SamplerDrained { samplers: NameSet, since_ms: u64, terms: String, now_ms: u64 } => {
        let phrase = MessageTemplate { by_name: true, ..MessageTemplate::new("sampler", "{are} drained", "") };
        Condition::per_daemon(Impact::Exempted, phrase, &vec![(*since_ms, samplers.clone())], *now_ms)
            .advice(terms)
    }

    /// An operator has paused daemons with one command.
    DAEMON_PAUSED = DaemonPaused { daemons: NameSet, since_ms: u64, terms: String, now_ms: u64 } => {
        let phrase = MessageTemplate { by_name: true, ..MessageTemplate::new("daemon", "{are} paused", "") };
        let target = plural(daemons.len(), "this daemon", "these daemons");
        Condition::per_daemon(Impact::Exempted, phrase, &vec![(*since_ms, daemons.clone())], *now_ms)
            .advice(format!("maestro sends no commands to {target}. {terms}").trim_end())
    }

    /// Aggregators are paused, and their group has at most one other aggregator that can take over producers.
    NO_SPARE_AGGREGATOR = SpareAggregatorPaused { group: Name, paused: NameSet } => {
        let verb = are(paused.len());
        Condition::warning(format!("group {group} has no spare aggregator while {} {verb} paused", list(paused)))
            .advice(format!(
                "A paused aggregator cannot take over producers, so a failure in the group can stop collection. Run {} \
                 when the manual work is finished.",
                resume_command(paused)
            ))
            .resolution(format!("a pause no longer leaves group {group} without a spare aggregator"))
            .in_group(group)
            .object(group)
    }

    /// Handovers in a group are waiting, because paused downstream aggregators would lose samples.
    HANDOVER_WAITING = HandoversAwaitResume { group: Name, paused: NameSet } => {
        let verb = are(paused.len());
        Condition::new(Impact::Routine, format!("handovers in {group} are waiting while {} {verb} paused", list(paused)))
            .advice(format!(
                "A paused downstream aggregator would lose samples in a handover. Run {} to let the producers move.",
                resume_command(paused)
            ))
            .in_group(group)
            .object(group)
    }

    /// Moves in a group are waiting for aggregators that do not do their part.
    HANDOVER_WAITING = HandoversBlocked { group: Name, aggregators: NameSet } => {
        let names = list(aggregators);
        Condition::new(Impact::Routine, format!("handovers in {group} are waiting for {names}"))
            .advice(format!("The producers stay where they are. Check {names} for a pause, a lost connection or a rejected command."))
            .in_group(group)
            .object(format!("{group} blocked"))
    }

    /// Paused aggregators still run producers that others have taken over, but nothing is stored twice.
    HANDOVER_WAITING = StopsAwaitResume { group: Name, paused: NameSet, producers: NameSet } => {
        Condition::new(Impact::Routine, still_running(paused, producers))
            .advice(format!("maestro cannot stop producers on a paused aggregator. Run {}.", resume_command(paused)))
            .affecting(producers)
            .in_group(group)
            .object(format!("{group} paused"))
    }

    /// Paused aggregators still run producers that others have taken over, and both store the data.
    STORED_TWICE = StoredTwice { group: Name, paused: NameSet, producers: NameSet } => {
        Condition::warning(format!("data is being stored twice: {}", still_running(paused, producers)))
            .advice(format!("maestro cannot stop these producers until you run {}.", resume_command(paused)))
            .resolution(format!("group {group} no longer stores data twice"))
            .affecting(producers)
            .in_group(group)
            .object(group)
    }

    /// Storing aggregators respond too slowly to stop the producers that others have taken over.
    STORED_TWICE = StopsOverdue { group: Name, aggregators: NameSet } => {
        Condition::warning(format!("data may be stored twice: maestro has not been able to stop {}", list(aggregators)))
            .advice(format!(
                "Other aggregators have taken over, and maestro keeps trying. Check for a slow store. To end the \
                 duplicates now, {}.",
                stop_ldmsd(aggregators)
            ))
            .resolution(format!("group {group} no longer stores data twice"))
            .affecting(aggregators)
            .in_group(group)
            .object(format!("{group} overdue"))
    }

    /// An operator has paused all daemons.
    CLUSTER_PAUSED = ClusterPaused { since_ms: Option<u64>, terms: String } => {
        let advice = "maestro sends no commands, so failover is disabled. Run `maestro_ctrl resume` to end the pause.";
        Condition { since_ms: *since_ms, ..Condition::warning("all daemons are paused") }
            .advice(format!("{advice} {terms}").trim_end())
    }

    /// The clocks of daemons differ from that of maestro's host by more than the offsets tolerate.
    CLOCK_INEXACT = ClockInexact { daemons: NameSet, example: Name, is_ahead: bool, error: Duration } => {
        let relation = if *is_ahead { "ahead of" } else { "behind" };
        Condition::new(Impact::None, format!("the clock is inexact on {}", list(daemons)))
            .advice(format!(
                "{example} is at least {} ms {relation} maestro's host. With an error above {} ms, a fetch or a drain can \
                 miss a sample. Check the time synchronization with `timedatectl`.",
                millis(*error),
                millis(CLOCK_TOLERANCE)
            ))
            .resolution("the clocks are exact again")
            .affecting(daemons)
    }

    /// The clocks of daemons differ from that of maestro's host.
    CLOCK_SKEW = ClockSkew { daemons: NameSet, is_ahead: bool, example: Name, skew: Duration } => {
        let places = list(daemons);
        let direction = if *is_ahead { "ahead" } else { "behind" };
        let relation = if *is_ahead { "ahead of" } else { "behind" };
        let skew_ms = millis(*skew);
        // `lasting` truncates to minutes or to seconds, so half a unit is added to round it.
        let skew = format_elapsed(skew_ms + if skew_ms > 120_000 { 30_000 } else { 500 });
        Condition { is_misdated: true, ..Condition::warning(format!("the clock is wrong on {places}")) }
            .advice(format!(
                "{example} is {skew} {relation} maestro's host, so its samples have wrong timestamps. Check the time \
                 synchronization with `timedatectl`."
            ))
            .resolution("the clocks are synchronized again")
            .affecting(daemons)
            .object(direction)
    }
}
