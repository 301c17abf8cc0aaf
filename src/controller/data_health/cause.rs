//! The reasons why a metric set can be missing.

use crate::controller::sampling::SamplingFault;
use crate::ldmsd::status::SetAccess;
use crate::util::Name;

/// Why a metric set is missing. Problems are reported in the order of the variants.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Cause {
    /// Several samplers use the same set name, so only one of their sets arrives.
    SameName,
    /// The aggregator may not read the set, so the sampler does not offer it.
    NotPermitted { access: SetAccess },
    /// No updater matches the set, although the storage policy `policy` does.
    NotFetched { policy: String },
    /// The aggregator has no memory left for metric sets.
    NoMemory { aggregator: Name },
    /// The set does not become ready on the aggregator, which reports no reason.
    NotReady { aggregator: Name },
    /// The upstream aggregator has newer samples than this aggregator.
    NotFresh { aggregator: Name },
    /// The aggregator collects the set, but no storing aggregator has it. `is_selected` says whether the updaters and
    /// storage policies downstream of this aggregator select it.
    NotDelivered { aggregator: Name, is_selected: bool },
    /// The plugin that creates the set is not sampling as configured.
    Plugin { plugin: Name, fault: SamplingFault },
    /// The set of an unmanaged sampler stands still on its aggregator.
    NotSampled { plugin: Name },
    /// The set arrives on the aggregator, but no rows are stored. `by` names the store plugin if the fault affects all
    /// of its policies, and the storage policy otherwise.
    NotStored { aggregator: Name, by: Name, fault: StoreFault },
}

/// Why a storage policy stores no rows for a metric set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum StoreFault {
    /// The store plugin stored samples of the set, and no longer does.
    Hangs,
    /// The store plugin no longer stores samples, and an empty list in a set may be making it write endlessly.
    HangsOnList,
    /// The store plugin has stored nothing.
    Refuses,
    /// The store plugin takes no samples, and its container may be locked.
    Locked,
    /// The policy lacks this YAML key, without which its plugin stores nothing.
    LacksKey(&'static str),
    /// The store plugin takes samples, but its own statistics show that it sends none to its server.
    NotSent,
    /// The store plugin takes samples, but its ldmsd writes almost nothing.
    Unwritten,
    /// The container has other columns than the set has metrics.
    OtherColumns,
    /// The first set of the policy had different metrics.
    OtherMetrics,
    /// The sets of the schema differ in their metrics, so the policy can store only those with the same metrics as the
    /// first set to arrive. This is a prediction, for daemons that do not report the stored samples of each set.
    PredictedOtherMetrics,
    /// The policy selects metrics by name, and the set lacks one of them.
    NoSuchMetric,
    /// The policy's decomposition produces no row for the set.
    NoRows,
    /// The set has several lists, and the policy has no decomposition.
    Lists,
}

impl StoreFault {
    /// Returns whether the fault affects all policies that use the same store plugin.
    pub(super) fn affects_whole_plugin(self) -> bool {
        matches!(self, StoreFault::Hangs | StoreFault::HangsOnList | StoreFault::Refuses | StoreFault::Locked)
    }
}
