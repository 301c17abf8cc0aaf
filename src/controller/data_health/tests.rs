//! Replays responses recorded from real ldmsds, and checks the problems that are reported.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Deserialize;

use super::*;
use crate::agent::Collected;
use crate::config::model::{Cluster, MatchField, Relations, Routes, SetMatch, Ticks};
use crate::config::parse;
use crate::controller::facts::copies::SetCopies;
use crate::controller::facts::metric_lists::Shape;
use crate::controller::facts::update_schedule::Due;
use crate::ldmsd::Observation;
use crate::ldmsd::status::{CollectedSet, PolicyStats, SetMemory, SetState, StoredSet};
use crate::report::catalog::metric_sets::{AffectedSets, SetMemoryFull, SetNameConflict, SetsNotPulled};
use crate::report::catalog::storage::{
    DecompositionNoRows, DecompositionRequired, SchemaMismatch, StoreSite, StoreStalled,
};
use crate::util::Name;
use crate::util::time::{MonoTime, WallTime};

const RECORDINGS: &str = include_str!("../../../tests/fixtures/arrival/answers.json");
const CLUSTER_YAML: &str = include_str!("../../../tests/fixtures/arrival/cluster.yaml");
const SECOND: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_secs(6);

/// One aggregator's responses to one poll.
#[derive(Deserialize)]
struct Responses {
    set_stats: SetMemory,
    prdcr_set_status: Vec<CollectedSet>,
}

/// Returns the details of the only problem, which must be of type `T` and have this number of missing sets.
fn only<T: Clone + 'static>(problems: &[MissingSets], missing_sets: usize) -> T {
    let [problem] = problems else { panic!("expected one problem: {problems:?}") };
    assert_eq!(problem.sets.len(), missing_sets);
    problem.condition.details.get().cloned().unwrap_or_else(|| panic!("unexpected {}", problem.condition.code))
}

fn assert_none(problems: &[MissingSets]) {
    assert!(problems.is_empty(), "{problems:?}");
}

/// Asserts that `top` does not store the meminfo sets of these samplers.
fn assert_unstored(site: &StoreSite, sets: &AffectedSets, samplers: &str) {
    assert_eq!(site.aggregator, "top");
    assert_eq!(sets.schemas.folded(), "meminfo");
    assert_eq!(sets.samplers.folded(), samplers);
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
        Fixture { cluster: parse::read_cluster("cluster.yaml", CLUSTER_YAML).0.unwrap(), copies }
    }

    fn problems(&self) -> Vec<MissingSets> {
        self.problems_with_metrics(&|_, _| None)
    }

    /// Checks both groups, with the digest that `metrics_digest` gives to each set.
    fn problems_with_metrics(&self, metrics_digest: &dyn Fn(&Name, &str) -> Option<u64>) -> Vec<MissingSets> {
        let mut problems = Vec::new();
        let mut upstream_sets = BTreeMap::new();
        for name in ["agg-[1-2]", "top"].map(Name::from) {
            let group = &self.cluster.groups[&name];
            let aggregators: Vec<_> = group.aggregators.iter().map(|member| (member, &self.copies[member])).collect();
            let upstream_aggregators =
                group.producers.keys().filter(|producer| producer.starts_with("127.42.2")).cloned().collect();
            let (missing, arrived, _) = find_missing_sets(&Level {
                cluster: &self.cluster,
                group,
                metric_names: &BTreeMap::new(),
                demands: group
                    .stores
                    .keys()
                    .filter(|policy| **policy == "meminfo")
                    .map(|policy| {
                        (
                            (&name, policy),
                            Demand::FirstSet { metrics: &[], origin: super::ListOrigin::FirstSet, digest: None },
                        )
                    })
                    .collect(),
                columns: BTreeMap::new(),
                aggregators: aggregators.clone(),
                is_unchecked: &|_| false,
                collects: &|_, _| true,
                upstream_aggregators: &upstream_aggregators,
                upstream_sets: &upstream_sets,
                due: &|_, _| Some(Due { ticks: Ticks { offset_us: 0, interval_us: 1_000_000 }, within: Some(SECOND) }),
                follows_unknown_hint: &|_, _| false,
                sampling_interval: &|_, _, _| Some(SECOND),
                has_lists: &|_| true,
                followed: BTreeMap::new(),
                shape: &|sampler, set, _| Some(Shape { digest: metrics_digest(sampler, set)?, ..Shape::default() }),
                size_bytes: &|_, _, _| None,
                foreign_updaters: Vec::new(),
                pulls_schema: &|_, _| false,
                routes: &Routes::of(&self.cluster, &Relations::of(&self.cluster)),
                name: &name,
            });
            problems.extend(group_by_cause(&name, missing, &aggregators));
            upstream_sets = arrived;
        }
        problems
    }
}

#[test]
fn nothing_is_reported_while_all_sets_arrive() {
    assert_none(&Fixture::replay("good").problems());
}

#[test]
fn full_memory_is_reported_with_the_missing_sets() {
    let full: SetMemoryFull = only(&Fixture::replay("a").problems(), 14);
    assert_eq!(full.aggregator, "top");
    assert_eq!((full.sets.listed, full.offered), (14, 40));
    assert_eq!(full.sets.samplers.folded(), "node-[3-4]");
}

#[test]
fn sets_with_the_same_name_are_reported_once() {
    let conflict: SetNameConflict = only(&Fixture::replay("d").problems(), 3);
    assert_eq!(conflict.name, "same/loadavg");
    assert_eq!(conflict.sets.samplers.folded(), "node-[1-4]");
}

#[test]
fn schema_without_an_updater_is_reported_if_a_policy_matches_it() {
    let mut fixture = Fixture::replay("f");
    let group = fixture.cluster.groups.get_mut(&"agg-[1-2]".into()).unwrap();
    group.updaters[0].sets = vec![SetMatch { regex: "^(meminfo|loadavg)$".into(), field: MatchField::Schema }];

    let not_pulled: SetsNotPulled = only(&fixture.problems(), 4);
    assert_eq!(not_pulled.policy, "policy vmstat of top");
    assert_eq!(not_pulled.sets.schemas.folded(), "vmstat");
    assert_eq!(not_pulled.sets.samplers.folded(), "node-[1-4]");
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
fn store_problems(stored_of_others: impl Fn(u64) -> Option<StoredSet>) -> Vec<MissingSets> {
    let mut fixture = Fixture::replay("good");
    let copies = fixture.copies.get_mut(&Name::from("top")).unwrap();
    let policy_status = r#"[{"name":"meminfo","plugin":"store_csv","container":"c","schema":"meminfo","state":"RUNNING",
        "regex":"-","decomp":"-","flush":"0","producers":[],"metrics":[]}]"#;
    let policies = Observation::policies_from(serde_json::from_str(policy_status).unwrap());
    for second in 1..=4 {
        let sets = sets_one_second_later(copies);
        let stored_sets = sets.iter().filter(|set| set.schema == "meminfo").filter_map(|set| {
            let is_first_node = set.instance.starts_with("node-1/");
            let stored = if is_first_node { stored_samples(second) } else { stored_of_others(second)? };
            Some((set.instance.clone(), stored))
        });
        let stored = PolicyStats { samples: 0, sets: Some(stored_sets.collect()) };
        let now = copies.polled_at.unwrap() + SECOND;
        copies.record(Collected { sets, ..Collected::default() }, now);
        copies.record_stored(&policies, &[("meminfo".into(), stored)].into(), |_, _| true);
    }
    fixture.problems()
}

#[test]
fn nothing_is_reported_while_all_sets_are_stored() {
    assert_none(&store_problems(|second| Some(stored_samples(second))));
}

#[test]
fn sets_that_never_produce_rows_are_reported() {
    let mismatch: SchemaMismatch = only(&store_problems(|_| None), 3);
    assert!(mismatch.is_confirmed);
    assert_unstored(&mismatch.site, &mismatch.sets, "node-[2-4]");

    let problems = store_problems(|_| Some(StoredSet { is_decomposed: true, ..StoredSet::default() }));
    let no_rows: DecompositionNoRows = only(&problems, 3);
    assert_unstored(&no_rows.site, &no_rows.sets, "node-[2-4]");
}

#[test]
fn store_that_stops_taking_samples_is_reported() {
    let problems = store_problems(|second| Some(stored_samples(second.min(2))));
    let stalled: StoreStalled = only(&problems, 3);
    assert_unstored(&stalled.site, &stalled.sets, "node-[2-4]");
}

#[test]
fn dropped_set_with_lists_is_reported_for_its_whole_schema() {
    let problems = store_problems(|second| Some(StoredSet { is_dropped: true, ..stored_samples(second) }));
    // All sets of the schema have the same lists.
    let required: DecompositionRequired = only(&problems, 4);
    assert_unstored(&required.site, &required.sets, "node-[1-4]");
}

#[test]
fn differing_metrics_predict_unstored_sets_if_the_daemon_reports_no_progress() {
    let mut fixture = Fixture::replay("good");
    for copies in fixture.copies.values_mut() {
        copies.record_stored(&BTreeMap::new(), &BTreeMap::new(), |_, _| true);
    }
    let problems_if_different = |samplers: &[&str]| {
        fixture.problems_with_metrics(&|sampler, _| Some(u64::from(samplers.contains(&sampler.as_str()))))
    };
    let one: SchemaMismatch = only(&problems_if_different(&["node-3"]), 1);
    assert!(!one.is_confirmed);
    assert_unstored(&one.site, &one.sets, "node-3");

    // Either half may be the one that is not stored.
    let half: SchemaMismatch = only(&problems_if_different(&["node-1", "node-2"]), 2);
    assert!(!half.is_confirmed);
    assert_unstored(&half.site, &half.sets, "node-[3-4]");
}
