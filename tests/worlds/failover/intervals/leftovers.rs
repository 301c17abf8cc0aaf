//! Producers that should no longer run on an aggregator are removed, or reported if maestro may not remove them.

use maestro::controller::CheckpointEntries;
use maestro::report::catalog::daemons::StoredTwice;
use maestro::report::catalog::events::daemons::AggregatorShared;
use maestro::report::status::Verdict;

use crate::harness::clusters::read;
use crate::harness::scenarios::name;
use crate::harness::shape::{SHAPE, Shape};
use crate::harness::variants::{Variant, not_in, use_variants};
use crate::harness::world::SECOND_US;

const FAST: Shape = Shape { interval_us: SECOND_US, ..SHAPE };

#[test]
fn aggregator_that_is_added_again_loses_the_producers_that_were_removed_meanwhile() {
    use_variants(&[Variant::Peers]);
    not_in(&Variant::ADVERTISING, "it deletes a producer, which is impossible for an advertised one");
    for (is_hung, restarts_maestro) in [(true, false), (true, true), (false, true)] {
        let mut world = FAST.world(1);
        FAST.settle(&mut world, 0);
        let aggregator = name("agg-3");
        assert!(world.collected_on(&aggregator).contains(&name("node-6-411")));
        if is_hung {
            world.hang(&aggregator);
            world.run_for(5 * SECOND_US);
        }
        for shape in [Shape { aggregators: 2, ..FAST }, Shape { aggregators: 2, nodes: 5, ..FAST }] {
            world.configure(read(&shape.yaml()));
            world.run_for(10 * SECOND_US);
        }
        if restarts_maestro {
            world.start_maestro();
            world.run_for(10 * SECOND_US);
        }
        world.resume(&aggregator);
        world.configure(read(&Shape { nodes: 5, ..FAST }.yaml()));
        world.run_for(30 * SECOND_US);
        assert!(!world.producers_on(&aggregator).contains_key(&name("node-6-411")), "hung: {is_hung}");
        assert_eq!(world.entries.daemons[&aggregator].left, None);
        world.assert_converges();
    }
}

#[test]
fn removed_aggregator_is_forgotten_after_a_month() {
    use_variants(&[Variant::Sets]);
    let mut world = FAST.world(1);
    FAST.settle(&mut world, 0);
    world.configure(read(&Shape { aggregators: 2, ..FAST }.yaml()));
    world.run_for(15 * SECOND_US);
    let entry = world.entries.daemons.get_mut(&name("agg-3")).unwrap();
    entry.left.as_mut().unwrap().at_ms -= 31 * 24 * 3_600_000;
    world.start_maestro();
    assert!(!world.entries.daemons.contains_key(&name("agg-3")));
    world.assert_converges();
}

#[test]
fn advertised_producers_are_replaced_by_peers_even_without_a_checkpoint() {
    use_variants(&[Variant::Sets]);
    not_in(&Variant::ADVERTISING, "it switches between the two kinds itself");
    let shape = Shape { aggregators: 1, advertises: true, ..FAST };
    let mut world = shape.world(1);
    shape.settle(&mut world, 0);
    world.stop_maestro();
    world.entries = CheckpointEntries::default();
    world.configure(read(&Shape { advertises: false, ..shape }.yaml()));
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    assert_eq!(world.history.count::<AggregatorShared>(), 0);
    let producers = world.producers_on(&name("agg-1"));
    assert!(producers.values().all(|found| found.state.is_started() != found.is_advertised()), "{producers:?}");
    assert_eq!(shape.excess_losses(&mut world, 0), [""; 0]);
    assert_eq!(world.verdict().0, Verdict::Ok);
    world.skip_convergence_check();
}

#[test]
fn paused_aggregator_that_stores_what_another_has_taken_over_is_a_warning() {
    use_variants(&[Variant::Advertise]);
    let shape = Shape { tops: 3, ..FAST };
    let mut world = shape.world(1);
    shape.settle(&mut world, 0);
    let paused = name("top-1");
    world.pause_daemons(Some(&paused));
    world.hang(&paused);
    world.run_for(10 * SECOND_US);
    world.resume(&paused);
    world.run_for(10 * SECOND_US);
    assert_eq!(world.verdict().0, Verdict::Warning);
    let conditions = world.joined_status().assessment.conditions;
    assert!(conditions.iter().any(|condition| condition.code == StoredTwice::CODE), "{conditions:#?}");
    world.assert_converges();
}

#[test]
fn standbys_are_stopped_when_their_group_gets_a_subscription() {
    use_variants(&[Variant::Aliased]);
    let mut world = FAST.world(1);
    world.settings.standby = true;
    FAST.settle(&mut world, 0);
    world.configure(read(&super::messages::with_subscription(FAST)));
    world.run_for(30 * SECOND_US);
    world.assert_spread("agg-[1-3]", &[2; 3]);
    for aggregator in ["agg-1", "agg-2", "agg-3"].map(name) {
        let mut offered = world.producers_on(&aggregator).into_values().flat_map(|found| found.sets);
        assert!(offered.all(|set| set.state.is_ready()), "{aggregator} has a connection that it does not collect");
    }
    world.skip_convergence_check();
}
