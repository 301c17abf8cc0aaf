//! Tests references to names that are undefined or of the wrong kind.

use super::assert_each_reported_once;

#[test]
#[rustfmt::skip]
fn undefined_name_is_reported_with_defined_names() {
    assert_each_reported_once("references/unknown-names", &[
        ("- daemons: *aggs\n", "- daemons: agg-[1-3]\n", "15:14: error", &["`agg-3`", "`agg-[1-2]`"]),
        ("daemons: *samplers", "daemons: smapler-1", "22:14: error", &["`smapler-1`", "`sampler-1`"]),
        ("daemons: *samplers", "daemons: sampler-[1-5]", "22:14: error", &["`sampler-5`", "`sampler-[1-4]`"]),
        ("endpoints: *eps", "endpoints: sampler-[1-4]-epp", "17:20: error", &["`sampler-1-ep`"]),
        ("endpoints: *eps", "endpoints: cabinet-7", "17:20: error", &["`cabinet-7`"]),
        ("reconnect: 1s", "reconnect: 1s\n        daemons: sampler-[1-5]", "19:18: error", &["`sampler-5`", "`sampler-[1-4]`"]),
        ("[ meminfo1 ]", "[ meminfo ]", "23:16: error", &["`meminfo`", "`meminfo1`"]),
        ("plugin: csv", "plugin: sos", "28:32: error", &["`sos`", "`plugins`"]),
        ("    peers:\n", "    plugins: [ meminfo2 ]\n    peers:\n", "16:16: error", &["`meminfo2`", "`meminfo1`"]),
        ("[ meminfo1 ]", "[ meminfo1 ]\n    advertise: { to: agg-9-ep, reconnect: 1s }", "24:22: error", &["`agg-9-ep`", "`agg-[1-2]-ep`"]),
        ("    peers:\n", "    prdcr_listen: [ { names: 'sampler-[4-5]-ep' } ]\n    peers:\n", "16:30: error", &["`sampler-5-ep`", "`sampler-[1-4]-ep`"]),
        ("s: { daemons: *aggs", "s: { daemons: 'agg-[1-3]'", "28:17: error", &["`agg-3`", "`agg-1`"]),
    ]);
}

#[test]
#[rustfmt::skip]
fn name_of_wrong_kind_is_reported() {
    assert_each_reported_once("references/wrong-kind", &[
        ("s: { daemons: *aggs", "s: { daemons: *samplers", "28:17: error", &["`sampler-1`"]),
        ("s: { daemons: *aggs", "s: { daemons: agg-1", "28:17: error", &["`agg-2`", "`daemons: \"agg-[1-2]\"`"]),
        ("endpoints: *eps", "endpoints: agg-1-ep", "17:20: error", &["`agg-1-ep`"]),
        ("reconnect: 1s", "reconnect: 1s\n        daemons: sampler-[1-3]", "17:20: error", &["`daemons`", "`sampler-4-ep`"]),
        ("- daemons: *aggs\n", "- daemons: agg-1\n  - daemons: *aggs\n", "16:14: error", &["`agg-1`", "line 15"]),
        ("[ meminfo1 ]", "[ meminfo1 ]\n    advertise: { names: agg-1, to: agg-2-ep, reconnect: 1s }", "24:25: error", &["`agg-1`"]),
        ("reconnect: 1s", "reconnect: 1s\n        type: advertised", "19:15: error", &["`agg-[1-2]`"]),
    ]);
}

#[test]
fn plugins_may_run_on_aggregators_too() {
    let samplers = "daemons: *aggs\n    plugins: [ meminfo1 ]\n  - daemons: *samplers";
    assert_eq!(super::diagnostics("daemons: *samplers", samplers), []);
}
