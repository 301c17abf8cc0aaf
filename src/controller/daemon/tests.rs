//! Tests of one reconciler, without a controller.

use std::sync::Arc;

use super::{ReconcileContext, ReconcileOutcome, Reconciler};
use crate::agent::{Observed, Outcome};
use crate::controller::facts::view::Flow;
use crate::controller::fakes::{
    at, bring_up, name, reconcile, reconcile_context, reconcile_with, set_flow, two_levels,
};
use crate::controller::state::ClusterState;
use crate::desired::Assignment;
use crate::ldmsd::Verb;
use crate::util::MonoTime;

const AGGREGATOR: &str = "a-1";
const PRODUCER: &str = "s-1-ep";

fn aggregator(state: &mut ClusterState) -> &mut Reconciler {
    state.daemons.get_mut(&name(AGGREGATOR)).unwrap()
}

/// Returns a cluster whose aggregator is assigned a producer that it does not have.
fn with_missing_producer() -> ClusterState {
    let mut state = two_levels();
    bring_up(&mut state, AGGREGATOR, &[], 1);
    aggregator(&mut state)
        .assign(Arc::new(Assignment { started: [name(PRODUCER)].into(), ..Assignment::default() }), MonoTime::ORIGIN);
    state
}

/// Returns a cluster whose aggregator must stop a running producer. The updaters tick at every full second.
fn with_producer_to_stop(stuck_polls: u32) -> ClusterState {
    let mut state = two_levels();
    bring_up(&mut state, AGGREGATOR, &[PRODUCER], 1);
    set_flow(&mut state, AGGREGATOR, PRODUCER, Flow { stuck_polls, ..Flow::default() });
    let assignment = Assignment { stopped: [name(PRODUCER)].into(), has_all: true, ..Assignment::default() };
    aggregator(&mut state).assign(Arc::new(assignment), MonoTime::ORIGIN);
    state
}

fn verbs(outcome: &ReconcileOutcome) -> Vec<Verb> {
    let changes = outcome.order.iter().flat_map(|order| order.changes.iter());
    changes.flat_map(|change| &change.steps).map(|step| step.command.verb).collect()
}

#[test]
fn missing_producer_is_added_and_then_started() {
    let mut verbs = verbs(&reconcile(&mut with_missing_producer(), AGGREGATOR, 2));
    verbs.retain(|verb| matches!(verb, Verb::PrdcrAdd | Verb::PrdcrStartRegex));
    assert_eq!(verbs, [Verb::PrdcrAdd, Verb::PrdcrStartRegex]);
}

#[test]
fn aggregator_without_an_assignment_is_left_unchanged() {
    let mut state = two_levels();
    bring_up(&mut state, AGGREGATOR, &[PRODUCER], 1);
    assert!(reconcile(&mut state, AGGREGATOR, 2).order.is_none());
}

#[test]
fn order_in_flight_blocks_further_orders_until_it_is_done() {
    let mut state = with_missing_producer();
    let order = reconcile(&mut state, AGGREGATOR, 2).order.unwrap();
    let order = aggregator(&mut state).dispatch(order);
    assert!(reconcile(&mut state, AGGREGATOR, 3).order.is_none());

    // The daemon accepts the changes, but still does not have the producer.
    let results = vec![Outcome::Applied; order.changes.len()];
    aggregator(&mut state).on_order_done(order.session, results, Observed::default(), false, at(4));
    assert!(verbs(&reconcile(&mut state, AGGREGATOR, 10)).contains(&Verb::PrdcrAdd));
}

#[test]
fn paused_daemon_gets_no_changes_and_is_not_in_sync() {
    let mut state = with_missing_producer();
    let usual = reconcile_context(&state.site, &state.schedule, &state.plugin_stats, at(2));
    let context = ReconcileContext { is_paused: true, ..usual };
    let outcome = reconcile_with(state.daemons.get_mut(&name(AGGREGATOR)).unwrap(), context);
    assert!(verbs(&outcome).is_empty());
    assert!(!aggregator(&mut state).view().in_sync);
}

#[test]
fn producer_stop_waits_for_a_gap_between_ticks() {
    // After two polls, the producer is stuck, but that is not confirmed yet.
    for stuck_polls in [0, 2] {
        let outcome = reconcile(&mut with_producer_to_stop(stuck_polls), AGGREGATOR, 2);
        assert!(!verbs(&outcome).contains(&Verb::PrdcrStop));
        assert!(outcome.requeue_at.is_some_and(|time| at(2).mono < time && time < at(3).mono));
    }
}

#[test]
fn confirmed_stuck_producer_is_stopped_even_at_a_tick() {
    let outcome = reconcile(&mut with_producer_to_stop(3), AGGREGATOR, 2);
    assert!(verbs(&outcome).contains(&Verb::PrdcrStop));
}
