//! What a store plugin requires of its storage policies.

use super::{Cluster, Plugin, StoragePolicy};
use crate::ldmsd::{PluginLibrary, PluginProperty};

impl StoragePolicy {
    /// Returns the YAML keys that the policy lacks, and without which a plugin of this library stores nothing.
    pub(crate) fn missing_keys(&self, library: PluginLibrary) -> impl Iterator<Item = &'static str> {
        let lacks_container = library.has(PluginProperty::NeedsContainer) && self.container.is_none();
        let lacks_decomposition = library.has(PluginProperty::NeedsDecomposition) && self.decomposition.is_none();
        lacks_container.then_some("container").into_iter().chain(lacks_decomposition.then_some("decomposition"))
    }

    /// Returns whether the policy's `flush` would crash some version of ldmsd.
    pub(crate) fn cannot_flush(&self, library: PluginLibrary) -> bool {
        library.has(PluginProperty::CrashesOnFlush) && self.flush.is_some() && self.decomposition.is_none()
    }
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
