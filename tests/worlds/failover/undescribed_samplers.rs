//! Samplers that get their plugins from their own files are moved and counted like the others.

use maestro::report::catalog::events::failover::BlockedProducersMoved;
use maestro::simulation::daemon::LdmsVersion;

use super::blocked_paths::{SITE, UNPLUGGED, warnings};
use crate::harness::clusters::{edited, read};
use crate::harness::scenarios::name;
use crate::harness::variants::Variant;
use crate::harness::world::{SECOND_US, Samplers, World};

fn started(has_maestro_comm: bool) -> World {
    let reach = if has_maestro_comm { Samplers::Managed } else { Samplers::Unmanaged };
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, reach.rewrite(read(&SITE.yaml())));
    world.begin_samplers(Samplers::Undescribed);
    SITE.settle(&mut world, 13 * SECOND_US);
    world.skip_convergence_check();
    world
}

fn reported_loss(world: &World) -> u64 {
    world.history.events.iter().filter_map(|(_, event)| event.gap.as_ref()).map(|gap| gap.samples).sum()
}

#[test]
fn nodes_leave_a_blocked_aggregator_and_their_loss_is_counted() {
    for has_maestro_comm in [true, false] {
        let mut world = started(has_maestro_comm);
        let begin_us = world.now_us();
        world.inject(UNPLUGGED, &[name("agg-1")]);
        world.run_for(150 * SECOND_US);
        assert_eq!(world.samples_missing(begin_us + 60 * SECOND_US), [""; 0]);
        let ((lost, sets), counted) = (world.count_missing(begin_us - SITE.interval_us), reported_loss(&world));
        assert!(counted > 0 && counted.abs_diff(lost) <= 2 * sets, "{counted} of {lost} lost samples are counted");
    }
}

#[test]
fn drain_and_crash_that_lose_nothing_report_no_loss() {
    for has_maestro_comm in [true, false] {
        let mut world = started(has_maestro_comm);
        let begin_us = world.now_us();
        world.drain(&name("agg-1"));
        world.run_for(60 * SECOND_US);
        world.kill(&name("agg-2"));
        world.run_for(60 * SECOND_US);
        assert_eq!((world.count_missing(begin_us).0, reported_loss(&world)), (0, 0));
    }
}

#[test]
fn empty_daemon_stays_and_gets_no_aggregator_blamed() {
    let yaml = edited(&SITE.yaml(), &[("samplers: [ { daemons: 'node-[1-6]'", "samplers: [ { daemons: 'node-[2-6]'")]);
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(&yaml));
    SITE.settle(&mut world, 13 * SECOND_US);
    let owners = world.owners();
    world.inject(UNPLUGGED, &[name("node-1")]);
    for _ in 0..80 {
        world.run_for(5 * SECOND_US);
        assert_eq!(world.owners(), owners);
    }
    assert_eq!((world.history.count::<BlockedProducersMoved>(), warnings(&mut world)), (0, Vec::new()));
    world.skip_convergence_check();
}
