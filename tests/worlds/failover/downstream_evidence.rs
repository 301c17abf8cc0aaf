//! Tests how maestro uses the samples that arrive downstream to detect a failed aggregator and to count lost samples.

use maestro::report::catalog::collection::CollectionObstacle;
use maestro::report::catalog::events::balancing::HandoverStarted;
use maestro::report::catalog::events::failover::{
    AggregatorFailed, AggregatorUnresponsive, FailoverComplete, FailoverIncomplete,
};
use maestro::report::status::Verdict;
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::{TREE, generated, read};
use crate::harness::faults::FaultKind;
use crate::harness::scenarios::{converged_world, name};
use crate::harness::variants::{Variant, use_variants, use_versions};
use crate::harness::world::{MS_US, SECOND_US, World};

/// Returns the number of lost samples that maestro has reported.
fn reported_loss(world: &World) -> u64 {
    world.history.events.iter().filter_map(|(_, event)| event.gap.as_ref()).map(|gap| gap.samples).sum()
}

#[test]
fn loss_is_not_overstated_if_an_aggregator_hangs_before_its_new_collector_has_a_sample() {
    use_variants(&[Variant::Advertise]);
    for delay_ms in (0..4_000).step_by(250) {
        let mut world = World::new(1, LdmsVersion::V45, generated(4, 2, 2));
        world.kill(&name("l2-agg-2"));
        world.start_maestro();
        world.run_for(15 * SECOND_US);
        world.restart(&name("l2-agg-2"));
        while world.history.count::<HandoverStarted>() == 0 {
            assert!(world.seconds() < 60.0, "no handover has started");
            world.run_for(50 * MS_US);
        }
        let moving = &world.history.reported::<HandoverStarted>()[0].moving;
        let producer = moving.producers.iter().next().unwrap();
        let aggregator = world.cluster.groups[&name("l2-agg-[1-2]")].producers[producer].daemon.clone();
        world.run_for(delay_ms * MS_US);
        let begin_us = world.now_us();
        world.hang(&aggregator);
        world.run_for(15 * SECOND_US);

        let reported = reported_loss(&world);
        let (lost, sets) = world.count_missing(begin_us - 2 * SECOND_US);
        assert!(reported > 0 && reported <= lost + sets, "after {delay_ms} ms: {reported} reported, {lost} lost");
        world.skip_convergence_check();
    }
}

/// Returns a world with the given intervals, in which maestro has lost contact with `agg-1` just before a sample.
fn cut_off_before_a_sample(sampling_s: u64, fetch_s: u64) -> World {
    let yaml = TREE
        .replace("interval: 1s, config", &format!("interval: {sampling_s}s, config"))
        .replace("interval: 1s, offset", &format!("interval: {fetch_s}s, offset"));
    let mut world = World::new(1, LdmsVersion::V45, read(&yaml));
    world.start_maestro();
    let interval_us = sampling_s * SECOND_US;
    world.run_until((world.now_us() + 130 * SECOND_US).next_multiple_of(interval_us) - 1_200 * MS_US);
    world.cut(&name("agg-1"), false);
    world
}

#[test]
fn unresponsive_aggregator_keeps_its_producers_between_two_rare_samples() {
    use_variants(&[Variant::Advertise]);
    for (sampling_s, fetch_s) in [(60, 60), (60, 1)] {
        let mut world = cut_off_before_a_sample(sampling_s, fetch_s);
        let begin_us = world.now_us();
        world.run_for(400 * SECOND_US);
        assert_eq!(world.history.count::<AggregatorUnresponsive>(), 1, "fetched every {fetch_s} s");
        assert_eq!(world.history.count::<AggregatorFailed>(), 0, "fetched every {fetch_s} s");
        assert_eq!(world.samples_missing(begin_us), [""; 0]);
        world.assert_converges();
    }
}

#[test]
fn unresponsive_aggregator_fails_when_its_samples_stop_although_no_fetch_hangs() {
    use_variants(&[Variant::Advertise]);
    let mut world = cut_off_before_a_sample(1, 1);
    world.run_for(20 * SECOND_US);
    for producer in world.collected_on(&name("agg-1")) {
        world.hang(&world.daemon_of(&producer));
    }
    world.run_for(25 * SECOND_US);
    assert_eq!(world.history.count::<AggregatorFailed>(), 0);
    world.run_for(15 * SECOND_US);
    assert_eq!(world.history.count::<AggregatorFailed>(), 1);
    world.assert_converges();
}

/// Returns a world that has been healthy for a minute, in which six samplers advertise themselves to `aggregators`.
fn advertising(seed: u64, aggregators: usize) -> World {
    let yaml = TREE
        .replace(r#"peers: [ { endpoints: "node-[1-6]-ep","#, "prdcr_listen: [ { name: nodes,")
        .replace("loadavg ] }", r#"loadavg ], advertise: [ { to: "agg-[1-3]-ep", reconnect: 1s } ] }"#)
        .replace("[1-3]", &format!("[1-{aggregators}]"));
    let mut world = converged_world(seed, read(&yaml));
    world.run_for(40 * SECOND_US + seed * 300 * MS_US);
    world
}

/// Runs a world for `seconds`, and checks that the status never dates a problem before `failed_us`.
fn run_checking_dates(world: &mut World, failed_us: u64, seconds: u64) {
    for _ in 0..seconds * 20 {
        world.run_for(50 * MS_US);
        for entry in &world.status().groups[0].uncollected {
            assert!(entry.since_ms >= failed_us / MS_US, "{entry:?}");
        }
    }
}

fn assert_loss_is_reported(world: &World, failed_us: u64) {
    let reported = reported_loss(world);
    let (lost, sets) = world.count_missing(failed_us - SECOND_US);
    let moved_sets = 2 * world.history.reported::<FailoverComplete>()[0].producers as u64;
    assert!(reported.abs_diff(lost) <= sets.max(moved_sets), "{reported} reported, {lost} lost from {sets} sets");
    assert_eq!(world.history.count::<FailoverComplete>(), 1);
}

#[test]
fn lost_samples_of_advertised_samplers_are_counted() {
    use_variants(&[Variant::Peers, Variant::Advertise, Variant::Aliased, Variant::Sets]);
    use_versions(&[LdmsVersion::V45, LdmsVersion::Main]);
    for fault in [FaultKind::Hanging, FaultKind::WithoutPower, FaultKind::Dead] {
        for seed in 0..3 {
            let mut world = advertising(seed, 3);
            let failed_us = world.now_us();
            let failing = world.busiest("agg-[1-3]");
            world.begin_fault(&failing, fault);
            world.run_for(20 * SECOND_US);
            assert_loss_is_reported(&world, failed_us);
            world.assert_converges();
        }
    }
}

#[test]
fn failover_of_advertised_samplers_is_a_warning_that_dates_from_the_failure() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::Main]);
    for fault in [FaultKind::Hanging, FaultKind::Dead] {
        let mut world = advertising(0, 3);
        let failed_us = world.now_us();
        world.begin_fault(&name("agg-2"), fault);
        for _ in 0..1_000 {
            world.run_for(5 * MS_US);
            for entry in &world.status().groups[0].uncollected {
                assert!(entry.since_ms >= failed_us / MS_US, "{fault:?}: {entry:?}");
                assert_ne!(entry.cause_key, CollectionObstacle::MustAdvertiseAgain.name(), "{fault:?}");
            }
            let (verdict, sentence) = world.verdict();
            assert_ne!(verdict, Verdict::Critical, "{fault:?}: {sentence}");
        }
        world.assert_converges();
    }
}

#[test]
fn advertised_sampler_that_is_down_does_not_delay_the_report_of_a_failover() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = advertising(0, 3);
    world.kill(&name("node-4"));
    world.run_for(20 * SECOND_US);
    let group = world.status().groups.remove(0);
    let producer = &group.advertised[&name("node-4")];
    let owner = group.aggregators.iter().find(|aggregator| aggregator.producers.contains(producer)).unwrap();
    world.hang(&owner.name);
    world.run_for(90 * SECOND_US);
    assert_eq!(world.history.count::<FailoverComplete>(), 1);
    assert_eq!(world.history.count::<FailoverIncomplete>(), 0);
    world.assert_converges();
}

#[test]
fn lost_samples_of_advertised_samplers_are_counted_when_their_only_aggregator_restarts() {
    use_variants(&[Variant::Aliased]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = advertising(0, 1);
    let failed_us = world.now_us();
    world.kill(&name("agg-1"));
    world.run_for(10 * SECOND_US);
    world.restart(&name("agg-1"));
    run_checking_dates(&mut world, failed_us, 20);
    assert_loss_is_reported(&world, failed_us);
    world.assert_converges();
}
