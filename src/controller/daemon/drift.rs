//! Deals with somebody else who changes a daemon, most likely another maestro with another configuration.
//!
//! Each of the two would stop and start the same plugins for ever, and lose samples each time. So after a few rounds
//! maestro corrects the daemon less and less often. What a new assignment needs is always sent at once: a takeover is
//! more urgent than peace.
//!
//! After a change by somebody else, maestro doubts what the daemon does not show, and sends it again. A few doubts are
//! allowed at once, and after that one a minute. A doubt that is not allowed yet is made up for later, because nothing
//! else would reveal what was undone.

use std::time::Duration;

use crate::controller::finding::{Finding, FindingKind, Loss};
use crate::desired::{BoostConfig, Change};
use crate::ldmsd::{Attribute, Command, Verb};
use crate::notation::ExponentialBackoff;
use crate::notation::time::{MonoTime, Now};

/// A few rounds are an operator at work. After each further one, there is a truce.
const TRUCES: ExponentialBackoff =
    ExponentialBackoff { free_retries: 3, initial: Duration::from_secs(60), max: Duration::from_secs(3_600) };
/// A round counts together with those before if it follows so soon after them, or after the last truce.
const REMEMBERED: Duration = Duration::from_secs(600);
/// So long after a new assignment, everything is sent.
const ASSIGNED: Duration = Duration::from_secs(30);

/// A new assignment or configuration bypasses the conflict backoff, so that a failover is not delayed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Bypass {
    #[default]
    Off,
    /// Starts with the next change that stops something.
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

/// The fight about one daemon, if there is one.
#[derive(Debug, Default)]
pub(super) struct Contest {
    /// Whether the last change of the daemon was another's, not maestro's.
    pub(super) has_foreign_change: bool,
    pub(super) bypass: Bypass,
    /// How often maestro has had to undo what somebody else did.
    rounds: u32,
    /// When it last had to, or when the last truce ended or will end.
    last_at: MonoTime,
    /// Nothing of the daemon is stopped until the end of the truce.
    is_truce: bool,
}

impl Contest {
    pub(super) fn is_on(&self) -> bool {
        self.rounds > TRUCES.free_retries
    }

    /// Whether what is to be sent undoes what somebody else did, and not for another configuration or plan.
    pub(super) fn is_undoing(&self, now: Now) -> bool {
        self.has_foreign_change && !self.bypass.is_active(now.mono)
    }

    /// When the fight is over if nobody goes on with it.
    pub(super) fn ends_at(&self) -> Option<MonoTime> {
        self.is_on().then_some(self.last_at + REMEMBERED)
    }

    /// Whether the fight has just ended.
    pub(super) fn take_end(&mut self, now: Now) -> bool {
        let is_over = self.ends_at().is_some_and(|ends_at| ends_at <= now.mono);
        if is_over {
            self.rounds = 0;
        }
        is_over
    }

    /// Until when those of the changes have to wait that stop something; `None` if all are to be sent now.
    pub(super) fn waits_until(&mut self, changes: &[Change], now: Now) -> Option<MonoTime> {
        if !changes.iter().any(stops_something) {
            return None;
        }
        if self.bypass == Bypass::Armed {
            self.bypass = Bypass::Until(now.mono + ASSIGNED);
        }
        let is_urgent = self.bypass.is_active(now.mono);
        if self.is_truce && now.mono < self.last_at && !is_urgent {
            return Some(self.last_at);
        }
        let is_truce_over = std::mem::take(&mut self.is_truce);
        let undoes = std::mem::take(&mut self.has_foreign_change);
        if !undoes || is_urgent || is_truce_over {
            return None;
        }
        if now.mono > self.last_at + REMEMBERED {
            self.rounds = 0;
        }
        self.rounds += 1;
        self.last_at = now.mono + TRUCES.delay(self.rounds);
        self.is_truce = self.is_on();
        self.is_truce.then_some(self.last_at)
    }
}

/// The finding that somebody else undoes what maestro does to a daemon.
pub(super) fn finding() -> Finding {
    let cure = "probably another maestro with another configuration. End one of the two. Until then, maestro corrects \
                such a daemon less and less often";
    Finding { loss: Loss::Samples, ..Finding::new(FindingKind::ConflictingWriter, cure) }
}

/// Whether a change stops something that runs, other than a temporary updater. Mere additions are no fight.
pub(super) fn stops_something(change: &Change) -> bool {
    use Verb::{PrdcrStop, Stop, StrgpStop, Term, UpdtrStop};
    let is_temporary =
        |command: &Command| command.get(Attribute::Name).is_some_and(|name| name.starts_with(BoostConfig::PREFIX));
    let stops = |command: &Command| matches!(command.verb, Stop | Term | PrdcrStop | UpdtrStop | StrgpStop);
    change.steps.iter().any(|step| stops(&step.command) && !is_temporary(&step.command))
}

/// So many doubts are allowed without a pause.
const AT_ONCE: u32 = 3;
/// One more doubt is allowed after this time.
const AGAIN: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(super) struct Doubts {
    /// When all `AT_ONCE` doubts are allowed again.
    all_allowed_at: MonoTime,
    /// A change by somebody else has not been followed by a doubt yet.
    pub(super) waiting: bool,
}

impl Doubts {
    /// When the next doubt is due; may be in the past. `None` if nobody else has changed the daemon since the last
    /// doubt.
    pub(super) fn due_at(&self) -> Option<MonoTime> {
        self.waiting.then_some(self.all_allowed_at - AT_ONCE.saturating_sub(1) * AGAIN)
    }

    /// Whether a doubt is due. If so, it is counted.
    pub(super) fn take_due(&mut self, now: Now) -> bool {
        let is_due = self.due_at().is_some_and(|due_at| due_at <= now.mono);
        if is_due {
            self.waiting = false;
            self.all_allowed_at = self.all_allowed_at.max(now.mono) + AGAIN;
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::desired::Subject;

    fn at(second: u64) -> Now {
        Now::from_micros(second * 1_000_000, 0)
    }

    fn restart() -> Vec<Change> {
        let steps = [Verb::Stop, Verb::Start].map(|verb| Command::new(verb).into()).to_vec();
        vec![Change::visible(Subject::Plugin("meminfo".into()), steps)]
    }

    /// The seconds at which a daemon is corrected, if somebody undoes each correction within ten seconds.
    fn corrected(contest: &mut Contest, seconds: std::ops::Range<u64>) -> Vec<u64> {
        let mut is_wrong = true;
        let is_corrected = |second: &u64| {
            if second.is_multiple_of(10) && !is_wrong {
                is_wrong = true;
                contest.has_foreign_change = true;
            }
            let corrects = is_wrong && contest.waits_until(&restart(), at(*second)).is_none();
            is_wrong &= !corrects;
            corrects
        };
        seconds.filter(is_corrected).collect()
    }

    #[test]
    fn what_somebody_undoes_again_and_again_is_corrected_less_and_less_often() {
        let mut contest = Contest::default();
        assert_eq!(corrected(&mut contest, 1..900), [1, 10, 20, 30, 100, 230, 480]);
        assert!(contest.is_on());
        // The last truce ends 480 s after it began.
        let ends = (900..3_000).filter(|second| contest.take_end(at(*second)));
        assert_eq!(ends.count(), 1);
        assert!(!contest.is_on());
    }

    #[test]
    fn a_takeover_does_not_wait_for_peace() {
        let mut contest = Contest::default();
        corrected(&mut contest, 1..50);
        contest.has_foreign_change = true;
        assert!(contest.waits_until(&restart(), at(60)).is_some());
        contest.bypass = Bypass::Armed;
        assert_eq!(contest.waits_until(&restart(), at(61)), None);
        assert_eq!(contest.waits_until(&restart(), at(70)), None, "it may take several steps");
    }

    #[test]
    fn additions_are_no_fight() {
        let mut contest = Contest::default();
        let addition = [Change::visible(Subject::Plugin("meminfo".into()), vec![Command::new(Verb::Load).into()])];
        for second in 0..100 {
            contest.has_foreign_change = true;
            assert_eq!(contest.waits_until(&addition, at(second)), None);
        }
    }

    /// The seconds at which a daemon is doubted, if somebody else changes it at the seconds `changed`.
    fn doubted(changed: impl IntoIterator<Item = u64>) -> Vec<u64> {
        let mut changed: Vec<u64> = changed.into_iter().collect();
        changed.reverse();
        let mut doubts = Doubts::default();
        (0..400)
            .filter(|second| {
                if changed.pop_if(|next| next == second).is_some() {
                    doubts.waiting = true;
                }
                doubts.take_due(at(5_000 + second))
            })
            .collect()
    }

    #[test]
    fn a_few_changes_are_doubted_at_once_and_no_later_one_is_forgotten() {
        assert_eq!(doubted([10]), [10]);
        assert_eq!(doubted([10, 15, 20]), [10, 15, 20]);
        assert_eq!(doubted([10, 15, 20, 25, 30]), [10, 15, 20, 70], "together, a minute after the first");
        assert_eq!(doubted([10, 15, 20, 25, 100]), [10, 15, 20, 70, 130]);
        assert_eq!(doubted([10, 15, 20, 350, 351, 352]), [10, 15, 20, 350, 351, 352]);
    }

    #[test]
    fn somebody_who_changes_it_for_ever_is_answered_once_a_minute() {
        assert_eq!(doubted(10..400), [10, 11, 12, 70, 130, 190, 250, 310, 370]);
    }
}
