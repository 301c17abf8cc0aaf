//! Decides when a failed daemon is restarted, and which failures are reported to the operator.

use std::time::Duration;

use crate::report::catalog::events::supervision::{Exit, LdmsdExited};
use crate::util::{ExponentialBackoff, Name};

const RESTART_BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_secs(1), max: Duration::from_mins(1) };
/// The number of consecutive failures at which the failure is reported as persistent.
const PERSISTENT_FAILURE_COUNT: u32 = 3;

/// The consecutive failures of a daemon since it last ran stably.
#[derive(Debug, Default)]
pub(super) struct Failures {
    pub(super) count: u32,
    /// How the process last exited.
    last: Option<Exit>,
}

impl Failures {
    /// Records a failure. Returns an event if the daemon exited differently than last time, or if the count has just
    /// reached [`PERSISTENT_FAILURE_COUNT`].
    pub(super) fn add(
        &mut self,
        daemon: &Name,
        exit: Exit,
        uptime: Option<Duration>,
        log_tail: Vec<String>,
    ) -> Option<LdmsdExited> {
        self.count += 1;
        if self.last.replace(exit.clone()).as_ref() == Some(&exit) && self.count != PERSISTENT_FAILURE_COUNT {
            return None;
        }
        Some(LdmsdExited {
            daemon: daemon.clone(),
            exit,
            uptime,
            failures: self.count,
            is_persistent: self.count >= PERSISTENT_FAILURE_COUNT,
            restart_delay: self.restart_delay(),
            log_tail,
        })
    }

    /// Returns the delay before the next start.
    pub(super) fn restart_delay(&self) -> Duration {
        RESTART_BACKOFF.delay(self.count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fail(failures: &mut Failures, status: i32) -> Option<LdmsdExited> {
        failures.add(&"agg".into(), Exit::Status(status), Some(Duration::ZERO), Vec::new())
    }

    #[test]
    fn delay_doubles_up_to_a_minute_and_repeated_failure_is_reported_twice() {
        let mut failures = Failures::default();
        let results = [(); 8].map(|()| (fail(&mut failures, 2).is_some(), failures.restart_delay().as_secs()));
        assert_eq!(results.map(|(_, delay_s)| delay_s), [1, 2, 4, 8, 16, 32, 60, 60]);
        assert_eq!(results.map(|(is_reported, _)| is_reported), [true, false, true, false, false, false, false, false]);
    }

    #[test]
    fn different_exit_status_is_reported_immediately() {
        let mut failures = Failures::default();
        fail(&mut failures, 2);
        let event = fail(&mut failures, 7).unwrap();
        assert_eq!((event.exit, event.is_persistent), (Exit::Status(7), false));
        assert_eq!(event.restart_delay, Duration::from_secs(2));
    }
}
