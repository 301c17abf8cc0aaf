use std::ops::Range;

use serde_json::json;

use super::Transition::{Begins, Changes, Ends};
use super::*;
use crate::report::Impact;
use crate::report::catalog::collection::{CollectionObstacle, DataPathBlocked, ProducersNotCollected};
use crate::report::catalog::configuration::{FileInvalid, FileUnreadable};
use crate::report::catalog::daemon_settings::CommandRejected;
use crate::report::catalog::daemons::SamplerDown;
use crate::report::catalog::host::{DiskFull, DiskNearlyFull};
use crate::report::catalog::instances::InstanceUnreachable;
use crate::report::catalog::metric_sets::AffectedSets;
use crate::report::catalog::plugins::PluginStopped;
use crate::report::catalog::storage::{NotWriting, StoreNotWriting, StoreSite};
use crate::util::{Name, NameSet, hostlist};

const DELAY: Duration = Duration::from_secs(30);

fn names(list: &str) -> NameSet {
    hostlist::expand(list).unwrap().into_iter().map(Name::from).collect()
}

/// A cluster whose conditions a test changes, with a notifier that polls every 10 s.
#[derive(Default)]
struct Site {
    state: NotificationState,
    now_s: u64,
    conditions: Vec<Condition>,
    drained: NameSet,
    not_up: NameSet,
    known_up: Option<NameSet>,
    uncollected: NameSet,
    rejecting: NameSet,
    not_sampling: NameSet,
    is_notifier_failing: bool,
    /// The times of all attempts to deliver a notification.
    attempts_s: Vec<u64>,
}

impl Site {
    fn new() -> Site {
        Site { now_s: 1_000, ..Site::default() }
    }

    /// Lets time pass, and returns the delivered notifications.
    fn run(&mut self, seconds: u64) -> Vec<Notification> {
        let mut delivered = Vec::new();
        for _ in (0..seconds).step_by(10) {
            self.now_s += 10;
            let now_ms = 1_000 * self.now_s;
            let snapshot = Snapshot {
                now_ms,
                conditions: self.conditions.iter().collect(),
                drained: self.drained.clone(),
                not_up: self.not_up.clone(),
                known_up: self.known_up.clone(),
                uncollected: self.uncollected.clone(),
                rejecting: self.rejecting.clone(),
                not_sampling: self.not_sampling.clone(),
                ..Snapshot::default()
            };
            for pending in self.state.poll(&snapshot, DELAY) {
                self.attempts_s.push(self.now_s);
                if self.is_notifier_failing {
                    self.state.record_failure(&pending, now_ms);
                } else {
                    delivered.push(pending.notification.clone());
                    self.state.record_delivery(pending, now_ms);
                }
            }
        }
        delivered
    }

    /// Lets ten minutes pass, and asserts the type, `names` and `over` of each notification.
    #[track_caller]
    fn expect(&mut self, expected: &[(Transition, &str, &str)]) -> Vec<Notification> {
        let delivered = self.run(600);
        let seen: Vec<_> = delivered.iter().map(|one| (one.event, one.names.as_str(), one.over.as_str())).collect();
        assert_eq!(seen, expected);
        delivered
    }

    fn restart(&mut self) {
        self.state = serde_json::from_str(&serde_json::to_string(&self.state).unwrap()).unwrap();
    }

    /// Makes exactly these samplers down. As in the status, a drained sampler has no condition.
    fn set_down(&mut self, list: &str) {
        self.not_up = if list.is_empty() { NameSet::default() } else { names(list) };
        let reported: NameSet = self.not_up.difference(&self.drained).cloned().collect();
        self.conditions = if reported.is_empty() { Vec::new() } else { vec![down(reported, "refused", 0)] };
    }
}

fn down(samplers: NameSet, reason: &str, since_ms: u64) -> Condition {
    SamplerDown { samplers: vec![(since_ms, samplers)], reason: reason.into(), is_widespread: false, now_ms: 0 }.into()
}

fn rejected(list: &str) -> Condition {
    Condition::from(CommandRejected {
        daemons: names(list),
        subject: "plugin nosuch".into(),
        command: "load name=nosuch".into(),
        reply: "2 (does not exist)".to_owned().into(),
        is_withheld: false,
        disables_store: false,
        since_ms: 0,
        now_ms: 0,
    })
}

fn plugin_stopped(list: &str) -> Condition {
    PluginStopped { plugin: "meminfo".into(), samplers: names(list), lost_sets: 1 }.into()
}

fn not_collected(list: &str) -> Condition {
    let producers = vec![(0, names(list))];
    ProducersNotCollected {
        group: "agg".into(),
        producers,
        obstacle: CollectionObstacle::Stale,
        impact: Impact::Loss,
        now_ms: 0,
    }
    .into()
}

/// Returns a problem that affects no particular daemon.
fn unreachable(instance: &str, severity: Severity) -> Condition {
    let entry = InstanceUnreachable { instance: instance.into(), reason: "timeout".into(), has_leader: true };
    Condition { severity, ..entry.into() }
}

#[test]
fn each_failure_and_each_recovery_is_notified_once_by_name() {
    let mut site = Site::new();
    site.set_down("n1");
    site.expect(&[(Begins, "n1", "")]);
    site.set_down("n[1-3]");
    site.expect(&[(Changes, "n[2-3]", "")]);
    site.restart();
    site.expect(&[]);
    site.set_down("n1");
    site.expect(&[(Changes, "", "n[2-3]")]);
    site.set_down("");
    let ended = site.expect(&[(Ends, "n1", "")]);
    assert_eq!((&ended[0].code, ended[0].key.as_str()), (&SamplerDown::CODE, "SAMPLER_DOWN"));
}

#[test]
fn drained_sampler_is_silent_and_its_problem_ends_when_it_recovers() {
    let mut site = Site::new();
    site.set_down("n1");
    site.expect(&[(Begins, "n1", "")]);
    site.drained = names("n1");
    site.set_down("n1");
    site.expect(&[]);
    site.restart();
    site.set_down("");
    site.expect(&[(Ends, "n1", "")]);
    site.drained.clear();
    site.expect(&[]);
}

#[test]
fn drained_sampler_does_not_keep_the_problem_open_for_others() {
    let mut site = Site::new();
    site.set_down("n1");
    site.expect(&[(Begins, "n1", "")]);
    site.drained = names("n1");
    site.set_down("n[1-2]");
    site.expect(&[(Begins, "n2", "")]);
    site.set_down("n1");
    site.expect(&[(Ends, "n2", "")]);
    site.set_down("");
    site.expect(&[(Ends, "n1", "")]);
}

#[test]
fn sampler_that_is_still_down_after_its_drain_is_notified_again() {
    let mut site = Site::new();
    site.set_down("n1");
    site.expect(&[(Begins, "n1", "")]);
    site.drained = names("n1");
    site.set_down("n1");
    site.expect(&[]);
    site.restart();
    site.drained.clear();
    site.set_down("n1");
    site.expect(&[(Begins, "n1", "")]);
    site.set_down("");
    site.expect(&[(Ends, "n1", "")]);
}

#[test]
fn rejection_by_a_drained_daemon_is_not_repeated() {
    let mut site = Site::new();
    site.conditions = vec![rejected("n[1-12]")];
    site.rejecting = names("n[1-12]");
    site.expect(&[(Begins, "n[1-12]", "")]);
    site.drained = names("n1");
    site.expect(&[]);
    site.conditions.clear();
    site.rejecting.clear();
    site.expect(&[(Ends, "n[1-12]", "")]);
}

#[test]
fn problem_does_not_end_because_its_daemon_goes_down() {
    for problem in [rejected("n1"), not_collected("n1"), plugin_stopped("n1")] {
        let mut site = Site::new();
        site.conditions = vec![problem.clone()];
        site.expect(&[(Begins, "n1", "")]);
        site.set_down("n1");
        assert_eq!(site.expect(&[(Begins, "n1", "")])[0].code, SamplerDown::CODE);
        site.set_down("");
        let ended = site.expect(&[(Ends, "n1", ""), (Ends, "n1", "")]);
        assert!(ended.iter().any(|notification| notification.code == problem.code));
    }
}

#[test]
fn stopped_plugin_is_one_notification_even_if_its_producer_is_stale() {
    let mut site = Site::new();
    site.conditions = vec![plugin_stopped("n1"), not_collected("n1")];
    site.not_sampling = names("n1");
    assert_eq!(site.expect(&[(Begins, "n1", "")])[0].code, PluginStopped::CODE);
}

#[test]
fn stopped_plugin_does_not_hide_a_lost_connection() {
    let mut site = Site::new();
    site.conditions = vec![plugin_stopped("n1")];
    site.not_sampling = names("n1");
    site.expect(&[(Begins, "n1", "")]);
    let producers = vec![(0, names("n1"))];
    let obstacle = CollectionObstacle::NotConnected;
    let lost = ProducersNotCollected { group: "agg".into(), producers, obstacle, impact: Impact::Loss, now_ms: 0 };
    site.conditions.push(lost.into());
    assert_eq!(site.expect(&[(Begins, "n1", "")])[0].code, ProducersNotCollected::CODE);
}

#[test]
fn sampler_that_no_instance_lists_for_a_moment_is_not_notified_again() {
    let mut site = Site::new();
    site.set_down("n1");
    site.expect(&[(Begins, "n1", "")]);
    let (producers, obstacle) = (vec![(1_000_000, names("n1"))], CollectionObstacle::NotConnected);
    let lost = ProducersNotCollected { group: "agg".into(), producers, obstacle, impact: Impact::Loss, now_ms: 0 };
    (site.conditions, site.not_up) = (vec![lost.into()], NameSet::default());
    assert_eq!(site.run(10).len(), 0);
    site.set_down("n1");
    site.expect(&[]);
}

#[test]
fn nearly_full_disk_does_not_end_by_becoming_full() {
    let mut site = Site::new();
    site.conditions = vec![DiskNearlyFull { aggregators: names("top"), path: "/data".into() }.into()];
    site.expect(&[(Begins, "top", "")]);
    site.conditions = vec![DiskFull { aggregators: names("top"), path: "/data".into(), may_lock: false }.into()];
    site.expect(&[(Begins, "top", "")]);
    site.conditions.clear();
    site.expect(&[(Ends, "top", ""), (Ends, "top", "")]);
}

#[test]
fn store_problem_does_not_end_while_its_aggregator_is_down() {
    let store = StoreSite { group: "top".into(), aggregator: "top".into(), store: "csv".into() };
    let sets = AffectedSets { samplers: names("n1"), ..AffectedSets::default() };
    let mut site = Site {
        conditions: vec![StoreNotWriting { site: store, sets, reason: NotWriting::Unknown }.into()],
        ..Site::new()
    };
    site.expect(&[(Begins, "n1", "")]);
    site.conditions.clear();
    site.not_up = names("top");
    site.expect(&[]);
    site.not_up.clear();
    assert_eq!(site.run(80), [], "maestro may still find the problem again");
    site.expect(&[(Ends, "n1", "")]);
}

#[test]
fn sampler_of_an_unreachable_instance_does_not_count_as_recovered() {
    let mut site = Site::new();
    site.set_down("n1");
    site.expect(&[(Begins, "n1", "")]);
    site.set_down("");
    site.known_up = Some(names("n2"));
    site.expect(&[]);
    site.known_up = None;
    site.expect(&[(Ends, "n1", "")]);
}

#[test]
fn problem_that_returns_briefly_after_a_drain_is_not_notified_again() {
    let mut site = Site { conditions: vec![not_collected("n1")], uncollected: names("n1"), ..Site::new() };
    site.expect(&[(Begins, "n1", "")]);
    site.drained = names("n1");
    site.expect(&[]);
    site.drained.clear();
    assert_eq!(site.run(20), []);
    site.conditions.clear();
    site.uncollected.clear();
    site.expect(&[(Ends, "n1", "")]);
}

#[test]
fn other_configuration_problem_under_the_same_key_is_a_change() {
    let mut site = Site::new();
    site.conditions = vec![FileInvalid { path: "c.yaml".into(), errors: 1, first_line: 1 }.into()];
    site.expect(&[(Begins, "", "")]);
    site.conditions = vec![FileUnreadable { path: "c.yaml".into(), reason: "gone".into() }.into()];
    assert_eq!(site.expect(&[(Changes, "", "")])[0].code, FileUnreadable::CODE);
}

#[test]
fn open_problem_is_not_taken_over_by_the_key_of_an_ended_one() {
    let mut site = Site::new();
    for (samplers, expected) in [
        ("n1", (Begins, "n1", "")),
        ("", (Ends, "n1", "")),
        ("n2", (Begins, "n2", "")),
        ("n[1-2]", (Changes, "n1", "")),
        ("n1", (Changes, "", "n2")),
    ] {
        site.conditions = if samplers.is_empty() { Vec::new() } else { vec![plugin_stopped(samplers)] };
        site.expect(&[expected]);
    }
}

#[test]
fn each_daemon_is_notified_with_its_own_reason() {
    let off = down(names("n1"), "refused", 0);
    let hung = down(names("n2"), "no response", 0);
    let mut site = Site::new();
    site.conditions = vec![off.clone()];
    site.expect(&[(Begins, "n1", "")]);
    site.conditions.push(hung.clone());
    assert_eq!(site.expect(&[(Changes, "n2", "")])[0].advice, hung.advice);

    let mut together = Site { conditions: site.conditions, ..Site::new() };
    let advice = &together.expect(&[(Begins, "n[1-2]", "")])[0].advice;
    assert!(
        advice.contains(&format!("n1: {}", off.advice)) && advice.contains(&format!("n2: {}", hung.advice)),
        "{advice}"
    );
}

#[test]
fn problem_keeps_its_key_when_it_spreads() {
    let mut site = Site::new();
    let mut keys = Vec::new();
    for (conditions, expected) in [
        (vec![plugin_stopped("n1")], (Begins, "n1", "")),
        (vec![plugin_stopped("n[1-2]")], (Changes, "n2", "")),
        (Vec::new(), (Ends, "n[1-2]", "")),
    ] {
        site.conditions = conditions;
        site.restart();
        keys.push(site.expect(&[expected]).remove(0).key);
    }
    assert_eq!(keys, ["PLUGIN_STOPPED meminfo"; 3]);
}

#[test]
fn audited_problem_does_not_end_while_a_new_process_looks_for_it() {
    let mut site = Site::new();
    site.conditions = vec![plugin_stopped("n1")];
    site.expect(&[(Begins, "n1", "")]);
    site.restart();
    let conditions = std::mem::take(&mut site.conditions);
    assert_eq!(site.run(80), []);
    site.conditions = conditions;
    site.expect(&[]);
}

#[test]
fn failed_notification_is_retried_with_backoff_until_it_is_delivered() {
    let mut site = Site { is_notifier_failing: true, ..Site::new() };
    site.set_down("n1");
    site.run(1_800);
    let pauses: Vec<u64> = site.attempts_s.array_windows().map(|&[earlier, later]| later - earlier).collect();
    assert!(pauses.is_sorted() && pauses[0] == 10 && pauses.last() == Some(&300), "{pauses:?}");
    site.is_notifier_failing = false;
    site.expect(&[(Begins, "n1", "")]);

    site.is_notifier_failing = true;
    site.set_down("");
    site.run(600);
    site.is_notifier_failing = false;
    site.expect(&[(Ends, "n1", "")]);
}

#[test]
fn failed_notification_is_dropped_when_the_problem_has_cleared() {
    let mut site = Site { is_notifier_failing: true, ..Site::new() };
    site.set_down("n1");
    site.run(100);
    assert!(!site.attempts_s.is_empty());
    site.set_down("");
    site.is_notifier_failing = false;
    site.expect(&[]);
}

#[test]
fn brief_problem_is_not_notified_and_rising_severity_is() {
    let mut site = Site::new();
    site.conditions = vec![unreachable("m", Severity::Warning)];
    assert_eq!(site.run(20), []);
    site.conditions.clear();
    site.expect(&[]);
    site.conditions = vec![unreachable("m", Severity::Warning)];
    assert_eq!(site.expect(&[(Begins, "", "")])[0].severity, Severity::Warning);
    site.conditions = vec![unreachable("m", Severity::Critical)];
    assert_eq!(site.expect(&[(Changes, "", "")])[0].severity, Severity::Critical);
}

#[test]
fn flapping_sampler_causes_few_notifications_and_hides_no_other() {
    for period_s in [80, 600, 3_000] {
        let mut site = Site::new();
        let mut flap = |cycles: Range<u64>, other: &str| {
            let mut delivered = Vec::new();
            for _ in cycles {
                site.set_down(format!("n1,{other}").trim_end_matches(','));
                delivered.extend(site.run(period_s / 2));
                site.set_down(other);
                delivered.extend(site.run(period_s / 2));
            }
            delivered
        };
        let first_day = flap(0..86_400 / period_s, "");
        assert!((1..=16).contains(&first_day.len()), "{period_s}: {first_day:#?}");
        let next = flap(0..8, "n2");
        assert!(next.iter().any(|notification| notification.names == "n2"), "{period_s}: {next:#?}");
    }
}

#[test]
fn samplers_that_recover_together_for_the_second_time_share_a_notification() {
    let mut site = Site::new();
    for expected in [(Begins, "n[1-2]", ""), (Ends, "n[1-2]", ""), (Begins, "n[1-2]", "")] {
        site.set_down(if expected.0 == Begins { "n[1-2]" } else { "" });
        site.expect(&[expected]);
    }
    site.set_down("n2");
    assert_eq!(site.run(10), []);
    site.set_down("");
    site.expect(&[(Ends, "n[1-2]", "")]);
}

#[test]
fn warnings_are_rate_limited_and_critical_problems_are_not() {
    let mut site = Site::new();
    site.conditions = (0..1_000).map(|number| unreachable(&format!("m{number}"), Severity::Warning)).collect();
    assert_eq!(site.run(200).len(), 10);
    site.conditions.insert(0, unreachable("b", Severity::Critical));
    assert_eq!(site.run(60).iter().map(|one| one.severity).collect::<Vec<_>>(), [Severity::Critical]);
}

#[test]
fn critical_notification_every_minute_delays_no_warning() {
    let mut site = Site::new();
    for minute in 0..120 {
        site.conditions.push(unreachable(&format!("critical-{minute}"), Severity::Critical));
        let has_warning = minute % 6 == 5;
        site.conditions.extend(has_warning.then(|| unreachable(&format!("warning-{minute}"), Severity::Warning)));
        assert_eq!(site.run(60).len(), 1 + usize::from(has_warning), "minute {minute}");
    }
}

#[test]
fn clock_that_is_set_back_silences_nothing() {
    let mut site = Site::new();
    site.now_s += 7_200;
    site.conditions = vec![unreachable("notified", Severity::Warning)];
    assert_eq!(site.run(60).len(), 1);
    site.conditions = vec![unreachable("waiting", Severity::Warning)];
    assert_eq!(site.run(10).len(), 0);
    site.now_s -= 7_200;
    site.conditions.push(unreachable("later", Severity::Warning));
    assert_eq!(Vec::from_iter(site.run(60).iter().map(|one| one.event)), [Begins, Ends, Begins]);
}

#[test]
fn since_is_the_start_for_the_new_daemons_or_else_of_the_problem() {
    let mut site = Site::new();
    let first = down(names("n1"), "refused", 60_000);
    let second = down(names("n2"), "timeout", 500_000);
    let recurrence = down(names("n1"), "refused", 3_600_000);
    let mut since = Vec::new();
    for conditions in [vec![first.clone()], vec![first, second.clone()], vec![second], vec![], vec![recurrence], vec![]]
    {
        site.conditions = conditions;
        site.restart();
        since.extend(site.run(700).into_iter().map(|notification| notification.since.unwrap()));
    }
    assert_eq!(
        since,
        ["00:01:00", "00:08:20", "00:01:00", "00:01:00", "01:00:00", "01:00:00"]
            .map(|time| format!("1970-01-01T{time}Z"))
    );
}

/// The state of a release without codes. The plugin problem has spread to `n2` since its key was chosen.
const STORED_WITHOUT_CODES: &str = r#"{"matters":{
    "samplers":{"tone":"warning","called_ms":90000,"what":"1 sampler is down",
        "phrase":{"thing":"sampler","of":"","begun":"{are} down","over":"{are} up again","by_name":false},
        "cases":[[{"since_ms":60000,"seen_ms":61000,"is_told":true,"over_ms":null,"ends":0},["n9"]]]},
    "found plugin meminfo has stopped on n1":{"tone":"alarm","called_ms":90000,"phrase":null,
        "what":"Plugin meminfo has stopped on n[1-2]",
        "cases":[[{"since_ms":70000,"seen_ms":71000,"is_told":true,"over_ms":null,"ends":0},[""]]]}}}"#;

#[test]
fn problem_that_was_stored_without_a_code_is_notified_once_more() {
    let mut site = Site { state: serde_json::from_str(STORED_WITHOUT_CODES).unwrap(), ..Site::new() };
    site.conditions = vec![plugin_stopped("n[1-2]")];
    site.expect(&[(Begins, "n[1-2]", "")]);
}

#[test]
fn open_problems_of_0_10_0_keep_their_keys_until_they_end() {
    let keys: BTreeMap<String, String> =
        serde_json::from_str(include_str!("../../../../tests/fixtures/releases/0.10.0/etcd.json")).unwrap();
    let state = serde_json::from_str(&keys["/maestro/cluster/told/people"]).unwrap();
    let mut site = Site { state, now_s: 1_799_085_741, ..Site::new() };
    let (group, aggregator) = ("agg-[1-4]".into(), "agg-1".into());
    let blocked = Condition::from(DataPathBlocked { group, aggregator, peers: names("top"), is_stalled: false });
    let mut keys_for = |conditions: &[Condition]| {
        site.conditions = conditions.to_vec();
        site.restart();
        let delivered = site.run(600).into_iter().filter(|notification| notification.code == DataPathBlocked::CODE);
        Vec::from_iter(delivered.map(|notification| (notification.event, notification.key)))
    };
    assert_eq!(keys_for(std::slice::from_ref(&blocked)), []);
    assert_eq!(keys_for(&[]), [(Ends, "found DATA_PATH_BLOCKED agg-1".to_owned())]);
    assert_eq!(keys_for(&[blocked]), [(Begins, "DATA_PATH_BLOCKED agg-1".to_owned())]);
}

#[test]
fn notification_has_the_documented_json() {
    let condition = down(names("node-[1-2]"), "refused", 1_000);
    let mut site = Site { conditions: vec![condition.clone()], ..Site::new() };
    let expected = json!([{
        "event": "begins", "code": "SAMPLER_DOWN", "tone": "warning", "what": condition.what, "doing": condition.advice,
        "since": "1970-01-01T00:00:01Z", "names": "node-[1-2]", "count": 2, "over": "", "key": "SAMPLER_DOWN",
    }]);
    assert_eq!(serde_json::to_value(site.run(60)).unwrap(), expected);
}
