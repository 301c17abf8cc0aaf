//! Checks that files that would exhaust time or memory are rejected quickly with an error.

use std::fs;
use std::time::Duration;

use maestro::config::parse::{Diagnostic, DiagnosticLevel, report};

use super::{assert_diagnostic, assert_wording, diagnostics_of};

/// The CPU time of this thread, which does not depend on the load of the machine.
fn cpu_time() -> Duration {
    let spent = fs::read_to_string("/proc/thread-self/schedstat").unwrap();
    Duration::from_nanos(spent.split(' ').next().unwrap().parse().unwrap())
}

/// Asserts that parsing yields exactly one short error and uses little CPU time, even in a debug build.
#[track_caller]
fn only_error(text: &str) -> Diagnostic {
    let begin = cpu_time();
    let mut diagnostics = diagnostics_of(text);
    let elapsed = cpu_time() - begin;
    assert_eq!(diagnostics.len(), 1, "{:.2000}", report(&diagnostics));
    let error = diagnostics.remove(0);
    assert_eq!(error.severity, DiagnosticLevel::Error, "{error}");
    assert!(error.to_string().len() < 2_000, "{} bytes", error.to_string().len());
    assert!(elapsed < Duration::from_secs(20), "{elapsed:?}");
    error
}

/// Like [`only_error`], for an error whose message names a key or a limit.
#[track_caller]
fn error_naming(text: &str, name: &str) -> Diagnostic {
    let error = only_error(text);
    assert!(error.message.contains(name), "no {name} in:\n{error}");
    error
}

const DAEMON: &str = "  - { names: a, hosts: b, endpoints: [ { names: c, ports: 1 } ] }\n";

#[test]
fn alias_bombs() {
    let mut text = String::from("a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n");
    for level in 1..40 {
        let aliases = vec![format!("*a{}", level - 1); 10].join(", ");
        text.push_str(&format!("a{level}: &a{level} [{aliases}]\n"));
    }
    let values = error_naming(&text, "8000000");
    // Few values, but much text.
    let big = "x".repeat(1 << 20);
    let aliases = vec!["*big"; 1_000].join(", ");
    let bytes = error_naming(&format!("big: &big {big}\nall: [{aliases}]\n"), "256 MiB");
    assert_wording("bounds/aliases", &[values, bytes]);
}

#[test]
fn wide_ranges() {
    let mut errors = Vec::new();
    for range in ["[0-1000000000]", "[0-99999][0-99999]", "[0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9]"] {
        let daemons = DAEMON.replace("names: a", &format!("names: \"a{range}\""));
        errors.push(error_naming(&format!("daemons:\n{daemons}"), "1000000)"));
    }
    // Every daemon would have a copy of a long text.
    let daemons = |name: &str, count: usize| {
        let names = format!("names: \"{name}[1-{count}]\", environment: {{ A: {} }}", "x".repeat(100_000));
        DAEMON.replace("names: a", &names)
    };
    let too_much = only_error(&format!("daemons:\n{}", daemons("a", 100_000)));
    // Each entry is within the limit, but together they exceed it.
    let printed = diagnostics_of(&format!("daemons:\n{}{}", daemons("a", 4_500), daemons("b", 4_500)));
    assert!(
        printed.iter().any(|error| error.position.line == 3 && error.message == too_much.message),
        "{}",
        printed.len()
    );
    errors.push(too_much);
    assert_wording("bounds/ranges", &errors);
}

#[test]
#[ignore = "slow; `tests/run.sh --all` runs it"]
fn many_wide_ranges_are_rejected_before_using_memory() {
    let entry = |n: usize| {
        let wide = |name: &str| format!("\"{name}{n}-[1-1000000]\"");
        let endpoint = format!("{{ names: {}, ports: 1 }}", wide("e"));
        format!("  - {{ names: {}, hosts: {}, endpoints: [ {endpoint} ] }}\n", wide("n"), wide("h"))
    };
    let text = format!("daemons:\n{}", (0..40).map(entry).collect::<String>());
    assert!(text.len() < 5_000);
    let mut printed = Vec::new();
    let bytes = allocation_counter::measure(|| printed = diagnostics_of(&text)).bytes_max;
    assert_wording("bounds/many-ranges", &printed);
    assert_diagnostic(&printed[0], "2:14: error", &["line 2"]);
    assert_eq!(printed.len(), 1);
    assert!(bytes < 400 << 20, "{} MB", bytes >> 20);
}

#[test]
fn deep_nesting() {
    let texts = [
        format!("daemons: {}", "[".repeat(100_000)),
        format!("daemons: {}{}", "[".repeat(10_000), "]".repeat(10_000)),
        format!("daemons: {}", "{a: ".repeat(100_000)),
        "- ".repeat(100_000),
    ];
    assert_wording("bounds/nesting", &texts.map(|text| error_naming(&text, " 64 ")));
}

#[test]
fn long_lines() {
    let long = "x".repeat(2 << 20);
    let option = DAEMON.replace("hosts: b", &format!("hosts: b, quota: [ {long} ]"));
    let errors = [
        error_naming(&format!("daemons:\n{option}"), "`quota`"),
        only_error(&format!("daemons:\n{DAEMON}{long}: 1\n")),
        error_naming(&format!("daemons:\n{}", DAEMON.replace("names: a", &format!("names: \"[{long}\""))), "`[`"),
        error_naming(&format!("daemons:\n{}", DAEMON.replace("ports: 1", &format!("ports: \"{long}\""))), "`xxx"),
        only_error(&format!("{}\t\nb", "a: b".repeat(1 << 19))),
    ];
    assert_wording("bounds/long-lines", &errors);
}

#[test]
fn many_errors() {
    let daemon = "  - { nmaes: a, hosts: b, endpoints: [ { names: c, ports: 1 } ] }\n";
    let begin = cpu_time();
    let printed = diagnostics_of(&format!("daemons:\n{}", daemon.repeat(20_000)));
    assert_eq!(printed.len(), 1_001);
    assert_wording("bounds/many-errors", &printed[999..]);
    assert_diagnostic(&printed[1_000], "336:7: error", &["1000"]);
    assert!(cpu_time() - begin < Duration::from_secs(20), "{:?}", cpu_time() - begin);
}
