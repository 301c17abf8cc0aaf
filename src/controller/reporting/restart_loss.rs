//! Estimates which samples a sampler loses by a restart. Most restarts end before the status could show them.

use std::ops::Range;
use std::time::Duration;

use crate::config::model::{Plugin, SetIdentity, Ticks};
use crate::controller::data_health::{lost_period, newest_arrived};
use crate::controller::failover::last_delivery::fetch_schedules;
use crate::controller::state::ClusterState;
use crate::report::severity::GRACE_PERIOD;
use crate::util::{Name, WallTime};

/// The time from a restart until the aggregators have the new metric sets, and fetch them.
const FIRST_FETCH_DELAY: Duration = Duration::from_secs(2);

/// Returns for each plugin the time that its lost samples stand for, in milliseconds since the epoch.
///
/// The record has a long outage from the status already. Only its end counts here, because the sampler may have been
/// collected while maestro could not reach it.
pub(crate) fn unsampled_ms(state: &ClusterState, sampler: &Name, outage: Range<WallTime>) -> Vec<Range<u64>> {
    let relations = &state.site.relations;
    let is_watched = !state.is_aggregator(sampler) && !state.is_drained_sampler(sampler);
    let Some(group) = relations.groups_above(sampler).next().filter(|_| is_watched) else { return Vec::new() };
    let exited_at = outage.start.max(outage.end - GRACE_PERIOD);
    let of_plugin = |plugin: &Plugin| {
        let sampled = Ticks::of(plugin.interval.as_ref(), plugin.offset.as_ref())?;
        let name = format!("{sampler}/{}", plugin.instance);
        let set = SetIdentity { name: &name, schema: plugin.schema().unwrap_or(&plugin.plugin) };
        let levels = fetch_schedules(state, group, set, Some(sampled.interval()));
        let fetched = *levels.first()?;
        // The exit deletes the sampler's sets on all levels, with the samples that are on their way.
        let arrived_until = newest_arrived(&levels, exited_at);
        let resumed_at = outage.end + FIRST_FETCH_DELAY.max(sampled.interval()).max(fetched.interval());
        Some(lost_period(sampled, fetched, arrived_until..resumed_at))
    };
    relations.plugins_of(&state.site.cluster, sampler).filter(|it| it.makes_sets()).filter_map(of_plugin).collect()
}
