//! Checks that each YAML key produces the command that the table in `src/guide/yaml_keys.md` documents.

mod cases;
mod real_daemon;

use std::collections::{BTreeMap, BTreeSet};

pub(crate) use cases::CASES;
use maestro::desired::startup::StartupFiles;

use crate::read;

/// Two samplers below an aggregator `a`; the aggregator `l` listens for those that advertise themselves.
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

/// An edit of the cluster, and the command that a daemon has then, and had not before.
///
/// The fate of the command on a real daemon is checked by `each_command_does_on_a_real_daemon_what_its_case_says`
/// (in `real_daemon.rs`) on each LDMS version, both sent and as a file:
///
/// - `shown`: it carries it out, and what it says of itself is another than without it.
/// - `taken`: it carries it out, and does not tell of it.
/// - `refused`: it refuses it, or maestro does not send it because the daemon would not bear it. A transport that has not
///   been built, such as rdma where this was tried, is refused.
///
/// The exceptions of a line of development follow by its name. A file holds what 4.5 and later understand.
pub(crate) struct Case {
    /// The mapping with the key, as the table calls it.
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
    let files = StartupFiles::of(&std::sync::Arc::new(read("test.yaml", yaml))).unwrap();
    let text = files.file(&daemon.into()).unwrap();
    text.lines().map(str::to_owned).collect()
}

/// The commands that the table gives for each key, by mapping and key. Those of a key are separated by commas.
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
    let mut wrong = Vec::new();
    for case @ Case { key, daemon, line, .. } in CASES {
        let edited = case.applied_to(CLUSTER);
        assert_ne!(edited, CLUSTER, "{key:?}");
        let is_new = !lines(CLUSTER, daemon).iter().any(|before| before == line);
        let after = lines(&edited, daemon);
        if !after.iter().any(|after| after == line) || !is_new {
            let verb = line.split(' ').next().unwrap();
            let alike: Vec<_> = after.iter().filter(|after| after.starts_with(verb)).collect();
            wrong.push(format!("{key:?}: {line}\nnew: {is_new}, there is {alike:#?}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Whether a line has the verb and the attributes of one of the commands, such as `prdcr_add name=`. `KEY` is any verb.
fn is_one_of(line: &str, commands: &str) -> bool {
    let words: Vec<&str> = line.split(' ').collect();
    commands.split('`').skip(1).step_by(2).any(|command| {
        let mut promised = command.split(' ');
        promised.next().is_some_and(|verb| verb == words[0] || verb == "KEY")
            && promised.filter(|word| word.ends_with('=')).all(|attribute| line.contains(&format!(" {attribute}")))
    })
}

#[test]
fn table_names_the_command_of_each_key() {
    let table = table();
    let mut with_command: BTreeSet<_> = table.iter().filter(|(_, commands)| !commands.is_empty()).collect();
    let mut wrong = Vec::new();
    for Case { key, line, .. } in CASES {
        let commands = table.get(key).unwrap_or_else(|| panic!("the table lacks {key:?}"));
        if !is_one_of(line, commands) {
            wrong.push(format!("{key:?} is said to become {commands}, and becomes {line}"));
        }
        with_command.remove(&(key, commands));
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    assert!(with_command.is_empty(), "no case shows {with_command:?}");
}
