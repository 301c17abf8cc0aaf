//! Keeps a plugin from being unloaded while a boost fetches its metric sets into a store of the development branch. That
//! store would ignore the re-created sets ([`crate::ldmsd::operations::deadly`]).
//!
//! No moment is far enough from the ticks of a boost, so the change waits for its end.

use std::time::Duration;

use crate::controller::cluster::downstream;
use crate::controller::cluster::downstream::{Edges, Hop};
use crate::controller::cluster::views::DaemonViews;
use crate::controller::daemon::{GatedChanges, Reason, Span, Wait};
use crate::controller::state::ClusterState;
use crate::desired::{Change, Subject, boosts_in};
use crate::ldmsd::Verb;
use crate::util::{MonoTime, Name};

/// How often the waiting change of a plugin is checked again. One edit can make all samplers wait.
const POLL_INTERVAL: Duration = Duration::from_secs(3);

/// Holds the changes of `daemon` that unload the plugins of boosted sets.
pub(crate) fn filter(state: &ClusterState, daemon: &Name, changes: &mut GatedChanges, now: MonoTime) {
    if !changes.due().any(|change| change.sends(Verb::Term)) {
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
        let (store, _) = boosts.iter().find(|boost| !sets.is_empty() && fetches(boost))?;
        let reason = if state.daemons.contact(store).answers() {
            Reason::Boost
        } else {
            Reason::UnreachableStore((*store).clone())
        };
        Some(Wait::new(reason, Span::Long, now + POLL_INTERVAL))
    });
}

/// Returns the boosts that fetch over a hop into a fragile store. Those of a paused store would never end.
fn fragile_boosts<'a>(state: &'a ClusterState, hop: &Hop<'a>) -> impl Iterator<Item = &'a Name> + use<'a> {
    let store = state
        .daemons
        .observed(hop.aggregator)
        .filter(|observed| observed.is_fragile_store() && !state.drains.is_paused(hop.aggregator));
    let producer = hop.producer;
    let boosts = store.into_iter().flat_map(boosts_in);
    boosts.filter(move |boost| boost.running && boost.producers.contains(producer)).map(|boost| &boost.name)
}

fn deleted_sets<'a>(state: &'a ClusterState, daemon: &Name, change: &Change) -> Vec<&'a str> {
    let Subject::Plugin(plugin) = &change.subject else { return Vec::new() };
    let found = state.daemons.observed(daemon).and_then(|observed| observed.plugins.get(plugin));
    found
        .filter(|_| change.sends(Verb::Term))
        .into_iter()
        .flat_map(|found| &found.sets)
        .map(|set| &*set.instance)
        .collect()
}
