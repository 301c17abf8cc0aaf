//! Decides how soon an agent connects again to a daemon that it could not reach or has lost.

use std::time::Duration;

use super::Sections;

const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE_AGGREGATOR: Duration = Duration::from_secs(1);
const LONGEST_PAUSE_SAMPLER: Duration = Duration::from_secs(5);
/// From this pause on, the pauses grow slowly: a sampler that was away for some minutes is noticed within a second or two.
/// An [`ExponentialBackoff`](crate::notation::ExponentialBackoff), which always doubles, would soon wait for the longest pause.
const GROWS_SLOWLY_FROM: Duration = Duration::from_secs(1);
const SLOW_GROWTH: f64 = 1.02;

/// The pauses between attempts to connect, each longer than the one before, up to a limit. They begin anew once the daemon
/// is up.
#[derive(Debug, Clone, Copy)]
pub struct Backoff {
    next: Duration,
}

impl Default for Backoff {
    fn default() -> Backoff {
        Backoff { next: FIRST_PAUSE }
    }
}

impl Backoff {
    /// The pause before the next attempt. `jitter` is a random factor around 1, so that thousands of agents do not all
    /// connect at the same moment.
    pub fn pause(&mut self, sections: Sections, jitter: f64) -> Duration {
        let longest = if sections.aggregates { LONGEST_PAUSE_AGGREGATOR } else { LONGEST_PAUSE_SAMPLER };
        let pause = self.next.min(longest);
        self.next = if pause < GROWS_SLOWLY_FROM { pause * 2 } else { pause.mul_f64(SLOW_GROWTH) };
        pause.mul_f64(jitter)
    }
}
