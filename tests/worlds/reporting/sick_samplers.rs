//! One rule rates the faults of single samplers, and daemons that keep restarting have a condition.

use std::time::Duration;

use maestro::cli::commands::format_daemon_details;
use maestro::config::model::Relations;
use maestro::ldmsd::LdmsVersion;
use maestro::report::Code;
use maestro::report::catalog::daemons::{AggregatorKeepsRestarting, SamplerDown, SamplerKeepsRestarting};
use maestro::report::catalog::plugins::{PluginHung, PluginStopped};
use maestro::report::status::notifications::{NotificationState, Snapshot};
use maestro::report::status::{self, Verdict};
use maestro::simulation::daemon::{Conditions, Hang};

use crate::harness::clusters::{TREE, edited, read};
use crate::harness::scenarios::{name, running_world};
use crate::harness::variants::{Variant, in_each, use_variants};
use crate::harness::world::{SECOND_US, World};

#[derive(Debug, Clone, Copy)]
enum Fault {
    Dead,
    Hung,
    Stopped,
    Crashing,
}

const FAULTS: [(Fault, Code); 4] = [
    (Fault::Dead, SamplerDown::CODE),
    (Fault::Hung, PluginHung::CODE),
    (Fault::Stopped, PluginStopped::CODE),
    (Fault::Crashing, SamplerKeepsRestarting::CODE),
];

fn twenty_nodes() -> String {
    TREE.replace("[1-6]", "[1-20]")
}

/// Follows the status every second, as the notifier does.
#[derive(Default)]
struct Watcher {
    state: NotificationState,
    notified: Vec<Code>,
}

impl Watcher {
    fn run(&mut self, world: &mut World, seconds: u64) {
        for _ in 0..seconds {
            world.run_for(SECOND_US);
            let status = world.joined_status();
            for pending in self.state.poll(&Snapshot::of(&status), Duration::from_secs(30)) {
                self.notified.push(pending.notification.code.clone());
                self.state.record_delivery(pending, status.at_ms);
            }
        }
    }

    fn restart(&mut self, world: &mut World, daemons: &[&str]) {
        daemons.iter().for_each(|daemon| world.kill(&name(daemon)));
        self.run(world, 2);
        daemons.iter().for_each(|daemon| world.restart(&name(daemon)));
        self.run(world, 15);
    }

    /// Lets a fault of `loadavg` or of the whole ldmsd last for about two minutes.
    fn play(&mut self, world: &mut World, fault: Fault, nodes: &[&str]) {
        let (mut conditions, plugin) = (Conditions::default(), "loadavg".to_owned());
        match fault {
            Fault::Crashing => return (0..7).for_each(|_| self.restart(world, nodes)),
            Fault::Dead => nodes.iter().for_each(|node| world.kill(&name(node))),
            Fault::Hung => conditions.hanging_plugins.extend([(plugin, Hang::InTransaction)]),
            Fault::Stopped => conditions.failing_plugins.extend([plugin]),
        }
        if conditions != Conditions::default() {
            nodes.iter().for_each(|node| world.set_conditions(&name(node), conditions.clone()));
        }
        self.run(world, 120);
    }
}

/// Returns the results without and with `--tolerate 10`, and the codes of the conditions that count.
fn told(world: &mut World) -> (Verdict, Verdict, Vec<Code>) {
    world.skip_convergence_check();
    let status = world.joined_status();
    let counting = status.assessment.conditions.iter().filter(|it| it.is_warning() && !it.is_harmless);
    (status.verdict(0), status.verdict(10), counting.map(|condition| condition.code.clone()).collect())
}

#[test]
fn one_sick_node_has_one_warning_and_one_notification_and_is_critical_itself() {
    in_each(&[Variant::Peers, Variant::Aliased], || {
        for (fault, code) in FAULTS {
            let (mut world, mut watcher) = (running_world(LdmsVersion::V45, &twenty_nodes()), Watcher::default());
            watcher.play(&mut world, fault, &["node-4"]);
            assert_eq!(told(&mut world), (Verdict::Warning, Verdict::Ok, vec![code.clone()]), "{fault:?}");
            assert_eq!(watcher.notified, [code], "{fault:?}");
            let (status, cluster) = (world.joined_status(), &world.topology);
            let details = status::daemon_details(cluster, &Relations::of(cluster), &status, "node-4").unwrap();
            assert!(format_daemon_details(&details, &status).starts_with("CRITICAL"), "{fault:?}");
        }
    });
}

#[test]
fn more_than_a_tenth_is_critical_also_for_a_mix_of_faults() {
    use_variants(&[Variant::Peers]);
    for (fault, _) in FAULTS {
        for others in [fault, Fault::Dead] {
            let (mut world, mut watcher) = (running_world(LdmsVersion::V45, &twenty_nodes()), Watcher::default());
            if matches!(others, Fault::Dead) {
                watcher.play(&mut world, others, &["node-1", "node-9"]);
                watcher.play(&mut world, fault, &["node-4"]);
            } else {
                watcher.play(&mut world, fault, &["node-1", "node-4", "node-9"]);
            }
            let (plain, tolerant, _) = told(&mut world);
            assert_eq!((plain, tolerant), (Verdict::Critical, Verdict::Critical), "{fault:?} {others:?}");
        }
    }
}

#[test]
fn hang_on_the_only_node_with_a_plugin_is_critical() {
    use_variants(&[Variant::Peers]);
    let yaml = edited(
        &twenty_nodes(),
        &[("[ meminfo, loadavg ] }", "[ meminfo ] }, { daemons: node-4, plugins: [ loadavg ] }")],
    );
    let mut world = running_world(LdmsVersion::V45, &yaml);
    Watcher::default().play(&mut world, Fault::Hung, &["node-4"]);
    assert_eq!(told(&mut world), (Verdict::Critical, Verdict::Critical, vec![PluginHung::CODE]));
}

#[test]
fn two_rolling_restarts_and_the_restarts_of_a_drained_node_raise_nothing() {
    use_variants(&[Variant::Peers]);
    let (mut world, mut watcher) = (running_world(LdmsVersion::V45, TREE), Watcher::default());
    for daemon in ["node-1", "node-2", "agg-1", "top"].repeat(2) {
        watcher.restart(&mut world, &[daemon]);
    }
    world.drain(&name("node-3"));
    watcher.play(&mut world, Fault::Crashing, &["node-3"]);
    world.undrain(&name("node-3"));
    watcher.run(&mut world, 10);
    assert_eq!((told(&mut world), watcher.notified), ((Verdict::Ok, Verdict::Ok, vec![]), vec![]));
    let (status, cluster) = (world.joined_status(), &world.topology);
    let nodes = status::nodes(cluster, &Relations::of(cluster), &status, Some("node-[2-4]")).unwrap();
    assert_eq!(Vec::from_iter(nodes.iter().map(|node| node.restarts)), [Some(2), None, None]);
}

#[test]
fn store_that_keeps_restarting_is_critical_across_a_restart_of_maestro_until_it_stays_up() {
    use_variants(&[Variant::Peers]);
    let (mut world, mut watcher) = (running_world(LdmsVersion::V45, TREE), Watcher::default());
    watcher.play(&mut world, Fault::Crashing, &["top"]);
    world.start_maestro();
    watcher.run(&mut world, 10);
    assert_eq!(told(&mut world), (Verdict::Critical, Verdict::Critical, vec![AggregatorKeepsRestarting::CODE]));
    assert!(world.joined_status().assessment.conditions[0].advice.contains("full disk"));
    watcher.run(&mut world, 40);
    assert_eq!(told(&mut world).0, Verdict::Ok);
}

#[test]
fn restart_of_an_instance_repeats_no_notification() {
    use_variants(&[Variant::Peers]);
    for fault in [Fault::Dead, Fault::Hung] {
        let (mut world, mut watcher) = (World::new(1, LdmsVersion::V45, read(TREE)), Watcher::default());
        world.start_instances(3);
        world.run_for(40 * SECOND_US);
        watcher.play(&mut world, fault, &["node-2"]);
        for instance in 1..=3 {
            world.stop_instance(instance, true);
            watcher.run(&mut world, 1);
            world.start_instance(instance);
            watcher.run(&mut world, 60);
        }
        assert_eq!(watcher.notified.len(), 1, "{fault:?}: {:?}", watcher.notified);
        world.skip_convergence_check();
    }
}

#[test]
fn quick_restart_of_other_nodes_does_not_make_a_hang_critical() {
    use_variants(&[Variant::Peers]);
    let (mut world, mut watcher) = (running_world(LdmsVersion::V45, &twenty_nodes()), Watcher::default());
    watcher.play(&mut world, Fault::Hung, &["node-4"]);
    for node in ["node-1", "node-9"] {
        world.kill(&name(node));
    }
    watcher.run(&mut world, 10);
    assert_eq!((told(&mut world).0, watcher.notified), (Verdict::Warning, vec![PluginHung::CODE]));
}

#[test]
fn sampler_with_slow_restarts_has_one_condition_and_is_down_once_they_end() {
    use_variants(&[Variant::Peers]);
    let (mut world, mut watcher) = (running_world(LdmsVersion::V45, &twenty_nodes()), Watcher::default());
    watcher.play(&mut world, Fault::Crashing, &["node-4"]);
    for down_s in [20, 35, 60] {
        world.kill(&name("node-4"));
        watcher.run(&mut world, down_s);
        assert_eq!(told(&mut world).2, [SamplerKeepsRestarting::CODE]);
        watcher.restart(&mut world, &["node-4"]);
    }
    world.kill(&name("node-4"));
    watcher.run(&mut world, 240);
    assert_eq!(told(&mut world).2, [SamplerDown::CODE]);
}
