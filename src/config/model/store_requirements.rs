//! What a store plugin requires of its storage policies.

use super::{Cluster, Plugin, StoragePolicy};
use crate::ldmsd::observation::ObservedPolicy;
use crate::ldmsd::{PluginLibrary, PluginProperty};

impl StoragePolicy {
    /// Returns the YAML keys that the policy lacks, and without which a plugin of this library stores nothing.
    pub(crate) fn missing_keys(&self, library: PluginLibrary) -> impl Iterator<Item = &'static str> {
        missing_keys(library, self.container.is_some(), self.decomposition.is_some())
    }

    /// Returns whether the policy's `flush` would crash some version of ldmsd.
    pub(crate) fn cannot_flush(&self, library: PluginLibrary) -> bool {
        library.has(PluginProperty::CrashesOnFlush) && self.flush.is_some() && self.decomposition.is_none()
    }
}

impl ObservedPolicy {
    /// Returns whether the policy has all attributes without which its plugin stores nothing.
    pub(crate) fn can_store(&self) -> bool {
        can_store(PluginLibrary::named(&self.plugin), self.container.is_some(), self.decomposition.is_some())
    }
}

/// Returns whether a plugin of this library stores the rows of a policy that has these attributes.
pub(crate) fn can_store(library: PluginLibrary, has_container: bool, has_decomposition: bool) -> bool {
    missing_keys(library, has_container, has_decomposition).next().is_none()
}

fn missing_keys(
    library: PluginLibrary,
    has_container: bool,
    has_decomposition: bool,
) -> impl Iterator<Item = &'static str> {
    let lacks_container = library.has(PluginProperty::NeedsContainer) && !has_container;
    let lacks_decomposition = library.has(PluginProperty::NeedsDecomposition) && !has_decomposition;
    lacks_container.then_some("container").into_iter().chain(lacks_decomposition.then_some("decomposition"))
}

impl Plugin {
    /// Returns the directory below which a store plugin writes, as configured.
    pub(crate) fn data_path(&self) -> Option<&str> {
        if self.library().has(PluginProperty::SendsRows) { None } else { self.option("path") }
    }
}

impl Cluster {
    pub(crate) fn store_library_of(&self, policy: &StoragePolicy) -> PluginLibrary {
        PluginLibrary::named(self.plugins.get(&policy.plugin).map_or("", |plugin| &plugin.plugin))
    }
}
