//! Tracks the running producers and their timers, so that a daemon with thousands of mostly stopped producers does not
//! have to scan them all.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};

/// The producers that are not STOPPED.
#[derive(Debug, Default)]
pub(super) struct ActiveProducers {
    names: BTreeSet<String>,
    /// The timers with their producers, earliest first. Timers are never canceled, so the caller must check whether an
    /// expired timer still applies.
    timers: BinaryHeap<Reverse<(u64, String)>>,
}

impl ActiveProducers {
    /// Records that a producer was started, with its first timer at `due_us`.
    pub(super) fn start(&mut self, producer: &str, due_us: Option<u64>) {
        self.names.insert(producer.to_owned());
        self.wake(producer, due_us);
    }

    pub(super) fn stop(&mut self, producer: &str) {
        self.names.remove(producer);
    }

    /// Adds a timer for a running producer.
    pub(super) fn wake(&mut self, producer: &str, due_us: Option<u64>) {
        self.timers.extend(due_us.map(|due_us| Reverse((due_us, producer.to_owned()))));
    }

    /// Returns the time of the earliest timer.
    pub(super) fn next_us(&self) -> Option<u64> {
        self.timers.peek().map(|Reverse((due_us, _))| *due_us)
    }

    /// Removes the earliest expired timer and returns its producer, which may have nothing left to do.
    pub(super) fn take_due(&mut self, now_us: u64) -> Option<String> {
        self.next_us().filter(|due_us| *due_us <= now_us)?;
        self.timers.pop().map(|Reverse((_, name))| name)
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &String> {
        self.names.iter()
    }
}
