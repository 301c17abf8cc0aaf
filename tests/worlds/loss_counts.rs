//! What maestro concludes from the samples that arrive downstream: whether an aggregator has failed, and what was lost.

use maestro::facts::catalog::events::balancing::HandoverStarted;
use maestro::facts::catalog::events::failover::{AggregatorFailed, AggregatorUnresponsive};
use maestro::simulation::daemon::Imitation;

use super::clusters::{TREE, generated, read};
use super::scenarios::name;
use super::world::{MS_US, SECOND_US, World};

/// Returns the number of lost samples that maestro has reported.
fn reported_loss(world: &World) -> u64 {
    world.history.facts.iter().filter_map(|(_, event)| event.gap.as_ref()).map(|gap| gap.samples).sum()
}

#[test]
fn loss_is_not_overstated_if_an_aggregator_hangs_before_its_new_collector_has_a_sample() {
    for delay_ms in (0..4_000).step_by(250) {
        let mut world = World::new(1, Imitation::V45, generated(4, 2, 2));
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
    let mut world = World::new(1, Imitation::V45, read(&yaml));
    world.start_maestro();
    let interval_us = sampling_s * SECOND_US;
    world.run_until((world.now_us() + 130 * SECOND_US).next_multiple_of(interval_us) - 1_200 * MS_US);
    world.cut(&name("agg-1"), false);
    world
}

#[test]
fn unresponsive_aggregator_keeps_its_producers_between_two_rare_samples() {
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
    let mut world = cut_off_before_a_sample(1, 1);
    world.run_for(20 * SECOND_US);
    for producer in world.collected_on(&name("agg-1")) {
        world.hang(&name(producer.trim_end_matches("-ep")));
    }
    world.run_for(25 * SECOND_US);
    assert_eq!(world.history.count::<AggregatorFailed>(), 0);
    world.run_for(15 * SECOND_US);
    assert_eq!(world.history.count::<AggregatorFailed>(), 1);
    world.assert_converges();
}
