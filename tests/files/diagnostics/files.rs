//! Tests files that are empty or are not a configuration.

use maestro::config::parse::{Diagnostic, DiagnosticLevel, decode};

use super::{assert_cases, diagnostics_of};

#[test]
fn non_configuration_text_is_reported_once() {
    let errors = |text: &str| -> Vec<Diagnostic> {
        diagnostics_of(text).into_iter().filter(|diagnostic| diagnostic.severity == DiagnosticLevel::Error).collect()
    };
    assert_cases(
        "files/no-configuration",
        &[
            (errors(""), "1:1: error", &["`daemons`"]),
            (errors("# nothing yet\n"), "2:1: error", &["`daemons`"]),
            (errors("---\n"), "2:1: error", &["`daemons`"]),
            (errors("hello"), "1:1: error", &["`key: value`"]),
            (errors("- a"), "1:1: error", &["`key: value`"]),
            (errors("aggregators: []"), "1:1: error", &["`daemons`"]),
            (errors("daemons: [ sampler ]"), "1:12: error", &["`key: value`"]),
            (errors("members: [ { host: a } ]"), "1:1: error", &["`daemons`"]),
        ],
    );
}

#[test]
fn sections_may_be_empty() {
    let daemons = "daemons:\n  - { names: a, hosts: b, endpoints: [ { names: c, ports: 1 } ] }\n";
    assert_eq!(diagnostics_of(daemons), []);
    for nothing in ["", " ~", " []", " {}"] {
        let sections =
            ["aggregators", "samplers", "plugins", "stores"].map(|name| format!("{name}:{nothing}\n")).concat();
        let printed = diagnostics_of(&format!("{daemons}{sections}"));
        if nothing == " {}" {
            // In the two list sections, `{}` is read as an entry that lacks its required keys.
            assert_eq!(printed.len(), 2, "{printed:?}");
        } else {
            assert_eq!(printed, [], "{nothing}");
        }
    }
}

#[test]
fn invalid_text_bytes_are_reported_with_position() {
    let error = |bytes: &[u8]| vec![*decode("f", bytes).unwrap_err()];
    assert_cases(
        "files/encoding",
        &[
            (error(b"daemons:\n  - names: knoten-\xfcber\n"), "2:19: error", &["UTF-8", "iconv"]),
            (error(b"\x7fELF\x02\x01\x01\0\0"), "1:8: error", &[]),
            (error(b"\xff\xfe\0\xd8a\0"), "1:1: error", &["UTF-16"]),
        ],
    );
    for text in [&b"\xc3\xa4\n"[..], b"\xff\xfe\xe4\0\n\0", b"\xfe\xff\0\xe4\0\n"] {
        assert_eq!(decode("f", text).unwrap(), "\u{e4}\n");
    }
}
