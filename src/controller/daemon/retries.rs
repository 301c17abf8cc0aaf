//! Remembers how the changes of a daemon went: says when one is tried again, and what the operator is told of a
//! refusal.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use litemap::LiteMap;

use super::drift::stops_something;
use crate::agent::Outcome;
use crate::desired::{Change, LastApplied, Step, Subject, failed_to_listen, no_log_file, undeletable};
use crate::facts::{Fact, Measured};
use crate::ldmsd::{Attribute, Command, Verb};
use crate::notation::Name;
use crate::notation::time::{MonoTime, Now};
use crate::status::Refusal;

/// EBUSY.
const BUSY: i32 = 16;
/// EEXIST.
const EXISTS: i32 = 17;
/// EINVAL.
const INVALID: i32 = 22;
/// The first delay after EBUSY, which passes by itself, and the first delay after any other outcome.
const BUSY_DELAY: Duration = Duration::from_millis(100);
const REFUSED_DELAY: Duration = Duration::from_secs(1);
const LONGEST_DELAY: Duration = Duration::from_secs(60);
/// A change that stops something costs samples each time, so it is not repeated every minute if the daemon does not
/// keep it.
const LONGEST_DELAY_OF_A_STOP: Duration = Duration::from_secs(3_600);
/// How long a change that is not wanted any more is remembered, from the time of its next try.
const REMEMBERED: Duration = Duration::from_secs(60);
/// After three rounds of two changes each, such as a deletion and an addition, the next change of an object waits.
const FORGIVEN: u32 = 6;
/// An object that has been as wanted for so long has been kept by the daemon.
const KEPT: Duration = Duration::from_secs(10);
/// An object that is still refused as busy at this delay is taken to stay busy.
const BUSY_FOR_GOOD: Duration = BUSY_DELAY.saturating_mul(8);

/// The last tries of the changes of one daemon.
#[derive(Debug, Default)]
pub(super) struct Retries {
    attempts: LiteMap<Subject, Box<Attempt>>,
}

/// The last try of a change, so that neither a refusal nor a change without effect is repeated at once.
#[derive(Debug)]
struct Attempt {
    /// A hash of its steps: all of them, for thousands of daemons, would take much memory.
    steps: u64,
    /// Its first command, if it is tried in vain.
    in_vain: Option<Command>,
    /// The refusal that the operator has been told, and its result code.
    refusal: Option<Box<(i32, Refusal)>>,
    is_wanted: bool,
    /// Since when the object has been as wanted; only of use while that is so.
    right_since: MonoTime,
    /// How many changes of the object, of whatever kind, were sent without bringing it to where it is wanted for good.
    tries: u32,
    /// The daemon accepted the last one.
    was_accepted: bool,
    next_try_at: MonoTime,
    delay: Duration,
}

impl Attempt {
    /// The next change is a new matter. What was refused goes on waiting.
    fn begin_anew(&mut self) {
        self.tries = 0;
        if self.was_accepted {
            (self.next_try_at, self.delay) = (MonoTime::ORIGIN, Duration::ZERO);
        }
    }

    fn is_fruitless(&self) -> bool {
        self.tries >= FORGIVEN
    }

    /// Whether a change of the same object is the same trouble as before.
    fn is_followed_by(&self, change: &Change) -> bool {
        self.steps == hash_of(&change.steps) || self.is_fruitless()
    }
}

impl Retries {
    /// The wanted changes that are refused, as far as the operator has been told.
    pub(super) fn refusals(&self) -> impl Iterator<Item = (&Subject, &Refusal)> {
        let wanted = self.attempts.iter().filter(|(_, attempt)| attempt.is_wanted);
        wanted.filter_map(|(subject, attempt)| Some((subject, &attempt.refusal.as_ref()?.1)))
    }

    /// The wanted changes that the daemon accepts again and again, each with its first command.
    pub(super) fn not_kept(&self) -> impl Iterator<Item = (&Subject, &Command)> {
        let is_not_kept = |attempt: &Attempt| attempt.is_wanted && attempt.was_accepted && attempt.is_fruitless();
        let not_kept = self.attempts.iter().filter(move |(_, attempt)| is_not_kept(attempt));
        not_kept.filter_map(|(subject, attempt)| Some((subject, attempt.in_vain.as_ref()?)))
    }

    /// Something else is wanted of the daemon from now on. What it has accepted may be sent again at once, so that no
    /// takeover waits.
    pub(super) fn begin_anew(&mut self) {
        self.attempts.iter_mut().for_each(|(_, attempt)| attempt.begin_anew());
    }

    /// Has every change tried at once. Refusals that the operator was told of stay known, so that their end is told too.
    pub(super) fn clear(&mut self, now: Now) {
        self.attempts.retain(|_, attempt| attempt.refusal.is_some());
        for (_, attempt) in self.attempts.iter_mut() {
            (attempt.steps, attempt.tries) = (0, 0);
            (attempt.next_try_at, attempt.delay) = (now.mono, Duration::ZERO);
        }
    }

    /// Takes note of which changes are wanted now.
    pub(super) fn note_wanted(&mut self, wanted: &[Change], now: Now) {
        let subjects: BTreeSet<&Subject> = wanted.iter().map(|change| &change.subject).collect();
        for (subject, attempt) in self.attempts.iter_mut() {
            let was_wanted = std::mem::replace(&mut attempt.is_wanted, subjects.contains(subject));
            match (was_wanted, attempt.is_wanted) {
                (true, false) => attempt.right_since = now.mono,
                (false, true) if now.mono >= attempt.right_since + KEPT => attempt.begin_anew(),
                _ => {}
            }
        }
        self.forget(now);
    }

    /// Forgets changes that have not been wanted for a while. A change that is wanted again soon is the same trouble as
    /// before.
    pub(super) fn forget(&mut self, now: Now) {
        let is_recent = |attempt: &Attempt| now.mono < attempt.next_try_at + REMEMBERED;
        self.attempts.retain(|_, attempt| attempt.is_wanted || is_recent(attempt));
        if self.attempts.is_empty() {
            self.attempts = LiteMap::new();
        }
    }

    /// When a change may be tried; `None` for at once.
    pub(super) fn postponed_until(&self, change: &Change, now: Now) -> Option<MonoTime> {
        let attempt = self.attempts.get(&change.subject).filter(|attempt| attempt.is_followed_by(change))?;
        Some(attempt.next_try_at).filter(|at| *at > now.mono)
    }

    /// Whether a storage policy is for a plugin that the daemon refuses.
    fn lacks_plugin(&self, command: &Command) -> bool {
        let plugin = command.get(Attribute::Plugin).filter(|_| command.verb == Verb::StrgpAdd);
        let attempt = plugin.and_then(|plugin| self.attempts.get(&Subject::Plugin(plugin.into())));
        attempt.is_some_and(|attempt| attempt.refusal.is_some())
    }

    /// Remembers how a change went. Returns what the operator has not been told yet.
    pub(super) fn note(
        &mut self,
        daemon: &Name,
        change: &Change,
        outcome: Outcome,
        last_applied: &mut LastApplied,
        now: Now,
    ) -> Option<Fact> {
        let before = self.attempts.remove(&change.subject).map(|before| *before);
        let same_again = before.as_ref().filter(|attempt| attempt.is_followed_by(change));
        let (code, refused) = match &outcome {
            Outcome::Applied | Outcome::AlreadyApplied => (0, None),
            Outcome::Refused { step, code, .. } => {
                last_applied.refuse(change, *step);
                (*code, change.steps.get(*step).map(|step| &step.command))
            }
        };
        let first_delay = if code == BUSY { BUSY_DELAY } else { REFUSED_DELAY };
        let tries = before.as_ref().map_or(1, |attempt| attempt.tries + 1);
        let longest = if outcome == Outcome::Applied && stops_something(change) {
            LONGEST_DELAY_OF_A_STOP
        } else {
            LONGEST_DELAY
        };
        // This is no `ExponentialBackoff`: the limits change with the outcome, so the last delay is doubled, whatever it was for.
        let delay =
            same_again.map_or(first_delay, |attempt| attempt.delay.saturating_mul(2).clamp(first_delay, longest));
        let refusal = before.and_then(|attempt| attempt.refusal);
        let first = change.steps.first().filter(|_| tries >= FORGIVEN);
        let mut attempt = Attempt {
            steps: hash_of(&change.steps),
            in_vain: first.map(|step| step.command.clone()),
            refusal,
            is_wanted: true,
            right_since: now.mono,
            tries,
            was_accepted: outcome == Outcome::Applied,
            next_try_at: now.mono + delay,
            delay,
        };
        let is_refused = |verb: Verb| refused.is_some_and(|command| command.verb == verb);
        let is_busy_for_good = code == BUSY && delay >= BUSY_FOR_GOOD;
        let is_taken = code == EXISTS && matches!(change.subject, Subject::Listener(_));
        match &change.subject {
            Subject::Producer(producer) if is_busy_for_good && is_refused(Verb::PrdcrDel) => {
                last_applied.enter(undeletable(producer));
            }
            Subject::Listener(_) if refused.is_some() && !is_taken => {
                last_applied.enter(failed_to_listen(&change.subject));
            }
            _ => {}
        }
        let fact = match outcome {
            Outcome::Applied | Outcome::AlreadyApplied => {
                if let Some(entry) = change.remember.clone() {
                    last_applied.enter(entry);
                }
                let was_refused = attempt.refusal.take().is_some();
                was_refused.then(|| Fact::news(format!("{daemon} has accepted {}", change.subject)))
            }
            Outcome::Refused { code: INVALID, .. } if change.subject == Subject::LogFile => {
                last_applied.enter(no_log_file());
                let what = format!("{daemon} writes no log file: `log_rotation` has no effect there");
                Some(Fact::news(what))
            }
            // The operator has been told. The daemon also answers EEXIST for an address that it failed to listen on.
            Outcome::Refused { .. } if attempt.refusal.as_ref().is_some_and(|told| told.0 == code || is_taken) => None,
            // EBUSY passes by itself. The operator is told only if it does not. An updater is busy for as long as a fetch from
            // a host that has vanished is outstanding, which harms nobody.
            Outcome::Refused { .. } if code == BUSY && (!is_busy_for_good || is_refused(Verb::UpdtrDel)) => None,
            // If it is for a plugin that the daemon lacks, the operator has been told of that.
            Outcome::Refused { text, .. } => refused.filter(|command| !self.lacks_plugin(command)).map(|command| {
                let since_ms = attempt.refusal.as_ref().map_or(now.wall.as_millis(), |told| told.1.since_ms);
                let (subject, words) = (change.subject.to_string(), command.without_secrets());
                let refusal = Refusal::by(daemon, subject, words, (code, &text), since_ms);
                let fact = refusal.begins().measured(Measured::Refusal(command.verb.word()));
                attempt.refusal = Some(Box::new((code, refusal)));
                fact
            }),
        };
        self.attempts.insert(change.subject.clone(), Box::new(attempt));
        fact
    }
}

fn hash_of(steps: &[Step]) -> u64 {
    let mut hasher = DefaultHasher::new();
    steps.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND_US: u64 = 1_000_000;

    fn change(verb: Verb, name: &str) -> Change {
        let command = Command::new(verb).with(Attribute::Name, name);
        Change::visible(Subject::Producer(name.into()), vec![command.into()])
    }

    fn at(mono_us: u64) -> Now {
        Now::from_micros(mono_us, mono_us)
    }

    /// Sends whatever is due for an object that a daemon never keeps as it was wanted, for a while. Returns how many
    /// changes were sent.
    fn send_in_turn(retries: &mut Retries, (from_us, to_us): (u64, u64)) -> usize {
        let mut sent = 0;
        for now in (from_us..to_us).step_by(10_000).map(at) {
            let verb = if sent % 2 == 0 { Verb::PrdcrDel } else { Verb::PrdcrAdd };
            let wanted = change(verb, "node-1");
            retries.note_wanted(std::slice::from_ref(&wanted), now);
            if retries.postponed_until(&wanted, now).is_none() {
                retries.note(&"agg-1".into(), &wanted, Outcome::Applied, &mut LastApplied::default(), now);
                sent += 1;
            }
        }
        sent
    }

    #[test]
    fn an_object_that_a_daemon_does_not_keep_is_changed_less_and_less_often_until_something_else_is_wanted() {
        let mut retries = Retries::default();
        let minutes = [0, 1, 2, 10].map(|minute| minute * 60 * SECOND_US);
        let sent: Vec<usize> = minutes.windows(2).map(|pair| send_in_turn(&mut retries, (pair[0], pair[1]))).collect();
        assert!(sent[0] <= 12 && sent[1] <= 2 && sent[2] <= 8, "{sent:?}");
        let not_kept: Vec<String> = retries.not_kept().map(|(subject, _)| subject.to_string()).collect();
        assert_eq!(not_kept, ["producer node-1"]);
        retries.begin_anew();
        assert!(retries.postponed_until(&change(Verb::PrdcrDel, "node-1"), at(minutes[3])).is_none());
        assert_eq!(retries.not_kept().count(), 0);
    }

    #[test]
    fn what_a_daemon_keeps_for_a_while_may_be_changed_at_once_again_and_again() {
        let mut retries = Retries::default();
        for round in 0..20 {
            let (now, later) = (at(round * 30 * SECOND_US), at((round * 30 + 1) * SECOND_US));
            let wanted = change(Verb::PrdcrAdd, "node-1");
            retries.note_wanted(std::slice::from_ref(&wanted), now);
            assert_eq!(retries.postponed_until(&wanted, now), None, "round {round}");
            retries.note(&"agg-1".into(), &wanted, Outcome::Applied, &mut LastApplied::default(), now);
            retries.note_wanted(&[], later);
        }
    }

    #[test]
    fn a_plugin_that_is_missing_is_told_once_however_many_policies_are_for_it() {
        let mut retries = Retries::default();
        let refused = || Outcome::Refused { step: 0, code: 2, text: "no such library".to_owned() };
        let load = Command::new(Verb::Load).with(Attribute::Name, "sos");
        let add = Command::new(Verb::StrgpAdd).with(Attribute::Name, "mem").with(Attribute::Plugin, "sos");
        let changes = [(Subject::Plugin("sos".into()), load), (Subject::StoragePolicy("mem".into()), add)];
        let told = changes.map(|(subject, command)| {
            let change = Change::visible(subject, vec![command.into()]);
            retries.note(&"agg-1".into(), &change, refused(), &mut LastApplied::default(), at(0)).is_some()
        });
        assert_eq!((told, retries.refusals().count()), ([true, false], 1));
    }
}
