//! Decides what to ask one connected daemon and what to send to it, without a socket and without a clock.
//!
//! Everything is passed in: orders, answers one by one, and the time. [`Session::next_batch`] says what to send next.
//! One batch is out at a time, and its commands are pipelined. [`Session::deadline`] says when to come back if
//! nothing happens before.
//!
//! Each answer is a sign of life and restarts the deadline, so a daemon that answers slowly but steadily is never lost.
//! An order that arrives while another one is under way waits for the answers that are due and for the end of a change
//! that is half sent, but no longer.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use super::execution::Execution;
use super::query::{Fingerprint, Inquiry};
use super::throttle::Pace;
use super::{
    AgentSettings, DownReason, FailureKind, LeaseCheck, Message, Order, Report, Scope, Sections, Silence, inquiry,
};
use crate::ldmsd::hazards::Known;
use crate::ldmsd::status::SetInfo;
use crate::ldmsd::{Command, Numbering, Response, Verb};
use crate::notation::MonoTime;
use crate::notation::time::micros;

mod silence;
#[cfg(test)]
mod tests;

/// How many looks at a sampler come sooner than the others.
const FIRST_LOOKS: u32 = 6;

/// An aggregator that samples, too, is asked for that less often than for so many times as long as the answer takes: it
/// lists all metric sets that it has.
const SAMPLES_REST: u32 = 100;

/// Samplers are probed at whole beats of the clock that all sessions share: waking for a hundred probes at once costs
/// little more than waking for one.
const BEAT: Duration = Duration::from_millis(100);

/// All that is known of a connection when it begins.
#[derive(Debug, Clone)]
pub struct Connected {
    /// Its unique number: orders for another connection are void.
    pub session: u64,
    /// The daemon's process ID; `None` on 4.4, which does not tell it.
    pub pid: Option<u32>,
    /// All addresses that the name of its host has now; none if the configuration has an address.
    pub addresses: Vec<IpAddr>,
    pub numbering: Numbering,
    /// The part of the first pauses to wait, a random number from 0 to 1. Without it, thousands of daemons that came up
    /// together would be observed at the same moments for ever.
    pub phase: f64,
}

/// Commands to send without waiting in between.
#[derive(Debug, Clone)]
pub struct Batch {
    /// The commands; each answer goes to [`Session::answered`], in this order.
    pub commands: Arc<[Command]>,
    /// Whether to ask for the directory of metric sets after them, for [`Session::listed`].
    pub directory: bool,
}

#[derive(Debug)]
pub struct Session {
    settings: Arc<AgentSettings>,
    connected: Connected,
    sections: Sections,
    stage: Stage,
    /// Decides whether a command would harm the daemon.
    known: Known,
    fingerprint: Fingerprint,
    /// When to probe next if there is nothing else to do.
    next_probe: MonoTime,
    next_resync: MonoTime,
    /// How often it was observed in full, or its plugins were.
    looks: u32,
    pace: Pace,
    /// Whether it has told its version, which stays the same as long as it runs.
    is_version_known: bool,
    /// To be observed, because it may have changed.
    doubtful: Scope,
    /// Metric sets to ask for together with the next probe, so that nothing ever waits for them.
    samples: Vec<String>,
    /// When an aggregator that samples, too, is asked again whether its plugins do.
    next_samples: MonoTime,
    /// To ask for all metric sets that it has of its producers, and whether also for what its stores have taken.
    wants_collected: Option<bool>,
    /// Orders that wait, each with its lease check and the time at which it was passed in.
    orders: VecDeque<(MonoTime, LeaseCheck, Order)>,
    execution: Option<Box<Execution>>,
    exchange: Option<Box<Exchange>>,
    /// How long the daemon has taken to answer a probe, until somebody takes note.
    probed: Option<Duration>,
    /// The last event about the answer that is due; `None` if it is not late.
    silence: Option<Silence>,
    /// An answer that was late has come, and nobody has taken note yet.
    has_broken_silence: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The daemon has not answered anything yet.
    Starting,
    /// It has not been observed yet.
    New,
    Up,
}

/// A batch that is out.
#[derive(Debug)]
struct Exchange {
    question: Question,
    batch: Batch,
    answers: Vec<Response>,
    directory: Option<Vec<SetInfo>>,
    began: MonoTime,
    /// The last sign of life.
    heard: MonoTime,
    /// When the last call for the answer that is due began.
    last_call: Option<MonoTime>,
    /// Whether each answer has the longer deadline.
    is_patient: bool,
}

#[derive(Debug)]
enum Question {
    Probe(Vec<String>),
    /// For all metric sets that it has of its producers.
    Collected,
    /// A look at everything, or at what may have changed.
    Look(Inquiry),
    Changes,
    /// The look at the daemon after the changes.
    LookAfter(Inquiry),
}

/// Takes in messages, answers and the time.
impl Session {
    pub fn new(settings: Arc<AgentSettings>, sections: Sections, connected: Connected, now: MonoTime) -> Session {
        Session {
            settings,
            known: Known::new(connected.numbering),
            connected,
            sections,
            stage: Stage::Starting,
            fingerprint: Fingerprint::default(),
            next_probe: now,
            next_resync: MonoTime::ORIGIN,
            looks: 0,
            pace: Pace::default(),
            is_version_known: false,
            doubtful: Scope::default(),
            samples: Vec::new(),
            next_samples: MonoTime::ORIGIN,
            wants_collected: None,
            orders: VecDeque::new(),
            execution: None,
            exchange: None,
            probed: None,
            silence: None,
            has_broken_silence: false,
        }
    }

    /// How long the daemon has taken to answer a probe, once for each probe.
    pub fn take_probed(&mut self) -> Option<Duration> {
        self.probed.take()
    }

    /// Takes a message, and the lease check for the changes in it. What is for a former connection is void.
    pub fn tell(&mut self, message: Message, lease: LeaseCheck, now: MonoTime) {
        match message {
            Message::Attend(sections) => {
                self.sections = sections;
                self.doubtful = query::everything(sections);
            }
            Message::Sample { session, sets, is_urgent } if session == self.connected.session => {
                self.samples = sets;
                if is_urgent {
                    self.next_probe = MonoTime::ORIGIN;
                }
            }
            Message::Look { session, stores } => {
                self.wants_collected = (session == self.connected.session).then_some(stores);
            }
            Message::Order(order) if order.session == self.connected.session => {
                self.orders.push_back((now, lease, order));
            }
            Message::Sample { .. } | Message::Order(_) => {}
        }
    }

    pub fn answered(&mut self, answer: Response, now: MonoTime) -> Option<Report> {
        self.exchange.as_mut()?.answers.push(answer);
        self.heard(now)
    }

    pub fn listed(&mut self, directory: Vec<SetInfo>, now: MonoTime) -> Option<Report> {
        self.exchange.as_mut()?.directory = Some(directory);
        self.heard(now)
    }

    pub fn broken(&self, reason: String, kind: FailureKind) -> Report {
        match self.stage {
            Stage::Starting => Report::Down { reason: DownReason::Unreachable(reason), kind },
            Stage::New | Stage::Up => Report::down(DownReason::ConnectionLost(reason)),
        }
    }

    /// Gives this session its turn to look at what its changes have done.
    pub fn take_turn(&mut self) {
        if let Some(execution) = &mut self.execution {
            execution.has_turn = true;
        }
    }
}

/// Answers the questions of the driver.
impl Session {
    /// The next commands to send, if any. Has to be asked again whenever something was passed in.
    pub fn next_batch(&mut self, now: MonoTime) -> Option<Batch> {
        if self.exchange.is_some() {
            return None;
        }
        let (question, commands) = match self.stage {
            Stage::Starting => (Question::Probe(Vec::new()), query::probe(self.sections)),
            Stage::New => self.look(),
            Stage::Up => self.next_question(now)?,
        };
        let (directory, is_patient) = match &question {
            Question::Probe(_) | Question::Collected | Question::Changes => (false, self.stage != Stage::Up),
            Question::Look(inquiry) => (inquiry.wants_directory(), self.stage != Stage::Up),
            Question::LookAfter(inquiry) => {
                (inquiry.wants_directory(), self.execution.as_ref().is_some_and(|execution| execution.takes_time))
            }
        };
        let batch = Batch { commands: commands.into(), directory };
        let answers = Vec::with_capacity(batch.commands.len());
        let (began, heard, directory) = (now, now, None);
        let exchange =
            Exchange { question, batch: batch.clone(), answers, directory, began, heard, last_call: None, is_patient };
        self.exchange = Some(Box::new(exchange));
        Some(batch)
    }

    /// When to call [`Session::timeout`] and then [`Session::next_batch`]; `None` while a turn is awaited.
    pub fn deadline(&self) -> Option<MonoTime> {
        match &self.exchange {
            Some(exchange) => Some(self.overdue(exchange)),
            None if self.awaits_turn() => None,
            None => Some(self.next_probe),
        }
    }

    /// Whether changes have yet to be sent, or to be answered.
    pub fn is_changing(&self) -> bool {
        self.orders.iter().any(|(.., order)| !order.changes.is_empty())
            || self.execution.as_ref().is_some_and(|execution| execution.is_changing())
    }

    /// Whether it waits for [`Session::take_turn`]. When thousands of samplers are changed at once, agents look at them
    /// only after all changes.
    pub fn awaits_turn(&self) -> bool {
        let is_due = |execution: &Execution| !execution.is_changing() && !execution.has_turn;
        let is_free = self.exchange.is_none() && self.orders.is_empty() && !self.sections.aggregates;
        is_free && self.execution.as_deref().is_some_and(is_due)
    }
}

impl Session {
    /// Orders come first, then a look at what may have changed, then a probe.
    fn next_question(&mut self, now: MonoTime) -> Option<(Question, Vec<Command>)> {
        if self.execution.is_none()
            && let Some((since, lease, mut order)) = self.orders.pop_front()
        {
            let is_too_late = order.within.is_some_and(|within| now > since + within);
            if is_too_late {
                // The changes count as not tried: the controller orders them again.
                order.changes = Arc::default();
            }
            let mut execution = Execution::begin(order, lease, &self.known, self.connected.numbering);
            execution.is_too_late = is_too_late;
            self.execution = Some(Box::new(execution));
            if self.orders.is_empty() {
                // An idle session keeps no room for orders.
                self.orders = VecDeque::new();
            }
        }
        if let Some(execution) = &mut self.execution {
            let commands = execution.next_commands(self.settings.portion);
            if !commands.is_empty() {
                return Some((Question::Changes, commands));
            }
            if self.awaits_turn() {
                return None;
            }
            let scope = self.execution.as_mut()?.next_scope(self.settings.portion);
            let inquiry = self.inquiry(scope);
            let questions = inquiry.questions();
            return Some((Question::LookAfter(inquiry), questions));
        }
        if self.doubtful != Scope::default() {
            return Some(self.look());
        }
        if let Some(stores) = self.wants_collected.take() {
            let is_harmless = self.known.check([&Command::new(Verb::StoreTimeStats)]).is_ok();
            return Some((Question::Collected, query::ask_for_collected(stores && is_harmless)));
        }
        if now < self.next_probe {
            return None;
        }
        if !self.sections.aggregates && now >= self.next_resync && self.pace.allows(now) {
            self.next_resync = self.resync_after(now, 1.0);
            self.next_probe = self.probe_after(now, 1.0);
            self.doubtful = query::everything(self.sections);
            return Some(self.look());
        }
        self.next_probe = self.probe_after(now, 1.0);
        let samples = std::mem::take(&mut self.samples);
        let mut commands = query::probe(self.sections);
        commands.extend(samples.iter().map(query::ask_for_set));
        Some((Question::Probe(samples), commands))
    }

    fn look(&mut self) -> (Question, Vec<Command>) {
        let doubtful = std::mem::take(&mut self.doubtful);
        let inquiry = self.inquiry(if self.stage == Stage::Up { doubtful } else { query::everything(self.sections) });
        let questions = inquiry.questions();
        (Question::Look(inquiry), questions)
    }

    fn inquiry(&self, scope: Scope) -> Inquiry {
        Inquiry::new(scope, self.sections, self.connected.numbering, !self.is_version_known)
    }

    /// Takes note of a sign of life. If it was the last answer that was due, the answers are read.
    fn heard(&mut self, now: MonoTime) -> Option<Report> {
        self.has_broken_silence |= self.silence.take().is_some();
        let exchange = self.exchange.as_mut()?;
        (exchange.heard, exchange.last_call) = (now, None);
        if !exchange.is_complete() {
            return None;
        }
        let Exchange { question, batch, answers, directory, began, .. } = *self.exchange.take()?;
        let directory = directory.unwrap_or_default();
        if !matches!(question, Question::Probe(_)) {
            batch.commands.iter().zip(&answers).for_each(|(command, answer)| self.known.learn(command, answer));
        }
        match question {
            Question::Probe(_) if self.stage == Stage::Starting => {
                self.stage = Stage::New;
                // Thousands of samplers that nobody has configured have nothing more to tell.
                let is_bare = query::is_bare(&answers, self.sections);
                is_bare.then(|| {
                    self.take_look(&self.inquiry(query::everything(self.sections)), &answers, directory, began, now)
                })
            }
            Question::Probe(samples) => {
                self.probed = Some(now - began);
                if self.pace.allows(now) {
                    let seen = query::read_probe(&answers, self.sections);
                    self.doubtful.include(seen.doubts(&self.fingerprint, self.sections));
                    let Sections { aggregates, samples, .. } = self.sections;
                    self.doubtful.plugins |= aggregates && samples && now >= self.next_samples;
                    if now >= self.next_resync {
                        self.next_resync = self.resync_after(now, 1.0);
                        self.doubtful = query::everything(self.sections);
                    }
                }
                let told = answers.len() - samples.len();
                let collected = query::read_sets(samples, &answers[told..]);
                (told < answers.len()).then_some(Report::Looked { session: self.connected.session, collected })
            }
            Question::Collected => {
                let collected = query::read_collected(&answers)?;
                Some(Report::Looked { session: self.connected.session, collected })
            }
            Question::Look(inquiry) => Some(self.take_look(&inquiry, &answers, directory, began, now)),
            Question::Changes => {
                self.execution.as_mut()?.take_answers(&answers);
                self.end_execution(now)
            }
            Question::LookAfter(inquiry) => {
                let (mut observed, mut seen) = inquiry.read(&answers, directory);
                self.is_version_known |= observed.version.is_some();
                let execution = self.execution.as_mut()?;
                let most = self.fingerprint.cfg_cntr.map(|before| before + execution.count_of_commands());
                if seen.cfg_cntr > most && !inquiry.is_of_the_counter() {
                    // The rest of the commands is somebody else's. The next probe has to see that.
                    seen.cfg_cntr = None;
                    observed.cfg_cntr = observed.cfg_cntr.filter(|_| !execution.has_no_changes());
                }
                self.fingerprint.update(seen);
                execution.take_observation(observed);
                self.end_execution(now)
            }
        }
    }

    fn take_look(
        &mut self,
        inquiry: &Inquiry,
        answers: &[Response],
        directory: Vec<SetInfo>,
        began: MonoTime,
        now: MonoTime,
    ) -> Report {
        let (observed, mut seen) = inquiry.read(answers, directory);
        self.is_version_known |= observed.version.is_some();
        if !inquiry.is_of_everything() {
            // Commands since the last full look may have changed something that was not asked for now. With the
            // old counter here, the next probe notices them.
            seen.cfg_cntr = self.fingerprint.cfg_cntr;
        }
        self.fingerprint = seen;
        self.pace = Pace::after(began, now);
        if inquiry.is_of_everything() || observed.newest.is_some() {
            self.looks += 1;
            let pause = self.sampler_pause();
            self.next_samples = now + pause.max(SAMPLES_REST * (now - began));
        }
        let Connected { session, pid, numbering, phase, .. } = self.connected;
        if self.stage == Stage::Up {
            return Report::Observed { session, observed: Box::new(observed) };
        }
        self.stage = Stage::Up;
        self.next_resync = self.resync_after(now, phase);
        self.next_probe = self.probe_after(now, phase);
        let addresses = std::mem::take(&mut self.connected.addresses);
        Report::Up { session, pid, addresses, numbering, observed: Box::new(observed) }
    }

    /// Ends the order under way if nothing of it is left, or if another order waits. The controller then compares the
    /// daemon anew with what it should be. What was not observed yet is observed after the next order.
    fn end_execution(&mut self, now: MonoTime) -> Option<Report> {
        let is_over =
            |execution: &Execution| execution.is_complete() || (!self.orders.is_empty() && execution.can_end());
        let execution = self.execution.take_if(|execution| is_over(execution))?;
        if execution.is_too_late {
            // The next probe must not be in the way when the changes come again.
            self.next_probe = self.probe_after(now, 1.0);
        }
        let (outcomes, observed, unseen) = execution.end();
        if let Some((.., next)) = self.orders.front_mut() {
            next.scope.include(unseen);
        }
        Some(Report::Done { session: self.connected.session, outcomes, observed: Box::new(observed) })
    }

    /// When to observe the daemon in full next, after a part of the usual pause.
    fn resync_after(&mut self, now: MonoTime, part: f64) -> MonoTime {
        let interval = if self.sections.aggregates { self.settings.resync_interval } else { self.sampler_pause() };
        let at = now + interval.mul_f64(part);
        MonoTime::from_micros(at.as_micros() - at.as_micros() % micros(BEAT))
    }

    /// How long nobody looks whether the plugins sample.
    fn sampler_pause(&self) -> Duration {
        match self.looks < FIRST_LOOKS {
            true => self.settings.first_resync_interval,
            false => self.settings.sampler_resync_interval,
        }
    }

    /// When to probe next, after a part of the usual pause.
    fn probe_after(&self, now: MonoTime, part: f64) -> MonoTime {
        if self.sections.aggregates {
            return now + self.settings.probe_interval.mul_f64(part);
        }
        let next_look = self.pace.after_rest(self.next_resync);
        let at = next_look.min(now + self.settings.sampler_probe_interval.mul_f64(part));
        // An earlier beat could have passed already, and the next probe would follow at once.
        MonoTime::from_micros(at.as_micros().next_multiple_of(micros(BEAT)))
    }
}

impl Exchange {
    /// The command whose answer is due; `None` where it is the directory.
    fn awaited(&self) -> Option<&Command> {
        self.batch.commands.get(self.answers.len())
    }

    fn is_complete(&self) -> bool {
        self.answers.len() >= self.batch.commands.len() && self.directory.is_some() == self.batch.directory
    }
}
