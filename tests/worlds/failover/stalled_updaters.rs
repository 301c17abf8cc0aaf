//! An aggregator that responds but starts no fetch is replaced. Old samples alone move nothing.

use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::report::catalog::collection::DataPathBlocked;
use maestro::report::catalog::events::failover::BlockedProducersMoved;
use maestro::simulation::daemon::{Conditions, LdmsVersion};

use super::blocked_paths::{SITE, warnings};
use crate::harness::clusters::{edited, read};
use crate::harness::faults::{Fault, FaultKind};
use crate::harness::scenarios::name;
use crate::harness::seeds::run_seeds;
use crate::harness::shape::{Shape, names};
use crate::harness::variants::Variant;
use crate::harness::world::{SECOND_US, Samplers, World};

fn started(shape: Shape, version: LdmsVersion, variant: Variant, samplers: Samplers, yaml: &str) -> World {
    let mut world = World::in_variant(1, version, variant, samplers.rewrite(read(yaml)));
    world.begin_samplers(samplers);
    world.skip_convergence_check();
    shape.settle(&mut world, 2 * shape.interval_us + 13 * SECOND_US);
    world
}

fn hung_timers() -> Conditions {
    Conditions { has_hung_timers: true, ..Conditions::default() }
}

#[test]
fn producers_leave_in_the_time_of_a_blocked_path_and_return_after_a_restart() {
    run_seeds(&Vec::from_iter(0..24), |seed| {
        let kinds = [
            (Variant::Peers, Samplers::Managed, "agg-1"),
            (Variant::Advertise, Samplers::Managed, "agg-1"),
            (Variant::Peers, Samplers::Unmanaged, "agg-1"),
            (Variant::Peers, Samplers::Managed, "top-1"),
        ];
        let (variant, samplers, stalled) = kinds[seed as usize % 4];
        let interval_us = [1, 10, 60][seed as usize / 4 % 3] * SECOND_US;
        let shape = Shape { interval_us, is_auto: seed % 5 == 4 && matches!(samplers, Samplers::Managed), ..SITE };
        let version = [LdmsVersion::V45, LdmsVersion::V44][seed as usize / 12];
        let (mut world, stalled) = (started(shape, version, variant, samplers, &shape.yaml()), name(stalled));
        let (owners, promised_us) = (world.owners(), (60 * SECOND_US).max(5 * interval_us));
        let resumed_us = world.now_us() + promised_us;
        world.set_conditions(&stalled, hung_timers());
        world.run_for(3 * promised_us);
        let mut failures = world.samples_missing(resumed_us);
        let conditions = world.conditions_beside_bystanders();
        let blocked = conditions.iter().filter_map(|condition| condition.details.get::<DataPathBlocked>());
        assert_eq!(Vec::from_iter(blocked.map(|each| (&each.aggregator, each.is_stalled))), [(&stalled, true)]);

        world.set_conditions(&stalled, Conditions::default());
        world.kill(&stalled);
        world.restart(&stalled);
        world.run_for(3 * promised_us);
        assert_eq!(world.owners(), owners);
        failures.extend(warnings(&mut world));
        failures
    });
}

#[test]
fn old_samples_alone_move_nothing() {
    let nodes = names("node", SITE.nodes);
    let stop_plugins = |world: &mut World| {
        for node in &nodes[..2] {
            world.pause_daemons(Some(node));
            world.run_for(SECOND_US);
            let stop = Command::new(Verb::Stop).with(Attribute::Name, "meminfo");
            assert_eq!(world.network.request_from_other_client(node, &stop).unwrap().code, 0);
        }
    };
    let hang = |world: &mut World| world.inject(FaultKind::Hanging.into(), &nodes[..2]);
    let power_off = |world: &mut World| world.inject(FaultKind::WithoutPower.into(), &nodes[..2]);
    let pause = |world: &mut World| {
        world.inject(Fault::Paused, &[name("agg-1")]);
        world.set_conditions(&name("agg-1"), hung_timers());
    };
    let causes: [&dyn Fn(&mut World); 4] = [&stop_plugins, &hang, &power_off, &pause];
    for mode in ["pull", "auto_interval", "onchange"] {
        let updater = "'node-[1-6]', reconnect: 1s, updaters: [ {";
        let yaml = edited(&SITE.yaml(), &[(updater, &format!("{updater} mode: {mode},"))]);
        for (index, cause) in causes.iter().enumerate() {
            let mut world = started(SITE, LdmsVersion::V45, Variant::Peers, Samplers::Managed, &yaml);
            let owners = world.owners();
            cause(&mut world);
            world.run_for(200 * SECOND_US);
            assert_eq!((world.owners(), world.history.count::<BlockedProducersMoved>()), (owners, 0), "{mode} {index}");
        }
    }
}

#[test]
fn stall_of_a_sole_aggregator_is_counted_once() {
    let shape = Shape { aggregators: 1, ..SITE };
    let mut world = started(shape, LdmsVersion::V45, Variant::Peers, Samplers::Managed, &shape.yaml());
    let begin_us = world.now_us();
    world.set_conditions(&name("agg-1"), hung_timers());
    world.run_for(120 * SECOND_US);
    assert_eq!(warnings(&mut world).len(), 1);
    world.set_conditions(&name("agg-1"), Conditions::default());
    world.run_for(120 * SECOND_US);
    let counted: u64 = world.history.events.iter().filter_map(|(_, event)| Some(event.gap.as_ref()?.samples)).sum();
    let (lost, sets) = world.count_missing(begin_us - shape.interval_us);
    assert!(counted.abs_diff(lost) <= 2 * sets, "{counted} of {lost} lost samples are counted");
    assert_eq!(warnings(&mut world), [""; 0]);
}

#[test]
fn unmanaged_nodes_leave_for_an_aggregator_whose_own_nodes_are_off_and_stay_there() {
    let shape = Shape { aggregators: 2, ..SITE };
    let mut world = started(shape, LdmsVersion::V45, Variant::Peers, Samplers::Unmanaged, &shape.yaml());
    names("node", shape.nodes)[3..].iter().for_each(|node| world.kill(node));
    world.run_for(15 * SECOND_US);
    world.set_conditions(&name("agg-1"), hung_timers());
    world.run_for(45 * SECOND_US);
    for _ in 0..200 {
        world.run_for(SECOND_US);
        assert_eq!(world.sets_on(&name("agg-2")).len(), 3, "at {} s", world.seconds());
        assert!(world.owners().values().filter(|owner| **owner == "agg-2").count() >= 3);
    }
}

#[test]
fn drained_partner_stands_in_for_an_aggregator_that_stalls_during_the_drain() {
    run_seeds(&Vec::from_iter(0..16), |step| {
        let shape = Shape { aggregators: 2, ..SITE };
        let mut world = started(shape, LdmsVersion::V45, Variant::Peers, Samplers::Unmanaged, &shape.yaml());
        world.drain(&name("agg-2"));
        world.run_for(step * SECOND_US / 4);
        world.set_conditions(&name("agg-1"), hung_timers());
        world.run_for(180 * SECOND_US);
        world.samples_missing(world.now_us() - 60 * SECOND_US)
    });
}

#[test]
fn unmanaged_nodes_that_are_slower_than_the_file_says_move_nothing_under_auto() {
    let shape = Shape { is_auto: true, ..SITE };
    let slow = Shape { interval_us: 40 * SECOND_US, ..shape };
    let mut world = started(slow, LdmsVersion::V45, Variant::Peers, Samplers::Unmanaged, &slow.yaml());
    world.configure(Samplers::Unmanaged.rewrite(read(&shape.yaml())));
    world.run_for(300 * SECOND_US);
    assert_eq!(
        (world.history.raised::<DataPathBlocked>().len(), world.history.count::<BlockedProducersMoved>()),
        (0, 0)
    );
}
