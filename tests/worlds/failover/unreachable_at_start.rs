//! A new maestro disconnects no aggregator that has the only path of a metric set. [`crate::pairs`] has the other case.

use super::blocked_paths::{CUT, settled};
use crate::harness::scenarios::name;
use crate::harness::variants::Variant;
use crate::harness::world::{SECOND_US, World};

fn assert_restart_loses_nothing(mut world: World, out_of_reach: &[&str]) {
    let begin_us = world.now_us();
    for member in out_of_reach {
        world.cut(&name(member), false);
    }
    world.run_for(60 * SECOND_US);
    world.start_maestro();
    world.run_for(300 * SECOND_US);
    assert_eq!(world.samples_missing(begin_us), [""; 0]);
    world.skip_convergence_check();
}

#[test]
fn whole_group_out_of_reach_keeps_delivering() {
    assert_restart_loses_nothing(settled(Variant::Peers), &["agg-1", "agg-2", "agg-3"]);
}

#[test]
fn node_to_which_no_substitute_has_a_route_keeps_delivering() {
    for node in ["node-1", "node-2"] {
        let mut world = settled(Variant::Peers);
        world.inject(CUT, &[node, "agg-2", "agg-3"].map(name));
        assert_restart_loses_nothing(world, &["agg-1"]);
    }
}

#[test]
fn disconnected_aggregator_is_used_again_when_its_partners_fail() {
    for is_crash in [true, false] {
        let mut world = settled(Variant::Peers);
        world.cut(&name("agg-1"), false);
        world.start_maestro();
        world.run_for(60 * SECOND_US);
        assert_eq!(world.samples_doubled(world.now_us() - 20 * SECOND_US), [""; 0]);
        for partner in ["agg-2", "agg-3"] {
            if is_crash {
                world.kill(&name(partner));
            } else {
                world.inject(CUT, &[partner, "top-1", "top-2"].map(name));
            }
        }
        world.run_for(60 * SECOND_US);
        assert_eq!(world.flow().stored.len(), 2);
        world.skip_convergence_check();
    }
}
