//! Checks that each YAML key produces the command that the table in `src/guide/yaml_keys.md` documents.

mod cases;
mod real_daemon;

use std::collections::{BTreeMap, BTreeSet};

pub(crate) use cases::CASES;
use maestro::desired::startup::StartupFiles;
use maestro::ldmsd::Numbering;

use crate::read;

/// Two samplers, an aggregator `a` that collects from them, and an aggregator `l` that listens for advertisements.
pub(crate) const CLUSTER: &str = "
daemons:
  - names: 's-[1-2]'
    hosts: 'h-[1-2]'
    endpoints:
      - { names: 's-ep-[1-2]', ports: 10001, maestro_comm: true }
      - { names: 's-two-[1-2]', ports: 10002, xprt: sock }
  - { names: a, hosts: b, endpoints: [{ names: a-ep, ports: 10101, maestro_comm: true }] }
  - { names: l, hosts: c, endpoints: [{ names: l-ep, ports: 10102, maestro_comm: true }] }
aggregators:
  - daemons: a
    peers: [{ endpoints: 's-ep-[1-2]', reconnect: 1s, type: active, updaters: [{ interval: 1s }] }]
    subscribe: [{ stream: jobs, regex: '.*' }]
  - daemons: l
    prdcr_listen: [{ name: ears, reconnect: 1s }]
samplers:
  - { daemons: 's-[1-2]', plugins: [mem], advertise: { to: l-ep, reconnect: 2s } }
plugins:
  mem: { plugin: meminfo, interval: 1s, config: [{ schema: meminfo }] }
  csv: { plugin: store_csv, config: [{ path: /store }] }
stores:
  - { name: keep, daemons: a, plugin: csv, container: box, schema: meminfo }
";

/// An edit of the cluster, and the command that the edit adds to a daemon's configuration.
///
/// `on_a_real_daemon` is the expected outcome of the command. The test in `real_daemon.rs` checks it on each LDMS
/// version, both over a connection and in a configuration file:
///
/// - `shown`: ldmsd accepts the command, and its status output changes.
/// - `taken`: ldmsd accepts the command, and its status output does not change.
/// - `refused`: ldmsd rejects the command, or maestro withholds it because it would harm the daemon. A transport that
///   was not built is rejected, such as rdma in the builds that were tested.
///
/// Exceptions for an LDMS branch follow, as in `shown; 4.4: taken`. Configuration files require LDMS 4.5 or later.
pub(crate) struct Case {
    /// The mapping and the key, as named in the guide's table.
    pub(crate) key: (&'static str, &'static str),
    edit: (&'static str, &'static str),
    daemon: &'static str,
    line: &'static str,
    on_a_real_daemon: &'static str,
}

impl Case {
    pub(crate) fn applied_to(&self, yaml: &str) -> String {
        yaml.replacen(self.edit.0, self.edit.1, 1)
    }
}

const fn case(
    key: (&'static str, &'static str),
    edit: (&'static str, &'static str),
    daemon: &'static str,
    line: &'static str,
    on_a_real_daemon: &'static str,
) -> Case {
    Case { key, edit, daemon, line, on_a_real_daemon }
}

fn lines(yaml: &str, daemon: &str) -> Vec<String> {
    lines_for(Numbering::V45, yaml, daemon)
}

fn lines_for(version: Numbering, yaml: &str, daemon: &str) -> Vec<String> {
    let files = StartupFiles::of(&std::sync::Arc::new(read("test.yaml", yaml))).for_version(version);
    let text = files.file(&daemon.into()).unwrap();
    text.lines().map(str::to_owned).collect()
}

/// Parses the guide's table into the comma-separated commands for each mapping and key.
pub(crate) fn table() -> BTreeMap<(&'static str, &'static str), &'static str> {
    let mut rows = BTreeMap::new();
    let mut mapping = "";
    for line in maestro::guide::YAML_KEYS.lines() {
        if let Some((_, what)) = line.strip_prefix("## ").and_then(|heading| heading.split_once(": ")) {
            mapping = what;
        }
        if let Some((key, rest)) = line.strip_prefix("| `").and_then(|row| row.split_once("` | ")) {
            let commands = rest.rsplit(" | ").next().unwrap();
            rows.insert((mapping, key), commands.trim_end_matches('|').trim());
        }
    }
    rows
}

#[test]
fn each_key_becomes_its_command() {
    let mut failures = Vec::new();
    for case @ Case { key, daemon, line, .. } in CASES {
        let edited = case.applied_to(CLUSTER);
        assert_ne!(edited, CLUSTER, "{key:?}");
        let is_new = !lines(CLUSTER, daemon).iter().any(|before| before == line);
        let after = lines(&edited, daemon);
        if !after.iter().any(|after| after == line) || !is_new {
            let verb = line.split(' ').next().unwrap();
            let same_verb: Vec<_> = after.iter().filter(|after| after.starts_with(verb)).collect();
            failures.push(format!("{key:?}: {line}\nnew: {is_new}, there is {same_verb:#?}"));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// Whether a line has the verb and the attributes of one of the commands, such as `prdcr_add name=`. `KEY` is any verb.
fn is_one_of(line: &str, commands: &str) -> bool {
    let words: Vec<&str> = line.split(' ').collect();
    commands.split('`').skip(1).step_by(2).any(|command| {
        let mut documented = command.split(' ');
        documented.next().is_some_and(|verb| verb == words[0] || verb == "KEY")
            && documented.filter(|word| word.ends_with('=')).all(|attribute| line.contains(&format!(" {attribute}")))
    })
}

#[test]
fn table_names_the_command_of_each_key() {
    let table = table();
    let mut with_command: BTreeSet<_> = table.iter().filter(|(_, commands)| !commands.is_empty()).collect();
    let mut failures = Vec::new();
    for Case { key, line, .. } in CASES {
        let commands = table.get(key).unwrap_or_else(|| panic!("the table lacks {key:?}"));
        if !is_one_of(line, commands) {
            failures.push(format!("{key:?} is said to become {commands}, and becomes {line}"));
        }
        with_command.remove(&(key, commands));
    }
    assert!(failures.is_empty(), "{failures:#?}");
    assert!(with_command.is_empty(), "no case shows {with_command:?}");
}
