//! Assesses the overall health of a cluster, for the web UI, `maestro_ctrl status` and monitoring systems.

use serde::{Deserialize, Serialize};

use super::conditions::{conditions, is_lost, lost_stores};
use super::{Aggregator, CodeSummary, Group, Status, Uncollected, UncollectedReason};
use crate::report::{Condition, Severity};
use crate::util::words::{NAMES_WIDTH, are, plural, pluralize, truncated_hostlist};
use crate::util::{Name, NameSet, serde_hostlist};

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Assessment {
    #[serde(rename = "tone")]
    pub severity: Severity,
    /// The summary for the first line of the status, without a final period.
    pub sentence: String,
    /// The current conditions, the most severe first.
    #[serde(rename = "matters")]
    pub conditions: Vec<Condition>,
    /// A summary of the conditions for each code, in the order of the conditions.
    pub by_code: Vec<CodeSummary>,
    /// The daemons that the first line names as missing.
    #[serde(default, with = "serde_hostlist", skip_serializing_if = "serde_hostlist::is_empty")]
    pub missing: NameSet,
    /// The daemons with a producer that is not being collected, including drained ones.
    #[serde(skip)]
    pub uncollected: NameSet,
}

impl Assessment {
    pub(super) fn of(status: &Status) -> Assessment {
        let status = &*status.with_exemptions_applied();
        let conditions = conditions(status);
        let severity = match conditions.iter().map(|condition| condition.severity).min() {
            Some(Severity::Critical) => Severity::Critical,
            _ if status.groups.is_empty() || status.is_spare => Severity::Unknown,
            None | Some(Severity::Drained) => Severity::Well,
            Some(worst) => worst,
        };
        let sentence = sentence(status, &conditions, "out of service");
        Assessment { severity, sentence, conditions, missing: lost_producers(status), ..Assessment::default() }
    }
}

/// Returns the producers that are known not to be collected.
fn lost_producers(status: &Status) -> NameSet {
    let lost = status.groups.iter().flat_map(|group| &group.uncollected).filter(|entry| is_lost(entry, status.at_ms));
    lost.flat_map(|entry| entry.producers.iter()).cloned().collect()
}

/// Summarizes the collection. `drained` is the word for drained samplers: the first line of the status keeps an older
/// one for scripts.
pub(super) fn sentence(status: &Status, conditions: &[Condition], drained: &str) -> String {
    if status.is_spare {
        return "This instance is a spare, and cannot reach the working instance".to_owned();
    }
    if status.configuration.daemons == 0 {
        return "There is no configuration yet".to_owned();
    }
    if status.groups.is_empty() {
        let which = if status.unmanaged_notes().next().is_some() { " that maestro manages" } else { "" };
        return format!("The configuration has no aggregators{which}");
    }
    let (first, downstream): (Vec<&Group>, Vec<&Group>) = status.groups.iter().partition(|group| group.level == 1);
    let missing = status.findings.iter().filter_map(|condition| condition.lost).reduce(|one, other| one + other);
    let collected = || describe_collection(&first, status);
    let alarm = conditions.iter().find(|condition| condition.severity == Severity::Critical);
    let stores = lost_stores(status);
    let is_silent = |name: &&Name| status.aggregator(name).is_some_and(Aggregator::may_be_busy);
    let silent: NameSet = stores.iter().filter(is_silent).cloned().collect();
    if !silent.is_empty() {
        let (names, verb) = (truncated_hostlist(&silent, Some(NAMES_WIDTH)), plural(silent.len(), "does", "do"));
        return format!("{names} {verb} not respond: it is unknown what is stored");
    }
    if !stores.is_empty() {
        let is_planned = alarm.is_none()
            && stores.iter().all(|name| status.aggregator(name).is_some_and(|one| one.drained.is_some()));
        return format!(
            "nothing is stored: {} {} down{}",
            truncated_hostlist(&stores, Some(NAMES_WIDTH)),
            are(stores.len()),
            if is_planned { ", as planned (drained)" } else { "" }
        );
    }
    let losses = describe_losses(&downstream, &first, status.at_ms);
    let sounds_well =
        losses.is_none() && missing.is_none() && status.leader().is_some() && status.restarting(|_| true).is_none();
    let collection = match (losses, missing) {
        (lost, None) => lost.unwrap_or_else(collected),
        (lost, Some(0)) => format!("{}, but samples are lost", lost.unwrap_or_else(collected)),
        (lost, Some(sets)) => {
            let are_stored =
                |condition: &Condition| condition.lost.is_none_or(|lost| lost == 0) || !condition.policies.is_empty();
            let verb = if status.findings.iter().all(are_stored) {
                format!("{} not stored", are(sets))
            } else if sets == 1 {
                "does not arrive".to_owned()
            } else {
                "do not arrive".to_owned()
            };
            let loses_others = status.findings.iter().any(|condition| condition.lost == Some(0));
            let others = if loses_others { ", other samples are lost" } else { "" };
            let missing = format!("{} {verb}{others}", pluralize(sets, "metric set"));
            lost.map_or_default(|lost| format!("{lost}, ")) + &missing
        }
    };
    let also = |count, thing, state: &str| match count {
        0 => String::new(),
        _ => format!(", {} {} {state}", pluralize(count, thing), are(count)),
    };
    let down = status.aggregators().filter(|one| one.drained.is_none() && one.is_down()).count();
    let down = also(down, "aggregator", "down");
    let restarting = status.restarting(|_| true).map_or(0, |(cases, _)| cases.iter().map(|(_, all)| all.len()).sum());
    let restarting = also(restarting, "daemon", "restarting repeatedly");
    let refused = also(status.refusals.len(), "command", "refused");
    let drained = also(status.drained.iter().map(|one| one.daemons.len()).sum(), "sampler", drained);
    let leader = if status.leader().is_none() {
        ", no maestro leads"
    } else if status.is_paused() {
        ", maestro is paused"
    } else {
        ""
    };
    let are_misdated = status.findings.iter().any(|condition| condition.is_misdated);
    let clocks = if are_misdated { ", with a wrong clock" } else { "" };
    let but = alarm.filter(|_| sounds_well).map_or_default(|alarm| format!(", but {}", describe_alarm(alarm)));
    format!("{collection}{clocks}{down}{restarting}{drained}{refused}{leader}{but}")
}

/// Says what is lost, for a first line that has no other bad news.
fn describe_alarm(alarm: &Condition) -> String {
    if alarm.policies.is_empty() {
        return alarm.what.clone();
    }
    let subject = plural(alarm.policies.len(), "storage policy", "storage policies");
    format!("data for {subject} {} is lost", truncated_hostlist(&alarm.policies, Some(NAMES_WIDTH)))
}

/// Describes how many aggregators and producers are known not to be collected; `None` if there are none. The two are
/// counted separately, because a missing producer is common and a missing aggregator is more serious.
fn describe_losses(downstream: &[&Group], first: &[&Group], now_ms: u64) -> Option<String> {
    let levels = [(downstream, "aggregator"), (first, "producer")].into_iter().map(|(groups, thing)| {
        let all: usize = groups.iter().map(|group| group.producers).sum();
        let lost: usize = groups.iter().map(|group| group.count_uncollected(|entry| is_lost(entry, now_ms))).sum();
        (lost, format!("{lost} of {}", pluralize(all, thing)))
    });
    let (counts, words): (Vec<usize>, Vec<String>) = levels.filter(|(lost, _)| *lost > 0).unzip();
    (!words.is_empty()).then(|| format!("{} {} not collected", words.join(" and "), are(counts.iter().sum())))
}

/// Describes the state of collection when no producer is known to be lost.
fn describe_collection(first: &[&Group], status: &Status) -> String {
    let mut missing = status.groups.iter().flat_map(|group| &group.uncollected);
    let is_unknown =
        |entry: &Uncollected| matches!(entry.why, UncollectedReason::Unknown | UncollectedReason::AggregatorSilent);
    if missing.clone().any(|entry| entry.is_first) {
        return "waiting for the first samples".to_owned();
    }
    if missing.clone().any(|entry| is_unknown(entry) || status.leader().is_none()) {
        return "It is unknown whether all producers are collected".to_owned();
    }
    if missing.next().is_some() {
        return "maestro is working out who collects what".to_owned();
    }
    match first.iter().map(|group| group.producers).sum() {
        0 if status.groups.iter().any(|group| group.producers > 0) => {
            "All upstream aggregators are collected".to_owned()
        }
        0_usize => "There is nothing to collect".to_owned(),
        1 => "The only producer is collected".to_owned(),
        all => format!("All {all} producers are collected"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::Code;
    use crate::report::StatusReason;
    use crate::report::catalog::collection::{CollectionObstacle, ProducersNotCollected};
    use crate::report::catalog::daemon_settings::CommandIneffective;
    use crate::report::catalog::daemons::{AggregatorDown, AggregatorDrained, Failover, SamplerDown};
    use crate::report::catalog::instances::NoLeader;
    use crate::report::status::{
        Aggregator, Configuration, DaemonState, Down, Drained, Exempted, Maestro, Refusal, Verdict,
    };
    use crate::util::Name;

    const NOW_MS: u64 = 1_000_000;
    const LONG_AGO_MS: u64 = 400_000;

    fn names(list: &[&str]) -> NameSet {
        list.iter().map(|name| Name::from(*name)).collect()
    }

    fn group(name: &str, level: u32, producers: usize, aggregators: &[&str]) -> Group {
        let aggregator = |name: &&str| Aggregator::new((*name).into(), DaemonState::Up);
        Group { producers, ..Group::new(name.into(), level, aggregators.iter().map(aggregator).collect()) }
    }

    /// Returns a healthy cluster: eight producers on three aggregators, from which `top` collects.
    fn healthy() -> Status {
        Status {
            at_ms: NOW_MS,
            maestros: vec![Maestro { name: "m".into(), is_alive: true, leads: true, suspended: None, silent: None }],
            configuration: Configuration { daemons: 12, ..Configuration::default() },
            groups: vec![group("agg-[1-3]", 1, 8, &["agg-1", "agg-2", "agg-3"]), group("top", 2, 3, &["top"])],
            ..Status::default()
        }
    }

    fn missing(why: UncollectedReason, since_ms: u64, producers: &[&str]) -> Uncollected {
        Uncollected { why, since_ms, producers: names(producers), ..Uncollected::default() }
    }

    fn down() -> DaemonState {
        DaemonState::Down { reason: "connection lost".into() }
    }

    /// Returns the severity, the sentence, and the code and severity of each condition in the order shown.
    fn assessed(status: &Status) -> (Severity, String, Vec<(Code, Severity)>) {
        let Assessment { severity, sentence, conditions, .. } = Assessment::of(status);
        (severity, sentence, conditions.into_iter().map(|condition| (condition.code, condition.severity)).collect())
    }

    fn expected(
        severity: Severity,
        sentence: &str,
        conditions: &[(Code, Severity)],
    ) -> (Severity, String, Vec<(Code, Severity)>) {
        (severity, sentence.to_owned(), conditions.to_vec())
    }

    /// Returns the details of the most severe condition.
    fn worst<T: Clone + 'static>(status: &Status) -> T {
        Assessment::of(status).conditions[0].details.get::<T>().unwrap().clone()
    }

    const ALL: &str = "All 8 producers are collected";

    #[test]
    fn producers_of_an_aggregator_that_denies_the_user_are_not_blamed_on_the_network() {
        let mut status = healthy();
        let denied = (Some(libc::EPERM), "Operation not permitted.");
        status.refusals = vec![Refusal::new(&"agg-1".into(), "producer n1".into(), "prdcr_add".into(), denied, 0)];
        for (owner, denies) in [("agg-1", true), ("agg-2", false)] {
            let entry = missing(UncollectedReason::NotConnected, LONG_AGO_MS, &["n1"]);
            let cause = CollectionObstacle::AggregatorCannotConnect { uses_munge: true }.explain();
            status.groups[0].uncollected = vec![Uncollected { aggregator: Some(owner.into()), cause, ..entry }];
            let (subject, command) = ("start of producers".into(), "prdcr_start_regex".into());
            status.findings = vec![CommandIneffective { daemons: names(&[owner]), subject, command }.into()];
            let conditions = Assessment::of(&status).conditions;
            let found = conditions.iter().find_map(|condition| condition.details.get::<ProducersNotCollected>());
            assert_eq!(found.unwrap().obstacle == CollectionObstacle::UserDenied, denies);
            assert_eq!(conditions.iter().all(|condition| condition.code != CommandIneffective::CODE), denies);
        }
    }

    #[test]
    fn aggregator_that_is_down_is_a_warning_when_its_group_takes_over() {
        let mut status = healthy();
        assert_eq!(assessed(&status), expected(Severity::Well, ALL, &[]));
        status.groups[0].aggregators[1].state = down();
        let sentence = "All 8 producers are collected, 1 aggregator is down";
        assert_eq!(
            assessed(&status),
            expected(Severity::Warning, sentence, &[(AggregatorDown::CODE, Severity::Warning)])
        );
        assert_eq!(worst::<AggregatorDown>(&status).failover, Failover::Complete { last: None });
        assert_eq!(status.verdict(0), Verdict::Ok);
        status.groups[0].aggregators[2].state = down();
        assert_eq!(worst::<AggregatorDown>(&status).failover, Failover::Complete { last: Some("agg-1".into()) });
        assert_eq!(status.verdict(0), Verdict::Warning);
    }

    #[test]
    fn only_a_silent_store_with_a_substitute_may_store_twice() {
        let warns = |stores: &[&str], may_be_running: bool, down: usize| {
            let mut status = healthy();
            status.groups[0].stores = names(stores).iter().cloned().collect();
            for aggregator in &mut status.groups[0].aggregators[..down] {
                aggregator.state =
                    DaemonState::Down { reason: StatusReason { may_be_running, ..StatusReason::default() } };
            }
            if down == 3 {
                status.groups[0].uncollected = vec![missing(UncollectedReason::NoAggregator, LONG_AGO_MS, &["n1"])];
            }
            Assessment::of(&status).conditions.iter().any(|condition| condition.line().contains("stored twice"))
        };
        assert!(warns(&["csv"], true, 1));
        assert!(!warns(&["csv"], false, 1));
        assert!(!warns(&["csv"], true, 3));
        assert!(!warns(&[], true, 1));
    }

    #[test]
    fn cluster_without_a_store_is_critical_at_once() {
        let mut status = healthy();
        status.groups[1].stores = names(&["csv"]);
        status.groups[1].aggregators[0].state = down();
        status.groups[1].uncollected =
            vec![missing(UncollectedReason::NoAggregator, NOW_MS - 1_000, &["agg-1", "agg-2", "agg-3"])];
        let (severity, sentence, _) = assessed(&status);
        assert_eq!((severity, sentence.as_str()), (Severity::Critical, "nothing is stored: top is down"));
    }

    #[test]
    fn cluster_is_not_ok_before_its_first_samples() {
        let mut status = healthy();
        let first = missing(UncollectedReason::NotReady, LONG_AGO_MS, &["node-1"]);
        status.groups[0].uncollected = vec![Uncollected { is_first: true, ..first }];
        status.assessment = Assessment::of(&status);
        assert_eq!(status.assessment.sentence, "waiting for the first samples");
        assert_eq!(status.verdict(0), Verdict::Warning);
    }

    #[test]
    fn uncollected_producers_are_critical_after_the_grace_period() {
        let mut status = healthy();
        let sentence = "2 of 8 producers are not collected";
        for (since_ms, severity, obstacle) in [
            (NOW_MS - 2_000, Severity::Warning, CollectionObstacle::Connecting),
            (LONG_AGO_MS, Severity::Critical, CollectionObstacle::NotConnected),
        ] {
            status.groups[0].uncollected =
                vec![missing(UncollectedReason::NotConnected, since_ms, &["node-1", "node-2"])];
            assert_eq!(assessed(&status), expected(severity, sentence, &[(ProducersNotCollected::CODE, severity)]));
            assert_eq!(worst::<ProducersNotCollected>(&status).obstacle, obstacle);
        }
    }

    #[test]
    fn specific_cause_is_reported_as_soon_as_it_is_known() {
        let mut status = healthy();
        let cause = "They have not advertised themselves.".to_owned();
        let missing = missing(UncollectedReason::NotConnected, NOW_MS - 2_000, &["node-1"]);
        status.groups[0].uncollected = vec![Uncollected { cause: cause.clone(), ..missing }];
        let condition = Assessment::of(&status).conditions.remove(0);
        assert_eq!((condition.severity, condition.advice), (Severity::Warning, cause));
    }

    #[test]
    fn sampler_that_is_down_has_one_condition() {
        let mut status = healthy();
        let reason = StatusReason::from("connection refused");
        let why = UncollectedReason::DaemonDown { reason: reason.clone() };
        status.groups[0].uncollected = vec![missing(why, LONG_AGO_MS, &["node-1-ep"])];
        status.samplers.down =
            vec![Down { reason, since_ms: LONG_AGO_MS, is_older: false, daemons: names(&["node-1"]) }];
        let only = |severity| [(SamplerDown::CODE, severity)];
        assert_eq!(
            assessed(&status),
            expected(Severity::Critical, "1 of 8 producers is not collected", &only(Severity::Critical))
        );
        // Among many nodes, one is always down.
        status.groups[0].producers = 10;
        let sentence = "1 of 10 producers is not collected";
        assert_eq!(assessed(&status), expected(Severity::Warning, sentence, &only(Severity::Warning)));
    }

    #[test]
    fn rejected_command_is_a_warning_unless_its_sampler_is_drained() {
        let mut status = healthy();
        let daemons = names(&["node-1", "node-2"]);
        status.refusals = vec![Refusal { subject: "plugin vmstat".into(), daemons, ..Refusal::default() }];
        assert_eq!(Assessment::of(&status).sentence, "All 8 producers are collected, 1 command is refused");
        status.drained = vec![Exempted { daemons: names(&["node-1"]), ..Exempted::default() }];
        assert_eq!(status.verdict(0), Verdict::Warning);
        assert_eq!(Assessment::of(&status).conditions[0].names, names(&["node-2"]));
        status.drained[0].daemons.insert("node-2".into());
        assert_eq!(status.verdict(0), Verdict::Ok);
    }

    #[test]
    fn aggregator_and_sampler_with_the_same_reason_have_separate_conditions() {
        let mut status = healthy();
        let reason = StatusReason::from("connection refused");
        let why = UncollectedReason::DaemonDown { reason: reason.clone() };
        status.groups[0].producers = 10;
        status.groups[0].uncollected = vec![missing(why.clone(), LONG_AGO_MS, &["node-1-ep"])];
        status.groups[1].uncollected = vec![missing(why, LONG_AGO_MS, &["agg-1-ep"])];
        status.samplers.down =
            vec![Down { reason, since_ms: LONG_AGO_MS, is_older: false, daemons: names(&["node-1"]) }];
        let conditions = [(ProducersNotCollected::CODE, Severity::Critical), (SamplerDown::CODE, Severity::Warning)];
        let sentence = "1 of 3 aggregators and 1 of 10 producers are not collected";
        assert_eq!(assessed(&status), expected(Severity::Critical, sentence, &conditions));
    }

    #[test]
    fn one_dead_node_hides_neither_lost_aggregators_nor_a_missing_leader() {
        let mut status = healthy();
        status.groups[0].uncollected = vec![missing(UncollectedReason::NotConnected, LONG_AGO_MS, &["node-1"])];
        status.groups[1].uncollected =
            vec![missing(UncollectedReason::NoAggregator, LONG_AGO_MS, &["agg-1", "agg-2", "agg-3"])];
        status.groups[1].aggregators[0].state = down();
        status.maestros[0].suspended = Some("etcd is unreachable".to_owned());
        let sentence =
            "3 of 3 aggregators and 1 of 8 producers are not collected, 1 aggregator is down, no maestro leads";
        assert_eq!(assessed(&status).1, sentence);
    }

    #[test]
    fn drained_aggregator_is_no_problem_even_if_it_is_stopped() {
        let mut status = healthy();
        status.groups[0].aggregators[1].drained = Some(Drained { left: 3, ..Drained::default() });
        assert_eq!(assessed(&status), expected(Severity::Moving, ALL, &[(AggregatorDrained::CODE, Severity::Moving)]));
        assert_eq!(worst::<AggregatorDrained>(&status).remaining, 3);
        status.groups[0].aggregators[1].drained = Some(Drained::default());
        status.groups[0].aggregators[1].state = down();
        assert_eq!(assessed(&status), expected(Severity::Well, ALL, &[(AggregatorDrained::CODE, Severity::Drained)]));
    }

    #[test]
    fn maestro_that_has_just_started_raises_no_alarm() {
        let mut status = healthy();
        status.groups[0].uncollected = vec![missing(UncollectedReason::NotPlanned, NOW_MS - 2_000, &["node-1"])];
        let (severity, sentence, _) = assessed(&status);
        assert_eq!((severity, sentence.as_str()), (Severity::Moving, "maestro is working out who collects what"));
        status.groups[0].uncollected[0].since_ms = LONG_AGO_MS;
        let (severity, sentence, _) = assessed(&status);
        assert_eq!((severity, sentence.as_str()), (Severity::Critical, "1 of 8 producers is not collected"));
    }

    #[test]
    fn worst_condition_comes_first_and_a_cluster_without_a_leader_is_a_warning() {
        let mut status = healthy();
        status.maestros[0].leads = false;
        let sentence = format!("{ALL}, no maestro leads");
        assert_eq!(assessed(&status), expected(Severity::Warning, &sentence, &[(NoLeader::CODE, Severity::Warning)]));
        status.groups[0].uncollected = vec![
            missing(UncollectedReason::Stale, LONG_AGO_MS, &["node-1"]),
            missing(UncollectedReason::NoSets, LONG_AGO_MS, &["node-2", "node-3"]),
        ];
        let counts: Vec<usize> =
            Assessment::of(&status).conditions.iter().map(|condition| condition.names.len()).collect();
        assert_eq!(counts, [2, 1, 0]);
    }
}
