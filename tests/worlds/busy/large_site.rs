//! A site with 24,000 metric sets, whose daemons have the measured costs.

use maestro::ldmsd::Verb;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::{LdmsVersion, SetCosts};

use super::{rows_by_tick, with_many_sets};
use crate::harness::scenarios::name;
use crate::harness::seeds::run_seeds;
use crate::harness::shape::{SHAPE, Shape};
use crate::harness::variants::Variant;
use crate::harness::world::{MS_US, SECOND_US, World};

const SITE: Shape = Shape { nodes: 240, ..SHAPE };
const SETS_PER_NODE: usize = 100;

/// Returns the site with unconfigured daemons and a maestro that has just started.
fn starting_site(variant: Variant) -> World {
    let cluster = with_many_sets(SITE, SETS_PER_NODE);
    let mut world = World::in_variant(1, LdmsVersion::V45, variant, cluster);
    world.set_costs(&SITE.all_aggregators().into_iter().map(|each| (each, SetCosts::MEASURED)).collect());
    world.run_to_phase(SITE.interval_us, 6 * SECOND_US);
    world.start_maestro();
    world
}

/// Runs for some intervals, and asserts that the storing aggregator is idle for at least half of any 3 s.
fn run_without_overload(world: &mut World, intervals: u64) {
    let window_us = 3 * SECOND_US;
    for _ in 0..intervals * SITE.interval_us / window_us {
        let before_us = world.network.worked_us("top-1");
        assert_eq!(world.watch_for_alarms(window_us), [""; 0]);
        let worked_us = world.network.worked_us("top-1") - before_us;
        let lookups_us = SetCosts::MEASURED.lookup_us * (SITE.nodes * SETS_PER_NODE) as u64;
        assert!(worked_us < window_us / 2 + lookups_us / 2, "{worked_us} us of work at {} s", world.seconds());
    }
}

#[test]
fn large_site_is_started_drained_and_failed_over_without_harm() {
    let mut world = starting_site(Variant::Peers);
    run_without_overload(&mut world, 2);
    assert_eq!(world.verdict().0, Verdict::Ok, "one interval after the first tick");

    world.start_maestro();
    run_without_overload(&mut world, 1);
    world.drain(&name("agg-3"));
    run_without_overload(&mut world, 2);
    assert_eq!(world.collected_on(&name("agg-3")).len(), 0);
    assert_eq!(world.reported_down(0), [""; 0]);

    world.run_to_phase(SITE.interval_us, 8 * SECOND_US);
    world.kill(&name("agg-2"));
    run_without_overload(&mut world, 2);
    world.run_to_phase(SITE.interval_us, 15 * SECOND_US);
    assert_eq!(world.reported_down(0).len(), 1);
    assert_eq!(world.reported_losses_since(0), [""; 0]);
    let rows: Vec<usize> = rows_by_tick(&world).into_values().collect();
    let ticks = (world.seconds() as u64 * SECOND_US / SITE.interval_us) as usize;
    assert_eq!(rows, vec![SITE.nodes * SETS_PER_NODE; ticks]);
    world.skip_convergence_check();
}

#[test]
fn second_drain_waits_for_the_temporary_updater_of_the_first() {
    let shape = SHAPE;
    let cluster = with_many_sets(shape, 600);
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, cluster);
    // The temporary updater of the store runs for several seconds.
    world.set_costs(&[(name("top-1"), SetCosts { lookup_us: 500, ..SetCosts::default() })].into());
    world.start_maestro();
    world.run_for(3 * shape.interval_us);
    world.run_to_phase(shape.interval_us, 10 * SECOND_US);
    world.drain(&name("agg-3"));
    world.run_to_phase(shape.interval_us, 4 * SECOND_US);
    world.drain(&name("agg-2"));
    world.run_for(3 * shape.interval_us + 10 * SECOND_US);
    let rows: Vec<usize> = rows_by_tick(&world).into_values().collect();
    assert_eq!(rows, vec![shape.nodes * 600; rows.len()]);
    world.skip_convergence_check();
}

#[test]
fn start_of_many_advertised_sets_overloads_no_store() {
    let mut world = starting_site(Variant::Advertise);
    run_without_overload(&mut world, 2);
    assert_eq!(world.verdict().0, Verdict::Ok);
    world.skip_convergence_check();
}

/// Returns a running site with two stores, in which a third of the sets is far more than a temporary updater usually names.
fn site_with_two_stores(phase_us: u64) -> World {
    let shape = Shape { nodes: 24, tops: 2, interval_us: 10 * SECOND_US, ..SHAPE };
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, with_many_sets(shape, 200));
    world.skip_convergence_check();
    shape.settle(&mut world, phase_us);
    world
}

#[test]
fn large_drain_that_a_sample_splits_doubles_no_row() {
    run_seeds(&Vec::from_iter(0..6), |step| {
        let mut world = site_with_two_stores(7 * SECOND_US + step * 500 * MS_US);
        let (begin_us, late) = (world.now_us(), ["node-20", "node-24"].map(name));
        world.drain(&name("agg-3"));
        late.iter().for_each(|node| world.hang(node));
        world.run_for(1_500 * MS_US);
        late.iter().for_each(|node| world.resume(node));
        world.run_for(50 * SECOND_US);
        world.inexact_samples(begin_us)
    });
}

#[test]
fn large_failover_names_no_set_and_loses_no_row() {
    let mut world = site_with_two_stores(8 * SECOND_US);
    let begin_us = world.now_us();
    world.kill(&name("agg-3"));
    world.run_for(50 * SECOND_US);
    let matches = world.history.commands_since(begin_us).filter(|sent| sent.command.verb == Verb::UpdtrMatchAdd);
    assert_eq!(matches.filter(|sent| sent.command.to_string().contains("node-")).count(), 0);
    assert_eq!(world.samples_missing(begin_us), [""; 0]);
}
