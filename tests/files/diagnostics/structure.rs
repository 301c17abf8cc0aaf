//! Tests sections and entries with the wrong structure: keys, lists and mappings.

use super::{assert_cases, assert_each_reported_once, diagnostics_of};

#[test]
#[rustfmt::skip]
fn misspelled_key_is_reported_without_follow_up_errors() {
    assert_each_reported_once("shape/misspelt-keys", &[
        ("daemons:\n  -", "daemon:\n  -", "1:1: error", &["`daemon`", "`daemons`"]),
        ("aggregators:", "agregators:", "14:1: error", &["`agregators`", "`aggregators`"]),
        ("samplers:\n", "sampler:\n", "21:1: error", &["`sampler`", "`samplers`"]),
        ("plugins:\n", "plugin:\n", "24:1: error", &["`plugin`", "`plugins`"]),
        ("stores:", "sotres:", "27:1: error", &["`sotres`", "`stores`"]),
        ("names: &samplers", "name: &samplers", "2:5: error", &["`name`", "`names`"]),
        ("    endpoints:\n", "    endpionts:\n", "4:5: error", &["`endpionts`", "`endpoints`"]),
        ("endpoints: *eps", "endpoint: *eps", "17:9: error", &["`endpoint`", "`endpoints`"]),
        ("- interval: 1s", "- intervall: 1s", "20:13: error", &["`intervall`", "`interval`"]),
        ("interval: 1s }", "inteval: 1s }", "25:30: error", &["`inteval`", "`interval`"]),
        ("hosts: node-9", "hosts: node-9\n    streem_enable: true", "10:5: error", &["`streem_enable`", "`stream_enable`"]),
    ]);
}

#[test]
#[rustfmt::skip]
fn unknown_key_is_a_warning() {
    assert_each_reported_once("shape/unknown-keys", &[
        ("stores:", "storage:", "27:1: warning", &["`storage`"]),
        ("reconnect: 1s", "reconnect: 1s\n        colour: red", "19:9: warning", &["`colour`"]),
    ]);
}

#[test]
#[rustfmt::skip]
fn missing_required_keys_are_reported() {
    assert_each_reported_once("shape/missing-keys", &[
        ("    hosts: node-9\n", "", "8:5: error", &["`hosts`", "`hosts: …`"]),
        ("        ports: 10002\n", "", "5:9: error", &["`ports`", "`ports: …`"]),
        ("- endpoints: *eps\n        reconnect", "- reconnect", "17:9: error", &["`endpoints`"]),
        ("- interval: 1s", "- mode: pull", "20:13: error", &["`interval`", "`interval: …`"]),
        ("plugin: csv, ", "", "28:6: error", &["`plugin`", "`plugin: …`"]),
        ("daemons: *aggs, plugin", "plugin", "28:6: error", &["`daemons`", "`daemons: …`"]),
        ("schema: meminfo, ", "", "28:6: error", &["`s`", "`schema: …`"]),
        ("- daemons: *samplers\n    plugins", "- plugins", "22:5: error", &["`daemons`"]),
        ("maestro_comm: true", "maestro_comm: true\n        auth: { conf: /etc/secret }", "8:15: error", &["`plugin`", "`plugin: munge`"]),
        ("[ meminfo1 ]", "[ meminfo1 ]\n    advertise: { reconnect: 1s }", "24:16: error", &["`to`"]),
        ("    peers:\n", "    prdcr_listen: [ { name: l, type: active, reconnect: 1s, advertiser_port: 1 } ]\n    peers:\n", "16:21: error", &["`type: active`", "`advertiser_xprt`", "`advertiser_xprt: …`"]),
        ("    peers:\n", "    subscribe: [ { regex: x } ]\n    peers:\n", "16:18: error", &["`stream`"]),
        ("[ meminfo1 ]", "[ { interval: 1s } ]", "23:16: error", &["`name`", "`name: meminfo`"]),
    ]);
}

#[test]
#[rustfmt::skip]
fn mapping_instead_of_list_is_reported() {
    assert_each_reported_once("shape/mapping-for-list", &[
        ("  - daemons: *samplers\n    plugins: [ meminfo1 ]", "  samplers-[1-4]: { plugins: [ meminfo1 ] }", "22:3: error", &["`samplers`", "`- `"]),
        ("[ meminfo1 ]", "{ meminfo1: { interval: 1s } }", "23:16: error", &["`plugins`", "`meminfo1:`"]),
        ("- interval: 1s", "u1: { interval: 1s }", "20:11: error", &["`updaters`", "`u1:`"]),
    ]);
    let printed = diagnostics_of(
        "daemons:\n  a:\n    hosts: b\n    endpoints: [ { names: a, ports: 1 } ]\naggregators: [ { daemons: a } ]\n",
    );
    assert_cases("shape/daemons-mapping", &[(printed, "2:3: error", &["`daemons`", "`a:`"])]);
}

#[test]
#[rustfmt::skip]
fn names_before_list_entries_are_reported() {
    assert_each_reported_once("shape/named-items", &[
        ("[ meminfo1 ]", "\n      - vmstat: { interval: 1s }", "24:9: error", &["`name`", "`name: vmstat`"]),
        ("plugins:\n  meminfo1: {", "plugins:\n  x: y\n  meminfo1: {", "25:6: error", &["`key: value`"]),
        ("  - names: &aggs", "  - agg-9\n  - names: &aggs", "8:5: error", &["`key: value`"]),
    ]);
}

#[test]
#[rustfmt::skip]
fn list_or_mapping_instead_of_scalar_is_reported() {
    assert_each_reported_once("shape/single-values", &[
        ("name: meminfo,", "name: [ meminfo ],", "25:21: error", &["`name`"]),
        ("container: c", "container: { path: c }", "28:65: error", &["`container`"]),
        ("[ 'path=/data/${STORE}' ]", "[ { path: { a: b } } ]", "26:45: error", &["`path`"]),
    ]);
}

#[test]
#[rustfmt::skip]
fn mutually_exclusive_keys_are_reported() {
    assert_each_reported_once("shape/conflicts", &[
        ("schema: meminfo", "schema: meminfo, regex: mem.*, decomposition: /d", "28:61: error", &["`s`", "`schema`", "`regex`"]),
        ("schema: meminfo", "regex: mem.*", "28:44: error", &["`s`", "`regex`", "`decomposition`"]),
        ("schema: meminfo", "schema: meminfo, decomposition: /d, metrics: MemFree", "28:82: error", &["`s`", "`metrics`"]),
        ("    peers:\n", "    subscribe: [ { stream: a, message_tag: b } ]\n    peers:\n", "16:18: error", &["`stream`", "`message_tag`"]),
        ("    peers:\n", "    peers:\n      - { endpoints: *eps, reconnect: 2s }\n", "18:20: error", &["`sampler-1-ep`"]),
    ]);
}
