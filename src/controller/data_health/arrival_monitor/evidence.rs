//! Records since when each daemon has been seen to work, for `load --wait`.
//!
//! A lack of alerts proves nothing: a check may not have run yet, or may await its confirmation. A metric set counts
//! here if a fetch has brought it a new sample, and no check doubts it. A set with an alert is left to its condition.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use super::comparison::{ArrivedSets, surveyed_copies};
use crate::config::model::{MAX_AWAITED_INTERVAL, Routes};
use crate::controller::cluster::views::DaemonViews;
use crate::controller::data_health::{Cause, Missing};
use crate::controller::facts::copies::{SetCopies, SetCopy, is_late};
use crate::controller::facts::update_schedule::Due;
use crate::controller::state::ClusterState;
use crate::util::{MonoTime, Name, NameSet, Now};

/// Times are rounded down to a multiple of this, so that thousands of daemons share a few.
const STEP_MS: u64 = 5_000;

/// Since when each daemon has been seen to work; `None` while a check is unfinished.
pub(super) type Times<'a> = HashMap<&'a Name, Option<MonoTime>>;

/// Records a time for a daemon, unless it has an earlier one.
pub(super) fn lower<'a>(times: &mut Times<'a>, daemon: &'a Name, time: Option<MonoTime>) {
    times.entry(daemon).and_modify(|known| *known = time.min(*known)).or_insert(time);
}

/// Groups the daemons by their time in milliseconds since the epoch, which is 0 for `None`.
pub(super) fn by_time(times: Times<'_>, now: Now) -> BTreeMap<u64, NameSet> {
    let mut alike: BTreeMap<u64, NameSet> = BTreeMap::new();
    for (daemon, time) in times {
        let ms = time.map_or(0, |time| now.wall_at(time).as_millis());
        alike.entry(ms - ms % STEP_MS).or_default().insert(daemon.clone());
    }
    alike
}

/// The results of one survey.
pub(super) struct Surveyed<'a> {
    pub(super) state: &'a ClusterState,
    pub(super) routes: &'a Routes<'a>,
    pub(super) arrived: &'a BTreeMap<&'a Name, ArrivedSets>,
    /// The sets that have an alert.
    pub(super) reported: HashSet<&'a str>,
    /// The sets that the next survey may report.
    pub(super) doubted: HashSet<&'a str>,
}

impl<'a> Surveyed<'a> {
    /// Returns the time of each sampler that has a metric set to wait for.
    pub(super) fn times_of_samplers(&self) -> Times<'a> {
        let mut times = Times::new();
        for (&group, arrived) in self.arrived {
            // Of a sampler that maestro does not manage, any set may stand still. Its freshest one counts.
            let mut undescribed = Times::new();
            for (aggregator, copies) in surveyed_copies(self.state, group) {
                for (set, copy) in copies.all().filter(|(set, _)| !self.reported.contains(&***set)) {
                    let Some(sampler) = self.sampler_of(group, set, copy) else { continue };
                    let time =
                        arrived.get(set).filter(|_| !self.doubted.contains(&**set)).and_then(|it| it.fetched_after);
                    let is_awaited = || self.is_awaited(group, (aggregator, copies), sampler, set, copy);
                    if self.state.daemons.report(sampler).is_some() {
                        if times.get(sampler).is_none_or(|known| time < *known) && is_awaited() {
                            times.insert(sampler, time);
                        }
                    } else if undescribed.get(sampler).is_none_or(|known| time > *known) && is_awaited() {
                        undescribed.insert(sampler, time);
                    }
                }
            }
            undescribed.into_iter().for_each(|(sampler, time)| lower(&mut times, sampler, time));
        }
        times
    }

    /// Returns `None` for a set that has not reached the upstream group, where it is awaited instead.
    fn sampler_of(&self, group: &Name, set: &str, copy: &SetCopy) -> Option<&'a Name> {
        let source = self.state.site.cluster.daemon_behind(group, &copy.producer)?;
        let Some(upstream) = self.state.site.relations.group_of(source) else { return Some(source) };
        let passed_on = self.arrived.get(upstream).and_then(|sets| sets.get(set));
        passed_on
            .map(|arrived| &arrived.sampler)
            .or_else(|| self.state.daemons.report(source)?.set(set).map(|_| source))
    }

    /// Returns whether a copy should get a new sample soon.
    fn is_awaited(
        &self,
        group: &Name,
        (aggregator, copies): (&Name, &SetCopies),
        sampler: &Name,
        set: &Arc<str>,
        copy: &SetCopy,
    ) -> bool {
        let state = self.state;
        let share = state.group(group).and_then(|group| group.producers.get(&copy.producer)?.share.as_ref());
        let is_collected = state.daemons.is_up(aggregator)
            && state.planners.get(group).and_then(|planner| planner.owners().get(&copy.producer)) == Some(aggregator)
            && share.is_none_or(|share| share.sets.contains_key(&**set))
            && self.routes.is_pulled(group, &copy.producer, copy.identity(set)) == Some(true);
        if !is_collected {
            return false;
        }
        let Some(fetched) = state.due(group, set, copy).and_then(Due::fetch_interval) else { return false };
        let period = fetched.max(state.timing(group, set, copy).map_or_default(|timing| timing.interval));
        let should_advance = match state.daemons.report(sampler) {
            // The sets of jobs are not listed by name. There are always new ones.
            Some(report) => report.set(set).is_some_and(|own| {
                report.is_up()
                    && !own.is_overdue
                    && !own.is_too_slow
                    && own.interval.is_some_and(|interval| interval <= MAX_AWAITED_INTERVAL)
            }),
            None => !is_late(copies.age_at_last_poll(copy.since), period),
        };
        should_advance && period <= MAX_AWAITED_INTERVAL
    }
}

/// Returns the daemons with a plugin that has yet to sample, or whose fault is not among the `reported` ones.
pub(super) fn with_unproven_plugins<'a>(
    state: &'a ClusterState,
    reported: impl Iterator<Item = &'a Missing>,
) -> impl Iterator<Item = &'a Name> {
    let plugin_of = |missing: &'a Missing| match &missing.cause {
        Cause::Plugin { plugin, .. } => Some((&missing.sampler, plugin)),
        _ => None,
    };
    let reported: HashSet<(&Name, &Name)> = reported.filter_map(plugin_of).collect();
    state.daemons.iter().filter(|(_, daemon)| daemon.is_up()).filter_map(move |(name, daemon)| {
        let is_unreported = |plugin: &Name| !reported.contains(&(name, plugin));
        let is_starting = daemon.sampling().awaiting_first_sample().any(|(plugin, interval)| {
            interval <= MAX_AWAITED_INTERVAL && is_unreported(plugin) && !daemon.refused_plugins().contains(plugin)
        });
        (is_starting || daemon.faults(&state.plugin_stats).iter().any(|fault| is_unreported(&fault.plugin)))
            .then_some(name)
    })
}
