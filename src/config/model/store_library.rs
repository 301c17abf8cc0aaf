//! How the store plugins of LDMS differ. Every decision that depends on the kind of store reads this table.
//!
//! [`crate::ldmsd::operations::stores`] has the measurements. A library that is not listed has no properties: maestro
//! sends what the configuration specifies, and does not claim that any row is stored.

use super::{Cluster, Plugin, StoragePolicy};

/// A property of a store library.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StoreProperty {
    /// The plugin crashes or hangs if it cannot write, so each call to the plugin that ldmsd counts is a stored row.
    CallProvesRow,
    /// The plugin sends its rows to a server. Its `path`, if any, is not a data directory.
    SendsRows,
    /// Rows wait in memory until the server accepts them. Stopping a policy can discard them.
    QueuesRows,
    /// `strgp_stop` blocks ldmsd until the queued rows are delivered or have timed out.
    StopWaitsForQueue,
    /// On the development branch, `strgp_pi_stats` reports how many rows the plugin has sent.
    ReportsSentRows,
    NeedsContainer,
    /// ldmsd crashes at the first row unless the plugin has received a `config` command.
    NeedsConfig,
    /// The plugin stores only rows from a decomposition.
    NeedsDecomposition,
    /// The plugin does not create the directory that its `path` names.
    NeedsExistingPath,
    /// Two daemons that write to the same container corrupt its files.
    NeedsOwnFiles,
    /// All plugin instances share one configuration, which is permanent once a policy has used the plugin (LDMS 4.5).
    ConfiguredOnce,
    /// The plugin has no flush function, so `flush` crashes ldmsd in a policy without a decomposition.
    CrashesOnFlush,
    /// An empty list in a metric set crashes ldmsd in a policy without a decomposition.
    CrashesOnEmptyList,
    /// A container permanently keeps the columns of the first metric set of each schema.
    KeepsColumns,
    /// An ldmsd that dies while it writes leaves the container locked.
    LocksContainer,
    /// Rows do not contain the producer name, so only `component_id` identifies their node.
    OmitsProducerName,
}

/// The properties of one store library.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct StoreLibrary(&'static [StoreProperty]);

impl StoreLibrary {
    pub(crate) fn named(library: &str) -> StoreLibrary {
        use StoreProperty::{
            CallProvesRow, ConfiguredOnce, CrashesOnEmptyList, CrashesOnFlush, KeepsColumns, LocksContainer,
            NeedsConfig, NeedsContainer, NeedsDecomposition, NeedsExistingPath, NeedsOwnFiles, OmitsProducerName,
            QueuesRows, ReportsSentRows, SendsRows, StopWaitsForQueue,
        };
        StoreLibrary(match library {
            "store_csv" => &[CallProvesRow, NeedsContainer, NeedsOwnFiles, CrashesOnEmptyList],
            "store_sos" => &[NeedsContainer, NeedsExistingPath, KeepsColumns, LocksContainer, OmitsProducerName],
            "store_kafka" => &[SendsRows, QueuesRows, NeedsContainer, NeedsDecomposition, NeedsConfig, ConfiguredOnce],
            "store_avro_kafka" => &[SendsRows, QueuesRows, NeedsDecomposition, StopWaitsForQueue, ReportsSentRows],
            "store_amqp" | "store_influx" | "store_rabbitkw" | "store_rabbitv3" => {
                &[SendsRows, NeedsContainer, CrashesOnFlush]
            }
            "store_timescale" => &[SendsRows, CrashesOnFlush],
            "store_flatfile" | "store_function_csv" | "store_papi" | "store_slurm" => &[NeedsContainer],
            "store_none" => &[CrashesOnFlush],
            _ => &[],
        })
    }

    pub(crate) fn has(self, property: StoreProperty) -> bool {
        self.0.contains(&property)
    }

    /// Returns the YAML keys that a storage policy lacks, and without which the plugin stores nothing.
    pub(crate) fn missing_keys(self, policy: &StoragePolicy) -> impl Iterator<Item = &'static str> {
        let lacks_container = self.has(StoreProperty::NeedsContainer) && policy.container.is_none();
        let lacks_decomposition = self.has(StoreProperty::NeedsDecomposition) && policy.decomposition.is_none();
        lacks_container.then_some("container").into_iter().chain(lacks_decomposition.then_some("decomposition"))
    }

    /// Returns whether the `flush` of a policy would crash ldmsd.
    pub(crate) fn cannot_flush(self, policy: &StoragePolicy) -> bool {
        self.has(StoreProperty::CrashesOnFlush) && policy.flush.is_some() && policy.decomposition.is_none()
    }
}

impl Plugin {
    pub(crate) fn store_library(&self) -> StoreLibrary {
        StoreLibrary::named(&self.plugin)
    }

    /// Returns the directory below which a store plugin writes, as configured.
    pub(crate) fn data_path(&self) -> Option<&str> {
        if self.store_library().has(StoreProperty::SendsRows) { None } else { self.option("path") }
    }
}

impl Cluster {
    pub(crate) fn store_library_of(&self, policy: &StoragePolicy) -> StoreLibrary {
        self.plugins.get(&policy.plugin).map(Plugin::store_library).unwrap_or_default()
    }
}
