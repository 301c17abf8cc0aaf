//! Computes how long an agent waits before it reconnects to a daemon that is down.

use std::time::Duration;

use super::{Report, Sections};
use crate::util::ExponentialBackoff;

const INITIAL_DELAY: Duration = Duration::from_millis(100);
const MAX_AGGREGATOR_DELAY: Duration = Duration::from_secs(1);
const MAX_SAMPLER_DELAY: Duration = Duration::from_secs(5);
/// The delay doubles until it reaches this value and then grows slowly, so that a sampler that was down for a few
/// minutes is still noticed within a second or two. An [`ExponentialBackoff`]
/// would reach the maximum too soon.
const SLOW_GROWTH_THRESHOLD: Duration = Duration::from_secs(1);
const SLOW_GROWTH_FACTOR: f64 = 1.02;
/// Each attempt costs an unreadable daemon a query of everything.
const UNREADABLE_BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 1, initial: Duration::from_secs(1), max: Duration::from_secs(15) };

/// The growing delay between attempts to connect.
#[derive(Debug, Clone, Copy)]
pub struct ReconnectBackoff {
    next: Duration,
    /// The number of consecutive connections that have ended with [`Report::Unreadable`].
    unreadable: u32,
}

impl Default for ReconnectBackoff {
    fn default() -> ReconnectBackoff {
        ReconnectBackoff { next: INITIAL_DELAY, unreadable: 0 }
    }
}

impl ReconnectBackoff {
    pub fn on_report(&mut self, report: &Report) {
        match report {
            Report::Up { .. } => *self = ReconnectBackoff::default(),
            Report::Unreadable { .. } => self.unreadable = self.unreadable.saturating_add(1),
            Report::Down { .. } => self.unreadable = 0,
            _ => {}
        }
    }

    /// Returns the delay before the next attempt. `jitter` is a random factor around 1, so that thousands of agents do
    /// not all connect at the same moment.
    pub fn next_delay(&mut self, sections: Sections, jitter: f64) -> Duration {
        let max_delay = if sections.aggregates { MAX_AGGREGATOR_DELAY } else { MAX_SAMPLER_DELAY };
        let delay = self.next.min(max_delay);
        self.next = if delay < SLOW_GROWTH_THRESHOLD { delay * 2 } else { delay.mul_f64(SLOW_GROWTH_FACTOR) };
        delay.max(UNREADABLE_BACKOFF.delay(self.unreadable)).mul_f64(jitter)
    }
}
