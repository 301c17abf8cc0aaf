//! Errors in etcd.yaml.

use maestro::config::parse::etcd_file;

use super::assert_cases;

#[test]
#[rustfmt::skip]
fn missing_and_conflicting_keys_are_errors() {
    let errors = |text: &str| {
        let (config, diagnostics) = etcd_file::read("etcd.yaml", text);
        assert_eq!(config, None, "{text}");
        diagnostics
    };
    assert_cases("etcd_file", &[
        (errors("cluster: a"), "1:1: error", &["`members`"]),
        (errors("members: []"), "1:10: error", &["`members`", "`- host: …`"]),
        (errors("members: [ { port: 1 } ]"), "1:12: error", &["`host`"]),
        (errors("members: [ { host: a }, { host: a } ]"), "1:25: error", &["a:2379"]),
        (errors("members: [ { host: a } ]\ncert: c"), "1:1: error", &["`cert`", "`key`"]),
        (errors("members: [ { host: a } ]\ncert: c\nkey: k"), "1:1: error", &["`ca`"]),
        (errors("members: [ { host: a } ]\ncluster: a\ncluster: b"), "3:1: error", &["`cluster`", "line 2"]),
    ]);
}
