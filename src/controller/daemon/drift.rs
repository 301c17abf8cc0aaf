//! Handles changes that another writer makes to a daemon, most likely a second maestro with another configuration.
//!
//! The two would stop and start the same plugins forever, and lose samples each time. After a few rounds,
//! [`ConflictBackoff`] therefore delays the corrections. A new assignment bypasses the backoff, because a
//! failover is more urgent.
//!
//! Another writer may also have changed state that the daemon does not report, so maestro sends that state again.
//! [`ResyncLimiter`] allows a short burst of such resyncs, and then one per minute. A resync that is not allowed yet is
//! delayed and never dropped, because nothing else would reveal the change.

use std::time::Duration;

use crate::controller::facts::finding::Finding;
use crate::desired::{BoostConfig, Change};
use crate::ldmsd::{Attribute, Command, Verb};
use crate::report::catalog::daemon_settings::ConflictingWriter;
use crate::util::{ExponentialBackoff, MonoTime};

/// The delay of each correction (a revert of another writer's change). The first few are not delayed, because they may
/// be due to an operator at work.
const CORRECTION_BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 3, initial: Duration::from_secs(60), max: Duration::from_secs(3_600) };
/// The count of corrections is reset when none has been needed for this long.
const WRITER_CONFLICT_TIMEOUT: Duration = Duration::from_secs(600);
/// How long a new assignment or configuration bypasses the backoff.
const BYPASS_DURATION: Duration = Duration::from_secs(30);
/// The number of resyncs (resends of the state that a daemon does not report) that are allowed without a pause.
const RESYNC_BURST: u32 = 3;
/// The time after which one more resync is allowed.
const RESYNC_INTERVAL: Duration = Duration::from_secs(60);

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
pub(super) struct ConflictBackoff {
    /// The daemon was last changed by another writer.
    has_foreign_change: bool,
    bypass: Bypass,
    /// How often maestro has had to revert the other writer's changes.
    corrections: u32,
    /// When the latest correction was allowed, or will be; `None` before the first.
    correction_at: Option<MonoTime>,
    /// The latest correction is being held back: nothing is stopped until `correction_at`.
    is_delaying: bool,
}

impl ConflictBackoff {
    pub(super) fn on_foreign_change(&mut self) {
        self.has_foreign_change = true;
    }

    /// Records that the daemon matches its desired state, so that no foreign change is left to revert.
    pub(super) fn on_in_sync(&mut self) {
        self.has_foreign_change = false;
    }

    /// Exempts the changes for a new assignment or configuration from the backoff.
    pub(super) fn arm_bypass(&mut self) {
        self.bypass = Bypass::Armed;
    }

    /// Returns whether there is a conflict: maestro has reverted another writer so often that it now delays its
    /// corrections.
    pub(super) fn is_active(&self) -> bool {
        self.corrections > CORRECTION_BACKOFF.free_retries
    }

    /// Returns whether the next changes are due to another writer, and not to a new configuration or plan.
    pub(super) fn is_reverting(&self, now: MonoTime) -> bool {
        self.has_foreign_change && !self.bypass.is_active(now)
    }

    /// Returns when the conflict ends unless the other writer continues it.
    pub(super) fn next_deadline(&self) -> Option<MonoTime> {
        if !self.is_active() {
            return None;
        }
        Some(self.correction_at? + WRITER_CONFLICT_TIMEOUT)
    }

    /// Ends a conflict that has timed out. Returns whether it did.
    pub(super) fn expire(&mut self, now: MonoTime) -> bool {
        let has_ended = self.next_deadline().is_some_and(|deadline| deadline <= now);
        if has_ended {
            self.corrections = 0;
        }
        has_ended
    }

    /// Counts `changes` as a correction if they are one. Returns until when those that stop something must wait, or
    /// `None` if all can be sent now.
    pub(super) fn postpone_stops(&mut self, changes: &[Change], now: MonoTime) -> Option<MonoTime> {
        if !changes.iter().any(stops_something) {
            return None;
        }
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

    pub(super) fn finding(&self) -> Option<Finding> {
        if !self.is_active() {
            return None;
        }
        Some(Finding::new(|all| ConflictingWriter { daemons: all.places }))
    }
}

/// Returns whether a change stops something other than a temporary updater. Mere additions cause no conflict.
pub(super) fn stops_something(change: &Change) -> bool {
    use Verb::{PrdcrStop, Stop, StrgpStop, Term, UpdtrStop};
    let is_boost =
        |command: &Command| command.get(Attribute::Name).is_some_and(|name| name.starts_with(BoostConfig::PREFIX));
    let is_stop = |command: &Command| matches!(command.verb, Stop | Term | PrdcrStop | UpdtrStop | StrgpStop);
    change.steps.iter().any(|step| is_stop(&step.command) && !is_boost(&step.command))
}

/// A token bucket for resyncs, each of which sends a daemon's write-only state again.
#[derive(Debug, Default)]
pub(super) struct ResyncLimiter {
    /// When the bucket holds [`RESYNC_BURST`] tokens again. It is full from the start.
    full_at: MonoTime,
    /// Another writer has changed the daemon since the last resync.
    is_requested: bool,
}

impl ResyncLimiter {
    pub(super) fn request(&mut self) {
        self.is_requested = true;
    }

    pub(super) fn cancel(&mut self) {
        self.is_requested = false;
    }

    /// Returns when the requested resync is allowed, which may be in the past.
    pub(super) fn next_deadline(&self) -> Option<MonoTime> {
        self.is_requested.then_some(self.full_at - RESYNC_BURST.saturating_sub(1) * RESYNC_INTERVAL)
    }

    /// Uses up a token if a resync is requested and allowed. Returns whether the caller must resync now.
    pub(super) fn try_start(&mut self, now: MonoTime) -> bool {
        let is_due = self.next_deadline().is_some_and(|deadline| deadline <= now);
        if is_due {
            self.is_requested = false;
            self.full_at = self.full_at.max(now) + RESYNC_INTERVAL;
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::desired::Subject;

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
            let corrects = is_wrong && backoff.postpone_stops(&restart(), at(*second)).is_none();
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
        assert!(backoff.postpone_stops(&restart(), at(60)).is_some());
        backoff.arm_bypass();
        assert_eq!(backoff.postpone_stops(&restart(), at(61)), None);
        assert_eq!(backoff.postpone_stops(&restart(), at(70)), None, "it may take several steps");
    }

    #[test]
    fn additions_cause_no_conflict() {
        let mut backoff = ConflictBackoff::default();
        let addition = [Change::visible(Subject::Plugin("meminfo".into()), vec![Command::new(Verb::Load).into()])];
        for second in 0..100 {
            backoff.on_foreign_change();
            assert_eq!(backoff.postpone_stops(&addition, at(second)), None);
        }
    }

    /// Returns the seconds at which a daemon is resynced, if another writer changes it at the seconds `changed`.
    fn resync_times(changed: impl IntoIterator<Item = u64>) -> Vec<u64> {
        let mut changed: Vec<u64> = changed.into_iter().collect();
        changed.reverse();
        let mut limiter = ResyncLimiter::default();
        (0..400)
            .filter(|second| {
                if changed.pop_if(|next| next == second).is_some() {
                    limiter.request();
                }
                limiter.try_start(at(5_000 + second))
            })
            .collect()
    }

    #[test]
    fn resyncs_beyond_the_burst_are_delayed_and_not_dropped() {
        assert_eq!(resync_times([10]), [10]);
        assert_eq!(resync_times([10, 15, 20]), [10, 15, 20]);
        assert_eq!(resync_times([10, 15, 20, 25, 30]), [10, 15, 20, 70], "together, a minute after the first");
        assert_eq!(resync_times([10, 15, 20, 25, 100]), [10, 15, 20, 70, 130]);
        assert_eq!(resync_times([10, 15, 20, 350, 351, 352]), [10, 15, 20, 350, 351, 352]);
    }

    #[test]
    fn continuous_drift_causes_one_resync_per_minute() {
        assert_eq!(resync_times(10..400), [10, 11, 12, 70, 130, 190, 250, 310, 370]);
    }
}
