//! A hung plugin is reported, and maestro sends no command that would block on it.
//!
//! A simulated daemon that receives such a command exits, which fails the test.

use maestro::ldmsd::Verb;
use maestro::report::catalog::daemon_settings::PluginChangeDeferred;
use maestro::report::catalog::events::daemons::PluginSamplesLost;
use maestro::report::catalog::plugins::{PluginBlocked, PluginHung, PluginStopped};
use maestro::report::status::Verdict;
use maestro::simulation::daemon::{Conditions, Hang, LdmsVersion};

use crate::harness::clusters::{TREE, read};
use crate::harness::problems::{Problem, problem, problems, recoveries};
use crate::harness::scenarios::name;
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{SECOND_US, World};

const ALL_VERSIONS: [LdmsVersion; 3] = [LdmsVersion::V45, LdmsVersion::Main, LdmsVersion::V44];

/// Returns [`TREE`] with a dedicated thread for loadavg.
fn exclusive() -> String {
    TREE.replace("name: loadavg,", "name: loadavg, exclusive_thread: true,")
}

fn running(version: LdmsVersion, yaml: &str) -> World {
    let mut world = World::new(1, version, read(yaml));
    world.start_maestro();
    world.run_for(40 * SECOND_US);
    world
}

fn hang_loadavg(world: &mut World, hang: Hang) {
    let hanging_plugins = [("loadavg".to_owned(), hang)].into();
    world.set_conditions(&name("node-2"), Conditions { hanging_plugins, ..Conditions::default() });
}

fn recover(world: &mut World) {
    world.set_conditions(&name("node-2"), Conditions::default());
    world.run_for(30 * SECOND_US);
}

fn loadavg_hangs() -> Problem {
    problem(PluginHung::CODE, "loadavg", "node-2")
}

/// Asserts that the status reports the withheld change, which the invariants would count as unexpected.
fn assert_change_is_withheld(world: &mut World) {
    let withheld = problem(PluginChangeDeferred::CODE, "loadavg", "node-2");
    assert!(problems(world).contains(&withheld), "{:?}", problems(world));
    for deferred in world.history.reported::<PluginChangeDeferred>() {
        assert_eq!((deferred.plugin.as_str(), deferred.daemons.folded().as_str()), ("loadavg", "node-2"));
    }
    world.history.excuse_findings(&PluginChangeDeferred::CODE);
}

fn assert_only_loadavg_is_missing(world: &World, since_us: u64) {
    let missing = world.samples_missing(since_us);
    assert!(missing.iter().all(|set| set.contains("node-2/loadavg")), "{missing:?}");
}

#[test]
fn hung_plugin_is_reported_and_other_plugins_lose_no_samples() {
    use_variants(&[Variant::Aliased]);
    for version in [LdmsVersion::V45, LdmsVersion::Main] {
        let mut world = running(version, &exclusive());
        let begin_us = world.now_us();
        hang_loadavg(&mut world, Hang::InTransaction);
        world.run_for(120 * SECOND_US);
        assert_eq!(problems(&world), [loadavg_hangs()]);
        assert_eq!(world.verdict().0, Verdict::Critical);
        assert_only_loadavg_is_missing(&world, begin_us);
        assert_eq!(recoveries(&world).len(), 0);

        recover(&mut world);
        assert_eq!(problems(&world), []);
        let recovered = recoveries(&world);
        let [recovery] = recovered[..] else { panic!("{recovered:?}") };
        assert_eq!(recovery.details.get::<PluginHung>().unwrap().plugin, "loadavg");
        world.assert_converges();
    }
}

#[test]
fn plugin_sharing_a_thread_with_a_hung_one_is_not_reported_as_stopped() {
    use_variants(&[Variant::Sets]);
    for version in ALL_VERSIONS {
        let mut world = running(version, TREE);
        hang_loadavg(&mut world, Hang::InTransaction);
        world.run_for(120 * SECOND_US);
        assert_eq!(
            problems(&world),
            [problem(PluginBlocked::CODE, "meminfo", "node-2"), loadavg_hangs()],
            "{version:?}"
        );
        assert_eq!(world.history.count::<PluginStopped>(), 0);
        assert_eq!(recoveries(&world).len(), 0);
        world.assert_converges();
    }
}

#[test]
fn plugin_that_hangs_in_its_first_sample_is_reported() {
    use_variants(&[Variant::Peers]);
    let mut world = World::new(1, LdmsVersion::V45, read(TREE));
    hang_loadavg(&mut world, Hang::InTransaction);
    world.start_maestro();
    world.run_for(40 * SECOND_US);
    assert_eq!(problems(&world), [problem(PluginBlocked::CODE, "meminfo", "node-2"), loadavg_hangs()]);
    world.assert_converges();
}

#[test]
fn plugin_that_hangs_before_its_transaction_is_not_stopped_on_4_5() {
    use_variants(&[Variant::Aliased]);
    let mut world = running(LdmsVersion::V45, &exclusive());
    let begin_us = world.now_us();
    hang_loadavg(&mut world, Hang::BeforeTransaction);
    world.run_for(120 * SECOND_US);
    assert_eq!(problems(&world), [problem(PluginBlocked::CODE, "loadavg", "node-2")]);
    assert_only_loadavg_is_missing(&world, begin_us);
    world.configure(read(&exclusive().replace("schema: loadavg", "schema: load")));
    world.run_for(30 * SECOND_US);
    assert_change_is_withheld(&mut world);
    recover(&mut world);
    world.assert_converges();
}

/// The metric set of such a plugin looks like that of a hung plugin.
#[test]
fn plugin_that_fails_in_its_transaction_is_restarted_on_4_5() {
    use_variants(&[Variant::Sets]);
    let mut world = running(LdmsVersion::V45, TREE);
    let plugins_failing_in_transaction = ["loadavg".to_owned()].into();
    world.set_conditions(&name("node-2"), Conditions { plugins_failing_in_transaction, ..Conditions::default() });
    world.run_for(60 * SECOND_US);
    assert_eq!(problems(&world), [problem(PluginStopped::CODE, "loadavg", "node-2")]);
    assert_eq!(recoveries(&world).len(), 0);
    recover(&mut world);
    world.run_for(60 * SECOND_US);
    assert_eq!((problems(&world), world.verdict().0), (vec![], Verdict::Ok));
    world.assert_converges();
}

#[test]
fn configuration_change_waits_until_the_plugin_no_longer_hangs() {
    use_variants(&[Variant::Peers]);
    let edits = [
        ("schema: loadavg", "schema: load"),
        ("true, interval: 1s", "true, interval: 500ms"),
        ("[ meminfo, loadavg ]", "[ meminfo ]"),
    ];
    // After 1.1 s, maestro has usually not seen the hang yet.
    for (version, after_us) in [(LdmsVersion::V45, 1_100_000), (LdmsVersion::Main, 30 * SECOND_US)] {
        for (old, new) in edits {
            let mut world = running(version, &exclusive());
            hang_loadavg(&mut world, Hang::InTransaction);
            world.run_for(after_us);
            let changed_us = world.now_us();
            world.configure(read(&exclusive().replace(old, new)));
            world.run_for(30 * SECOND_US);
            let stopped = |world: &World| {
                world.history.commands_since(changed_us).filter(|sent| sent.command.verb == Verb::Stop).count()
            };
            assert_eq!(stopped(&world), 5, "{new}: the other nodes are changed");
            assert_change_is_withheld(&mut world);

            recover(&mut world);
            assert_eq!((stopped(&world), problems(&world)), (6, vec![]), "{new}");
            world.assert_converges();
        }
    }
}

#[test]
fn maestro_started_with_a_new_configuration_detects_the_hang_first() {
    use_variants(&[Variant::Peers]);
    for version in ALL_VERSIONS {
        let mut world = running(version, TREE);
        world.stop_maestro();
        hang_loadavg(&mut world, Hang::InTransaction);
        world.run_for(5 * SECOND_US);
        world.configure(read(&TREE.replace("schema: loadavg", "schema: load")));
        world.start_maestro();
        world.run_for(40 * SECOND_US);
        assert!(problems(&world).contains(&loadavg_hangs()), "{version:?}: {:?}", problems(&world));
        assert_change_is_withheld(&mut world);
        recover(&mut world);
        world.assert_converges();
    }
}

#[test]
fn plugin_is_not_reported_as_recovered_when_its_daemon_goes_down() {
    use_variants(&[Variant::Sets]);
    let mut world = running(LdmsVersion::V45, TREE);
    let failing_plugins = ["loadavg".to_owned()].into();
    world.set_conditions(&name("node-2"), Conditions { failing_plugins, ..Conditions::default() });
    world.run_for(30 * SECOND_US);
    world.kill(&name("node-2"));
    world.run_for(20 * SECOND_US);
    assert_eq!(recoveries(&world).len(), 0);
    let losses = world.history.events_of::<PluginSamplesLost>();
    let losses: Vec<_> = losses.map(|(_, event, lost)| (lost.plugin.as_str(), event.gap.is_some())).collect();
    assert_eq!(losses, [("loadavg", true)], "the loss is still counted");
    world.assert_converges();
}
