//! Replays responses recorded from real ldmsds, and checks the problems that are reported.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Deserialize;

use super::*;
use crate::agent::Collected;
use crate::cluster::{Cluster, MatchField, SetMatch};
use crate::ldmsd::Observation;
use crate::ldmsd::status::{CollectedSet, SetMemory, SetState, Stored, StoredSet};
use crate::notation::Name;
use crate::notation::time::{MonoTime, WallTime};
use crate::spec;

const RECORDINGS: &str = include_str!("../../tests/fixtures/arrival/answers.json");
const CLUSTER_YAML: &str = include_str!("../../tests/fixtures/arrival/cluster.yaml");
const SECOND: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_secs(6);

/// One aggregator's responses to one poll.
#[derive(Deserialize)]
struct Responses {
    set_stats: SetMemory,
    prdcr_set_status: Vec<CollectedSet>,
}

#[derive(Debug, PartialEq)]
struct Problem {
    summary: String,
    missing_sets: usize,
}

fn problem(summary: &str, missing_sets: usize) -> Problem {
    Problem { summary: summary.to_owned(), missing_sets }
}

/// A cluster in which `agg-[1-2]` collect from four nodes, and `top` collects from `agg-[1-2]`.
struct Fixture {
    cluster: Cluster,
    copies: BTreeMap<Name, SetCopies>,
}

impl Fixture {
    /// Replays all polls of a recording.
    fn replay(recording: &str) -> Fixture {
        let mut recordings: BTreeMap<String, Vec<BTreeMap<Name, Responses>>> =
            serde_json::from_str(RECORDINGS).unwrap();
        let mut copies: BTreeMap<Name, SetCopies> = BTreeMap::new();
        let mut now = MonoTime::ORIGIN;
        for poll in recordings.remove(recording).unwrap() {
            now += POLL_INTERVAL;
            for (aggregator, Responses { set_stats, prdcr_set_status }) in poll {
                let collected = Collected { sets: prdcr_set_status, memory: Some(set_stats), ..Collected::default() };
                copies.entry(aggregator).or_default().record(collected, now);
            }
        }
        Fixture { cluster: spec::read_cluster("cluster.yaml", CLUSTER_YAML).0.unwrap(), copies }
    }

    fn problems(&self) -> Vec<Problem> {
        self.problems_with_metrics(&|_, _| None)
    }

    /// Checks both groups, with `metrics_of` as [`Level::metrics_of`].
    fn problems_with_metrics(&self, metrics_of: &dyn Fn(&Name, &str) -> Option<u64>) -> Vec<Problem> {
        let mut problems = Vec::new();
        let mut upstream_sets = BTreeMap::new();
        for name in ["agg-[1-2]", "top"].map(Name::from) {
            let group = &self.cluster.groups[&name];
            let aggregators: Vec<_> = group.aggregators.iter().map(|member| (member, &self.copies[member])).collect();
            let upstream_aggregators =
                group.producers.keys().filter(|producer| producer.starts_with("127.42.2")).cloned().collect();
            let (missing, arrived) = find_missing_sets(&Level {
                group,
                aggregators: aggregators.clone(),
                collects: &|_, _| true,
                upstream_aggregators: &upstream_aggregators,
                upstream_sets: &upstream_sets,
                fetch_interval: Some(SECOND),
                sampling_interval: &|_, _, _| Some(SECOND),
                has_lists: &|_| true,
                metrics_of,
                wanted_by: &|schema| (schema == "vmstat").then(|| "policy vmstat of top".to_owned()),
            });
            for MissingSets { fact, sets, .. } in group_by_cause(&name, missing, &aggregators) {
                problems.push(problem(&fact.what, sets.len()));
            }
            upstream_sets = arrived;
        }
        problems
    }
}

#[test]
fn nothing_is_reported_while_all_sets_arrive() {
    assert_eq!(Fixture::replay("good").problems(), []);
}

#[test]
fn full_memory_is_reported_with_the_missing_sets() {
    let summary = "there is no memory left on top for metric sets: 14 of 40 are missing, of node-[3-4]";
    assert_eq!(Fixture::replay("a").problems(), [problem(summary, 14)]);
}

#[test]
fn sets_with_the_same_name_are_reported_once() {
    let summary = "one name, `same/loadavg`, is given to metric sets of node-[1-4]: only those of one of them arrive";
    assert_eq!(Fixture::replay("d").problems(), [problem(summary, 3)]);
}

#[test]
fn schema_without_an_updater_is_reported_if_a_policy_matches_it() {
    let mut fixture = Fixture::replay("f");
    let group = fixture.cluster.groups.get_mut(&"agg-[1-2]".into()).unwrap();
    group.updaters[0].sets = vec![SetMatch { regex: "^(meminfo|loadavg)$".into(), field: MatchField::Schema }];

    let summary = "nobody fetches vmstat of node-[1-4], which policy vmstat of top is to store";
    assert_eq!(fixture.problems(), [problem(summary, 4)]);
}

fn stored_samples(samples: u64) -> StoredSet {
    StoredSet { samples, ..StoredSet::default() }
}

/// Returns the response to a poll in which every set has a sample that is one second newer.
fn sets_one_second_later(copies: &SetCopies) -> Vec<CollectedSet> {
    copies
        .all()
        .map(|(set, copy)| CollectedSet {
            instance: set.to_string(),
            schema: copy.schema.to_string(),
            state: if copy.is_ready { SetState::Ready } else { SetState::Unready },
            producer: copy.producer.to_string(),
            timestamp_s: Some(copy.sampled_at.map_or(0, WallTime::as_millis) / 1_000 + 1),
            timestamp_us: None,
        })
        .collect()
}

/// Returns the problems after four seconds in which new samples arrive on `top`. Its meminfo policy stores every sample
/// of `node-1`. `stored_of_others` takes the elapsed seconds, and returns what the policy reports for the other nodes.
fn store_problems(stored_of_others: impl Fn(u64) -> Option<StoredSet>) -> Vec<Problem> {
    let mut fixture = Fixture::replay("good");
    let copies = fixture.copies.get_mut(&Name::from("top")).unwrap();
    let policy_status = r#"[{"name":"meminfo","schema":"meminfo","state":"RUNNING"}]"#;
    let policies = Observation::policies_from(serde_json::from_str(policy_status).unwrap());
    for second in 1..=4 {
        let sets = sets_one_second_later(copies);
        let stored_sets = sets.iter().filter(|set| set.schema == "meminfo").filter_map(|set| {
            let is_first_node = set.instance.starts_with("node-1/");
            let stored = if is_first_node { stored_samples(second) } else { stored_of_others(second)? };
            Some((set.instance.clone(), stored))
        });
        let stored = Stored { samples: 0, sets: Some(stored_sets.collect()) };
        let now = copies.polled_at.unwrap() + SECOND;
        copies.record(Collected { sets, ..Collected::default() }, now);
        copies.record_stored(&policies, &[("meminfo".into(), stored)].into());
    }
    fixture.problems()
}

#[test]
fn nothing_is_reported_while_all_sets_are_stored() {
    assert_eq!(store_problems(|second| Some(stored_samples(second))), []);
}

#[test]
fn sets_that_never_produce_rows_are_reported() {
    let expected = [problem("meminfo of node-[2-4] is not stored on top", 3)];
    assert_eq!(store_problems(|_| None), expected);
    assert_eq!(store_problems(|_| Some(StoredSet { is_decomposed: true, ..StoredSet::default() })), expected);
}

#[test]
fn store_that_stops_taking_samples_is_reported() {
    let problems = store_problems(|second| Some(stored_samples(second.min(2))));
    assert_eq!(problems, [problem("no new samples of meminfo of node-[2-4] are stored on top", 3)]);
}

#[test]
fn dropped_set_with_lists_is_reported_for_its_whole_schema() {
    let problems = store_problems(|second| Some(StoredSet { is_dropped: true, ..stored_samples(second) }));
    assert_eq!(problems, [problem("meminfo of node-[1-4] is not stored on top", 4)], "all have the same lists");
}

#[test]
fn differing_metrics_predict_unstored_sets_if_the_daemon_reports_no_progress() {
    let mut fixture = Fixture::replay("good");
    for copies in fixture.copies.values_mut() {
        copies.record_stored(&BTreeMap::new(), &BTreeMap::new());
    }
    let problems_if_different = |samplers: &[&str]| {
        fixture.problems_with_metrics(&|sampler, _| Some(u64::from(samplers.contains(&sampler.as_str()))))
    };
    let summary =
        |samplers| format!("not all of meminfo is stored on top: {samplers} and the others differ in its metrics");
    assert_eq!(problems_if_different(&["node-3"]), [problem(&summary("node-3"), 1)]);
    assert_eq!(
        problems_if_different(&["node-1", "node-2"]),
        [problem(&summary("node-[3-4]"), 2)],
        "either half may be the one that is not stored"
    );
}
