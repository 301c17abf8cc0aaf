//! The answers of real ldmsds, and what operators are told of them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;

use super::*;
use crate::agent::Collected;
use crate::cluster::{Cluster, MatchField, SetMatch, StoragePolicy};
use crate::ldmsd::Observation;
use crate::ldmsd::status::{CollectedSet, SetMemory, SetState, Stored, StoredSet};
use crate::notation::Name;
use crate::notation::time::{MonoTime, WallTime};
use crate::spec;

const ANSWERS: &str = include_str!("../../tests/fixtures/arrival/answers.json");
const YAML: &str = include_str!("../../tests/fixtures/arrival/cluster.yaml");
const SECOND: Duration = Duration::from_secs(1);

#[derive(Deserialize)]
struct Answers {
    set_stats: SetMemory,
    prdcr_set_status: Vec<CollectedSet>,
}

/// What is told after the looks of a case, and how many metric sets are lost.
fn told(case: &str, sampling_interval: Duration, change: impl Fn(&mut Cluster)) -> Vec<(String, usize)> {
    told_with(case, sampling_interval, change, |_, _| {})
}

/// The same after more has been learned of each aggregator.
fn told_with(
    case: &str,
    sampling_interval: Duration,
    change: impl Fn(&mut Cluster),
    learn: impl Fn(&Name, &mut SetCopies),
) -> Vec<(String, usize)> {
    told_by(case, sampling_interval, change, learn, &|_, _| None)
}

/// The same where samplers tell something of the metrics of their sets.
fn told_by(
    case: &str,
    sampling_interval: Duration,
    change: impl Fn(&mut Cluster),
    learn: impl Fn(&Name, &mut SetCopies),
    metrics_of: &dyn Fn(&Name, &str) -> Option<u64>,
) -> Vec<(String, usize)> {
    let mut cases: BTreeMap<String, Vec<BTreeMap<Name, Answers>>> = serde_json::from_str(ANSWERS).unwrap();
    let mut cluster = spec::read_cluster("cluster.yaml", YAML).0.unwrap();
    change(&mut cluster);
    let mut copies: BTreeMap<Name, SetCopies> = BTreeMap::new();
    for (look, answers) in (1..).zip(cases.remove(case).unwrap()) {
        for (aggregator, Answers { set_stats, prdcr_set_status }) in answers {
            let collected = Collected { sets: prdcr_set_status, memory: Some(set_stats), ..Collected::default() };
            copies.entry(aggregator).or_default().record(collected, MonoTime::ORIGIN + 6 * look * SECOND);
        }
    }
    copies.iter_mut().for_each(|(aggregator, copies)| learn(aggregator, copies));
    let (mut facts_told, mut below) = (Vec::new(), BTreeMap::new());
    for group in ["agg-[1-2]", "top"].map(Name::from) {
        let aggregators: Vec<_> = cluster.groups[&group].aggregators.iter().map(|name| (name, &copies[name])).collect();
        let (missing, arrived) = find_missing_sets(&Level {
            group: &cluster.groups[&group],
            aggregators: aggregators.clone(),
            collects: &|_, _| true,
            upstream_aggregators: &cluster.groups[&group]
                .producers
                .keys()
                .filter(|name| name.starts_with("127.42.2"))
                .cloned()
                .collect(),
            upstream_sets: &below,
            fetch_interval: Some(SECOND),
            sampling_interval: &|_, _, _| Some(sampling_interval),
            has_lists: &|_| true,
            metrics_of,
            wanted_by: &|schema| (schema == "vmstat").then(|| "policy vmstat of top".to_owned()),
        });
        facts_told.extend(
            group_by_cause(&group, missing, &aggregators).into_iter().map(|lack| (lack.fact.what, lack.sets.len())),
        );
        below = arrived;
    }
    facts_told
}

#[test]
fn nothing_is_told_while_all_sets_arrive() {
    assert_eq!(told("good", SECOND, |_| {}), []);
}

#[test]
fn a_full_memory_is_told_with_what_is_missing() {
    let what = "there is no memory left on top for metric sets: 14 of 40 are missing, of node-[3-4]";
    assert_eq!(told("a", SECOND, |_| {}), [(what.to_owned(), 14)]);
}

#[test]
fn sets_with_one_name_are_told_once() {
    let what = "one name, `same/loadavg`, is given to metric sets of node-[1-4]: only those of one of them arrive";
    assert_eq!(told("d", SECOND, |_| {}), [(what.to_owned(), 3)]);
}

#[test]
fn a_schema_that_no_updater_is_for_is_missed_if_a_policy_wants_it() {
    let narrow = |cluster: &mut Cluster| {
        let group = cluster.groups.get_mut(&"agg-[1-2]".into()).unwrap();
        let sets = SetMatch { regex: "^(meminfo|loadavg)$".into(), field: MatchField::Schema };
        group.updaters[0].sets = vec![sets];
    };
    let what = "nobody fetches vmstat of node-[1-4], which policy vmstat of top is to store";
    assert_eq!(told("f", SECOND, narrow), [(what.to_owned(), 4)]);
}

/// What is told of the store of meminfo on `top` after some seconds in which new samples arrive. `stored` says what it
/// tells of the sets of all nodes but the first, whose samples it stores.
fn told_of_store(
    change: impl Fn(&mut StoragePolicy),
    stored: impl Fn(u64) -> Option<StoredSet>,
) -> Vec<(String, usize)> {
    let policy = |cluster: &mut Cluster| {
        let stores = &mut cluster.groups.get_mut(&"top".into()).unwrap().stores;
        change(stores.get_mut(&"meminfo".into()).unwrap());
    };
    told_with("good", SECOND, policy, |aggregator, copies| {
        let seen = r#"[{"name":"meminfo","schema":"meminfo","state":"RUNNING"}]"#;
        let policies = Observation::policies_from(serde_json::from_str(seen).unwrap());
        for second in (1..=4).filter(|_| **aggregator == *"top") {
            let newer = |(set, copy): (&Arc<str>, &SetCopy)| CollectedSet {
                instance: set.to_string(),
                schema: copy.schema.to_string(),
                state: if copy.is_ready { SetState::Ready } else { SetState::Unready },

                producer: copy.producer.to_string(),
                timestamp_s: Some(copy.sampled_at.map_or(0, WallTime::as_millis) / 1_000 + 1),
                timestamp_us: None,
            };
            let sets: Vec<CollectedSet> = copies.all().map(newer).collect();
            let now = copies.polled_at.unwrap() + SECOND;
            let rows = sets.iter().filter(|set| set.schema == "meminfo").filter_map(|set| {
                let is_first = set.instance.starts_with("node-1/");
                let all = StoredSet { samples: second, ..StoredSet::default() };
                Some((set.instance.clone(), if is_first { all } else { stored(second)? }))
            });
            let rows = Stored { samples: 0, sets: Some(rows.collect()) };
            copies.record(Collected { sets, ..Collected::default() }, now);
            copies.record_stored(&policies, &[("meminfo".into(), rows)].into());
        }
    })
}

#[test]
fn what_arrives_and_makes_no_rows_is_told_with_the_cause() {
    let rows = |samples| StoredSet { samples, ..StoredSet::default() };
    let none = || told_of_store(|_| {}, |_| None);
    assert_eq!(told_of_store(|_| {}, |second| Some(rows(second))), []);
    assert_eq!(none(), [("meminfo of node-[2-4] is not stored on top".to_owned(), 3)]);
    let hangs = told_of_store(|_| {}, |second| Some(rows(second.min(2))));
    assert_eq!(hangs, [("no new samples of meminfo of node-[2-4] are stored on top".to_owned(), 3)]);
    let undone = StoredSet { is_decomposed: true, ..StoredSet::default() };
    assert_eq!(told_of_store(|_| {}, |_| Some(undone)), none());
    let dropped = told_of_store(|_| {}, |second| Some(StoredSet { is_dropped: true, ..rows(second) }));
    assert_eq!(dropped, [("meminfo of node-[1-4] is not stored on top".to_owned(), 4)], "all have the same lists");
}

#[test]
fn where_rows_are_not_told_other_metrics_foretell_what_is_not_stored() {
    let line = |_: &Name, copies: &mut SetCopies| copies.record_stored(&BTreeMap::new(), &BTreeMap::new());
    let all = |_: &mut Cluster| {};
    let told = |others: &[&str]| {
        let metrics_of = |sampler: &Name, _: &str| Some(u64::from(others.contains(&&**sampler)));
        told_by("good", SECOND, all, line, &metrics_of)
    };
    let what =
        |samplers| format!("not all of meminfo is stored on top: {samplers} and the others differ in its metrics");
    assert_eq!(told(&["node-3"]), [(what("node-3"), 1)]);
    assert_eq!(told(&["node-1", "node-2"]), [(what("node-[3-4]"), 2)], "either half may be the one that is not stored");
}
