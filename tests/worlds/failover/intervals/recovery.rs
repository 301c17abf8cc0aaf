//! Recovery from single faults waits neither for a long interval nor for a long `reconnect`.

use std::collections::{BTreeMap, BTreeSet};

use maestro::ldmsd::{Attribute, Verb};
use maestro::report::catalog::events::balancing::HandoverComplete;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::read;
use crate::harness::faults::FaultKind;
use crate::harness::scenarios::name;
use crate::harness::seeds::run_seeds;
use crate::harness::shape::{SHAPE, Shape, names};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{MS_US, SECOND_US, World};

fn numbers(count: u64) -> Vec<u64> {
    (0..count).collect()
}

#[test]
fn aggregator_that_hangs_while_it_is_handed_over_costs_one_sample_more_than_another_hang() {
    use_variants(&[Variant::Sets, Variant::Peers, Variant::Advertise, Variant::Aliased]);
    run_seeds(&numbers(4), |seed| {
        let shape = Shape { nodes: 4, aggregators: 2, tops: 2, interval_us: SECOND_US, ..SHAPE };
        let mut world = shape.world(seed);
        world.kill(&name("top-2"));
        shape.settle(&mut world, 0);
        let before = world.owners();
        world.restart(&name("top-2"));
        while world.owners() == before {
            world.run_for(10 * MS_US);
        }
        let ((_, producer), _) = world.owners().into_iter().find(|(_, owner)| *owner == name("top-2")).unwrap();
        world.run_for(seed * 700 * MS_US);
        world.hang(&name(&producer[.."agg-1".len()]));
        shape.finish(world, 4)
    });
}

#[test]
fn unresponsive_aggregator_between_two_slow_fetches_costs_at_most_one_sample() {
    use_variants(&[Variant::Peers, Variant::Advertise, Variant::Aliased, Variant::Sets]);
    run_seeds(&numbers(4), |seed| {
        let shape = Shape { interval_us: [5, 20][seed as usize % 2] * SECOND_US, reconnect_s: 20, ..SHAPE };
        let fault = [FaultKind::Hanging, FaultKind::WithoutPower][seed as usize / 2];
        let mut world = shape.world(seed);
        shape.settle(&mut world, SECOND_US + seed * shape.interval_us / 8);
        world.begin_fault(&name("agg-1"), fault);
        let mut failures = shape.excess_losses(&mut world, u64::from(shape.interval_us == 5 * SECOND_US));
        world.recovers(&name("agg-1"), fault);
        failures.extend(shape.finish(world, 0));
        failures
    });
}

#[test]
fn unreachable_aggregator_stays_connected_while_it_delivers_and_costs_no_sample_when_it_hangs_later() {
    use_variants(&[Variant::Sets]);
    let mut world = SHAPE.world(0);
    SHAPE.settle(&mut world, 2 * SECOND_US);
    let begin_us = world.now_us();
    world.cut(&name("agg-1"), false);
    let mut failures = SHAPE.excess_losses(&mut world, 0);
    assert_eq!(world.history.commands_since(begin_us).filter(|sent| sent.command.verb == Verb::PrdcrStop).count(), 0);
    world.hang(&name("agg-1"));
    failures.extend(SHAPE.finish(world, 0));
    assert_eq!(failures, [""; 0]);
}

#[test]
fn restarted_node_loses_none_of_the_samples_that_it_takes() {
    use_variants(&[Variant::Advertise, Variant::Aliased, Variant::Sets, Variant::Peers]);
    run_seeds(&numbers(6), |seed| {
        let shape = Shape { interval_us: 10 * SECOND_US, reconnect_s: [2, 120][seed as usize % 2], ..SHAPE };
        let mut world = shape.world(seed);
        shape.settle(&mut world, (1 + seed) * SECOND_US);
        world.kill(&name("node-1"));
        world.run_for([10 * MS_US, SECOND_US][seed as usize / 3]);
        world.restart(&name("node-1"));
        shape.finish(world, 0)
    });
}

#[test]
fn restarted_node_of_another_instance_loses_no_sample() {
    use_variants(&[Variant::Peers]);
    let mut world = SHAPE.world(0);
    world.start_instances(3);
    SHAPE.settle(&mut world, 2 * SECOND_US);
    for node in ["node-1", "node-2", "node-3", "node-4"].map(name) {
        world.kill(&node);
        world.run_for(2 * SECOND_US);
        world.restart(&node);
    }
    assert_eq!(SHAPE.finish(world, 0), [""; 0]);
}

#[test]
fn restarted_node_that_advertises_itself_loses_no_sample() {
    use_variants(&[Variant::Peers]);
    let mut world = Shape { advertises: true, ..SHAPE }.world(1);
    SHAPE.settle(&mut world, 2 * SECOND_US);
    world.kill(&name("node-1"));
    world.run_for(SECOND_US);
    world.restart(&name("node-1"));
    assert_eq!(SHAPE.finish(world, 0), [""; 0]);
}

#[test]
fn node_whose_network_returns_loses_no_later_sample() {
    use_variants(&[Variant::Advertise, Variant::Peers, Variant::Aliased]);
    run_seeds(&numbers(24), |seed| {
        let shape = Shape { interval_us: 10 * SECOND_US, reconnect_s: 20, ..SHAPE };
        let mut world = shape.world(seed);
        // The instance that repairs the connection cannot restart the advertisers of another instance's node.
        world.start_instances(3);
        shape.settle(&mut world, 8 * SECOND_US);
        let node = &names("node", shape.nodes)[seed as usize / 2 % shape.nodes];
        world.cut_off(node);
        world.run_for(13 * SECOND_US + seed * 500 * MS_US);
        world.rejoin(node);
        let returned_us = world.now_us();
        world.run_for(60 * SECOND_US);
        let inexact = [world.samples_missing(returned_us), world.samples_doubled(returned_us)].concat();
        world.assert_converges();
        inexact
    });
}

#[test]
fn restart_of_the_only_aggregator_between_two_samples_loses_nothing() {
    use_variants(&[Variant::Peers, Variant::Advertise, Variant::Aliased, Variant::Sets]);
    run_seeds(&numbers(3), |seed| {
        let shape = Shape { aggregators: 1, reconnect_s: [1, 120][seed as usize % 2], ..SHAPE };
        let mut world = shape.world(seed);
        shape.settle(&mut world, 2 * SECOND_US);
        let aggregator = name(["agg-1", "top-1"][seed as usize / 2]);
        world.kill(&aggregator);
        world.run_for(SECOND_US);
        world.restart(&aggregator);
        shape.finish(world, 0)
    });
}

#[test]
fn nodes_that_boot_together_share_their_temporary_updaters() {
    use_variants(&[Variant::Sets]);
    let shape = Shape { nodes: 40, reconnect_s: 20, ..SHAPE };
    let mut world = shape.world(1);
    shape.settle(&mut world, 2 * SECOND_US);
    let begin_us = world.now_us();
    let nodes = names("node", shape.nodes);
    for node in &nodes {
        world.kill(node);
    }
    for node in &nodes {
        world.run_for(250 * MS_US);
        world.restart(node);
    }
    assert_eq!(shape.excess_losses(&mut world, 0), [""; 0]);

    let mut running: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for sent in world.history.commands.iter().filter(|sent| sent.at_us >= begin_us) {
        let updaters = running.entry(&sent.daemon).or_default();
        if sent.command.verb == Verb::UpdtrStart {
            updaters.insert(sent.command.get(Attribute::Name));
        } else if sent.command.verb == Verb::UpdtrStop {
            updaters.remove(&sent.command.get(Attribute::Name));
        }
        // A batch of temporary updaters starts each second and runs for 3.5 s. A downstream aggregator may have two in
        // a batch.
        assert!(updaters.len() <= 8, "{} runs {updaters:?}", sent.daemon);
    }
    world.assert_converges();
}

#[test]
fn failover_reaches_the_stores_on_every_branch_of_a_diamond() {
    use_variants(&[Variant::Sets]);
    // `join` collects from `mid-b` and from `mid-c`. `top-1` collects from `mid-a` only.
    let levels = [
        ("agg-[1-2]", "node-[1-6]"),
        ("mid-a", "agg-[1-2]"),
        ("mid-b", "agg-[1-2]"),
        ("mid-c", "agg-[1-2]"),
        ("join", "mid-b,mid-c"),
        ("top-1", "mid-a"),
    ];
    let endpoints = "endpoints: [ { ports: 411, maestro_comm: true } ]";
    let updaters = "updaters: [ { interval: 20s } ]";
    let daemon = |names| format!("  - {{ names: '{names}', hosts: '{names}', {endpoints} }}\n");
    let group =
        |(names, peers)| format!("  - {{ daemons: '{names}', peers: [ {{ daemons: '{peers}', {updaters} }} ] }}\n");
    let yaml = format!(
        "daemons:\n{}{}aggregators:\n{}samplers: [ {{ daemons: 'node-[1-6]', plugins: [ meminfo ] }} ]
plugins: {{ meminfo: {{ interval: 20s }}, store_csv: {{ config: {{ path: /data }} }} }}
stores: {{ meminfo: {{ daemons: top-1, plugin: store_csv, container: c, schema: meminfo }} }}\n",
        daemon("node-[1-6]"),
        levels.map(|(names, _)| daemon(names)).concat(),
        levels.map(group).concat(),
    );
    // Just before a sample, the regular ticks come too late to look the sets up.
    for phase_s in [2, 19] {
        let mut world = World::new(1, LdmsVersion::V45, read(&yaml));
        SHAPE.settle(&mut world, phase_s * SECOND_US);
        world.kill(&name("agg-1"));
        assert_eq!(SHAPE.excess_losses(&mut world, 0), [""; 0]);
        world.skip_convergence_check();
    }
}

#[test]
fn advertisers_do_not_wait_for_their_reconnect_interval_when_the_whole_site_restarts() {
    use_variants(&[Variant::Peers, Variant::Advertise, Variant::Aliased, Variant::Sets]);
    run_seeds(&numbers(4), |seed| {
        let shape = Shape { advertises: true, reconnect_s: 120, ..SHAPE };
        let mut world = shape.world(seed);
        if seed == 3 {
            world.start_instances(3);
        }
        shape.settle(&mut world, 2 * SECOND_US);
        let daemons = [names("node", shape.nodes), names("agg", shape.aggregators), names("top", shape.tops)].concat();
        daemons.iter().for_each(|daemon| world.kill(daemon));
        // The samplers are configured first, so their first attempt to advertise fails.
        for daemon in &daemons {
            world.run_for(if daemon.starts_with("node") { 100 * MS_US } else { 2 * SECOND_US });
            world.restart(daemon);
        }
        shape.finish(world, 0)
    });
}

#[test]
fn node_that_is_power_cycled_is_collected_before_its_reconnect_interval_has_passed() {
    use_variants(&[Variant::Sets, Variant::Peers, Variant::Advertise, Variant::Aliased]);
    run_seeds(&numbers(3), |seed| {
        let shape = Shape { interval_us: SECOND_US, reconnect_s: 120, ..SHAPE };
        let mut world = shape.world(seed);
        shape.settle(&mut world, 600 * MS_US);
        world.power_off(&name("node-1"));
        world.run_for(2_700 * MS_US);
        world.power_on(&name("node-1"));
        world.run_for(10 * SECOND_US);
        shape.finish(world, 0)
    });
}

#[test]
fn new_owner_that_stops_responding_at_the_end_of_a_handover_costs_one_sample_more_than_another_hang() {
    use_variants(&[Variant::Sets, Variant::Peers, Variant::Advertise, Variant::Aliased]);
    run_seeds(&numbers(12), |seed| {
        let interval_us = [1, 10][seed as usize % 2] * SECOND_US;
        let shape = Shape { nodes: 4, aggregators: 2, interval_us, ..SHAPE };
        let mut world = shape.world(seed);
        world.drain(&name("agg-2"));
        shape.settle(&mut world, SECOND_US / 2);
        world.undrain(&name("agg-2"));
        while world.history.count::<HandoverComplete>() == 0 {
            world.run_for(MS_US);
        }
        // The downstream aggregator is about to look the sets up on the new owner, or has just done so.
        world.run_for(seed / 2 * seed / 2 * 20 * MS_US);
        world.cut_off(&name("agg-2"));
        let allowed = if interval_us == SECOND_US { 5 } else { 1 };
        shape.finish(world, allowed)
    });
}

#[test]
fn node_that_restarts_while_maestro_is_down_loses_no_sample_once_it_is_configured() {
    use_variants(&[Variant::Sets]);
    let mut world = SHAPE.world(1);
    SHAPE.settle(&mut world, SECOND_US);
    world.stop_maestro();
    world.kill(&name("node-1"));
    world.restart(&name("node-1"));
    world.run_for(3 * SECOND_US);
    world.start_maestro();
    assert_eq!(SHAPE.finish(world, 0), [""; 0]);
}

#[test]
fn node_that_restarts_with_maestro_does_not_make_a_running_site_look_like_a_starting_one() {
    use_variants(&[Variant::Advertise]);
    let shape = Shape { interval_us: 60 * SECOND_US, ..SHAPE };
    let mut world = shape.world(1);
    shape.settle(&mut world, 5 * SECOND_US);
    world.stop_maestro();
    world.kill(&name("node-1"));
    world.restart(&name("node-1"));
    world.start_maestro();

    world.run_for(20 * SECOND_US);

    let (verdict, sentence) = world.verdict();
    assert_eq!(verdict, Verdict::Ok, "{sentence}");
    assert_eq!(shape.finish(world, 0), [""; 0]);
}

#[test]
fn node_that_restarts_between_two_samples_loses_one_at_an_interval_of_a_second() {
    use_variants(&[Variant::Advertise, Variant::Aliased, Variant::Sets, Variant::Peers]);
    run_seeds(&numbers(8), |seed| {
        let shape = Shape { interval_us: SECOND_US, reconnect_s: [1, 20][seed as usize % 2], ..SHAPE };
        let mut world = shape.world(seed);
        shape.settle(&mut world, 400 * MS_US);
        world.kill(&name("node-1"));
        world.run_for(10 * MS_US);
        world.restart(&name("node-1"));
        shape.finish(world, 1)
    });
}

#[test]
fn nodes_that_boot_together_get_one_temporary_updater_per_second_and_aggregator() {
    use_variants(&[Variant::Peers]);
    let shape = Shape { nodes: 120, interval_us: SECOND_US, ..SHAPE };
    let mut world = shape.world(1);
    shape.settle(&mut world, 0);
    let nodes = names("node", shape.nodes);
    nodes.iter().for_each(|node| world.kill(node));
    world.run_for(2 * SECOND_US);
    let begin_us = world.now_us();
    for node in &nodes {
        world.restart(node);
        world.run_for(25 * MS_US);
    }
    world.run_for(10 * SECOND_US);
    for aggregator in ["agg-2", "top-1"].map(name) {
        let sent = world.history.commands_since(begin_us).filter(|sent| sent.daemon == aggregator);
        let added = sent.filter(|sent| sent.command.verb == Verb::UpdtrAdd).count();
        assert!((1..=8).contains(&added), "{aggregator}: {added}");
    }
    world.assert_converges();
}

#[test]
fn aggregator_that_restarts_while_maestro_is_down_loses_no_sample_that_is_still_on_offer() {
    use_variants(&[Variant::Aliased, Variant::Sets, Variant::Peers, Variant::Advertise]);
    run_seeds(&numbers(6), |seed| {
        let shape = Shape { advertises: true, interval_us: 5 * SECOND_US, reconnect_s: 20, ..SHAPE };
        let mut world = shape.world(seed);
        shape.settle(&mut world, 100 * MS_US);
        let begin_us = world.now_us() - 2 * SECOND_US;
        world.stop_maestro();
        world.kill(&name("agg-2"));
        world.restart(&name("agg-2"));
        world.run_for(SECOND_US + seed * 200 * MS_US);

        world.start_maestro();
        world.run_for(8 * shape.interval_us);

        [world.samples_missing(begin_us), world.end()].concat()
    });
}
