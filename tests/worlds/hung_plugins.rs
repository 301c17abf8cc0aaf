//! A plugin that hangs is reported and gets no command that waits for it.
//!
//! A simulated daemon that gets such a command exits, which fails the test.

use maestro::ldmsd::Verb;
use maestro::simulation::daemon::{Conditions, Hang, Imitation};
use maestro::status::Verdict;

use super::clusters::{TREE, read};
use super::invariants::FOUND;
use super::scenarios::name;
use super::wording::{PLUGIN_RECOVERED, PLUGIN_STOPPED};
use super::world::{SECOND_US, World};

const ALL_VERSIONS: [Imitation; 3] = [Imitation::V45, Imitation::Main, Imitation::V44];
const HANGS: &str = "plugin loadavg hangs on node-2";

/// [`TREE`] with a thread of its own for loadavg.
fn exclusive() -> String {
    TREE.replace("name: loadavg,", "name: loadavg, exclusive_thread: true,")
}

fn running(imitation: Imitation, yaml: &str) -> World {
    let mut world = World::new(1, imitation, read(yaml));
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

fn problems(world: &World) -> Vec<String> {
    let mut problems: Vec<String> = world.status().findings.iter().map(|fact| fact.what.clone()).collect();
    problems.sort();
    problems
}

/// Asserts that the status reports the withheld change, which the invariants would count as unexpected.
fn assert_change_is_withheld(world: &mut World) {
    let withheld = "changes to plugin loadavg are withheld on node-2".to_owned();
    assert!(problems(world).contains(&withheld), "{:?}", problems(world));
    world.history.violations.retain(|violation| !(violation.contains(FOUND) && violation.contains(&withheld)));
}

fn assert_only_loadavg_is_missing(world: &World, since_us: u64) {
    let missing = world.samples_missing(since_us);
    assert!(missing.iter().all(|set| set.contains("node-2/loadavg")), "{missing:?}");
}

#[test]
fn a_hung_plugin_is_reported_and_the_other_plugins_lose_nothing() {
    for imitation in [Imitation::V45, Imitation::Main] {
        let mut world = running(imitation, &exclusive());
        let begin_us = world.now_us();
        hang_loadavg(&mut world, Hang::InTransaction);
        world.run_for(120 * SECOND_US);
        assert_eq!(problems(&world), [HANGS]);
        assert!(world.status().findings[0].doing.contains("restart"), "{:?}", world.status().findings);
        assert_eq!(world.verdict().0, Verdict::Critical);
        assert_only_loadavg_is_missing(&world, begin_us);
        assert_eq!(world.history.told(PLUGIN_RECOVERED), []);

        recover(&mut world);
        assert_eq!(problems(&world), [""; 0]);
        assert_eq!(world.history.told(&format!("plugin loadavg {PLUGIN_RECOVERED}")).len(), 1);
        world.assert_converges();
    }
}

#[test]
fn a_plugin_in_the_thread_of_a_hung_one_is_not_reported_as_stopped() {
    for imitation in ALL_VERSIONS {
        let mut world = running(imitation, TREE);
        hang_loadavg(&mut world, Hang::InTransaction);
        world.run_for(120 * SECOND_US);
        assert_eq!(problems(&world), [HANGS, "plugin meminfo is blocked on node-2"], "{imitation:?}");
        assert_eq!(world.history.told(PLUGIN_STOPPED), []);
        assert_eq!(world.history.told(PLUGIN_RECOVERED), []);
        world.assert_converges();
    }
}

#[test]
fn a_plugin_that_hangs_in_its_first_sample_is_reported() {
    let mut world = World::new(1, Imitation::V45, read(TREE));
    hang_loadavg(&mut world, Hang::InTransaction);
    world.start_maestro();
    world.run_for(40 * SECOND_US);
    assert_eq!(problems(&world), [HANGS, "plugin meminfo is blocked on node-2"]);
    world.assert_converges();
}

#[test]
fn on_4_5_a_plugin_that_hangs_before_its_transaction_gets_no_stop() {
    let mut world = running(Imitation::V45, &exclusive());
    let begin_us = world.now_us();
    hang_loadavg(&mut world, Hang::BeforeTransaction);
    world.run_for(120 * SECOND_US);
    assert_eq!(problems(&world), ["plugin loadavg is blocked on node-2"]);
    assert_only_loadavg_is_missing(&world, begin_us);
    world.configure(read(&exclusive().replace("schema: loadavg", "schema: load")));
    world.run_for(30 * SECOND_US);
    assert_change_is_withheld(&mut world);
    recover(&mut world);
    world.assert_converges();
}

/// Its metric set looks like that of a hung plugin.
#[test]
fn on_4_5_a_plugin_that_fails_in_its_transaction_is_started_again() {
    let mut world = running(Imitation::V45, TREE);
    let plugins_failing_in_transaction = ["loadavg".to_owned()].into();
    world.set_conditions(&name("node-2"), Conditions { plugins_failing_in_transaction, ..Conditions::default() });
    world.run_for(60 * SECOND_US);
    assert_eq!(problems(&world), [format!("plugin loadavg {PLUGIN_STOPPED} on node-2")]);
    assert_eq!(world.history.told(PLUGIN_RECOVERED), []);
    recover(&mut world);
    world.run_for(60 * SECOND_US);
    assert_eq!((problems(&world), world.verdict().0), (vec![], Verdict::Ok));
    world.assert_converges();
}

#[test]
fn a_configuration_change_waits_until_the_plugin_no_longer_hangs() {
    let edits = [
        ("schema: loadavg", "schema: load"),
        ("true, interval: 1s", "true, interval: 500ms"),
        ("[ meminfo, loadavg ]", "[ meminfo ]"),
    ];
    // After 1.1 s, maestro has usually not seen the hang yet.
    for (imitation, after_us) in [(Imitation::V45, 1_100_000), (Imitation::Main, 30 * SECOND_US)] {
        for (old, new) in edits {
            let mut world = running(imitation, &exclusive());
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
fn a_maestro_that_starts_with_a_changed_configuration_finds_the_hung_plugin_first() {
    for imitation in ALL_VERSIONS {
        let mut world = running(imitation, TREE);
        world.stop_maestro();
        hang_loadavg(&mut world, Hang::InTransaction);
        world.run_for(5 * SECOND_US);
        world.configure(read(&TREE.replace("schema: loadavg", "schema: load")));
        world.start_maestro();
        world.run_for(40 * SECOND_US);
        assert!(problems(&world).contains(&HANGS.to_owned()), "{imitation:?}: {:?}", problems(&world));
        assert_change_is_withheld(&mut world);
        recover(&mut world);
        world.assert_converges();
    }
}

#[test]
fn a_plugin_is_not_said_to_sample_again_because_its_daemon_went_down() {
    let mut world = running(Imitation::V45, TREE);
    let failing_plugins = ["loadavg".to_owned()].into();
    world.set_conditions(&name("node-2"), Conditions { failing_plugins, ..Conditions::default() });
    world.run_for(30 * SECOND_US);
    world.kill(&name("node-2"));
    world.run_for(20 * SECOND_US);
    assert_eq!(world.history.told(PLUGIN_RECOVERED), []);
    assert_eq!(world.history.told("plugin loadavg was not sampling: about").len(), 1, "the loss is still counted");
    world.assert_converges();
}
