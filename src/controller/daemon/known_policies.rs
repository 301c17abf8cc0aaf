//! Remembers what an aggregator's storage policies were created with, because ldmsd does not report it.
//!
//! The record of write-only attributes does not fit: it also covers the policies that maestro has only found.

use std::collections::BTreeMap;

use super::Reconciler;
use crate::controller::facts::finding::Finding;
use crate::ldmsd::decomposition::{Decomposition, Decompositions};
use crate::report::catalog::storage::DecompositionChanged;
use crate::util::{Name, NameSet};

/// `strgp_stop`, `strgp_del`, `strgp_add` and `strgp_start`.
pub(super) const COMMANDS_TO_RECREATE: u64 = 4;

/// The storage policies of the current process whose creation maestro has seen.
#[derive(Debug, Default)]
pub(super) struct KnownPolicies {
    /// The file as it was when each policy was created; `None` if there is none, or maestro cannot read it.
    decompositions: BTreeMap<Name, Option<Decomposition>>,
    /// The policies that have just been created, and whose file is being read.
    unread: NameSet,
    /// Another writer may have re-created a policy between two probes.
    pub(super) are_doubted: bool,
}

impl KnownPolicies {
    pub(super) fn from_record(decompositions: &BTreeMap<Name, Option<Decomposition>>) -> KnownPolicies {
        KnownPolicies { decompositions: decompositions.clone(), ..KnownPolicies::default() }
    }

    pub(super) fn to_record(&self) -> BTreeMap<Name, Option<Decomposition>> {
        let all = self.decompositions.iter();
        all.map(|(policy, loaded)| (policy.clone(), loaded.as_ref().map(Decomposition::to_record))).collect()
    }

    pub(super) fn contains(&self, policy: &Name) -> bool {
        self.decompositions.contains_key(policy)
    }

    pub(super) fn forget(&mut self, policy: &Name) {
        self.decompositions.remove(policy);
        self.unread.remove(policy);
    }
}

impl Reconciler {
    /// Records that the daemon has just created a policy. Returns whether its decomposition file must be read.
    #[must_use]
    pub(super) fn on_policy_created(&mut self, policy: &Name) -> bool {
        let has_file = self.decomposition_path(policy).is_some();
        self.stores.known.decompositions.insert(policy.clone(), None);
        self.stores.known.unread.extend(has_file.then(|| policy.clone()));
        has_file
    }

    /// Records that the daemon has just restarted, and may have loaded decompositions from a file of its own. Returns
    /// whether there are any.
    #[must_use]
    pub(super) fn on_policies_loaded(&mut self) -> bool {
        let decomposed = self.observed.policies.values().filter(|policy| policy.decomposition.is_some());
        self.stores.known.unread = decomposed.map(|policy| policy.name.clone()).collect();
        !self.stores.known.unread.is_empty()
    }

    /// Takes the files as those that the new policies have loaded. Returns whether any file matters to the daemon.
    pub(crate) fn on_decompositions_read(&mut self, files: &Decompositions) -> bool {
        for policy in &std::mem::take(&mut self.stores.known.unread) {
            let loaded = self.decomposition_path(policy).and_then(|path| files.get(path)).cloned();
            self.stores.known.decompositions.insert(policy.clone(), loaded);
        }
        self.stores.known.decompositions.values().any(Option::is_some)
    }

    /// Forgets the decompositions that another writer may have replaced by a newer version of their file.
    pub(super) fn review_doubted_policies(&mut self, files: &Decompositions) {
        if std::mem::take(&mut self.stores.known.are_doubted) {
            let outdated: Vec<Name> = self.outdated_policies(files).map(|(policy, _)| policy.clone()).collect();
            outdated.iter().for_each(|policy| self.stores.known.forget(policy));
        }
    }

    /// Returns whether a policy is known to have only the `metrics` of its configuration.
    pub(crate) fn has_created(&self, policy: &Name) -> bool {
        self.stores.known.contains(policy)
    }

    pub(crate) fn loaded_decomposition(&self, policy: &Name) -> Option<&Decomposition> {
        self.stores.known.decompositions.get(policy)?.as_ref()
    }

    /// Finds the decomposition files that have changed since the daemon loaded them.
    pub(super) fn changed_decompositions(&self, files: &Decompositions) -> Vec<Finding> {
        let mut changed: BTreeMap<&String, NameSet> = BTreeMap::new();
        for (policy, path) in self.outdated_policies(files) {
            changed.entry(path).or_default().insert(policy.clone());
        }
        let finding = |(path, policies): (&String, NameSet)| {
            let path = path.clone();
            Finding::new(move |all| DecompositionChanged {
                aggregators: all.places,
                path: path.clone(),
                policies: all.objects,
            })
            .with_objects(policies)
        };
        changed.into_iter().map(finding).collect()
    }

    /// Returns the policies whose file has changed since they loaded it, each with the path.
    fn outdated_policies<'a>(&'a self, files: &'a Decompositions) -> impl Iterator<Item = (&'a Name, &'a String)> {
        self.stores.known.decompositions.iter().filter_map(|(policy, loaded)| {
            let path = self.decomposition_path(policy)?;
            (files.get(path)?.fingerprint != loaded.as_ref()?.fingerprint).then_some((policy, path))
        })
    }

    fn decomposition_path(&self, policy: &Name) -> Option<&String> {
        self.observed.policies.get(policy)?.decomposition.as_ref()
    }
}
