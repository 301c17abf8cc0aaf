//! An aggregator that is only slow keeps its producers, and one that keeps failing waits longer each time.

use maestro::report::catalog::events::failover::{AggregatorFailed, AggregatorUp, Rejoin};
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::{TREE, read};
use crate::harness::scenarios::{converged_world, name};
use crate::harness::shape::{SHAPE, Shape};
use crate::harness::variants::{Variant, use_variants, use_versions};
use crate::harness::world::{MS_US, SECOND_US};

#[test]
fn slow_aggregator_keeps_its_producers_if_only_some_of_its_sets_are_sampled_often() {
    use_variants(&[Variant::Sets, Variant::Peers, Variant::Advertise, Variant::Aliased]);
    use_versions(&[LdmsVersion::V45, LdmsVersion::Main]);
    let cluster = read(&TREE.replace("loadavg, interval: 1s", "loadavg, interval: 5s"));
    for seed in 0..6 {
        let mut world = converged_world(seed, cluster.clone());
        world.run_for(seed * 900 * MS_US);
        let slow = world.busiest("agg-[1-3]");
        let producers = world.collected_on(&slow);
        world.slow_down(&slow, 3_500 * MS_US);
        world.kill(&world.daemon_of(producers.last().unwrap()));
        world.run_for(40 * SECOND_US);
        assert_eq!(world.history.count::<AggregatorFailed>(), 0, "seed {seed}");
        world.slow.clear();
        world.assert_converges();
    }
}

#[test]
fn slow_aggregator_keeps_its_producers_if_no_sample_is_due_while_it_is_silent() {
    use_variants(&[Variant::Advertise, Variant::Aliased, Variant::Sets, Variant::Peers]);
    for seed in 0..3 {
        let mut world = SHAPE.world(seed);
        SHAPE.settle(&mut world, (2 + 5 * seed) * SECOND_US);
        world.slow_down(&name("agg-1"), 3_500 * MS_US);
        assert_eq!(SHAPE.excess_losses(&mut world, 0), [""; 0]);
        assert_eq!(world.history.count::<AggregatorFailed>(), 0, "seed {seed}");
        world.slow.clear();
        world.assert_converges();
    }
}

#[test]
fn hang_between_two_slow_fetches_is_detected_without_waiting_for_the_next() {
    use_variants(&[Variant::Advertise]);
    let mut world = SHAPE.world(1);
    SHAPE.settle(&mut world, 2 * SECOND_US);
    world.hang(&name("agg-1"));
    world.run_for(4 * SECOND_US);
    assert_eq!(world.history.count::<AggregatorFailed>(), 1);
    world.assert_converges();
}

#[test]
fn aggregator_that_keeps_hanging_waits_longer_each_time() {
    use_variants(&[Variant::Sets]);
    let shape = Shape { interval_us: SECOND_US, ..SHAPE };
    let mut world = shape.world(1);
    shape.settle(&mut world, 0);
    for _ in 0..3 {
        world.hang(&name("agg-1"));
        world.run_for(5 * SECOND_US);
        world.resume(&name("agg-1"));
        world.run_for(30 * SECOND_US);
    }
    let delay_s = |up: &AggregatorUp| match up.rejoin {
        Rejoin::After { delay, .. } => Some(delay.as_secs()),
        _ => None,
    };
    let delays: Vec<u64> = world.history.reported().into_iter().filter_map(delay_s).collect();
    assert_eq!(delays, [5, 10, 20]);
    world.assert_converges();
}
