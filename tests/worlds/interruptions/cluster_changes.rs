//! Sweeps the edits of a cluster's file, and the moves of its producers.

use std::collections::BTreeSet;

use maestro::config::model::Cluster;
use maestro::simulation::daemon::LdmsVersion;

use super::sweep::{Subject, plugins_and_policies, sweep};
use crate::harness::clusters::{edited, read};
use crate::harness::drift_check::{InspectedDaemon, wrong_unreported_attributes};
use crate::harness::faults::without;
use crate::harness::final_checks::REST_US;
use crate::harness::judgement::Judgement;
use crate::harness::scenarios::name;
use crate::harness::variants::Variant;
use crate::harness::world::{SECOND_US, World};

/// The interval is long enough for temporary updaters.
const SITE: &str = r#"
daemons:
  - { names: "node-[1-3]", hosts: "h-[1-3]", endpoints: [ { ports: 411, maestro_comm: true } ] }
  - { names: "agg-[1-2]", hosts: "a-[1-2]", endpoints: [ { ports: 411, maestro_comm: true } ] }
  - { names: top, hosts: top, endpoints: [ { ports: 411, maestro_comm: true } ] }
aggregators:
  - { daemons: "agg-[1-2]", peers: [ { daemons: "node-[1-3]", reconnect: 1s, updaters: [ { interval: 3s, offset: 300ms } ] } ] }
  - { daemons: top, peers: [ { daemons: "agg-[1-2]", reconnect: 2s, updaters: [ { interval: 3s, offset: 600ms } ] } ] }
samplers:
  - { daemons: node-1, plugins: [ meminfo, load ] }
  - { daemons: "node-[2-3]", plugins: [ meminfo ] }
plugins:
  meminfo: { interval: 3s }
  load: { plugin: loadavg, interval: 3s, config: [ { schema: load } ] }
  vmstat: { interval: 3s }
  store: { plugin: store_csv, config: [ { path: /data } ] }
stores:
  memory: { daemons: top, plugin: store, container: all, schema: meminfo }
"#;

type Edit = (&'static str, &'static str);

const FIRST_UPDATER: &str = "{ interval: 3s, offset: 300ms }";
const LAST_UPDATER: &str = "{ interval: 3s, offset: 600ms }";
const POLICY: &str = "container: all, schema: meminfo }\n";
/// The samplers advertise themselves, and the updater has one expression for two of them and one for the third.
const WITH_EXPRESSIONS: [Edit; 3] = [
    (
        r#"peers: [ { daemons: "node-[1-3]", reconnect: 1s, updaters: [ { interval: 3s, offset: 300ms } ] } ]"#,
        "prdcr_listen: [ { name: nodes, updaters: [ { interval: 3s, offset: 300ms, producers: [ { regex: 'h-[12]' }, \
         { regex: h-3 } ] } ] } ]",
    ),
    ("[ meminfo, load ]", "[ meminfo, load ], advertise: [ { hosts: 'a-[1-2]', port: 411, reconnect: 1s } ]"),
    ("[ meminfo ]", "[ meminfo ], advertise: [ { hosts: 'a-[1-2]', port: 411, reconnect: 1s } ]"),
];

#[derive(Clone, Copy)]
enum Trigger {
    FirstStart,
    Apply(Edit),
    /// The file has the edit at first, and then loses it.
    Undo(Edit),
    Add(&'static str),
    Remove(&'static str),
    Drain(&'static str),
    Undrain(&'static str),
    Crash(&'static str),
    Restart(&'static str),
}

const SECOND_UPDATER: Edit = (
    LAST_UPDATER,
    "{ interval: 3s, offset: 600ms, sets: [ { regex: mem } ] }, { interval: 3s, offset: 700ms, sets: [ { regex: load } ] }",
);
const SECOND_POLICY: Edit = (
    POLICY,
    "container: all, schema: meminfo }\n  loads: { daemons: top, plugin: store, container: all, schema: load }\n",
);
const ONE_AGGREGATOR: Edit = ("-[1-2]", "-1");
const THIRD_PLUGIN: Edit = ("[ meminfo, load ]", "[ meminfo, load, vmstat ]");

const TRIGGERS: [(&str, Trigger); 30] = [
    ("first start", Trigger::FirstStart),
    ("new node", Trigger::Add("node-3")),
    ("removed node", Trigger::Remove("node-3")),
    ("new aggregator", Trigger::Undo(ONE_AGGREGATOR)),
    ("removed aggregator", Trigger::Apply(ONE_AGGREGATOR)),
    ("drain", Trigger::Drain("agg-1")),
    ("return", Trigger::Undrain("agg-1")),
    ("failover", Trigger::Crash("agg-1")),
    ("restart of a node", Trigger::Restart("node-1")),
    ("restart of the store", Trigger::Restart("top")),
    ("reconnect of producers", Trigger::Apply(("reconnect: 2s", "reconnect: 3s"))),
    ("perm of producers", Trigger::Apply(("reconnect: 2s", "reconnect: 2s, perm: '0750'"))),
    ("offset of an updater", Trigger::Apply((FIRST_UPDATER, "{ interval: 3s, offset: 400ms }"))),
    ("perm of an updater", Trigger::Apply((LAST_UPDATER, "{ interval: 3s, offset: 600ms, perm: '0750' }"))),
    (
        "sets of an updater",
        Trigger::Apply((FIRST_UPDATER, "{ interval: 3s, offset: 300ms, sets: [ { regex: mem }, { regex: load } ] }")),
    ),
    ("new updater", Trigger::Apply(SECOND_UPDATER)),
    ("removed updater", Trigger::Undo(SECOND_UPDATER)),
    ("new policy", Trigger::Apply(SECOND_POLICY)),
    ("removed policy", Trigger::Undo(SECOND_POLICY)),
    ("container of a policy", Trigger::Apply(("container: all", "container: other"))),
    (
        "producers of a policy",
        Trigger::Apply(("schema: meminfo }", "schema: meminfo, producers: [ { regex: agg-1 }, { regex: agg-2 } ] }")),
    ),
    ("path of a store", Trigger::Apply(("/data", "/other"))),
    ("library of a store", Trigger::Apply(("plugin: store_csv", "plugin: store_sos"))),
    ("new plugin", Trigger::Apply(THIRD_PLUGIN)),
    ("removed plugin", Trigger::Undo(THIRD_PLUGIN)),
    (
        "offset of a plugin",
        Trigger::Apply(("plugin: loadavg, interval: 3s", "plugin: loadavg, interval: 3s, offset: 100ms")),
    ),
    ("config of a plugin", Trigger::Apply(("schema: load }", "schema: other }"))),
    ("library of a plugin", Trigger::Apply(("plugin: loadavg", "plugin: procstat"))),
    (
        "subscription",
        Trigger::Apply(("{ daemons: top, peers", "{ daemons: top, subscribe: [ { stream: app } ], peers")),
    ),
    ("environment", Trigger::Apply(("hosts: top,", "hosts: top, environment: { A: '1', B: '2' },"))),
];

/// The changes that concern an updater with two expressions for advertised producers.
const TRIGGERS_WITH_EXPRESSIONS: [(&str, Trigger); 3] = [
    ("start with two expressions", Trigger::FirstStart),
    ("replacement with two expressions", Trigger::Apply(("offset: 300ms", "offset: 400ms"))),
    ("new expression", Trigger::Undo((", { regex: h-3 }", ""))),
];

struct ClusterChange {
    label: &'static str,
    trigger: Trigger,
    yaml: String,
    version: LdmsVersion,
    variant: Variant,
    standby: bool,
}

impl ClusterChange {
    fn with(&self, edit: Edit) -> Cluster {
        read(&edited(&self.yaml, &[edit]))
    }

    fn without(&self, daemon: &str) -> Cluster {
        let mut cluster = self.variant.rewrite(read(&self.yaml));
        without(&mut cluster, &name(daemon));
        cluster
    }
}

impl Subject for ClusterChange {
    fn name(&self) -> String {
        let standby = if self.standby { " with standbys" } else { "" };
        format!("{}{standby} on {:?} as {:?}", self.label, self.version, self.variant)
    }

    fn prepare(&self) -> World {
        let mut world = World::in_variant(1, self.version, self.variant, read(&self.yaml));
        world.settings.standby = self.standby;
        match self.trigger {
            Trigger::FirstStart => return world,
            Trigger::Undo(edit) => world.configure(self.with(edit)),
            Trigger::Add(daemon) => world.configure(self.without(daemon)),
            Trigger::Undrain(daemon) => world.drain(&name(daemon)),
            _ => {}
        }
        world.start_maestro();
        world.run_for(25 * SECOND_US);
        world
    }

    fn begin(&self, world: &mut World) {
        match self.trigger {
            Trigger::FirstStart => world.start_maestro(),
            Trigger::Apply(edit) => world.configure(self.with(edit)),
            Trigger::Undo(_) | Trigger::Add(_) => world.configure(read(&self.yaml)),
            Trigger::Remove(daemon) => world.configure(self.without(daemon)),
            Trigger::Drain(daemon) => world.drain(&name(daemon)),
            Trigger::Undrain(daemon) => world.undrain(&name(daemon)),
            Trigger::Crash(daemon) => world.kill(&name(daemon)),
            Trigger::Restart(daemon) => {
                world.kill(&name(daemon));
                world.restart(&name(daemon));
            }
        }
    }

    fn settle(&self, world: &mut World) -> BTreeSet<String> {
        world.recover(REST_US);
        let (mut state, site) = (plugins_and_policies(world), world.site());
        for daemon in site.cluster.daemons.keys() {
            let config = world.wanted(&site, daemon);
            let wrong = wrong_unreported_attributes(&config, &mut InspectedDaemon { world, daemon });
            state.extend(wrong.into_iter().map(|(object, what)| format!("{daemon}: {object} {what}")));
        }
        state
    }

    fn judge(&self, world: &mut World) -> Judgement {
        world.fail_over_in_each_group();
        world.judge()
    }
}

/// Returns the changes in each version. Outside the long run, each has one version, and `peers` and advertisers alternate.
fn changes(triggers: &[(&'static str, Trigger)], yaml: &str, standby: bool) -> Vec<ClusterChange> {
    let mut changes = Vec::new();
    for (index, &(label, trigger)) in triggers.iter().enumerate() {
        let (variant, versions) = match Variant::forced() {
            Some(variant) => (variant, LdmsVersion::ALL.to_vec()),
            None => (Variant::ALL[index % 2], vec![LdmsVersion::ALL[index % 3]]),
        };
        let change = |version| ClusterChange { label, trigger, yaml: yaml.to_owned(), version, variant, standby };
        changes.extend(versions.into_iter().map(change));
    }
    changes
}

#[test]
fn edits_and_moves_finish_after_any_interruption() {
    sweep(&changes(&TRIGGERS, SITE, false), 23);
}

#[test]
fn moves_with_standbys_finish_after_any_interruption() {
    let is_move = |(_, trigger): &(_, Trigger)| matches!(trigger, Trigger::Drain(_) | Trigger::Crash(_));
    sweep(&changes(&Vec::from_iter(TRIGGERS.into_iter().filter(is_move)), SITE, true), 13);
}

#[test]
fn updaters_for_advertisers_get_all_expressions_after_any_interruption() {
    sweep(&changes(&TRIGGERS_WITH_EXPRESSIONS, &edited(SITE, &WITH_EXPRESSIONS), false), 11);
}
