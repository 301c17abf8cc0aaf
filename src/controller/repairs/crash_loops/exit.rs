//! Gathers the evidence on whether a storage policy has ended a daemon.
//!
//! A policy acts only when the daemon fetches a sample. A fatal one has failed by the second sample of a set.

use std::collections::BTreeMap;
use std::time::Duration;

use super::CRASH_WINDOW;
use crate::config::model::{StoragePolicy, Ticks};
use crate::controller::cluster::views::DaemonViews;
use crate::controller::daemon::Reconciler;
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
    /// The other running policies.
    pub(super) survivors: Vec<Name>,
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
        let closest = || {
            let timings = untried.iter().map(|policy| timing(state, daemon, starts, policy, at, now));
            timings.min().unwrap_or(Timing::Unrelated)
        };
        let timing = match untried.iter().map(|policy| starts[policy]).max() {
            None => Timing::Unrelated,
            Some(started_at) if is_first_fetch(state, daemon, started_at, at) => Timing::AtFetch,
            Some(started_at) if at <= started_at + CRASH_WINDOW => closest().min(Timing::AfterFetch),
            Some(_) => closest(),
        };
        let running = state.daemons.observed(daemon).into_iter().flat_map(|observed| observed.policies.values());
        let survivors = running.filter(|found| collects && found.running && !untried.contains(&found.name));
        Exit { at, survivors: survivors.map(|found| found.name.clone()).collect(), untried, timing }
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

/// Returns how closely `at` has followed a fetch that brought one of the first samples for a policy.
fn timing(state: &ClusterState, daemon: &Name, starts: &PolicyStarts, policy: &Name, at: MonoTime, now: Now) -> Timing {
    let Some((reconciler, group)) = state.daemons.get(daemon).zip(state.site.relations.group_of(daemon)) else {
        return Timing::Unrelated;
    };
    // Pushed samples come at unknown times.
    if state.schedule.last_tick(group, now.wall).is_none() {
        return Timing::AfterFetch;
    }
    let of_trial = |trial: Trial| {
        let delay = trial.fetched.since_last(now.wall_at(at));
        let has_new_sample = trial.sampled.is_none_or(|sampled| {
            sampled.since_last(now.wall_at(at) - delay)
                < trial.fetched.interval() * state.site.relations.level_of(group)
        });
        // A new copy stores its first fetch, however old the sample is.
        let is_first = trial.fetched_from.is_none_or(|from| at < from + trial.fetched.interval() + TRIAL_MARGIN);
        let delay = delay.saturating_sub(tick_work(reconciler.view().offered_sets()));
        if trial.end().is_some_and(|end| end <= at) || !(has_new_sample || is_first) {
            Timing::Unrelated
        } else if delay <= CRASH_DELAY {
            Timing::AtFetch
        } else if delay <= fraction(trial.fetched.interval(), 4).min(MAX_CORE_DUMP) {
            Timing::AfterFetch
        } else {
            Timing::Unrelated
        }
    };
    trials(state, daemon, starts, policy).into_iter().map(of_trial).min().unwrap_or(Timing::Unrelated)
}

/// The first samples that one updater fetches for a policy.
struct Trial {
    sampled: Option<Ticks>,
    fetched: Ticks,
    /// `None` while the policy is not started, or no sample is due.
    fetched_from: Option<MonoTime>,
}

impl Trial {
    fn end(&self) -> Option<MonoTime> {
        let interval = self.sampled.map_or_default(Ticks::interval).max(self.fetched.interval());
        Some(self.fetched_from? + TRIAL_SAMPLES * interval + TRIAL_MARGIN)
    }
}

fn trials(state: &ClusterState, daemon: &Name, starts: &PolicyStarts, policy: &Name) -> Vec<Trial> {
    let Some(group) = state.site.relations.group_of(daemon) else { return Vec::new() };
    let schema = schema_of(state, daemon, policy);
    let plugins = state.site.cluster.plugins.values().filter(|plugin| schema.is_some() && plugin.schema() == schema);
    let sampled = plugins
        .filter_map(|plugin| Ticks::of(plugin.interval.as_ref(), plugin.offset.as_ref()))
        .min_by_key(|ticks| ticks.interval());
    let start = connected_at(state, daemon).zip(starts.get(policy));
    // The first tick only looks the sets up.
    let trial = |fetched: Ticks| Trial {
        sampled,
        fetched,
        fetched_from: start.map(|(connected_at, started_at)| (connected_at + fetched.interval()).max(*started_at)),
    };
    let ticks =
        state.schedule.intervals(group).ticks_for_schema(schema.unwrap_or_default(), sampled.map(Ticks::interval));
    ticks.into_iter().map(trial).collect()
}

/// Returns when an aggregator connected to the first of its producers that have ready sets.
fn connected_at(state: &ClusterState, daemon: &Name) -> Option<MonoTime> {
    let delivering = state.daemons.up(daemon)?.producers.values().filter(|producer| producer.ready > 0);
    delivering.map(|producer| producer.connection_since.unwrap_or_default()).min()
}

/// Returns when a policy will have survived its first samples; `None` while it is not started, or no sample is due.
pub(super) fn trial_end(state: &ClusterState, daemon: &Name, starts: &PolicyStarts, policy: &Name) -> Option<MonoTime> {
    let earliest = connected_at(state, daemon)?.max(*starts.get(policy)?) + TRIAL_MARGIN;
    Some(trials(state, daemon, starts, policy).iter().filter_map(Trial::end).fold(earliest, MonoTime::max))
}

pub(super) fn schema_of<'s>(state: &'s ClusterState, daemon: &Name, policy: &Name) -> Option<&'s str> {
    configured(state, daemon, policy)?.schema.as_deref()
}

/// Returns the configured policy that a policy of a daemon is, or is derived from.
pub(super) fn configured<'s>(state: &'s ClusterState, daemon: &Name, policy: &Name) -> Option<&'s StoragePolicy> {
    state.site.group_of(daemon)?.stores.get(&state.site.configured_policy(daemon, policy))
}
