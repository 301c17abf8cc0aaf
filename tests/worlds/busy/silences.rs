//! A busy aggregator is not taken for down, and a hang beside it still loses nothing.

use std::assert_matches;

use maestro::report::catalog::events::failover::AggregatorFailed;
use maestro::simulation::daemon::{LdmsVersion, SetCosts};

use crate::harness::clusters::{edited, read};
use crate::harness::faults::FaultKind;
use crate::harness::scenarios::name;
use crate::harness::shape::{SHAPE, Shape, names};
use crate::harness::variants::Variant;
use crate::harness::world::{MS_US, SECOND_US, World};

/// Returns a world at rest, in which each storing aggregator has just begun to need `tick_ms` for its tick.
fn with_slow_stores(shape: Shape, yaml: &str, tick_ms: u64) -> World {
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(yaml));
    shape.settle(&mut world, 0);
    world.run_for(2 * shape.interval_us);
    let store_us = tick_ms * MS_US * shape.tops as u64 / shape.nodes as u64;
    let costs = SetCosts { store_us, ..SetCosts::default() };
    world.set_costs(&names("top", shape.tops).into_iter().map(|top| (top, costs)).collect());
    world
}

const TWO_STORES: Shape = Shape { aggregators: 2, tops: 2, ..SHAPE };

#[test]
fn store_that_is_silent_at_every_tick_is_never_down() {
    let sole = Shape { tops: 1, ..TWO_STORES };
    for (shape, tick_ms) in
        [(TWO_STORES, 7_000), (sole, 7_000), (Shape { interval_us: 60 * SECOND_US, ..sole }, 40_000)]
    {
        let mut world = with_slow_stores(shape, &shape.yaml(), tick_ms);
        let begin_us = world.now_us();
        assert_eq!(world.watch_for_alarms(8 * shape.interval_us), [""; 0]);
        assert_eq!(world.reported_down(begin_us), [""; 0]);
        assert_eq!(world.inexact_samples(begin_us), [""; 0]);
        assert_eq!(world.reported_losses_since(begin_us), [""; 0]);
        // The last failover would overload one of two such stores.
        world.set_costs(&names("top", shape.tops).into_iter().map(|top| (top, SetCosts::default())).collect());
        world.assert_converges();
    }
}

#[test]
fn store_that_is_silent_beyond_the_free_wait_is_down_only_once() {
    let sole = Shape { tops: 1, ..SHAPE };
    let subscribing = edited(
        &sole.yaml(),
        &[("daemons: 'top-[1-1]', peers", "daemons: 'top-[1-1]', subscribe: [ { stream: s, regex: '.*' } ], peers")],
    );
    for (yaml, tick_ms) in [(sole.yaml(), 17_000), (subscribing, 7_000)] {
        let mut world = with_slow_stores(sole, &yaml, tick_ms);
        let begin_us = world.now_us();
        world.run_for(60 * sole.interval_us);
        assert_eq!(world.reported_down(begin_us).len(), 1, "{:#?}", world.reported_down(begin_us));
        assert_eq!(world.inexact_samples(begin_us), [""; 0]);
        assert_eq!(world.reported_losses_since(begin_us), [""; 0]);
        world.skip_convergence_check();
    }
}

#[test]
fn hang_beside_a_busy_partner_loses_nothing() {
    for phase_s in (0..20).step_by(2) {
        let mut world = with_slow_stores(TWO_STORES, &TWO_STORES.yaml(), 7_000);
        world.run_for(2 * TWO_STORES.interval_us);
        world.run_to_phase(TWO_STORES.interval_us, phase_s * SECOND_US);
        let begin_us = world.now_us();
        world.hang(&name("top-1"));
        world.run_for(6 * TWO_STORES.interval_us);
        assert_eq!(world.samples_missing(begin_us - TWO_STORES.interval_us), [""; 0], "{phase_s} s after a sample");
        assert_eq!(world.history.count::<AggregatorFailed>(), 1);
        world.skip_convergence_check();
    }
}

#[test]
fn hang_during_a_move_loses_nothing() {
    for (hung, after_s) in ["agg-1", "top-1"].into_iter().flat_map(|hung| (1..30).step_by(3).map(move |s| (hung, s))) {
        let shape = Shape { tops: 2, ..SHAPE };
        let mut world = with_slow_stores(shape, &shape.yaml(), 1);
        let begin_us = world.now_us();
        world.drain(&name("agg-3"));
        world.run_for(after_s * SECOND_US);
        world.hang(&name(hung));
        world.run_for(6 * shape.interval_us);
        assert_eq!(world.samples_missing(begin_us - SECOND_US), [""; 0], "{hung} hangs {after_s} s after the drain");
        assert_eq!(world.history.count::<AggregatorFailed>(), 1);
        world.skip_convergence_check();
    }
}

#[test]
fn drain_survives_a_silence_of_the_only_store() {
    let shape = Shape { interval_us: 10 * SECOND_US, ..SHAPE };
    for (phase_ms, silence_s) in (700..10_000).step_by(1_500).flat_map(|phase_ms| [(phase_ms, 4), (phase_ms, 7)]) {
        let mut world = with_slow_stores(shape, &shape.yaml(), 1);
        world.run_to_phase(shape.interval_us, phase_ms * MS_US);
        let begin_us = world.now_us();
        world.hang(&name("top-1"));
        world.drain(&name("agg-3"));
        world.run_for(silence_s * SECOND_US);
        world.resume(&name("top-1"));
        world.run_for(6 * shape.interval_us);
        let case = format!("{silence_s} s from {phase_ms} ms on");
        assert_eq!(world.inexact_samples(begin_us - shape.interval_us), [""; 0], "{case}");
        assert_eq!(world.reported_losses_since(begin_us), [""; 0], "{case}");
        world.assert_converges();
    }
}

#[test]
fn first_fetch_survives_the_verdict_that_the_only_store_is_down() {
    let subscribing = edited(
        &SHAPE.yaml(),
        &[("daemons: 'top-[1-1]', peers", "daemons: 'top-[1-1]', subscribe: [ { stream: s, regex: '.*' } ], peers")],
    );
    // The crash comes before the silence, or during it.
    for silent_from_s in [6, 10] {
        let mut world = with_slow_stores(SHAPE, &subscribing, 1);
        let begin_us = world.now_us();
        world.run_for(silent_from_s * SECOND_US - 2 * SECOND_US);
        if silent_from_s == 10 {
            world.kill(&name("agg-2"));
        }
        world.run_for(2 * SECOND_US);
        world.hang(&name("top-1"));
        world.run_for(5 * SECOND_US);
        world.kill(&name("agg-2"));
        world.run_for(2 * SECOND_US);
        world.resume(&name("top-1"));
        world.run_for(5 * SHAPE.interval_us);
        assert_eq!(world.reported_down(begin_us).len(), 2, "{:#?}", world.reported_down(begin_us));
        assert_eq!(world.samples_missing(begin_us), [""; 0], "silent from {silent_from_s} s on");
        world.skip_convergence_check();
    }
}

#[test]
fn hang_of_all_stores_is_reported_as_a_loss() {
    for is_restarted in [false, true] {
        let shape = Shape { interval_us: 5 * SECOND_US, ..TWO_STORES };
        let mut world = with_slow_stores(shape, &shape.yaml(), 1);
        let (tops, begin_us) = (names("top", 2), world.now_us());
        tops.iter().for_each(|top| world.hang(top));
        world.run_for(60 * SECOND_US);
        for top in &tops {
            if is_restarted {
                world.kill(top);
                world.restart(top);
            } else {
                world.resume(top);
            }
        }
        world.run_for(40 * SECOND_US);
        let events = world.history.events.iter().map(|(_, event)| event);
        let counted: u64 = events.clone().filter_map(|event| Some(event.gap.as_ref()?.samples)).sum();
        let (lost, _) = world.count_missing(begin_us);
        assert!(lost > 50);
        assert!(
            events.clone().any(|event| event.is_loss_unknown) || counted.abs_diff(lost) <= 6,
            "{counted} of {lost}"
        );
        world.assert_converges();
    }
}

#[test]
fn silence_across_the_ticks_of_two_levels_loses_nothing() {
    // maestro has just started in both cases, so it waits instead of failing over.
    for is_before_start in [true, false] {
        let mut world = with_slow_stores(SHAPE, &SHAPE.yaml(), 1);
        let (begin_us, hung) = (world.now_us(), name("agg-1"));
        world.stop_maestro();
        if !is_before_start {
            world.start_maestro();
        }
        world.run_for(1_900 * MS_US);
        world.hang(&hung);
        if is_before_start {
            world.start_maestro();
        }
        world.run_for(4 * SECOND_US);
        world.resume(&hung);
        world.run_for(3 * SHAPE.interval_us);
        assert_eq!(world.reported_down(begin_us), [""; 0]);
        assert_eq!(world.inexact_samples(begin_us - SECOND_US), [""; 0], "before the start: {is_before_start}");
        world.assert_converges();
    }
}

#[test]
fn crash_of_a_store_in_a_long_tick_loses_nothing() {
    for phase_ms in (4_100..5_500).step_by(200) {
        let mut world = with_slow_stores(TWO_STORES, &TWO_STORES.yaml(), 900);
        world.run_to_phase(TWO_STORES.interval_us, phase_ms * MS_US);
        let begin_us = world.now_us();
        world.kill(&name("top-1"));
        world.run_for(3 * TWO_STORES.interval_us);
        assert_eq!(world.samples_missing(begin_us - TWO_STORES.interval_us), [""; 0], "{phase_ms} ms after a sample");
        world.skip_convergence_check();
    }
}

#[test]
fn excused_silence_that_costs_samples_is_reported() {
    let shape = Shape { interval_us: SECOND_US, ..SHAPE };
    let mut world = with_slow_stores(shape, &shape.yaml(), 1);
    let stop_for = |world: &mut World, seconds: u64| {
        let begin_us = world.now_us();
        world.hang(&name("top-1"));
        world.run_for(seconds * SECOND_US);
        world.resume(&name("top-1"));
        world.run_for(30 * SECOND_US);
        (world.reported_down(begin_us).len(), world.reported_losses_since(begin_us).len())
    };
    assert_eq!(stop_for(&mut world, 7), (1, 1));
    assert_eq!(stop_for(&mut world, 12), (0, 1));
    world.skip_convergence_check();
}

#[test]
fn network_outage_does_not_delay_the_next_failover() {
    let shape = Shape { interval_us: SECOND_US, ..TWO_STORES };
    let (mut world, top) = (with_slow_stores(shape, &shape.yaml(), 0), name("top-2"));
    world.inject(FaultKind::WithoutNetwork.into(), std::slice::from_ref(&top));
    world.run_for(10 * SECOND_US);
    world.revert(FaultKind::WithoutNetwork.into(), std::slice::from_ref(&top));
    world.run_for(30 * SECOND_US);
    let begin_us = world.now_us();

    world.begin_fault(&top, FaultKind::WithoutPower);
    world.run_for(30 * SECOND_US);

    let lost = world.lost_on(&names("top", 2), begin_us - 5 * SECOND_US);
    assert_matches!(lost.values().max(), Some(1..=6), "{lost:?}");
    world.assert_converges();
}
