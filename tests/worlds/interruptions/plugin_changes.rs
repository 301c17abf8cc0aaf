//! Sweeps the loading, reloading and removal of plugins. The long run tries every plugin that has been measured, and so
//! every property in maestro's table that a simulated daemon can have.

use std::collections::BTreeSet;
use std::path::Path;

use maestro::ldmsd::{Attribute, Verb};
use maestro::report::catalog::daemon_settings::PluginNeedsRestart;
use maestro::simulation::daemon::LdmsVersion;
use maestro::simulation::plugin_facts::{PluginFacts, Trial, TrialResult};

use super::sweep::{Subject, plugins_and_policies, sweep};
use crate::harness::clusters::read;
use crate::harness::judgement::Judgement;
use crate::harness::scenarios::name;
use crate::harness::variants::Variant;
use crate::harness::world::{Interruption, SECOND_US, World};

/// The plugins of CI. Each has a hazard of its own.
const HAZARDOUS: [(&str, LdmsVersion); 10] = [
    ("blob_stream_writer", LdmsVersion::V45),
    ("darshan_stream_store", LdmsVersion::V44),
    ("hello_ldms_msg", LdmsVersion::V45),
    ("papi_sampler", LdmsVersion::V44),
    ("store_app", LdmsVersion::V45),
    ("store_avro_kafka", LdmsVersion::Main),
    ("store_flatfile", LdmsVersion::V44),
    ("store_kafka", LdmsVersion::V45),
    ("store_sos", LdmsVersion::V44),
    ("stream_csv_store", LdmsVersion::V45),
];

/// Returns a cluster of one sampler and one aggregator. `plugins` are lines of that section, which `node` runs.
pub(super) fn site(plugins: &[String], store: Option<&str>) -> String {
    let names: String = plugins.iter().map(|line| format!(", {}", line.split(':').next().unwrap())).collect();
    let lines: String = plugins.iter().map(|line| format!("\n  {line}")).collect();
    let store = store.map_or_default(|store| {
        let rows = if store.contains("kafka") { ", decomposition: /rows.json" } else { "" };
        format!("  store: {store}\nstores: {{ rows: {{ daemons: agg, plugin: store, container: c, schema: meminfo{rows} }} }}")
    });
    format!(
        "
daemons:
  - {{ names: node, hosts: h, endpoints: [ {{ ports: 411, maestro_comm: true }} ] }}
  - {{ names: agg, hosts: a, endpoints: [ {{ ports: 411, maestro_comm: true }} ] }}
aggregators: [ {{ daemons: agg, peers: [ {{ daemons: node, reconnect: 1s, updaters: [ {{ interval: 2s }} ] }} ] }} ]
samplers: [ {{ daemons: node, plugins: [ base{names} ] }} ]
plugins:
  base: {{ plugin: meminfo, interval: 2s }}{lines}
{store}
"
    )
}

/// Returns [`site`] with a plugin. Each `number` gives other options.
pub(super) fn site_with(facts: &PluginFacts, number: u32) -> String {
    let (library, options) = (&facts.library, facts.options_with(number, Path::new(&format!("/data-{number}"))));
    if facts.takes_policies() {
        return site(&[], Some(&format!("{{ plugin: {library}, config: '{options} number={number}' }}")));
    }
    let interval = if options.contains("instance=") { "interval: 2s," } else { "" };
    let number = if options.contains('/') { String::new() } else { format!(" number={number}") };
    site(&[format!("{library}: {{ {interval} config: '{options}{number}' }}")], None)
}

struct PluginChange {
    label: String,
    version: LdmsVersion,
    /// `None` for bare daemons.
    before: Option<String>,
    after: String,
    /// The file that the operator writes while maestro is down.
    meanwhile: Option<String>,
}

impl PluginChange {
    /// Follows the advice to restart the sampler, if no command can find out whether its plugin is configured.
    fn restart_if_undecidable(&self, world: &mut World) {
        let is_undecidable = |facts: &PluginFacts| {
            let trials = [Trial::ConfigTwice, Trial::UnloadUnconfigured];
            let [is_second_fatal, is_unload_fatal] =
                trials.map(|trial| facts.result(trial) == Some(TrialResult::Fatal));
            // A second `config` of `file_importer` subscribes again, so that it imports each file twice.
            self.after.contains(&facts.library)
                && is_unload_fatal
                && (is_second_fatal || facts.library == "file_importer")
        };
        let is_advised = world.status().findings.iter().any(|condition| condition.code == PluginNeedsRestart::CODE);
        if is_advised && PluginFacts::all(self.version).iter().any(is_undecidable) {
            world.kill(&name("node"));
            world.restart(&name("node"));
            world.run_for(40 * SECOND_US);
        }
    }
}

impl Subject for PluginChange {
    fn name(&self) -> String {
        format!("{} on {:?}", self.label, self.version)
    }

    fn prepare(&self) -> World {
        let mut world =
            World::in_variant(1, self.version, Variant::Peers, read(self.before.as_ref().unwrap_or(&self.after)));
        if self.before.is_some() {
            world.start_maestro();
            world.run_for(15 * SECOND_US);
        }
        world
    }

    fn begin(&self, world: &mut World) {
        if self.before.is_some() {
            world.configure(read(&self.after));
        } else {
            world.start_maestro();
        }
    }

    fn during_downtime(&self, world: &mut World) {
        if let Some(yaml) = &self.meanwhile {
            world.configure(read(yaml));
        }
    }

    fn interruptions(&self) -> &[Interruption] {
        if self.meanwhile.is_some() { &[Interruption::Kill] } else { &[Interruption::Cut, Interruption::Kill] }
    }

    /// After a second edit, the result depends on how far the first has come. Only a crash is then a failure.
    fn settle(&self, world: &mut World) -> BTreeSet<String> {
        self.restart_if_undecidable(world);
        let since_us = world.now_us();
        world.run_for(10 * SECOND_US);
        if self.meanwhile.is_some() {
            return BTreeSet::new();
        }
        let mut state = plugins_and_policies(world);
        state.extend(world.faults_of_state());
        state.extend(world.sent_since(since_us));
        state.extend(world.flow().stored.iter().map(|(policy, set)| format!("{policy} stores {set}")));
        state.extend(world.status().refusals.iter().map(|refusal| format!("{} is rejected", refusal.subject)));
        state.extend(outdated_job_reader(world));
        state.insert(format!("the status is {}", world.verdict().0));
        state
    }

    fn judge(&self, world: &mut World) -> Judgement {
        world.judge_without_routes()
    }
}

/// Describes `loadavg` if it was loaded before the set that it reads was deleted.
fn outdated_job_reader(world: &World) -> Option<String> {
    let last = |verb: Verb, plugin: &str| {
        let mut executed = world.executed.get(&name("node"))?.iter();
        executed.rposition(|command| command.verb == verb && command.get(Attribute::Name) == Some(plugin))
    };
    (last(Verb::Load, "loadavg")? < last(Verb::Term, "slurm_sampler")?)
        .then(|| "loadavg reads a deleted set".to_owned())
}

/// Returns the changes of a plugin for which `yaml` gives a file.
fn life_cycle(label: &str, version: LdmsVersion, yaml: impl Fn(u32) -> String, removed: &str) -> Vec<PluginChange> {
    let removed = || removed.to_owned();
    let steps = [
        ("first load", None, yaml(1), None),
        ("addition", Some(removed()), yaml(1), None),
        ("reload", Some(yaml(1)), yaml(2), None),
        ("removal", Some(yaml(1)), removed(), None),
        ("first load and edit", None, yaml(1), Some(yaml(2))),
        ("reload and edit", Some(yaml(1)), yaml(2), Some(yaml(3))),
        ("reload and removal", Some(yaml(1)), yaml(2), Some(removed())),
    ];
    let change = |(step, before, after, meanwhile)| PluginChange {
        label: format!("{step} of {label}"),
        version,
        before,
        after,
        meanwhile,
    };
    steps.into_iter().map(change).collect()
}

#[test]
fn plugin_changes_finish_after_any_interruption() {
    let mut changes = Vec::new();
    for version in LdmsVersion::ALL {
        // No producer matters to a plugin, so the long run needs only one variant.
        let is_chosen = |facts: &&PluginFacts| {
            Variant::forced() == Some(Variant::Peers) || HAZARDOUS.contains(&(&facts.library, version))
        };
        let can_run = |facts: &&PluginFacts| {
            let is_fatal = |trial| facts.result(trial) == Some(TrialResult::Fatal);
            facts.result(Trial::Config).is_some() && !is_fatal(Trial::Config) && !is_fatal(Trial::Sample)
        };
        for facts in PluginFacts::all(version).iter().filter(is_chosen).filter(can_run) {
            if facts.library != "meminfo" {
                changes.extend(life_cycle(
                    &facts.library,
                    version,
                    |number| site_with(facts, number),
                    &site(&[], None),
                ));
            }
        }
    }
    sweep(&changes, 7);
}

#[test]
fn plugins_with_several_configs_or_a_job_set_finish_after_any_interruption() {
    let reader = "loadavg: { interval: 2s, config: { job_set: node/slurm_sampler } }".to_owned();
    let with_jobs = |count| {
        site(&[reader.clone(), format!("slurm_sampler: {{ interval: 2s, config: {{ job_count: {count} }} }}")], None)
    };
    let with_two_configs = |number| {
        site(
            &[format!("test_sampler: {{ interval: 2s, config: [ 'instance=first', 'instance=second-{number}' ] }}")],
            None,
        )
    };
    let with_container = |number| {
        site(&[], Some(&format!("{{ plugin: store_csv, config: [ 'path=/data-{number}', 'container=c buffer=0' ] }}")))
    };
    let changes = [
        life_cycle("a job plugin", LdmsVersion::V45, with_jobs, &site(std::slice::from_ref(&reader), None)),
        life_cycle("a sampler with two configs", LdmsVersion::V45, with_two_configs, &site(&[], None)),
        life_cycle("a store with two configs", LdmsVersion::V45, with_container, &site(&[], None)),
    ];
    sweep(&Vec::from_iter(changes.into_iter().flatten()), 7);
}
