use std::sync::Arc;

use super::*;
use crate::config::model::UpdaterMode;
use crate::config::parse;
use crate::desired::config::BoostConfig;
use crate::desired::tests::connected_producer;
use crate::ldmsd::observation::ObservedUpdater;
use crate::util::Interval;

fn names(names: &[&str]) -> BTreeSet<Name> {
    names.iter().map(|name| Name::from(*name)).collect()
}

fn part(producers: &[&str], sets: Option<&[&str]>) -> UpdaterWanted {
    UpdaterWanted {
        updater: Updater {
            name: "updtr_0".into(),
            mode: UpdaterMode::Pull,
            interval: Interval::from_us(1_000_000),
            offset: None,
            has_default_offset: false,
            displaced_offset: None,
            perm: None,
            producers: vec!["^node-.*$".into()],
            sets: Vec::new(),
        },
        only_producers: Some(names(producers)),
        only_sets: sets.map(|sets| sets.iter().map(|set| (*set).to_owned()).collect()),
    }
}

fn found(producers: &[&str], matches: &[&str]) -> ObservedUpdater {
    ObservedUpdater {
        name: "u".into(),
        interval_us: 1_000_000,
        offset_us: Some(0),
        mode: UpdaterMode::Pull,
        running: true,
        producers: names(producers),
        matches: matches.iter().map(|regex| ("inst".to_owned(), (*regex).to_owned())).collect(),
    }
}

/// Returns the commands for a daemon that has these producers and updaters, one line per change.
fn sent(wanted: &[UpdaterWanted], producers: &[&str], updaters: &[(&str, ObservedUpdater)]) -> Vec<String> {
    let config = DaemonConfig { updaters: wanted.to_vec(), is_settled: true, ..DaemonConfig::default() };
    let producer = connected_producer();
    let observed = Observation {
        producers: names(producers).into_iter().map(|name| (name, producer.clone())).collect(),
        updaters: updaters.iter().map(|(name, found)| (Name::from(*name), found.clone())).collect(),
        ..Observation::default()
    };
    let mut all = Vec::new();
    changes(&config, &observed, &LastApplied::default(), &BTreeSet::new(), &mut all);
    let line = |change: &Change| {
        let commands: Vec<String> = change.steps.iter().map(|step| step.command.to_string()).collect();
        commands.join("; ")
    };
    all.iter().map(line).collect()
}

#[test]
fn restricted_updater_names_the_producers_that_its_expressions_match() {
    let wanted = part(&["node-1", "node-2", "other"], None);
    assert_eq!(
        sent(&[wanted], &["node-1", "node-2"], &[]),
        ["updtr_add name=updtr_0 interval=1000000; updtr_prdcr_add name=updtr_0 regex=^(node-1|node-2)$; \
              updtr_start name=updtr_0"]
    );
}

#[test]
fn updater_with_an_extra_producer_is_replaced_before_it_is_removed() {
    let wanted = part(&["node-1"], None);
    assert_eq!(sent(std::slice::from_ref(&wanted), &["node-1"], &[("updtr_0", found(&["node-1"], &[]))]), [""; 0]);
    let more = found(&["node-1", "node-2"], &[]);
    assert_eq!(
        sent(std::slice::from_ref(&wanted), &["node-1", "node-2"], &[("updtr_0", more.clone())]),
        ["updtr_add name=updtr_0.1 interval=1000000; updtr_prdcr_add name=updtr_0.1 regex=^node-1$; \
              updtr_start name=updtr_0.1"]
    );
    let both = [("updtr_0", more), ("updtr_0.1", found(&["node-1"], &[]))];
    assert_eq!(sent(&[wanted], &["node-1", "node-2"], &both), ["updtr_stop name=updtr_0; updtr_del name=updtr_0"]);
}

#[test]
fn interrupted_replacement_keeps_the_running_updater() {
    let wanted = [part(&["node-1"], None)];
    let producers = ["node-1", "node-2"];
    let stopped = |found: ObservedUpdater| ObservedUpdater { running: false, ..found };
    let unstarted = [("updtr_0", stopped(found(&["node-1"], &[]))), ("updtr_0.1", found(&producers, &[]))];
    assert_eq!(
        sent(&wanted, &producers, &unstarted),
        ["updtr_prdcr_add name=updtr_0 regex=^node-1$; updtr_start name=updtr_0"]
    );
    let incomplete = [("updtr_0", stopped(found(&[], &[]))), ("updtr_0.1", found(&producers, &[]))];
    assert_eq!(
        sent(&wanted, &producers, &incomplete),
        ["updtr_add name=updtr_0.2 interval=1000000; updtr_prdcr_add name=updtr_0.2 regex=^node-1$; \
              updtr_start name=updtr_0.2; updtr_stop name=updtr_0; updtr_del name=updtr_0"]
    );
}

#[test]
fn exact_sets_replace_the_match_list() {
    let wanted = part(&["node-1"], Some(&["node-1/a.b", "node-1/c"]));
    let matching = found(&["node-1"], &["^(node-1/a\\.b|node-1/c)$"]);
    assert_eq!(sent(std::slice::from_ref(&wanted), &["node-1"], &[("updtr_0", matching)]), [""; 0]);
    assert!(sent(&[wanted], &["node-1"], &[("updtr_0", found(&["node-1"], &[]))])[0].contains(
        "updtr_match_add name=updtr_0.1 regex=^(node-1/a\\.b|node-1/c)$ match=inst; updtr_start name=updtr_0.1"
    ));
    let none = part(&["node-1"], Some(&[]));
    assert!(sent(&[none], &["node-1"], &[])[0].contains("updtr_match_add name=updtr_0 regex=^$ match=inst"));
}

#[test]
fn merged_parts_keep_running_until_replaced_and_do_not_accumulate() {
    let whole = part(&["node-1", "node-2"], None);
    let parts = [("updtr_0", found(&["node-1"], &["^a$"])), ("updtr_0.1", found(&["node-2"], &["^b$"]))];
    let add = "updtr_add name=updtr_0.2 interval=1000000; updtr_prdcr_add name=updtr_0.2 regex=^(node-1|node-2)$; \
                   updtr_start name=updtr_0.2";
    assert_eq!(sent(std::slice::from_ref(&whole), &["node-1", "node-2"], &parts), [add]);
    let parts = [("updtr_0", found(&["node-1"], &["^a$"])), ("updtr_0.1", found(&["node-1"], &["^b$"]))];
    let removed = format!("{add}; updtr_stop name=updtr_0.1; updtr_del name=updtr_0.1");
    assert_eq!(sent(&[whole], &["node-1", "node-2"], &parts), [removed]);
}

#[test]
fn only_the_changed_part_is_replaced() {
    let parts = [part(&["node-1"], Some(&["a"])), part(&["node-2"], Some(&["b", "c"]))];
    let there = [("updtr_0", found(&["node-1"], &["^a$"])), ("updtr_0.1", found(&["node-2"], &["^b$"]))];
    assert_eq!(
        sent(&parts, &["node-1", "node-2"], &there),
        ["updtr_add name=updtr_0.2 interval=1000000; updtr_prdcr_add name=updtr_0.2 regex=^node-2$; \
              updtr_match_add name=updtr_0.2 regex=^(b|c)$ match=inst; updtr_start name=updtr_0.2"]
    );
}

/// Returns the producers and sets of each updater of an aggregator that has one whole producer and one share.
fn updaters(sets: &str) -> Vec<String> {
    let yaml = format!(
            "daemons:
  - {{ names: 's-[1-2]', hosts: 'n-[1-2]', endpoints: [ {{ names: 's-[1-2]-ep', ports: '411', xprt: sock }} ] }}
  - {{ names: 'a', hosts: 'a', endpoints: [ {{ names: 'a-ep', ports: '412', xprt: sock, maestro_comm: true }} ] }}
aggregators:
  - daemons: 'a'
    peers: [ {{ endpoints: 's-[1-2]-ep', reconnect: 1s, type: active, updaters: [ {{ mode: pull, interval: 1s, sets: [ {sets} ] }} ] }} ]
"
        );
    let mut cluster = parse::parse_valid(&yaml);
    let group = cluster.groups.get_mut(&Name::from("a")).unwrap();
    let whole = group.producers[&Name::from("s-1-ep")].clone();
    let sets = [("n-1/mem", "mem"), ("n-1/net", "net")].map(|(set, schema)| (set.to_owned(), schema.to_owned()));
    let share = whole.to_share(2, Share { of: whole.name.clone(), sets: Arc::new(sets.into()) });
    group.producers.insert(share.name.clone(), share);
    let started = ["s-1-ep~2", "s-2-ep"].map(Name::from).into();
    let assignment = Assignment { started, names_producers: true, ..Assignment::default() };
    let names = |updater: &UpdaterWanted| {
        let producers = updater.only_producers.iter().flatten().map(Name::as_str).collect::<Vec<_>>().join(" ");
        let sets = updater.only_sets.iter().flatten().cloned().collect::<Vec<_>>().join(" ");
        format!("{producers}: {sets}")
    };
    updaters_of(group, &assignment).iter().map(names).collect()
}

#[test]
fn share_has_an_updater_for_only_its_sets() {
    assert_eq!(updaters(""), ["s-2-ep: ", "s-1-ep~2: n-1/mem n-1/net"]);
}

#[test]
fn configured_match_list_also_applies_to_a_share() {
    assert_eq!(updaters("{ regex: '^net$', field: schema }"), ["s-2-ep: ", "s-1-ep~2: n-1/net"]);
    assert_eq!(updaters("{ regex: 'mem', field: inst }"), ["s-2-ep: ", "s-1-ep~2: n-1/mem"]);
}

#[test]
fn updater_is_removed_after_the_stops_of_the_producers_that_only_it_fetches() {
    let config = DaemonConfig { updaters: vec![part(&["node-2"], None)], is_settled: true, ..DaemonConfig::default() };
    let stop = Subject::ProducerStopped("node-1".into());
    let removals = |updaters: [ObservedUpdater; 2]| {
        let updaters = ["updtr_0", "updtr_0.1"].map(Name::from).into_iter().zip(updaters).collect();
        let mut all = vec![Change::visible(stop.clone(), Vec::new())];
        changes(
            &config,
            &Observation { updaters, ..Observation::default() },
            &LastApplied::default(),
            &BTreeSet::new(),
            &mut all,
        );
        Vec::from_iter(all.into_iter().filter(Change::stops_something).map(|change| change.after))
    };
    let outdated = found(&["node-1", "node-2"], &[]);
    assert_eq!(removals([outdated.clone(), found(&["node-2"], &[])]), [[stop.clone()]]);
    assert_eq!(removals([found(&["node-2"], &["^a$"]), found(&["node-2"], &[])]), [[]]);
    assert!(removals([outdated.clone(), outdated]).is_empty(), "the addition of the successor does not wait");
}

#[test]
fn boost_names_no_producer_to_add_unless_the_removal_of_the_others_takes_long() {
    let steps = |wanted: usize, all: usize, saves_memory: bool| {
        let name = |number: usize| Name::from(format!("n{number}"));
        let boost = BoostConfig {
            name: "b".into(),
            producers: (1..=wanted).map(name).collect(),
            sets: Vec::new(),
            interval_us: 1,
            follows_hints: false,
            saves_memory,
        };
        let config = DaemonConfig { boosts: vec![boost], ..DaemonConfig::default() };
        let producer = connected_producer();
        let producers = (1..=all).map(|number| (name(number), producer.clone())).collect();
        let observed = Observation { producers, ..Observation::default() };
        let mut all = Vec::new();
        changes(&config, &observed, &LastApplied::default(), &BTreeSet::new(), &mut all);
        all.remove(0).steps
    };
    let one = steps(1, 10_000, true);
    assert_eq!(
        Vec::from_iter(one[1..].iter().map(|step| step.command.to_string())),
        [
            "updtr_prdcr_add name=b regex=.*",
            "updtr_prdcr_del name=b regex=^($|[^n]|n($|[^1]|1(.)))",
            "updtr_start name=b"
        ]
    );
    assert!(one[3].needs_earlier);
    assert_eq!(steps(250, 1_000, true)[1], one[1]);
    for steps in [steps(1, 3, false), steps(250, 10_000, true), steps(1_000, 1_000, true)] {
        assert!(steps[1].command.to_string().starts_with("updtr_prdcr_add name=b regex=^"));
        assert!(steps.iter().all(|step| !step.needs_earlier));
    }
}
