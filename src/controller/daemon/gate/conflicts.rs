//! Handles changes that another writer makes to a daemon, most likely a second maestro with another configuration.
//!
//! The two would stop and start the same plugins forever, and lose samples each time. After a few rounds,
//! [`ConflictBackoff`] therefore delays the corrections. A new assignment bypasses the backoff, because a
//! failover is more urgent.

use std::time::Duration;

use super::wait::{Reason, Span, Wait};
use crate::controller::facts::finding::Finding;
use crate::desired::Change;
use crate::report::catalog::daemon_settings::ConflictingWriter;
use crate::util::{ExponentialBackoff, MonoTime};

/// The delay of each correction (a revert of another writer's change). The first few are not delayed, because they may
/// be due to an operator at work.
const CORRECTION_BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 3, initial: Duration::from_mins(1), max: Duration::from_hours(1) };
/// The count of corrections is reset when none has been needed for this long.
const WRITER_CONFLICT_TIMEOUT: Duration = Duration::from_mins(10);
/// How long a new assignment or configuration bypasses the backoff.
const BYPASS_DURATION: Duration = Duration::from_secs(30);

/// A new assignment or configuration bypasses the conflict backoff, so that a failover is not delayed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Bypass {
    #[default]
    Off,
    /// The bypass starts with the next change that stops something.
    Armed,
    Until(MonoTime),
}

impl Bypass {
    fn is_active(self, now: MonoTime) -> bool {
        match self {
            Bypass::Off => false,
            Bypass::Armed => true,
            Bypass::Until(end) => now < end,
        }
    }
}

/// Delays the corrections of a daemon on which another writer keeps reverting maestro's changes.
#[derive(Debug, Default)]
pub(crate) struct ConflictBackoff {
    /// The daemon was last changed by another writer.
    has_foreign_change: bool,
    bypass: Bypass,
    /// How often maestro has had to revert the other writer's changes.
    corrections: u32,
    /// When the latest correction was allowed, or will be; `None` before the first.
    correction_at: Option<MonoTime>,
    /// The latest correction is being held back: nothing is stopped until `correction_at`.
    is_delaying: bool,
    /// The latest changes are due to another writer, and not to a new configuration or plan.
    is_reverting: bool,
}

impl ConflictBackoff {
    pub(crate) fn on_foreign_change(&mut self) {
        self.has_foreign_change = true;
    }

    /// Records that the daemon matches its desired state, so that no foreign change is left to revert.
    pub(crate) fn on_in_sync(&mut self) {
        self.has_foreign_change = false;
    }

    /// Exempts the changes for a new assignment or configuration from the backoff.
    pub(crate) fn arm_bypass(&mut self) {
        self.bypass = Bypass::Armed;
    }

    /// Returns whether there is a conflict: maestro has reverted another writer so often that it now delays its
    /// corrections.
    pub(crate) fn is_active(&self) -> bool {
        self.corrections > CORRECTION_BACKOFF.free_retries
    }

    /// Returns whether the latest changes revert those of another writer.
    pub(crate) fn is_reverting(&self) -> bool {
        self.is_reverting
    }

    /// Returns when the conflict ends unless the other writer continues it.
    pub(crate) fn next_deadline(&self) -> Option<MonoTime> {
        if !self.is_active() {
            return None;
        }
        Some(self.correction_at? + WRITER_CONFLICT_TIMEOUT)
    }

    /// Ends a conflict that has timed out. Returns whether it did.
    pub(crate) fn expire(&mut self, now: MonoTime) -> bool {
        let has_ended = self.next_deadline().is_some_and(|deadline| deadline <= now);
        if has_ended {
            self.corrections = 0;
        }
        has_ended
    }

    /// Counts `changes` as a correction if they are one. Returns the wait of those that stop something.
    pub(super) fn wait_of_stops<'c>(
        &mut self,
        mut changes: impl Iterator<Item = &'c Change>,
        was_in_sync: bool,
        now: MonoTime,
    ) -> Option<Wait> {
        self.is_reverting = was_in_sync && self.has_foreign_change && !self.bypass.is_active(now);
        if !changes.any(Change::stops_something) {
            return None;
        }
        Some(Wait::new(Reason::WriterConflict, Span::Long, self.postpone_stops(now)?))
    }

    /// Returns until when a change that stops something must wait.
    fn postpone_stops(&mut self, now: MonoTime) -> Option<MonoTime> {
        if self.bypass == Bypass::Armed {
            self.bypass = Bypass::Until(now + BYPASS_DURATION);
        }
        let is_bypassed = self.bypass.is_active(now);
        if self.is_delaying && !is_bypassed && self.correction_at.is_some_and(|allowed_at| now < allowed_at) {
            return self.correction_at;
        }
        // A delayed correction was counted when its delay began.
        let is_counted = std::mem::take(&mut self.is_delaying);
        let is_correction = std::mem::take(&mut self.has_foreign_change);
        if !is_correction || is_bypassed || is_counted {
            return None;
        }
        if self.correction_at.is_some_and(|previous| now > previous + WRITER_CONFLICT_TIMEOUT) {
            self.corrections = 0;
        }
        self.corrections += 1;
        self.correction_at = Some(now + CORRECTION_BACKOFF.delay(self.corrections));
        self.is_delaying = self.is_active();
        if self.is_delaying { self.correction_at } else { None }
    }

    pub(crate) fn finding(&self) -> Option<Finding> {
        if !self.is_active() {
            return None;
        }
        Some(Finding::new(|all| ConflictingWriter { daemons: all.places }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::desired::Subject;
    use crate::ldmsd::{Command, Verb};

    fn at(second: u64) -> MonoTime {
        MonoTime::from_micros(second * 1_000_000)
    }

    fn restart() -> Vec<Change> {
        let steps = [Verb::Stop, Verb::Start].map(|verb| Command::new(verb).into()).to_vec();
        vec![Change::visible(Subject::Plugin("meminfo".into()), steps)]
    }

    /// Returns the seconds at which a daemon is corrected, if another writer reverts each correction
    /// within ten seconds.
    fn correction_times(backoff: &mut ConflictBackoff, seconds: std::ops::Range<u64>) -> Vec<u64> {
        let mut is_wrong = true;
        let is_corrected = |second: &u64| {
            if second.is_multiple_of(10) && !is_wrong {
                is_wrong = true;
                backoff.on_foreign_change();
            }
            let corrects = is_wrong && backoff.wait_of_stops(restart().iter(), true, at(*second)).is_none();
            is_wrong &= !corrects;
            corrects
        };
        seconds.filter(is_corrected).collect()
    }

    #[test]
    fn repeated_corrections_back_off() {
        let mut backoff = ConflictBackoff::default();
        assert_eq!(correction_times(&mut backoff, 1..900), [1, 10, 20, 30, 100, 230, 480]);
        assert!(backoff.is_active());
        // The last delay ends 480 s after it began.
        let ends = (900..3_000).filter(|second| backoff.expire(at(*second)));
        assert_eq!(ends.count(), 1);
        assert!(!backoff.is_active());
    }

    #[test]
    fn new_assignment_bypasses_the_backoff() {
        let mut backoff = ConflictBackoff::default();
        correction_times(&mut backoff, 1..50);
        backoff.on_foreign_change();
        assert!(backoff.wait_of_stops(restart().iter(), true, at(60)).is_some());
        backoff.arm_bypass();
        assert_eq!(backoff.wait_of_stops(restart().iter(), true, at(61)), None);
        assert_eq!(backoff.wait_of_stops(restart().iter(), true, at(70)), None, "it may take several steps");
    }

    #[test]
    fn additions_cause_no_conflict() {
        let mut backoff = ConflictBackoff::default();
        let addition = [Change::visible(Subject::Plugin("meminfo".into()), vec![Command::new(Verb::Load).into()])];
        for second in 0..100 {
            backoff.on_foreign_change();
            assert_eq!(backoff.wait_of_stops(addition.iter(), true, at(second)), None);
        }
    }
}
