//! Computes the delay before a retry.

use std::time::Duration;

/// Exponential backoff. The caller counts consecutive failures, and decides when to reset the count.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ExponentialBackoff {
    /// The number of consecutive failures that are retried without delay.
    pub free_retries: u32,
    pub initial: Duration,
    pub max: Duration,
}

impl ExponentialBackoff {
    /// Returns the delay after a number of consecutive failures. The delay doubles with each failure, up to `max`.
    pub(crate) fn delay(self, failures: u32) -> Duration {
        match failures.saturating_sub(self.free_retries) {
            0 => Duration::ZERO,
            nth => self.initial.saturating_mul(2_u32.saturating_pow(nth - 1)).min(self.max),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delay_doubles_up_to_the_maximum_after_the_free_retries() {
        let backoff =
            ExponentialBackoff { free_retries: 2, initial: Duration::from_secs(100), max: Duration::from_secs(500) };
        assert_eq!(
            [0, 1, 2, 3, 4, 5, 6, 7, u32::MAX].map(|failures| backoff.delay(failures).as_secs()),
            [0, 0, 0, 100, 200, 400, 500, 500, 500]
        );
    }
}
