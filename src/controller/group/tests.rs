//! Tests the planner's main rules. Each test starts from [`collecting`], with the default return delay of 5 s.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::config::model::{Exemption, Exemptions};
use crate::controller::facts::view::Flow;
use crate::controller::fakes::{at, bring_down, bring_up, collecting, name, plan, set_flow, with_context};
use crate::controller::group::plan::{MovePhase, PlanContext, PlanOutcome};
use crate::controller::state::ClusterState;
use crate::desired::Assignment;
use crate::report::DownReason;
use crate::report::Moving;
use crate::report::catalog::daemons::AggregatorDown;
use crate::report::catalog::events::aggregator_drains::{
    AggregatorDrainEnded, AggregatorDrainStarted, DrainEffect, Refill,
};
use crate::report::catalog::events::balancing::{HandoverComplete, HandoverFailed};
use crate::report::catalog::events::failover::{
    AggregatorFailed, AggregatorUp, FailoverIncomplete, LastAggregatorFailed, Rejoin,
};
use crate::util::{MonoTime, Name, NameSet, Now};

const GROUP: &str = "a-[1-2]";
/// The producers whose home is `a-1`.
const FIRST_HALF: [&str; 2] = ["s-1-ep", "s-2-ep"];
const ALL: [&str; 4] = ["s-1-ep", "s-2-ep", "s-3-ep", "s-4-ep"];

fn names(texts: &[&str]) -> BTreeSet<Name> {
    texts.iter().copied().map(name).collect()
}

fn assignment(state: &ClusterState, aggregator: &str) -> Arc<Assignment> {
    let aggregator = name(aggregator);
    state.planner_of(&aggregator).unwrap().assignment_of(&aggregator).unwrap()
}

fn crash(state: &mut ClusterState, second: u64) -> PlanOutcome {
    bring_down(state, "a-1", DownReason::ConnectionLost(String::from("closed").into()), second);
    plan(state, GROUP, second)
}

fn restart(state: &mut ClusterState, second: u64) {
    bring_up(state, "a-1", &[], second);
    plan(state, GROUP, second);
}

/// Returns the state at second 27, when `a-1` has just restarted after its fourth crash.
fn flapping() -> ClusterState {
    let mut state = collecting();
    for second in [20, 22, 24, 26] {
        crash(&mut state, second);
        bring_up(&mut state, "a-2", &ALL, second);
        restart(&mut state, second + 1);
    }
    state
}

/// Asserts that `a-1` gets its producers back at `second`, and no earlier.
fn assert_producers_return_at(state: &mut ClusterState, second: u64) {
    let outcome = plan(state, GROUP, second - 1);
    assert!(assignment(state, "a-1").started.is_empty());
    assert_eq!(outcome.requeue_at, Some(at(second).mono));

    plan(state, GROUP, second);
    assert_eq!(assignment(state, "a-1").started, names(&FIRST_HALF));
}

/// Plans a group at any time, with these upstream aggregators marked as replaced.
fn plan_with(state: &mut ClusterState, group: &str, time: MonoTime, replaced: &[&str]) -> PlanOutcome {
    let group = name(group);
    let now = Now::from_micros(time.as_micros(), time.as_micros());
    let replaced = names(replaced);
    let mut planner = state.planners.remove(&group).unwrap();
    let outcome =
        with_context(state, &group, 0, |context| planner.plan(PlanContext { now, replaced: &replaced, ..context }));
    state.planners.insert(group, planner);
    outcome
}

/// Replaces the drains and pauses by command.
fn exempt(state: &mut ClusterState, drained: &[&str], paused: &[&str]) {
    let map = |daemons: &[&str]| daemons.iter().map(|daemon| (name(daemon), Exemption::default())).collect();
    state.drains.set_commanded(Exemptions { drained: map(drained), paused: map(paused), ..Exemptions::default() });
}

/// Returns the details of the first event of type `T`.
fn event<T: Clone + 'static>(outcome: &PlanOutcome) -> T {
    let found = outcome.events.iter().find_map(|event| event.details.get());
    found.cloned().unwrap_or_else(|| panic!("no such event in {:?}", outcome.events))
}

/// Returns the state at second 26, when `a-2` has begun to hand the producers of the restarted `a-1` back.
fn handing_back() -> ClusterState {
    let mut state = collecting();
    crash(&mut state, 20);
    bring_up(&mut state, "a-2", &ALL, 21);
    restart(&mut state, 21);
    plan(&mut state, GROUP, 26);
    state
}

#[test]
fn failover_moves_only_the_producers_of_the_failed_aggregator() {
    let mut state = collecting();
    let homes = state.planners[&name(GROUP)].homes().clone();

    let outcome = crash(&mut state, 20);

    let failover = Moving { from: name("a-1"), to: name("a-2"), producers: FIRST_HALF.map(name).into_iter().collect() };
    assert_eq!(outcome.moved, [(MovePhase::Lost, failover)]);
    assert_eq!(assignment(&state, "a-2").started, names(&ALL));
    let planner = &state.planners[&name(GROUP)];
    assert!(planner.is_at_rest(), "a failover needs no handover");
    assert_eq!(*planner.homes(), homes);
}

#[test]
fn takeover_completes_when_the_new_owner_collects_all_producers() {
    let mut state = collecting();
    assert!(crash(&mut state, 20).taken_over.is_empty());

    bring_up(&mut state, "a-2", &ALL, 21);
    let outcome = plan(&mut state, GROUP, 21);

    assert_eq!(outcome.taken_over.len(), 1);
    assert_eq!(outcome.taken_over[0].aggregator, name("a-1"));
}

#[test]
fn returning_aggregator_waits_for_the_return_delay() {
    let mut state = collecting();
    crash(&mut state, 20);
    restart(&mut state, 21);
    assert_producers_return_at(&mut state, 21 + 5);
}

#[test]
fn flapping_aggregator_waits_longer() {
    assert_producers_return_at(&mut flapping(), 27 + 10);
}

#[test]
fn forgotten_aggregator_does_not_inherit_the_backoff() {
    let mut state = flapping();
    crash(&mut state, 28);
    state.planners.get_mut(&name(GROUP)).unwrap().forget(&name("a-1"));
    restart(&mut state, 29);
    assert_producers_return_at(&mut state, 29 + 5);
}

#[test]
fn handover_keeps_the_producer_on_the_previous_owner_until_the_new_one_is_ready() {
    let mut state = handing_back();
    assert_eq!(assignment(&state, "a-1").started, names(&FIRST_HALF));
    assert_eq!(assignment(&state, "a-2").kept, names(&FIRST_HALF));

    // A new report from the previous owner is not enough.
    bring_up(&mut state, "a-2", &ALL, 27);
    plan(&mut state, GROUP, 35);
    assert_eq!(assignment(&state, "a-2").kept, names(&FIRST_HALF));

    // The new owner is ready, but has not updated the sets yet.
    bring_up(&mut state, "a-1", &FIRST_HALF, 40);
    let ask_at = plan(&mut state, GROUP, 40).requeue_at.unwrap();
    assert_eq!(assignment(&state, "a-2").kept, names(&FIRST_HALF));
    assert!(ask_at < at(45).mono);

    // The downstream aggregator must report first that it has the sets from the previous owner.
    let asked = plan_with(&mut state, GROUP, ask_at, &[]);
    assert_eq!(asked.to_poll, [(name("top"), name("a-2-ep"))].into());
    assert_eq!(assignment(&state, "a-2").kept, names(&FIRST_HALF));

    bring_up(&mut state, "top", &["a-1-ep", "a-2-ep"], 43);
    plan_with(&mut state, GROUP, asked.requeue_at.unwrap() + std::time::Duration::from_secs(1), &[]);
    assert!(assignment(&state, "a-2").kept.is_empty());
    assert_eq!(assignment(&state, "a-2").stopped, names(&FIRST_HALF));
}

#[test]
fn producer_for_a_replaced_aggregator_is_stopped_once_its_fetch_is_confirmed_stuck() {
    let mut state = collecting();
    plan_with(&mut state, "top", at(20).mono, &["a-1"]);
    assert!(assignment(&state, "top").stopped.is_empty());

    set_flow(&mut state, "top", "a-1-ep", Flow { stuck_polls: 3, ..Flow::default() });
    plan_with(&mut state, "top", at(21).mono, &["a-1"]);
    assert_eq!(assignment(&state, "top").stopped, names(&["a-1-ep"]));

    plan_with(&mut state, "top", at(22).mono, &[]);
    assert_eq!(assignment(&state, "top").started, names(&["a-1-ep", "a-2-ep"]));
}

#[test]
fn return_of_an_aggregator_resolves_the_code_of_its_failure() {
    let mut state = collecting();
    let [down] = crash(&mut state, 20).events.try_into().unwrap();
    assert_eq!((down.code, down.is_warning, down.is_resolved), (AggregatorDown::CODE, true, false));
    assert_eq!(down.group, Some(name(GROUP)));

    bring_up(&mut state, "a-1", &[], 21);
    let [up] = plan(&mut state, GROUP, 21).events.try_into().unwrap();
    assert_eq!((up.code, up.is_warning, up.is_resolved), (AggregatorDown::CODE, false, true));
}

#[test]
fn failure_of_the_last_aggregator_names_what_is_not_collected() {
    let mut state = collecting();
    bring_down(&mut state, "a-2", DownReason::ConnectionLost(String::from("closed").into()), 19);
    plan(&mut state, GROUP, 19);
    let failed: LastAggregatorFailed = event(&crash(&mut state, 20));
    assert_eq!(*failed.producers, names(&ALL));
    assert_eq!(failed.sources.folded(), "s-[1-4]");

    bring_up(&mut state, "a-1", &[], 21);
    let up: AggregatorUp = event(&plan(&mut state, GROUP, 21));
    assert_eq!(up.rejoin, Rejoin::Alone { is_only_aggregator: false, is_paused: false });
}

#[test]
fn failure_names_a_paused_aggregator_and_gives_it_nothing() {
    let mut state = collecting();
    exempt(&mut state, &[], &["a-2"]);
    let failed: AggregatorFailed = event(&crash(&mut state, 20));
    assert_eq!(*failed.paused, names(&["a-2"]));
    assert_eq!((failed.moves.len(), failed.stranded), (0, 2));
    assert_eq!(*event::<FailoverIncomplete>(&plan(&mut state, GROUP, 80)).missing, names(&FIRST_HALF));
}

#[test]
fn return_names_a_paused_aggregator_that_keeps_the_producers() {
    let mut state = collecting();
    crash(&mut state, 20);
    exempt(&mut state, &[], &["a-2"]);
    bring_up(&mut state, "a-1", &[], 21);
    let up: AggregatorUp = event(&plan(&mut state, GROUP, 21));
    let Rejoin::After { paused_owners, .. } = up.rejoin else { panic!("{up:?}") };
    assert_eq!(*paused_owners, names(&["a-2"]));
}

#[test]
fn drain_events_announce_no_move_that_a_pause_prevents() {
    for (paused, effect, refill) in [
        ("a-1", DrainEffect::Paused(2), Refill::Paused),
        ("a-2", DrainEffect::NoSuccessor(2), Refill::Returning { paused_owners: NameSet::default() }),
    ] {
        let mut state = collecting();
        exempt(&mut state, &["a-1"], &[paused]);
        assert_eq!(event::<AggregatorDrainStarted>(&plan(&mut state, GROUP, 20)).effect, effect);
        assert_eq!(assignment(&state, "a-1").started, names(&FIRST_HALF));

        exempt(&mut state, &[], &[paused]);
        assert_eq!(event::<AggregatorDrainEnded>(&plan(&mut state, GROUP, 21)).refill, refill);
    }
}

#[test]
fn handover_does_not_complete_while_the_previous_owner_is_paused() {
    let mut state = handing_back();
    exempt(&mut state, &[], &["a-2"]);
    bring_up(&mut state, "a-2", &ALL, 27);
    bring_up(&mut state, "a-1", &FIRST_HALF, 40);
    let stop_at = plan(&mut state, GROUP, 40).requeue_at.unwrap();
    let outcome = plan_with(&mut state, GROUP, stop_at, &[]);
    assert!(outcome.events.iter().all(|event| event.details.get::<HandoverComplete>().is_none()));
    assert!(outcome.moved.is_empty(), "nothing is stopped or boosted during the pause");
}

#[test]
fn failed_handover_reports_a_paused_new_owner() {
    let mut state = handing_back();
    exempt(&mut state, &[], &["a-1"]);
    bring_up(&mut state, "a-2", &ALL, 27);
    let failed: HandoverFailed = event(&plan(&mut state, GROUP, 86));
    assert_eq!((failed.to, failed.is_paused), (name("a-1"), true));
}
