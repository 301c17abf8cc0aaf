//! ldmsd passes a second `config` on to the plugin, so maestro sends one only where that is harmless.

use maestro::controller::CheckpointEntries;
use maestro::ldmsd::{Command, Verb};
use maestro::report::catalog::daemon_settings::PluginConfigSlow;
use maestro::simulation::daemon::LdmsVersion;

use super::node_with;
use crate::harness::clusters::{edited, read, with_store};
use crate::harness::judgement::Rule;
use crate::harness::problems::{problem, problems};
use crate::harness::scenarios::{name, running_world};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{Interruption, SECOND_US, World};

const PAPI: &str = "papi_sampler: { interval: 1s, config: { job_expiry: 60 } }";

fn configs_of(world: &World, plugin: &str, since_us: u64) -> usize {
    world.sent_since(since_us).iter().filter(|sent| sent.contains(&format!("config name={plugin} "))).count()
}

#[test]
fn working_plugin_gets_no_second_config_from_a_maestro_without_records() {
    use_variants(&[Variant::Peers]);
    let store = with_store("name: store_sos, config: { path: /data }", "");
    for (yaml, plugin) in [(node_with(PAPI), "papi_sampler"), (store, "store")] {
        let mut world = running_world(LdmsVersion::V45, &yaml);
        assert_eq!(configs_of(&world, plugin, 0), 1, "{plugin}");
        world.stop_maestro();
        world.entries = CheckpointEntries::default();
        let begin_us = world.now_us();
        world.start_maestro();
        world.run_for(120 * SECOND_US);
        assert_eq!(configs_of(&world, plugin, begin_us), 0, "{plugin}");
        world.skip_convergence_check();
    }
}

#[test]
fn plugin_that_a_killed_maestro_has_only_loaded_is_configured_once() {
    use_variants(&[Variant::Peers]);
    for count in 1..=3 {
        let mut world = running_world(LdmsVersion::V45, &node_with("vmstat: { interval: 1s }"));
        world.interrupt_after(count, Interruption::Kill);
        world.configure(read(&node_with(&format!("vmstat: {{ interval: 1s }}\n  {PAPI}"))));
        world.run_for(10 * SECOND_US);
        world.start_maestro();
        world.run_for(120 * SECOND_US);
        let of_papi = world.executed[&name("node")].iter().filter(|command| command.to_string().contains("papi"));
        let verbs: Vec<Verb> = of_papi.map(|command| command.verb).collect();
        let since_load = verbs.rsplit(|verb| *verb == Verb::Load).next().unwrap();
        assert_eq!(since_load.iter().filter(|verb| **verb == Verb::Config).count(), 1, "after {count}: {verbs:?}");
        world.skip_convergence_check();
    }
}

#[test]
fn sampler_that_shows_no_metric_set_is_configured_whoever_has_loaded_it() {
    use_variants(&[Variant::Peers]);
    for library in ["vmstat", "procnet"] {
        let mut world = World::new(1, LdmsVersion::V45, read(&node_with(&format!("{library}: {{ interval: 1s }}"))));
        world.meddle(&name("node"), &Command::from_words(["load", &format!("name={library}")]).unwrap());
        world.start_maestro();
        world.run_for(30 * SECOND_US);
        assert_eq!(configs_of(&world, library, 0), 1, "{library}");
        world.skip_convergence_check();
    }
}

#[test]
fn config_that_outlasts_the_timeout_gets_more_time() {
    use_variants(&[Variant::Peers]);
    for (duration_s, most_configs) in [(2, 1), (45, 2)] {
        let mut world = World::new(1, LdmsVersion::V45, read(&node_with("vmstat: { interval: 1s }")));
        world.slow_configs.insert("vmstat", duration_s * SECOND_US);
        world.start_maestro();
        world.run_for(300 * SECOND_US);
        assert!(configs_of(&world, "vmstat", 0) <= most_configs, "{:#?}", world.sent_since(0));
        assert_eq!((problems(&world), world.sets_on(&name("agg")).len()), (vec![], 2));
        world.skip_convergence_check();
    }
}

#[test]
fn aggregator_gets_more_time_for_a_slow_config_but_fails_over_at_the_next_one() {
    use_variants(&[Variant::Peers]);
    let with_schema = |schema: &str| {
        let edits = [
            ("names: agg, hosts: a,", "names: 'agg,spare', hosts: 'a,b',"),
            ("{ daemons: agg, peers", "{ daemons: 'agg,spare', peers"),
            ("[ base, slow ] }", "[ base ] }, { daemons: agg, plugins: [ slow ] }"),
        ];
        read(&edited(
            &node_with(&format!("slow: {{ plugin: vmstat, interval: 1s, config: {{ schema: {schema} }} }}")),
            &edits,
        ))
    };
    let mut world = World::new(1, LdmsVersion::V45, with_schema("first"));
    world.start_maestro();
    world.run_for(30 * SECOND_US);
    world.slow_configs.insert("slow", 100 * SECOND_US);
    let begin_us = world.now_us();
    world.configure(with_schema("second"));
    world.run_for(400 * SECOND_US);
    assert_eq!((configs_of(&world, "slow", begin_us), problems(&world)), (2, vec![]));

    // The aggregator was silent for long enough to be failed over.
    world.history.violations.retain(|violation| violation.rule != Rule::NeedlessStop);
    assert!(world.sets_on(&name("spare")).is_empty());
    world.configure(with_schema("third"));
    world.run_for(5 * SECOND_US);
    world.hang(&name("agg"));
    world.run_for(90 * SECOND_US);
    assert_eq!(world.sets_on(&name("spare")).len(), 1);
    world.skip_convergence_check();
}

#[test]
fn config_that_never_ends_is_named() {
    use_variants(&[Variant::Peers]);
    let mut world = World::new(1, LdmsVersion::V45, read(&node_with(PAPI)));
    world.slow_configs.insert("papi_sampler", 3_600 * SECOND_US);
    world.start_maestro();
    world.run_for(300 * SECOND_US);
    assert_eq!(configs_of(&world, "papi_sampler", 0), 2);
    assert!(
        problems(&world).contains(&problem(PluginConfigSlow::CODE, "papi_sampler", "node")),
        "{:?}",
        problems(&world)
    );
    world.skip_convergence_check();
}

#[test]
fn writer_with_an_interval_gets_only_its_own_options() {
    use_variants(&[Variant::Peers]);
    let writer = "blob_stream_writer: { interval: 1s, config: { path: /data, container: c, stream: jobs } }";
    let mut world = running_world(LdmsVersion::V45, &node_with(writer));
    let sent = world.sent_since(0);
    let config_of = |plugin| sent.iter().find(|sent| sent.contains(&format!("config name={plugin} "))).unwrap();
    assert!(!config_of("blob_stream_writer").contains("producer=") && config_of("base").contains("producer=node"));
    assert_eq!(problems(&world), []);
    world.skip_convergence_check();
}
