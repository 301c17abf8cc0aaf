//! Tests YAML syntax errors.

use super::{CLUSTER, assert_cases, assert_each_reported_once, diagnostics_of};

#[test]
#[rustfmt::skip]
fn wrong_indentation_is_reported_with_correct_indentation() {
    assert_each_reported_once("syntax/indentation", &[
        ("    hosts: node-9\n", "   hosts: node-9\n", "9:4: error", &["line 8", "3 spaces", "4 spaces"]),
        ("        ports: 10002\n", "       ports: 10002\n", "6:8: error", &["line 5", "7 spaces", "8 spaces"]),
        ("        reconnect: 1s\n", "      reconnect: 1s\n", "18:7: error", &["8 spaces"]),
        ("- names: &samplers", "  names: &samplers", "8:3: error", &["`- `", "line 2", "2 spaces"]),
        ("meminfo1: {", "- meminfo1: {", "26:3: error", &["`- `"]),
    ]);
}

#[test]
#[rustfmt::skip]
fn tabs_are_reported_with_position() {
    assert_each_reported_once("syntax/tabs", &[
        ("    hosts: node-9\n", "\thosts: node-9\n", "9:1: error", &[]),
        ("        ports: 10002\n", "    \tports: 10002\n", "6:5: error", &[]),
    ]);
}

#[test]
#[rustfmt::skip]
fn missing_colon_is_reported_with_position() {
    assert_each_reported_once("syntax/colons", &[
        ("    hosts: node-9\n", "    hosts node-9\n", "9:5: error", &["`hosts`", "`hosts: …`"]),
        ("hosts: node-9", "hosts:node-9", "9:5: error", &["`hosts:`", "`hosts: …`"]),
        ("        maestro_comm: true\n  - names: &aggs", "        maestro_comm true\n  - names: &aggs", "7:9: error", &["`maestro_comm`", "`maestro_comm: …`"]),
        ("plugin: csv,", "plugin csv,", "28:24: error", &["`plugin`", "`plugin: …`"]),
        ("plugin: csv,", "plugin:csv,", "28:24: error", &["`plugin:`", "`plugin: …`"]),
    ]);
}

#[test]
#[rustfmt::skip]
fn unknown_anchor_is_reported_by_name() {
    assert_each_reported_once("syntax/anchors", &[
        ("endpoints: *eps", "endpoints: *epz", "17:20: error", &["`&epz`", "`*eps`"]),
        ("- daemons: *aggs\n", "- daemons: *agg\n", "15:14: error", &["`&agg`", "`*aggs`"]),
        ("endpoints: *eps", "endpoints: *everything", "17:20: error", &["`&everything`"]),
        ("- daemons: *aggs\n", "- daemons: *aggs\n    <<: *eps\n", "16:9: error", &["`<<: *defaults`"]),
    ]);
}

#[test]
#[rustfmt::skip]
fn unclosed_brackets_and_quotes_are_errors() {
    assert_each_reported_once("syntax/brackets", &[
        ("[ 'path=/data/${STORE}' ] }", "[ 'path=/data/${STORE}' ]", "26:8: error", &["`{`", "`}`"]),
        ("[ meminfo1 ]", "[ meminfo1", "23:14: error", &["`[`", "`]`"]),
        ("'[10101-10102]'", "'[10101-10102]", "12:16: error", &[]),
        ("hosts: node-9", "hosts: [node-[1-2]]", "9:18: error", &["\"node-[1-8]\""]),
        ("hosts: node-9", "hosts: %node", "9:12: error", &[]),
        ("hosts: node-9", "hosts: @node", "9:12: error", &[]),
    ]);
}

#[test]
fn second_document_is_an_error() {
    assert_cases(
        "syntax/second-document",
        &[(diagnostics_of(&format!("{CLUSTER}---\n{CLUSTER}")), "29:1: error", &["`---`"])],
    );
}

#[test]
fn unsupported_yaml_constructs_are_errors() {
    assert_cases(
        "syntax/constructs",
        &[
            (diagnostics_of("a: &a [*a]"), "1:8: error", &[]),
            (diagnostics_of("[a]: 1"), "1:1: error", &["`key: value`"]),
        ],
    );
}

#[test]
fn crlf_byte_order_mark_and_document_markers_are_accepted() {
    assert_eq!(diagnostics_of(&CLUSTER.replace('\n', "\r\n")), []);
    assert_eq!(diagnostics_of(&format!("\u{feff}{CLUSTER}")), []);
    assert_eq!(diagnostics_of(&format!("%YAML 1.2\n---\n{CLUSTER}...\n")), []);
}
