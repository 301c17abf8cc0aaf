//! Conditions about metric sets that reach their aggregator, but are not stored.

use std::collections::BTreeMap;

use itertools::Itertools;

use super::declare::conditions;
use super::metric_sets::{AffectedSets, Mismatch, with_sole_group};
use super::wording::{SEE_UNLOCK, list};
use crate::ldmsd::decomposition::SIMPLEST_FILE;
use crate::report::Condition;
use crate::util::words::plural;
use crate::util::{Name, NameSet};

/// Where metric sets are not stored.
#[derive(Debug, Clone)]
pub struct StoreSite {
    pub group: Name,
    pub aggregator: Name,
    /// The store plugin if the fault affects all of its storage policies, and the storage policy otherwise.
    pub store: Name,
}

impl StoreSite {
    /// Creates the condition that this aggregator does not store these sets.
    fn not_storing(&self, sets: &AffectedSets) -> Condition {
        let StoreSite { group, aggregator, store } = self;
        sets.critical(format!("{aggregator} is not storing {}", sets.data()))
            .resolution(format!("{aggregator} is storing data through {store} again"))
            .in_group(group)
            .on_aggregator(aggregator)
            .object(format!("{store} on {aggregator}"))
    }
}

const LOCKED: &str = "The SOS container may be locked by an ldmsd that died while writing. A restart does not help.";

/// What is known about why a store writes nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum NotWriting {
    Unknown,
    MayBeLocked,
    /// The storage policy lacks this YAML key, which its plugin needs.
    LacksKey(&'static str),
}

/// How the metrics of some sets differ from those that a storage policy needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MetricDifference {
    Count { of_policy: usize, of_sets: u32 },
    Lacks(String),
}

/// Why maestro keeps a storage policy off a daemon that has been crashing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Withholding {
    /// The policy is one of several suspects, and others are being tried.
    AwaitsTrial,
    Disabled,
}

/// The state of a storage policy from when it is first withheld until it has survived a trial.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Suspicion {
    pub(crate) withholding: Withholding,
    /// The policy is suspected because of its derived container.
    pub(crate) has_new_container: bool,
    /// The policy is running again.
    pub(crate) is_on_trial: bool,
}

pub(crate) type SuspectedPolicies = BTreeMap<Name, Suspicion>;

/// Ends the `object` of a policy that is only suspected of crashes.
pub(crate) const SUSPECT_SUFFIX: &str = ", trial";

/// Returns a sentence with a space after it, or nothing.
fn explain(difference: Option<&MetricDifference>) -> String {
    match difference {
        Some(MetricDifference::Count { of_policy, of_sets }) => {
            format!("That set had {of_policy} metrics, and these have {of_sets}. ")
        }
        Some(MetricDifference::Lacks(metric)) => format!("These sets have no metric `{metric}`. "),
        None => String::new(),
    }
}

conditions! {
    /// A store plugin was storing samples, and has stopped.
    STORE_STALLED = StoreStalled {
        site: StoreSite,
        sets: AffectedSets,
        /// Whether an empty list in a set may be making the store write endlessly.
        has_lists: bool,
    } => {
        let StoreSite { aggregator, store, .. } = site;
        let condition = site.not_storing(sets);
        if *has_lists {
            condition.object(format!("{store} on {aggregator}, lists")).advice(format!(
                "Store plugin {store} has stalled. An empty list in a metric set can make it write until the disk is \
                 full. Add `decomposition: FILE` to the storage policies for sets with lists, and restart \
                 {aggregator}. {SIMPLEST_FILE}."
            ))
        } else {
            condition.advice(format!(
                "Store plugin {store} has stalled, and samples are queuing in the ldmsd's memory. Check whether its \
                 disk is full or not responding."
            ))
        }
    }

    /// A store plugin has never stored a sample.
    STORE_NOT_WRITING = StoreNotWriting { site: StoreSite, sets: AffectedSets, reason: NotWriting } => {
        let StoreSite { aggregator, store, .. } = site;
        site.not_storing(sets).advice(match reason {
            NotWriting::Unknown => format!(
                "Store plugin {store} has rejected its configuration or cannot write. Check the ldmsd log of \
                 {aggregator}."
            ),
            NotWriting::MayBeLocked => {
                format!("Store plugin {store} takes no samples. Check the ldmsd log of {aggregator}. {LOCKED} {SEE_UNLOCK}")
            }
            NotWriting::LacksKey(key) => {
                format!("The plugin of storage policy {store} stores nothing without a `{key}`. Add one to the policy.")
            }
        })
    }

    /// An aggregator receives samples for CSV files, but its ldmsd writes almost nothing.
    ROWS_NOT_WRITTEN = RowsNotWritten { site: StoreSite, sets: AffectedSets } => {
        let aggregator = &site.aggregator;
        let what = format!("{aggregator} receives samples but writes almost nothing");
        // The condition also ends with a drain or a restart, which prove no recovery.
        let resolution = format!("{aggregator} is no longer seen to lose its CSV rows");
        Condition { what, resolution, ..site.not_storing(sets) }.advice(format!(
            "Its CSV rows with {} are being lost. Check its disk, its quota and its ldmsd log.",
            sets.data()
        ))
    }

    /// An aggregator has stopped responding soon after it began to write to a SOS container.
    STORE_LOCKED = StoreLocked { aggregators: NameSet } => {
        let places = list(aggregators);
        Condition::warning(format!("{places} stopped responding after opening a SOS container"))
            .advice(format!("{LOCKED} {SEE_UNLOCK}"))
            .resolution(format!("{places} no longer seems to be blocked by a SOS container"))
            .affecting(aggregators)
    }

    /// The statistics of a store plugin show that its rows do not leave the aggregator.
    STORE_NOT_SENDING = StoreNotSending { site: StoreSite, sets: AffectedSets } => {
        site.not_storing(sets).advice(format!(
            "Storage policy {} is sending no rows to Kafka. Rows wait in the ldmsd's memory, and are lost after \
             `message.timeout.ms` (default: 5 minutes). Check that the brokers in `container` are reachable from {}, \
             and that they accept writes to the topic.",
            site.store, site.aggregator
        ))
    }

    /// An aggregator has not responded to the stop of a policy that first delivers its queued rows.
    STORE_CHANGE_BLOCKED = StoreChangeBlocked { aggregators: NameSet } => {
        let places = list(aggregators);
        Condition::warning(format!("a change of a Kafka store is blocking {places}"))
            .advice(
                "The Kafka broker is probably unreachable. ldmsd continues when its queued rows are delivered, or are \
                 lost after `message.timeout.ms` (default: 5 minutes). Check the broker.",
            )
            .resolution(format!("the change of the Kafka store is no longer blocking {places}"))
            .affecting(aggregators)
    }

    /// A store plugin keeps its first configuration, which differs from the configured one.
    STORE_NEEDS_RESTART = StoreNeedsRestart { aggregators: NameSet, plugin: Name } => {
        let places = list(aggregators);
        Condition::advisory(format!("the `config` of store plugin {plugin} is not in effect on {places}"))
            .advice(
                "The plugin keeps running with its previous settings. Restart the ldmsd to apply the new ones. All \
                 instances of this plugin in one ldmsd must have the same `config`.",
            )
            .resolution(format!("store plugin {plugin} matches the configuration"))
            .until_restart()
            .affecting(aggregators)
            .object(plugin)
    }

    /// Metric sets have other metrics than the SOS container has columns.
    STORE_COLUMNS_CHANGED = StoreColumnsChanged { site: StoreSite, sets: AffectedSets } => {
        site.not_storing(sets).advice(format!(
            "The metrics have changed, but the SOS container of storage policy {} keeps its first columns. Rows are \
             dropped, or values are written to the wrong columns. Restarting the ldmsd does not help. Give the policy \
             a new `container`, or `decomposition: FILE`. {SIMPLEST_FILE}.",
            site.store
        ))
    }

    /// A store that omits the producer name receives metric sets of several hosts with the same `component_id`.
    ROWS_UNIDENTIFIED = RowsUnidentified { groups: NameSet, samplers: NameSet } => {
        let places = list(groups);
        let condition = Condition::advisory(format!("the SOS rows of {places} may not identify their node"))
            .advice(format!(
                "These rows have no producer name, and the configuration gives {} the same `component_id`. Give each \
                 node its own, as `maestro_ctrl check` explains.",
                list(samplers)
            ))
            .resolution("each node has its own `component_id`");
        with_sole_group(condition, groups)
    }

    /// Metric sets differ from the first set of their storage policy, which has no decomposition.
    SCHEMA_MISMATCH = SchemaMismatch {
        site: StoreSite,
        sets: AffectedSets,
        difference: Option<MetricDifference>,
        /// False if it is unknown which set came first.
        is_confirmed: bool,
    } => {
        let StoreSite { aggregator, store, .. } = site;
        let condition = site.not_storing(sets).advice(format!(
            "Storage policy {store} has no `decomposition`, so it stores only sets with the same metrics as the first \
             set it received. {}Once all samplers agree, give the policy a new `container`. If they will keep \
             differing, give these sets their own `schema`, or add a `decomposition`. Derived containers hold at most eight \
             lists of metrics, and only in CSV and SOS.",
            explain(difference.as_ref())
        ));
        if *is_confirmed {
            condition
        } else {
            let schemas = list(&sets.schemas);
            let samplers = list(&sets.samplers);
            let data = format!("{schemas} data");
            let what = format!(
                "{aggregator} is storing only some {}, because some of its metric sets from {samplers} have \
                 different metrics",
                data.trim_start()
            );
            Condition { what, ..condition }
        }
    }

    /// All rows of a storage policy go to derived containers.
    CONTAINER_BYPASSED = ContainerBypassed {
        groups: NameSet,
        policy: Name,
        container: String,
        derived: NameSet,
        packs_arrays: bool,
    } => {
        let arrays = if *packs_arrays {
            " If the arrays still differ in length, also write `expand_array: false` in the `config` of its store plugin."
        } else {
            ""
        };
        let what = format!("container {container} gets no rows from storage policy {policy} of {}", list(groups));
        let condition = Condition::warning(what)
            .advice(format!(
                "No row is lost: they go to {}. A program that reads only the configured container finds no new ones. \
                 Once the nodes have the metrics that they will keep, give the policy a new `container`.{arrays}",
                derived.iter().join(", ")
            ))
            .resolution(format!("storage policy {policy} no longer bypasses its configured container"))
            .object(policy);
        with_sole_group(condition, groups)
    }

    /// A storage policy without metric sets has kept other metrics than the rest of its group stores.
    SPARE_STORE_MISMATCH = SpareStoreMismatch { aggregators: NameSet, policy: Name } => {
        let places = list(aggregators);
        Condition::warning(format!("storage policy {policy} would store nothing on {places} after a failover"))
            .advice(
                "The policy keeps the metrics of its first set there, and the sets have changed since. Give it a new \
                 `container`.",
            )
            .resolution(format!("storage policy {policy} no longer has outdated metrics on {places}"))
            .affecting(aggregators)
            .object(policy)
    }

    /// A storage policy selects metrics by name, and metric sets lack one of them.
    STORE_METRIC_MISSING = StoreMetricMissing {
        site: StoreSite,
        sets: AffectedSets,
        difference: Option<MetricDifference>,
    } => {
        site.not_storing(sets).advice(format!(
            "Storage policy {} stores only sets that have all its `metrics`. {}Correct that list.",
            site.store,
            explain(difference.as_ref())
        ))
    }

    /// The decomposition of a storage policy produces no rows for metric sets.
    DECOMPOSITION_NO_ROWS = DecompositionNoRows {
        site: StoreSite,
        sets: AffectedSets,
        difference: Option<MetricDifference>,
    } => {
        site.not_storing(sets).advice(format!(
            "The decomposition of storage policy {} produces no rows for these metric sets. {}Check the metrics, \
             schemas and digests in the decomposition file. A column that some sets lack needs a `fill`. Then restart \
             the ldmsd of {}, which reads the file only once.",
            site.store,
            explain(difference.as_ref()),
            site.aggregator
        ))
    }

    /// A decomposition file has changed since ldmsds loaded it.
    DECOMPOSITION_CHANGED = DecompositionChanged { aggregators: NameSet, path: String, policies: NameSet } => {
        let places = list(aggregators);
        let subject = plural(policies.len(), "storage policy", "storage policies");
        Condition::advisory(format!("the change of {path} is not in effect on {places}"))
            .advice(format!(
                "ldmsd keeps the decomposition that it read when it created {subject} {}. Restart the ldmsd to apply \
                 the file.",
                list(policies)
            ))
            .resolution(format!("{path} is in effect on {places}"))
            .until_restart()
            .affecting(aggregators)
            .object(path)
    }

    /// Metric sets have several lists, and their storage policy has no decomposition.
    DECOMPOSITION_REQUIRED = DecompositionRequired { site: StoreSite, sets: AffectedSets } => {
        site.not_storing(sets).advice(format!(
            "These metric sets contain several lists, which ldmsd cannot store directly. Add `decomposition: FILE` to \
             storage policy {}. {SIMPLEST_FILE}.",
            site.store
        ))
    }

    /// A storage policy has crashed ldmsds, or may have, and has not survived a trial since.
    STORAGE_POLICY_CRASHES = StoragePolicyCrashes {
        aggregators: NameSet,
        policy: Name,
        withholding: Withholding,
        /// The policy is running again on all these aggregators.
        is_on_trial: bool,
        has_decomposition: bool,
        /// The configured policy, if `policy` is a derived one.
        derived_from: Option<Name>,
        /// The `path` in which ldmsd may be unable to create the derived container.
        derived_in: Option<String>,
        unstored_sets: usize,
    } => {
        let places = list(aggregators);
        let delay = if derived_in.is_some() { "15 minutes to four hours" } else { "one minute to one hour" };
        let likely_cause = if let Some(path) = derived_in {
            &format!(
                "It writes to a derived container, which ldmsd creates beside the configured one. Give the user of the \
                 ldmsd the permission to create directories in {path}."
            )
        } else if *has_decomposition {
            "Check the path of its store, and the lists and record members in its decomposition."
        } else {
            &format!(
                "Check the path of its store. If its metric sets contain lists, add `decomposition: FILE`. {SIMPLEST_FILE}."
            )
        };
        let (crashed, ending, object) = match withholding {
            Withholding::Disabled => ("crashed", "is no longer disabled", policy.to_string()),
            Withholding::AwaitsTrial => {
                ("may have crashed", "no longer awaits its trial", format!("{policy}{SUSPECT_SUFFIX}"))
            }
        };
        let (state, advice) = match (is_on_trial, withholding) {
            (true, _) => (
                "is on trial there",
                format!("Its data counts as not stored there until the ldmsd has survived two samples. {likely_cause}"),
            ),
            (false, Withholding::Disabled) => (
                "is disabled there",
                format!(
                    "Its data is not being stored there. {likely_cause} maestro retries after a delay that doubles \
                     from {delay}, and at once if you restart the ldmsd or change the configuration."
                ),
            ),
            (false, Withholding::AwaitsTrial) => (
                "awaits its trial",
                "Its data is not being stored there. maestro is trying the suspected policies in turn, each for a few \
                 samples. Check the ldmsd log for the cause of the crashes."
                    .to_owned(),
            ),
        };
        let what = format!("storage policy {policy} {crashed} ldmsd on {places} and {state}");
        let resolution = format!("storage policy {policy} {ending}");
        let condition = if *unstored_sets > 0 {
            let policies = NameSet::from_iter([derived_from.as_ref().unwrap_or(policy).clone()]);
            Condition { policies, ..Condition::critical(*unstored_sets, what) }
        } else {
            Condition::warning(what)
        };
        condition.advice(advice).resolution(resolution).affecting(aggregators).object(object)
    }

    /// A storage policy matches no metric set.
    STORAGE_POLICY_MATCHES_NOTHING = StoragePolicyMatchesNothing {
        groups: NameSet,
        policy: Name,
        mismatch: Mismatch,
        /// The number of sets with the suggested schema that no other policy stores.
        unstored_sets: usize,
        /// The samplers whose sets the policy may have been written for.
        samplers: NameSet,
    } => {
        let places = list(groups);
        let what = format!("storage policy {policy} of {places} stores nothing");
        let condition = if *unstored_sets > 0 {
            Condition { policies: NameSet::from_iter([policy.clone()]), ..Condition::critical(*unstored_sets, what) }
        } else {
            Condition::warning(what)
        };
        with_sole_group(condition, groups)
            .affecting(samplers)
            .advice(mismatch.explain())
            .resolution(format!("storage policy {policy} has been corrected or removed"))
            .object(policy)
    }
}
