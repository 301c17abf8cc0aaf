//! Finds the stopped plugins of samplers without a `maestro_comm` endpoint, from the copies on their aggregators.
//!
//! A set has stalled if it stands still while others of its producer advance. A producer whose sets all stand still is
//! reported as uncollected instead, because the cause may then be anywhere.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use super::comparison::{ArrivedSets, surveyed_copies};
use crate::config::model::Plugin;
use crate::controller::cluster::views::DaemonViews;
use crate::controller::data_health::{Cause, Missing};
use crate::controller::facts::copies::{SetCopy, is_late};
use crate::controller::facts::finding::Finding;
use crate::controller::sampling::{PluginStats, is_on_schedule};
use crate::controller::state::ClusterState;
use crate::ldmsd::status::SET_GROUP_SCHEMA;
use crate::ldmsd::{Expectation, PluginLibrary, PluginProperty};
use crate::report::catalog::metric_sets::BlindSpot;
use crate::util::{MonoTime, Name, NameSet, WallTime};

/// How long a set is remembered without a copy, beyond the two ticks that a move may take.
const MEMORY: Duration = Duration::from_secs(10);
/// The least interval of a plugin that has advanced on no node. The nodes may not have the interval of the file yet.
const UNSEEN_INTERVAL: Duration = Duration::from_secs(150);

#[derive(Debug, Default)]
pub(super) struct StalledSets {
    by_group: BTreeMap<Name, BTreeMap<Arc<str>, Progress>>,
    /// Shows which of a site's own plugins are periodic.
    stats: PluginStats,
}

#[derive(Debug)]
struct Progress {
    plugin: Name,
    sampled_at: WallTime,
    /// The last two advances of the timestamp. Each is at least the real interval, which may differ from the file's.
    steps: [Option<Duration>; 2],
    absent_since: Option<MonoTime>,
    stall: Option<Missing>,
}

impl Progress {
    fn interval(&self) -> Option<Duration> {
        self.steps.into_iter().flatten().min()
    }
}

impl StalledSets {
    /// Takes in a survey of a group. Returns its stalled sets, and a finding for the samplers that cannot be judged.
    pub(super) fn find(
        &mut self,
        state: &ClusterState,
        group: &Name,
        arrived: &ArrivedSets,
        now: MonoTime,
    ) -> (Vec<Missing>, Option<Finding>) {
        self.by_group.retain(|group, _| state.planners.contains_key(group));
        let sets = self.by_group.entry(group.clone()).or_default();
        sets.values_mut().for_each(|progress| progress.absent_since = progress.absent_since.or(Some(now)));
        let usual_intervals = longest_intervals(sets.values());
        let mut undescribed = NameSet::default();
        for (aggregator, set, copy, sampler) in unmanaged_copies(state, group, arrived) {
            let Some(sampled_at) = copy.sampled_at else { continue };
            let plugin = plugin_of(state, sampler, set, &copy.schema);
            let library = plugin.map_or_else(|| PluginLibrary::named(&copy.schema), Plugin::library);
            let name = plugin.map_or_else(|| Name::from(&*copy.schema), |plugin| plugin.instance.clone());
            let configured =
                plugin.and_then(|plugin| plugin.interval.as_ref()?.duration()).filter(|interval| !interval.is_zero());
            if !library.is_standard() && state.site.relations.plugins_of(&state.site.cluster, sampler).next().is_none()
            {
                undescribed.insert(sampler.clone());
            }

            let progress = sets.entry(Arc::clone(set)).or_insert(Progress {
                plugin: name.clone(),
                sampled_at,
                steps: [None; 2],
                absent_since: None,
                stall: None,
            });
            progress.absent_since = None;
            let previous = std::mem::replace(&mut progress.sampled_at, sampled_at);
            if previous != sampled_at {
                progress.steps = [(previous < sampled_at).then(|| sampled_at - previous), progress.steps[0]];
                progress.stall = None;
                if let Some(interval) = configured {
                    self.stats.record_sample(name, is_on_schedule(copy.ticks(interval), previous));
                }
                continue;
            }
            let should_advance = !library.has(PluginProperty::HasSetsPerJob)
                && matches!(
                    self.stats.expectation(&name, library.expectation()),
                    Expectation::Periodic | Expectation::WhilePresent
                );
            // Only the file can show that other nodes sample alike.
            let borrowed = configured.map(|_| usual_intervals.get(&name).copied().unwrap_or(UNSEEN_INTERVAL));
            let seen = progress.interval().or(borrowed);
            let Some(interval) = configured.max(seen).filter(|_| should_advance) else {
                continue;
            };
            let due = state.due(group, set, copy);
            let others_advanced_at =
                state.daemons.running(aggregator, &copy.producer).and_then(|view| view.flow.fetched_after);
            let is_overdue = due
                .and_then(|due| due.within)
                .zip(others_advanced_at)
                .is_some_and(|(fetched, advanced_at)| is_late(advanced_at - copy.since, interval.max(fetched)));
            if is_overdue && copy.pending_polls == 0 && progress.stall.is_none() {
                let missing = Missing::of(
                    Cause::NotSampled { plugin: name },
                    set,
                    copy,
                    sampler.clone(),
                    configured.or(Some(interval)),
                );
                progress.stall = Some(Missing { due, ..missing });
            }
        }
        let memory = MEMORY + 2 * state.schedule.intervals(group).all_arrived_after();
        sets.retain(|_, progress| progress.absent_since.is_none_or(|since| now < since + memory));
        let stalled = sets.values().filter_map(|progress| progress.stall.clone());
        let finding = (!undescribed.is_empty()).then(|| {
            Finding::unverified(
                "the sampling on unmanaged nodes".to_owned(),
                BlindSpot::UndescribedPlugins,
                undescribed,
            )
        });
        (stalled.collect(), finding)
    }
}

/// Returns the longest interval at which each plugin has been seen to sample.
fn longest_intervals<'a>(sets: impl Iterator<Item = &'a Progress>) -> HashMap<Name, Duration> {
    let mut intervals: HashMap<Name, Duration> = HashMap::new();
    for (plugin, interval) in sets.filter_map(|progress| Some((&progress.plugin, progress.interval()?))) {
        let longest = intervals.entry(plugin.clone()).or_default();
        *longest = interval.max(*longest);
    }
    intervals
}

/// Returns the copies that their owners fetch directly from unmanaged samplers, as aggregator, set, copy and sampler.
fn unmanaged_copies<'a>(
    state: &'a ClusterState,
    group: &Name,
    arrived: &ArrivedSets,
) -> Vec<(&'a Name, &'a Arc<str>, &'a SetCopy, &'a Name)> {
    let producers = state.group(group).into_iter().flat_map(|group| &group.producers);
    let samplers: HashMap<&Name, &Name> = producers
        .map(|(name, producer)| (name, &producer.daemon))
        .filter(|(_, daemon)| !state.site.cluster.is_managed(daemon) && !state.is_aggregator(daemon))
        .collect();
    let Some(planner) = state.planners.get(group).filter(|_| !samplers.is_empty()) else { return Vec::new() };
    let mut found = Vec::new();
    for (aggregator, copies) in surveyed_copies(state, group) {
        for (set, copy) in copies.all().filter(|(_, copy)| copy.is_ready && *copy.schema != *SET_GROUP_SCHEMA) {
            if let Some(sampler) = samplers.get(&copy.producer)
                && planner.owners().get(&copy.producer) == Some(aggregator)
                && arrived.contains_key(set)
            {
                found.push((aggregator, set, copy, *sampler));
            }
        }
    }
    found
}

/// Returns the plugin that the configuration gives a metric set: by the set's name, or else the slowest with its schema.
fn plugin_of<'a>(state: &'a ClusterState, sampler: &'a Name, set: &str, schema: &str) -> Option<&'a Plugin> {
    let daemon = state.site.cluster.daemons.get(sampler)?;
    let plugins = || state.site.relations.plugins_of(&state.site.cluster, sampler);
    let with_schema = plugins().filter(|plugin| plugin.option("schema").unwrap_or(&plugin.plugin) == schema);
    let named = plugins().find(|plugin| plugin.set_name_on(daemon) == set);
    named.or_else(|| with_schema.max_by_key(|plugin| plugin.interval.as_ref()?.duration()))
}
