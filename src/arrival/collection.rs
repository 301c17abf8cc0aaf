//! Which metric sets should be on a level of aggregators and are not.
//!
//! Every set that a sampler has made, and that an updater of the next level is for, is ready there, and has at least the
//! sample that the level below had one look ago.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use super::{SamplingFault, SetCopies, SetCopy};
use crate::cluster::{AggregatorGroup, Ticks, UpdaterMode};
use crate::desired::Coverage;
use crate::notation::Name;
use crate::notation::time::{MonoTime, WallTime};

/// A set stands still if it has no new sample for two of its periods and this.
const LATE_AFTER: Duration = Duration::from_secs(5);
/// How long an aggregator may take for the lookup of a set.
const LOOKED_UP_WITHIN: Duration = Duration::from_secs(1);
/// How long a set may take to become ready where its updaters have no interval.
const READY_WITHIN: Duration = Duration::from_secs(60);
/// An aggregator that has less than this part of its memory left has none for a set that is not ready.
const ALL_BUT_ONE_OF: f64 = 8.0;

/// A group of aggregators, with what is needed to judge its metric sets.
pub struct Level<'a> {
    pub group: &'a AggregatorGroup,
    /// Those that have been looked at.
    pub aggregators: Vec<(&'a Name, &'a SetCopies)>,
    /// Whether an aggregator is to collect a producer.
    pub collects: &'a dyn Fn(&Name, &Name) -> bool,
    /// The producers that are aggregators themselves, and all that these have.
    pub upstream_aggregators: &'a BTreeSet<Name>,
    pub upstream_sets: &'a BTreeMap<Arc<str>, Arrived>,
    /// How often a set is fetched at least; `None` if that depends on its values.
    pub fetch_interval: Option<Duration>,
    /// How often a sampler makes a sample of a set; `None` if nobody knows.
    pub sampling_interval: &'a dyn Fn(&Name, &str, &str) -> Option<Duration>,
    /// A storage policy, here or above, that is for a schema and gets no set of it.
    pub wanted_by: &'a dyn Fn(&str) -> Option<String>,
    /// Whether the sets of a schema have lists.
    pub has_lists: &'a dyn Fn(&str) -> bool,
    /// Stands for the list of metrics of a set; `None` if that is not known.
    pub metrics_of: &'a dyn Fn(&Name, &str) -> Option<u64>,
}

impl Level<'_> {
    /// How often a set is fetched at least. An updater of the mode `auto` fetches it as often as it is sampled.
    fn fetch_interval(&self, sampler: Option<&Name>, set: &str, copy: &SetCopy) -> Option<Duration> {
        let is_auto = self.group.updaters.iter().any(|updater| updater.mode == UpdaterMode::Auto);
        let sampling_interval =
            sampler.filter(|_| is_auto).and_then(|one| (self.sampling_interval)(one, set, &copy.schema));
        Some(self.fetch_interval?.max(sampling_interval.unwrap_or_default()))
    }

    /// A metric set that is missing here, as one of its copies shows it.
    pub(super) fn missing(&self, cause: Cause, set: &Arc<str>, copy: &SetCopy, sampler: Name) -> Missing {
        let interval = (self.sampling_interval)(&sampler, set, &copy.schema).filter(|interval| !interval.is_zero());
        Missing {
            cause,
            set: Arc::clone(set),
            schema: Arc::clone(&copy.schema),
            sampler,
            policy: None,
            sampled: interval.map(|interval| copy.ticks(interval)),
            since: copy.since,
        }
    }
}

/// A metric set that a level has.
#[derive(Debug, Clone, PartialEq)]
pub struct Arrived {
    /// The daemon that samples it.
    pub sampler: Name,
    /// When the sample was taken that the level had one look ago.
    pub previous_sample: Option<WallTime>,
}

/// A metric set that should be on a level and is not, or gets no new samples there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Missing {
    pub cause: Cause,
    pub set: Arc<str>,
    pub schema: Arc<str>,
    pub sampler: Name,
    /// The storage policy that does not store it, though it arrives.
    pub policy: Option<Name>,
    /// When its samples are taken, if that is known.
    pub sampled: Option<Ticks>,
    /// Since when looks have shown the same of it, on maestro's clock.
    pub since: MonoTime,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// Several samplers have given it one name, and only one of them arrives.
    SameName,
    /// No updater is for it, but this storage policy is.
    NotFetched { policy: String },
    /// The aggregator has no memory left.
    NoMemory { aggregator: Name },
    /// The aggregator does not get it ready, and does not say why.
    NotReady { aggregator: Name },
    /// The level below has newer samples than the aggregator.
    NotFresh { aggregator: Name },
    /// The plugin that makes it does not sample as it should.
    Plugin { plugin: Name, fault: SamplingFault },
    /// It arrives on the aggregator, and makes no rows there. `by` is the storage policy, or the store plugin of several.
    NotStored { aggregator: Name, by: Name, fault: StoreFault },
}

impl Cause {
    /// Returns the part of a condition's key that identifies the cause. Keys are published and stored, so they must not
    /// change when a variant or a field is renamed.
    pub(super) fn key(&self) -> String {
        match self {
            Cause::SameName => "SameName".to_owned(),
            Cause::NotFetched { policy } => format!("NotFetched {{ policy: {policy:?} }}"),
            Cause::NoMemory { aggregator } => format!("NoMemory {{ aggregator: {aggregator:?} }}"),
            Cause::NotReady { aggregator } => format!("NotReady {{ aggregator: {aggregator:?} }}"),
            Cause::NotFresh { aggregator } => format!("NotFresh {{ aggregator: {aggregator:?} }}"),
            Cause::Plugin { plugin, fault } => format!("Plugin {{ plugin: {plugin:?}, amiss: {fault:?} }}"),
            Cause::NotStored { aggregator, by, fault } => {
                format!("NotStored {{ aggregator: {aggregator:?}, by: {by:?}, fault: {fault:?} }}")
            }
        }
    }
}

/// Why a storage policy makes no rows of a metric set. The first three concern all policies of its store plugin.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum StoreFault {
    /// It did, and does not any more.
    Hangs,
    /// The same, where an empty list in a set may have it write without end.
    HangsOnList,
    /// It stores nothing.
    Refuses,
    /// It stores sets of the same schema, which have other metrics.
    OtherMetrics,
    /// The same, foretold: one of several kinds of sets came first.
    OneKind,
    /// It is for metrics by name, and the set lacks one.
    NoSuchMetric,
    /// Its decomposition makes no row of the set.
    NoRows,
    /// The set has several lists, and the policy no decomposition.
    Lists,
}

/// Whether a newer sample should have come since the last one, which came so long ago.
pub fn is_late(stalled_for: Duration, period: Duration) -> bool {
    stalled_for > 2 * period + LATE_AFTER
}

/// The metric sets that a level lacks, and those that it has.
pub(super) fn arrivals(level: &Level<'_>) -> (Vec<Missing>, BTreeMap<Arc<str>, Arrived>) {
    let advertised = !level.group.listeners.is_empty();
    let coverages: Vec<Coverage> = level.group.updaters.iter().filter_map(Coverage::of).collect();
    let (mut missing, mut arrived) = (Vec::new(), Vec::new());
    for found in by_set(level).chunk_by(|one, next| one.set == next.set) {
        let Some(&Found { set, .. }) = found.first() else { continue };
        let below = level.upstream_sets.get(set);
        // `None` for a set that the level below has lost, or has only just got, and for a producer that somebody else has
        // made.
        let sampler = |copy: &SetCopy| {
            if level.upstream_aggregators.contains(&copy.producer) {
                return below.map(|below| below.sampler.clone());
            }
            let configured = level.group.producers.get(&copy.producer).map(|producer| &producer.daemon);
            configured.or(advertised.then_some(&copy.producer)).cloned()
        };
        let lacks = |cause: Cause, copy: &SetCopy| Some(level.missing(cause, set, copy, sampler(copy)?));
        let mut known = found.iter().filter(|found| found.copy.is_known).filter_map(|found| sampler(found.copy));
        if found.len() > 1 && known.next().is_some_and(|first| known.any(|other| other != first)) {
            missing.extend(found.iter().filter_map(|found| lacks(Cause::SameName, found.copy)));
            continue;
        }
        let ready = found.iter().filter(|found| found.copy.is_ready);
        let Some(Found { aggregator, copies, copy, .. }) = ready.max_by_key(|found| found.copy.sampled_at).copied()
        else {
            let fetch_interval =
                found.first().and_then(|found| level.fetch_interval(sampler(found.copy).as_ref(), set, found.copy));
            let unready = unready(level, &coverages, fetch_interval, found);
            missing.extend(unready.and_then(|(cause, copy)| lacks(cause, copy)));
            continue;
        };
        let Some(sampler) = sampler(copy) else { continue };
        let stalled_for = copies.age_at_last_poll(copy.since);
        let is_late = |period| is_late(stalled_for, period);
        if below.is_some_and(|below| copy.sampled_at < below.previous_sample) {
            if level.fetch_interval(Some(&sampler), set, copy).is_some_and(is_late) {
                missing.extend(lacks(Cause::NotFresh { aggregator: aggregator.clone() }, copy));
            }
            continue;
        }
        let previous_sample = if copy.is_known { copy.previous_sample } else { None };
        arrived.push((Arc::clone(set), Arrived { sampler, previous_sample }));
    }
    (missing, arrived.into_iter().collect())
}

/// One copy of a set, and where it is.
#[derive(Clone, Copy)]
struct Found<'a> {
    set: &'a Arc<str>,
    aggregator: &'a Name,
    copies: &'a SetCopies,
    copy: &'a SetCopy,
}

/// All copies, those of a set in a row.
fn by_set<'a>(level: &Level<'a>) -> Vec<Found<'a>> {
    let of = |(aggregator, copies): &(&'a Name, &'a SetCopies)| {
        let (aggregator, copies) = (*aggregator, *copies);
        copies.all().map(move |(set, copy)| Found { set, aggregator, copies, copy })
    };
    let mut all: Vec<Found<'a>> = level.aggregators.iter().flat_map(of).collect();
    // A stable sort takes no more time than it needs to merge what is in order already.
    all.sort_by_key(|found| found.set);
    all
}

/// Why no aggregator gets a set ready, though it has been offered for at least two looks. `None` if it need not.
fn unready<'a>(
    level: &Level<'_>,
    coverages: &[Coverage],
    fetch_interval: Option<Duration>,
    found: &[Found<'a>],
) -> Option<(Cause, &'a SetCopy)> {
    let timeout = fetch_interval.map_or(READY_WITHIN, |fetched| 2 * fetched + LOOKED_UP_WITHIN);
    let is_overdue = |found: &&Found<'_>| found.copies.age_at_last_poll(found.copy.since) >= timeout;
    // An aggregator lists all sets of the daemon, also if it has only a share of them.
    let is_in_share = |found: &&Found<'_>| {
        let share = level.group.producers.get(&found.copy.producer).and_then(|producer| producer.share.as_ref());
        share.is_none_or(|share| share.sets.contains_key(&**found.set))
    };
    let collected = found.iter().filter(|found| (level.collects)(found.aggregator, &found.copy.producer));
    let mut own = collected.filter(is_in_share);
    let Found { set, aggregator, copies, copy } = own.next().filter(is_overdue)?;
    if !coverages.iter().any(|coverage| coverage.has(&copy.producer) && coverage.may_fetch(set, &copy.schema)) {
        return Some((Cause::NotFetched { policy: (level.wanted_by)(&copy.schema)? }, copy));
    }
    let aggregator = (*aggregator).clone();
    let is_full = copies.memory.is_some_and(|memory| ALL_BUT_ONE_OF * memory.free_kb <= memory.total_kb);
    Some((if is_full { Cause::NoMemory { aggregator } } else { Cause::NotReady { aggregator } }, copy))
}
