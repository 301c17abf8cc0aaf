//! Tests the warnings for regular expressions that ldmsd reads differently from Perl, or rejects.

use maestro::config::parse::{Diagnostic, DiagnosticLevel};

use super::{assert_cases, diagnostics};

const STORE: &str = "container: c }";

/// Returns the diagnostics for a store with this expression, and with another one that matches all producers.
fn of_store_producers(expression: &str) -> Vec<Diagnostic> {
    diagnostics(STORE, &format!("container: c,\n       producers: [ '{expression}', .* ] }}"))
}

#[test]
#[rustfmt::skip]
fn perl_syntax_gets_its_posix_form() {
    let case = |expression, place, names| (of_store_producers(expression), place, names);
    assert_cases("doubts/expressions", &[
        case(r"agg-\d+", "29:26: warning", &[r"`\d`", "`[0-9]`"][..]),
        case(r"\D$", "29:22: warning", &[r"`\D`", "`[^0-9]`"]),
        case(r"\Aagg", "29:22: warning", &[r"`\A`", "`^`"]),
        case(r"ep\z", "29:24: warning", &[r"`\z`", "`$`"]),
        case(r"ä\x2d", "29:23: warning", &[r"`\x`"]),
        case("a.+?p", "29:24: warning", &["`+?`", "`+`"]),
        case("a.*+", "29:24: warning", &["`*+`", "`*`"]),
        case(r"^[\w-]+$", "29:24: warning", &[r"`\w`", "`[:alnum:]_`"]),
        case(r"[a\d]", "29:24: warning", &[r"`\d`", "`0-9`"]),
        case(r"[0\-a]", "29:24: warning", &[r"`\-`", "`[a-z-]`"]),
        case(r"[a\]]", "29:24: warning", &[r"`\]`", "`[]a-z]`"]),
        case("[:digit:]", "29:22: warning", &["`[[:digit:]]`"]),
        case("(?i)${NODE}", "29:23: warning", &["`[Nn]ode`"]),
        case("(?:${NODE})", "29:23: warning", &["`(a|b)`"]),
        case("node{1..4}", "29:26: warning", &["`{`", "`{2,4}`"]),
        case("^[9-0]", "29:23: warning", &["`[a-z0-9-]`"]),
        case("[[:word:]]", "29:22: warning", &["`[:alnum:]`"]),
        case("a$*", "29:24: warning", &["`*`"]),
        case(r"(.)\1", "29:25: warning", &["back-reference"]),
    ]);
}

#[test]
fn every_key_with_an_expression_is_checked() {
    let (updater, group) = ("- interval: 1s", "  - daemons: *aggs\n");
    let edits = [
        (updater, r"- { interval: 1s, producers: 'x\d' }".to_owned()),
        (updater, r"- { interval: 1s, producers: [ { regex: 'x\d' } ] }".to_owned()),
        (updater, r"- { interval: 1s, sets: 'x\d' }".to_owned()),
        (updater, r"- { interval: 1s, sets: [ { regex: 'x\d', field: schema } ] }".to_owned()),
        (group, format!("{group}    subscribe: [ {{ stream: s, regex: 'x\\d' }} ]\n")),
        (group, format!("{group}    subscribe: [ {{ message_tag: 'x\\d' }} ]\n")),
        (group, format!("{group}    subscribe: [ {{ message_channel: 'x\\d' }} ]\n")),
        (group, format!("{group}    prdcr_listen: [ {{ name: l, regex: 'x\\d' }} ]\n")),
        ("hosts: node-9", "hosts: node-9\n    log_level: { level: INFO, regex: 'x\\d' }".to_owned()),
        ("schema: meminfo", r"regex: 'x\d', decomposition: d.json".to_owned()),
        (STORE, r"container: c, producers: 'x\d' }".to_owned()),
    ];
    for (old, new) in edits {
        let found = diagnostics(old, &new);
        let points_at_backslash = |diagnostic: &Diagnostic| {
            diagnostic.excerpt.chars().nth(diagnostic.position.column - diagnostic.excerpt_column) == Some('\\')
        };
        assert!(found.iter().any(points_at_backslash), "{new}: {found:#?}");
        assert!(found.iter().all(|diagnostic| diagnostic.severity == DiagnosticLevel::Warning), "{new}: {found:#?}");
    }
}
