//! Push updaters are replaced and moved without a gap, although they ask for their metric sets only at their own ticks.
//! A fault upstream of them is found, although no fetch of theirs hangs.

use std::collections::BTreeSet;

use maestro::report::catalog::events::failover::BlockedProducersDelivered;
use maestro::simulation::daemon::LdmsVersion;

use super::blocked_paths::{SITE, UNPLUGGED};
use crate::harness::clusters::{TREE, edited, read};
use crate::harness::faults::FaultKind;
use crate::harness::scenarios::name;
use crate::harness::seeds::run_seeds;
use crate::harness::shape::Shape;
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{MS_US, SECOND_US, World};

/// Samples are pushed every second, to updaters that tick every 20 s.
fn pushed_tree() -> String {
    let push = "interval: 20s, mode: onchange";
    edited(TREE, &[("interval: 1s, offset: 200ms", push), ("interval: 1s, offset: 400ms", push)])
}

/// Returns the samples of the first five nodes that have no row since `begin_us`.
fn lost(world: &World, begin_us: u64) -> Vec<String> {
    let stored: BTreeSet<_> =
        world.network.rows.iter().map(|row| (&*row.instance, row.sampled_us / SECOND_US)).collect();
    let seconds = begin_us / SECOND_US..world.now_us() / SECOND_US - 4;
    let samples = (1..=5).flat_map(|node| seconds.clone().map(move |second| (format!("node-{node}/meminfo"), second)));
    let missing = samples.filter(|(set, second)| !stored.contains(&(set.as_str(), *second)));
    missing.map(|(set, second)| format!("{set} at {} s", World::seconds_at(second * SECOND_US))).collect()
}

/// Makes each change at another time between two ticks.
fn assert_loses_nothing(yaml: &str, changes: &[&(dyn Fn(&mut World) + Sync)]) {
    run_seeds(&Vec::from_iter(0..6), |seed| {
        let mut world = World::new(seed, [LdmsVersion::V45, LdmsVersion::V44][seed as usize % 2], read(yaml));
        world.skip_convergence_check();
        world.start_maestro();
        world.run_for(90 * SECOND_US + seed * 3_370 * MS_US);
        let begin_us = world.now_us();
        for change in changes {
            change(&mut world);
            world.run_for(130 * SECOND_US);
        }
        let mut failures = lost(&world, begin_us);
        for aggregator in ["agg-1", "agg-2", "agg-3", "top"].map(name) {
            let updaters = world.updaters_on(&aggregator).into_keys();
            failures.extend(
                updaters.filter(|name| name.starts_with("boost-")).map(|name| format!("{aggregator} keeps {name}")),
            );
        }
        failures
    });
}

#[test]
fn new_node_and_new_interval_cost_the_other_nodes_nothing() {
    use_variants(&[Variant::Advertise, Variant::Aliased, Variant::Sets, Variant::Peers]);
    let add = |world: &mut World| world.configure(read(&pushed_tree()));
    let replace = |world: &mut World| world.configure(read(&pushed_tree().replace("20s", "10s")));
    assert_loses_nothing(
        &pushed_tree().replace(r#"endpoints: "node-[1-6]"#, r#"endpoints: "node-[1-5]"#),
        &[&add, &replace],
    );
}

#[test]
fn bridge_does_not_delay_the_removal_of_a_producer() {
    use_variants(&[Variant::Advertise]);
    let yaml = |last: u8| {
        let endpoints = format!(r#"endpoints: "node-[1-{last}]"#);
        read(&pushed_tree().replace("20s", "10m").replace(r#"endpoints: "node-[1-6]"#, &endpoints))
    };
    let mut world = World::new(0, LdmsVersion::V45, yaml(5));
    world.skip_convergence_check();
    world.start_maestro();
    world.run_for(30 * SECOND_US);
    world.configure(yaml(4));
    world.run_for(30 * SECOND_US);
    let producers = ["agg-1", "agg-2", "agg-3"].map(|aggregator| world.producers_on(&name(aggregator)));
    assert!(producers.iter().all(|all| all.keys().all(|name| !name.starts_with("node-5"))), "{producers:?}");
}

#[test]
fn drain_and_undrain_lose_nothing() {
    use_variants(&[Variant::Peers, Variant::Advertise, Variant::Aliased, Variant::Sets]);
    let yaml = pushed_tree().replacen(
        "interval: 20s, mode: onchange } ] } ] }\nsamplers",
        "interval: 1s } ] } ] }\nsamplers",
        1,
    );
    let (drain, undrain) =
        (|world: &mut World| world.drain(&name("agg-1")), |world: &mut World| world.undrain(&name("agg-1")));
    assert_loses_nothing(&yaml, &[&drain, &undrain]);
}

/// Returns a world whose stores get their samples pushed, 3 s after a sample.
fn pushing_to_stores(shape: Shape) -> World {
    let updater = "'agg-[1-3]', reconnect: 1s, updaters: [ {";
    let yaml = edited(&shape.yaml(), &[(updater, &format!("{updater} mode: onchange,"))]);
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(&yaml));
    shape.settle(&mut world, 2 * shape.interval_us + 3 * SECOND_US);
    world.skip_convergence_check();
    world
}

#[test]
fn failure_upstream_of_pushes_is_cured_and_an_aggregator_out_of_reach_keeps_its_producers() {
    for fault in [FaultKind::Hanging, FaultKind::WithoutPower, FaultKind::OutOfReach { refuses: false }] {
        let mut world = pushing_to_stores(Shape { tops: 1, ..SITE });
        let (begin_us, owners) = (world.now_us(), world.owners());
        world.inject(fault.into(), &[name("agg-1")]);
        world.run_for(75 * SECOND_US);
        assert_eq!(world.inexact_samples(begin_us), [""; 0], "{fault:?}");
        assert_eq!(world.owners() == owners, matches!(fault, FaultKind::OutOfReach { .. }), "{fault:?}");
    }
}

#[test]
fn loss_of_pushes_by_a_blocked_path_is_reported_and_a_restart_is_no_blocked_path() {
    for is_blocked in [true, false] {
        // The simulator fetches what ldmsd pushes, so a connection is idle long enough to be closed only at this interval.
        let (mut world, store) = (pushing_to_stores(Shape { interval_us: 20 * SECOND_US, ..SITE }), name("top-1"));
        if is_blocked {
            world.inject(UNPLUGGED, &[store]);
        } else {
            for daemon in [store, name("agg-1"), name("node-3")] {
                world.kill(&daemon);
                world.run_for(20 * SECOND_US);
                world.restart(&daemon);
                world.run_for(40 * SECOND_US);
            }
        }
        world.run_for(180 * SECOND_US);
        let mut reports = world.history.events_of::<BlockedProducersDelivered>();
        assert_eq!(reports.any(|(_, event, _)| event.line().contains("lost")), is_blocked);
    }
}

/// Some of the outages end just as the search moves the node, so that a handover overlaps its first samples.
#[test]
fn link_outage_of_a_sampler_that_pushes_has_an_estimate() {
    let shape = Shape { interval_us: 20 * SECOND_US, ..SITE };
    let updater = "'node-[1-6]', reconnect: 1s, updaters: [ {";
    let yaml = edited(&shape.yaml(), &[(updater, &format!("{updater} mode: onchange,"))]);
    run_seeds(&Vec::from_iter((160..176).chain([200])), |outage_s| {
        let (mut world, node) = (World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(&yaml)), [name("node-1")]);
        shape.settle(&mut world, 2 * shape.interval_us + SECOND_US);
        world.skip_convergence_check();
        let begin_us = world.now_us();
        world.inject(UNPLUGGED, &node);
        world.run_for(outage_s * SECOND_US);
        world.revert(UNPLUGGED, &node);
        world.run_for(300 * SECOND_US);
        let reports = world.history.events_of::<BlockedProducersDelivered>();
        let counted: u64 = reports.filter_map(|(_, event, _)| Some(event.gap.as_ref()?.samples)).sum();
        let (lost, _) = world.count_missing(begin_us);
        let is_close = counted > 0 && counted.abs_diff(lost) <= 2;
        Vec::from_iter((!is_close).then(|| format!("{counted} of {lost} lost samples are counted")))
    });
}
