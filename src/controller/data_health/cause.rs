//! The reasons why a metric set can be missing.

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
    /// The set arrives on the aggregator, but no rows are stored. `by` names the store plugin if the fault affects all
    /// of its policies, and the storage policy otherwise.
    NotStored { aggregator: Name, by: Name, fault: StoreFault },
}

/// What is wrong with a sampler plugin on one daemon.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SamplingFault {
    /// The plugin sampled periodically on this daemon, and no longer does.
    Stopped,
    /// The plugin samples on other daemons, but has nothing to sample on this one.
    Absent,
    /// The plugin has never sampled on any daemon.
    Silent,
    /// A site's own plugin delivers no samples, but may only be waiting for an event.
    Unproven,
    /// The plugin has begun a sample and does not finish it.
    Hung,
    /// The plugin is running but begins no sample: its thread is stuck in another plugin, or in this one.
    Blocked,
}

impl SamplingFault {
    /// Returns whether the plugin should be sampling, as opposed to having nothing to sample.
    pub(crate) fn is_interruption(self) -> bool {
        matches!(self, SamplingFault::Stopped | SamplingFault::Hung | SamplingFault::Blocked)
    }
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
