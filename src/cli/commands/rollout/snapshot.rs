//! Sorts the daemons of one status by their state.

use std::collections::BTreeMap;

use crate::config::model::Cluster;
use crate::report::ConditionId;
use crate::report::status::{DaemonState, Group, Status, Uncollected};
use crate::util::{Name, NameSet};

/// The conditions and the reachability of the daemons in one status, by daemon name.
#[derive(Debug, Default)]
pub(super) struct Snapshot {
    /// The daemons that each condition affects.
    pub(super) conditions: BTreeMap<ConditionId, NameSet>,
    /// The daemons that are known to be up.
    pub(super) up: NameSet,
    /// The aggregators that are down, and the samplers that seem to be off.
    pub(super) down: NameSet,
    /// Those of `down` that have closed or refused a connection.
    pub(super) exited: NameSet,
    /// The daemons whose samples do not arrive, or of which that is unknown.
    pub(super) missing: NameSet,
    /// The number of recent restarts, unless it is 0.
    pub(super) restarts: BTreeMap<Name, u32>,
}

impl Snapshot {
    pub(super) fn of(status: &Status, cluster: &Cluster) -> Snapshot {
        let mut snapshot = Snapshot {
            up: status.samplers.up.clone(),
            missing: status.samplers.unknown.clone(),
            ..Snapshot::default()
        };
        // The assessment shows only one fault of each sampler. The others appear when that one ends.
        for condition in status.assessment.conditions.iter().chain(status.plugin_faults()) {
            snapshot.conditions.entry(condition.id()).or_default().append(&mut condition.daemons());
        }
        for restarts in &status.restarts {
            snapshot.restarts.extend(restarts.daemons.iter().map(|name| (name.clone(), restarts.count)));
        }
        for down in status.samplers.down.iter().filter(|down| !down.reason.has_other_auth) {
            down.daemons.iter().for_each(|name| snapshot.add_down(name, down.reason.may_be_running));
        }
        for aggregator in status.aggregators() {
            match &aggregator.state {
                DaemonState::Up | DaemonState::Returning { .. } => snapshot.up.extend([aggregator.name.clone()]),
                DaemonState::Down { reason } => {
                    snapshot.add_down(&aggregator.name, reason.may_be_running || reason.has_other_auth);
                }
                DaemonState::Unknown => {}
            }
        }
        let cluster = status.cluster_in_effect(cluster);
        status.groups.iter().for_each(|group| snapshot.add_producers(group, &cluster));
        snapshot
    }

    fn add_down(&mut self, daemon: &Name, may_be_running: bool) {
        self.down.insert(daemon.clone());
        self.exited.extend((!may_be_running).then(|| daemon.clone()));
    }

    /// Only an aggregator can tell whether a sampler is up which maestro does not manage.
    fn add_producers(&mut self, group: &Group, cluster: &Cluster) {
        let daemon = |name: &Name| cluster.daemon_behind(&group.name, name).unwrap_or(name).clone();
        for Uncollected { why, cause, producers, .. } in &group.uncollected {
            let daemons = producers.iter().map(daemon);
            self.missing.extend(daemons.clone());
            if why.is_out_of_reach() && cause.is_empty() && group.level == 1 {
                self.down.extend(daemons.filter(|name| !cluster.is_managed(name)));
            }
        }
        let assigned = group.aggregators.iter().flat_map(|aggregator| &aggregator.producers).map(daemon);
        self.up.extend(assigned.filter(|name| !cluster.is_managed(name) && !self.missing.contains(name)));
    }
}
