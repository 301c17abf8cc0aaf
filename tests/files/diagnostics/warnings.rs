//! Tests the warnings for settings that are valid but probably unintended. Such files still load.

use std::assert_matches;

use super::{CLUSTER, assert_cases, assert_each_reported_once, diagnostics, diagnostics_of};

#[test]
#[rustfmt::skip]
fn implausible_durations() {
    assert_each_reported_once("doubts/unlikely-durations", &[
        ("interval: 1s }", "interval: 1000 }", "25:40: warning", &["`interval: 1000`", "`1s`", "1000 microseconds"]),
        ("reconnect: 1s", "reconnect: 5", "18:20: warning", &["`reconnect: 5`", "`5s`", "5 microseconds"]),
        ("- interval: 1s", "- interval: 1s\n            offset: 200", "21:21: warning", &["`offset: 200`", "`200ms`", "200 microseconds"]),
        ("reconnect: 1s", "reconnect: 10ms", "18:20: warning", &["remove `reconnect`"]),
        ("reconnect: 1s", "reconnect: 10m", "18:20: warning", &["remove `reconnect`"]),
    ]);
}

#[test]
#[rustfmt::skip]
fn level_that_pulls_soon_after_its_sources() {
    assert_each_reported_once("doubts/offsets", &[
        ("- interval: 1s", "- interval: 1s\n            offset: 50ms", "21:21: warning", &["`offset`", "50 ms"]),
    ]);
    for safe_or_replaced in ["150ms", "0ms"] {
        assert_eq!(diagnostics("- interval: 1s", &format!("- interval: 1s\n            offset: {safe_or_replaced}")), []);
    }
}

#[test]
#[rustfmt::skip]
fn metric_sets_with_same_name() {
    assert_each_reported_once("doubts/set-names", &[
        ("name: meminfo, interval: 1s", "name: meminfo, interval: 1s, config: { instance: site/meminfo }", "23:16: warning", &["`site/meminfo`", "`instance`", "4 daemons"]),
    ]);
    for instance in ["'${HOSTNAME}/meminfo'", "'node-[1-4]/meminfo'"] {
        let config = format!("name: meminfo, interval: 1s, config: {{ instance: {instance} }}");
        assert_eq!(diagnostics("name: meminfo, interval: 1s", &config), []);
    }
}

#[test]
#[rustfmt::skip]
fn options_with_a_value_for_each_daemon() {
    assert_each_reported_once("doubts/ranges", &[
        ("name: meminfo, interval: 1s", "name: meminfo, interval: 1s, config: { port: '[1-4]' }", "23:16: warning", &["`port=[1-4]`", "`environment: { MEMINFO1_PORT: \"[1-4]\" }`", "4 daemons"]),
    ]);
    assert_eq!(
        diagnostics("name: meminfo, interval: 1s", "name: meminfo, interval: 1s, config: { port: '[1-3]' }"),
        []
    );
}

#[test]
#[rustfmt::skip]
fn unused_daemons() {
    assert_each_reported_once("doubts/forgotten-daemons", &[
        ("endpoints: *eps", "endpoints: sampler-[1-3]-ep", "22:14: warning", &["`sampler-4`", "`peers`"]),
        ("samplers:\n  - d", "    prdcr_listen: [ { names: sampler-4-ep } ]\nsamplers:\n  - d", "23:14: warning", &["`sampler-4`", "`prdcr_listen.names`"]),
        ("\n        updaters:\n          - interval: 1s", "", "17:7: warning", &["`agg-[1-2]`", "`updaters: [ { interval: 1s } ]`"]),
        ("hosts: node-[1-4]\n    endpoints:\n      - names: &eps sampler-[1-4]-ep\n        ports: 10002", "hosts: localhost\n    endpoints:\n      - names: &eps sampler-[1-4]-ep\n        ports: '[1-4]'", "17:7: warning", &["`agg-1`", "`sampler-[1-4]`", "node-9"]),
        ("ports: 10002\n        maestro_comm: true", "ports: 10002", "5:7: warning", &["`sampler-[1-4]`", "`maestro_comm: true`"]),
    ]);
}

#[test]
#[rustfmt::skip]
fn updaters_and_stores_that_match_nothing() {
    assert_each_reported_once("doubts/no-match", &[
        ("- interval: 1s", "- interval: 1s\n            producers: node-.*", "21:24: warning", &["`producers`", "`sampler-[1-4]-ep`"]),
        ("- interval: 1s", "- interval: 1s\n            sets: [ { regex: memifno, field: schema } ]", "21:19: warning", &["`sets`", "`meminfo`"]),
        ("- interval: 1s", "- interval: 1s\n            sets: [ { regex: /meminfo$, field: inst } ]", "21:19: warning", &["`sets`", "`sampler-1/meminfo1`"]),
        ("- interval: 1s", "- interval: 1s\n            mode: push", "21:19: warning", &["`mode: push`", "`mode: onchange`"]),
        ("schema: meminfo", "schema: memifno", "28:45: warning", &["`memifno`", "`meminfo`"]),
    ]);
    let unknown = CLUSTER.replace("name: meminfo,", "name: site_special,").replace("schema: meminfo", "schema: power");
    assert_eq!(diagnostics_of(&unknown), [], "the schema of an unknown plugin cannot be checked");
}

#[test]
#[rustfmt::skip]
fn stores_that_cannot_store_all_data() {
    assert_each_reported_once("doubts/store-producers", &[
        ("schema: meminfo,", "schema: meminfo, producers: 'nid[1-2]',", "28:45: warning", &["`producers`", "`sampler-[1-4]-ep`"]),
    ]);
    let named = CLUSTER.replace("schema: meminfo,", "schema: meminfo, producers: 'sampler-[1-2]',");
    assert_eq!(diagnostics_of(&named), [], "daemon names also match");

    let with_lists = CLUSTER.replace("name: meminfo", "name: coretemp").replace("schema: meminfo", "schema: coretemp");
    let two_kinds = CLUSTER
        .replace("  - daemons: *samplers\n    plugins: [ meminfo1 ]", "  - { daemons: 'sampler-[1-2]', plugins: [ meminfo1 ] }\n  - { daemons: 'sampler-[3-4]', plugins: [ m2 ] }")
        .replace("plugins:\n  meminfo1", "plugins:\n  m2: { name: meminfo, interval: 1s, config: { schema: meminfo, metrics: MemFree } }\n  meminfo1");
    assert_eq!(diagnostics_of(&two_kinds), [], "store_csv gets a container for each list");
    assert_cases(
        "doubts/decomposition",
        &[
            (diagnostics_of(&with_lists), "28:45: warning", &["`coretemp`", "`decomposition: FILE`", "as_is"]),
            (diagnostics_of(&two_kinds.replace("store_csv", "store_flatfile")), "29:45: warning", &["`meminfo`", "`schema`"]),
        ],
    );
    for text in [with_lists, two_kinds] {
        let mut remaining = diagnostics_of(&text.replace("container: c", "container: c, decomposition: /d.json"));
        remaining.retain(|warning| !warning.message.contains("`component_id`"));
        assert_eq!(remaining, []);
    }
}

#[test]
#[rustfmt::skip]
fn unstored_garbled_or_duplicated_data() {
    assert_each_reported_once("doubts/stored-data", &[
        ("plugins: [ meminfo1 ]", "plugins: [ meminfo1, { name: vmstat, interval: 1s } ]", "22:14: warning", &["`vmstat`", "`sampler-[1-4]`", "`schema: vmstat`", "`stores`"]),
        ("${STORE}", "all", "28:45: warning", &["`agg-[1-2]`", "`/data/all`", "`path: /data/all/${STORE}`", "`environment: { STORE: \"store-[1-2]\" }`"]),
        ("plugins:\n", "  - { daemons: 'sampler-[4-4]', plugins: [ { name: meminfo, interval: 9s } ] }\nplugins:\n", "24:16: warning", &["`sampler-4`", "`meminfo`"]),
    ]);
    let apart = |path: &str| {
        let text = CLUSTER.replace("hosts: node-9\n", "hosts: node-[8-9]\n").replace("/data/${STORE}", path);
        diagnostics_of(&text).len()
    };
    assert_eq!([apart("/data"), apart("/lustre/data")], [0, 1], "a file system may be shared, too");
}

#[test]
fn two_stores_are_reported_only_if_they_write_the_same_rows_to_the_same_place() {
    for (plugin, rest, is_doubled) in [
        ("csv", "schema: meminfo, container: c", true),
        ("csv", "regex: 'mem.*', decomposition: /d.json, container: c", false),
        ("{ name: store_csv, config: [ 'path=/data/${STORE} buffer=0' ] }", "schema: meminfo, container: c", true),
        ("{ name: store_csv, config: [ 'path=/other/${STORE}' ] }", "schema: meminfo, container: c", false),
        ("csv", "schema: meminfo, container: other", false),
        ("csv", "schema: vmstat, container: c", false),
    ] {
        let found = diagnostics_of(&format!("{CLUSTER}  t: {{ daemons: *aggs, plugin: {plugin}, {rest} }}\n"));
        assert_eq!(found.iter().any(|each| each.message.contains("`s` and `t`")), is_doubled, "{plugin} {rest}");
    }
    let decomposed = CLUSTER.replace("container: c", "container: c, decomposition: /d.json");
    for (name, regex, is_doubled) in [("a", "mem.*", true), ("t", "mem.*", true), ("t", "vm.*", false)] {
        let other =
            format!("{{ daemons: *aggs, plugin: csv, regex: '{regex}', container: c, decomposition: /d.json }}");
        let found = diagnostics_of(&format!("{decomposed}  {name}: {other}\n"));
        assert_eq!(found.iter().any(|each| each.message.contains("stored twice")), is_doubled, "{name} {regex}");
    }
}

#[test]
fn data_stored_at_two_levels() {
    let text = CLUSTER
        .replace(
            "aggregators:\n",
            "  - { names: top, hosts: node-10, endpoints: [ { ports: 10201, maestro_comm: true } ] }\n\
             aggregators:\n  - { daemons: top, peers: [ { daemons: *aggs, updaters: [ { interval: 1s } ] } ] }\n",
        )
        .replace("stores:\n", "stores:\n  t: { daemons: top, plugin: csv, schema: meminfo, container: c }\n");
    assert_cases(
        "doubts/two-levels",
        &[(diagnostics_of(&text), "30:43: warning", &["`meminfo`", "`s`", "`agg-[1-2]`"])],
    );
}

#[test]
#[rustfmt::skip]
fn value_counts_that_do_not_match_the_daemons() {
    assert_each_reported_once("doubts/value-counts", &[
        ("interval: 1s }", "interval: 1s, config: { component_id: '[1-3]' } }", "23:16: error", &["`component_id`", "`[1-4]`", "3 values", "4 daemons"]),
        ("hosts: node-[1-4]", "hosts: node-[1-4]\n    environment: { LDMS_COMPONENT_ID: '[1-5]' }", "4:39: error", &["`LDMS_COMPONENT_ID`", "`[1-4]`", "5 values", "4 daemons"]),
    ]);
}

#[test]
fn data_that_is_stored_only_through_some_members_of_a_group() {
    let text = CLUSTER.replace(
        "aggregators:\n",
        "  - { names: top, hosts: node-10, endpoints: [ { ports: 10201, maestro_comm: true } ] }\n\
             aggregators:\n  - { daemons: top, peers: [ { daemons: agg-1, updaters: [ { interval: 1s } ] } ] }\n",
    );
    let (before_stores, _) = text.split_once("stores:\n").unwrap();
    let text = format!("{before_stores}stores:\n  t: {{ daemons: top, plugin: csv, schema: meminfo, container: c }}\n");
    let mut diagnostics = diagnostics_of(&text);
    diagnostics.retain(|diagnostic| diagnostic.message.contains("is not stored while"));
    assert_eq!(diagnostics.len(), 1, "{diagnostics:?}");
    assert!(diagnostics[0].message.contains("`agg-2`"), "{diagnostics:?}");
}

#[test]
fn stored_schema_that_no_updater_pulls() {
    let unpulled = |regex: &str| {
        let mut found = diagnostics(
            "- interval: 1s",
            &format!("- interval: 1s\n            sets: [ {{ regex: '{regex}', field: inst }} ]"),
        );
        found.retain(|diagnostic| diagnostic.message.contains("no updater pulls schema `meminfo`"));
        found
    };
    assert_eq!(unpulled("-[1-4]/"), []);
    assert_matches!(&unpulled("-[1-2]/")[..], [one] if one.message.contains("-[3-4]`"));
}

#[test]
fn separate_header_without_rollover() {
    let warns = |options: &str| {
        diagnostics("path=", &format!("{options} path=")).iter().any(|found| found.message.contains("`altheader`"))
    };
    assert_eq!(["altheader=1", "altheader=0", "altheader=1 rolltype=2 rollover=0"].map(warns), [true, false, false]);
}

#[test]
fn updater_that_slows_down_the_next_level() {
    let top = "  - { names: top, hosts: top, endpoints: [ { ports: 1, maestro_comm: true } ] }\naggregators:\n  \
               - { daemons: top, peers: [ { daemons: *aggs, updaters: [ { interval: 10s, mode: auto } ] } ] }\n";
    let with_updaters = |first: &str, second: &str| {
        let updaters = format!("- interval: {first}\n          - interval: {second}\n");
        diagnostics_of(&CLUSTER.replace("aggregators:\n", top).replace("- interval: 1s\n", &updaters))
    };
    assert_eq!(with_updaters("10s", "1s"), []);
    super::assert_cases(
        "doubts/hints",
        &[(with_updaters("1s", "10s"), "23:13: warning", &["`meminfo`", "`top`", "10s"])],
    );
}

#[test]
fn auto_updaters_are_reported_only_if_they_lose_samples() {
    let auto = |interval| format!("{{ mode: auto, interval: {interval} }}");
    for (plugin, first, second, expected) in [
        ("name: lustre_client, interval: 2s", auto("10s"), auto("10s"), Some("no update hint")),
        ("name: procnet, interval: 2s", auto("10s"), auto("2s"), Some("no update hint")),
        ("name: lustre_client, interval: 2s", auto("2s"), auto("10s"), None),
        ("name: lustre_client, interval: 2s", auto("10s") + ", { interval: 2s }", auto("10s"), None),
        ("name: meminfo, interval: 2s", auto("10s"), auto("10s"), None),
        ("name: meminfo, interval: 100ms", auto("1s"), auto("1s"), Some("reaches the interval")),
        ("name: meminfo, interval: 200ms", auto("1s"), auto("1s"), Some("reaches the interval")),
        ("name: meminfo, interval: 300ms, offset: 100ms", auto("1s"), auto("1s"), Some("reaches the interval")),
        ("name: meminfo, interval: 250ms", auto("1s"), auto("1s"), None),
        ("name: meminfo, interval: 1s, offset: -50ms", auto("1s"), auto("1s"), None),
    ] {
        let found = diagnostics_of(&format!(
            "daemons: [ {{ names: 'a,b,s', hosts: 'a,b,s', endpoints: [ {{ ports: 411, maestro_comm: true }} ] }} ]
aggregators:
  - {{ daemons: a, peers: [ {{ daemons: s, updaters: [ {first} ] }} ] }}
  - {{ daemons: b, peers: [ {{ daemons: a, updaters: [ {second} ] }} ] }}
samplers: [ {{ daemons: s, plugins: [ p ] }} ]
plugins: {{ p: {{ {plugin} }} }}"
        ));
        let messages = Vec::from_iter(found.iter().map(|found| &found.message).filter(|text| text.contains("`auto`")));
        assert_eq!(messages.len(), usize::from(expected.is_some()), "{plugin}: {found:?}");
        assert!(expected.is_none_or(|text| messages[0].contains(text)), "{plugin}: {messages:?}");
    }
}

#[test]
fn localhost_ports_clash_only_on_one_host_or_if_something_connects() {
    let clashes = |before: &str, endpoint: &str| {
        let found = diagnostics(before, &format!("      - {{ hosts: localhost, ports: 412, {endpoint} }}\n{before}"));
        found.iter().any(|diagnostic| diagnostic.message.contains("both listen"))
    };
    assert!(!clashes("  - names: &aggs", "names: 'own-[1-4]'"));
    assert!(clashes("  - names: &aggs", "names: 'own-[1-4]', maestro_comm: true"));
    assert!(clashes("aggregators:", "names: 'own-[1-2]'"));
}

#[test]
fn misspelled_schema_gets_a_note_beside_a_plugin_with_unknown_schemas() {
    let cluster = CLUSTER.replace("[ meminfo1 ]", "[ meminfo1, { name: power_meter, interval: 1s } ]");
    let about = |schema: &str| {
        let found = diagnostics_of(&cluster.replace("schema: meminfo", &format!("schema: {schema}")));
        found.into_iter().find(|diagnostic| diagnostic.message.contains(schema))
    };
    super::assert_diagnostic(&about("meminfoo").unwrap(), "28:45: note", &["did you mean `meminfo`"]);
    assert_eq!(about("watts"), None);
}

#[test]
fn shared_component_id_names_the_nodes_that_get_it() {
    for (daemons, sharing) in [("sampler-[1-4]", "sampler-[1-2]"), ("sampler-[3-4,1-2]", "sampler-[3-4]")] {
        let cluster = CLUSTER
            .replace("daemons: *samplers", &format!("daemons: '{daemons}'"))
            .replace("meminfo, interval: 1s", "meminfo, interval: 1s, config: { component_id: '[7,7,8,9]' }")
            .replace("store_csv", "store_sos");
        let found = diagnostics_of(&cluster);
        let warning = found.iter().find(|diagnostic| diagnostic.message.contains("`component_id`"));
        assert!(warning.is_some_and(|warning| warning.message.contains(sharing)), "{found:#?}");
    }
}
