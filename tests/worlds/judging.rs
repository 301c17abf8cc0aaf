//! Tests the harness itself: it notices planted harm, and turns a failing scenario into a short file.

use maestro::ldmsd::Command;
use maestro::simulation::daemon::{Conditions, LdmsVersion};

use crate::harness::clusters::{Layout, TREE, read};
use crate::harness::faults::{Fault, FaultKind};
use crate::harness::judgement::{Class, Judgement, Rule};
use crate::harness::loss_table::Event;
use crate::harness::random_worlds::Draft;
use crate::harness::replay::{as_file, shrink, split_file};
use crate::harness::scenario_text::{from_text, to_text};
use crate::harness::scenarios::{converged_on, name};
use crate::harness::shape::{SHAPE, Shape, names};
use crate::harness::timeline::{Incident, Time, Timeline};
use crate::harness::variants::{Variant, as_written, use_variants};
use crate::harness::world::{MS_US, SECOND_US, World};

fn healthy_world() -> World {
    as_written("the planted harm names daemons and producers");
    let mut world = converged_on(LdmsVersion::V45, 1, read(TREE));
    world.run_for(20 * SECOND_US);
    world
}

fn judged(mut world: World) -> Judgement {
    world.recover(100 * SECOND_US);
    world.fail_over_in_each_group();
    world.judge()
}

/// Stops the storage policy of `top` for a while, as no recorded fault does. The fetches continue.
fn drop_rows(world: &mut World, us: u64) {
    let send = |world: &mut World, verb: &str| {
        let policy = world.cluster.groups.values().flat_map(|group| group.stores.keys()).next().unwrap().clone();
        let command = Command::from_words([verb, &format!("name={policy}")]).unwrap();
        for top in ["top", "top-1"] {
            world.network.request_from_other_client(top, &command);
        }
    };
    let end_us = world.now_us() + us;
    // maestro would start the policy again.
    while world.now_us() < end_us {
        send(world, "strgp_stop");
        world.run_for(10 * MS_US);
    }
    send(world, "strgp_start");
}

#[test]
fn row_that_is_fetched_but_not_stored_is_lost() {
    let mut world = healthy_world();
    let begin_us = world.now_us();
    drop_rows(&mut world, SECOND_US);
    world.run_for(5 * SECOND_US);
    assert!(world.lost_on(&[name("top")], begin_us - SECOND_US).values().all(|lost| *lost == 0));
    assert!(judged(world).breaks(Rule::LostWithoutCause));
}

#[test]
fn hang_may_cost_only_the_cell_of_the_table() {
    as_written("the planted harm names daemons");
    // The table allows no loss at this interval.
    let shape = Shape { interval_us: 10 * SECOND_US, ..SHAPE };
    for is_planted in [false, true] {
        let mut world = shape.world(1);
        world.start_maestro();
        world.run_for(100 * SECOND_US);
        shape.settle(&mut world, 7 * SECOND_US);
        world.hang(&name("agg-1"));
        if is_planted {
            drop_rows(&mut world, 10 * SECOND_US);
        }
        world.run_for(40 * SECOND_US);
        assert_eq!(judged(world).worst(), is_planted.then_some(Rule::LostBeyondTable));
    }
}

#[test]
fn handover_beside_a_slow_aggregator_may_cost_what_the_manual_states() {
    for (dropped_s, broken) in [(2, None), (3, Some(Rule::LostBeyondTable))] {
        let mut world = healthy_world();
        world.slow_down(&name("agg-3"), 100 * MS_US);
        world.drain(&name("agg-1"));
        drop_rows(&mut world, dropped_s * SECOND_US);
        world.run_for(40 * SECOND_US);
        // The planted loss also hits the sets that stay.
        let failures = judged(world).failures.into_iter().filter(|failure| failure.rule != Rule::LostWithoutCause);
        assert_eq!(failures.map(|failure| failure.rule).find(|rule| rule.class() == Class::PromisedCost), broken);
    }
}

#[test]
fn gap_after_several_events_is_limited_only_by_the_ceiling() {
    for (dropped_s, is_beyond) in [(20, false), (90, true)] {
        let mut world = healthy_world();
        world.kill(&name("agg-1"));
        world.hang(&name("agg-2"));
        drop_rows(&mut world, dropped_s * SECOND_US);
        world.run_for(30 * SECOND_US);
        let judgement = judged(world);
        assert_eq!(judgement.breaks(Rule::LostBeyondCeiling), is_beyond);
        assert!(!judgement.breaks(Rule::LostBeyondTable), "{:#?}", judgement.lines());
    }
}

#[test]
fn rules_depend_on_the_number_of_events_and_on_the_version() {
    as_written("the rules are the same in all variants");
    let rules = [Rule::RepeatedCommand, Rule::MemoryGrows, Rule::WrongState, Rule::FalseAlarm, Rule::NeedlessStop];
    for (version, interval_ms, crashes, hard) in [
        (LdmsVersion::V45, 1_000, 0, 5),
        (LdmsVersion::Main, 250, 1, 5),
        (LdmsVersion::V45, 1_000, 2, 4),
        (LdmsVersion::Main, 1_000, 2, 3),
        (LdmsVersion::V45, 250, 2, 3),
    ] {
        let mut world = converged_on(version, 1, read(&Shape { interval_us: interval_ms * MS_US, ..SHAPE }.yaml()));
        names("agg", crashes).iter().for_each(|aggregator| world.kill(aggregator));
        rules.iter().for_each(|rule| world.violation(*rule, "planted".to_owned()));
        let broken = Vec::from_iter(world.judge_without_routes().failures.iter().map(|failure| failure.rule));
        assert_eq!(broken, rules[..hard], "{crashes} crashes on {version:?} at {interval_ms} ms");
    }
}

#[test]
fn table_has_a_cell_for_each_event_at_the_drawn_intervals() {
    let on_levels = |event: fn(bool) -> Event| [event(false), event(true)];
    let moves = on_levels(|on_last_level| Event::Move { on_last_level });
    let hangs = on_levels(|on_last_level| Event::Hang { on_last_level });
    for event in [[Event::Crash, Event::SamplerRestart], moves, hangs].concat() {
        for interval_ms in [250, 1_000, 2_000, 5_000, 10_000, 20_000, 60_000] {
            assert!(event.promised(interval_ms * MS_US).is_some(), "{event:?} at {interval_ms} ms");
        }
        assert_eq!(event.promised(3 * SECOND_US), None);
    }
}

#[test]
fn aggregator_that_cannot_take_over_fails_the_recovery() {
    let mut world = healthy_world();
    for host in ["a-1", "a-2", "a-3"] {
        world.network.set_conditions(host, Conditions { ignores_producer_starts: true, ..Conditions::default() });
    }
    assert_eq!(world.faults_of_state(), [""; 0]);
    world.fail_over_in_each_group();
    assert_eq!(world.judge().worst(), Some(Rule::RowsStayMissing));
}

#[test]
fn all_classes_are_judged_and_the_worst_comes_first() {
    let mut world = healthy_world();
    drop_rows(&mut world, SECOND_US);
    world.run_for(30 * SECOND_US);
    world.recover(100 * SECOND_US);
    world.network.request("h-1", &Command::from_words(["daemon_exit"]).unwrap());
    world.converge(20 * SECOND_US);

    let judgement = world.judge();
    let line_of = |class: Class| judgement.lines().iter().position(|line| line.starts_with(&format!("[{class:?}")));
    let lines = [Class::Safety, Class::Recovery, Class::PromisedCost].map(line_of);
    assert!(lines[0] == Some(0) && lines.is_sorted(), "{:#?}", judgement.lines());
}

#[test]
fn faults_do_not_depend_on_the_traffic() {
    use_variants(&[Variant::Peers]);
    let mut draft = Draft::usual(282);
    draft.begin_after(15);
    draft.draw_faults();
    let timeline = draft.finish();
    let faults_in = |variant, latencies| {
        let mut world = Timeline { variant, latencies, ..timeline.clone() }.play(|_| {});
        world.skip_convergence_check();
        let periods = world.history.fault_periods.iter().filter(|fault| fault.category.is_failure());
        periods.map(|fault| (fault.daemon.clone(), fault.since_us, fault.until_us)).collect::<Vec<_>>()
    };
    assert_ne!(faults_in(Variant::Peers, 1), []);
    assert_eq!(faults_in(Variant::Peers, 1), faults_in(Variant::Sets, 2));
}

#[test]
fn failing_scenario_shrinks_to_a_file_with_the_faults_that_matter() {
    use_variants(&[Variant::Advertise]);
    let on = |daemons: &[&str]| daemons.iter().copied().map(name).collect();
    let mut timeline = Timeline::new(1, LdmsVersion::V45, Layout::Tree);
    timeline.slow.insert(name("node-1"), Time { us: 100 * MS_US });
    timeline.faults = vec![
        Incident::lasting(5 * SECOND_US, 6 * SECOND_US, FaultKind::Hanging, on(&["agg-1"])),
        Incident::lasting(8_000_001, 9 * SECOND_US, FaultKind::Dead, on(&["node-2", "top"])),
        Incident::once(10 * SECOND_US, Fault::Meddling(1), on(&["agg-2"])),
    ];
    timeline.healed = Time { us: 11 * SECOND_US };
    let forbids_restarts_of_top = |timeline: &Timeline| {
        let mut world = timeline.play(|_| {});
        let restart = (world.process(&name("top")) > 1).then(|| "top has restarted".to_owned());
        world.violations(Rule::DaemonCrashed, restart);
        world.judge_without_routes()
    };

    let file = as_file(&shrink(timeline, Rule::DaemonCrashed, forbids_restarts_of_top), "timeline");

    let (judge, text) = split_file(&file);
    assert_eq!(judge, "timeline");
    let pasted: Timeline = from_text(text);
    assert!(forbids_restarts_of_top(&pasted).breaks(Rule::DaemonCrashed));
    assert!(pasted.slow.is_empty(), "{file}");
    assert_eq!(to_text(&pasted.faults), "- { at: 8.000001, until: 9.0, fault: Dead, on: [top] }\n");
}
