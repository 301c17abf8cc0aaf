//! One odd part of a site costs the rest nothing. The random worlds draw the same bystanders.

use maestro::ldmsd::Verb;
use maestro::report::catalog::events::failover::{FailoverComplete, FailoverIncomplete};
use maestro::report::catalog::metric_sets::NotVerified;
use maestro::report::catalog::storage::SchemaMismatch;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::{Conditions, LdmsVersion, NodeImage};

use crate::harness::bystanders::{Bystander, is_bystander};
use crate::harness::clusters::{Layout, read};
use crate::harness::scenarios::name;
use crate::harness::shape::{SHAPE, Shape, names};
use crate::harness::timeline::Timeline;
use crate::harness::variants::{Variant, as_written, in_each, use_variants};
use crate::harness::world::{MS_US, SECOND_US, World};

const SLOW_UPDATER: Bystander = Bystander::SlowPlugin { interval_s: 300, has_updater: true };
const TWO_STORES: Shape = Shape { levels: 1, tops: 2, interval_us: 10 * SECOND_US, ..SHAPE };

fn settled(shape: Shape, bystanders: &[Bystander]) -> World {
    let timeline = Timeline::new(1, LdmsVersion::V45, Layout::Shape(shape));
    let mut world = Timeline { bystanders: bystanders.to_vec(), ..timeline }.start();
    shape.settle(&mut world, 3 * SECOND_US);
    world
}

fn reported_loss(world: &World) -> u64 {
    world.history.events.iter().filter_map(|(_, event)| Some(event.gap.as_ref()?.samples)).sum()
}

#[test]
fn total_loss_after_a_restart_is_reported_beside_a_slow_updater() {
    as_written("the aggregators make the connections");
    let mut world = settled(Shape { tops: 1, ..TWO_STORES }, &[SLOW_UPDATER]);
    world.refuse(&name("top-1"), Verb::PrdcrStartRegex);
    for daemon in [names("top", 1), names("node", SHAPE.nodes)].concat() {
        world.kill(&daemon);
        world.restart(&daemon);
    }
    world.run_for(25 * SECOND_US);
    let uncollected = &world.status().groups[0].uncollected;
    assert_eq!(uncollected.iter().map(|entry| entry.producers.len()).sum::<usize>(), SHAPE.nodes);
    assert_eq!(world.verdict().0, Verdict::Critical);
    world.assert_converges();
}

#[test]
fn second_hang_loses_nothing_beside_a_slow_updater() {
    use_variants(&[Variant::Peers]);
    let mut world = settled(TWO_STORES, &[SLOW_UPDATER]);
    let begin_us = world.now_us();
    for hang_s in [50, 120] {
        world.hang(&name("top-1"));
        world.run_for(hang_s * SECOND_US);
        world.resume(&name("top-1"));
        world.run_for(80 * SECOND_US);
    }
    assert_eq!(world.samples_missing(begin_us), [""; 0]);
    world.assert_converges();
}

#[test]
fn outage_is_counted_by_the_interval_of_each_set() {
    // Advertisers connect one after the other, so some wait for the next batch of temporary updaters.
    in_each(&[Variant::Peers, Variant::Aliased], || {
        let mut world = settled(Shape { tops: 1, ..TWO_STORES }, &[SLOW_UPDATER]);
        let begin_us = world.now_us();
        world.kill(&name("top-1"));
        world.run_for(90 * SECOND_US);
        world.restart(&name("top-1"));
        world.run_for(40 * SECOND_US);
        assert_eq!([world.count_missing(begin_us).0, reported_loss(&world)], [48; 2]);
        world.assert_converges();
    });
}

#[test]
fn clean_restarts_are_no_crashes_beside_a_slow_updater() {
    use_variants(&[Variant::Peers]);
    let mut world = settled(Shape { tops: 1, ..TWO_STORES }, &[SLOW_UPDATER]);
    for _ in 0..7 {
        world.kill(&name("top-1"));
        world.run_for(2 * SECOND_US);
        world.restart(&name("top-1"));
        world.run_for(48_100 * MS_US);
    }
    assert!(world.history.warnings().iter().all(|line| !line.contains("crash")), "{:?}", world.history.warnings());
    world.assert_converges();
}

#[test]
fn plugin_that_is_slower_than_its_updater_is_not_stale() {
    use_variants(&[Variant::Peers]);
    let shape = Shape { interval_us: 150 * SECOND_US, ..SHAPE };
    let mut world = settled(shape, &[Bystander::SlowPlugin { interval_s: 600, has_updater: false }]);
    world.run_for(1_300 * SECOND_US);
    assert_eq!(world.history.warnings(), [""; 0]);
    assert_eq!(world.end(), [""; 0]);
}

#[test]
fn drain_is_quick_and_exact_beside_a_slow_updater() {
    use_variants(&[Variant::Peers]);
    for (interval_s, slow_s, levels) in [(10, 300, 1), (2, 300, 2), (2, 10, 1), (2, 10, 2), (10, 60, 2), (2, 60, 3)] {
        let shape = Shape { interval_us: interval_s * SECOND_US, levels, ..TWO_STORES };
        let mut world = settled(shape, &[Bystander::SlowPlugin { interval_s: slow_s, has_updater: true }]);
        world.run_for(2 * slow_s * SECOND_US);
        let begin_us = world.now_us();
        for aggregator in shape.all_aggregators() {
            world.drain(&aggregator);
            world.run_for((3 * interval_s + 2) * SECOND_US);
            assert!(
                world.sets_on(&aggregator).is_empty(),
                "{aggregator} is not empty at {interval_s} s and {slow_s} s"
            );
            world.run_for(71_300 * MS_US);
            world.undrain(&aggregator);
            world.run_for(97_100 * MS_US);
        }
        world.run_for(3 * slow_s * SECOND_US);
        let mut doubled = world.samples_doubled(begin_us);
        doubled.retain(|line| slow_s <= 60 || !is_bystander(line.split(':').next().unwrap()));
        assert_eq!([world.samples_missing(begin_us), doubled].concat(), [""; 0], "at {interval_s} s and {slow_s} s");
        world.assert_converges();
    }
}

#[test]
fn sets_are_checked_while_another_aggregator_is_out_of_reach() {
    as_written("each aggregator must have its own nodes");
    let shape = Shape { interval_us: 2 * SECOND_US, ..SHAPE };
    // This store keeps its first list of metrics.
    let mut world = World::new(1, LdmsVersion::V45, read(&shape.yaml().replace("store_csv", "store_flatfile")));
    shape.settle(&mut world, 3 * SECOND_US);
    world.cut(&name("agg-3"), false);
    world.run_for(15 * SECOND_US);
    let (node, image) = (name("node-1"), NodeImage { added_metrics: 1, added_bytes: 0, revision: 0 });
    world.set_conditions(&node, Conditions { image, ..Conditions::default() });
    world.kill(&node);
    world.restart(&node);
    world.run_for(40 * SECOND_US);
    let found = |world: &World| -> Vec<_> {
        world.status().findings.into_iter().map(|each| (each.code, each.names.folded())).collect()
    };
    let mismatch = (SchemaMismatch::CODE, "node-1".to_owned());
    assert_eq!(found(&world), [(NotVerified::CODE, "node-[5-6]".to_owned()), mismatch.clone()]);

    world.heal(&name("agg-3"));
    world.run_for(70 * SECOND_US);
    assert_eq!(found(&world), [mismatch]);
    world.skip_convergence_check();
}

#[test]
fn failover_owes_nothing_for_a_node_that_was_off() {
    as_written("an unmanaged node that is off has no advertised producer");
    let shape = Shape { interval_us: 5 * SECOND_US, ..SHAPE };
    let mut world = settled(shape, &[Bystander::NodesAreOff { are_managed: false }]);
    world.kill(&name("agg-1"));
    world.run_for(10 * SECOND_US);
    assert_eq!(world.history.count::<FailoverComplete>(), 1);
    world.restart_maestro();
    world.run_for(100 * SECOND_US);
    assert_eq!((world.history.count::<FailoverComplete>(), world.history.count::<FailoverIncomplete>()), (1, 0));
    assert_eq!(reported_loss(&world), 0);
    world.assert_converges();
}

/// Returns a world of unmanaged nodes, in which `agg-1` has failed while maestro is stopped.
fn unseen_failure(aggregators: usize, off: &[&str]) -> World {
    let shape = Shape { nodes: 2 * aggregators, aggregators, interval_us: 5 * SECOND_US, ..SHAPE };
    let mut world = World::new(1, LdmsVersion::V45, read(&shape.yaml()));
    shape.settle(&mut world, 0);
    world.configure(read(&shape.yaml().replacen("maestro_comm: true", "maestro_comm: false", 1)));
    off.iter().for_each(|node| world.kill(&name(node)));
    world.run_for(70 * SECOND_US);
    world.stop_maestro();
    world.kill(&name("agg-1"));
    world
}

#[test]
fn inherited_failover_does_not_await_unmanaged_nodes_that_are_off() {
    as_written("an unmanaged node that is off has no advertised producer");
    for aggregators in [2, 3, 8] {
        for (off, completed) in [(&["node-1"][..], 1), (&["node-1", "node-2"], 0)] {
            let mut world = unseen_failure(aggregators, off);
            world.start_maestro();
            world.run_for(100 * SECOND_US);
            let events = (world.history.count::<FailoverComplete>(), world.history.count::<FailoverIncomplete>());
            assert_eq!(events, (completed, 0), "{aggregators} aggregators, {off:?}");
            let warnings = world.history.warnings();
            assert!(warnings.iter().all(|line| !line.contains("Samples are being lost")), "{warnings:#?}");
            assert!(world.entries.daemons.values().all(|entry| !entry.failover_open));
            world.skip_convergence_check();
        }
    }
}

#[test]
fn inherited_failover_tries_another_aggregator_for_unmanaged_nodes() {
    as_written("the aggregators make the connections");
    let mut world = unseen_failure(3, &[]);
    world.set_conditions(&name("agg-2"), Conditions { lacks_munged: true, ..Conditions::default() });
    world.start_maestro();
    world.run_for(40 * SECOND_US);
    assert_eq!(["agg-2", "agg-3"].map(|aggregator| world.sets_on(&name(aggregator)).len()), [2, 4]);
    world.skip_convergence_check();
}

#[test]
fn failover_that_no_aggregator_can_complete_is_reported_once() {
    as_written("the aggregators make the connections");
    let mut world = settled(Shape { aggregators: 2, interval_us: 5 * SECOND_US, ..SHAPE }, &[]);
    world.refuse(&name("agg-2"), Verb::PrdcrStartRegex);
    world.kill(&name("agg-1"));
    world.run_for(100 * SECOND_US);
    world.restart_maestro();
    world.run_for(100 * SECOND_US);
    assert_eq!(world.history.count::<FailoverIncomplete>(), 1);
    assert_eq!(world.verdict().0, Verdict::Critical);
    world.assert_converges();
}

#[test]
fn return_that_cannot_begin_names_the_aggregator_that_blocks_it() {
    use_variants(&[Variant::Peers]);
    for (aggregators, blocker) in [(2, "agg-2"), (3, "mid-1")] {
        let mut world = settled(Shape { aggregators, levels: 3, interval_us: 5 * SECOND_US, ..SHAPE }, &[]);
        world.kill(&name("agg-1"));
        world.run_for(20 * SECOND_US);
        world.cut(&name(blocker), false);
        world.run_for(20 * SECOND_US);
        world.restart(&name("agg-1"));
        world.run_for(100 * SECOND_US);
        let conditions = world.conditions_beside_bystanders();
        let expected = format!("handovers in agg-[1-{aggregators}] are waiting for {blocker}");
        assert!(conditions.iter().any(|condition| condition.what == expected), "{conditions:#?}");
        world.assert_converges();
    }
}
