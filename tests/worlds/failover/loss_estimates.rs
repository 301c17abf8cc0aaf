//! The sample loss that is reported after a failure is close to the actual loss.

use maestro::report::catalog::events::failover::BlockedProducersDelivered;
use maestro::simulation::daemon::LdmsVersion;

use super::blocked_paths::{UNPLUGGED, settled};
use crate::harness::clusters::fixture;
use crate::harness::faults::FaultKind;
use crate::harness::scenarios::{converged_world, name};
use crate::harness::variants::{Variant, use_variants, use_versions};
use crate::harness::world::SECOND_US;

#[test]
fn samples_lost_with_a_failed_aggregator_are_counted() {
    use_variants(&[Variant::Aliased, Variant::Sets, Variant::Peers, Variant::Advertise]);
    use_versions(&[LdmsVersion::Main]);
    for fault in [FaultKind::Dead, FaultKind::Hanging, FaultKind::WithoutPower] {
        for seed in [0, 2] {
            let mut world = converged_world(seed, fixture("basic-current"));
            world.run_for(seed * SECOND_US / 4);
            let begin_us = world.now_us();
            let aggregator = world.busiest("l1-agg-[1-3]");
            let sets = world.sets_on(&aggregator).len() as u64;
            world.begin_fault(&aggregator, fault);
            world.run_for(20 * SECOND_US);
            world.recovers(&aggregator, fault);
            world.run_for(40 * SECOND_US);
            let events = world.history.events.iter().filter(|(at_us, _)| *at_us > begin_us);
            let gaps: Vec<_> = events.filter_map(|(_, event)| event.gap.clone()).collect();
            let counted: u64 = gaps.iter().map(|gap| gap.samples).sum();
            let (lost, count) = world.count_missing(begin_us - SECOND_US);
            let message = format!("{fault:?}, world {seed}: {counted} counted, {lost} lost of {count} metric sets");
            // Only a crash can be over before the next sample.
            assert!(lost > 0 || fault == FaultKind::Dead, "{message}");
            assert!((counted > 0) == (lost > 0) && counted.abs_diff(lost) <= sets, "{message}");
            world.assert_converges();
        }
    }
}

#[test]
fn samples_lost_with_a_failed_store_include_recently_moved_samplers() {
    use_variants(&[Variant::Peers, Variant::Advertise, Variant::Aliased, Variant::Sets]);
    use_versions(&[LdmsVersion::V45, LdmsVersion::Main]);
    for seed in [0, 3] {
        let mut world = converged_world(seed, fixture("basic-current"));
        world.kill(&name("l1-agg-2"));
        world.run_for((3 + seed) * SECOND_US);
        let begin_us = world.now_us();
        world.kill(&name("l2-agg"));
        world.run_for(15 * SECOND_US);
        world.restart(&name("l2-agg"));
        world.run_for(30 * SECOND_US);
        let events = world.history.events.iter().filter(|(at_us, _)| *at_us > begin_us);
        let gaps: Vec<_> = events.filter_map(|(_, event)| event.gap.clone()).collect();
        let samplers = gaps.iter().map(|gap| gap.samplers.len()).max();
        assert_eq!(samplers, Some(8), "world {seed}: {gaps:?}");
        world.assert_converges();
    }
}

/// The reported and the lost samples of one failure.
#[derive(Debug)]
struct Estimate {
    counted: u64,
    lost: u64,
    /// The number of metric sets on the failed aggregator.
    sets: u64,
}

impl Estimate {
    fn is_close(&self) -> bool {
        (self.counted > 0) == (self.lost > 0) && self.counted.abs_diff(self.lost) <= self.sets
    }
}

/// Restarts an aggregator, and lets it hang `up_s` seconds later. Returns the estimates of the crash and of the hang.
fn crash_and_hang(up_s: u64) -> [Estimate; 2] {
    let mut world = converged_world(1, fixture("basic-current"));
    let aggregator = world.busiest("l1-agg-[1-3]");
    let sets = world.sets_on(&aggregator).len() as u64;
    let crash_us = world.now_us();
    world.kill(&aggregator);
    world.run_for(SECOND_US);
    world.restart(&aggregator);
    world.run_for(up_s * SECOND_US);
    // The loss of the crash is over and reported by then, even if the hang comes earlier.
    let split_us = crash_us + 6 * SECOND_US;
    world.hang(&aggregator);
    world.run_for(30 * SECOND_US);

    let since = |begin_us: u64| {
        let events = world.history.events.iter().filter(|(at_us, _)| *at_us > begin_us);
        let counted: u64 = events.filter_map(|(_, event)| Some(event.gap.as_ref()?.samples)).sum();
        (counted, world.count_missing(begin_us - SECOND_US).0)
    };
    let (both, (counted, lost)) = (since(crash_us), since(split_us));
    assert!(world.entries.daemons.values().all(|entry| !entry.failover_open), "up for {up_s} s");
    world.assert_converges();
    [Estimate { counted: both.0 - counted, lost: both.1 - lost, sets }, Estimate { counted, lost, sets }]
}

#[test]
fn aggregator_that_fails_twice_has_both_losses_counted() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::Main]);
    // The second failure comes before, during and after the return of its producers.
    for up_s in [1, 7, 15] {
        let [crash, hang] = crash_and_hang(up_s);
        assert!(crash.lost > 0 && crash.is_close() && hang.is_close(), "up for {up_s} s: {crash:?}, {hang:?}");
    }
}

#[test]
fn loss_by_a_link_outage_is_counted_although_the_node_shuts_down_just_after_a_handover() {
    let (mut world, node) = (settled(Variant::Peers), [name("node-1")]);
    let begin_us = world.now_us();
    world.inject(UNPLUGGED, &node);
    world.run_for(20 * SECOND_US);
    world.revert(UNPLUGGED, &node);
    world.run_for(8 * SECOND_US);
    let owner = world.holder_of("agg-[1-3]", "node-1/meminfo");
    world.drain(&owner);
    world.run_for(10 * SECOND_US);
    let (lost, sets) = world.count_missing(begin_us);
    world.inject(FaultKind::Dead.into(), &node);
    world.run_for(60 * SECOND_US);
    let reports = world.history.events_of::<BlockedProducersDelivered>();
    let counted = reports.filter_map(|(_, event, _)| Some(event.gap.as_ref()?.samples)).sum();
    let estimate = Estimate { counted, lost, sets };
    assert!(lost > 0 && estimate.is_close(), "{estimate:?}");
    world.revert(FaultKind::Dead.into(), &node);
    world.undrain(&owner);
    world.assert_converges();
}
