//! Checks that `--check` warns about data loss that is evident from the file, and still accepts the file.

use maestro::simulation::testbed::golden::compare;

use super::CLUSTER;
use crate::sandbox::Sandbox;

const CSV: &str = "plugin: store_csv, config: { path: /data }";
const SOS: (&str, &str) = (CSV, "plugin: store_sos, config: { path: /data }");
const MEMINFO: &str = "meminfo: { interval: 1s }";
const POLICY_END: &str = "schema: meminfo }";
const COMPONENT_IDS: (&str, &str) = ("RACK: r1", "LDMS_COMPONENT_ID: '[1-4]'");
const AGGREGATOR_END: &str = "updaters: [ { interval: 1s } ] } ] }";
const TOP: (&str, &str) = (
    "aggregators:\n",
    "  - { names: top, hosts: top, endpoints: [ { ports: 412, maestro_comm: true, auth: munge } ] }\naggregators:\n",
);

/// Returns what `--check` prints about [`CLUSTER`] with these replacements.
#[track_caller]
fn warnings(edits: &[(&str, &str)]) -> String {
    let yaml = edits.iter().fold(CLUSTER.to_owned(), |yaml, (old, new)| {
        assert!(yaml.contains(old), "{old}");
        yaml.replacen(old, new, 1)
    });
    let outcome = Sandbox::new().check(&yaml);
    outcome.assert(0, &[]);
    outcome.stderr
}

/// Asserts one warning that contains `phrase`. The wording is in `tests/golden/files/data_loss/{golden}.txt`.
#[track_caller]
fn assert_warning(golden: &str, edits: &[(&str, &str)], phrase: &str) {
    let text = warnings(edits);
    assert!(text.matches(": warning: ").count() == 1 && text.contains(phrase), "{text}");
    compare(&format!("files/data_loss/{golden}.txt"), &text);
}

#[test]
fn rows_that_identify_no_node() {
    let decomposed = (POLICY_END, "schema: meminfo, decomposition: /rows.json }");
    let with_config = |config: &str| format!("meminfo: {{ interval: 1s, config: {config} }}");
    let same_id = (MEMINFO, &*with_config("{ component_id: 7 }"));
    assert_warning("component_id", &[SOS, same_id], "`node-[1-4]` share a `component_id`");
    assert_warning("component_id_decomposed", &[decomposed, same_id], "unless the decomposition");
    let own_line = with_config("'producer=${HOSTNAME} instance=${HOSTNAME}/meminfo'");
    let two_entries =
        "{ daemons: 'node-[1-2]', plugins: [ meminfo ] }\n  - { daemons: 'node-[3-4]', plugins: [ meminfo ] }";
    let same_range = with_config("{ component_id: '[1-2]' }");
    let edits = [SOS, ("{ daemons: *nodes, plugins: [ meminfo ] }", two_entries), (MEMINFO, &same_range)];
    assert!(warnings(&edits).contains("share a `component_id`"));

    assert_eq!(warnings(&[SOS]), "");
    assert_eq!(warnings(&[SOS, (MEMINFO, &own_line)]), "");
    assert_eq!(warnings(&[SOS, COMPONENT_IDS]), "");
    assert_eq!(warnings(&[SOS, COMPONENT_IDS, (MEMINFO, &own_line)]), "");
    assert_eq!(warnings(&[SOS, (MEMINFO, &with_config("{ component_id: '[1-4]' }"))]), "");
    assert_eq!(warnings(&[SOS, (MEMINFO, &with_config("{ component_id: '${NID}' }"))]), "");
}

#[test]
fn rows_without_a_default_id_of_their_own() {
    let shares = |edits: &[(&str, &str)]| warnings(edits).contains("share a `component_id`");
    // Naming the variable in one plugin says nothing about another.
    let own = "[ meminfo, { name: site_sampler, interval: 1s, config: { schema: own } } ]";
    let names_variable = (MEMINFO, "meminfo: { interval: 1s, config: { component_id: '${LDMS_COMPONENT_ID}' } }");
    assert!(shares(&[SOS, names_variable, ("[ meminfo ]", own), (POLICY_END, "schema: own }")]));
    assert!(shares(&[SOS, ("maestro_comm: true", "maestro_comm: false")]));
    let same_number = ("names: &nodes node-[1-4]", "names: &nodes 'node-[1-3],node-01'");
    assert!(warnings(&[SOS, same_number]).contains("`node-1,node-01` share a `component_id`"));
}

#[test]
fn common_path_of_a_group_gets_a_note_or_a_warning() {
    let second =
        ("{ names: agg, hosts: agg,", "{ names: 'agg-[1-2]', hosts: 'agg-[1-2]', environment: { STORE: 'a[1-2]' },");
    let group = ("daemons: agg,", "daemons: 'agg-[1-2]',");
    let with_path = |path| warnings(&[second, group, group, ("/data", path)]);
    let levels = ["/data", "/lustre/data"].map(|path| with_path(path).split(": ").nth(1).unwrap().to_owned());
    assert_eq!(levels, ["note", "warning"]);
    assert_eq!(with_path("'/data/${STORE}'"), "");
}

#[test]
fn long_reconnect_is_judged_only_if_it_stays() {
    let long = ("updaters:", "reconnect: 60s, updaters:");
    assert!(warnings(&[long]).contains("not collected for up to 60s"));
    let text = warnings(&[long, ("node-[1-4]", "node-[1-12]"), ("[1-4]", "[1-12]")]);
    assert!(text.contains("so maestro uses 500ms") && !text.contains("warning"), "{text}");
}

#[test]
fn decomposition_on_this_host_decides_whether_rows_identify_their_node() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let policy = format!("schema: meminfo, decomposition: {} }}", file.path().display());
    std::fs::write(&file, r#"{ "type": "as_is" }"#).unwrap();
    let same_id = ("RACK: r1", "LDMS_COMPONENT_ID: 7");
    assert!(warnings(&[(POLICY_END, &policy), same_id]).contains("will not identify their node\n"));
    std::fs::write(&file, r#"{ "type": "static", "rows": [ { "cols": [ { "src": "producer" } ] } ] }"#).unwrap();
    assert_eq!(warnings(&[(POLICY_END, &policy), same_id]), "");
}

#[test]
fn two_plugins_under_one_schema() {
    let second = ("[ meminfo ]", "[ meminfo, { name: loadavg, interval: 1s, config: { schema: meminfo } } ]");
    assert_warning("one_schema", &[SOS, COMPONENT_IDS, second], "`loadavg` and `meminfo` both produce");
    let decomposed = ("site, schema: meminfo", "site, decomposition: /rows.json, schema: meminfo");
    assert_eq!(warnings(&[COMPONENT_IDS, second, decomposed]), "");
}

#[test]
fn store_without_required_plugin_options() {
    assert_warning("kafka", &[(CSV, "plugin: store_kafka")], "no `decomposition`");
    assert_warning("container", &[("container: site, ", "")], "no `container`");
    assert_warning(
        "flush",
        &[
            (CSV, "plugin: store_influx, config: { host_port: 'db:8086' }"),
            (POLICY_END, "schema: meminfo, flush: 2s }"),
        ],
        "`flush`",
    );
}

#[test]
fn store_that_crashes_or_stores_nothing() {
    let decomposed = (POLICY_END, "schema: meminfo, decomposition: /rows.json }");
    let flat_file = (CSV, "plugin: store_flatfile, config: { path: /data }");
    assert_warning("flatfile_decomposed", &[flat_file, COMPONENT_IDS, decomposed], "withholds store `memory`");
    assert_warning("slurm_schema", &[(CSV, "plugin: store_slurm, config: { path: /data }")], "`mt-slurm`");
    let metrics = (POLICY_END, "schema: meminfo, metrics: [ MemFree ] }");
    assert_warning("sos_metrics", &[SOS, COMPONENT_IDS, metrics], "stores no rows");

    let vmstat = [SOS, COMPONENT_IDS, (MEMINFO, "meminfo: { name: vmstat, interval: 1s }")];
    assert_warning("sos_vmstat", &[&vmstat[..], &[(POLICY_END, "schema: vmstat }")]].concat(), "192 to 205 metrics");
    let decomposed = (POLICY_END, "schema: vmstat, decomposition: /rows.json }");
    assert_eq!(warnings(&[&vmstat[..], &[decomposed]].concat()), "");
}

#[test]
fn plugin_that_does_not_run() {
    let with = |plugins: &str| format!("[ meminfo, {plugins} ]");
    let warns = |golden, plugins, phrase| assert_warning(golden, &[("[ meminfo ]", &with(plugins))], phrase);
    let twice = "{ name: edac, interval: 1s }, { name: slow, plugin: edac, interval: 9s, config: { schema: slow } }";
    warns("second_instance", twice, "can load `edac` only once");
    warns("renamed", "{ name: processes, plugin: linux_proc_sampler, interval: 1s }", "cannot be renamed");
    warns("refused_option", "{ name: dstat, interval: 1s, config: [ { job_id: x } ] }", "refuses the option `job_id`");
    warns("crash_on_config", "{ name: hfclock, interval: 1s }", "withholds plugin `hfclock` on LDMS 4.5");
    warns("near_miss", "{ name: vmstats, interval: 1s }", "did you mean `vmstat`?");
    assert_eq!(warnings(&[("[ meminfo ]", &with("{ name: site_vmstat, interval: 1s }"))]), "");
}

#[test]
fn two_policies_for_one_schema_and_container() {
    let second = |container| {
        format!("{POLICY_END}\n  other: {{ daemons: agg, plugin: csv, container: {container}, {POLICY_END}")
    };
    assert_warning("twice", &[(POLICY_END, &second("site"))], "stored twice");
    assert_eq!(warnings(&[(POLICY_END, &second("copy"))]), "");
}

#[test]
fn stream_that_does_not_reach_its_store() {
    let levels = |first: &str, second: &str| {
        format!(
            "updaters: [ {{ interval: 1s }} ] }} ]{first} }}\n  - {{ daemons: top, peers: [ {{ daemons: agg }} ]{second}, \
             plugins: [ {{ name: blob_stream_writer, config: {{ stream: io, path: /data, container: io }} }} ] }}"
        )
        .replace("daemons: agg }", "daemons: agg, updaters: [ { interval: 1s } ] }")
    };
    let subscribe = ", subscribe: [ { stream: io } ]";
    assert_warning("stream_top", &[TOP, (AGGREGATOR_END, &levels(subscribe, ""))], "ends at `agg`");
    assert_warning("stream_first", &[TOP, (AGGREGATOR_END, &levels("", subscribe))], "`agg` does not subscribe");
    assert_eq!(warnings(&[TOP, (AGGREGATOR_END, &levels(subscribe, subscribe))]), "");
    assert_warning(
        "stream_as_store",
        &[(CSV, "plugin: stream_csv_store, config: { stream: io, path: /data, container: io }")],
        "under `plugins`",
    );
}

#[test]
fn plugin_whose_service_is_disabled() {
    let disabled = ("    environment:", "    msg_enable: false\n    environment:");
    assert_warning("service", &[disabled, ("[ meminfo ]", "[ meminfo, { name: slurm_sampler } ]")], "receive nothing");
}

#[test]
fn job_set_that_no_plugin_creates() {
    let slurm = ("[ meminfo ]", "[ meminfo, { name: slurm_sampler } ]");
    let job_set = |name| format!("meminfo: {{ interval: 1s, config: {{ job_set: '{name}' }} }}");
    assert_warning("job_set", &[slurm, (MEMINFO, &job_set("${HOSTNAME}/slurm"))], "`node-1/slurm_sampler`");
    assert_eq!(warnings(&[slurm, (MEMINFO, &job_set("${HOSTNAME}/slurm_sampler"))]), "");
}

#[test]
fn names_over_the_limits_of_ldms() {
    let names = |bytes: usize| format!("{}[1-4]", "n".repeat(bytes - 1));
    assert_warning("producer", &[("node-[1-4]", &names(64))], "LDMS allows 63");
    assert_eq!(warnings(&[("node-[1-4]", &names(63))]), "");
    let instance = format!("meminfo: {{ interval: 1s, config: {{ instance: '${{RACK}}/{}' }} }}", "m".repeat(252));
    assert!(warnings(&[(MEMINFO, &instance)]).contains("255 bytes"));
}

#[test]
fn variable_whose_value_maestro_needs() {
    let auth = "412, auth: { plugin: ovis, conf: '${PWD}/secret' }, maestro_comm: true";
    assert_warning("secret", &[("412, maestro_comm: true, auth: munge", auth)], "cannot connect to `agg`");

    let interval = ("[ { interval: 1s } ]", "[ { interval: '${EVERY}' } ]");
    assert_warning("interval", &[interval], "cannot choose an offset");
    assert_eq!(warnings(&[interval, ("hosts: agg,", "hosts: agg, environment: { EVERY: 1s },")]), "");
}

#[test]
fn aggregators_that_never_get_producers() {
    let tops = |count: usize| {
        let entry = TOP.1.replace("top, hosts: top", &format!("'top-[1-{count}]', hosts: 'top-[1-{count}]'"));
        format!("{entry}  - {{ daemons: 'top-[1-{count}]', peers: [ {{ daemons: agg, {AGGREGATOR_END}\n")
    };
    assert_warning("idle", &[(TOP.0, &tops(3))], "2 of them will be idle");
    assert_eq!(warnings(&[(TOP.0, &tops(2))]), "", "one spare is useful");
}

#[test]
fn passive_producers_without_a_bridge() {
    let passive = ("daemons: *nodes, updaters", "daemons: *nodes, type: passive, updaters");
    assert_warning("bridge", &[passive], "no bridge");
    let bridge = ("samplers:", "  - { daemons: *nodes, peers: [ { daemons: agg, type: bridge } ] }\nsamplers:");
    assert_eq!(warnings(&[passive, bridge]), "");
}
