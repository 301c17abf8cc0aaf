//! Tests the predictions for edits of a YAML file. `tests/worlds/dry_run/diff.rs` checks that they come true.

use super::ChangeKind::*;
use super::Consequence::*;
use super::*;
use crate::config::parse;
use crate::simulation::testbed::golden;

const PROGRAMS: &str = include_str!("../../../tests/fixtures/programs/cluster.yaml");
const ORION: &str = include_str!("../../../config/orion.yaml");
/// An edit of [`ORION`] after which the `reconnect` of the second level does not follow its interval.
const FIXED_RECONNECT: (&str, &str) = ("type: active\n", "reconnect: 500ms\n");

fn read(yaml: &str) -> Cluster {
    parse::parse_valid(&yaml.replace("NETWORK", "127.1.1"))
}

fn edited(yaml: &str, edits: &[(&str, &str)]) -> String {
    edits.iter().fold(yaml.to_owned(), |yaml, (old, new)| {
        assert!(yaml.contains(old), "{old}");
        yaml.replace(old, new)
    })
}

/// The fields that most tests check: the kind, the daemons or producers, the loss and the consequences.
type Expected<'a> = (ChangeKind, &'a str, Loss, &'a [Consequence]);

/// The changes of one test. Their text is compared with a golden file.
#[derive(Default)]
struct Transcript(String);

impl Transcript {
    #[track_caller]
    fn check(&mut self, yaml: &str, edits: &[(&str, &str)], expected: &[Expected<'_>]) -> Vec<Change> {
        self.check_between(yaml, &edited(yaml, edits), expected)
    }

    #[track_caller]
    fn check_between(&mut self, before: &str, after: &str, expected: &[Expected<'_>]) -> Vec<Change> {
        self.check_changes(predict_changes(read(before), read(after), Some(&BTreeMap::new())), expected)
    }

    #[track_caller]
    fn check_changes(&mut self, changes: Vec<Change>, expected: &[Expected<'_>]) -> Vec<Change> {
        let names: Vec<String> = changes.iter().map(|each| each.daemons.folded() + &each.producers.folded()).collect();
        let found = changes.iter().zip(&names);
        let found = found.map(|(change, names)| (change.kind, names.as_str(), change.loss, &*change.consequences));
        assert_eq!(found.collect::<Vec<_>>(), expected);
        self.0.extend(changes.iter().map(|change| format!("{change}\n")));
        changes
    }

    fn compare(self, name: &str) {
        golden::compare(&format!("ctrl/diff-{name}.txt"), &self.0);
    }
}

fn option(name: &str, old: &str, new: &str) -> OptionChange {
    OptionChange { name: name.into(), values: Some(OptionValues { old: Some(old.into()), new: Some(new.into()) }) }
}

fn object(kind: ObjectKind, name: &str) -> Option<Object> {
    Some(Object { kind, name: name.into() })
}

#[test]
fn added_removed_and_drained_aggregators() {
    let mut seen = Transcript::default();
    let fewer = [("agg-[1-3]", "agg-[1-2]"), ("[21-23]", "[21-22]")];
    let removed =
        seen.check(PROGRAMS, &fewer, &[(AggregatorRemoved, "agg-3", Loss::SamplesAbove(6), &[StopAfterHandover])]);
    assert_eq!((&*removed[0].groups, removed[0].moved_producers), (&["agg-[1-3]".into()][..], 2));
    let added = seen.check_between(
        &edited(PROGRAMS, &fewer),
        PROGRAMS,
        &[(AggregatorAdded, "agg-3", Loss::SamplesAbove(6), &[])],
    );
    assert_eq!((&*added[0].groups, added[0].moved_producers), (&["agg-[1-2]".into()][..], 2));

    let fewer = [("orion-agg-[1-3]", "orion-agg-[1-2]"), ("127.10.1.[1-3]", "127.10.1.[1-2]")];
    seen.check(ORION, &fewer, &[(AggregatorRemoved, "orion-agg-3", Loss::Nothing, &[StopAfterHandover])]);
    let without_maestro = predict_changes(read(ORION), read(&edited(ORION, &fewer)), None);
    seen.check_changes(without_maestro, &[(AggregatorRemoved, "orion-agg-3", Loss::Samples(3), &[KeepsRunning])]);

    let drained = [("  - names: &second-level", "  - drained: true\n    names: &second-level")];
    seen.check(ORION, &drained, &[(AggregatorDrained, "orion-top", Loss::Nothing, &[NoTakeover])]);
    seen.check(ORION, &[("  - names: &first-level ", "  - weight: 2\n    names: &first-level ")], &[]);
    seen.compare("aggregators");
}

#[test]
fn added_removed_and_renamed_samplers() {
    let mut seen = Transcript::default();
    let fewer = [("sampler-[1-8]", "sampler-[1-7]"), ("NETWORK.[1-8]", "NETWORK.[1-7]")];
    let removed = seen.check(
        PROGRAMS,
        &fewer,
        &[
            (DaemonRemoved, "sampler-8", Loss::Data, &[CollectionEnds, KeepsRunning]),
            (ProducersRebalanced, "agg-[1-3]", Loss::SamplesAbove(6), &[]),
        ],
    );
    assert_eq!(removed[1].moved_producers, 1);
    let added =
        seen.check_between(&edited(PROGRAMS, &fewer), PROGRAMS, &[(DaemonAdded, "sampler-8", Loss::Nothing, &[])]);
    assert_eq!(added[0].groups, ["agg-[1-3]"]);
    let names = [("&samplers \"sampler-", "&samplers \"node-")];
    let renamed = seen.check(PROGRAMS, &names, &[(DaemonRenamed, "sampler-[1-8]", Loss::Nothing, &[OldNamesInData])]);
    assert_eq!(renamed[0].new_names.folded(), "node-[1-8]");
    let ports = [("ports: 10001", "ports: 10002")];
    seen.check(PROGRAMS, &ports, &[(AddressChanged, "sampler-[1-8]", Loss::Nothing, &[OldAddressInUse])]);
    seen.compare("samplers");
}

#[test]
fn plugins() {
    let mut seen = Transcript::default();
    let name = [("plugins: [ meminfo", "plugins: [ memory"), ("  meminfo: {", "  memory: {")];
    let renamed = seen.check(PROGRAMS, &name, &[(ObjectRenamed, "sampler-[1-8]", Loss::Samples(6), &[SetsRenamed])]);
    assert_eq!(renamed[0].object, object(ObjectKind::Plugin, "meminfo"));
    assert_eq!(renamed[0].new_names.folded(), "memory");

    let config = [("schema: loadavg } ]", "schema: load, password: hunter2 } ]")];
    let changed = seen.check(PROGRAMS, &config, &[(ObjectChanged, "sampler-[1-8]", Loss::Samples(0), &[])]);
    let password = OptionChange { name: "password".into(), values: None };
    assert_eq!(changed[0].options, [option("schema", "loadavg", "load"), password]);

    let interval = [("loadavg, interval: 1s", "loadavg, interval: 2s")];
    let changed = seen.check(PROGRAMS, &interval, &[(ObjectChanged, "sampler-[1-8]", Loss::Nothing, &[])]);
    assert_eq!(changed[0].options, [option("interval", "1s", "2s")]);

    let fewer = [("plugins: [ meminfo, loadavg ]", "plugins: [ meminfo ]")];
    let removed = seen.check(PROGRAMS, &fewer, &[(ObjectRemoved, "sampler-[1-8]", Loss::Data, &[SamplingEnds])]);
    assert_eq!(removed[0].object, object(ObjectKind::Plugin, "loadavg"));
    seen.compare("plugins");
}

#[test]
fn no_part_of_a_quoted_secret_is_shown() {
    let with = |config: &str| read(&edited(PROGRAMS, &[("[ { schema: loadavg } ]", &format!("[ \"{config}\" ]"))]));
    let changes = predict_changes(with("schema=loadavg"), with("schema=loadavg password='hunter2 b=hunter3'"), None);
    assert_eq!(changes[0].options, [OptionChange { name: "password".into(), values: None }]);
    assert!(!format!("{changes:?}").contains("hunter"), "{changes:?}");
}

#[test]
fn producers_and_updaters() {
    let mut seen = Transcript::default();
    let reconnect = [("type: active                 #", "reconnect: 1s #")];
    let changed = seen.check(ORION, &reconnect, &[(ProducerChanged, "orion-[1-8]-10001", Loss::Nothing, &[])]);
    assert_eq!(changed[0].options, [option("reconnect", "500ms", "1s")]);
    assert_eq!((changed[0].daemons.len(), changed[0].producers.len()), (0, 8));

    let names = [("orion-[1-8]-10001", "node-[1-8]")];
    let renamed = seen.check(ORION, &names, &[(ProducerRenamed, "orion-[1-8]-10001", Loss::Samples(3), &[])]);
    assert_eq!(renamed[0].new_names.folded(), "node-[1-8]");

    let changed = seen.check(
        ORION,
        &[("interval: 1s             # It", "interval: 1s\n            offset: 200ms # It")],
        &[(ObjectChanged, "orion-agg-[1-3]", Loss::Nothing, &[]), (ObjectChanged, "orion-top", Loss::Nothing, &[])],
    );
    assert_eq!(changed[0].options, [option("offset", "150ms", "200ms")]);
    assert_eq!(changed[1].options, [option("offset", "300ms", "350ms")]);

    let interval = [("interval: 1s             # Some", "interval: 10s # Some")];
    let slower = seen.check(
        &edited(ORION, &[FIXED_RECONNECT]),
        &interval,
        &[(ObjectChanged, "orion-top", Loss::Data, &[SamplesSkipped])],
    );
    assert_eq!(slower[0].object, object(ObjectKind::Updater, "updtr_1"));
    seen.compare("producers");
}

#[test]
fn slower_updater_misses_no_buffered_samples() {
    let cards = [
        FIXED_RECONNECT,
        ("schema: meminfo ", "set_array_card: 12\n        schema: meminfo "),
        ("{ schema: loadavg,", "{ set_array_card: 20, schema: loadavg,"),
    ];
    let keeping = edited(ORION, &cards);
    for (interval, loss, consequences) in [("10s", Loss::Nothing, &[][..]), ("15s", Loss::Data, &[SamplesSkipped])] {
        let slower = [("interval: 1s             # Some", &*format!("interval: {interval} # Some"))];
        Transcript::default().check(&keeping, &slower, &[(ObjectChanged, "orion-top", loss, consequences)]);
    }
}

#[test]
fn storage_ends_without_a_container() {
    let without = [("container: all, schema: meminfo", "schema: meminfo")];
    Transcript::default().check(PROGRAMS, &without, &[(ObjectChanged, "top", Loss::Data, &[StorageEnds])]);
}

#[test]
fn stores() {
    let mut seen = Transcript::default();
    let container = [("container: all, schema: meminfo", "container: memory, schema: meminfo")];
    let changed = seen.check(PROGRAMS, &container, &[(ObjectChanged, "top", Loss::Nothing, &[])]);
    assert_eq!(changed[0].options, [option("container", "all", "memory")]);

    let fewer = [("  load: { daemons: *second-level, plugin: csv, container: all, schema: loadavg }\n", "")];
    let removed = seen.check(PROGRAMS, &fewer, &[(ObjectRemoved, "top", Loss::Data, &[StorageEnds])]);
    assert_eq!(removed[0].object, object(ObjectKind::StoragePolicy, "load"));

    let path = [("path: /nowhere", "path: /there")];
    seen.check(PROGRAMS, &path, &[(ObjectChanged, "top", Loss::Nothing, &[PathMustBeCreatable])]);
    seen.compare("stores");
}

#[test]
fn write_only_settings() {
    let mut seen = Transcript::default();
    let entry = "  - names: &samplers";
    let environment = format!("  - environment: {{ LDMS_COMPONENT_ID: 5 }}\n    default_quota: 1M\n{entry}");
    let environment = environment.replace("\n  - names", "\n    names");
    let with_environment = edited(PROGRAMS, &[(entry, &environment)]);
    let quota: Expected<'_> = (StartupOptionChanged, "sampler-[1-8]", Loss::Nothing, &[NewStartupFileRequired]);
    let added = seen.check_between(
        PROGRAMS,
        &with_environment,
        &[(ObjectAdded, "sampler-[1-8]", Loss::Nothing, &[PluginRestartRequired, ComponentIdChanges]), quota],
    );
    assert_eq!(added[0].object, object(ObjectKind::EnvironmentVariable, "LDMS_COMPONENT_ID"));
    assert_eq!(added[1].options[0].name, "default_quota");
    seen.check_between(
        &with_environment,
        PROGRAMS,
        &[(ObjectRemoved, "sampler-[1-8]", Loss::Nothing, &[RestartRequired]), quota],
    );

    let group = "  - daemons: *first-level\n";
    let subscribing = format!("{group}    subscribe: [ {{ stream: jobs, regex: '.*' }} ]\n");
    let added = seen.check(
        ORION,
        &[(group, &subscribing)],
        &[
            (ObjectAdded, "orion-[1-8],orion-agg-[1-3]", Loss::Samples(3), &[ProducersReconnect]),
            (ObjectAdded, "orion-agg-[1-3]", Loss::Nothing, &[]),
        ],
    );
    let kinds: Vec<ObjectKind> = added.iter().flat_map(|change| &change.object).map(|object| object.kind).collect();
    assert_eq!(kinds, [ObjectKind::Service, ObjectKind::Subscription]);
    seen.compare("settings");
}

#[test]
fn edit_that_affects_no_daemon_is_not_reported() {
    let first = "aggregators:\n";
    let another = "aggregators:\n  - { daemons: extra, peers: [ { endpoints: *second, reconnect: 1s, updaters: [ { \
       interval: 1s, offset: 450ms } ] } ] }\n";
    let daemon = "\naggregators:\n";
    let extra = "\n  - { names: extra, hosts: 127.10.3.1, endpoints: [ { names: extra-1, ports: 1, maestro_comm: \
       true } ] }\n\naggregators:\n";
    let edits = [("names: orion-top-10201", "names: &second orion-top-10201"), (daemon, extra), (first, another)];
    let mut seen = Transcript::default();
    seen.check(ORION, &edits, &[(GroupAdded, "extra", Loss::Nothing, &[])]);
    seen.compare("groups");
}

#[test]
fn added_plugin_without_an_interval_is_reported() {
    let writer = "plugins: [ { name: blob_stream_writer, config: { stream: io, path: /data, container: c } }, ";
    let changes = predict_changes(read(PROGRAMS), read(&edited(PROGRAMS, &[("plugins: [ ", writer)])), None);
    let added: Vec<_> = changes.iter().map(|change| (change.kind, change.object.clone())).collect();
    assert_eq!(added, [(ObjectAdded, object(ObjectKind::Plugin, "blob_stream_writer"))]);
}

#[test]
fn values_of_variables_addresses_and_offsets_are_shown() {
    let with_ids = |ids: &str| {
        let hosts = "    hosts: \"NETWORK.[1-8]\"\n";
        edited(PROGRAMS, &[(hosts, &format!("{hosts}    environment: {{ LDMS_COMPONENT_ID: '{ids}' }}\n"))])
    };
    let mut seen = Transcript::default();
    let renumbered = (ObjectChanged, "sampler-[4-8]", Loss::Nothing, &[PluginRestartRequired, ComponentIdChanges][..]);
    seen.check_between(&with_ids("[1-8]"), &with_ids("[1-3,5-9]"), &[renumbered]);
    seen.check(
        PROGRAMS,
        &[("NETWORK.31", "NETWORK.32")],
        &[(AddressChanged, "top", Loss::Nothing, &[OldAddressInUse])],
    );
    let above_late_sampler = |updater: &str| {
        read(&format!(
            "daemons: [ {{ names: 'a,n', hosts: 'a,n', endpoints: [ {{ ports: 1, maestro_comm: true }} ] }} ]
aggregators: [ {{ daemons: a, peers: [ {{ daemons: n, updaters: [ {{ interval: 1s, {updater} }} ] }} ] }} ]
samplers: [ {{ daemons: n, plugins: [ {{ name: meminfo, interval: 1s, offset: 200ms }} ] }} ]"
        ))
    };
    let changes = predict_changes(above_late_sampler("offset: 0"), above_late_sampler(""), None);
    assert_eq!(changes[0].options[0].values.as_ref().unwrap().old.as_deref(), Some("0s"));
    seen.compare("values");
}

#[test]
fn edit_across_the_limit_of_host_names_for_each_aggregator_is_not_called_lossless() {
    let cluster = |nodes: usize| {
        read(&format!(
            "daemons: [ {{ names: &all 'a[1-2],n[1-{nodes}]', hosts: *all, endpoints: [ {{ ports: 1, maestro_comm: true }} ] }} ]
aggregators: [ {{ daemons: 'a[1-2]', peers: [ {{ daemons: 'n[1-{nodes}]', updaters: [ {{ interval: 1s }} ] }} ] }} ]"
        ))
    };
    let producer_change = |before, after| {
        let mut changes = predict_changes(cluster(before), cluster(after), None).into_iter();
        changes.find(|change| change.kind == ProducerChanged).map(|change| (change.loss, change.options))
    };
    assert_eq!(producer_change(300, 600), None);
    assert_eq!(producer_change(600, 601), Some((Loss::Unknown, vec![option("reconnect", "500ms", "2s")])));
    assert_eq!(producer_change(601, 600), Some((Loss::Unknown, vec![option("reconnect", "2s", "500ms")])));
}

#[test]
fn interval_of_a_plugin_ends_its_sampling_if_removed_and_restarts_no_advertiser() {
    let yaml = "daemons: [ { names: 'a,n', hosts: 'a,n', endpoints: [ { ports: 1, maestro_comm: true } ] } ]
aggregators: [ { daemons: a, prdcr_listen: [ { name: all, updaters: [ { interval: 1s, offset: 200ms } ] } ] } ]
samplers: [ { daemons: n, plugins: [ meminfo ], advertise: [ { hosts: a, port: 1 } ] } ]
plugins: { meminfo: { plugin: meminfo, interval: 2s } }";
    let mut seen = Transcript::default();
    seen.check(yaml, &[("2s", "3s")], &[(ObjectChanged, "n", Loss::Nothing, &[])]);
    seen.check(yaml, &[(", interval: 2s", "")], &[(ObjectChanged, "n", Loss::Data, &[SamplingEnds])]);
}
