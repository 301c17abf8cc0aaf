//! Samplers with thousands of metric sets under `--rebalance sets`, on aggregators with the measured costs.

use std::collections::BTreeSet;

use maestro::controller::{CheckpointEntries, HomeAssignment, Rebalance};
use maestro::ldmsd::Verb;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::{LdmsVersion, SetCosts};
use maestro::util::Name;

use super::rows_by_tick;
use crate::harness::clusters::{edited, read};
use crate::harness::random_worlds::VERSIONS;
use crate::harness::scenarios::{name, sent};
use crate::harness::shape::{SHAPE, Shape, names};
use crate::harness::variants::Variant;
use crate::harness::world::{MS_US, SECOND_US, World};

const SITE: Shape = Shape { nodes: 3, aggregators: 4, ..SHAPE };
const GROUP: &str = "agg-[1-4]";

/// Returns the site with unconfigured daemons, and without a maestro. Each aggregator gets a quarter of a core.
fn site(version: LdmsVersion, sets_each: usize, rebalance: Rebalance) -> World {
    let plugin = format!("meminfo: {{ config: {{ num_sets: {sets_each} }}, interval");
    let cluster = read(&edited(&SITE.yaml(), &[("meminfo: { interval", &plugin)]));
    let mut world = World::in_variant(1, version, Variant::Peers, cluster);
    world.settings.rebalance = rebalance;
    let SetCosts { lookup_us, fetch_us, store_us, deletion_us, listing_us, entry_us, match_ns } = SetCosts::MEASURED;
    let costs = SetCosts {
        lookup_us: 4 * lookup_us,
        fetch_us: 4 * fetch_us,
        store_us: 4 * store_us,
        deletion_us: 4 * deletion_us,
        listing_us: 4 * listing_us,
        entry_us: 4 * entry_us,
        match_ns: 4 * match_ns,
    };
    world.set_costs(&names("agg", SITE.aggregators).into_iter().map(|each| (each, costs)).collect());
    world.run_to_phase(SITE.interval_us, 6 * SECOND_US);
    world
}

fn run_without_alarm(world: &mut World, intervals: u64) {
    assert_eq!(world.watch_for_alarms(intervals * SITE.interval_us), [""; 0]);
}

/// Returns how long all aggregators of the first level work in three intervals.
fn work_at_rest_us(world: &mut World) -> u64 {
    let worked_us = |world: &World| -> u64 {
        names("agg", SITE.aggregators).iter().map(|each| world.network.worked_us(each)).sum()
    };
    let before_us = worked_us(world);
    run_without_alarm(world, 3);
    worked_us(world) - before_us
}

/// Asserts that each tick has one row for every set, from the first tick that has.
#[track_caller]
fn assert_exact_rows(world: &mut World, sets_each: usize) {
    world.run_to_phase(SITE.interval_us, 15 * SECOND_US);
    let all = SITE.nodes * sets_each;
    let rows: Vec<usize> = rows_by_tick(world).into_values().skip_while(|rows| *rows < all).collect();
    let ticks = (world.seconds() as u64 * SECOND_US / SITE.interval_us) as usize;
    assert!(rows.len() + 1 >= ticks && rows.iter().all(|rows| *rows == all), "{rows:?} in {ticks} ticks");
}

fn shares(world: &World) -> BTreeSet<Name> {
    world.owners().into_keys().map(|(_, producer)| producer).filter(|producer| producer.contains('~')).collect()
}

#[test]
fn heavy_samplers_are_split_drained_and_failed_over_without_harm() {
    let mut whole = site(LdmsVersion::V45, 5_000, Rebalance::Producers);
    whole.start_maestro();
    run_without_alarm(&mut whole, 3);
    let work_of_whole_us = work_at_rest_us(&mut whole);
    whole.skip_convergence_check();

    let mut world = site(LdmsVersion::V45, 5_000, Rebalance::Sets);
    world.start_maestro();
    run_without_alarm(&mut world, 4);
    assert_eq!(world.verdict().0, Verdict::Ok);
    let work_us = work_at_rest_us(&mut world);
    assert!(work_us <= 3 * work_of_whole_us, "{work_us} us, and {work_of_whole_us} us without shares");
    assert_eq!(world.assert_collected_once(GROUP).into_values().collect::<Vec<_>>(), [3_750; 4]);

    world.start_maestro();
    run_without_alarm(&mut world, 1);
    world.drain(&name("agg-3"));
    run_without_alarm(&mut world, 2);
    assert_eq!(world.collected_on(&name("agg-3")).len(), 0);
    world.undrain(&name("agg-3"));
    run_without_alarm(&mut world, 3);
    assert_eq!(world.reported_down(0), [""; 0]);

    world.run_to_phase(SITE.interval_us, 8 * SECOND_US);
    world.kill(&name("agg-2"));
    run_without_alarm(&mut world, 2);
    assert_eq!(world.reported_down(0).len(), 1);
    assert_eq!(world.reported_losses_since(0), [""; 0]);
    assert_exact_rows(&mut world, 5_000);
    world.skip_convergence_check();
}

#[test]
fn replaced_updater_keeps_the_tick_that_waits_for_the_shares() {
    let cluster = |nodes: usize| {
        let samplers = format!("samplers: [ {{ daemons: node-1, plugins: [ heavy ] }}, {{ daemons: 'node-[2-{nodes}]'");
        let plugins = "plugins: { heavy: { name: meminfo, interval: 20s, config: { num_sets: 1000 } },";
        let yaml = Shape { nodes, ..SHAPE }.yaml();
        let all = format!("samplers: [ {{ daemons: 'node-[1-{nodes}]'");
        read(&edited(&yaml, &[(&all, &samplers), ("plugins: {", plugins)]))
    };
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, cluster(12));
    world.settings.rebalance = Rebalance::Sets;
    // The shares of an aggregator take 140 ms, as for a sampler with 14,000 sets.
    let costs = SetCosts { match_ns: 35_000, ..SetCosts::default() };
    world.set_costs(&names("agg", 3).into_iter().map(|each| (each, costs)).collect());
    world.start_maestro();
    world.run_for(3 * SHAPE.interval_us);
    world.run_to_phase(SHAPE.interval_us, 10 * MS_US);
    let begin_us = world.now_us();
    world.configure(cluster(9));
    world.run_for(3 * SHAPE.interval_us - SECOND_US);
    let rows: Vec<usize> = rows_by_tick(&world).split_off(&(begin_us - SECOND_US)).into_values().collect();
    assert!(rows[0] >= 1_008 && rows[1..] == [1_008; 2], "{rows:?}");
    world.skip_convergence_check();
}

/// Returns a site in which each sampler has more shares than maestro would give it, as after release 0.5.0.
fn finely_split_site(version: LdmsVersion) -> World {
    let mut world = site(version, 200, Rebalance::Sets);
    for (home, part) in names("agg", SITE.aggregators).into_iter().zip(0..) {
        let of_node = |node| (1..=5).map(move |number| Name::from(format!("node-{node}-411~{}", 5 * part + number)));
        let names = (1..=SITE.nodes).flat_map(of_node).collect();
        let assignment = HomeAssignment { home: Some(home), names, ..HomeAssignment::default() };
        world.entries.producers.insert((name(GROUP), part), assignment);
    }
    world.start_maestro();
    run_without_alarm(&mut world, 3);
    assert_eq!(shares(&world).len(), 60);
    world.skip_convergence_check();
    world
}

#[test]
fn shares_of_an_earlier_release_are_kept() {
    let mut world = finely_split_site(LdmsVersion::V45);
    let (owners, begin_us) = (world.owners(), world.now_us());
    world.entries = CheckpointEntries::default();
    world.start_maestro();
    run_without_alarm(&mut world, 4);
    assert_eq!(world.owners(), owners);
    assert_eq!(sent(&world, begin_us, Verb::UpdtrMatchAdd), BTreeSet::new());
    assert_exact_rows(&mut world, 200);
}

/// The procedure in failover.md.
#[test]
fn restart_with_balance_by_producers_undoes_a_split() {
    for (version, phase_s) in VERSIONS.into_iter().zip([3, 8, 1]) {
        let mut world = finely_split_site(version);
        for (rebalance, expected_shares, most_inexact) in [(Rebalance::Producers, 0, 2), (Rebalance::Sets, 12, 0)] {
            world.settings.rebalance = rebalance;
            world.run_to_phase(SITE.interval_us, phase_s * SECOND_US);
            let sampled_us = world.now_us() - phase_s * SECOND_US;
            world.start_maestro();
            world.run_until(sampled_us + 5 * SITE.interval_us - SECOND_US);
            assert_eq!(shares(&world).len(), expected_shares);
            assert_eq!(world.assert_collected_once(GROUP).into_values().sum::<usize>(), 600);
            let rows: Vec<usize> = rows_by_tick(&world).split_off(&sampled_us).into_values().collect();
            let exact = rows.iter().rev().take_while(|rows| **rows == 600).count();
            assert!(exact + most_inexact >= 5, "{rows:?} on {version:?} after {phase_s} s");
        }
    }
}
