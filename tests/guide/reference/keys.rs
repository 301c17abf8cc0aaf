//! The types, defaults and required keys in `yaml_keys.md` and `etcd_yaml.md` are those of the parsers.
//!
//! `src/config/parse/documented_keys.rs` checks that the pages list every key.

use std::sync::Arc;

use maestro::config::parse::{etcd_file, read_cluster};
use serde_yaml::{Mapping, Value};

use super::page::{code_block, code_spans, tables};

/// The daemons that the cases below refer to. Each endpoint has the name of its daemon.
const DAEMONS: &str = "daemons: [
  { names: s, hosts: s, endpoints: [{ names: s, ports: 1 }] },
  { names: a, hosts: a, endpoints: [{ names: a, ports: 1 }] } ]\n";

/// Returns a file template for a kind of mapping, with `HERE` as the mapping's placeholder, and valid contents for the
/// mapping. The contents are minimal, except that they cover each conditionally required key and each key that refers
/// to a name.
fn case(mapping: &str) -> (String, &'static [&'static str]) {
    let with_daemons = |rest: &str| format!("{DAEMONS}{rest}");
    let group = |keys: &str| with_daemons(&format!("aggregators: [{{ daemons: a, {keys} }}]"));
    let updater = |keys: &str| group(&format!("peers: [{{ daemons: s, updaters: [{{ interval: 1s, {keys} }}] }}]"));
    let daemon = |keys: &str| format!("daemons: [{{ names: s, hosts: s, {keys} }}]");
    match mapping {
        "an LDMS configuration" => ("HERE".into(), &["daemons: []"]),
        "a daemon entry" => ("daemons: [HERE]".into(), &["names: s, hosts: s, endpoints: [{ ports: 1 }]"]),
        "an option" => (daemon("endpoints: [{ ports: 1 }], metric_sets_default_authz: HERE"), &["uid: 0"]),
        "an endpoint entry" => (daemon("endpoints: [HERE]"), &["ports: 1", "ports: 1, names: e, hosts: h"]),
        "an authentication domain" => {
            (daemon("endpoints: [{ ports: 1, auth: HERE }]"), &["name: munge", "plugin: munge"])
        }
        "an aggregators entry" => (with_daemons("aggregators: [HERE]"), &["daemons: a"]),
        "a peers entry" => (group("prdcr_listen: [{ name: l }], peers: [HERE]"), &["daemons: s", "endpoints: s"]),
        "an updater" => (group("peers: [{ daemons: s, updaters: [HERE] }]"), &["interval: 10s"]),
        "a regular expression" => (updater("producers: [HERE]"), &["regex: s"]),
        "an entry of `sets`" => (updater("sets: [HERE]"), &["regex: s"]),
        "a subscription" => {
            (group("subscribe: [HERE]"), &["stream: s", "message_tag: t", "msg_tag: t", "message_channel: t"])
        }
        "a prdcr_listen entry" => (
            group("prdcr_listen: [HERE]"),
            &["", "names: s", "type: active, reconnect: 1s, advertiser_xprt: sock, advertiser_port: 1"],
        ),
        "a samplers entry" => (with_daemons("samplers: [HERE]"), &["daemons: s"]),
        "an advertise entry" => {
            (with_daemons("samplers: [{ daemons: s, advertise: [HERE] }]"), &["hosts: a, port: 1", "to: a, names: s"])
        }
        "a plugin" => (with_daemons("plugins: [HERE]"), &["name: meminfo, interval: 10s", "plugin: meminfo, name: m"]),
        "a store" => (
            group("peers: []") + "\nstores: [HERE]",
            &[
                "name: n, daemons: a, plugin: { name: store_csv }, schema: s",
                "name: n, daemons: a, plugin: { name: store_csv }, regex: s, decomposition: d",
            ],
        ),
        "an etcd configuration" => (
            "HERE".into(),
            &["members: [{ host: a }]", "members: [{ host: a }], ca: a, cert: c, key: k, user: u, password: p"],
        ),
        "a member" => ("members: [HERE]".into(), &["host: a"]),
        _ => panic!("add a case for {mapping}"),
    }
}

/// A valid and an invalid value of a type. A type that refers to names has no value that is valid everywhere.
fn examples(kind: &str) -> (Option<&'static str>, &'static str) {
    match kind {
        "string" => (Some("example"), "[[x]]"),
        "boolean" => (Some("true"), "example"),
        "integer" | "number" => (Some("2"), "example"),
        "port" => (Some("411"), "65536"),
        "duration" => (Some("2s"), "example"),
        "size" => (Some("1.5G"), "example"),
        "permissions" => (Some("rw-r--r--"), "example"),
        "regex" => (Some("'^a|b$'"), "'('"),
        "authentication" => (Some("munge"), "[[x]]"),
        "list" => (Some("[]"), "[[x]]"),
        "mapping" => (Some("{}"), "[[x]]"),
        "hostlist" => (None, "'n[1-'"),
        "plugin" => (None, "undefined"),
        _ => panic!("add examples for the type `{kind}`"),
    }
}

/// A documented key, with the template and contents used to test it.
struct Key {
    mapping: String,
    name: String,
    kind: String,
    default: String,
    is_alias: bool,
    is_for_etcd: bool,
    template: String,
    contents: Vec<Mapping>,
}

impl Key {
    fn all() -> Vec<Key> {
        let mut keys = Vec::new();
        for page in ["yaml_keys.md", "etcd_yaml.md"] {
            for table in tables(page).into_iter().filter(|table| table.columns[0] == "Key") {
                let mapping = table.heading.split_once(": ").unwrap().1;
                let (template, contents) = case(mapping);
                let parse = |keys: &&str| serde_yaml::from_str(&format!("{{ {keys} }}")).unwrap();
                keys.extend(table.rows.iter().filter(|row| row[0] != "`*`").map(|row| Key {
                    mapping: mapping.to_owned(),
                    name: row[0].trim_matches('`').to_owned(),
                    kind: row[1].clone(),
                    default: row[2].clone(),
                    is_alias: row.iter().any(|cell| cell.starts_with("Alias of")),
                    is_for_etcd: page == "etcd_yaml.md",
                    template: template.clone(),
                    contents: contents.iter().map(parse).collect(),
                }));
            }
        }
        assert!(keys.len() > 100, "only {} keys were found", keys.len());
        keys
    }

    /// Renders the template with `contents` and with this key set to `value`, or omitted if `value` is `None`.
    fn file(&self, contents: &Mapping, value: Option<&str>) -> String {
        let mut contents = contents.clone();
        contents.remove(&self.name);
        if let Some(value) = value {
            contents.insert(self.name.as_str().into(), serde_yaml::from_str::<Value>(value).unwrap());
        }
        self.template.replace("HERE", &serde_json::to_string(&contents).unwrap())
    }

    fn is_valid(&self, file: &str) -> bool {
        if self.is_for_etcd { etcd_file::read("f", file).0.is_some() } else { read_cluster("f", file).0.is_some() }
    }
}

#[test]
fn exactly_the_required_keys_cannot_be_omitted() {
    for key in Key::all().iter().filter(|key| !key.is_alias) {
        let Key { mapping, name, default, contents, .. } = key;
        for contents in contents {
            let file = key.template.replace("HERE", &serde_json::to_string(contents).unwrap());
            assert!(key.is_valid(&file), "the case for {mapping} is not valid: {file}");
        }
        let failures = contents.iter().filter(|contents| !key.is_valid(&key.file(contents, None))).count();
        let matches_page = match default.as_str() {
            "Required" => failures == contents.len(),
            conditional if conditional.starts_with("Required ") => failures > 0,
            other => failures == 0 && !other.is_empty(),
        };
        assert!(
            matches_page,
            "`{name}` of {mapping}: the page says {default:?}, but {failures} files fail without the key"
        );
    }
}

#[test]
fn each_key_has_the_documented_type() {
    for key in Key::all() {
        let place = format!("`{}` of {}", key.name, key.mapping);
        let (kind, is_checked) = key.kind.strip_suffix(" (unchecked)").map_or((&*key.kind, true), |kind| (kind, false));
        let (valid, invalid): (Vec<Option<&str>>, Vec<&str>) = if kind.starts_with('`') {
            (code_spans(kind).into_iter().map(Some).collect(), vec!["example"])
        } else {
            kind.split(" or ").map(examples).unzip()
        };
        if valid == [None] {
            assert!(key.contents.iter().any(|contents| contents.contains_key(&key.name)), "add {place} to its case");
        }
        // `members` is the only list that must not be empty.
        let valid: Vec<&str> = valid.into_iter().flatten().filter(|_| key.name != "members").collect();
        let invalid = invalid.last().unwrap();
        // In the other files, the key may conflict with another key or be overridden by it.
        let agrees = key.contents.iter().any(|contents| {
            let accepts = |value: &str| key.is_valid(&key.file(contents, Some(value)));
            valid.iter().all(|value| accepts(value)) && accepts(invalid) != is_checked
        });
        assert!(agrees, "{place} is not of the type {}: tried {valid:?} and the invalid {invalid}", key.kind);
    }
}

#[test]
fn explicit_default_equals_omitted_key() {
    let mut count = 0;
    for key in Key::all() {
        // Other defaults are descriptions, or are chosen by ldmsd.
        let [default] = code_spans(&key.default)[..] else { continue };
        if key.default == format!("`{default}`") {
            let cluster = |value| {
                let file = key.file(&key.contents[0], value);
                Arc::new(read_cluster("f", &file).0.unwrap_or_else(|| panic!("not valid: {file}")))
                    .resolved_for_daemons()
            };
            let quoted = format!("'{default}'");
            assert!(cluster(Some(&quoted)) == cluster(None), "`{}` of {}: {default}", key.name, key.mapping);
            count += 1;
        }
    }
    assert!(count > 10, "only {count} defaults were checked");
}

#[test]
fn example_of_etcd_yaml_is_valid() {
    let (config, diagnostics) = etcd_file::read("etcd.yaml", &code_block("etcd_yaml.md", "etcd.yaml", "yaml"));
    assert!(config.is_some() && diagnostics.is_empty(), "{diagnostics:?}");
}
