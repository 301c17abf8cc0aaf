//! Records the result of each change, and decides when it is retried and which refusals are reported.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use litemap::LiteMap;

use super::wait::{Reason, Span, Wait};
use crate::agent::Outcome;
use crate::desired::{Change, LastApplied, Step, Subject, failed_to_listen_entry, no_log_file_entry, undeletable};
use crate::ldmsd::{Attribute, Command, Verb};
use crate::report::catalog::events::daemons::{CommandAbandoned, CommandAccepted, LogRotationIneffective};
use crate::report::status::Refusal;
use crate::report::{ClusterEvent, MetricUpdate};
use crate::util::{MonoTime, Name, Now};

const EBUSY: i32 = 16;
const EEXIST: i32 = 17;
const EINVAL: i32 = 22;

/// The first delay after EBUSY, which usually clears on its own.
const INITIAL_BUSY_DELAY: Duration = Duration::from_millis(100);
/// The first delay after any other result.
const INITIAL_RETRY_DELAY: Duration = Duration::from_secs(1);
const MAX_DELAY: Duration = Duration::from_mins(1);
/// The longest delay of an accepted change that stops something. Each repetition loses samples, so a
/// minute is too short.
const MAX_STOP_DELAY: Duration = Duration::from_hours(1);
/// An object that still responds with EBUSY when its retry delay has grown to this is considered permanently busy.
const PERMANENTLY_BUSY_DELAY: Duration = INITIAL_BUSY_DELAY.saturating_mul(8);
/// How long a change that is no longer needed is remembered, counted from its retry time.
const REFUSAL_RETENTION: Duration = Duration::from_mins(1);
/// After this number of changes to an object, any further change waits. That allows three rounds of two changes each,
/// such as a deletion and an addition.
const FREE_ATTEMPTS: u32 = 6;
/// An object that has stayed in its desired state for this long starts with a new count of attempts, and its refusal ends.
const STABLE_PERIOD: Duration = Duration::from_secs(10);

/// The last attempt to change each object of a daemon.
#[derive(Debug, Default)]
pub(crate) struct Retries {
    attempts: LiteMap<Subject, Box<Attempt>>,
}

/// The last attempt to change an object. It keeps a refused or ineffective change from being repeated immediately.
#[derive(Debug)]
struct Attempt {
    /// The steps themselves would take too much memory with thousands of daemons.
    steps_hash: u64,
    /// The first command of the change, once [`FREE_ATTEMPTS`] changes have been sent.
    ineffective_command: Option<Command>,
    reported: Option<Box<ReportedRefusal>>,
    /// The object still needs a change.
    is_needed: bool,
    /// Since when the object has been in its desired state. Meaningful only while no change is needed.
    in_sync_since: MonoTime,
    /// The number of changes of any kind that were sent without bringing the object to a stable desired state. A
    /// refused change counts once with all its retries.
    count: u32,
    was_accepted: bool,
    /// The earliest time of a retry. [`REFUSAL_RETENTION`] counts from here too, so "immediately" is a time in the past.
    retry_at: MonoTime,
    delay: Duration,
}

/// A refusal that has been reported to the operator.
#[derive(Debug)]
struct ReportedRefusal {
    code: Option<i32>,
    refusal: Refusal,
}

/// A daemon's refusal of a change.
struct RefusedChange<'a> {
    subject: &'a Subject,
    /// The refused command; `None` if the result refers to a step that the change does not have.
    command: Option<&'a Command>,
    /// `None` if maestro has withheld the change.
    code: Option<i32>,
    text: &'a str,
    is_permanently_busy: bool,
    is_withheld_until_restart: bool,
}

impl Attempt {
    /// Returns the attempt that follows `previous`, with its backoff.
    fn after(previous: Option<Attempt>, change: &Change, result: &Outcome, now: MonoTime) -> Attempt {
        let was_accepted = matches!(result, Outcome::Applied | Outcome::AlreadyApplied);
        let is_busy = matches!(result, Outcome::Refused { code: EBUSY, .. });
        let initial_delay = if is_busy { INITIAL_BUSY_DELAY } else { INITIAL_RETRY_DELAY };
        let max_delay = if was_accepted && change.stops_something() { MAX_STOP_DELAY } else { MAX_DELAY };
        // `ExponentialBackoff` does not fit: the limits depend on the result, so the previous delay is doubled instead.
        let delay = match &previous {
            Some(previous) if previous.delays(change) => {
                // The removal of a stopped boost can wait, and must leave a slow daemon time for the probes.
                let retry_time =
                    if matches!(change.subject, Subject::Boost(_)) { now - previous.retry_at } else { Duration::ZERO };
                previous.delay.max(retry_time).saturating_mul(2).clamp(initial_delay, max_delay)
            }
            _ => initial_delay,
        };
        let steps_hash = hash_of(&change.steps);
        let count = match &previous {
            // These retries have their own backoff, and do not show that an accepted change has no effect.
            Some(previous) if !previous.was_accepted && previous.steps_hash == steps_hash => previous.count,
            Some(previous) => previous.count + 1,
            None => 1,
        };
        let ineffective_command =
            if count >= FREE_ATTEMPTS { change.steps.first().map(|step| step.command.clone()) } else { None };
        Attempt {
            steps_hash,
            ineffective_command,
            reported: previous.and_then(|previous| previous.reported),
            is_needed: true,
            in_sync_since: now,
            count,
            was_accepted,
            retry_at: now + delay,
            delay,
        }
    }

    /// Treats the next change as unrelated to this attempt. A refused change keeps its backoff.
    fn reset(&mut self) {
        self.count = 0;
        if self.was_accepted {
            self.retry_at = MonoTime::ORIGIN;
            self.delay = Duration::ZERO;
        }
    }

    /// Returns `None` unless a refusal has been reported, and its change is no longer needed.
    fn refusal_ends_at(&self) -> Option<MonoTime> {
        (self.reported.is_some() && !self.is_needed).then(|| self.in_sync_since + STABLE_PERIOD)
    }

    fn is_exhausted(&self) -> bool {
        self.count >= FREE_ATTEMPTS
    }

    /// Returns whether the backoff of this attempt applies to another change of the same object.
    fn delays(&self, change: &Change) -> bool {
        self.steps_hash == hash_of(&change.steps) || self.is_exhausted()
    }
}

impl RefusedChange<'_> {
    fn has_verb(&self, verb: Verb) -> bool {
        self.command.is_some_and(|command| command.verb == verb)
    }

    fn is_existing_listener(&self) -> bool {
        self.code == Some(EEXIST) && matches!(self.subject, Subject::Listener(_))
    }

    fn lacks_log_file(&self) -> bool {
        self.code == Some(EINVAL) && *self.subject == Subject::LogFile
    }

    /// Records what the refusal reveals about the daemon's current process.
    fn update_last_applied(&self, last_applied: &mut LastApplied) {
        match self.subject {
            Subject::Producer(producer) if self.is_permanently_busy && self.has_verb(Verb::PrdcrDel) => {
                last_applied.enter(undeletable(producer));
            }
            Subject::Listener(_) if self.command.is_some() && !self.is_existing_listener() => {
                last_applied.enter(failed_to_listen_entry(self.subject));
            }
            Subject::LogFile if self.lacks_log_file() => last_applied.enter(no_log_file_entry()),
            _ => {}
        }
    }

    /// Returns whether the operator already knows this refusal. After failing to listen on an address, a daemon
    /// responds to the retry with EEXIST.
    fn repeats(&self, reported: &ReportedRefusal) -> bool {
        reported.code == self.code || self.is_existing_listener()
    }

    /// Returns whether this is an EBUSY that may still clear. An updater stays busy for as long as a fetch from an
    /// unreachable host is outstanding, which does no harm.
    fn is_harmlessly_busy(&self) -> bool {
        self.code == Some(EBUSY) && (!self.is_permanently_busy || self.has_verb(Verb::UpdtrDel))
    }
}

impl Retries {
    /// Returns the reported refusals of the changes that are still needed.
    pub(crate) fn refusals(&self) -> impl Iterator<Item = (&Subject, &Refusal)> {
        let needed = self.attempts.iter().filter(|(_, attempt)| attempt.is_needed);
        needed.filter_map(|(subject, attempt)| Some((subject, &attempt.reported.as_ref()?.refusal)))
    }

    /// Returns the changes that the daemon keeps accepting without effect, each with its first command.
    pub(crate) fn ineffective(&self) -> impl Iterator<Item = (&Subject, &Command)> {
        self.attempts
            .iter()
            .filter(|(_, attempt)| attempt.is_needed && attempt.was_accepted && attempt.is_exhausted())
            .filter_map(|(subject, attempt)| Some((subject, attempt.ineffective_command.as_ref()?)))
    }

    /// Returns whether the daemon has accepted a start of producers that it still needs.
    pub(crate) fn has_ignored_start(&self) -> bool {
        self.attempts.iter().any(|(subject, attempt)| {
            matches!(subject, Subject::ProducersStarted(_) | Subject::ProducerTimers(_))
                && attempt.is_needed
                && attempt.was_accepted
        })
    }

    /// Ends the backoff of the boosts whose removal has waited for a fetch from a source that was down.
    pub(crate) fn on_source_returned(&mut self, now: MonoTime) {
        for (subject, attempt) in self.attempts.iter_mut() {
            if matches!(subject, Subject::Boost(_)) && !attempt.was_accepted {
                attempt.retry_at = attempt.retry_at.min(now + INITIAL_RETRY_DELAY);
            }
        }
    }

    /// Allows accepted changes to be sent again immediately, so that no failover waits.
    pub(super) fn on_desired_state_changed(&mut self) {
        for (_, attempt) in self.attempts.iter_mut() {
            attempt.reset();
        }
    }

    /// Allows all changes immediately. Reported refusals are kept, so that their end is reported too.
    pub(crate) fn on_daemon_up(&mut self, now: MonoTime) {
        self.attempts.retain(|_, attempt| attempt.reported.is_some());
        for (_, attempt) in self.attempts.iter_mut() {
            attempt.steps_hash = 0;
            attempt.count = 0;
            attempt.retry_at = now;
            attempt.delay = Duration::ZERO;
        }
    }

    /// Records which changes the daemon currently needs.
    pub(super) fn set_needed<'c>(&mut self, needed: impl IntoIterator<Item = &'c Change>, now: MonoTime) {
        let subjects: BTreeSet<&Subject> = needed.into_iter().map(|change| &change.subject).collect();
        for (subject, attempt) in self.attempts.iter_mut() {
            let is_needed = subjects.contains(subject);
            if attempt.is_needed && !is_needed {
                attempt.in_sync_since = now;
            } else if !attempt.is_needed && is_needed && now >= attempt.in_sync_since + STABLE_PERIOD {
                attempt.reset();
            }
            attempt.is_needed = is_needed;
        }
        self.expire(now);
    }

    /// Forgets the changes that have not been needed for a while. A change that is needed again sooner
    /// keeps its backoff.
    pub(crate) fn expire(&mut self, now: MonoTime) {
        self.attempts.retain(|_, attempt| {
            attempt.is_needed || attempt.reported.is_some() || now < attempt.retry_at + REFUSAL_RETENTION
        });
        if self.attempts.is_empty() {
            // Frees the capacity.
            self.attempts = LiteMap::new();
        }
    }

    /// Returns the ends of the refusals whose changes are no longer needed.
    pub(crate) fn take_endings(&mut self, daemon: &Name, now: MonoTime) -> Vec<ClusterEvent> {
        let mut endings = Vec::new();
        for (subject, attempt) in self.attempts.iter_mut() {
            if attempt.refusal_ends_at().is_some_and(|end| end <= now) {
                // If the change is needed again, only another attempt can report its refusal.
                (attempt.reported, attempt.retry_at) = (None, attempt.retry_at.min(now));
                endings.push(CommandAbandoned { daemon: daemon.clone(), subject: subject.to_string() }.into());
            }
        }
        endings
    }

    pub(crate) fn next_ending(&self) -> Option<MonoTime> {
        self.attempts.values().filter_map(|attempt| attempt.refusal_ends_at()).min()
    }

    pub(super) fn wait_of(&self, change: &Change, now: MonoTime) -> Option<Wait> {
        // The retry of a stop may be refused again, and the producer still needs its updater then.
        let is_refused_stop = |subject: &&Subject| {
            matches!(subject, Subject::ProducerStopped(_))
                && self.attempts.get(*subject).is_some_and(|attempt| attempt.is_needed && attempt.reported.is_some())
        };
        if let Some(stop) = change.after.iter().find(is_refused_stop) {
            return Some(Wait::new(Reason::Change(stop.clone()), Span::Long, None));
        }
        let attempt = self.attempts.get(&change.subject)?;
        (attempt.delays(change) && attempt.retry_at > now)
            .then(|| Wait::new(Reason::Retry, Span::Long, attempt.retry_at))
    }

    /// Records the result of a change, here and in `last_applied`. Returns an event if the operator needs one.
    pub(crate) fn record_result(
        &mut self,
        daemon: &Name,
        change: &Change,
        result: Outcome,
        last_applied: &mut LastApplied,
        now: Now,
    ) -> Option<ClusterEvent> {
        let previous = self.attempts.remove(&change.subject).map(|previous| *previous);
        let mut attempt = Attempt::after(previous, change, &result, now.mono);
        let failure = match result {
            Outcome::Applied | Outcome::AlreadyApplied => None,
            Outcome::Refused { step, code, text } => Some((step, Some(code), text)),
            Outcome::Withheld { step, reason } => Some((step, None, reason)),
        };
        let event = if let Some((step, code, text)) = failure {
            last_applied.refuse(change, step);
            let refused = RefusedChange {
                subject: &change.subject,
                command: change.steps.get(step).map(|step| &step.command),
                code,
                text: &text,
                is_permanently_busy: code == Some(EBUSY) && attempt.delay >= PERMANENTLY_BUSY_DELAY,
                is_withheld_until_restart: change.is_withheld(),
            };
            refused.update_last_applied(last_applied);
            self.report_refusal(daemon, &refused, &mut attempt, now)
        } else {
            last_applied.accept(change);
            let was_refused = attempt.reported.take().is_some();
            was_refused.then(|| CommandAccepted { daemon: daemon.clone(), subject: change.subject.to_string() }.into())
        };
        self.attempts.insert(change.subject.clone(), Box::new(attempt));
        event
    }

    /// Returns the event for a refusal, unless the refusal is harmless or the operator already knows its cause.
    fn report_refusal(
        &self,
        daemon: &Name,
        refused: &RefusedChange<'_>,
        attempt: &mut Attempt,
        now: Now,
    ) -> Option<ClusterEvent> {
        if refused.lacks_log_file() {
            return Some(LogRotationIneffective { daemon: daemon.clone() }.into());
        }
        let command = refused.command?;
        let is_repeated = attempt.reported.as_ref().is_some_and(|reported| refused.repeats(reported));
        if is_repeated || refused.is_harmlessly_busy() || self.needs_refused_plugin(command) {
            return None;
        }
        let since_ms = attempt.reported.as_ref().map_or(now.wall.as_millis(), |reported| reported.refusal.since_ms);
        let subject = refused.subject.to_string();
        let text = command.hide_secrets_in(refused.text);
        let mut refusal = Refusal::new(daemon, subject, command.without_secrets(), (refused.code, &text), since_ms);
        refusal.needs_restart |= refused.is_withheld_until_restart;
        let event = refusal.first_event().measured(MetricUpdate::Refusal(command.verb.word()));
        attempt.reported = Some(Box::new(ReportedRefusal { code: refused.code, refusal }));
        Some(event)
    }

    /// Returns whether a command adds a storage policy for a plugin whose refusal has been reported.
    fn needs_refused_plugin(&self, command: &Command) -> bool {
        if command.verb != Verb::StrgpAdd {
            return false;
        }
        let Some(plugin) = command.get(Attribute::Plugin) else { return false };
        self.attempts.get(&Subject::Plugin(plugin.into())).is_some_and(|attempt| attempt.reported.is_some())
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

    /// Deletes and adds a producer in turn, as often as the backoff allows. Returns the number of changes.
    fn delete_and_add(retries: &mut Retries, from_us: u64, to_us: u64) -> usize {
        let mut sent = 0;
        for now in (from_us..to_us).step_by(10_000).map(at) {
            let verb = if sent % 2 == 0 { Verb::PrdcrDel } else { Verb::PrdcrAdd };
            let wanted = change(verb, "node-1");
            retries.set_needed(std::slice::from_ref(&wanted), now.mono);
            if retries.wait_of(&wanted, now.mono).is_none() {
                retries.record_result(&"agg-1".into(), &wanted, Outcome::Applied, &mut LastApplied::default(), now);
                sent += 1;
            }
        }
        sent
    }

    #[test]
    fn ineffective_changes_back_off_until_the_desired_state_changes() {
        let mut retries = Retries::default();
        let minutes = [0, 1, 2, 10].map(|minute| minute * 60 * SECOND_US);
        let sent: Vec<usize> =
            minutes.array_windows().map(|&[earlier, later]| delete_and_add(&mut retries, earlier, later)).collect();
        assert!(sent[0] <= 12 && sent[1] <= 2 && sent[2] <= 8, "{sent:?}");
        let ineffective: Vec<String> = retries.ineffective().map(|(subject, _)| subject.to_string()).collect();
        assert_eq!(ineffective, ["producer node-1"]);
        retries.on_desired_state_changed();
        assert!(retries.wait_of(&change(Verb::PrdcrDel, "node-1"), at(minutes[3]).mono).is_none());
        assert_eq!(retries.ineffective().count(), 0);
    }

    #[test]
    fn stable_object_is_changed_without_delay() {
        let mut retries = Retries::default();
        for round in 0..20 {
            let now = at(round * 30 * SECOND_US);
            let later = at((round * 30 + 1) * SECOND_US);
            let wanted = change(Verb::PrdcrAdd, "node-1");
            retries.set_needed(std::slice::from_ref(&wanted), now.mono);
            assert_eq!(retries.wait_of(&wanted, now.mono), None, "round {round}");
            retries.record_result(&"agg-1".into(), &wanted, Outcome::Applied, &mut LastApplied::default(), now);
            retries.set_needed(&[], later.mono);
        }
    }

    #[test]
    fn change_that_was_long_refused_does_not_delay_the_next() {
        let mut retries = Retries::default();
        let refusals = (0..FREE_ATTEMPTS).map(|_| Outcome::Refused { step: 0, code: EINVAL, text: String::new() });
        let add = change(Verb::PrdcrAdd, "node-1");
        for result in refusals.chain([Outcome::Applied]) {
            retries.record_result(&"agg-1".into(), &add, result, &mut LastApplied::default(), at(0));
        }

        let delete = change(Verb::PrdcrDel, "node-1");
        retries.set_needed(std::slice::from_ref(&delete), at(0).mono);
        assert_eq!(retries.wait_of(&delete, at(0).mono), None);
        assert_eq!(retries.ineffective().count(), 0);
    }

    #[test]
    fn accepted_change_resolves_its_rejection() {
        let mut retries = Retries::default();
        let change = change(Verb::PrdcrAdd, "node-1");
        let mut record =
            |result| retries.record_result(&"agg-1".into(), &change, result, &mut LastApplied::default(), at(0));
        let rejected = record(Outcome::Refused { step: 0, code: EINVAL, text: String::new() }).unwrap();
        let accepted = record(Outcome::Applied).unwrap();
        assert_eq!(accepted.code, rejected.code);
        assert!(accepted.is_resolved);
        assert_eq!(accepted.details.get::<CommandAccepted>().unwrap().subject, "producer node-1");
        assert_eq!(record(Outcome::Applied), None);
    }

    #[test]
    fn missing_plugin_is_reported_once_and_not_for_its_policies() {
        let mut retries = Retries::default();
        let refused = || Outcome::Refused { step: 0, code: 2, text: "no such library".to_owned() };
        let load = Command::new(Verb::Load).with(Attribute::Name, "sos");
        let add = Command::new(Verb::StrgpAdd).with(Attribute::Name, "mem").with(Attribute::Plugin, "sos");
        let changes = [(Subject::Plugin("sos".into()), load), (Subject::StoragePolicy("mem".into()), add)];
        let reported = changes.map(|(subject, command)| {
            let change = Change::visible(subject, vec![command.into()]);
            retries.record_result(&"agg-1".into(), &change, refused(), &mut LastApplied::default(), at(0)).is_some()
        });
        assert_eq!((reported, retries.refusals().count()), ([true, false], 1));
    }
}
