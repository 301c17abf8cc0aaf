//! Tests the diagnostics for names: invalid hostlists, mismatched counts and duplicates.

use super::assert_each_reported_once;

#[test]
#[rustfmt::skip]
fn invalid_hostlist_is_reported_once_despite_aliases() {
    assert_each_reported_once("names/hostlists", &[
        ("&aggs agg-[1-2]", "&aggs agg-[1-x]", "8:25: error", &["`x`", "`agg-[1-x]`"]),
        ("&aggs agg-[1-2]", "&aggs agg 1", "8:21: error", &["`agg 1`"]),
        ("hosts: node-9", "hosts: node-[9", "9:17: error", &["`]`"]),
        ("names: agg-[1-2]-ep", "names: agg-1-2]-ep", "11:23: error", &["`[`"]),
        ("ports: '[10101-10102]'", "ports: '[10102-10101]'", "12:18: error", &["`[10101-10102]`"]),
        ("endpoints: *eps", "endpoints: sampler-[1-4-ep", "17:28: error", &["`]`"]),
        ("daemons: *samplers", "daemons: 'sampler-[1-4],'", "22:29: error", &["`sampler-[1-4],`"]),
        ("s: { daemons: *aggs", "s: { daemons: 'agg-[]'", "28:23: error", &["`[1-8]`"]),
        ("&aggs agg-[1-2]", "&aggs agg-[1-1000000000]", "8:18: error", &["`agg-[1-1000000000]`"]),
    ]);
}

#[test]
#[rustfmt::skip]
fn endpoint_cannot_be_named_like_a_sampler_share() {
    assert_each_reported_once("names/reserved", &[
        ("names: agg-[1-2]-ep", "names: 'agg~[1-2]'", "11:16: error", &["`agg~1`", "`NAME~1`"]),
    ]);
}

#[test]
#[rustfmt::skip]
fn counts_that_do_not_divide_show_both_expansions() {
    assert_each_reported_once("names/counts", &[
        ("hosts: node-[1-4]", "hosts: node-[1-3]", "3:12: error", &["`sampler-4`", "`node-1`", "`node-2`", "`node-3`"]),
        ("'[10101-10102]'", "'[10101-10103]'", "12:16: error", &["`agg-1-ep`", "`agg-2-ep`", "`10101`", "`10102`", "`10103`"]),
        ("ports: '[10101-10102]'", "ports: '[10101-10102]'\n        hosts: x-[1-3]", "13:16: error", &["`x-1`", "`x-2`", "`x-3`"]),
        ("names: agg-[1-2]-ep", "names: agg-[1-3]-ep", "11:16: error", &["`agg-1-ep`", "`agg-2-ep`", "`agg-3-ep`", "`agg-1`", "`agg-2`"]),
        ("plugins: [ meminfo1 ]", "plugins: [ meminfo1 ]\n    advertise: { names: 'x-[1-3]', to: agg-1-ep, reconnect: 1s }", "24:25: error", &["`names`", "`x-1`", "`x-2`", "`x-3`"]),
    ]);
}

#[test]
#[rustfmt::skip]
fn duplicate_names_are_rejected() {
    assert_each_reported_once("names/duplicates", &[
        ("&aggs agg-[1-2]", "&aggs agg-1,agg-1", "8:12: error", &["`agg-1`", "line 8"]),
        ("names: agg-[1-2]-ep", "names: sampler-[1-2]-ep", "11:16: error", &["`sampler-1-ep`", "`sampler-2-ep`", "line 5"]),
        ("  csv:", "  meminfo1: { name: meminfo, interval: 2s }\n  csv:", "26:3: error", &["`meminfo1`", "line 25"]),
        ("  s:", "  s: { daemons: *aggs, plugin: csv, schema: x, container: c }\n  s:", "29:3: error", &["`s`", "line 28"]),
        ("    peers:\n", "    prdcr_listen: [ { name: l }, { name: l } ]\n    peers:\n", "16:34: error", &["`l`"]),
        ("  s:", "  t: { name: s, daemons: *aggs, plugin: csv, schema: meminfo }\n  s:", "28:6: error", &["`s`", "line 29"]),
        ("[ meminfo1 ]", "[ meminfo1, meminfo1 ]", "23:26: error", &["`meminfo1`"]),
        ("    hosts: node-9\n", "    hosts: node-9\n    hosts: node-8\n", "10:5: error", &["`hosts`", "line 9"]),
        ("samplers:\n", "plugins:\n  x: { name: y, interval: 1s }\nsamplers:\n", "26:1: error", &["`plugins`", "line 21"]),
    ]);
}

#[test]
#[rustfmt::skip]
fn two_daemons_cannot_share_a_port() {
    assert_each_reported_once("names/shared-port", &[
        ("ports: '[10101-10102]'", "ports: 10101", "11:16: error", &["`agg-2-ep`", "`agg-1-ep`", "`node-9`", "`agg-1`", "`agg-2`"]),
    ]);
}
