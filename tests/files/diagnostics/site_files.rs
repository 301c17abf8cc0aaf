//! Tests patterns that are common in site files: sections for shared values, templates, and the syntax of other tools.

use maestro::config::parse::{DiagnosticLevel, report};

use super::{CLUSTER, assert_cases, assert_diagnostic, assert_each_reported_once, diagnostics, diagnostics_of};

#[test]
fn sections_for_shared_values_are_accepted() {
    let shared = |section: &str| CLUSTER.replace("ports: 10002", "ports: *port").replacen("daemons:", section, 1);
    assert_eq!(diagnostics_of(&shared("defaults:\n  port: &port 10002\ndaemons:")), []);
    assert_eq!(diagnostics("daemons:", "x-plugins: { a: 1 }\ndaemons:"), []);
    let merged = CLUSTER
        .replacen("daemons:", "defaults: { ep: &ep { ports: 10002, maestro_comm: true } }\ndaemons:", 1)
        .replace("ports: 10002\n        maestro_comm: true", "<<: *ep");
    assert_eq!(diagnostics_of(&merged), []);
    let unused = diagnostics("daemons:", "defaults:\n  port: &port 10002\ndaemons:");
    assert_cases("site_files/unused-section", &[(unused, "1:1: warning", &["`defaults`"])]);
}

#[test]
fn each_key_is_listed_once() {
    let reported = report(&diagnostics("reconnect: 1s", "reconnect: 1s\n        something: 1"));
    assert_eq!(reported.matches("endpoints, ").count(), 1, "{reported}");
    assert_eq!(reported.matches("reconnect, ").count(), 1, "{reported}");
}

#[test]
#[rustfmt::skip]
fn blank_values_are_reported_with_position() {
    assert_each_reported_once("site_files/blank-values", &[
        ("ports: 10002", "ports:", "6:9: error", &["`ports`", "`ports:`"]),
        ("endpoints: *eps", "endpoints:", "17:9: error", &["`endpoints`", "`endpoints:`"]),
    ]);
}

#[test]
fn plugins_limited_to_one_per_daemon() {
    let with = |library: &str| {
        let second = format!(
            "plugins: [ a, b ]\nplugins:\n  a: {{ name: {library}, interval: 1s }}\n  b: {{ name: {library}, interval: 5s }}\n"
        );
        let text = CLUSTER.replace("plugins: [ meminfo1 ]\nplugins:\n", &second);
        diagnostics_of(&text.replace("schema: meminfo", &format!("schema: {library}")))
    };
    assert_cases("site_files/single-instance", &[(with("vmstat"), "22:14: warning", &["`vmstat`", "`a`", "`b`"])]);
    assert_eq!(with("meminfo"), []);
}

#[test]
#[rustfmt::skip]
fn sizes_have_units() {
    assert_each_reported_once("site_files/sizes", &[
        ("reconnect: 1s", "reconnect: 1s\n        quota: lots", "19:16: error", &["`quota`", "`lots`", "`64k`", "`1.5M`"]),
    ]);
    for size in ["4096", "1.5M", "-1", "\"${QUOTA}\""] {
        assert_eq!(diagnostics("reconnect: 1s", &format!("reconnect: 1s\n        credits: {size}")), [], "{size}");
    }
}

#[test]
#[rustfmt::skip]
fn invalid_host_names() {
    assert_each_reported_once("site_files/hosts", &[
        ("hosts: node-9", "hosts: 'node-{1..4}'", "9:12: warning", &["`{`", "`node-[1-8]`"]),
        ("hosts: node-9", "hosts: 'node-1;node-2'", "9:12: warning", &["`;`", "`node-1,node-2`"]),
        ("hosts: node-9", "hosts: 'http://node-1'", "9:12: warning", &["`/`", "`http://node-1`"]),
        ("hosts: node-9", "hosts: '${HOST}'", "9:12: warning", &["`$`", "`${HOST}`"]),
    ]);
    for hosts in ["fe80::1%eth0", "10.0.0.9", "a_b.site"] {
        assert_eq!(diagnostics("hosts: node-9", &format!("hosts: {hosts}")), [], "{hosts}");
    }
}

#[test]
fn missing_maestro_comm_is_a_warning() {
    let reported = diagnostics_of(&CLUSTER.replace("\n        maestro_comm: true", ""));
    assert_cases("site_files/no-maestro-comm", &[(reported, "10:7: warning", &["`maestro_comm: true`"])]);
}

#[test]
fn shared_port_is_an_error_only_if_both_daemons_are_used() {
    let same = CLUSTER.replace("hosts: node-[1-4]", "hosts: node-1").replacen(
        "ports: 10002\n        maestro_comm: true",
        "ports: 10002\n      - { ports: '[10003-10006]', maestro_comm: true }",
        1,
    );
    let one = same.replace("endpoints: *eps", "endpoints: sampler-1-ep");
    let names = ["`sampler-1-ep`", "`sampler-2-ep`", "10002"];
    assert_diagnostic(&diagnostics_of(&same)[0], "5:16: error", &names);
    let reported = diagnostics_of(&one);
    assert_diagnostic(&reported[0], "5:16: warning", &names);
    assert!(reported.iter().all(|diagnostic| diagnostic.severity == DiagnosticLevel::Warning), "{}", report(&reported));
}

#[test]
fn daemons_that_are_collected_over_two_networks() {
    let text = CLUSTER
        .replacen("maestro_comm: true", "maestro_comm: true\n      - { names: 'fast-[1-4]', ports: 10003 }", 1)
        .replace("endpoints: *eps", "endpoints: 'sampler-[1-4]-ep,fast-[1-4]'");
    let names = ["`agg-[1-2]`", "`sampler-[1-4]`", "`fast-1`", "`sampler-1-ep`"];
    assert_cases("site_files/two-networks", &[(diagnostics_of(&text), "18:7: warning", &names)]);
}

#[test]
fn daemons_that_advertise_themselves_to_a_part_of_a_group() {
    let text = CLUSTER
        .replace("peers:\n      - endpoints: *eps\n        reconnect: 1s", "prdcr_listen:\n      - reconnect: 1s");
    let advertise =
        |to: &str| text.replace("plugins: [ meminfo1 ]", &format!("plugins: [ meminfo1 ]\n    advertise: {to}"));
    let reported = diagnostics_of(&advertise("{ hosts: node-9, port: 10101, xprt: sock, reconnect: 1s }"));
    let names = ["`agg-1`", "`agg-2`", "`advertise: { to: \"agg-[1-2]-ep\" }`"];
    assert_cases("site_files/advertise", &[(reported, "21:14: warning", &names)]);
    assert_eq!(diagnostics_of(&advertise("{ to: 'agg-[1-2]-ep', reconnect: 1s }")), []);
}
