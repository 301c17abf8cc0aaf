//! Lists, by name, the objects that maestro manages on a daemon. An [`Inventory`] holds the desired objects, the
//! objects recorded in the checkpoint, or the objects to prune.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::advertiser_names::{advertiser_in_use, listeners_for};
use super::derived_names::derived_from;
use crate::ldmsd::observation::ProducerState;
use crate::ldmsd::{Numbering, Observation};
use crate::util::Name;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Inventory {
    /// Not serialized: the checkpoint lists the thousands of producers once per group.
    #[serde(skip)]
    pub producers: BTreeSet<Name>,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub policies: BTreeSet<Name>,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub advertisers: BTreeSet<Name>,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub listeners: BTreeSet<Name>,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub plugins: BTreeSet<ManagedPlugin>,
}

/// A plugin instance that maestro manages. The library is part of its identity, because ldmsd 4.4 identifies an
/// instance only by its library.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ManagedPlugin {
    pub instance: Name,
    pub library: String,
    /// Whether the plugin is a store, which is unloaded without a `stop`.
    pub is_store: bool,
}

impl ManagedPlugin {
    /// Returns whether a daemon has the plugin instance. On 4.4, all instances of a library are the same one.
    fn is_loaded(&self, observed: &Observation, numbering: Numbering) -> bool {
        observed.plugins.contains_key(&instance_name(&self.instance, &self.library, numbering))
    }
}

impl Inventory {
    pub fn is_empty(&self) -> bool {
        *self == Inventory::default()
    }

    pub fn add(&mut self, more: Inventory) {
        let Inventory { producers, policies, advertisers, listeners, plugins } = more;
        self.producers.extend(producers);
        self.policies.extend(policies);
        self.advertisers.extend(advertisers);
        self.listeners.extend(listeners);
        self.plugins.extend(plugins);
    }

    pub fn remove(&mut self, others: &Inventory) {
        let Inventory { producers, policies, advertisers, listeners, plugins } = others;
        self.producers.retain(|name| !producers.contains(name));
        self.policies.retain(|name| !policies.contains(name));
        self.advertisers.retain(|name| !advertisers.contains(name));
        self.listeners.retain(|name| !listeners.contains(name));
        self.plugins.retain(|plugin| !plugins.contains(plugin));
    }

    /// Returns the objects that a daemon still has. Advertisers and listeners cannot be deleted, so they count as
    /// removed once they are stopped.
    pub(crate) fn remaining_on(&self, observed: &Observation, numbering: Numbering) -> Inventory {
        let advertises = |name: &Name| {
            observed
                .producers
                .get(advertiser_in_use(name, observed))
                .is_some_and(|found| found.state != ProducerState::Stopped)
        };
        let mut left = self.clone();
        left.producers.retain(|name| observed.producers.contains_key(name));
        left.policies
            .retain(|name| observed.policies.contains_key(name) || derived_from(name, observed).next().is_some());
        left.advertisers.retain(advertises);
        left.listeners.retain(|name| listeners_for(name, observed).any(|found| found.running));
        left.plugins.retain(|plugin| plugin.is_loaded(observed, numbering));
        left
    }
}

/// Returns the name of a plugin instance on the daemon. 4.4 has one instance per library, named after the library.
pub(super) fn instance_name(instance: &Name, library: &str, numbering: Numbering) -> Name {
    match numbering {
        Numbering::V45 => instance.clone(),
        Numbering::V44 => Name::from(library),
    }
}
