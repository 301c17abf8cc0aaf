//! Selects the metric sets whose fetch counters can prove a loss. Those of the others also rise without one.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use crate::config::model::{Plugin, UpdaterMode};
use crate::controller::cluster::views::DaemonViews;
use crate::controller::data_health::arrival_monitor::ArrivedSets;
use crate::controller::state::ClusterState;
use crate::ldmsd::Expectation;
use crate::ldmsd::status::{CountedSet, FetchStats, SET_GROUP_SCHEMA};
use crate::util::{MonoTime, Name, Now};

/// A metric set whose sampler should have a new sample for each fetch.
pub(super) struct JudgedSet<'a> {
    pub(super) name: &'a Arc<str>,
    pub(super) counted: &'a CountedSet,
    pub(super) sampler: &'a Name,
    pub(super) interval: Duration,
    /// Whether the set comes directly from a plugin that is known to sample at each of its ticks.
    pub(super) is_periodic: bool,
    /// Whether the updater should fetch the set in each interval. An `auto` updater may follow a slower hint, or none.
    pub(super) has_each_tick: bool,
    /// Whether maestro has done something since the previous reading that raises the counters without a loss.
    pub(super) was_disturbed: bool,
    /// Whether a regular fetch may have found a sample that a temporary updater had already fetched.
    pub(super) follows_boost: bool,
}

/// `previous_reading` is when the aggregator's counters were last read.
pub(super) fn judged_sets<'a>(
    state: &'a ClusterState,
    aggregator: &Name,
    arrived: &'a BTreeMap<&Name, ArrivedSets>,
    stats: &'a FetchStats,
    previous_reading: MonoTime,
    now: Now,
) -> Vec<JudgedSet<'a>> {
    let Some((daemon, group)) = state.daemons.get(aggregator).zip(state.site.relations.group_of(aggregator)) else {
        return Vec::new();
    };
    let mut selections: HashMap<&str, usize> = HashMap::new();
    stats.0.iter().for_each(|set| *selections.entry(&set.instance).or_default() += 1);
    let set_groups = daemon.copies().all().filter(|(_, copy)| copy.is_ready && *copy.schema == *SET_GROUP_SCHEMA);
    let with_set_groups: HashSet<&Name> = set_groups.map(|(_, copy)| &copy.producer).collect();
    let has_overlapped = daemon.has_started_updater_since(now.wall_at(previous_reading));

    let judge = |counted: &'a CountedSet| {
        let name = daemon.copies().name_of(&counted.instance).filter(|_| counted.counts.completed > 0)?;
        let source = state.site.cluster.daemon_behind(group, &counted.producer)?;
        // The copy itself need not count as arrived: that of a slow aggregator is often behind.
        let upstream = state.site.relations.group_of(source).and_then(|group| arrived.get(group));
        let sampler = match upstream {
            Some(sets) if state.daemons.report(source).is_none_or(|report| report.set(name).is_none()) => {
                &sets.get(name)?.sampler
            }
            _ => source,
        };
        let report = state.daemons.report(sampler).filter(|report| report.is_up())?.set(name)?;
        let interval =
            report.interval.filter(|interval| !interval.is_zero() && !report.is_overdue && !report.is_too_slow)?;
        let updater = daemon.observed().updaters.get(&counted.updater).filter(|updater| updater.running)?;
        let plugin = report.plugin.as_ref().and_then(|instance| plugin_of(state, sampler, instance));
        let is_hinted = plugin.is_none_or(|plugin| !plugin.library().lacks_update_hint());
        let is_due_at_each_fetch = match updater.mode {
            // An aggregator gives each of its copies a hint.
            UpdaterMode::Auto if is_hinted || source != sampler => true,
            UpdaterMode::Pull | UpdaterMode::Auto => {
                Duration::from_micros(updater.interval_us.unsigned_abs()) == interval
            }
            UpdaterMode::Push | UpdaterMode::OnChange => false,
        };
        let is_sampled_periodically =
            plugin.is_some_and(|plugin| plugin.library().expectation() == Expectation::Periodic);
        let is_periodic = source == sampler && is_sampled_periodically;
        let timing = || state.timing(group, name, daemon.copies().newest(name)?);
        let has_each_tick = updater.mode == UpdaterMode::Pull
            || (is_sampled_periodically
                && (is_hinted || source == sampler)
                && timing().is_some_and(|timing| timing.interval == interval));
        let is_recent = |time: MonoTime| time + interval >= previous_reading;
        let boosted_until = daemon.view().producers.get(&counted.producer)?.boosted_until;
        let follows_boost = boosted_until.is_some_and(is_recent);
        // A plugin that maestro has had to start or change has not taken all its samples.
        let was_changed = state.daemons.of(sampler).is_some_and(|view| is_recent(view.responsiveness.given_work_at));
        let was_disturbed = has_overlapped || boosted_until >= Some(previous_reading) || was_changed;
        (is_due_at_each_fetch
            && plugin.is_none_or(|plugin| plugin.buffered_samples() == 1)
            && !state.is_drained_sampler(sampler))
        .then_some(JudgedSet {
            name,
            counted,
            sampler,
            interval,
            is_periodic,
            has_each_tick,
            was_disturbed,
            follows_boost,
        })
    };
    let selected_once = |set: &&CountedSet| selections[&*set.instance] == 1 && !with_set_groups.contains(&set.producer);
    // The new owner of a producer fetches what the previous one misses.
    let is_own = |set: &&CountedSet| {
        state
            .planners
            .get(group)
            .and_then(|planner| planner.owners().get(&set.producer))
            .is_none_or(|owner| owner == aggregator)
    };
    stats.0.iter().filter(is_own).filter(selected_once).filter_map(judge).collect()
}

/// Returns the configuration of a daemon's plugin. LDMS 4.4 names an instance after its library.
fn plugin_of<'a>(state: &'a ClusterState, daemon: &'a Name, instance: &str) -> Option<&'a Plugin> {
    let mut plugins = state.site.relations.plugins_of(&state.site.cluster, daemon);
    plugins.find(|plugin| plugin.instance == instance || plugin.plugin == instance)
}
