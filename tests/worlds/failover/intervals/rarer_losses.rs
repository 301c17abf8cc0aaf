//! Rows of "Rarer losses" in tests/worlds/README.md that the oracle of the random worlds does not recognize.

use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::read;
use crate::harness::loss_table::RareLoss;
use crate::harness::scenarios::name;
use crate::harness::seeds::run_seeds;
use crate::harness::shape::{SHAPE, Shape};
use crate::harness::startup_files::{commands_of_files, run_files};
use crate::harness::variants::{Variant, as_written, use_variants};
use crate::harness::world::{MS_US, SECOND_US, World};

const FAST: Shape = Shape { interval_us: SECOND_US, ..SHAPE };
/// Each seed also moves the event by a quarter of the interval.
const SEEDS: [u64; 4] = [0, 1, 2, 3];
const PHASE_US: u64 = 250 * MS_US;

#[test]
fn immediate_restart_of_the_only_aggregator() {
    use_variants(&Variant::ALL);
    run_seeds(&SEEDS, |seed| {
        let mut world = FAST.world(seed);
        FAST.settle(&mut world, seed * PHASE_US);
        world.kill(&name("top-1"));
        world.restart(&name("top-1"));
        FAST.finish(world, RareLoss::SoleRestart.us() / FAST.interval_us)
    });
}

#[test]
fn return_of_an_aggregator_that_was_only_cut_off_from_maestro() {
    use_variants(&Variant::ALL);
    run_seeds(&SEEDS, |seed| {
        let mut world = FAST.world(seed);
        FAST.settle(&mut world, 0);
        let aggregator = world.holder_of("agg-[1-3]", "node-6/meminfo");
        world.cut(&aggregator, true);
        FAST.settle(&mut world, seed * PHASE_US);
        assert!(world.owners().values().all(|owner| *owner != aggregator), "it must have been failed over");
        world.heal(&aggregator);
        FAST.finish(world, RareLoss::ReturnAfterPartition.us() / FAST.interval_us)
    });
}

#[test]
fn takeover_of_advertising_samplers_that_run_from_files() {
    as_written("the samplers advertise themselves");
    run_seeds(&SEEDS, |seed| {
        let shape = Shape { advertises: true, ..FAST };
        let mut world = World::new(seed, LdmsVersion::V45, read(&shape.yaml()));
        let files = commands_of_files(&world, LdmsVersion::V45);
        assert_eq!(run_files(&mut world, &files), [""; 0]);
        world.run_for(20 * SECOND_US + seed * PHASE_US);
        world.start_maestro();
        shape.finish(world, RareLoss::AdvertisersTakenOver.us() / shape.interval_us)
    });
}
