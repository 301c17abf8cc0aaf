//! The reasons why a metric set can be missing, and the stable keys that identify them.

use crate::notation::Name;

/// Why a metric set is missing. Problems are reported in the order of the variants.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// Several samplers use the same set name, so only one of their sets arrives.
    SameName,
    /// No updater matches the set, although this storage policy does.
    NotFetched { policy: String },
    /// The aggregator has no memory left for metric sets.
    NoMemory { aggregator: Name },
    /// The set does not become ready on the aggregator, which reports no reason.
    NotReady { aggregator: Name },
    /// The upstream aggregator has newer samples than this aggregator.
    NotFresh { aggregator: Name },
    /// The plugin that creates the set is not sampling as configured.
    Plugin { plugin: Name, fault: SamplingFault },
    /// The set arrives on the aggregator, but no rows are stored. `by` names the store plugin if the fault affects all
    /// of its policies, and the storage policy otherwise.
    NotStored { aggregator: Name, by: Name, fault: StoreFault },
}

impl Cause {
    /// Returns the part of a condition's key that identifies the cause. Keys are published and stored, so they must not
    /// change when a variant or a field is renamed.
    pub(super) fn key(&self) -> String {
        match self {
            Cause::SameName => "SameName".to_owned(),
            Cause::NotFetched { policy } => format!("NotFetched {{ policy: {} }}", quote(policy)),
            Cause::NoMemory { aggregator } => format!("NoMemory {{ aggregator: {} }}", quote(aggregator)),
            Cause::NotReady { aggregator } => format!("NotReady {{ aggregator: {} }}", quote(aggregator)),
            Cause::NotFresh { aggregator } => format!("NotFresh {{ aggregator: {} }}", quote(aggregator)),
            Cause::Plugin { plugin, fault } => {
                format!("Plugin {{ plugin: {}, amiss: {} }}", quote(plugin), fault.key())
            }
            Cause::NotStored { aggregator, by, fault } => {
                format!("NotStored {{ aggregator: {}, by: {}, fault: {} }}", quote(aggregator), quote(by), fault.key())
            }
        }
    }
}

/// Encloses `text` in double quotes, and escapes it like a Rust string literal.
fn quote(text: &str) -> String {
    format!("{text:?}")
}

/// What is wrong with a sampler plugin on one daemon.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SamplingFault {
    /// The plugin sampled periodically on this daemon, and no longer does.
    Stopped,
    /// The plugin samples on other daemons, but has nothing to sample on this one.
    Absent,
    /// The plugin has never sampled on any daemon.
    Silent,
    /// The plugin has begun a sample and does not finish it.
    Hung,
    /// The plugin is running but begins no sample: its thread is stuck in another plugin, or in this one.
    Blocked,
}

impl SamplingFault {
    /// Returns whether the plugin should be sampling, as opposed to having nothing to sample.
    pub fn is_interruption(self) -> bool {
        matches!(self, SamplingFault::Stopped | SamplingFault::Hung | SamplingFault::Blocked)
    }

    /// Returns the fault's name in [`Cause::key`].
    fn key(self) -> &'static str {
        match self {
            SamplingFault::Stopped => "Stopped",
            SamplingFault::Absent => "Absent",
            SamplingFault::Silent => "Silent",
            SamplingFault::Hung => "Hung",
            SamplingFault::Blocked => "Blocked",
        }
    }
}

/// Why a storage policy stores no rows for a metric set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum StoreFault {
    /// The store plugin stored samples of the set, and no longer does.
    Hangs,
    /// The store plugin no longer stores samples, and an empty list in a set may be making it write endlessly.
    HangsOnList,
    /// The store plugin has stored nothing.
    Refuses,
    /// The policy stores other sets of the same schema, which have different metrics.
    OtherMetrics,
    /// The sets of the schema differ in their metrics, so the policy can store only the kind that arrived first. This
    /// is a prediction, for daemons that do not report the progress of each set.
    OneKind,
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
        matches!(self, StoreFault::Hangs | StoreFault::HangsOnList | StoreFault::Refuses)
    }

    /// Returns the fault's name in [`Cause::key`].
    fn key(self) -> &'static str {
        match self {
            StoreFault::Hangs => "Hangs",
            StoreFault::HangsOnList => "HangsOnList",
            StoreFault::Refuses => "Refuses",
            StoreFault::OtherMetrics => "OtherMetrics",
            StoreFault::OneKind => "OneKind",
            StoreFault::NoSuchMetric => "NoSuchMetric",
            StoreFault::NoRows => "NoRows",
            StoreFault::Lists => "Lists",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_of_collection_problems_keep_their_published_form() {
        assert_eq!(Cause::SameName.key(), "SameName");
        assert_eq!(
            Cause::NotFetched { policy: "policy vmstat of top".to_owned() }.key(),
            r#"NotFetched { policy: "policy vmstat of top" }"#
        );
        assert_eq!(Cause::NoMemory { aggregator: "agg-1".into() }.key(), r#"NoMemory { aggregator: "agg-1" }"#);
        assert_eq!(Cause::NotReady { aggregator: "agg-1".into() }.key(), r#"NotReady { aggregator: "agg-1" }"#);
        assert_eq!(Cause::NotFresh { aggregator: "agg-1".into() }.key(), r#"NotFresh { aggregator: "agg-1" }"#);
    }

    #[test]
    fn keys_of_sampling_faults_keep_their_published_form() {
        let key = |fault| Cause::Plugin { plugin: "meminfo".into(), fault }.key();
        assert_eq!(key(SamplingFault::Stopped), r#"Plugin { plugin: "meminfo", amiss: Stopped }"#);
        assert_eq!(key(SamplingFault::Absent), r#"Plugin { plugin: "meminfo", amiss: Absent }"#);
        assert_eq!(key(SamplingFault::Silent), r#"Plugin { plugin: "meminfo", amiss: Silent }"#);
        assert_eq!(key(SamplingFault::Hung), r#"Plugin { plugin: "meminfo", amiss: Hung }"#);
        assert_eq!(key(SamplingFault::Blocked), r#"Plugin { plugin: "meminfo", amiss: Blocked }"#);
    }

    #[test]
    fn keys_of_store_faults_keep_their_published_form() {
        let key = |fault| Cause::NotStored { aggregator: "top".into(), by: "csv".into(), fault }.key();
        assert_eq!(key(StoreFault::Hangs), r#"NotStored { aggregator: "top", by: "csv", fault: Hangs }"#);
        assert_eq!(key(StoreFault::HangsOnList), r#"NotStored { aggregator: "top", by: "csv", fault: HangsOnList }"#);
        assert_eq!(key(StoreFault::Refuses), r#"NotStored { aggregator: "top", by: "csv", fault: Refuses }"#);
        assert_eq!(key(StoreFault::OtherMetrics), r#"NotStored { aggregator: "top", by: "csv", fault: OtherMetrics }"#);
        assert_eq!(key(StoreFault::OneKind), r#"NotStored { aggregator: "top", by: "csv", fault: OneKind }"#);
        assert_eq!(key(StoreFault::NoSuchMetric), r#"NotStored { aggregator: "top", by: "csv", fault: NoSuchMetric }"#);
        assert_eq!(key(StoreFault::NoRows), r#"NotStored { aggregator: "top", by: "csv", fault: NoRows }"#);
        assert_eq!(key(StoreFault::Lists), r#"NotStored { aggregator: "top", by: "csv", fault: Lists }"#);
    }

    #[test]
    fn keys_escape_quotes_and_backslashes_in_names() {
        let cause = Cause::NotReady { aggregator: r#"a"b\c'ä"#.into() };
        assert_eq!(cause.key(), r#"NotReady { aggregator: "a\"b\\c'ä" }"#);
    }
}
