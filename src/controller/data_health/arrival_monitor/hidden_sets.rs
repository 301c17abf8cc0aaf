//! Finds metric sets that a sampler has, and that its aggregator is not permitted to see.
//!
//! A sampler simply omits such a set from its directory, so only a comparison of both daemons reveals it.

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use crate::config::model::{Coverage, Ticks};
use crate::controller::cluster::views::DaemonViews;
use crate::controller::data_health::{Cause, Missing};
use crate::controller::facts::view::CollectionState;
use crate::controller::state::ClusterState;
use crate::util::{MonoTime, Name, WallTime};

/// Since when each hidden metric set has been missing from its aggregator's list of sets, by group and set name.
#[derive(Debug, Default)]
pub(super) struct HiddenSets(BTreeMap<Name, BTreeMap<Arc<str>, MonoTime>>);

impl HiddenSets {
    /// Returns the sets that are hidden from a group, and those that may be.
    ///
    /// A plugin may have deleted a set since the sampler was last polled. A set therefore counts only if the
    /// sampler's report still shows it after the next poll.
    pub(super) fn find(&mut self, state: &ClusterState, group: &Name, now: MonoTime) -> (Vec<Missing>, Vec<Missing>) {
        self.0.retain(|group, _| state.planners.contains_key(group));
        let previous = self.0.remove(group).unwrap_or_default();
        let mut unlisted = unlisted_sets(state, group, now);
        for missing in &mut unlisted {
            missing.since = previous.get(&missing.set).copied().unwrap_or(now);
        }
        self.0
            .insert(group.clone(), unlisted.iter().map(|missing| (Arc::clone(&missing.set), missing.since)).collect());
        let report_delay = LazyCell::new(|| state.report_delay());
        unlisted.into_iter().partition(|missing| now > missing.since + *report_delay)
    }
}

/// Returns the sets that are not world-readable, that an updater of the group matches, and that the owner of their
/// producer does not list although it collects other sets of that producer.
fn unlisted_sets(state: &ClusterState, name: &Name, now: MonoTime) -> Vec<Missing> {
    let (Some(group), Some(planner)) = (state.group(name), state.planners.get(name)) else { return Vec::new() };
    let mut coverages: Option<Vec<Coverage>> = None;
    let mut unlisted = BTreeMap::new();
    for (producer, owner) in planner.owners() {
        let Some(view) = state.daemons.running(owner, producer) else { continue };
        let Some(daemon) = state.site.cluster.daemon_behind(name, producer) else { continue };
        let (Some(sampler), Some(aggregator)) = (state.daemons.report(daemon), state.daemons.get(owner)) else {
            continue;
        };
        let lacks_none = view.offered >= sampler.profile.sets.len()
            && !state.is_aggregator(daemon)
            && sampler.profile.job_sets.is_empty();
        if lacks_none || !sampler.is_up() || view.state() != CollectionState::Fresh || view.flow.age.is_none() {
            continue;
        }
        // Behind NAT, a passive producer can have the connection of another sampler.
        let mut offered = aggregator.observed().producers.get(producer).into_iter().flat_map(|found| &found.sets);
        if !offered.any(|set| sampler.set(&set.instance).is_some()) {
            continue;
        }
        let coverages = coverages.get_or_insert_with(|| group.updaters.iter().filter_map(Coverage::of).collect());
        for (set, details) in sampler.sets() {
            let Some(access) = details.access.filter(|access| !access.is_world_readable()) else { continue };
            let is_wanted = coverages.iter().any(|each| each.has(producer) && each.may_fetch(&set, &details.schema));
            if !is_wanted || aggregator.copies().newest(&set).is_some() {
                continue;
            }
            let interval =
                state.sampling_interval(daemon, &set, &details.schema).filter(|interval| !interval.is_zero());
            let missing = Missing {
                cause: Cause::NotPermitted { access },
                set: set.as_str().into(),
                schema: details.schema.as_str().into(),
                sampler: daemon.clone(),
                policy: None,
                difference: None,
                rejection: None,
                sampled: interval.map(|interval| Ticks::through(WallTime::ORIGIN, interval)),
                due: None,
                since: now,
                size_bytes: 0,
            };
            // The shares of a split sampler all lack the same sets.
            unlisted.insert((daemon, set), missing);
        }
    }
    unlisted.into_values().collect()
}
