//! A boot of the whole machine blames and overloads no aggregator, and the time in which a node was off is no loss.

use std::assert_matches;
use std::collections::BTreeMap;

use maestro::controller::Event;
use maestro::ha::Role;
use maestro::ldmsd::observation::ProducerState;
use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::report::catalog::events::daemons::SamplesNotFetched;
use maestro::simulation::daemon::{Conditions, LdmsVersion};
use maestro::util::Name;

use super::blocked_paths::{CUT, SITE, UNPLUGGED, warnings};
use crate::harness::clusters::read;
use crate::harness::faults::{Fault, FaultKind};
use crate::harness::scenarios::{name, sent};
use crate::harness::seeds::run_seeds;
use crate::harness::shape::{Shape, names};
use crate::harness::variants::Variant;
use crate::harness::world::{SECOND_US, Samplers, World};

const RACK: usize = 4;
const MACHINE: Shape = Shape { nodes: 4 * RACK, aggregators: 4, interval_us: 2 * SECOND_US, ..SITE };
const OFF: Fault = Fault::Daemon(FaultKind::WithoutPower);

fn started(seed: u64, samplers: Samplers) -> World {
    let mut world = World::in_variant(seed, LdmsVersion::V45, Variant::Peers, samplers.rewrite(read(&MACHINE.yaml())));
    world.begin_samplers(samplers);
    world.skip_convergence_check();
    MACHINE.settle(&mut world, 13 * SECOND_US);
    world
}

/// Runs for some seconds. Returns each aggregator that is blamed meanwhile, or has more than twice its share.
fn watch(world: &mut World, seconds: u64) -> Vec<String> {
    let mut failures = Vec::new();
    for _ in 0..seconds {
        world.run_for(SECOND_US);
        let mut loads: BTreeMap<Name, usize> = BTreeMap::new();
        world.owners().into_values().for_each(|owner| *loads.entry(owner).or_default() += 1);
        failures.extend(
            loads.iter().filter(|(_, load)| **load > 2 * RACK).map(|(owner, load)| format!("{owner} has {load}")),
        );
        failures.extend(warnings(world));
    }
    failures.dedup();
    failures
}

/// Boots the nodes in batches of `batch`, `pause_s` apart, after an outage whose length follows from the seed.
fn boot(seed: u64, batch: usize, pause_s: u64) -> Vec<String> {
    let mut world = started(seed, [Samplers::Unmanaged, Samplers::Managed][usize::from(seed % 4 == 3)]);
    let (nodes, owners) = (names("node", MACHINE.nodes), world.owners());
    world.inject(OFF, &nodes);
    let mut failures = watch(&mut world, 30 + 23 * seed);
    for rack in nodes.chunks(batch) {
        world.revert(OFF, rack);
        failures.extend(watch(&mut world, pause_s));
    }
    failures.extend(watch(&mut world, 240));
    failures.extend(world.samples_missing(world.now_us() - 60 * SECOND_US));
    assert_eq!((world.owners(), world.history.count::<SamplesNotFetched>()), (owners, 0));
    failures
}

#[test]
fn machine_boots_at_once() {
    run_seeds(&Vec::from_iter(0..8), |seed| boot(seed, MACHINE.nodes, 0));
}

#[test]
fn machine_boots_rack_by_rack() {
    run_seeds(&Vec::from_iter(0..8), |seed| boot(seed, RACK, [48, 70, 15][seed as usize % 3]));
}

#[test]
fn node_that_boots_just_in_time_for_its_substitute_gets_no_aggregator_blamed() {
    run_seeds(&Vec::from_iter(18..30), |off_s| {
        let (mut world, node) = (started(1, Samplers::Unmanaged), [name("node-1")]);
        world.inject(OFF, &node);
        world.run_for(off_s * SECOND_US);
        world.revert(OFF, &node);
        watch(&mut world, 200)
    });
}

#[test]
fn aggregator_that_stays_cut_off_after_the_boot_loses_its_rack_and_is_named() {
    let (mut world, nodes) = (started(1, Samplers::Unmanaged), names("node", MACHINE.nodes));
    world.inject(OFF, &nodes);
    world.inject(UNPLUGGED, &[name("agg-1")]);
    world.run_for(60 * SECOND_US);
    world.revert(OFF, &nodes);
    world.run_for(300 * SECOND_US);
    assert_eq!(world.samples_missing(world.now_us() - 120 * SECOND_US), [""; 0]);
    assert_matches!(&warnings(&mut world)[..], [only] if only.starts_with("agg-1 "));
}

#[test]
fn aggregator_whose_link_fails_again_and_again_keeps_its_rack_away() {
    let (mut world, aggregator) = (started(1, Samplers::Unmanaged), [name("agg-1")]);
    let outage = |world: &mut World| {
        world.inject(UNPLUGGED, &aggregator);
        world.run_for(30 * SECOND_US);
        world.revert(UNPLUGGED, &aggregator);
        world.run_for(50 * SECOND_US);
    };
    outage(&mut world);
    outage(&mut world);
    let begin_us = world.now_us();
    outage(&mut world);
    assert_eq!(world.samples_missing(begin_us), [""; 0]);
}

#[test]
fn aggregator_that_loses_only_its_rack_a_second_time_is_named() {
    let mut world = started(1, Samplers::Unmanaged);
    let cut = [vec![name("agg-1")], names("node", MACHINE.nodes)].concat();
    world.inject(CUT, &cut);
    world.run_for(40 * SECOND_US);
    world.revert(CUT, &cut);
    world.run_for(60 * SECOND_US);
    world.inject(CUT, &cut);
    world.run_for(150 * SECOND_US);
    assert_matches!(&warnings(&mut world)[..], [only] if only.starts_with("agg-1 "));
}

#[test]
fn undrained_aggregator_takes_its_own_nodes_and_those_of_a_member_that_is_cut_off() {
    let (shape, spare) = (Shape { nodes: 6, aggregators: 2, ..MACHINE }, name("agg-2"));
    let cluster = Samplers::Unmanaged.rewrite(read(&shape.yaml()));
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, cluster);
    world.begin_samplers(Samplers::Unmanaged);
    world.skip_convergence_check();
    shape.settle(&mut world, 13 * SECOND_US);
    world.drain(&spare);
    world.run_for(30 * SECOND_US);
    world.inject(UNPLUGGED, &[name("agg-1")]);
    world.run_for(10 * SECOND_US);
    world.undrain(&spare);
    world.run_for(80 * SECOND_US);
    assert_eq!(world.samples_missing(world.now_us() - 40 * SECOND_US), [""; 0]);
}

#[test]
fn loss_of_a_stopped_updater_is_counted_in_full_although_maestro_reconnects_to_a_node() {
    let (mut world, aggregator) = (started(1, Samplers::Managed), name("agg-1"));
    let (begin_us, out_of_reach) = (world.now_us(), Fault::from(FaultKind::OutOfReach { refuses: true }));
    world.pause_daemons(Some(&aggregator));
    for updater in world.updaters_on(&aggregator).into_keys() {
        world.meddle(&aggregator, &Command::new(Verb::UpdtrStop).with(Attribute::Name, updater.as_str()));
    }
    world.run_for(60 * SECOND_US);
    world.inject(out_of_reach, &[name("node-1")]);
    world.run_for(20 * SECOND_US);
    world.revert(out_of_reach, &[name("node-1")]);
    world.run_for(60 * SECOND_US);
    world.end_pauses();
    world.run_for(60 * SECOND_US);
    let events = world.history.events_of::<SamplesNotFetched>();
    let counted: u64 = events.filter_map(|(_, event, _)| Some(event.gap.as_ref()?.samples)).sum();
    let (lost, sets) = world.count_missing(begin_us - MACHINE.interval_us);
    // Both ends of the gap are known only to a survey, which spans up to three samples.
    assert!(counted.abs_diff(lost) <= 6 * sets, "{counted} of {lost} lost samples are counted");
}

#[test]
fn node_that_stays_on_draws_no_more_than_a_share_to_its_aggregator() {
    run_seeds(&[27, 32, 40, 90], |off_s| {
        let (mut world, nodes) = (started(1, Samplers::Unmanaged), names("node", MACHINE.nodes));
        world.inject(OFF, &nodes[1..]);
        let mut failures = watch(&mut world, off_s);
        world.revert(OFF, &nodes[1..]);
        failures.extend(watch(&mut world, 240));
        failures.extend(world.samples_missing(world.now_us() - 60 * SECOND_US));
        failures
    });
}

fn started_advertising(instances: usize) -> World {
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Advertise, read(&MACHINE.yaml()));
    if instances > 1 {
        world.start_instances(instances);
    }
    world.skip_convergence_check();
    MACHINE.settle(&mut world, 30 * SECOND_US);
    world
}

/// Returns the periods of the timers that the unconnected producers have on the first level.
fn producer_timers_us(world: &mut World) -> Vec<u64> {
    let producers =
        names("agg", MACHINE.aggregators).into_iter().flat_map(|agg| world.producers_on(&agg).into_values());
    producers
        .filter(|found| found.state == ProducerState::Disconnected)
        .filter_map(|found| found.reconnect_us)
        .collect()
}

#[test]
fn advertisers_that_are_down_leave_no_timer_that_can_delay_a_tick() {
    let (mut world, nodes) = (started_advertising(1), names("node", MACHINE.nodes));
    let begin_us = world.now_us();
    nodes.iter().for_each(|node| world.kill(node));
    world.run_for(10 * SECOND_US);
    assert_eq!(producer_timers_us(&mut world), [MACHINE.interval_us / 2; MACHINE.nodes]);
    assert_eq!(sent(&world, begin_us, Verb::PrdcrStop), [].into());
}

#[test]
fn advertisers_that_move_while_they_are_down_get_no_timer_until_they_are_back() {
    let (mut world, nodes) = (started_advertising(1), names("node", MACHINE.nodes));
    nodes[..RACK].iter().for_each(|node| world.kill(node));
    world.run_for(10 * SECOND_US);
    world.drain(&name("agg-1"));
    world.run_for(20 * SECOND_US);
    assert_eq!(producer_timers_us(&mut world), [0; 0]);

    nodes[..RACK].iter().for_each(|node| world.restart(node));
    world.run_for(30 * SECOND_US);
    assert_eq!(world.samples_missing(world.now_us() - 20 * SECOND_US), [""; 0]);
}

/// An aggregator that still has the dead connection rejects the advertisement, and each repair takes four commands.
#[test]
fn advertisers_that_boot_after_a_loss_of_power_are_accepted_without_a_repair() {
    let (mut world, nodes) = (started_advertising(1), names("node", MACHINE.nodes));
    let owners = world.owners();
    world.inject(OFF, &nodes);
    world.run_for(60 * SECOND_US);
    assert_eq!(producer_timers_us(&mut world), [MACHINE.interval_us / 2; MACHINE.nodes]);
    let boot_us = world.now_us();
    world.revert(OFF, &nodes);
    world.run_for(40 * SECOND_US);
    assert_eq!([Verb::PrdcrStop, Verb::AdvertiserStop].map(|verb| sent(&world, boot_us, verb).len()), [0, 0]);
    assert_eq!(world.samples_missing(boot_us + 10 * SECOND_US), [""; 0]);
    assert_eq!(world.owners(), owners);
}

/// The new owner's request for the metric sets keeps the dead connection open.
#[test]
fn advertiser_that_loses_power_as_it_moves_holds_up_no_later_drain() {
    let (mut world, node) = (started_advertising(1), [name("node-1")]);
    let producer = world.producer_of("node-1");
    let owner_in = |world: &mut World| world.owners().into_iter().find(|((_, each), _)| *each == producer).unwrap().1;
    world.inject(OFF, &node);
    for _ in 0..2 {
        let owner = owner_in(&mut world);
        world.drain(&owner);
        world.run_for(60 * SECOND_US);
        assert_ne!(owner_in(&mut world), owner);
    }
    world.revert(OFF, &node);
    world.run_for(30 * SECOND_US);
    assert_eq!(world.samples_missing(world.now_us() - 20 * SECOND_US), [""; 0]);
}

#[test]
fn advertiser_that_only_hangs_keeps_its_connection() {
    let (mut world, node) = (started_advertising(1), [name("node-1")]);
    let (begin_us, hang) = (world.now_us(), Fault::from(FaultKind::Hanging));
    world.inject(hang, &node);
    world.run_for(60 * SECOND_US);
    assert_eq!(sent(&world, begin_us, Verb::PrdcrStop), [].into());
}

/// Returns a world in which only the first `count` aggregators reach `node-1`, and maestro does not.
fn with_secluded_advertiser(count: usize) -> World {
    let (mut world, node) = (started_advertising(1), name("node-1"));
    let begin_us = world.now_us();
    world.inject(FaultKind::OutOfReach { refuses: true }.into(), std::slice::from_ref(&node));
    for other in &names("agg", MACHINE.aggregators)[count..] {
        world.inject(CUT, &[other.clone(), node.clone()]);
    }
    world.run_for(90 * SECOND_US);
    assert_eq!(world.samples_missing(begin_us), [""; 0]);
    world
}

#[test]
fn advertiser_that_reaches_only_its_aggregator_keeps_its_connection_in_a_hang() {
    let mut world = with_secluded_advertiser(1);
    let begin_us = world.now_us();
    world.inject(FaultKind::Hanging.into(), &[name("node-1")]);
    world.run_for(30 * SECOND_US);
    assert_eq!(sent(&world, begin_us, Verb::PrdcrStop), [].into());
}

#[test]
fn advertiser_that_reaches_only_its_substitute_is_taken_over_without_a_restart() {
    let mut world = with_secluded_advertiser(2);
    let begin_us = world.now_us();
    // A slow lookup leaves the producer without ready sets for several plans.
    world.inject(FaultKind::Hanging.into(), &[name("node-1")]);
    world.kill(&name("agg-1"));
    world.run_for(5 * SECOND_US);
    assert!(sent(&world, begin_us, Verb::PrdcrStop).iter().all(|(daemon, _)| daemon != "agg-2"));
}

#[test]
fn advertisers_that_only_maestro_cannot_reach_are_still_taken_over() {
    let (mut world, rack) = (started_advertising(1), names("node", RACK));
    world.inject(FaultKind::OutOfReach { refuses: true }.into(), &rack);
    world.run_for(20 * SECOND_US);
    world.kill(&name("agg-1"));
    world.run_for(30 * SECOND_US);
    assert_eq!(world.samples_missing(world.now_us() - 20 * SECOND_US), [""; 0]);
}

#[test]
fn advertised_producer_whose_host_name_is_unknown_keeps_the_long_timer() {
    let (mut world, node) = (started_advertising(1), name("node-1"));
    let producer = world.producer_of("node-1");
    let unknown_hosts = [producer.rsplit_once(':').unwrap().0.to_owned()].into();
    let conditions = Conditions { unknown_hosts, ..Conditions::default() };
    for aggregator in names("agg", MACHINE.aggregators) {
        world.kill(&aggregator);
        world.restart(&aggregator);
        world.set_conditions(&aggregator, conditions.clone());
    }
    let timers_us = |world: &mut World| -> Vec<u64> {
        world.run_for(20 * SECOND_US);
        let all =
            names("agg", MACHINE.aggregators).into_iter().filter_map(|agg| world.producers_on(&agg).remove(&producer));
        all.filter_map(|found| found.reconnect_us).collect()
    };
    assert!(timers_us(&mut world).into_iter().min().unwrap() > 600 * SECOND_US);
    world.kill(&node);
    assert!(timers_us(&mut world).into_iter().min().unwrap() > 600 * SECOND_US);
    world.drain(&name("agg-1"));
    assert!(timers_us(&mut world).into_iter().min().unwrap() > 600 * SECOND_US);
    names("agg", MACHINE.aggregators).iter().for_each(|agg| world.set_conditions(agg, Conditions::default()));
    world.restart(&node);
    assert_eq!(timers_us(&mut world).into_iter().min(), Some(MACHINE.interval_us / 2));
}

#[test]
fn advertisers_that_boot_while_the_leader_lags_are_not_restarted() {
    let (mut world, nodes) = (started_advertising(3), names("node", MACHINE.nodes));
    nodes.iter().for_each(|node| world.kill(node));
    world.run_for(30 * SECOND_US);
    let leader = (1..=3).find(|instance| world.role_of(*instance) == Some(Role::Leader)).unwrap();
    let begin_us = world.now_us();
    world.pause(leader);
    nodes.iter().for_each(|node| world.restart(node));
    world.run_for(8 * SECOND_US);
    world.wake(leader);
    world.run_for(60 * SECOND_US);
    assert_eq!(sent(&world, begin_us, Verb::AdvertiserStop), [].into());
    assert_eq!(world.samples_missing(world.now_us() - 20 * SECOND_US), [""; 0]);
}

#[test]
fn overloaded_maestro_restarts_no_advertiser_whose_connection_it_learns_of_late() {
    for instances in [1, 3] {
        let (mut world, nodes) = (started_advertising(instances), names("node", MACHINE.nodes));
        nodes.iter().for_each(|node| world.kill(node));
        world.run_for(30 * SECOND_US);
        let begin_us = world.now_us();
        let leader = (1..=instances).find(|instance| instances > 1 && world.role_of(*instance) == Some(Role::Leader));
        let set_overloaded = |world: &mut World, is_overloaded| {
            leader.inspect(|leader| world.switch_to(*leader));
            world.deliver_event(Event::Overloaded(is_overloaded));
        };
        world.aggregator_delay_us = 8 * SECOND_US;
        set_overloaded(&mut world, true);
        nodes.iter().for_each(|node| world.restart(node));
        world.run_for(20 * SECOND_US);
        world.aggregator_delay_us = 0;
        world.run_for(18 * SECOND_US);
        set_overloaded(&mut world, false);
        world.run_for(30 * SECOND_US);
        assert_eq!(sent(&world, begin_us, Verb::AdvertiserStop), [].into(), "{instances} instances");
        assert_eq!(world.samples_missing(begin_us + 10 * SECOND_US), [""; 0]);
    }
}

#[test]
fn rejected_advertiser_is_restarted_although_maestro_stays_overloaded() {
    let (mut world, node) = (started_advertising(1), [name("node-1")]);
    let begin_us = world.now_us();
    world.deliver_event(Event::Overloaded(true));
    world.inject(OFF, &node);
    world.run_for(2 * SECOND_US);
    world.revert(OFF, &node);
    world.run_for(200 * SECOND_US);
    assert_ne!(sent(&world, begin_us, Verb::AdvertiserStop), [].into());
    assert_eq!(world.samples_missing(world.now_us() - 20 * SECOND_US), [""; 0]);
}

#[test]
fn host_names_that_ldmsd_cuts_to_the_same_name_are_the_named_cause() {
    let shape = Shape { nodes: 2, advertises: true, ..MACHINE };
    for (host, is_cut) in
        [("compute-node-in-the-east-hall-r01-n[1-2]", true), ("n[1-2]-compute-node-in-the-east-hall-r01", false)]
    {
        let yaml = shape.yaml().replace("hosts: 'node-[1-2]'", &format!("hosts: '{host}'"));
        let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(&yaml));
        world.skip_convergence_check();
        world.start_maestro();
        world.run_for(90 * SECOND_US);
        let status = world.joined_status();
        let causes = Vec::from_iter(status.groups[0].uncollected.iter().map(|entry| &*entry.cause_key));
        assert_eq!(causes, Vec::from_iter(is_cut.then_some("host_name_cut")));
    }
}

#[test]
fn nodes_that_failed_one_by_one_and_boot_together_share_their_temporary_updaters() {
    let (shape, nodes) = (Shape { interval_us: 10 * SECOND_US, ..MACHINE }, names("node", RACK));
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(&shape.yaml()));
    shape.settle(&mut world, 63 * SECOND_US);
    for node in &nodes {
        world.kill(node);
        world.run_for(20 * SECOND_US);
    }
    let begin_us = world.now_us();
    nodes.iter().for_each(|node| world.restart(node));
    world.run_for(60 * SECOND_US);
    let added = sent(&world, begin_us, Verb::UpdtrAdd);
    assert!(added.iter().filter(|(daemon, _)| daemon == "agg-1").count() < RACK, "{added:?}");
    assert_eq!(world.samples_missing(world.now_us() - 20 * SECOND_US), [""; 0]);
    world.assert_converges();
}

fn overload(world: &mut World, seconds: u64) {
    world.deliver_event(Event::Overloaded(true));
    world.run_for(seconds * SECOND_US);
    world.deliver_event(Event::Overloaded(false));
}

/// An overloaded maestro restarts the advertisers to their previous owner late. The cut stands for that delay.
#[test]
fn boot_of_advertisers_that_overloads_maestro_gets_no_aggregator_blamed() {
    run_seeds(&[4, 5, 22], |overload_s| {
        let (mut world, rack) = (started_advertising(1), names("node", RACK));
        let ends = [&[name("agg-1")], &rack[..]].concat();
        world.inject(OFF, &rack);
        world.run_for(270 * SECOND_US);
        world.revert(OFF, &rack);
        world.inject(CUT, &ends);
        overload(&mut world, overload_s);
        let mut failures = watch(&mut world, 10);
        world.revert(CUT, &ends);
        failures.extend(watch(&mut world, 120));
        failures.extend(world.samples_missing(world.now_us() - 60 * SECOND_US));
        failures
    });
}

#[test]
fn aggregator_that_is_cut_off_during_an_overload_loses_its_rack_afterwards() {
    let mut world = started(1, Samplers::Managed);
    world.inject(UNPLUGGED, &[name("agg-1")]);
    overload(&mut world, 30);
    world.run_for(90 * SECOND_US);
    assert_eq!(world.samples_missing(world.now_us() - 50 * SECOND_US), [""; 0]);
    assert_matches!(&warnings(&mut world)[..], [only] if only.starts_with("agg-1 "));
}
