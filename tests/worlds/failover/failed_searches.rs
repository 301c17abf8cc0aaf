//! A search that finds no path leaves its producer where the rows resume once the fault has passed.

use std::assert_matches;

use maestro::report::catalog::events::failover::BlockedProducersMoved;
use maestro::simulation::daemon::LdmsVersion;

use super::blocked_paths::{CUT, SITE, UNPLUGGED, settled, warnings};
use crate::harness::clusters::read;
use crate::harness::scenarios::name;
use crate::harness::shape::{Shape, names};
use crate::harness::variants::Variant;
use crate::harness::waiting_commands::Progress;
use crate::harness::world::{SECOND_US, World};

/// `agg-1` collects `node-[1-3]`, and `agg-2` the others.
fn two_members(is_managed: bool) -> World {
    let shape = Shape { aggregators: 2, ..SITE };
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(&shape.yaml()));
    shape.settle(&mut world, 0);
    world.configure(read(&shape.yaml().replacen("maestro_comm: true", &format!("maestro_comm: {is_managed}"), 1)));
    world.run_for(13 * SECOND_US);
    world.skip_convergence_check();
    world
}

fn interrupt_link(world: &mut World, daemon: &str, seconds: u64) {
    world.inject(UNPLUGGED, &[name(daemon)]);
    world.run_for(seconds * SECOND_US);
    world.revert(UNPLUGGED, &[name(daemon)]);
}

#[track_caller]
fn assert_all_rows_after(world: &mut World, seconds: u64) {
    let due_us = world.now_us() + seconds * SECOND_US;
    world.run_until(due_us + 60 * SECOND_US);
    assert_eq!(world.flow().stored.len(), SITE.nodes);
    assert_eq!(world.samples_missing(due_us), [""; 0]);
}

#[test]
fn node_returns_from_a_substitute_without_a_route() {
    for is_managed in [true, false] {
        let mut world = two_members(is_managed);
        world.inject(CUT, &["agg-2", "node-1"].map(name));
        interrupt_link(&mut world, "node-1", 35);
        assert_all_rows_after(&mut world, 60);
    }
}

#[test]
fn node_without_moves_left_leaves_a_member_that_is_bypassed_later() {
    for is_managed in [true, false] {
        for member in ["agg-1", "agg-2"] {
            let mut world = two_members(is_managed);
            world.inject(UNPLUGGED, &[name("node-1")]);
            world.run_for(200 * SECOND_US);
            world.inject(UNPLUGGED, &[name(member)]);
            world.run_for(100 * SECOND_US);
            world.revert(UNPLUGGED, &[name("node-1")]);
            assert_all_rows_after(&mut world, 70);
        }
    }
}

#[test]
fn last_resort_stays_named_and_gives_all_work_back() {
    let mut world = settled(Variant::Peers);
    world.inject(UNPLUGGED, &[name("top-1")]);
    world.run_for(80 * SECOND_US);
    world.kill(&name("top-2"));
    for _ in 0..40 {
        world.run_for(10 * SECOND_US);
        assert_eq!(warnings(&mut world), ["top-1 agg-[1-2]"]);
    }
    assert_matches!(world.poll_undrain(&name("top-1")), Progress::Fails(_));
    world.restart(&name("top-2"));
    assert_all_rows_after(&mut world, 15);
    assert_eq!(warnings(&mut world), ["top-1 agg-[1-3]"]);
    world.skip_convergence_check();
}

#[test]
fn repaired_store_gets_the_work_of_a_substitute_that_has_failed_too() {
    let mut world = settled(Variant::Peers);
    for store in ["top-1", "top-2"] {
        world.inject(UNPLUGGED, &[name(store)]);
        world.run_for(200 * SECOND_US);
    }
    world.revert(UNPLUGGED, &[name("top-1")]);
    world.request_trial(&name("top-1"));
    assert_all_rows_after(&mut world, 70);
    world.skip_convergence_check();
}

#[test]
fn brief_outage_of_the_substitute_returns_nothing_to_a_member_that_is_cut_off() {
    for (broken, substitute) in [("top-1", "top-2"), ("agg-1", "agg-2")] {
        let mut world = two_members(true);
        world.inject(UNPLUGGED, &[name(broken)]);
        let has_moved = (0..600).any(|_| {
            world.run_for(SECOND_US / 10);
            world.history.count::<BlockedProducersMoved>() > 0
        });
        assert!(has_moved);
        interrupt_link(&mut world, substitute, 35);
        assert_all_rows_after(&mut world, 70);
    }
}

#[test]
fn undrain_names_a_node_that_no_member_reaches_and_succeeds() {
    for is_managed in [true, false] {
        let (mut world, member) = (two_members(is_managed), name("agg-1"));
        if is_managed {
            world.inject(UNPLUGGED, &[name("node-1")]);
        } else {
            world.kill(&name("node-1"));
        }
        world.run_for(70 * SECOND_US);
        world.drain(&member);
        world.run_for(30 * SECOND_US);
        world.undrain(&member);
        world.run_for(20 * SECOND_US);
        let progress = world.poll_undrain(&member);
        assert_matches!(&progress, Progress::Succeeds(warning) if warning.contains("node-1"));
    }
}

#[test]
fn last_resort_without_a_route_gives_its_own_nodes_to_the_member_that_returns() {
    for is_drained in [false, true] {
        let mut world = two_members(true);
        if is_drained {
            world.drain(&name("agg-1"));
            world.run_for(20 * SECOND_US);
        }
        world.inject(CUT, &[vec![name("agg-1")], names("node", SITE.nodes)].concat());
        world.run_for(45 * SECOND_US);
        world.kill(&name("agg-2"));
        world.run_for(30 * SECOND_US);
        world.undrain(&name("agg-1"));
        world.restart(&name("agg-2"));
        assert_all_rows_after(&mut world, 70);
    }
}

#[test]
fn undrain_awaits_the_trial_of_a_store_whose_substitute_has_failed_too() {
    for is_repaired in [true, false] {
        let (mut world, store) = (two_members(true), name("top-1"));
        for each in ["top-1", "top-2"] {
            world.inject(UNPLUGGED, &[name(each)]);
            world.run_for(90 * SECOND_US);
        }
        world.request_trial(&store);
        let result = (0..60).find_map(|second| {
            if is_repaired && second == 2 {
                world.revert(UNPLUGGED, &[name("top-1")]);
            }
            world.run_for(SECOND_US);
            Some(world.poll_undrain(&store)).filter(|progress| !matches!(progress, Progress::Waits(_)))
        });
        assert_eq!(result.map(|result| matches!(result, Progress::Succeeds(_))), Some(is_repaired));
    }
}

#[test]
fn search_is_repeated_after_an_hour_although_a_member_is_down() {
    let mut world = settled(Variant::Peers);
    world.kill(&name("agg-3"));
    world.run_for(30 * SECOND_US);
    world.inject(CUT, &["agg-1", "node-1"].map(name));
    interrupt_link(&mut world, "node-1", 200);
    assert_all_rows_after(&mut world, 3_600);
    world.skip_convergence_check();
}
