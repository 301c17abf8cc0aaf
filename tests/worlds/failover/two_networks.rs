//! Cuts of only the data network, or only the management network.

use std::collections::BTreeSet;

use maestro::agent::Batch;
use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::report::status::Verdict;
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;

use crate::harness::clusters::{TREE, read};
use crate::harness::cuts::Direction;
use crate::harness::faults::{Fault, FaultKind};
use crate::harness::scenarios::{converged_on, name, sent};
use crate::harness::variants::{Variant, as_written, in_each};
use crate::harness::world::{SECOND_US, World};

const UNPLUGGED: Fault = Fault::Daemon(FaultKind::WithoutDataNetwork);
const NODES: &str = "node-1 node-2 node-3 node-4 node-5 node-6";

fn names(text: &str) -> Vec<Name> {
    text.split_whitespace().map(name).collect()
}

/// Runs for a time, and returns the samplers of which no new sample has arrived.
fn silent_samplers(world: &mut World, seconds: u64) -> Vec<Name> {
    let begin_us = world.now_us();
    world.run_for(seconds * SECOND_US);
    let silent = world.history.routes.iter().filter(|route| world.arrivals(route).all(|time_us| time_us <= begin_us));
    Vec::from_iter(silent.map(|route| route.sampler.clone()).collect::<BTreeSet<_>>())
}

#[test]
fn data_cut_stops_only_the_samples_that_cross_it() {
    as_written("the cases name the samplers of agg-1");
    for (fault, on, silent) in [
        (UNPLUGGED, "agg-1", "node-1 node-2"),
        (UNPLUGGED, "node-2 node-3", "node-2 node-3"),
        (UNPLUGGED, "agg-1 agg-2 agg-3 top", NODES),
        (Fault::DataCut(Direction::Inbound), "agg-1", "node-1 node-2"),
        (Fault::DataCut(Direction::Outbound), "agg-1 top", "node-1 node-2"),
        (Fault::DataCut(Direction::Both), "agg-1 node-2 node-3", "node-2"),
    ] {
        println!("{fault:?} on {on}");
        let mut world = converged_on(LdmsVersion::V45, 1, read(TREE));
        world.inject(fault, &names(on));
        assert_eq!(silent_samplers(&mut world, 15), names(silent));
        assert!(world.all_connected());
        assert_ne!(world.verdict().0, Verdict::Ok);
        world.revert(fault, &names(on));
        assert_eq!(silent_samplers(&mut world, 30), names(""));
        world.assert_converges();
    }
}

#[test]
fn data_cut_outlasts_a_restart_and_the_end_of_another_cut() {
    in_each(&[Variant::Peers, Variant::Advertise], || {
        let (mut world, node) = (converged_on(LdmsVersion::V45, 1, read(TREE)), names("node-1"));
        world.inject(UNPLUGGED, &node);
        for fault in [Fault::DataCut(Direction::Inbound), FaultKind::Dead.into()] {
            world.inject(fault, &node);
            world.revert(fault, &node);
        }
        assert_eq!(silent_samplers(&mut world, 40), node);
        world.assert_converges();
    });
}

#[test]
fn command_is_executed_if_only_its_response_is_dropped() {
    as_written("the kind of producer has no part");
    for direction in [Direction::Both, Direction::Inbound, Direction::Outbound] {
        let mut world = converged_on(LdmsVersion::V45, 1, read(TREE));
        let begin_us = world.now_us();
        let commands = [Command::new(Verb::UpdtrDel).with(Attribute::Name, "none")].into();
        world.send(&name("node-1"), Batch { commands, directory: false });
        world.inject(Fault::ManagementCut { direction, instance: None }, &names("node-1"));
        world.run_for(30 * SECOND_US);
        let has_arrived = sent(&world, begin_us, Verb::UpdtrDel).iter().any(|(daemon, _)| daemon == "node-1");
        assert_eq!(has_arrived, direction == Direction::Outbound, "{direction:?}");
        assert!(!world.all_connected());
        world.assert_converges();
    }
}

#[test]
fn management_cut_towards_one_instance_spares_the_others_and_the_samples() {
    as_written("the kind of producer has no part");
    let mut world = World::new(1, LdmsVersion::V45, read(TREE));
    world.start_instances(3);
    world.run_for(30 * SECOND_US);
    world.inject(Fault::ManagementCut { direction: Direction::Both, instance: Some(2) }, &names(NODES));
    assert_eq!(silent_samplers(&mut world, 12), names(""));
    for instance in 1..=3 {
        world.switch_to(instance);
        assert_eq!(world.is_unreachable(&name("node-1")), instance == 2);
    }
    world.assert_converges();
}
