//! Decides how soon a daemon that has failed is started again, and what the operator is told of it.

use std::time::Duration;

use crate::facts::catalog::events::supervision::{Exit, LdmsdExited};
use crate::notation::{ExponentialBackoff, Name};

/// How soon a daemon that has failed is started again.
const RESTART_BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_secs(1), max: Duration::from_secs(60) };
/// After this many failures in a row, the operator is told that the daemon does not come up by itself.
const FAILURES_TO_TELL: u32 = 3;

/// The failures of a daemon since it was last well.
#[derive(Debug, Default)]
pub(super) struct Failures {
    pub(super) count: u32,
    /// How it ended the last time.
    last: Option<Exit>,
}

impl Failures {
    /// Records a failure. Returns an event if the daemon has failed in another way than before, or has just reached
    /// [`FAILURES_TO_TELL`].
    pub(super) fn add(
        &mut self,
        daemon: &Name,
        exit: Exit,
        uptime: Option<Duration>,
        log_tail: Vec<String>,
    ) -> Option<LdmsdExited> {
        self.count += 1;
        if self.last.replace(exit.clone()).as_ref() == Some(&exit) && self.count != FAILURES_TO_TELL {
            return None;
        }
        Some(LdmsdExited {
            daemon: daemon.clone(),
            exit,
            uptime,
            failures: self.count,
            is_persistent: self.count >= FAILURES_TO_TELL,
            restart_delay: self.pause(),
            log_tail,
        })
    }

    /// The time until the next start.
    pub(super) fn pause(&self) -> Duration {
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
    fn the_pause_doubles_up_to_a_minute_and_the_same_failure_is_told_twice() {
        let mut failures = Failures::default();
        let each = [(); 8].map(|()| (fail(&mut failures, 2).is_some(), failures.pause().as_secs()));
        assert_eq!(each.map(|(_, pause_s)| pause_s), [1, 2, 4, 8, 16, 32, 60, 60]);
        assert_eq!(each.map(|(is_told, _)| is_told), [true, false, true, false, false, false, false, false]);
    }

    #[test]
    fn another_way_to_fail_is_told_at_once() {
        let mut failures = Failures::default();
        fail(&mut failures, 2);
        let event = fail(&mut failures, 7).unwrap();
        assert_eq!((event.exit, event.is_persistent), (Exit::Status(7), false));
        assert_eq!(event.restart_delay, Duration::from_secs(2));
    }
}
