//! Keeps metric sets from being deleted while a boost fetches them into a store of the development branch, which would
//! crash ([`crate::ldmsd::operations::deadly`]).
//!
//! No moment is far enough from the ticks of a boost, so the deletion waits for its end. A store that stops a producer
//! itself suspends its boosts instead.

use std::time::Duration;

use crate::controller::cluster::downstream;
use crate::controller::cluster::downstream::{Edges, Hop};
use crate::controller::cluster::views::DaemonViews;
use crate::controller::daemon::{GatedChanges, Reason, Span, Wait};
use crate::controller::facts::view::CollectionState;
use crate::controller::state::ClusterState;
use crate::desired::{Change, Subject, boosts_in};
use crate::util::{MonoTime, Name};

/// How often the waiting stop of a producer is checked again.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How often the waiting change of a plugin is checked again. One edit can make all samplers wait.
const PLUGIN_POLL_INTERVAL: Duration = Duration::from_secs(3);

/// Holds the changes of `daemon` that delete boosted sets.
pub(in crate::controller) fn filter(state: &ClusterState, daemon: &Name, changes: &mut GatedChanges, now: MonoTime) {
    if !changes.due().any(Change::deletes_sets) {
        return;
    }
    let hops = downstream::walk(&state.site, daemon, Edges::Running(&state.daemons), |_| true);
    let boosts: Vec<_> =
        hops.iter().flat_map(|hop| fragile_boosts(state, hop).map(|boost| (hop.aggregator, boost))).collect();
    if boosts.is_empty() {
        return;
    }
    changes.hold(|change| {
        let sets = deleted_sets(state, daemon, change);
        let fetches = |(aggregator, boost): &(&Name, &Name)| {
            state.daemons.boosts(aggregator).is_some_and(|boosts| boosts.may_fetch(boost, &sets))
        };
        let delay = if matches!(change.subject, Subject::Plugin(_)) { PLUGIN_POLL_INTERVAL } else { POLL_INTERVAL };
        let (store, _) = boosts.iter().find(|boost| !sets.is_empty() && fetches(boost))?;
        let reason = if state.daemons.contact(store).answers() {
            Reason::Boost
        } else {
            Reason::UnreachableStore((*store).clone())
        };
        Some(Wait::new(reason, Span::Long, now + delay))
    });
}

/// Returns the boosts that fetch over a hop into a store that can crash. Those of a paused store would never end.
fn fragile_boosts<'a>(state: &'a ClusterState, hop: &Hop<'a>) -> impl Iterator<Item = &'a Name> + use<'a> {
    let store = state
        .daemons
        .observed(hop.aggregator)
        .filter(|observed| observed.is_fragile_store() && !state.drains.is_paused(hop.aggregator));
    let producer = hop.producer;
    let boosts = store.into_iter().flat_map(boosts_in);
    boosts.filter(move |boost| boost.running && boost.producers.contains(producer)).map(|boost| &boost.name)
}

/// Omits the sets of a stuck producer, because each moment that they stay loses samples.
fn deleted_sets<'a>(state: &'a ClusterState, daemon: &Name, change: &Change) -> Vec<&'a str> {
    let Some(observed) = state.daemons.observed(daemon).filter(|_| change.deletes_sets()) else { return Vec::new() };
    let is_stuck = |producer| {
        state
            .daemons
            .running(daemon, producer)
            .is_some_and(|view| view.state() == CollectionState::Stuck { is_confirmed: true })
    };
    match &change.subject {
        Subject::Plugin(plugin) => {
            observed.plugins.get(plugin).into_iter().flat_map(|found| &found.sets).map(|set| &*set.instance).collect()
        }
        Subject::ProducerStopped(producer) if !is_stuck(producer) => {
            observed.producers.get(producer).map(|found| found.ready_sets().collect()).unwrap_or_default()
        }
        _ => Vec::new(),
    }
}
