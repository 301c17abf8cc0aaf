//! What is said of plugins and stores is true, and what ldmsd gives up is put back.

use maestro::ldmsd::Verb;
use maestro::notation::Name;
use maestro::simulation::daemon::{Conditions, Imitation};
use maestro::status::Verdict;

use super::clusters::{TREE, read};
use super::scenarios::{calm, name};
use super::world::{SECOND_US, World};

/// Everything that lasts, in the words of the operator.
fn told(world: &World) -> Vec<String> {
    world.status().findings.iter().map(|fact| fact.what.clone()).collect()
}

fn with_failing(world: &mut World, daemon: &Name, plugins: &[&str]) {
    let failing_plugins = plugins.iter().map(ToString::to_string).collect();
    world.set_conditions(daemon, Conditions { failing_plugins, ..Conditions::default() });
}

/// The samples that the stopped plugin cost are told once, and as many as are missing.
fn assert_lost(world: &World, since_us: u64) {
    let told: Vec<String> =
        world.history.told("plugin loadavg samples again").into_iter().map(|(_, text)| text).collect();
    let (lost, _) = world.count_missing(since_us);
    assert_eq!(told, [format!("plugin loadavg samples again: about {lost} samples of 1 sampler were lost")]);
}

#[test]
fn a_plugin_that_an_error_has_stopped_samples_again_soon() {
    let mut world = calm(1, read(TREE));
    let node = name("node-2");
    world.run_for(20 * SECOND_US);
    let begin_us = world.now_us();
    with_failing(&mut world, &node, &["loadavg"]);
    with_failing(&mut world, &node, &[]);
    world.run_for(60 * SECOND_US);
    let missing = world.samples_missing(begin_us + 20 * SECOND_US);
    assert_eq!((missing, told(&world)), (vec![], vec![]));
    assert_eq!(world.history.commands_since(begin_us).filter(|sent| sent.command.verb == Verb::Term).count(), 0);
    assert_lost(&world, begin_us);
    world.assert_converges();
}

#[test]
fn a_plugin_that_an_aggregator_samples_with_is_started_again_as_soon() {
    let samplers = "samplers: [ { daemons: agg-1, plugins: [ loadavg ] }, ";
    let mut world = calm(1, read(&TREE.replace("samplers: [ ", samplers)));
    let aggregator = name("agg-1");
    world.run_for(20 * SECOND_US);
    with_failing(&mut world, &aggregator, &["loadavg"]);
    with_failing(&mut world, &aggregator, &[]);
    world.run_for(20 * SECOND_US);
    let now_us = world.now_us();
    let sets = world.network.daemon(world.host(&aggregator)).unwrap().directory_sets(now_us);
    let own = sets.iter().find(|set| set.instance == "agg-1/loadavg").unwrap();
    assert!(own.sampled_us + 2 * SECOND_US > now_us, "{} s ago", (now_us - own.sampled_us) / SECOND_US);
    world.assert_converges();
}

#[test]
fn a_plugin_that_keeps_failing_is_told_and_loaded_anew_once_only() {
    let mut world = calm(1, read(TREE));
    let node = name("node-2");
    world.run_for(20 * SECOND_US);
    let begin_us = world.now_us();
    with_failing(&mut world, &node, &["loadavg"]);
    world.run_for(20 * SECOND_US);
    assert_eq!(told(&world), ["plugin loadavg has stopped on node-2"]);
    assert_eq!(world.verdict(), (Verdict::Critical, "1 metric set does not arrive".to_owned()));
    world.run_for(120 * SECOND_US);
    let sent = |verb| world.history.commands_since(begin_us).filter(|sent| sent.command.verb == verb).count();
    assert_eq!((sent(Verb::Term), told(&world).len()), (1, 1));
    assert!(sent(Verb::Start) < 8, "{}", sent(Verb::Start));
    with_failing(&mut world, &node, &[]);
    world.run_for(200 * SECOND_US);
    assert_eq!((told(&world), world.verdict().0), (vec![], Verdict::Ok));
    assert_lost(&world, begin_us);
    world.assert_converges();
}

#[test]
fn a_node_without_the_device_of_a_plugin_is_no_alarm() {
    let mut world = World::new(1, Imitation::Main, read(TREE));
    let refusing = Conditions { refusing_plugins: ["loadavg".to_owned()].into(), ..Conditions::default() };
    world.set_conditions(&name("node-3"), refusing);
    world.start_maestro();
    world.run_for(60 * SECOND_US);
    assert_eq!(told(&world), ["plugin loadavg finds nothing to sample on node-3"]);
    assert_eq!(world.verdict(), (Verdict::Ok, "All 6 producers are collected".to_owned()));
    world.assert_converges();
}

#[test]
fn sets_with_other_metrics_than_the_first_are_said_not_to_be_stored() {
    let two_kinds = TREE
        .replace("  - { daemons: \"node-[1-6]\", plugins: [ meminfo, loadavg ] }", "")
        .replace(
            "samplers: [ { daemons: \"node-[1-6]\", plugins: [ meminfo, loadavg ] } ]",
            "samplers: [ { daemons: \"node-[1-4]\", plugins: [ meminfo ] }, { daemons: \"node-[5-6]\", plugins: [ other ] } ]",
        )
        .replace(
            "plugins:\n",
            "plugins:\n  other: { name: meminfo, interval: 1s, config: [ { schema: meminfo, metrics: \"MemFree,MemTotal\" } ] }\n",
        );
    for imitation in [Imitation::Main, Imitation::V45, Imitation::V44] {
        let mut world = World::new(1, imitation, read(&two_kinds));
        world.start_maestro();
        world.run_for(60 * SECOND_US);
        let (told, verdict) = (told(&world), world.verdict());
        assert!(matches!(&told[..], [what] if what.contains("stored on top")), "{imitation:?}: {told:?}");
        assert!(verdict.0 == Verdict::Critical && verdict.1.ends_with("metric sets are not stored"), "{verdict:?}");
        world.skip_convergence_check();
    }
}
