//! The input and the results of checking one group of aggregators.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use super::Cause;
use super::acceptance::Demand;
use crate::config::model::{AggregatorGroup, Cluster, Routes, SetCoverage, StoragePolicy, Ticks};
use crate::controller::daemon::Followed;
use crate::controller::facts::copies::Columns;
use crate::controller::facts::copies::{SetCopies, SetCopy};
use crate::controller::facts::metric_lists::Shape;
use crate::controller::facts::update_schedule::Due;
use crate::ldmsd::observation::ObservedUpdater;
use crate::report::catalog::storage::MetricDifference;
use crate::util::Name;
use crate::util::time::{MonoTime, WallTime};

/// A group of aggregators, with the context that is needed to check its metric sets.
pub(crate) struct Level<'a> {
    pub cluster: &'a Cluster,
    pub routes: &'a Routes<'a>,
    pub name: &'a Name,
    pub group: &'a AggregatorGroup,
    /// The members that have been polled, each with its metric sets.
    pub aggregators: Vec<(&'a Name, &'a SetCopies)>,
    /// Returns whether the metric sets of an aggregator are from an earlier survey.
    pub is_unchecked: &'a dyn Fn(&Name) -> bool,
    /// Takes an aggregator and a producer, and returns whether the aggregator should collect the producer.
    pub collects: &'a dyn Fn(&Name, &Name) -> bool,
    /// The producers that are aggregators themselves.
    pub upstream_aggregators: &'a BTreeSet<Name>,
    /// The sets that have reached the upstream aggregators, by name.
    pub upstream_sets: &'a BTreeMap<Arc<str>, Arrived>,
    /// Takes a set name and a copy, and returns when the group fetches it.
    pub due: &'a dyn Fn(&str, &SetCopy) -> Option<Due>,
    /// Takes a set name and a copy, and returns whether it is fetched on a schedule that only the daemon knows.
    pub follows_unknown_hint: &'a dyn Fn(&str, &SetCopy) -> bool,
    /// Takes a sampler, a set name and a schema, and returns the set's sampling interval if it is known.
    pub sampling_interval: &'a dyn Fn(&Name, &str, &str) -> Option<Duration>,
    /// Takes any group and a schema, and returns whether the group pulls a set of that schema.
    pub pulls_schema: &'a dyn Fn(&Name, &str) -> bool,
    /// The running updaters that maestro has not created, each with its aggregator and the sets that it pulls.
    pub foreign_updaters: Vec<(&'a Name, &'a ObservedUpdater, SetCoverage)>,
    /// Takes a schema, and returns whether its sets contain lists.
    pub has_lists: &'a dyn Fn(&str) -> bool,
    /// Takes a sampler, a set name and a schema.
    pub shape: &'a dyn Fn(&Name, &str, &str) -> Option<Shape>,
    /// The names of the metrics that have been read, by digest.
    pub metric_names: &'a BTreeMap<u64, Vec<String>>,
    /// By aggregator and storage policy. A policy without an entry is not known to refuse any set.
    pub demands: BTreeMap<(&'a Name, &'a Name), Demand<'a>>,
    /// Takes a sampler, a set name and a schema, and returns the memory that a copy of the set needs if that is known.
    pub size_bytes: &'a dyn Fn(&Name, &str, &str) -> Option<u64>,
    /// The recorded columns of each aggregator's tables.
    pub columns: BTreeMap<&'a Name, &'a Columns>,
    /// The policies whose lists of metrics maestro follows, by aggregator and name.
    pub(crate) followed: BTreeMap<(&'a Name, &'a Name), &'a Followed>,
}

impl Level<'_> {
    /// Returns whether a derived policy stores a set in place of the configured one.
    pub(super) fn has_derived_policy(&self, aggregator: &Name, policy: &StoragePolicy, set: &str) -> bool {
        self.followed.get(&(aggregator, &policy.name)).is_some_and(|followed| followed.policy_for(set).is_some())
    }

    /// Returns whether a policy would get a derived one for sets with other metrics.
    pub(super) fn can_bind(&self, aggregator: &Name, policy: &Name) -> bool {
        self.followed.get(&(aggregator, policy)).is_some_and(|followed| followed.can_bind)
    }

    /// Returns the longest wait for the lookup or the fetch of a set; `None` if that depends on the set's values.
    pub(super) fn due_within(&self, set: &str, copy: &SetCopy) -> Option<Duration> {
        (self.due)(set, copy).map_or(Some(Duration::ZERO), |due| due.within)
    }

    /// Describes a missing metric set, using the schema and the times of one of its copies.
    pub(super) fn missing(&self, cause: Cause, set: &Arc<str>, copy: &SetCopy, sampler: Name) -> Missing {
        let interval = (self.sampling_interval)(&sampler, set, &copy.schema);
        Missing { due: (self.due)(set, copy), ..Missing::of(cause, set, copy, sampler, interval) }
    }
}

/// A metric set that has reached a group.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Arrived {
    /// The daemon that samples the set.
    pub sampler: Name,
    /// The timestamp of the sample that the group had one poll ago. Downstream groups must have at least this sample.
    pub previous_sampled_at: Option<WallTime>,
    /// When the group was first seen to have its current sample.
    pub since: MonoTime,
    /// As in [`SetCopy`].
    pub fetched_after: Option<MonoTime>,
    /// The updaters select the set only through its set group.
    pub is_by_set_group: bool,
}

/// A metric set that is absent where it is expected, receives no new samples there, or is not stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Missing {
    pub cause: Cause,
    pub set: Arc<str>,
    pub schema: Arc<str>,
    pub sampler: Name,
    /// The storage policy that lacks the set, if other policies may have it.
    pub policy: Option<Name>,
    /// Why the policy refuses the set, if that is known.
    pub difference: Option<MetricDifference>,
    /// The sampler's reply, if it rejects the plugin of the set.
    pub rejection: Option<Name>,
    /// The set's sampling schedule, if it is known.
    pub sampled: Option<Ticks>,
    /// When the group fetches the set; `None` if it has no copy.
    pub due: Option<Due>,
    /// When the last sample that has arrived, or was stored, was first seen.
    pub since: MonoTime,
    /// The memory that a copy of the set needs; 0 unless a lack of memory is the cause and the size is known.
    pub size_bytes: u64,
}

impl Missing {
    /// Describes a missing metric set by one of its copies and its sampling interval.
    pub(crate) fn of(
        cause: Cause,
        set: &Arc<str>,
        copy: &SetCopy,
        sampler: Name,
        interval: Option<Duration>,
    ) -> Missing {
        Missing {
            cause,
            set: Arc::clone(set),
            schema: Arc::clone(&copy.schema),
            sampler,
            policy: None,
            difference: None,
            rejection: None,
            sampled: interval.filter(|interval| !interval.is_zero()).map(|interval| copy.ticks(interval)),
            due: None,
            since: copy.since,
            size_bytes: 0,
        }
    }
}
