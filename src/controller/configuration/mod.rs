//! Holds the cluster as the operator configured it, and decides how much work a new configuration requires.

pub(super) mod effective;
pub(super) mod exemptions;

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::config::model::Cluster;
use crate::controller::state::ClusterState;
use crate::report::ClusterEvent;
use crate::report::catalog::events::reconfiguration::{
    ConfigApplied, DaemonsRemoved, PluginChangesApplied, StandbyDisabled,
};
use crate::util::{MonoTime, Name};

#[derive(Debug, Default)]
pub(super) struct Configuration {
    cluster: Arc<Cluster>,
    received_at: MonoTime,
}

/// How much a new configuration changes. `event` reports to operators that the configuration has been applied.
#[derive(Debug)]
pub(super) enum ConfigChange {
    /// Only the intervals or options of plugins have changed. Only these daemons need reconciling, so that thousands of
    /// them get the change within a second.
    Plugins { daemons: Vec<Name>, event: ClusterEvent },
    /// All groups and daemons need checking.
    Full { warnings: Vec<ClusterEvent>, event: ClusterEvent },
}

impl Configuration {
    pub(super) fn cluster(&self) -> &Arc<Cluster> {
        &self.cluster
    }

    pub(super) fn received_at(&self) -> MonoTime {
        self.received_at
    }

    /// Replaces the configuration by `cluster`, with its defaults filled in.
    #[must_use]
    pub(super) fn replace(&mut self, state: &ClusterState, cluster: Arc<Cluster>, now: MonoTime) -> ConfigChange {
        self.received_at = now;
        let previous = std::mem::replace(&mut self.cluster, cluster.resolved_for_daemons());
        if let Some(affected) = self.cluster.daemons_with_only_plugin_changes(&previous) {
            let daemons: Vec<Name> = affected.into_iter().filter(|name| state.daemons.manages(name)).cloned().collect();
            let event = PluginChangesApplied { daemons: daemons.len() }.into();
            return ConfigChange::Plugins { daemons, event };
        }
        let warnings = if state.settings.standby { standby_warnings(&previous, &self.cluster) } else { Vec::new() };
        ConfigChange::Full { warnings, event: applied_event(&self.cluster) }
    }
}

fn applied_event(cluster: &Cluster) -> ClusterEvent {
    ConfigApplied {
        daemons: cluster.daemons.len(),
        managed: cluster.daemons.values().filter(|daemon| daemon.control_endpoint().is_some()).count(),
        groups: cluster.groups.len(),
        producers: cluster.groups.values().map(|group| group.producers.len()).sum(),
    }
    .into()
}

/// Warns of each group that can no longer have standby producers, because it now has subscriptions.
fn standby_warnings(previous: &Cluster, current: &Cluster) -> Vec<ClusterEvent> {
    let excludes_standbys = |cluster: &Cluster, name: &Name| {
        cluster.groups.get(name).is_some_and(|group| group.aggregators.len() > 1 && !group.subscriptions.is_empty())
    };
    current
        .groups
        .keys()
        .filter(|group| excludes_standbys(current, group) && !excludes_standbys(previous, group))
        .map(|group| StandbyDisabled { group: group.clone() }.into())
        .collect()
}

/// Returns the event for daemons that have been removed from the configuration. `labels` are their names or addresses.
pub(super) fn removal_event(daemons: &BTreeSet<Name>, labels: &BTreeSet<Name>) -> Option<ClusterEvent> {
    if daemons.is_empty() {
        return None;
    }
    Some(DaemonsRemoved { daemons: daemons.iter().cloned().collect(), labels: labels.iter().cloned().collect() }.into())
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::controller::fakes::{at, name, two_level_cluster, two_levels};
    use crate::desired::IndexedCluster;

    #[test]
    fn changed_plugin_interval_affects_only_its_samplers() {
        let mut state = two_levels();
        let mut configuration = Configuration::default();
        let first = configuration.replace(&state, two_level_cluster("a-[1-2]", "1s"), at(1).mono);
        assert_matches!(first, ConfigChange::Full { .. });
        state.site = IndexedCluster::of(Arc::clone(configuration.cluster()));

        match configuration.replace(&state, two_level_cluster("a-[1-2]", "2s"), at(2).mono) {
            ConfigChange::Plugins { daemons, .. } => assert_eq!(daemons, ["s-1", "s-2", "s-3", "s-4"].map(name)),
            full => panic!("{full:?}"),
        }
        state.site = IndexedCluster::of(Arc::clone(configuration.cluster()));
        let grown = configuration.replace(&state, two_level_cluster("a-[1-3]", "2s"), at(3).mono);
        assert_matches!(grown, ConfigChange::Full { .. });
    }
}
