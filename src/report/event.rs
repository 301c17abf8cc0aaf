//! An event: something that happens once.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tracing::{info, warn};

use super::code::Code;
use super::details::Details;
use crate::util::words::pluralize;
use crate::util::{Name, NameSet, printable, serde_hostlist};

/// The target of log messages that must not be copied to the event log. They may contain secrets, or are recorded
/// already.
pub(crate) const LOG_ONLY: &str = "maestro::log_only";

/// An event for operators, as built from an entry of the [`catalog`](super::catalog).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClusterEvent {
    /// The start and the end of a condition have the code of that condition.
    pub code: Code,
    pub is_warning: bool,
    /// Whether the warning is the start of a critical condition.
    pub is_critical: bool,
    /// Whether the event is one step of an action that other events report. Only the debug log shows it.
    pub is_step: bool,
    /// Whether the event repeats the previous one of its kind. The log shows it, but the list of events does not.
    pub is_repeated: bool,
    /// Whether the event is the end of the problem that `code` names.
    pub is_resolved: bool,
    /// What happened, without a final period.
    pub what: String,
    /// The cause, the effect and the action, as complete sentences.
    pub advice: String,
    pub daemons: NameSet,
    /// The affected group of aggregators, if there is exactly one.
    pub group: Option<Name>,
    /// As in [`Condition::object`](super::Condition::object), so that the end of a condition finds its start.
    pub object: String,
    /// The producers that move because of the event.
    pub moves: Vec<Moving>,
    /// The producers that are no longer collected.
    pub uncollected: NameSet,
    /// The samples that were lost in the outage that this event ends.
    pub gap: Option<Box<Gap>>,
    /// For each plugin of a sampler that has restarted, the time that its lost samples stand for, in milliseconds since
    /// the epoch. Only the record of gaps counts that, as it does the outages of samplers.
    pub unsampled_ms: Vec<Range<u64>>,
    /// Whether samples may have been lost that `gap` does not count.
    pub is_loss_unknown: bool,
    /// Whether a CSV store has exited, which loses its buffered rows unless it was stopped cleanly.
    pub may_lose_buffers: bool,
    /// Lines from a file or another program. They may contain secrets, so they are logged but not put in the event log.
    pub quoted: Vec<String>,
    pub measured: Option<MetricUpdate>,
    pub details: Details,
}

/// Producers that move from one aggregator to another.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Moving {
    pub from: Name,
    pub to: Name,
    #[serde(with = "serde_hostlist")]
    pub producers: NameSet,
}

/// An estimate of the samples that never arrived.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    pub samples: u64,
    /// The times of the last sample before the gap and the first one after it, in milliseconds since the epoch.
    pub from_ms: u64,
    pub until_ms: u64,
    #[serde(with = "serde_hostlist")]
    pub samplers: NameSet,
    /// The loss of each sampler, where it is known. The event log does not keep this.
    #[serde(skip)]
    pub each: BTreeMap<Name, SamplerGap>,
}

/// The time that the lost samples of one sampler stand for, and the number of its metric sets that have lost any.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SamplerGap {
    pub from_ms: u64,
    pub until_ms: u64,
    pub sets: usize,
}

/// The contribution of an event to the Prometheus metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MetricUpdate {
    /// Producers have moved. The value is the `reason` label.
    Moves(&'static str),
    /// A failover has completed after this time.
    Takeover(Duration),
    /// A daemon has rejected a command. The value is the `command` label.
    Refusal(&'static str),
}

/// Logs an event with its code, daemons and group as fields. A macro, because `tracing` needs a constant target.
macro_rules! log_event {
    ($target:expr, $event:expr) => {{
        let event: &ClusterEvent = $event;
        let code = event.code.as_str();
        let daemons = event.daemons.folded();
        let group = event.group.as_ref().map(Name::as_str);
        let resolved = event.is_resolved;
        let text = event.in_log();
        if event.is_warning {
            warn!(target: $target, code, daemons, group, resolved, "{text}");
        } else {
            info!(target: $target, code, daemons, group, resolved, "{text}");
        }
    }};
}

impl ClusterEvent {
    /// Returns the message on one line. Control characters are escaped, because a daemon may have supplied a part of
    /// it.
    pub fn line(&self) -> String {
        join_sentences(&self.what, &self.advice)
    }

    /// Returns the message for the log, with the quoted lines below it.
    pub fn in_log(&self) -> String {
        let quoted: String = self.quoted.iter().map(|line| format!("\n    {line}")).collect();
        self.line() + &quoted
    }

    /// Logs the event. For code without access to [`EventRecorder`](super::EventRecorder): the
    /// [`EventLogLayer`](super::EventLogLayer) copies the event to the event log.
    pub fn log(&self) {
        log_event!(module_path!(), self);
    }

    /// Logs the event without copying it to the event log.
    pub(crate) fn log_only(&self) {
        log_event!(LOG_ONLY, self);
    }

    /// Adds the samples that were lost in the outage that this event ends.
    pub fn with(self, gap: Option<Gap>) -> ClusterEvent {
        self.with_loss(gap, false)
    }

    /// Like [`Self::with`]. The count is partial if the loss `began_unseen` by this maestro instance.
    pub(crate) fn with_loss(mut self, gap: Option<Gap>, began_unseen: bool) -> ClusterEvent {
        let Some(gap) = gap else {
            let text =
                "The number of samples that were lost is unknown, because maestro could not observe the whole gap.";
            return if began_unseen { self.with_uncounted_loss(text) } else { self };
        };
        if !self.advice.is_empty() {
            self.advice.push(' ');
        }
        self.is_loss_unknown |= began_unseen;
        let bound = if self.is_loss_unknown { "At least" } else { "About" };
        let verb = if gap.samples == 1 { "was" } else { "were" };
        let samplers = pluralize(gap.samplers.len(), "sampler");
        self.advice += &format!("{bound} {} from {samplers} {verb} lost.", pluralize(gap.samples, "sample"));
        ClusterEvent { gap: Some(Box::new(gap)), ..self }
    }

    /// Adds, if `is_possible`, that an aggregator may have stood still while it did not respond.
    pub(crate) fn with_possible_loss_in_silence(self, is_possible: bool) -> ClusterEvent {
        let text = "It is unknown whether samples were lost while it did not respond. Check the stored data.";
        if is_possible { self.with_uncounted_loss(text) } else { self }
    }

    /// Adds, if `is_possible`, a loss for which maestro has nothing to count by.
    pub(crate) fn with_uncountable_loss(self, is_possible: bool) -> ClusterEvent {
        let text = "maestro cannot count all samples that were lost. Check the stored data.";
        if is_possible { self.with_uncounted_loss(text) } else { self }
    }

    /// Adds, if `is_possible`, the rows that a CSV store had received and not written.
    pub(crate) fn with_lost_buffers(self, is_possible: bool) -> ClusterEvent {
        let text = "If the ldmsd crashed, the rows that its CSV store had buffered were lost too.";
        if is_possible { ClusterEvent { may_lose_buffers: true, ..self.with_sentence(text) } } else { self }
    }

    fn with_uncounted_loss(self, text: &str) -> ClusterEvent {
        ClusterEvent { is_loss_unknown: true, ..self.with_sentence(text) }
    }

    fn with_sentence(mut self, text: &str) -> ClusterEvent {
        if !self.advice.is_empty() {
            self.advice.push(' ');
        }
        self.advice += text;
        self
    }

    /// Sets the affected daemons.
    pub fn of<'n>(self, daemons: impl IntoIterator<Item = &'n Name>) -> ClusterEvent {
        ClusterEvent { daemons: daemons.into_iter().cloned().collect(), ..self }
    }

    pub(crate) fn in_group(self, group: &Name) -> ClusterEvent {
        ClusterEvent { group: Some(group.clone()), ..self }
    }
}

/// The builder that catalog entries use.
impl ClusterEvent {
    pub(super) fn info(what: impl Into<String>) -> ClusterEvent {
        ClusterEvent { what: what.into(), ..ClusterEvent::default() }
    }

    pub(super) fn warning(what: impl Into<String>) -> ClusterEvent {
        ClusterEvent { is_warning: true, ..ClusterEvent::info(what) }
    }

    /// Creates the event for the end of a problem.
    pub(super) fn resolved(what: impl Into<String>) -> ClusterEvent {
        ClusterEvent { is_resolved: true, ..ClusterEvent::info(what) }
    }

    pub(super) fn advice(self, advice: impl Into<String>) -> ClusterEvent {
        ClusterEvent { advice: advice.into(), ..self }
    }

    pub fn measured(self, measured: MetricUpdate) -> ClusterEvent {
        ClusterEvent { measured: Some(measured), ..self }
    }

    pub(super) fn declared(self, code: Code, details: Details) -> ClusterEvent {
        ClusterEvent { code, details, ..self }
    }
}

/// Joins a summary without a final period and the sentences that follow it.
pub(super) fn join_sentences(what: &str, advice: &str) -> String {
    let separator = if advice.is_empty() { "" } else { ". " };
    printable(&format!("{what}{separator}{advice}")).into_owned()
}
