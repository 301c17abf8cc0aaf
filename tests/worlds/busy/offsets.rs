//! The default offsets leave each level time to finish, and a change to them loses no row.

use std::sync::Arc;

use maestro::simulation::daemon::{LdmsVersion, SetCosts};

use super::with_narrow_offsets;
use crate::harness::clusters::{edited, read};
use crate::harness::scenarios::name;
use crate::harness::shape::{SHAPE, Shape, names};
use crate::harness::startup_files::{commands_of_files, run_files};
use crate::harness::variants::Variant;
use crate::harness::world::{MS_US, SECOND_US, World};

const TWO_STORES: Shape = Shape { tops: 2, ..SHAPE };

fn world_of(yaml: &str) -> World {
    World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(yaml))
}

#[test]
fn slow_first_level_is_stored_within_the_interval() {
    let mut world = world_of(&SHAPE.yaml());
    let costs = SetCosts { fetch_us: 500 * MS_US, ..SetCosts::default() };
    world.set_costs(&names("agg", 3).into_iter().map(|each| (each, costs)).collect());
    SHAPE.settle(&mut world, 0);
    world.run_for(2 * SHAPE.interval_us + 10 * SECOND_US);
    let sampled_us = world.now_us() - 10 * SECOND_US;
    assert_eq!(world.network.rows.iter().filter(|row| row.sampled_us == sampled_us).count(), SHAPE.nodes);
    world.assert_converges();
}

#[test]
fn drains_lose_nothing_whatever_the_offset_of_the_samplers() {
    let shape = Shape { interval_us: SECOND_US, ..SHAPE };
    for offset_ms in (0..=500).step_by(50) {
        let offset = format!("meminfo: {{ offset: {offset_ms}ms, interval");
        let mut world = world_of(&edited(&shape.yaml(), &[("meminfo: { interval", &offset)]));
        shape.settle(&mut world, 0);
        let begin_us = world.now_us();
        for _ in 0..3 {
            world.drain(&name("agg-1"));
            world.run_for(12_330 * MS_US);
            world.undrain(&name("agg-1"));
            world.run_for(12 * SECOND_US);
        }
        assert_eq!(world.samples_missing(begin_us), [""; 0], "the samplers have an offset of {offset_ms} ms");
        world.skip_convergence_check();
    }
}

/// Returns the phases that differ for a change: before, between and after the ticks of the old and the new offsets.
fn phases_us() -> impl Iterator<Item = u64> {
    [50, 200, 1_000, 2_050, 3_000, 4_050, 9_000, 19_995].into_iter().map(|ms| ms * MS_US)
}

/// Writing the offsets of 0.5.0 and removing them again has the effect of a change of the leader's release.
#[test]
fn offsets_are_widened_and_narrowed_without_a_loss() {
    let shape = Shape { levels: 3, ..TWO_STORES };
    let wide = read(&shape.yaml());
    for (phase_us, slow) in phases_us().flat_map(|phase_us| ["agg-1", "top-1"].map(|slow| (phase_us, slow))) {
        let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, with_narrow_offsets(wide.clone()));
        shape.settle(&mut world, 0);
        world.slow_down(&name(slow), 400 * MS_US);
        for cluster in [wide.clone(), with_narrow_offsets(wide.clone())] {
            world.run_to_phase(shape.interval_us, phase_us);
            world.configure(cluster);
            world.run_for(4 * shape.interval_us);
            assert_eq!(world.faults_of_state(), [""; 0]);
        }
        // A change of the updaters begins new routes, so the rows are counted across them.
        for (set, policies) in &world.history.rows {
            let times = &policies["meminfo"];
            let is_exact = times.array_windows().all(|&[earlier, later]| later == earlier + shape.interval_us);
            assert!(is_exact, "{set}, changed {phase_us} us after a sample, with a slow {slow}: {times:?}");
        }
        world.skip_convergence_check();
    }
}

#[test]
fn aggregator_that_boots_from_an_earlier_file_loses_nothing() {
    for (phase_us, daemon) in phases_us().flat_map(|phase_us| ["agg-1", "top-1"].map(|daemon| (phase_us, daemon))) {
        let mut world = world_of(&TWO_STORES.yaml());
        let cluster = Arc::clone(&world.cluster);
        world.cluster = Arc::new(with_narrow_offsets((*cluster).clone()));
        let mut files = commands_of_files(&world, LdmsVersion::V45);
        world.cluster = cluster;
        files.iter_mut().filter(|(name, _)| **name != daemon).for_each(|(_, commands)| commands.clear());
        TWO_STORES.settle(&mut world, 10 * SECOND_US);
        let begin_us = world.now_us();
        world.kill(&name(daemon));
        world.run_for(2 * TWO_STORES.interval_us);
        world.run_to_phase(TWO_STORES.interval_us, phase_us);
        world.restart(&name(daemon));
        assert_eq!(run_files(&mut world, &files), [""; 0]);
        world.run_for(8 * TWO_STORES.interval_us);
        assert_eq!(world.samples_missing(begin_us), [""; 0], "{daemon} boots {phase_us} us after a sample");
        assert_eq!(world.faults_of_state(), [""; 0]);
        world.skip_convergence_check();
    }
}

#[test]
fn crash_or_restart_inside_the_gap_loses_nothing() {
    let sole = Shape { aggregators: 1, ..SHAPE };
    let large = Shape { aggregators: 4, tops: 4, nodes: 8, ..SHAPE };
    let cases = [sole, TWO_STORES, large].into_iter().flat_map(|shape| ["agg-1", "top-1"].map(|each| (shape, each)));
    for ((shape, daemon), phase_us) in cases.flat_map(|case| phases_us().map(move |phase_us| (case, phase_us))) {
        // The second restart makes maestro doubt which samples have been stored.
        for restarts in [1, 2] {
            let mut world = world_of(&shape.yaml());
            shape.settle(&mut world, 0);
            let begin_us = world.now_us();
            world.run_to_phase(shape.interval_us, phase_us);
            for _ in 0..restarts {
                world.kill(&name(daemon));
                world.run_for(100 * MS_US);
                world.restart(&name(daemon));
                world.run_for(500 * MS_US);
            }
            world.run_for(8 * shape.interval_us);
            let case = format!("{restarts} x {daemon} of {} aggregators, {phase_us} us", shape.aggregators);
            assert_eq!(world.samples_missing(begin_us - SECOND_US), [""; 0], "{case}");
            world.skip_convergence_check();
        }
    }
}
