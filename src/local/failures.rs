//! Decides how soon a daemon that has failed is started again, and what the operator is told of it.

use std::time::Duration;

use crate::facts::ClusterEvent;
use crate::notation::{ExponentialBackoff, Name};

/// How soon a daemon that has failed is started again.
const RESTART_BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_secs(1), max: Duration::from_secs(60) };
/// A process that ends sooner than this is said to end "at once".
const AT_ONCE: Duration = Duration::from_millis(100);
/// After this many failures in a row, the operator is told that the daemon does not come up by itself.
const FAILURES_TO_TELL: u32 = 3;

/// The failures of a daemon since it was last well.
#[derive(Debug, Default)]
pub(super) struct Failures {
    pub(super) count: u32,
    /// How it ended the last time.
    last: String,
}

impl Failures {
    /// Takes note of how a process has ended, such as `exited with status 2`, and for how long it `ran` if there was one.
    /// Returns what the operator has to be told: another way to fail, and that the daemon needs help.
    pub(super) fn add(
        &mut self,
        daemon: &Name,
        ending: String,
        ran: Option<Duration>,
        quoted: Vec<String>,
    ) -> Option<ClusterEvent> {
        self.count += 1;
        if std::mem::replace(&mut self.last, ending.clone()) == ending && self.count != FAILURES_TO_TELL {
            return None;
        }
        let ran = match ran {
            Some(time) if time < AT_ONCE => " at once".to_owned(),
            Some(time) => format!(" after {}", rounded(time)),
            None => String::new(),
        };
        let doing = match self.count {
            count @ FAILURES_TO_TELL.. => {
                format!(", {count} failures in a row: it needs help; it is tried again, at longer and longer intervals")
            }
            _ => format!("; it is started again in {}", rounded(self.pause())),
        };
        let quotes = if quoted.is_empty() { "" } else { "; its log ends:" };
        Some(ClusterEvent { quoted, ..ClusterEvent::warning(format!("{daemon} {ending}{ran}{doing}{quotes}")) })
    }

    /// The time until the next start.
    pub(super) fn pause(&self) -> Duration {
        RESTART_BACKOFF.delay(self.count)
    }
}

/// A time as precise as matters: in tenths of a second below 10 s, in seconds below 2 minutes, otherwise in minutes.
fn rounded(time: Duration) -> String {
    match time.as_secs() {
        0..10 => format!("{:.1} s", time.as_secs_f64()).replace(".0 s", " s"),
        10..120 => format!("{} s", time.as_secs()),
        seconds => humantime::format_duration(Duration::from_secs(seconds - seconds % 60)).to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fail(failures: &mut Failures, status: i32) -> Option<String> {
        let ending = format!("exited with status {status}");
        failures.add(&"agg".into(), ending, Some(Duration::ZERO), Vec::new()).map(|fact| fact.what)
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
        assert_eq!(fail(&mut failures, 7).unwrap(), "agg exited with status 7 at once; it is started again in 2 s");
    }
}
