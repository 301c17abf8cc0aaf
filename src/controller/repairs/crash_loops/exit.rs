//! Gathers the evidence on whether a storage policy has ended a daemon.
//!
//! A policy acts only when the daemon fetches a sample. A fatal one has failed by the second sample of a set.

use std::collections::BTreeMap;
use std::time::Duration;

use super::CRASH_WINDOW;
use crate::controller::cluster::views::DaemonViews;
use crate::controller::daemon::Reconciler;
use crate::controller::facts::update_schedule::slowest_interval;
use crate::controller::facts::workload::{move_work, tick_work};
use crate::controller::state::ClusterState;
use crate::util::time::fraction;
use crate::util::{MonoTime, Name, Now};

/// The number of samples that a policy must survive.
const TRIAL_SAMPLES: u32 = 2;
/// Covers the pause after a lookup, and the time for storing the last sample.
const TRIAL_MARGIN: Duration = Duration::from_secs(3);
/// A crash closes the connection this soon after the tick, in addition to the time for the fetches.
const CRASH_DELAY: Duration = Duration::from_millis(100);
/// The connection stays open while the core is dumped.
const MAX_CORE_DUMP: Duration = Duration::from_secs(5);

/// When maestro started each storage policy in the current process of a daemon.
pub(super) type PolicyStarts = BTreeMap<Name, MonoTime>;

/// The circumstances in which a daemon went down.
#[derive(Debug)]
pub(super) struct Exit {
    pub(super) at: MonoTime,
    /// The running policies that had yet to survive their first samples.
    pub(super) untried: Vec<Name>,
    pub(super) timing: Timing,
}

/// How closely an exit has followed a fetch, the closest first. An operator's restart comes at any moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Timing {
    AtFetch,
    /// Within the first quarter of the interval, or soon after the start of a policy.
    AfterFetch,
    Unrelated,
}

impl Exit {
    /// Must be called while the daemon still counts as up.
    pub(super) fn of(state: &ClusterState, daemon: &Name, starts: &PolicyStarts, at: MonoTime, now: Now) -> Exit {
        let collects = state.daemons.up(daemon).is_some_and(|view| view.producers.values().any(|view| view.is_started));
        let is_untried = |policy: &&Name| {
            collects
                && trial_end(state, daemon, starts, policy).is_none_or(|end| at < end)
                && state.refusals_of(daemon).all(|refusal| !refusal.policies.contains(*policy))
        };
        let untried: Vec<Name> = starts.keys().filter(is_untried).cloned().collect();
        let timing = match untried.iter().map(|policy| starts[policy]).max() {
            None => Timing::Unrelated,
            Some(started_at) if is_first_fetch(state, daemon, started_at, at) => Timing::AtFetch,
            Some(started_at) if at <= started_at + CRASH_WINDOW => {
                timing(state, daemon, at, now).min(Timing::AfterFetch)
            }
            Some(_) => timing(state, daemon, at, now),
        };
        Exit { at, untried, timing }
    }
}

/// Returns whether a boost is fetching the first samples, of a new connection or for a policy from `started_at`.
fn is_first_fetch(state: &ClusterState, daemon: &Name, started_at: MonoTime, at: MonoTime) -> bool {
    let Some(view) = state.daemons.get(daemon).filter(|daemon| daemon.is_boosted()).map(Reconciler::view) else {
        return false;
    };
    let connections = view.producers.values().filter(|producer| producer.is_connected);
    let since = connections.filter_map(|producer| producer.connection_since).fold(started_at, MonoTime::max);
    at <= since + TRIAL_MARGIN + move_work(view.offered_sets())
}

fn timing(state: &ClusterState, daemon: &Name, at: MonoTime, now: Now) -> Timing {
    let Some((reconciler, group)) = state.daemons.get(daemon).zip(state.site.relations.group_of(daemon)) else {
        return Timing::Unrelated;
    };
    // Pushed samples come at unknown times.
    let Some(tick) = state.schedule.last_tick(group, now.wall_at(at)) else { return Timing::AfterFetch };
    let delay = (now.wall_at(at) - tick).saturating_sub(tick_work(reconciler.view().offered_sets()));
    if delay <= CRASH_DELAY {
        Timing::AtFetch
    } else if delay <= fraction(fetch_interval(state, daemon), 4).min(MAX_CORE_DUMP) {
        Timing::AfterFetch
    } else {
        Timing::Unrelated
    }
}

/// Returns when a policy will have survived its first samples; `None` while it is not started, or no sample is due.
pub(super) fn trial_end(state: &ClusterState, daemon: &Name, starts: &PolicyStarts, policy: &Name) -> Option<MonoTime> {
    let delivering = state.daemons.up(daemon)?.producers.values().filter(|producer| producer.ready > 0);
    let connected_at = delivering.map(|producer| producer.connection_since.unwrap_or_default()).min()?;
    // The first tick only looks the sets up.
    let fetched_from = (connected_at + fetch_interval(state, daemon)).max(*starts.get(policy)?);
    Some(fetched_from + TRIAL_SAMPLES * sample_interval(state, daemon, policy) + TRIAL_MARGIN)
}

fn fetch_interval(state: &ClusterState, daemon: &Name) -> Duration {
    state.site.group_of(daemon).map_or(Duration::ZERO, |group| slowest_interval(&group.updaters))
}

/// Returns the time between two samples of a policy's metric sets on an aggregator.
fn sample_interval(state: &ClusterState, daemon: &Name, policy: &Name) -> Duration {
    let schema = schema_of(state, daemon, policy);
    let plugins = state.site.cluster.plugins.values().filter(|plugin| schema.is_some() && plugin.schema() == schema);
    let sampled = plugins.filter_map(|plugin| plugin.interval.as_ref()?.duration()).min();
    sampled.unwrap_or_default().max(fetch_interval(state, daemon))
}

pub(super) fn schema_of<'s>(state: &'s ClusterState, daemon: &Name, policy: &Name) -> Option<&'s str> {
    state.site.group_of(daemon)?.stores.get(policy)?.schema.as_deref()
}
