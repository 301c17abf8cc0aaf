//! An aggregator stands still across its own tick and that of the next level, but too briefly for a silence.

use maestro::ldmsd::Verb;
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::read;
use crate::harness::random_worlds::VERSIONS;
use crate::harness::scenarios::{name, sent};
use crate::harness::shape::{SHAPE, Shape};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{MS_US, SECOND_US, World};

const AT_5_S: Shape = Shape { interval_us: 5 * SECOND_US, ..SHAPE };

fn at_rest(seed: u64, version: LdmsVersion, shape: Shape) -> World {
    use_variants(&Variant::ALL);
    let mut world = World::new(seed, version, read(&shape.yaml()));
    shape.settle(&mut world, 0);
    world.run_for(90 * SECOND_US);
    world
}

/// Stops a daemon across the ticks of `level` and of the next one, at their default offsets.
fn stall(world: &mut World, shape: Shape, daemon: &str, level: u64) {
    let gap_us = shape.interval_us / 10;
    world.run_to_phase(shape.interval_us, level * gap_us - 50 * MS_US);
    world.hang(&name(daemon));
    world.run_for(gap_us + 100 * MS_US);
    world.resume(&name(daemon));
}

#[test]
fn stall_loses_nothing() {
    let three_levels = Shape { levels: 3, ..AT_5_S };
    let at_10_s = Shape { interval_us: 10 * SECOND_US, ..SHAPE };
    for (shape, daemon, level) in
        [(AT_5_S, "agg-1", 1), (at_10_s, "agg-1", 1), (three_levels, "agg-1", 1), (three_levels, "mid-1", 2)]
    {
        for (seed, version) in (0..).zip(VERSIONS) {
            let mut world = at_rest(seed, version, shape);
            let begin_us = world.now_us();
            stall(&mut world, shape, daemon, level);
            world.run_for(4 * shape.interval_us);
            assert_eq!(world.inexact_samples(begin_us - SECOND_US), [""; 0], "{daemon} of {shape:?} on {version:?}");
            world.assert_converges();
        }
    }
}

#[test]
fn temporary_updater_ends_before_the_next_tick() {
    let mut world = at_rest(0, LdmsVersion::V45, AT_5_S);
    let begin_us = world.now_us();
    stall(&mut world, AT_5_S, "agg-1", 1);
    world.run_for(4 * SECOND_US);
    assert_eq!(sent(&world, begin_us, Verb::UpdtrDel).len(), 1);
    world.assert_converges();
}

#[test]
fn repeated_stalls_get_one_temporary_updater_until_they_have_ceased() {
    let mut world = at_rest(1, LdmsVersion::V45, AT_5_S);
    let begin_us = world.now_us();
    for _ in 0..30 {
        stall(&mut world, AT_5_S, "agg-1", 1);
        world.run_for(25 * SECOND_US);
    }
    assert_eq!(sent(&world, begin_us, Verb::UpdtrAdd).len(), 1);

    world.run_for(600 * SECOND_US);
    let begin_us = world.now_us();
    stall(&mut world, AT_5_S, "agg-1", 1);
    world.run_for(25 * SECOND_US);
    assert_eq!(world.inexact_samples(begin_us), [""; 0]);
    world.skip_convergence_check();
}

#[test]
fn hung_sampler_is_not_taken_for_a_stall_of_its_aggregator() {
    let shape = Shape { nodes: AT_5_S.aggregators, ..AT_5_S };
    let mut world = at_rest(1, LdmsVersion::V45, shape);
    let begin_us = world.now_us();
    world.hang(&name("node-1"));
    world.run_for(2 * shape.interval_us);
    assert_eq!(sent(&world, begin_us, Verb::UpdtrAdd), [].into());
    world.resume(&name("node-1"));
    world.assert_converges();
}

#[test]
fn collector_that_has_been_slow_gets_no_temporary_updater() {
    let mut world = at_rest(1, LdmsVersion::V45, AT_5_S);
    world.run_to_phase(AT_5_S.interval_us, 2 * SECOND_US);
    world.hang(&name("top-1"));
    world.run_for(3 * SECOND_US);
    world.resume(&name("top-1"));
    world.run_for(4 * AT_5_S.interval_us);

    let begin_us = world.now_us();
    stall(&mut world, AT_5_S, "agg-1", 1);
    world.run_for(2 * AT_5_S.interval_us);
    assert_eq!(sent(&world, begin_us, Verb::UpdtrAdd), [].into());
    world.skip_convergence_check();
}

#[test]
fn collector_that_has_just_been_changed_gets_no_temporary_updater() {
    let mut world = at_rest(1, LdmsVersion::V45, AT_5_S);
    world.run_to_phase(AT_5_S.interval_us, 3 * SECOND_US);
    let begin_us = world.now_us();
    let second_policy = "stores: { copy: { daemons: 'top-[1-1]', plugin: store_csv, container: d, schema: meminfo },";
    world.configure(read(&AT_5_S.yaml().replace("stores: {", second_policy)));
    stall(&mut world, AT_5_S, "agg-1", 1);
    assert_eq!(sent(&world, begin_us, Verb::StrgpAdd).len(), 1);

    world.run_for(2 * AT_5_S.interval_us);
    assert_eq!(sent(&world, begin_us, Verb::UpdtrAdd), [].into());
    world.skip_convergence_check();
}
