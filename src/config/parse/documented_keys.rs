//! Tests that the key tables of the guide list exactly the keys that the parsers read, and generates the rows of
//! declared keys.
//!
//! `GOLDEN=write cargo test --lib documented_keys` updates `src/guide/yaml_keys.md`.

use std::collections::BTreeSet;

use super::{etcd_file, read_cluster_with};
use crate::config::model::{
    Advertiser, AdvertiserTarget, Daemon, Endpoint, Plugin, Producer, ProducerListener, SetMatch, StoragePolicy,
    Subscription, Updater,
};
use crate::config::yaml::fields::QUERIED_KEYS;
use crate::config::yaml::record::{Key, Record};
use crate::ldmsd::{Attribute, Verb};

/// Mappings that do not occur in the reference cases.
const OTHERS: &str = "
daemons:
  - { names: s, hosts: h, metric_sets_default_authz: { perm: 0600 }, endpoints: [{ names: s-ep, ports: 1, auth: { name: none } }] }
  - { names: a, hosts: b, endpoints: [{ names: a-ep, ports: 2, quota: 1M }] }
aggregators:
  - daemons: a
    prdcr_listen: [{ name: l, auth: { name: none } }]
    peers:
      - { endpoints: s-ep, reconnect: 1s, type: active, updaters: [{ interval: 1s, producers: [{ regex: x }] }] }
samplers:
  - { daemons: s, plugins: [m], advertise: { hosts: b, port: 2, reconnect: 1s } }
plugins: { m: { plugin: meminfo, interval: 1s } }
";

/// Returns the keys that the YAML readers query, each with its mapping.
fn read_keys() -> BTreeSet<(String, String)> {
    QUERIED_KEYS.take();
    let folder = format!("{}/tests/fixtures/python-maestro", env!("CARGO_MANIFEST_DIR"));
    for case in std::fs::read_dir(folder).unwrap() {
        if let Ok(text) = std::fs::read_to_string(case.unwrap().path().join("input.yaml")) {
            let _clusters_are_tested_elsewhere = read_cluster_with("test.yaml", &text, &|_| true);
        }
    }
    let (others, diagnostics) = read_cluster_with("test.yaml", OTHERS, &|_| true);
    assert!(others.is_some(), "{diagnostics:?}");
    QUERIED_KEYS.take().into_iter().map(|(mapping, key)| (mapping.to_owned(), key.to_owned())).collect()
}

/// Returns `yaml_keys.md` with the rows that the declarations produce.
fn page() -> String {
    DECLARED.iter().fold(crate::guide::YAML_KEYS.to_owned(), |page, (what, keys)| with_rows(&page, what, keys))
}

/// Asserts that the tables of a page list exactly these keys. `*` stands for keys that the parser does not know by
/// name.
fn assert_lists(page: &str, read: &BTreeSet<(String, String)>) {
    let mut mapping = "";
    let mut listed = BTreeSet::new();
    for line in page.lines() {
        if let Some((_, what)) = line.strip_prefix("##").and_then(|heading| heading.split_once(": ")) {
            mapping = what;
        } else if let Some((key, _)) = line.strip_prefix("| `").and_then(|row| row.split_once("` |")) {
            listed.insert((mapping.to_owned(), key.to_owned()));
        }
    }
    listed.retain(|(_, key)| key != "*");
    let (missing, extra): (Vec<_>, Vec<_>) = (read.difference(&listed).collect(), listed.difference(read).collect());
    assert!(missing.is_empty() && extra.is_empty(), "not on the page: {missing:?}\nnot read by the parser: {extra:?}");
}

#[test]
fn key_table_is_complete() {
    let read = read_keys();
    assert!(read.len() > 80, "{read:?}");
    assert_lists(&page(), &read);
}

#[test]
fn sections_have_the_keys_that_are_read() {
    let read = read_keys();
    for section in crate::config::yaml::nesting::SECTIONS {
        let keys: BTreeSet<&str> =
            read.iter().filter(|(what, _)| what == section.what).map(|(_, key)| &**key).collect();
        assert_eq!(keys, section.keys.split(' ').collect(), "{}", section.what);
    }
}

#[test]
fn etcd_key_table_is_complete() {
    QUERIED_KEYS.take();
    let (config, diagnostics) = etcd_file::read("etcd.yaml", "members: [{ host: a }]");
    assert!(config.is_some(), "{diagnostics:?}");
    let read = QUERIED_KEYS.take().into_iter().map(|(mapping, key)| (mapping.to_owned(), key.to_owned())).collect();
    assert_lists(include_str!("../../guide/etcd_yaml.md"), &read);
}

/// Returns the table row for one spelling of a declared key. [`crate::config::yaml::record`] gives the format of the
/// doc comment.
fn row(key: &Key, word: &str) -> String {
    let (description, facts) =
        key.description.trim().rsplit_once(" Type: ").unwrap_or_else(|| panic!("`{word}` has no `Type:`"));
    let facts = facts.trim_end_matches('.');
    let (facts, version) = facts.split_once(". Requires LDMS ").unwrap_or((facts, ""));
    let (kind, default) = facts.split_once(". ").unwrap_or((facts, ""));
    let (default, description) = if word == key.words[0] {
        (default.trim_start_matches("Default: "), description.to_owned())
    } else {
        ("", format!("Alias of `{}`.", key.words[0]))
    };
    let commands: Vec<String> = key.commands.iter().map(|command| format!("`{command}`")).collect();
    let row = format!("| `{word}` | {kind} | {default} | {version} | {description} | {} |", commands.join(", "));
    row.replace("  |", " |")
}

/// Replaces the rows of declared keys in the table of a mapping. The row of a new key goes at the end of the table.
fn with_rows(page: &str, what: &str, keys: &[Key]) -> String {
    let mut lines: Vec<String> = page.lines().map(str::to_owned).collect();
    let heading =
        lines.iter().position(|line| line.starts_with("## ") && line.ends_with(&format!(": {what}"))).unwrap();
    let start = heading + lines[heading..].iter().position(|line| line.starts_with('|')).unwrap();
    for key in keys {
        for word in key.words {
            let end = start + lines[start..].iter().take_while(|line| line.starts_with('|')).count();
            match lines[start..end].iter().position(|line| line.starts_with(&format!("| `{word}` |"))) {
                Some(old) => lines[start + old] = row(key, word),
                None => lines.insert(end, row(key, word)),
            }
        }
    }
    lines.join("\n") + "\n"
}

/// The mappings with declared keys.
const DECLARED: [(&str, &[Key]); 11] = [
    (Daemon::WHAT, Daemon::KEYS),
    (Endpoint::WHAT, Endpoint::KEYS),
    (Producer::WHAT, Producer::KEYS),
    (Updater::WHAT, Updater::KEYS),
    (SetMatch::WHAT, SetMatch::KEYS),
    (Subscription::WHAT, Subscription::KEYS),
    (ProducerListener::WHAT, ProducerListener::KEYS),
    (Advertiser::WHAT, Advertiser::KEYS),
    (AdvertiserTarget::WHAT, AdvertiserTarget::KEYS),
    (Plugin::WHAT, Plugin::KEYS),
    (StoragePolicy::WHAT, StoragePolicy::KEYS),
];

/// Returns the declared commands with a verb or an attribute that maestro does not know.
fn unknown_commands() -> Vec<String> {
    let keys = DECLARED.iter().flat_map(|(what, keys)| keys.iter().map(move |key| (what, key)));
    let unknown = keys.flat_map(|(what, Key { words, commands, .. })| {
        let is_known = |command: &&&str| {
            let mut parts = command.split_whitespace();
            let mut attributes = parts.clone().skip(1).filter_map(|part| part.strip_suffix('='));
            parts.next().and_then(Verb::from_word).is_some()
                && attributes.all(|attribute| Attribute::from_word(attribute).is_some())
        };
        let unknown = commands.iter().filter(move |command| !is_known(command));
        unknown.map(move |command| format!("`{command}` of `{}` of {what}", words[0]))
    });
    unknown.collect()
}

#[test]
fn key_table_matches_the_declarations() {
    let help = "correct the declaration, or add what ldmsd has to src/ldmsd/attribute.rs";
    assert_eq!(unknown_commands(), [""; 0], "{help}");
    crate::simulation::testbed::golden::compare_file("src/guide/yaml_keys.md", &page());
}
