//! Detects that maestro handles reports seconds after the daemons have responded.
//!
//! Once a second, a task takes the way of a sampler's report: it waits for a thread, for room in the queue, and for the
//! event loop. No other tracker sees that delay, because the controller dates a report when it handles it.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use super::task::Task;
use crate::agent::ReportSender;
use crate::report::catalog::host::MaestroOverloaded;
use crate::report::{Condition, EventRecorder};
use crate::util::Name;

const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// Together with [`PROBE_INTERVAL`], this stays below the smallest clock skew that maestro reports.
const MAX_DELAY: Duration = Duration::from_secs(3);
/// The time without a long delay in which maestro replaces its outdated observations.
const RECOVERY_TIME: Duration = Duration::from_secs(10);

pub(super) struct OverloadDetector {
    reports: Arc<ReportSender>,
    recorder: EventRecorder,
    host: Name,
    probe: Task<()>,
    probe_due: Instant,
    /// When the probe was last overdue; `None` unless maestro counts as overloaded.
    late_at: Option<Instant>,
}

impl OverloadDetector {
    pub(super) fn new(reports: Arc<ReportSender>, recorder: EventRecorder, host: Name) -> OverloadDetector {
        let (probe, probe_due) = (Task::default(), Instant::now());
        let mut detector = OverloadDetector { reports, recorder, host, probe, probe_due, late_at: None };
        detector.start_probe();
        detector
    }

    /// Resolves when the probe has arrived. Cancel safe.
    pub(super) async fn probe_arrived(&mut self) {
        self.probe.result().await;
    }

    /// Updates the condition, and returns whether maestro is overloaded if that has changed. Call this before handling
    /// any report, and after [`Self::probe_arrived`].
    pub(super) fn poll(&mut self, now: Instant) -> Option<bool> {
        let was_overloaded = self.late_at.is_some();
        if now >= self.probe_due + MAX_DELAY {
            self.late_at = Some(now);
        }
        self.late_at.take_if(|late_at| now >= *late_at + RECOVERY_TIME);
        if !self.probe.is_running() {
            self.start_probe();
        }
        let is_overloaded = self.late_at.is_some();
        if is_overloaded == was_overloaded {
            return None;
        }
        if is_overloaded {
            self.recorder.raise(self.condition());
        } else {
            self.recorder.clear(self.condition().id());
        }
        Some(is_overloaded)
    }

    fn condition(&self) -> Condition {
        MaestroOverloaded { host: self.host.clone() }.into()
    }

    fn start_probe(&mut self) {
        let (due, reports) = (Instant::now() + PROBE_INTERVAL, Arc::clone(&self.reports));
        self.probe_due = due;
        self.probe = Task::start(async move {
            sleep_until(due).await;
            reports.wait_like_a_sampler().await;
        });
    }
}

/// The recorder outlives the event loop, which starts again when etcd replaces the local copy of the configuration.
impl Drop for OverloadDetector {
    fn drop(&mut self) {
        self.recorder.withdraw(self.condition().id());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::agent::report_queue;

    #[tokio::test]
    async fn overload_is_reported_until_probes_have_been_on_time_for_a_while() {
        let recorder = EventRecorder::default();
        let mut detector = OverloadDetector::new(report_queue().0, recorder.clone(), "adm-1".into());
        let begin = detector.probe_due;
        let mut poll = |due_s: u64, now_s: u64| {
            detector.probe_due = begin + Duration::from_secs(due_s);
            (detector.poll(begin + Duration::from_secs(now_s)), recorder.conditions().len())
        };
        assert_eq!(poll(0, 2), (None, 0));
        assert_eq!(poll(0, 3), (Some(true), 1));
        assert_eq!(poll(0, 8), (None, 1));
        assert_eq!(poll(17, 17), (None, 1));
        assert_eq!(poll(18, 18), (Some(false), 0));

        assert_eq!(poll(18, 30), (Some(true), 1));
        drop(detector);
        assert_eq!(recorder.conditions(), []);
    }
}
