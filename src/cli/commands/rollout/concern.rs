//! Finds the daemons that a change concerns.

use std::collections::{BTreeMap, BTreeSet};

use crate::config::model::{Cluster, Relations};
use crate::dry_run::impact::predict_changes;
use crate::report::catalog::metric_sets::{BlindSpot, NotVerified};
use crate::report::{Condition, ConditionId};
use crate::util::{Name, NameSet};

#[derive(Debug, Default)]
pub(super) struct Concern {
    /// The daemons to which maestro has anything to send.
    pub(super) changed: NameSet,
    /// The daemons that must survive the change: the changed ones, and the unmanaged samplers of changed aggregators.
    pub(super) exposed: NameSet,
    /// The daemons that must be seen to work: the changed ones, and all on the way of their samples.
    pub(super) watched: NameSet,
    /// One of these must be up, or nothing shows that the change works. A new daemon may boot later, and is not listed.
    pub(super) witnesses: NameSet,
    /// The conditions that would say that a storage policy has no metric set for its changed schema.
    pub(super) idle_policies: Vec<ConditionId>,
}

impl Concern {
    pub(super) fn of_change(previous: &Cluster, cluster: &Cluster) -> Concern {
        let changes = predict_changes(previous.clone(), cluster.clone(), Some(&BTreeMap::new()));
        let groups = changes.iter().flat_map(|change| &change.groups).filter_map(|name| cluster.groups.get(name));
        let daemons = changes.iter().flat_map(|change| &change.daemons);
        let changed: NameSet = daemons.chain(groups.flat_map(|group| &group.aggregators)).cloned().collect();

        let relations = Relations::of(cluster);
        let changed_groups: BTreeSet<&Name> = changed.iter().filter_map(|name| relations.group_of(name)).collect();
        let is_unmanaged_source = |name: &&Name| {
            !cluster.is_managed(name) && relations.groups_above(name).any(|group| changed_groups.contains(group))
        };
        let exposed = changed.iter().chain(cluster.daemons.keys().filter(is_unmanaged_source)).cloned().collect();

        let sources = changed_groups.iter().flat_map(|group| relations.all_upstream_daemons(cluster, group));
        let mut watched: NameSet = changed.iter().chain(sources).cloned().collect();
        let next: BTreeSet<&Name> = watched.iter().flat_map(|name| relations.groups_above(name)).collect();
        let downstream = relations.with_downstream_groups(next).into_iter().filter_map(|name| cluster.groups.get(name));
        watched.extend(downstream.flat_map(|group| &group.aggregators).cloned());
        let is_witness = |name: &&Name| previous.daemons.contains_key(*name) && cluster.is_managed(name);
        let witnesses = changed.iter().filter(is_witness).cloned().collect();
        Concern { changed, exposed, watched, witnesses, idle_policies: idle_policies(previous, cluster) }
    }

    /// For a configuration that was in effect already.
    pub(super) fn of_all(cluster: &Cluster) -> Concern {
        let relations = Relations::of(cluster);
        let all: NameSet = cluster.daemons.keys().cloned().collect();
        let witnesses = all.iter().filter(|name| relations.group_of(name).is_none()).cloned().collect();
        Concern { exposed: all.clone(), watched: all, witnesses, ..Concern::default() }
    }
}

/// While a plugin has no set, the status cannot tell a mistyped schema from that plugin's, and does not warn.
fn idle_policies(previous: &Cluster, cluster: &Cluster) -> Vec<ConditionId> {
    let earlier: BTreeMap<_, _> = previous.groups.values().flat_map(|group| &group.stores).collect();
    let policies = cluster.groups.values().flat_map(|group| &group.stores);
    let changed = policies
        .filter(|(name, is)| earlier.get(name).is_some_and(|was| (&was.schema, &was.regex) != (&is.schema, &is.regex)));
    let id = |name: &Name| {
        let (groups, samplers) = Default::default();
        let subject = format!("storage policy {name}");
        Condition::from(NotVerified { groups, subject, reason: BlindSpot::NoSetsYet, samplers }).id()
    };
    changed.map(|(name, _)| id(name)).collect()
}
