//! The pace of temporary updaters, and what a silence and the exit of maestro do to them.

use std::collections::BTreeSet;

use maestro::ldmsd::{Attribute, Verb};
use maestro::simulation::daemon::{Conditions, LdmsVersion};

use super::{rows_by_tick, with_many_sets};
use crate::harness::scenarios::name;
use crate::harness::shape::{SHAPE, Shape};
use crate::harness::variants::Variant;
use crate::harness::world::{MS_US, SECOND_US, World};

const SITE: Shape = Shape { nodes: 2, aggregators: 2, interval_us: 60 * SECOND_US, ..SHAPE };

fn site_with(sets_per_node: usize) -> World {
    World::in_variant(1, LdmsVersion::V45, Variant::Peers, with_many_sets(SITE, sets_per_node))
}

/// Returns the name and the interval of each temporary updater of a daemon.
fn temporary_updaters(world: &mut World, daemon: &str) -> Vec<(String, u64)> {
    let all = world.updaters_on(&name(daemon)).into_values().filter(|updater| updater.name.starts_with("boost-"));
    all.map(|updater| (updater.name.to_string(), updater.interval_us.unsigned_abs())).collect()
}

#[test]
fn start_hurries_only_for_a_few_sets() {
    for (sets, shortest_us) in [(10, 105 * MS_US), (600, 6_300 * MS_US)] {
        let mut world = site_with(sets);
        SITE.settle(&mut world, 0);
        let added = world.history.commands_since(0).filter(|sent| sent.command.verb == Verb::UpdtrAdd);
        let intervals: BTreeSet<u64> =
            added.map(|sent| sent.command.get(Attribute::Interval).unwrap().parse().unwrap()).collect();
        assert_eq!(intervals.first(), Some(&shortest_us));
        world.skip_convergence_check();
    }
}

#[test]
fn silent_aggregator_gets_a_slower_updater_that_still_saves_the_sample() {
    let mut world = site_with(10);
    SITE.settle(&mut world, SECOND_US);
    let begin_us = world.now_us();
    world.kill(&name("agg-1"));
    // The producer connects at a random moment. The hang must come before the first tick can look its sets up.
    world.run_for(20 * MS_US);
    let before = temporary_updaters(&mut world, "agg-2");
    world.hang(&name("agg-2"));
    world.run_for(2_500 * MS_US);
    world.resume(&name("agg-2"));
    world.run_for(100 * MS_US);
    let mut after = temporary_updaters(&mut world, "agg-2");
    after.retain(|(updater, _)| world.updaters_on(&name("agg-2"))[&name(updater)].running);
    assert!(after.len() == 1 && after[0].1 > before[0].1, "{before:?}, then {after:?}");
    world.run_for(100 * SECOND_US);
    assert_eq!(Vec::from_iter(rows_by_tick(&world).split_off(&(begin_us - SECOND_US)).into_values()), [20, 20]);
    world.skip_convergence_check();
}

#[test]
fn exit_during_a_start_leaves_no_temporary_updater() {
    for sets in [10, 600] {
        let mut world = site_with(sets);
        world.start_maestro();
        world.run_for(2 * SECOND_US);
        assert_ne!(temporary_updaters(&mut world, "top-1"), []);
        assert!(world.exit_maestro() < 8 * SECOND_US);
        for aggregator in SITE.all_aggregators() {
            assert_eq!(temporary_updaters(&mut world, &aggregator), []);
        }
        world.skip_convergence_check();
    }
}

#[test]
fn exit_names_the_slow_updaters_that_it_leaves_for_moved_sets() {
    let mut world = site_with(600);
    SITE.settle(&mut world, SECOND_US);
    let begin_us = world.now_us();
    world.kill(&name("agg-1"));
    world.run_for(200 * MS_US);
    assert!(world.exit_maestro() < 8 * SECOND_US);
    let log: String = world.history.events.iter().map(|(_, event)| event.line()).collect();
    for aggregator in ["agg-2", "top-1"] {
        let left = temporary_updaters(&mut world, aggregator);
        assert!(left.len() == 1 && left[0].1 >= SITE.interval_us / 10 && log.contains(&left[0].0), "{left:?}: {log}");
    }
    world.run_for(100 * SECOND_US);
    assert_eq!(Vec::from_iter(rows_by_tick(&world).split_off(&(begin_us - SECOND_US)).into_values()), [1_200; 2]);
    world.skip_convergence_check();
}

#[test]
fn restarts_of_nodes_do_not_crash_an_aggregator_whose_timer_thread_is_preempted() {
    let site = Shape { nodes: 4, interval_us: 10 * SECOND_US, ..SITE };
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, with_many_sets(site, 1));
    site.settle(&mut world, SECOND_US);
    for aggregator in site.all_aggregators() {
        world.set_conditions(&name(&aggregator), Conditions { timer_delay_us: 90 * MS_US, ..Conditions::default() });
    }
    let begin_us = world.now_us();
    for node in (1..=4).cycle().take(12).map(|number| name(&format!("node-{number}"))) {
        world.kill(&node);
        world.run_for(SECOND_US);
        world.restart(&node);
        world.run_for(12_340 * MS_US);
    }
    let deletions = world.history.commands_since(begin_us).filter(|sent| sent.command.verb == Verb::UpdtrDel);
    let deletions = deletions.count();
    world.assert_converges();
    assert!(deletions >= 12, "{deletions}");
}

/// ldmsd never frees the expression of `updtr_prdcr_add`, and a name in it costs ten times as much as `.*`.
#[test]
fn restart_of_a_node_is_boosted_without_its_name_and_a_failover_with_it() {
    for variant in [Variant::Peers, Variant::Advertise] {
        let site = Shape { nodes: 80, interval_us: 10 * SECOND_US, ..SITE };
        let mut world = World::in_variant(1, LdmsVersion::V45, variant, with_many_sets(site, 1));
        site.settle(&mut world, SECOND_US);
        let added_since = |world: &World, since_us| -> BTreeSet<String> {
            let added = world.history.commands_since(since_us).filter(|sent| sent.command.verb == Verb::UpdtrPrdcrAdd);
            added.map(|sent| sent.command.get(Attribute::Regex).unwrap().to_owned()).collect()
        };
        let begin_us = world.now_us();
        world.kill(&name("node-1"));
        world.run_for(SECOND_US);
        world.restart(&name("node-1"));
        let mut boosted = BTreeSet::new();
        for _ in 0..100 {
            world.run_for(100 * MS_US);
            for updater in
                ["agg-1", "agg-2"].into_iter().flat_map(|daemon| world.updaters_on(&name(daemon)).into_values())
            {
                boosted.extend(
                    updater.producers.into_iter().filter(|_| updater.running && updater.interval_us < 1_000_000),
                );
            }
        }
        assert_eq!(boosted.len(), 1, "{boosted:?}");
        assert_eq!(Vec::from_iter(added_since(&world, begin_us)), [".*"]);

        let begin_us = world.now_us();
        world.kill(&name("agg-1"));
        world.run_for(15 * SECOND_US);
        assert!(added_since(&world, begin_us).iter().any(|regex| regex.contains("node-")));
        world.skip_convergence_check();
    }
}
