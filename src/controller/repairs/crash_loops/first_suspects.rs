//! Explains a crash without a search: by the one crash of a new SOS container, or by a new derived container.

use std::collections::{BTreeMap, BTreeSet};

use super::exit::configured;
use crate::controller::facts::metric_lists::Shape;
use crate::controller::state::ClusterState;
use crate::ldmsd::PluginProperty;
use crate::util::Name;

/// What the earlier exits of a daemon have shown about its storage policies.
#[derive(Debug, Default)]
pub(super) struct FirstSuspects {
    /// The policies that have had the crash of a new SOS container, and have not worked since.
    excused: BTreeSet<Name>,
    records: BTreeMap<Name, Record>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Record {
    Crashed,
    Cleared,
}

impl FirstSuspects {
    /// Records policies that have survived their first samples, or without which the daemon crashes too.
    pub(super) fn clear(&mut self, policies: &[Name]) {
        self.records.extend(policies.iter().map(|policy| (policy.clone(), Record::Cleared)));
        // A job may move their containers away.
        self.excused.retain(|policy| !policies.contains(policy));
    }

    /// Returns whether a crash may be the one that SOS has once in each new container. It then counts against no policy.
    pub(super) fn excuse(&mut self, state: &ClusterState, daemon: &Name, untried: &[Name]) -> bool {
        let may_crash = |name: &&Name| {
            let policy = configured(state, daemon, name).filter(|policy| policy.decomposition.is_none());
            policy.is_some_and(|policy| {
                let mut shapes = state.daemons.reports().lists().shapes(policy.schema.as_deref().unwrap_or_default());
                state.site.cluster.store_library_of(policy).has(PluginProperty::CrashesOn200Metrics)
                    && shapes.any(Shape::crashes_new_container)
            })
        };
        untried.iter().filter(may_crash).any(|policy| self.excused.insert(policy.clone()))
    }

    /// Records a crash. Returns the derived policies that have now been part of two, and are not cleared. Their
    /// containers need a right that no configured one has proved.
    pub(super) fn blame(&mut self, state: &ClusterState, daemon: &Name, untried: &[Name]) -> Vec<Name> {
        let derived = untried.iter().filter(|name| {
            configured(state, daemon, name).is_some_and(|policy| policy.name != **name && policy.metrics.is_empty())
        });
        let (known, new): (Vec<&Name>, Vec<&Name>) = derived.partition(|policy| self.records.contains_key(*policy));
        self.records.extend(new.into_iter().map(|policy| (policy.clone(), Record::Crashed)));
        known.into_iter().filter(|policy| self.records[*policy] == Record::Crashed).cloned().collect()
    }

    /// Forgets what has worked, because a policy may have another container now.
    pub(super) fn on_configured(&mut self) {
        self.excused.clear();
        self.records.retain(|_, record| *record == Record::Crashed);
    }
}
