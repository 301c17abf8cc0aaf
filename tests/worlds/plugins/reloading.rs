//! A plugin is reloaded only if it survives that, and together with the plugins that depend on it.
//!
//! A simulated daemon exits where a real one crashes, which fails the test.

use std::path::Path;

use maestro::dry_run::impact::{Consequence, predict_changes};
use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::report::catalog::daemon_settings::{ConfigWithheld, PluginNeedsRestart, RemovalNeedsRestart};
use maestro::report::status::Verdict;
use maestro::simulation::daemon::LdmsVersion;
use maestro::simulation::plugin_facts::{PluginFacts, Trial, TrialResult};

use super::node_with;
use crate::harness::clusters::read;
use crate::harness::problems::{problem, problems};
use crate::harness::scenarios::{name, running_world};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{SECOND_US, World};

/// Applies a configuration, and returns the commands that `node` then gets, such as `term vmstat`.
fn apply(world: &mut World, yaml: &str) -> Vec<String> {
    let begin_us = world.now_us();
    world.configure(read(yaml));
    world.run_for(20 * SECOND_US);
    let sent = world.history.commands_since(begin_us).filter(|sent| sent.daemon == "node");
    let describe = |command: &Command| format!("{} {}", command.verb, command.get(Attribute::Name).unwrap_or_default());
    let mut sent: Vec<String> = sent.map(|sent| describe(&sent.command)).collect();
    // The history lists the latest command first.
    sent.reverse();
    sent
}

fn procnet(interval: &str, schema: &str) -> String {
    node_with(&format!("procnet: {{ interval: {interval}, config: {{ schema: {schema} }} }}"))
}

/// The simulated twin of `real_plugins` in `tests/programs`.
#[test]
fn every_plugin_is_configured_changed_and_removed_as_predicted() {
    use_variants(&[Variant::Sets]);
    for version in LdmsVersion::ALL {
        let is_harmless_here = |facts: &&PluginFacts| facts.result(Trial::Sample) != Some(TrialResult::Fatal);
        let plugins = PluginFacts::all(version).iter().filter(|facts| facts.works(Trial::Config));
        for facts in
            plugins.filter(|facts| !facts.takes_policies() && facts.library != "meminfo").filter(is_harmless_here)
        {
            let library = &facts.library;
            let interval = if facts.options.contains("instance=") { "interval: 1s," } else { "" };
            let [before, after] = [(1, "/first"), (2, "/second")].map(|(id, data)| {
                node_with(&format!("{library}: {{ {interval} config: '{}' }}", facts.options_with(id, Path::new(data))))
            });
            let mut world = running_world(version, &before);
            let predicted = predict_changes(read(&before), read(&after), None);
            let is_reloaded = apply(&mut world, &after).contains(&format!("term {library}"));
            let waits = problems(&world).contains(&problem(PluginNeedsRestart::CODE, library, "node"));
            assert_ne!(is_reloaded, waits, "{library} on {version:?}");
            assert_eq!(predicted[0].needs_restart(version), waits, "{library} on {version:?}: {predicted:?}");

            apply(&mut world, &node_with(""));
            apply(&mut world, &after);
            assert_eq!(world.status().refusals, [], "{library} on {version:?}");
            assert_eq!(apply(&mut world, &after), [""; 0], "{library} on {version:?}");
            world.skip_convergence_check();
        }
    }
}

#[test]
fn plugin_that_cannot_be_reloaded_keeps_running_until_its_ldmsd_restarts() {
    use_variants(&[Variant::Advertise]);
    let mut world = running_world(LdmsVersion::V45, &procnet("1s", "before"));
    assert_eq!(apply(&mut world, &procnet("1s", "after")), [""; 0]);
    assert_eq!(problems(&world), [problem(PluginNeedsRestart::CODE, "procnet", "node")]);
    assert_eq!(apply(&mut world, &procnet("2s", "after")), ["stop procnet", "start procnet"]);
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    assert_eq!(problems(&world), [problem(PluginNeedsRestart::CODE, "procnet", "node")]);
    assert_eq!(world.verdict().0, Verdict::Ok);

    world.kill(&name("node"));
    world.restart(&name("node"));
    world.run_for(20 * SECOND_US);
    assert_eq!(problems(&world), []);
    world.history.excuse_findings(&PluginNeedsRestart::CODE);
    world.assert_converges();
}

#[test]
fn removed_plugin_that_cannot_be_reloaded_is_stopped_and_can_return() {
    use_variants(&[Variant::Aliased]);
    let mut world = running_world(LdmsVersion::V45, &procnet("1s", "net"));
    assert_eq!(apply(&mut world, &node_with("")), ["stop procnet"]);
    world.run_for(60 * SECOND_US);
    assert_eq!(problems(&world), [problem(RemovalNeedsRestart::CODE, "plugin procnet", "node")]);
    assert_eq!(world.verdict().0, Verdict::Ok);

    assert_eq!(apply(&mut world, &procnet("1s", "net")), ["stop procnet", "start procnet"]);
    world.assert_converges();
}

#[test]
fn renamed_plugin_that_cannot_be_reloaded_keeps_its_old_name() {
    use_variants(&[Variant::Advertise]);
    let mut world = running_world(LdmsVersion::V45, &procnet("1s", "net"));
    assert_eq!(apply(&mut world, &node_with("net: { plugin: procnet, interval: 1s }")), [""; 0]);
    assert_eq!(problems(&world), [problem(ConfigWithheld::CODE, "plugin net", "node")]);
    world.skip_convergence_check();
}

#[test]
fn new_library_of_an_instance_is_not_tried_out_if_it_would_not_load_again() {
    use_variants(&[Variant::Sets]);
    let mut world = running_world(LdmsVersion::V45, &node_with("net: { plugin: procnetdev2, interval: 1s }"));
    let sent = apply(&mut world, &node_with("net: { plugin: procnet, interval: 1s }"));
    assert_eq!(sent, ["stop net", "term net", "load net", "config net", "start net"]);
    world.assert_converges();
}

#[test]
fn corrected_configuration_reaches_a_plugin_that_cannot_be_reloaded() {
    use_variants(&[Variant::Advertise]);
    let writer = |options: &str| node_with(&format!("kokkos_store: {{ config: {{ {options} }} }}"));
    let mut world = running_world(LdmsVersion::V45, &writer("stream: io"));
    assert_eq!(world.status().refusals.len(), 1);
    assert_eq!(apply(&mut world, &writer("stream: io, path: /data")), ["config kokkos_store"]);
    assert_eq!((world.status().refusals, problems(&world)), (vec![], vec![]));
    world.skip_convergence_check();
}

fn with_job_reader(reader: &str, job_count: u32) -> String {
    node_with(&format!(
        "{reader}: {{ interval: 1s, config: {{ job_set: node/slurm_sampler }} }}
  slurm_sampler: {{ interval: 1s, config: {{ job_count: {job_count} }} }}"
    ))
}

#[test]
fn readers_of_a_job_set_are_reloaded_after_its_plugin() {
    use_variants(&[Variant::Sets]);
    let unloads =
        |sent: Vec<String>| -> Vec<String> { sent.into_iter().filter(|sent| sent.starts_with("term")).collect() };
    let [before, after] = [8, 16].map(|job_count| with_job_reader("loadavg", job_count));
    let predicted = predict_changes(read(&before), read(&after), None);
    let reader = predicted.iter().find(|change| change.object.as_ref().is_some_and(|object| object.name == "loadavg"));
    assert!(reader.is_some_and(|change| change.consequences == [Consequence::JobSetRecreated]), "{predicted:?}");

    for version in LdmsVersion::ALL {
        let mut world = running_world(version, &before);
        assert_eq!(unloads(apply(&mut world, &after)), ["term slurm_sampler", "term loadavg"]);
        let without_jobs = node_with("loadavg: { interval: 1s, config: { job_set: node/slurm_sampler } }");
        assert_eq!(unloads(apply(&mut world, &without_jobs)), ["term slurm_sampler", "term loadavg"]);
        world.excuse_loss("node", 40);
        world.assert_converges();
    }
}

#[test]
fn job_plugin_is_not_reloaded_if_a_reader_could_not_follow() {
    use_variants(&[Variant::Sets]);
    for reader in ["procnet", "lustre_client"] {
        let [before, after] = [8, 16].map(|job_count| with_job_reader(reader, job_count));
        assert!(predict_changes(read(&before), read(&after), None)[0].needs_restart(LdmsVersion::V45));
        let mut world = running_world(LdmsVersion::V45, &before);
        assert_eq!(apply(&mut world, &after), [""; 0]);
        assert_eq!(problems(&world), [problem(PluginNeedsRestart::CODE, "slurm_sampler", "node")]);
        world.skip_convergence_check();
    }
}

#[test]
fn plugins_that_4_4_lists_under_another_name_are_loaded_once() {
    use_variants(&[Variant::Aliased]);
    let yaml = node_with("slurm_sampler2: { config: { schema: before } }");
    let mut world = running_world(LdmsVersion::V44, &yaml);
    assert_eq!(world.history.commands_since(0).filter(|sent| sent.command.verb == Verb::Load).count(), 2);
    let sent = apply(&mut world, &yaml.replace("before", "after"));
    assert_eq!(sent, ["term slurm_sampler2", "load slurm_sampler2", "config slurm_sampler2"]);
    assert_eq!((problems(&world), world.verdict().0), (vec![], Verdict::Ok));
    world.skip_convergence_check();
}

#[test]
fn plugin_that_rejects_an_empty_component_id_runs_without_the_variable() {
    use_variants(&[Variant::Sets]);
    for version in LdmsVersion::ALL {
        let mut world = running_world(version, &node_with("lustre_client: { interval: 1s }"));
        assert_eq!((world.status().refusals, world.verdict().0), (vec![], Verdict::Ok));
        world.skip_convergence_check();
    }
}
