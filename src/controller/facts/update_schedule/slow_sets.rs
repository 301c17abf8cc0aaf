//! Recognizes the metric sets that an `auto` updater looks up too late for a handover.
//!
//! ldmsd looks a set up only at the tick of its update hint, and does not report the hints of a producer's sets.

use std::collections::HashSet;
use std::time::Duration;

use super::{IndexedCluster, MAX_FAST_INTERVAL};
use crate::config::model::{AggregatorGroup, Plugin, SetIdentity, Ticks};

/// The longest hint for which a handover waits if that doubles no row. It is half of the timeout of a handover.
const MAX_AWAITED_HINT: Duration = Duration::from_secs(30);

/// The sets of the slow plugins that the configuration describes.
#[derive(Debug, Default)]
pub(super) struct SlowSets {
    /// The schemas that no faster plugin has.
    schemas: HashSet<String>,
    /// The sets whose schema does not tell.
    names: HashSet<String>,
}

impl SlowSets {
    /// `own` is the schedule of an updater of `group`, and `hinted` has those that it follows.
    pub(super) fn of(site: &IndexedCluster, group: &AggregatorGroup, own: Ticks, hinted: &[Ticks]) -> SlowSets {
        let Some(fastest) = hinted.iter().map(|ticks| ticks.interval()).min() else { return SlowSets::default() };
        let free_wait = if can_overlap_double(site, group) { fastest.min(MAX_AWAITED_HINT) } else { MAX_AWAITED_HINT };
        // A wait for one more tick doubles no more rows than a boost.
        let limit = free_wait.max(own.interval() * 2).max(MAX_FAST_INTERVAL);
        if hinted.iter().all(|ticks| ticks.interval() <= limit) {
            return SlowSets::default();
        }
        let is_slow =
            |plugin: &&Plugin| plugin.interval.as_ref().and_then(|interval| interval.duration()) > Some(limit);
        let (slow, fast): (Vec<_>, Vec<_>) = site.cluster.plugins.values().partition(is_slow);
        let schemas = &likely_schemas(&slow) - &likely_schemas(&fast);
        let mut names = HashSet::new();
        for daemon in site.cluster.daemons.values() {
            let slow = site.relations.plugins_of(&site.cluster, &daemon.name).filter(is_slow);
            let unclear = slow.filter(|plugin| plugin.schema().is_none_or(|schema| !schemas.contains(schema)));
            names.extend(unclear.map(|plugin| plugin.set_name_on(daemon)));
        }
        SlowSets { schemas, names }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.schemas.is_empty() && self.names.is_empty()
    }

    pub(super) fn contains(&self, set: SetIdentity<'_>) -> bool {
        self.schemas.contains(set.schema) || self.names.contains(set.name)
    }
}

/// Returns whether rows can be stored twice while two members collect a producer. One collector takes only one copy.
fn can_overlap_double(site: &IndexedCluster, group: &AggregatorGroup) -> bool {
    let downstream = group.aggregators.iter().flat_map(|member| site.relations.groups_above(member));
    let mut downstream = downstream.filter_map(|name| site.cluster.groups.get(name));
    !group.stores.is_empty() || downstream.any(|collectors| collectors.aggregators.len() > 1)
}

fn likely_schemas(plugins: &[&Plugin]) -> HashSet<String> {
    plugins.iter().map(|plugin| plugin.option("schema").unwrap_or(&plugin.plugin).to_owned()).collect()
}
