//! Decides what to query while a policy waits for a set, and reads the lists that no sampler reports.
//!
//! ldmsd first fetches a set a second after its lookup. A policy that is bound within that second loses no row.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use crate::agent::Scope;
use crate::controller::daemon::polling::{COOLDOWN_PER_ENTRY, UNREADY_POLL_INTERVAL, scope_of_producers};
use crate::controller::facts::metric_lists::Shape;
use crate::controller::facts::view::offered_sets;
use crate::desired::boosts_in;
use crate::ldmsd::Observation;
use crate::ldmsd::status::SetInfo;
use crate::util::time::times;
use crate::util::{MonoTime, Name};

const MIN_POLL_INTERVAL: Duration = Duration::from_millis(25);
/// The polls slow down to this fraction of the time since the last change.
const SLOWDOWN_DIVISOR: u32 = 10;
/// A node can return with another list between two reports, so the directory is read again: this often for each set.
const LISTING_INTERVAL_PER_SET: Duration = Duration::from_millis(2);
const MIN_LISTING_INTERVAL: Duration = Duration::from_secs(5);
/// A directory is read this many times as often while it lacks a set.
const URGENT_SPEEDUP: u32 = 20;
/// An entry has about 500 bytes, and a response of more than 64 MiB ends the connection.
const MAX_SETS_FOR_LISTING: usize = 60_000;
/// Longer than the gate takes to forget a failed attempt, so that a lasting doubt builds up no backoff.
const DOUBT_DURATION: Duration = Duration::from_secs(12);

/// A set on a storing aggregator whose sampler has no current report.
#[derive(Debug)]
pub(crate) struct UnreportedSet {
    pub(crate) set: Arc<str>,
    pub(crate) schema: Arc<str>,
    /// It has got a new sample since the previous poll.
    pub(crate) is_advancing: bool,
}

/// What the last reconciliation is waiting for.
#[derive(Debug, Default)]
pub(super) struct Awaited {
    pub(super) producers: BTreeSet<Name>,
    /// The sets whose next sample opens a container.
    pub(super) samples: Vec<String>,
    /// A policy has yet to report the metrics of its first set.
    pub(super) policies: bool,
    /// Only the aggregator's directory shows the lists of some ready sets.
    pub(super) listing: bool,
    /// The last directory lacks some of these.
    pub(super) has_unlisted: bool,
    /// Temporary updaters wait for the polls, which therefore do not slow down.
    pub(super) is_urgent: bool,
}

#[derive(Debug, Default)]
pub(super) struct Queries {
    pub(super) awaited: Awaited,
    /// The shapes in the aggregator's directory, by set name.
    listed: HashMap<String, Option<Shape>>,
    listed_at: Option<MonoTime>,
    /// The sets that get samples although their sampler has no report, each with its schema.
    unreported: HashMap<Arc<str>, Arc<str>>,
    /// Their shapes when they were last listed, by schema. Unlike `listed`, they outlast a restart of the aggregator.
    unreported_shapes: BTreeMap<Arc<str>, BTreeSet<Shape>>,
    /// Until when only the directory counts for each set whose report a policy has contradicted.
    doubted: BTreeMap<String, MonoTime>,
    /// The offered and the ready sets of the awaited producers, and the running temporary updaters.
    progress: (Vec<(usize, usize)>, Vec<Name>),
    progressed_at: MonoTime,
    polled_at: MonoTime,
}

impl Queries {
    /// Returns `None` for a set that the last directory did not cover.
    pub(super) fn listed(&self, set: &str) -> Option<Option<Shape>> {
        self.listed.get(set).copied()
    }

    pub(super) fn record_directory(&mut self, directory: Vec<SetInfo>, observed: &Observation) {
        let ready = observed.producers.values().flat_map(|producer| producer.ready_sets());
        let entries = directory.into_iter().map(|set| (Shape::of_entry(&set), set.name));
        self.listed = ready.map(|set| (set.to_owned(), None)).chain(entries.map(|(shape, set)| (set, shape))).collect();
        self.remember_unreported_shapes();
    }

    /// Takes the sets without a report from a survey. The last copy of a node that is off does not count.
    pub(super) fn set_unreported(&mut self, sets: Vec<UnreportedSet>) {
        let live = sets.into_iter().filter(|own| own.is_advancing || self.unreported.contains_key(&own.set));
        self.unreported = live.map(|own| (own.set, own.schema)).collect();
        self.unreported_shapes.clear();
        self.remember_unreported_shapes();
    }

    fn remember_unreported_shapes(&mut self) {
        for (set, schema) in &self.unreported {
            if let Some(Some(shape)) = self.listed.get(&**set) {
                self.unreported_shapes.entry(Arc::clone(schema)).or_default().insert(*shape);
            }
        }
    }

    pub(super) fn unreported_shapes(&self, schema: &str) -> impl Iterator<Item = Shape> {
        self.unreported_shapes.get(schema).into_iter().flatten().copied()
    }

    /// Returns the state for the next process of the aggregator.
    pub(super) fn after_restart(self) -> Queries {
        Queries { unreported: self.unreported, unreported_shapes: self.unreported_shapes, ..Queries::default() }
    }

    pub(super) fn doubt(&mut self, set: &str, now: MonoTime) {
        self.listed.remove(set);
        self.doubted.insert(set.to_owned(), now + DOUBT_DURATION);
    }

    pub(super) fn is_doubted(&self, set: &str) -> bool {
        self.doubted.contains_key(set)
    }

    /// Begins a reconciliation.
    pub(super) fn reset(&mut self, now: MonoTime) {
        self.doubted.retain(|_, until| now < *until);
        self.awaited =
            Awaited { listing: !self.unreported.is_empty() || !self.doubted.is_empty(), ..Awaited::default() };
    }

    /// Returns the query that is due, if any, and when to ask again. A query that `follows_changes` is always due.
    pub(super) fn take_due(
        &mut self,
        observed: &Observation,
        follows_changes: bool,
        now: MonoTime,
    ) -> (Option<Scope>, Option<MonoTime>) {
        let Awaited { producers, policies, samples, .. } = &self.awaited;
        let listing_at = self.next_listing_at(observed, now);
        if producers.is_empty() && samples.is_empty() && !policies && listing_at.is_none_or(|time| now < time) {
            return (None, listing_at);
        }
        let found = producers.iter().filter_map(|name| observed.producers.get(name));
        let counts: Vec<_> = found.map(|producer| (producer.sets.len(), producer.ready_sets().count())).collect();
        let cooldown = times(COOLDOWN_PER_ENTRY, counts.iter().map(|(offered, _)| 1 + offered).sum());
        let running = boosts_in(observed).filter(|boost| boost.running).map(|boost| boost.name.clone());
        let progress = (counts, running.collect());
        if self.progress != progress || self.awaited.is_urgent {
            (self.progress, self.progressed_at) = (progress, now);
        }
        let interval = ((now - self.progressed_at) / SLOWDOWN_DIVISOR).clamp(MIN_POLL_INTERVAL, UNREADY_POLL_INTERVAL);
        let pause = interval.max(cooldown);
        let copies = listing_at.is_some_and(|time| time <= now);
        if !follows_changes && !copies && now < self.polled_at + pause {
            return (None, listing_at.into_iter().chain([self.polled_at + pause]).min());
        }
        self.polled_at = now;
        if copies {
            self.listed_at = Some(now);
        }
        let of_producers = scope_of_producers(producers.clone(), observed);
        (Some(Scope { policies: true, copies, samples: samples.clone(), ..of_producers }), Some(now + pause))
    }

    fn next_listing_at(&self, observed: &Observation, now: MonoTime) -> Option<MonoTime> {
        let sets = self.awaited.listing.then(|| offered_sets(observed)).filter(|sets| *sets <= MAX_SETS_FOR_LISTING)?;
        let interval = times(LISTING_INTERVAL_PER_SET, sets).max(MIN_LISTING_INTERVAL);
        let interval = if self.awaited.has_unlisted { interval / URGENT_SPEEDUP } else { interval };
        Some(self.listed_at.map_or(now, |time| time + interval))
    }
}
