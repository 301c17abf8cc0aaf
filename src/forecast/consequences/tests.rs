//! Edits of a YAML, and what is said of them. `tests/worlds/consequences.rs` shows that it is true.

use super::*;
use crate::spec;

const PROGRAMS: &str = include_str!("../../../tests/fixtures/programs/cluster.yaml");
const ORION: &str = include_str!("../../../config/orion.yaml");

fn read(yaml: &str) -> Cluster {
    spec::sound(&yaml.replace("NETWORK", "127.1.1"))
}

fn edited(yaml: &str, edits: &[(&str, &str)]) -> String {
    edits.iter().fold(yaml.to_owned(), |yaml, (old, new)| {
        assert!(yaml.contains(old), "{old}");
        yaml.replace(old, new)
    })
}

fn lines(before: &str, after: &str) -> Vec<String> {
    let running = BTreeMap::new();
    consequences(read(before), read(after), Some(&running)).into_iter().map(|(_, line)| line).collect()
}

#[track_caller]
fn assert_told(yaml: &str, edits: &[(&str, &str)], expected: &[&str]) {
    assert_eq!(lines(yaml, &edited(yaml, edits)), expected, "{edits:?}");
}

#[test]
fn aggregators_that_come_and_go() {
    let fewer = [("agg-[1-3]", "agg-[1-2]"), ("[21-23]", "[21-22]")];
    assert_told(
        PROGRAMS,
        &fewer,
        &["agg-3: out of agg-[1-3], where the others take over 2 of 8 producers; about 6 samples of each set are \
           lost on the levels above; stop each ldmsd when maestro says that it has left"],
    );
    assert_told(
        &edited(PROGRAMS, &fewer),
        &fewer.map(|(more, fewer)| (fewer, more)),
        &["agg-3: new in agg-[1-2], taking 2 of its 8 producers; about 6 samples of each set are lost on the levels \
           above"],
    );
    let fewer = [("orion-agg-[1-3]", "orion-agg-[1-2]"), ("127.10.1.[1-3]", "127.10.1.[1-2]")];
    assert_told(
        ORION,
        &fewer,
        &["orion-agg-3: out of orion-agg-[1-3], where the others take over 2 of 8 producers; no sample is lost; stop \
           each ldmsd when maestro says that it has left"],
    );
    let without_maestro = consequences(read(ORION), read(&edited(ORION, &fewer)), None);
    assert_eq!(
        without_maestro[0].1,
        "orion-agg-3: out of orion-agg-[1-3], where the others take over 2 of 8 producers; about 3 samples of each \
           set are lost; since no maestro runs, collecting goes on there until the ldmsd is stopped"
    );
    assert_told(
        ORION,
        &[("  - names: &second-level", "  - drained: true\n    names: &second-level")],
        &["orion-top: drained, but no other can take over: 3 of 3 producers stay there"],
    );
    assert_told(ORION, &[("  - names: &first-level ", "  - weight: 2\n    names: &first-level ")], &[]);
}

#[test]
fn samplers_that_come_and_go() {
    let fewer = [("sampler-[1-8]", "sampler-[1-7]"), ("NETWORK.[1-8]", "NETWORK.[1-7]")];
    assert_told(
        PROGRAMS,
        &fewer,
        &[
            "sampler-8: out of the configuration: no longer collected, and left sampling until stopped",
            "agg-[1-3]: moving 1 of 7 producers for an even load; about 6 samples of each set are lost on the levels \
               above",
        ],
    );
    assert_told(
        &edited(PROGRAMS, &fewer),
        &fewer.map(|(more, fewer)| (fewer, more)),
        &["sampler-8: new, collected by agg-[1-3]"],
    );
    assert_told(
        PROGRAMS,
        &[("&samplers \"sampler-", "&samplers \"node-")],
        &["sampler-[1-8]: called node-[1-8] from now on; the data keep the former names until the daemons restart"],
    );
    assert_told(
        PROGRAMS,
        &[("ports: 10001", "ports: 10002")],
        &["sampler-[1-8]: another address or authentication: collected as before until that answers; an ldmsd that \
           stays at the former address goes on until stopped"],
    );
}

#[test]
fn plugins() {
    for (edits, expected) in [
        (
            &[("plugins: [ meminfo", "plugins: [ memory"), ("  meminfo: {", "  memory: {")][..],
            "sampler-[1-8]: the plugin meminfo becomes the plugin memory; about 6 samples of each set are lost, its \
               sets change their names",
        ),
        (
            &[("schema: loadavg } ]", "schema: load, password: hunter2 } ]")],
            "sampler-[1-8]: the plugin loadavg changes its schema from loadavg to load, password; at most one sample \
               of each set is lost",
        ),
        (
            &[("loadavg, interval: 1s", "loadavg, interval: 2s")],
            "sampler-[1-8]: the plugin loadavg changes its interval from 1s to 2s; no sample is lost",
        ),
        (
            &[("plugins: [ meminfo, loadavg ]", "plugins: [ meminfo ]")],
            "sampler-[1-8]: the plugin loadavg leaves the configuration; its data end",
        ),
    ] {
        assert_told(PROGRAMS, edits, &[expected]);
    }
}

#[test]
fn producers_and_updaters() {
    assert_told(
        ORION,
        &[("reconnect: 1s                #", "reconnect: 5s #")],
        &["orion-[1-8]-10001: producers of orion-agg-[1-3] that change their reconnect from 1s to 5s; about 3 \
           samples of each set are lost"],
    );
    assert_told(
        ORION,
        &[("orion-[1-8]-10001", "node-[1-8]")],
        &["orion-[1-8]-10001: producers of orion-agg-[1-3] that are called node-[1-8]; about 3 samples of each set \
           are lost"],
    );
    assert_told(
        ORION,
        &[("interval: 1s             # It", "interval: 1s\n            offset: 200ms # It")],
        &[
            "orion-agg-[1-3]: the updater updtr_0 changes its offset from 150ms to 200ms; no sample is lost",
            "orion-top: the updater updtr_1 changes its offset from 300ms to 350ms; no sample is lost",
        ],
    );
    assert_told(
        ORION,
        &[("interval: 1s             # Some", "interval: 10s # Some")],
        &["orion-top: the updater updtr_1 changes its interval from 1s to 10s; samples in between are no longer \
           fetched"],
    );
}

#[test]
fn a_slower_updater_misses_nothing_that_samplers_keep() {
    let cards = [
        ("schema: meminfo ", "set_array_card: 12\n        schema: meminfo "),
        ("{ schema: loadavg,", "{ set_array_card: 4, schema: loadavg,"),
    ];
    let keeping = edited(ORION, &cards);
    for (interval, lost) in [("10s", "no sample is lost"), ("15s", "samples in between are no longer fetched")] {
        let slower = edited(&keeping, &[("interval: 1s             # Some", &format!("interval: {interval} # Some"))]);
        let expected = format!("orion-top: the updater updtr_1 changes its interval from 1s to {interval}; {lost}");
        assert_eq!(lines(&keeping, &slower), [expected]);
    }
}

#[test]
fn stores() {
    assert_told(
        PROGRAMS,
        &[("container: all, schema: meminfo", "container: memory, schema: meminfo")],
        &["top: the storage policy memory changes its container from all to memory; no sample is lost"],
    );
    assert_told(
        PROGRAMS,
        &[("  load: { daemons: *second-level, plugin: csv, container: all, schema: loadavg }\n", "")],
        &["top: the storage policy load leaves the configuration; what only it stored is no longer stored"],
    );
    assert_told(
        PROGRAMS,
        &[("path: /nowhere", "path: /there")],
        &["top: the plugin csv changes its path from /nowhere to /there; no sample is lost"],
    );
}

#[test]
fn what_daemons_do_not_show() {
    let entry = "  - names: &samplers";
    let environment = format!("  - environment: {{ LDMS_COMPONENT_ID: 5 }}\n    default_quota: 1M\n{entry}");
    let environment = environment.replace("\n  - names", "\n    names");
    let with_environment = edited(PROGRAMS, &[(entry, &environment)]);
    assert_eq!(
        lines(PROGRAMS, &with_environment),
        [
            "sampler-[1-8]: another default_quota, which takes effect at a start with a newly generated file",
            "sampler-[1-8]: the environment variable LDMS_COMPONENT_ID is new; running plugins notice when they \
               start anew",
        ]
    );
    assert_eq!(
        lines(&with_environment, PROGRAMS)[1],
        "sampler-[1-8]: the environment variable LDMS_COMPONENT_ID leaves the configuration; it stays until the \
           daemon restarts"
    );
    let group = "  - daemons: *first-level\n";
    let subscribing = format!("{group}    subscribe: [ {{ stream: jobs, regex: '.*' }} ]\n");
    assert_told(
        ORION,
        &[(group, &subscribing)],
        &[
            "orion-[1-8],orion-agg-[1-3]: the stream service is new; producers are connected anew, and about 3 \
               samples of each set are lost",
            "orion-agg-[1-3]: the subscription to stream jobs of .* is new",
        ],
    );
}

#[test]
fn what_changes_no_daemon_is_not_told() {
    let first = "aggregators:\n";
    let another = "aggregators:\n  - { daemons: extra, peers: [ { endpoints: *second, reconnect: 1s, updaters: [ { \
       interval: 1s, offset: 300ms } ] } ] }\n";
    let daemon = "\naggregators:\n";
    let extra = "\n  - { names: extra, hosts: 127.10.3.1, endpoints: [ { names: extra-1, ports: 1, maestro_comm: \
       true } ] }\n\naggregators:\n";
    let edits = [("names: orion-top-10201", "names: &second orion-top-10201"), (daemon, extra), (first, another)];
    assert_told(ORION, &edits, &["extra: a new group of aggregators for 1 producer"]);
}
