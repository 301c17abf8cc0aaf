//! Conditions about metric sets that do not reach an aggregator, although their producers are collected.

use super::declare::conditions;
use super::wording::list;
use crate::ldmsd::session::MAX_RESPONSE_MIB;
use crate::report::MemoryUse;
use crate::report::{Condition, Impact};
use crate::util::words::{are, pluralize};
use crate::util::{Name, NameSet};

/// The metric sets that a condition affects.
#[derive(Debug, Clone, Default)]
pub struct AffectedSets {
    /// The number of sets, counting each once per storage policy that misses it.
    pub listed: usize,
    /// The number of distinct sets that are lost.
    pub lost: usize,
    /// Empty if the schemas are unknown.
    pub schemas: NameSet,
    pub samplers: NameSet,
    /// The storage policies that miss the sets.
    pub policies: NameSet,
}

impl AffectedSets {
    /// Creates the critical condition that loses these sets.
    pub(super) fn critical(&self, what: String) -> Condition {
        Condition { policies: self.policies.clone(), ..Condition::critical(self.lost, what) }.affecting(&self.samplers)
    }

    /// Returns a subject for messages, such as `meminfo data from node-[1-4]`.
    pub(super) fn data(&self) -> String {
        format!("{} data from {}", list(&self.schemas), list(&self.samplers)).trim_start().to_owned()
    }
}

/// Why an updater or a storage policy matches nothing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mismatch {
    pub field: MatchedField,
    /// The name or regular expression in the configuration.
    pub pattern: String,
    /// The existing name that was probably intended.
    pub suggestion: Option<String>,
    /// The existing names. Empty if there is a suggestion.
    pub existing: NameSet,
}

/// The name that a pattern is compared with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MatchedField {
    Producer,
    Schema,
    Instance,
}

impl Mismatch {
    pub(super) fn explain(&self) -> String {
        let kind = match self.field {
            MatchedField::Producer => "producer name",
            MatchedField::Schema => "schema",
            MatchedField::Instance => "metric set name",
        };
        let hint = match &self.suggestion {
            Some(name) => format!("The closest name is `{name}`."),
            None => format!("The available names are {}.", list(&self.existing)),
        };
        format!("No {kind} matches `{}`. {hint} Correct the YAML file.", self.pattern)
    }
}

/// Returns the condition with its group, if there is exactly one.
pub(super) fn with_sole_group(condition: Condition, groups: &NameSet) -> Condition {
    match groups.first() {
        Some(group) if groups.len() == 1 => condition.in_group(group),
        _ => condition,
    }
}

const MORE_MEMORY: &str = "a larger `-m`, such as `-m 1G`; unused set memory costs nothing";

/// Why a check cannot run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BlindSpot {
    Expression,
    NoSetsYet,
    MetricNames,
    UnsharedSets,
    Decomposition,
    LoadedDecomposition,
    MetricList,
    NoListing,
    UndescribedPlugins,
}

/// Why most of the missed fetches have brought no sample.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MissedFetch {
    /// The previous fetch was outstanding.
    Skipped,
    /// The sample was not there yet.
    Early {
        /// The aggregators from which the sets come.
        upstream: NameSet,
        has_written_offset: bool,
    },
    /// The tick never ran.
    Omitted,
    /// The tick never ran, because the offset of an `auto` updater has reached its interval.
    Overrun,
}

impl MissedFetch {
    fn remedy(&self) -> String {
        const LATE_TIMERS: &str =
            "ldmsd's timers can be late while nodes are down, and `maestro_ctrl check` shows the edit that avoids that";
        match self {
            MissedFetch::Skipped => {
                "It skips fetches because the previous ones have not finished. Check the speed of its stores, its CPU \
                 load and the links to its producers. Add aggregators, or choose a longer `interval`."
                    .to_owned()
            }
            MissedFetch::Overrun => {
                "Each `auto` level adds to the offset. Here the sum reaches the interval, so ldmsd skips ticks. Use \
                 `mode: pull` on this level."
                    .to_owned()
            }
            MissedFetch::Omitted => format!(
                "Some ticks of its updaters never run. {LATE_TIMERS}. Otherwise, check its CPU load and the speed of its stores."
            ),
            MissedFetch::Early { upstream, has_written_offset } => {
                let offset = if *has_written_offset {
                    "Remove the `offset` of its updaters, or make it later. If that does not help, check"
                } else {
                    "Check"
                };
                let late = if upstream.is_empty() {
                    String::new()
                } else {
                    format!(" The cause may also be on {}: {LATE_TIMERS}.", list(upstream))
                };
                format!(
                    "It fetches before its producers have the new sample. {offset} the clocks and the load of the producers.{late}"
                )
            }
        }
    }
}

conditions! {
    /// An aggregator keeps missing some samples of metric sets that it collects.
    SAMPLES_MISSED = SamplesMissed {
        group: Name,
        aggregator: Name,
        /// The producers to whose samples `share` refers; empty for all samples of the aggregator.
        producers: NameSet,
        samplers: NameSet,
        share: f64,
        cause: MissedFetch,
        /// Another member of the storing group keeps up.
        is_drain_advised: bool,
    } => {
        let of = if producers.is_empty() { "its samples".to_owned() } else { format!("the samples of {}", list(producers)) };
        let mut remedy = cause.remedy();
        if *is_drain_advised {
            remedy += &format!(" If only this store is slow, run `maestro_ctrl drain {aggregator}`.");
        }
        Condition::warning(format!("{aggregator} is losing about {:.0}% of {of}", (share * 100.0).max(1.0)))
            .advice(format!("The loss begins on {aggregator}, and affects {}. {remedy}", list(samplers)))
            .resolution(format!("{aggregator} no longer misses fetches"))
            .losing_samples()
            .affecting(samplers)
            .in_group(group)
            .on_aggregator(aggregator)
            .object(aggregator)
    }

    /// A storing aggregator seems blocked at each tick, and its counters have not shown how much it loses.
    SAMPLES_MISSED = SlowStore { group: Name, aggregator: Name } => {
        Condition::warning(format!("{aggregator} may be losing samples"))
            .advice("It keeps falling silent for longer than its interval. Check the speed of its stores, and the stored data.")
            .resolution(format!("{aggregator} responds in time again"))
            .in_group(group)
            .on_aggregator(aggregator)
            .object(aggregator)
    }

    /// The updaters of a group select metric sets only through their set group.
    SELECTED_BY_SET_GROUP = SelectedBySetGroup { group: Name, samplers: NameSet } => {
        Condition::new(Impact::None, format!("{group} collects metric sets of {} only through set groups", list(samplers)))
            .advice(
                "ldmsd can look up a set group only once, so these sets can stop arriving after a drain or a failover. \
                 Add the members of the set groups to `sets` of the updaters, or remove `sets`.",
            )
            .resolution(format!("the updaters of {group} select their metric sets directly"))
            .affecting(samplers)
            .in_group(group)
            .object(group)
    }

    /// maestro cannot tell whether a storage policy or an updater takes the metric sets that it should.
    NOT_VERIFIED = NotVerified { groups: NameSet, subject: String, reason: BlindSpot, samplers: NameSet } => {
        let condition = Condition::new(Impact::None, format!("{subject} of {} is not verified", list(groups)));
        let advice = match reason {
            BlindSpot::Expression => "Only ldmsd can evaluate what it selects. Check the stored data.",
            BlindSpot::NoSetsYet => "It matches no metric set now, but samplers that are idle or down may create one.",
            BlindSpot::MetricNames => "maestro cannot read the names of the metrics. Check the stored data.",
            BlindSpot::Decomposition => {
                "Only ldmsd can evaluate some parts of its decomposition, such as `matches` and the members of \
                 records. Check the stored data."
            }
            BlindSpot::LoadedDecomposition => {
                "maestro does not know what the decomposition file contained when ldmsd loaded it. Check the stored \
                 data, or restart the ldmsd."
            }
            BlindSpot::MetricList => {
                "maestro has not created the policy, and its metrics differ from those of the sets. It stores these \
                 sets only if it was given that list. Check the stored data, and add any list as `metrics`."
            }
            BlindSpot::NoListing => {
                "The aggregator does not list its metric sets, so maestro keeps its last result for them. Restore the \
                 connection from maestro to the aggregator. Until then, check the stored data."
            }
            BlindSpot::UndescribedPlugins => {
                "maestro does not know the plugins of these samplers, so it cannot tell a stopped one from an idle one. \
                 List the samplers and their plugins in the YAML file."
            }
            BlindSpot::UnsharedSets => {
                "Another maestro instance manages these samplers, and cannot pass on that many metric sets. Check the \
                 stored data."
            }
        };
        with_sole_group(condition, groups)
            .advice(advice)
            .resolution(format!("{subject} is no longer unverified"))
            .affecting(samplers)
            // `load --wait` must tell this reason from the others.
            .object(if *reason == BlindSpot::NoSetsYet { format!("{subject} without sets") } else { subject.clone() })
    }

    /// No aggregator of a group has a `maestro_comm` endpoint.
    NOT_VERIFIED = GroupNotManaged { group: Name, aggregators: NameSet } => {
        Condition::new(Impact::None, format!("maestro does not manage {group}"))
            .advice(
                "It is unknown what this group collects and stores. Give each aggregator an endpoint with \
                 `maestro_comm: true`, or start it from a generated file and check the stored data.",
            )
            .affecting(aggregators)
            .in_group(group)
            .object(group)
    }

    /// The list of an aggregator's metric sets exceeds the limit on a response.
    TOO_MANY_SETS = TooManySets { aggregators: NameSet } => {
        Condition::warning(format!("the list of metric sets on {} is larger than {MAX_RESPONSE_MIB} MiB", list(aggregators)))
            .advice(
                "That is maestro's limit for one response, or about 300,000 sets. Collection continues, but maestro \
                 cannot check that the samples arrive. Add aggregators to the group.",
            )
            .resolution("maestro can list the metric sets of all aggregators again")
            .affecting(aggregators)
    }

    /// Several samplers give their metric sets the same name.
    SET_NAME_CONFLICT = SetNameConflict { group: Name, name: String, sets: AffectedSets } => {
        let samplers = list(&sets.samplers);
        sets.critical(format!("{samplers} all use the metric set name `{name}`"))
            .advice(
                "An aggregator accepts each name only once, so the data of only one sampler arrives. If `instance` in \
                 the plugin's `config` has a variable such as `${HOSTNAME}`, the variable is not set on these nodes: \
                 define it under `environment`. Otherwise remove `instance`, or include the node's name in it. \
                 Without `instance`, two host names have led to one ldmsd: correct DNS, and restart that ldmsd.",
            )
            .resolution(format!("the metric sets that {group} collects have unique names"))
            .in_group(group)
            .object(group)
    }

    /// The permissions of metric sets hide them from their aggregator.
    SETS_NOT_PERMITTED = SetsNotPermitted { group: Name, sets: AffectedSets, uid: u32, gid: u32, mode: u16 } => {
        let access = format!("user {uid}, group {gid} and permissions 0{mode:03o}");
        sets.critical(format!("{group} may not read {}", sets.data()))
            .advice(format!(
                "This data is not being collected. The metric sets have {access}, so the samplers hide them from an \
                 aggregator that runs as another user. Set `perm` or `gid` in the plugin's `config`, or set \
                 `metric_sets_default_authz` for the samplers."
            ))
            .resolution(format!("{group} no longer lacks metric sets with {access}"))
            .in_group(group)
            .object(format!("{uid}:{gid}:{mode:o} via {group}"))
    }

    /// A storage policy matches metric sets that no updater pulls. `policy` includes the policy's group.
    SETS_NOT_PULLED = SetsNotPulled { group: Name, policy: String, sets: AffectedSets } => {
        sets.critical(format!("no updater of {group} pulls {}", sets.data()))
            .advice(format!(
                "As a result, storage {policy} does not receive this data. Check `sets` and `producers` of the \
                 updaters. If you do not want the data, remove the plugin from these samplers."
            ))
            .resolution(format!("{group} pulls all metric sets for storage {policy}"))
            .in_group(group)
            .object(format!("{policy} via {group}"))
    }

    /// Metric sets that `aggregator` collects reach no storing aggregator, although some placement would store them.
    SETS_NOT_DELIVERED = SetsNotDelivered {
        group: Name,
        aggregator: Name,
        /// Whether the updaters and storage policies downstream of the aggregator select the sets.
        is_selected: bool,
        sets: AffectedSets,
    } => {
        let advice = if *is_selected {
            format!(
                "{aggregator} collects this data, and the configuration routes it to a store. Check the logs of the \
                 aggregators downstream of {aggregator}."
            )
        } else {
            format!(
                "{aggregator} collects this data, but only other members of {group} would pass it on to a store. \
                 Select the same `sets` and `producers` downstream of all members, or give each aggregator a group of \
                 its own."
            )
        };
        sets.critical(format!("{} reaches no store", sets.data()))
            .advice(advice)
            .resolution(format!("{aggregator} no longer collects data that reaches no store"))
            .in_group(group)
            .object(format!("{aggregator}{}", if *is_selected { "" } else { " (not selected)" }))
    }

    /// An aggregator has no set memory left.
    SET_MEMORY_FULL = SetMemoryFull {
        group: Name,
        aggregator: Name,
        sets: AffectedSets,
        /// The number of sets that its producers offer.
        offered: usize,
        total_kb: f64,
        needed_kb: f64,
    } => {
        let samplers = list(&sets.samplers);
        let missing = sets.listed;
        sets.critical(format!("{aggregator} has run out of memory for metric sets"))
            .advice(format!(
                "{missing} of {} {} not being collected, from {samplers}. The ldmsd has {total_kb:.0} kB and needs \
                 about {needed_kb:.0} kB. Restart {aggregator} with {MORE_MEMORY}.",
                pluralize(*offered, "set"),
                are(missing)
            ))
            .resolution(format!("{aggregator} has enough memory for its metric sets"))
            .in_group(group)
            .on_aggregator(aggregator)
            .object(aggregator)
    }

    /// An aggregator is nearly full, or its producers would not fit on the rest of its group. In that case, `unfitting`
    /// has the number of those without room, and the number of all.
    SET_MEMORY_LOW = SetMemoryLow { group: Name, aggregator: Name, memory: MemoryUse, unfitting: Option<(usize, usize)> } => {
        match unfitting {
            Some((unfitting, all)) => Condition::advisory(format!("{group} does not have enough set memory for a failover"))
                .advice(format!(
                    "{aggregator} uses {memory}. If it fails, the other aggregators have no room for {unfitting} of its {}. \
                     Restart the aggregators one at a time with {MORE_MEMORY}.",
                    pluralize(*all, "producer")
                )),
            None => Condition::advisory(format!("the set memory of {aggregator} is nearly full")).advice(format!(
                "It uses {memory}, so further metric sets may not be collected. Restart it with {MORE_MEMORY}."
            )),
        }
        .resolution(format!("{group} has enough set memory"))
        .in_group(group)
        .on_aggregator(aggregator)
        .object(group)
    }

    /// An aggregator does not complete the lookup of metric sets, and reports no reason.
    SETS_NOT_READY = SetsNotReady { group: Name, aggregator: Name, sets: AffectedSets } => {
        let samplers = list(&sets.samplers);
        let count = pluralize(sets.listed, "metric set");
        sets.critical(format!("{aggregator} cannot look up {count} from {samplers}"))
            .advice(format!(
                "This data is not being collected. Check the ldmsd log of {aggregator}. If it reports that the sets \
                 already exist, restart that ldmsd."
            ))
            .resolution(format!("{aggregator} has looked up all metric sets"))
            .in_group(group)
            .on_aggregator(aggregator)
            .object(aggregator)
    }

    /// An aggregator has older samples than its upstream aggregator.
    SETS_STALE = SetsStale { group: Name, aggregator: Name, sets: AffectedSets } => {
        let samplers = list(&sets.samplers);
        let count = pluralize(sets.listed, "metric set");
        sets.critical(format!("{aggregator} is receiving no new samples for {count} from {samplers}"))
            .advice(format!(
                "The samples reach the upstream aggregator, so {aggregator} may be overloaded or hold stale \
                 copies of the sets. Trace a node with `maestro_ctrl status NODE`."
            ))
            .resolution(format!("{aggregator} is receiving new samples for all metric sets"))
            .in_group(group)
            .on_aggregator(aggregator)
            .object(aggregator)
    }

    /// An updater matches no metric set.
    UPDATER_MATCHES_NOTHING = UpdaterMatchesNothing { groups: NameSet, updater: Name, mismatch: Mismatch } => {
        let places = list(groups);
        let condition = Condition::advisory(format!("updater {updater} of {places} pulls no metric sets"))
            .advice(mismatch.explain())
            .resolution(format!("updater {updater} has been corrected or removed"))
            .object(updater);
        with_sole_group(condition, groups)
    }
}
