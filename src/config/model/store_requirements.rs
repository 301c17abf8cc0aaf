//! What a store plugin requires of its storage policies.

use super::{Cluster, Plugin, StoragePolicy};
use crate::ldmsd::observation::ObservedPolicy;
use crate::ldmsd::{PluginLibrary, PluginProperty};
use crate::util::{Interval, Name};

impl StoragePolicy {
    /// Returns whether maestro gives each list of metrics under the policy's schema a policy of its own.
    pub(crate) fn follows_lists(&self, library: PluginLibrary) -> bool {
        library.has(PluginProperty::DerivesContainers)
            && self.decomposition.is_none()
            && self.schema.is_some()
            && self.container.is_some()
            && (self.metrics.is_empty() || !library.has(PluginProperty::FailsWithMetricList))
    }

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
    /// Returns the `PATH/CONTAINER/SCHEMA` of a policy on a daemon. The name of the plugin stands in for a path that only
    /// the daemon knows.
    pub(crate) fn table_of(&self, daemon: &Name, policy: &StoragePolicy) -> Option<String> {
        let path = self.plugins.get(&policy.plugin)?.data_path().unwrap_or(&policy.plugin);
        let table = [path, policy.container.as_deref()?, policy.schema.as_deref()?].join("/");
        Some(self.daemons.get(daemon)?.expand(&table))
    }

    /// Returns whether a policy writes to CSV files, and can have rows in their buffers between two ticks.
    pub(crate) fn buffers_rows(&self, policy: &StoragePolicy) -> bool {
        let flushes_each_row =
            policy.decomposition.is_none() && policy.flush.as_ref().and_then(Interval::us) == Some(1);
        self.plugins.get(&policy.plugin).is_some_and(|plugin| {
            plugin.library().has(PluginProperty::ChecksCsvOptions)
                && plugin.option("buffer") != Some("0")
                && !flushes_each_row
        })
    }

    pub(crate) fn store_library_of(&self, policy: &StoragePolicy) -> PluginLibrary {
        PluginLibrary::named(self.plugins.get(&policy.plugin).map_or("", |plugin| &plugin.plugin))
    }
}
