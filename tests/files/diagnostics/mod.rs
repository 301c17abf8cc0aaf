//! Tests the diagnostics for an LDMS YAML file: one message per error, with its position and a suggested fix.
//!
//! The tests check the position, the severity, and the keys and values that a diagnostic names. The files in
//! `tests/golden/files` check the wording; `GOLDEN=write cargo test --test files` updates them.

mod etcd_file;
mod expressions;
mod files;
mod names;
mod notation;
mod references;
mod resource_limits;
mod site_files;
mod structure;
mod syntax;
mod values;
mod warnings;

use maestro::config::parse::{Diagnostic, DiagnosticLevel, Position, read_cluster_with, report};
use maestro::simulation::testbed::golden::compare;

const CLUSTER: &str = "\
daemons:
  - names: &samplers sampler-[1-4]
    hosts: node-[1-4]
    endpoints:
      - names: &eps sampler-[1-4]-ep
        ports: 10002
        maestro_comm: true
  - names: &aggs agg-[1-2]
    hosts: node-9
    endpoints:
      - names: agg-[1-2]-ep
        ports: '[10101-10102]'
        maestro_comm: true
aggregators:
  - daemons: *aggs
    peers:
      - endpoints: *eps
        reconnect: 1s
        updaters:
          - interval: 1s
samplers:
  - daemons: *samplers
    plugins: [ meminfo1 ]
plugins:
  meminfo1: { name: meminfo, interval: 1s }
  csv: { name: store_csv, config: [ 'path=/data/${STORE}' ] }
stores:
  s: { daemons: *aggs, plugin: csv, schema: meminfo, container: c }
";

/// Returns the diagnostics for [`CLUSTER`] with the first `old` replaced by `new`.
#[track_caller]
fn diagnostics(old: &str, new: &str) -> Vec<Diagnostic> {
    assert!(CLUSTER.contains(old), "{old}");
    let text = CLUSTER.replacen(old, new, 1);
    diagnostics_of(&text)
}

/// Returns the diagnostics for a complete file.
fn diagnostics_of(text: &str) -> Vec<Diagnostic> {
    let (cluster, diagnostics) = read_cluster_with("ldms.yaml", text, &|_| true);
    let errors = diagnostics.iter().any(|diagnostic| diagnostic.severity == DiagnosticLevel::Error);
    assert_eq!(cluster.is_none(), errors);
    diagnostics
}

/// Asserts the `LINE:COLUMN: SEVERITY` of a diagnostic, and that it has a help text. Each of the `names` must occur in
/// the message or the help; the quoted source line does not count.
#[track_caller]
pub(crate) fn assert_diagnostic(diagnostic: &Diagnostic, place: &str, names: &[&str]) {
    let Position { line, column } = diagnostic.position;
    assert_eq!(format!("{line}:{column}: {}", diagnostic.severity), place, "{diagnostic}");
    let Some(help) = &diagnostic.help else { panic!("no help in:\n{diagnostic}") };
    for name in names {
        assert!(diagnostic.message.contains(name) || help.contains(name), "no {name} in:\n{diagnostic}");
    }
}

/// Compares diagnostics with `tests/golden/files/{golden}.txt`.
pub(crate) fn assert_wording(golden: &str, diagnostics: &[Diagnostic]) {
    let text: Vec<String> = diagnostics.iter().map(|diagnostic| format!("{diagnostic}\n")).collect();
    compare(&format!("files/{golden}.txt"), &text.join("\n"));
}

/// The diagnostics of a file (exactly one is expected), then the `place` and `names` for [`assert_diagnostic`].
type Case<'a> = (Vec<Diagnostic>, &'a str, &'a [&'a str]);

#[track_caller]
fn assert_cases(golden: &str, cases: &[Case<'_>]) {
    let all: Vec<Diagnostic> = cases.iter().flat_map(|(diagnostics, ..)| diagnostics.clone()).collect();
    assert_wording(golden, &all);
    for (diagnostics, place, names) in cases {
        assert_eq!(diagnostics.len(), 1, "expected {place} with {names:?}:\n{}", report(diagnostics));
        assert_diagnostic(&diagnostics[0], place, names);
    }
}

/// A substring of [`CLUSTER`] and its replacement, then `place` and `names` as in [`Case`].
type EditCase<'a> = (&'a str, &'a str, &'a str, &'a [&'a str]);

#[track_caller]
fn assert_each_reported_once(golden: &str, edits: &[EditCase<'_>]) {
    let cases: Vec<Case<'_>> =
        edits.iter().map(|&(old, new, place, names)| (diagnostics(old, new), place, names)).collect();
    assert_cases(golden, &cases);
}

#[test]
fn base_cluster_is_valid() {
    assert_eq!(diagnostics("daemons", "daemons"), []);
}

#[test]
fn diagnostic_shows_position_and_fix() {
    let [diagnostic] = &diagnostics("reconnect: 1s", "reconnect: 1x")[..] else { panic!("not one diagnostic") };
    let message = &diagnostic.message;
    let help = diagnostic.help.as_ref().unwrap();
    assert_eq!(
        diagnostic.to_string(),
        format!(
            "ldms.yaml:18:20: error: {message}\n 18 |         reconnect: 1x\n    |                    ^\n help: {help}"
        )
    );
}

#[test]
fn ambiguous_authentication_domain_is_a_warning() {
    let auths = "maestro_comm: true\n        auth: { name: x, plugin: munge }\n      \
                 - { names: 'o-[1-4]', ports: 2, auth: { name: x, plugin: naive } }";
    assert_each_reported_once(
        "ambiguous-domain",
        &[("maestro_comm: true", auths, "9:18: warning", &["`x`", "line 5"])],
    );
}

#[test]
fn plugin_without_interval_is_only_a_warning() {
    assert_each_reported_once(
        "no-interval",
        &[("name: meminfo, interval: 1s", "name: meminfo", "23:16: warning", &["`meminfo1`", "`interval`"])],
    );
}

#[test]
fn all_errors_are_reported_in_file_order() {
    let text = CLUSTER
        .replace("hosts: node-9", "hosts: node-[9")
        .replace("reconnect: 1s", "type: x")
        .replace("schema:", "shcema:");
    let (_, diagnostics) = read_cluster_with("ldms.yaml", &text, &|_| true);
    let lines: Vec<usize> = diagnostics.iter().map(|diagnostic| diagnostic.position.line).collect();
    assert_eq!(lines, [9, 18, 28, 28], "{diagnostics:#?}");
}
