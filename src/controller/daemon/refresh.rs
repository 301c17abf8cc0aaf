//! Schedules one-off queries for a daemon's metric sets, its producers and its command counter.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::agent::Scope;
use crate::util::time::earlier;
use crate::util::{MonoTime, Name};

/// The shortest time between two requested polls of a sampler's metric sets.
const MIN_SET_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The pending one-off queries of a daemon.
#[derive(Debug, Default)]
pub(super) struct RefreshRequests {
    set_poll_at: Option<MonoTime>,
    last_set_poll_at: Option<MonoTime>,
    producer_poll_at: Option<MonoTime>,
    /// The producers to poll at once.
    producers: BTreeSet<Name>,
    counter_read_at: Option<MonoTime>,
    /// ldmsd fills the updaters and storage policies in without a command, so no counter shows that.
    selection_poll_at: Option<MonoTime>,
}

impl RefreshRequests {
    /// Requests a poll of the plugins and their metric sets, as soon as [`MIN_SET_POLL_INTERVAL`] allows.
    pub(super) fn request_set_poll(&mut self, now: MonoTime) {
        let earliest = self.last_set_poll_at.map_or(now, |last| last + MIN_SET_POLL_INTERVAL);
        self.set_poll_at.get_or_insert(earliest.max(now));
    }

    pub(super) fn request_producer_poll(&mut self, now: MonoTime) {
        self.producer_poll_at = Some(now);
    }

    /// Requests a poll of the producers of the updaters, and of the metrics of the storage policies.
    pub(super) fn request_selection_poll(&mut self, deadline: MonoTime) {
        self.selection_poll_at = earlier(self.selection_poll_at, Some(deadline));
    }

    pub(super) fn request_poll_of(&mut self, producer: Name) {
        self.producers.insert(producer);
    }

    pub(super) fn is_producer_poll_pending(&self) -> bool {
        self.producer_poll_at.is_some()
    }

    pub(super) fn request_counter_read(&mut self, time: MonoTime) {
        self.counter_read_at = Some(time);
    }

    pub(super) fn is_counter_read_pending(&self) -> bool {
        self.counter_read_at.is_some()
    }

    /// Removes one request that is due, and returns its scope.
    pub(super) fn take_due(&mut self, now: MonoTime) -> Option<Scope> {
        if !self.producers.is_empty() {
            Some(Scope { producers: std::mem::take(&mut self.producers).into_iter().collect(), ..Scope::default() })
        } else if self.set_poll_at.is_some_and(|deadline| deadline <= now) {
            self.set_poll_at = None;
            self.last_set_poll_at = Some(now);
            Some(Scope { plugins: true, ..Scope::default() })
        } else if self.selection_poll_at.take_if(|deadline| *deadline <= now).is_some() {
            Some(Scope { updaters: true, policies: true, ..Scope::default() })
        } else if self.producer_poll_at.take().is_some() {
            Some(Scope { all_producers: true, ..Scope::default() })
        } else if self.counter_read_at.is_some_and(|deadline| deadline <= now) {
            self.counter_read_at = None;
            // Even a query with an empty scope reads the counter.
            Some(Scope::default())
        } else {
            None
        }
    }

    pub(super) fn next_deadline(&self) -> Option<MonoTime> {
        [self.set_poll_at, self.producer_poll_at, self.counter_read_at, self.selection_poll_at]
            .into_iter()
            .flatten()
            .min()
    }
}
