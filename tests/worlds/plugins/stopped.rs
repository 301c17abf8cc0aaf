//! The status of plugins and stores is accurate, and maestro restarts plugins that ldmsd has stopped.

use maestro::ldmsd::Verb;
use maestro::report::catalog::plugins::{PluginIdle, PluginStopped};
use maestro::report::catalog::storage::SchemaMismatch;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::{Conditions, LdmsVersion};
use maestro::util::Name;

use crate::harness::clusters::{TREE, read};
use crate::harness::problems::{problem, problems, recoveries};
use crate::harness::scenarios::{converged_world, name};
use crate::harness::variants::{Variant, use_variants, use_versions};
use crate::harness::world::{SECOND_US, World};

fn set_failing_plugins(world: &mut World, daemon: &Name, plugins: &[&str]) {
    let failing_plugins = plugins.iter().map(ToString::to_string).collect();
    world.set_conditions(daemon, Conditions { failing_plugins, ..Conditions::default() });
}

/// Asserts that exactly one recovery is reported, and that its count of lost samples matches the samples that are
/// missing.
fn assert_loss_reported(world: &World, since_us: u64) {
    let recovered = recoveries(world);
    let [recovery] = recovered[..] else { panic!("{recovered:?}") };
    assert_eq!(recovery.details.get::<PluginStopped>().unwrap().plugin, "loadavg");
    let gap = recovery.gap.as_ref().unwrap();
    let (lost, _) = world.count_missing(since_us);
    assert_eq!((gap.samples, gap.samplers.len()), (lost, 1));
}

#[test]
fn plugin_stopped_by_an_error_is_restarted_soon() {
    use_variants(&[Variant::Aliased]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, read(TREE));
    let node = name("node-2");
    world.run_for(20 * SECOND_US);
    let begin_us = world.now_us();
    set_failing_plugins(&mut world, &node, &["loadavg"]);
    set_failing_plugins(&mut world, &node, &[]);
    world.run_for(60 * SECOND_US);
    let missing = world.samples_missing(begin_us + 20 * SECOND_US);
    assert_eq!((missing, problems(&world)), (vec![], vec![]));
    assert_eq!(world.history.commands_since(begin_us).filter(|sent| sent.command.verb == Verb::Term).count(), 0);
    assert_loss_reported(&world, begin_us);
    world.assert_converges();
}

#[test]
fn sampler_plugin_on_an_aggregator_is_restarted_equally_soon() {
    use_variants(&[Variant::Aliased]);
    use_versions(&[LdmsVersion::Main]);
    let samplers = "samplers: [ { daemons: agg-1, plugins: [ loadavg ] }, ";
    let mut world = converged_world(1, read(&TREE.replace("samplers: [ ", samplers)));
    let aggregator = name("agg-1");
    world.run_for(20 * SECOND_US);
    set_failing_plugins(&mut world, &aggregator, &["loadavg"]);
    set_failing_plugins(&mut world, &aggregator, &[]);
    world.run_for(20 * SECOND_US);
    let now_us = world.now_us();
    let sets = world.network.daemon(world.host(&aggregator)).unwrap().directory_sets(now_us);
    let own = sets.iter().find(|set| set.instance == "agg-1/loadavg").unwrap();
    assert!(own.sampled_us + 2 * SECOND_US > now_us, "{} s ago", (now_us - own.sampled_us) / SECOND_US);
    world.assert_converges();
}

#[test]
fn plugin_that_keeps_failing_is_reported_and_reloaded_only_once() {
    use_variants(&[Variant::Aliased]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, read(TREE));
    let node = name("node-2");
    world.run_for(20 * SECOND_US);
    let begin_us = world.now_us();
    set_failing_plugins(&mut world, &node, &["loadavg"]);
    world.run_for(20 * SECOND_US);
    assert_eq!(problems(&world), [problem(PluginStopped::CODE, "loadavg", "node-2")]);
    assert_eq!(world.verdict(), (Verdict::Critical, "1 metric set does not arrive".to_owned()));
    world.run_for(120 * SECOND_US);
    let sent = |verb| world.history.commands_since(begin_us).filter(|sent| sent.command.verb == verb).count();
    assert_eq!((sent(Verb::Term), problems(&world).len()), (1, 1));
    assert!(sent(Verb::Start) < 8, "{}", sent(Verb::Start));
    set_failing_plugins(&mut world, &node, &[]);
    world.run_for(200 * SECOND_US);
    assert_eq!((problems(&world), world.verdict().0), (vec![], Verdict::Ok));
    assert_loss_reported(&world, begin_us);
    world.assert_converges();
}

#[test]
fn node_without_the_device_of_a_plugin_is_not_critical() {
    use_variants(&[Variant::Advertise]);
    let mut world = World::new(1, LdmsVersion::Main, read(TREE));
    let refusing = Conditions { refusing_plugins: ["loadavg".to_owned()].into(), ..Conditions::default() };
    world.set_conditions(&name("node-3"), refusing);
    world.start_maestro();
    world.run_for(60 * SECOND_US);
    assert_eq!(problems(&world), [problem(PluginIdle::CODE, "loadavg", "node-3")]);
    assert_eq!((world.verdict().0, world.sets_on(&name("top")).len()), (Verdict::Ok, 11));
    world.assert_converges();
}

#[test]
fn sets_with_mismatched_metrics_are_reported_as_not_stored() {
    use_variants(&[Variant::Aliased]);
    let two_kinds = TREE
        .replace("store_csv", "store_flatfile")
        .replace("  - { daemons: \"node-[1-6]\", plugins: [ meminfo, loadavg ] }", "")
        .replace(
            "samplers: [ { daemons: \"node-[1-6]\", plugins: [ meminfo, loadavg ] } ]",
            "samplers: [ { daemons: \"node-[1-4]\", plugins: [ meminfo ] }, { daemons: \"node-[5-6]\", plugins: [ other ] } ]",
        )
        .replace(
            "plugins:\n",
            "plugins:\n  other: { name: meminfo, interval: 1s, config: [ { schema: meminfo, metrics: \"MemFree,MemTotal\" } ] }\n",
        );
    for version in [LdmsVersion::Main, LdmsVersion::V45, LdmsVersion::V44] {
        let mut world = World::new(1, version, read(&two_kinds));
        world.start_maestro();
        world.run_for(60 * SECOND_US);
        let conditions = world.status().findings;
        let [condition] = &conditions[..] else { panic!("{version:?}: {conditions:?}") };
        assert_eq!(condition.code, SchemaMismatch::CODE, "{version:?}");
        assert_eq!(condition.details.get::<SchemaMismatch>().unwrap().site.aggregator, "top");
        let verdict = world.verdict();
        assert!(verdict.0 == Verdict::Critical && verdict.1.ends_with("metric sets are not stored"), "{verdict:?}");
        world.skip_convergence_check();
    }
}

#[test]
fn plugin_failing_with_fresh_timestamps_is_critical_until_reloaded() {
    use_variants(&[Variant::Advertise]);
    for version in [LdmsVersion::V45, LdmsVersion::Main, LdmsVersion::V44] {
        let mut world = World::new(1, version, read(TREE));
        world.start_maestro();
        world.run_for(30 * SECOND_US);
        let (node, begin_us) = (name("node-2"), world.now_us());
        let plugins_failing_until_reload = ["loadavg".to_owned()].into();
        world.set_conditions(&node, Conditions { plugins_failing_until_reload, ..Conditions::default() });
        world.set_conditions(&node, Conditions::default());

        let mut verdicts = Vec::new();
        for _ in 0..90 {
            world.run_for(SECOND_US);
            verdicts.push(world.verdict().0);
        }

        verdicts.dedup();
        assert_eq!(verdicts, [Verdict::Ok, Verdict::Critical, Verdict::Ok], "{version:?}");
        let sent = |verb| world.history.commands_since(begin_us).filter(|sent| sent.command.verb == verb).count();
        assert_eq!((sent(Verb::Start), sent(Verb::Term), recoveries(&world).len()), (2, 1, 1), "{version:?}");
        world.excuse_loss("node-2", 90);
        world.assert_converges();
    }
}

#[test]
fn plugin_that_fails_before_it_is_classified_is_restarted() {
    use_variants(&[Variant::Aliased]);
    let only_on_one_node =
        TREE.replace("[ meminfo, loadavg ] }", "[ meminfo ] }, { daemons: node-2, plugins: [ loadavg ] }");
    for restarts_maestro in [false, true] {
        let mut world = World::new(1, LdmsVersion::V45, read(&only_on_one_node));
        world.start_maestro();
        world.run_for(4 * SECOND_US);
        if restarts_maestro {
            world.stop_maestro();
        }
        set_failing_plugins(&mut world, &name("node-2"), &["loadavg"]);
        set_failing_plugins(&mut world, &name("node-2"), &[]);
        if restarts_maestro {
            world.start_maestro();
        }
        world.run_for(40 * SECOND_US);

        let recovered_us = world.now_us();
        world.run_for(10 * SECOND_US);
        assert_eq!(world.samples_missing(recovered_us), [""; 0]);
        assert_eq!(problems(&world), []);
        world.assert_converges();
    }
}
