//! Answers whether a daemon responds. [`crate::controller::failure_detector`] decides when a silence is a failure.

use std::time::Duration;

use crate::agent::FailureKind;
use crate::report::DownReason;
use crate::util::{MonoTime, Name};

#[derive(Debug, Default)]
pub(crate) enum Contact {
    /// The daemon has neither responded nor refused the connection yet.
    #[default]
    Unknown,
    Responding,
    /// The daemon responds, but maestro cannot read its state. An aggregator keeps its producers, and gets no others.
    Unreadable,
    /// The reply of an aggregator is late. It may be busy or cut off from maestro, and keeps its producers.
    Silent(Box<Suspect>),
    /// The daemon is down, but may still hold its connections. Has the silence in which an aggregator failed.
    Hung(Option<Box<Suspect>>),
    /// The daemon has closed or refused the connection.
    Gone,
}

/// The summary of a [`Contact`] whose changes are failures and returns.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Health {
    #[default]
    Unknown,
    Up,
    Down,
}

impl Contact {
    /// Returns the contact of a daemon that is down.
    pub(crate) fn lost(reason: &DownReason, silence: Option<Box<Suspect>>) -> Contact {
        if reason.may_be_alive() { Contact::Hung(silence) } else { Contact::Gone }
    }

    pub(crate) fn health(&self) -> Health {
        match self {
            Contact::Unknown | Contact::Unreadable => Health::Unknown,
            Contact::Responding | Contact::Silent(_) => Health::Up,
            Contact::Hung(_) | Contact::Gone => Health::Down,
        }
    }

    /// Returns whether the daemon keeps its work. It need not respond.
    pub(crate) fn is_up(&self) -> bool {
        self.health() == Health::Up
    }

    pub(crate) fn is_down(&self) -> bool {
        self.health() == Health::Down
    }

    pub(crate) fn is_unreadable(&self) -> bool {
        matches!(self, Contact::Unreadable)
    }

    /// Returns whether the daemon is down, and its peers may not know that.
    pub(crate) fn is_hung(&self) -> bool {
        matches!(self, Contact::Hung(_))
    }

    /// Returns the current silence of an aggregator, which outlasts its failure.
    pub(crate) fn silence(&self) -> Option<&Suspect> {
        match self {
            Contact::Silent(suspect) | Contact::Hung(Some(suspect)) => Some(suspect),
            _ => None,
        }
    }

    pub(crate) fn silence_mut(&mut self) -> Option<&mut Suspect> {
        match self {
            Contact::Silent(suspect) | Contact::Hung(Some(suspect)) => Some(suspect),
            _ => None,
        }
    }

    /// Ends the current silence, and returns it.
    pub(crate) fn take_silence(&mut self) -> Option<Box<Suspect>> {
        let (contact, silence) = match std::mem::take(self) {
            Contact::Silent(suspect) => (Contact::Responding, Some(suspect)),
            Contact::Hung(silence) => (Contact::Hung(None), silence),
            other => (other, None),
        };
        *self = contact;
        silence
    }

    /// Returns whether the daemon is silent, and may only be busy.
    pub(crate) fn is_excused(&self, now: MonoTime) -> bool {
        self.silence().is_some_and(|suspect| now < suspect.excused_until)
    }

    /// Returns whether a request has timed out, although the daemon is up.
    pub(crate) fn has_timed_out(&self) -> bool {
        self.silence().is_some_and(|suspect| matches!(suspect.phase, Phase::Excused { .. } | Phase::TimedOut { .. }))
    }

    /// Returns whether a response is worth waiting for: the daemon is up, and has not timed out beyond its excuse.
    pub(crate) fn answers(&self) -> bool {
        self.is_up()
            && self.silence().is_none_or(|suspect| matches!(suspect.phase, Phase::Late | Phase::Excused { .. }))
    }

    /// Returns since when a daemon that is up has been silent, if neither an excuse nor a sample suggests that it works.
    pub(crate) fn in_doubt_since(&self) -> Option<MonoTime> {
        match self.silence()? {
            Suspect { phase: Phase::TimedOut { .. }, proof: None, since, .. } => Some(*since),
            _ => None,
        }
    }
}

/// One silence of an aggregator.
#[derive(Debug)]
pub(crate) struct Suspect {
    /// When the unanswered request was sent.
    pub(crate) since: MonoTime,
    /// Until when the silence is no sign of a failure ([`crate::controller::failover::patience`]).
    pub(crate) excused_until: MonoTime,
    pub(crate) limits: SilenceLimits,
    pub(crate) phase: Phase,
    pub(crate) partners: Partners,
    pub(crate) proof: Option<ProofOfLife>,
    pub(crate) last_probe_at: MonoTime,
    /// When the silence was first broken on a new connection. The full query that follows can take much longer.
    pub(crate) answered_at: Option<MonoTime>,
    /// The host has not accepted a connection, which it does however busy the process is.
    pub(crate) was_unreachable: bool,
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct SilenceLimits {
    /// The longest silence that a failover would not cure.
    pub(crate) harmless: Duration,
    /// The longest silence that counts as the work of the aggregator.
    pub(crate) limit: Duration,
}

impl Suspect {
    pub(crate) fn new(since: MonoTime, excused_until: MonoTime, limits: SilenceLimits) -> Suspect {
        Suspect {
            since,
            excused_until,
            limits,
            phase: Phase::Late,
            partners: Partners::Available,
            proof: None,
            last_probe_at: MonoTime::ORIGIN,
            answered_at: None,
            was_unreachable: false,
        }
    }

    pub(crate) fn duration(&self, now: MonoTime) -> Duration {
        self.answered_at.unwrap_or(now) - self.since
    }
}

/// Whether another member of a suspect's group could take over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Partners {
    /// One responds, or the group has no other member. A sole aggregator cannot lose producers by a wrong verdict.
    Available,
    /// None responds, but one is only busy.
    Busy,
    Unresponsive,
    /// All have closed their connections, which shows no fault of the network.
    Exited,
}

#[derive(Debug)]
pub(crate) enum Phase {
    /// A reply has been outstanding for [`crate::agent::LATE_REPLY_AGE`], but the agent has not timed out.
    Late,
    /// The agent has timed out, but the suspect may only be busy.
    Excused {
        error: AgentError,
        timed_out_at: MonoTime,
    },
    /// The agent has timed out. Without further evidence, the suspect has failed at `deadline`.
    TimedOut {
        error: AgentError,
        deadline: MonoTime,
        /// The aggregator's group, once a warning has been reported.
        warned_group: Option<Name>,
    },
    Failed {
        at: MonoTime,
    },
    /// The agent has reported again since the failure, so the downstream aggregator needs no more probes.
    Closed,
}

/// An agent's report that a request has timed out, or that it has no connection.
#[derive(Debug, Clone)]
pub(crate) struct AgentError {
    pub(crate) reason: DownReason,
    pub(crate) kind: FailureKind,
    /// Whether the agent keeps waiting on its connection.
    pub(crate) is_connected: bool,
}

/// The newest sample that the downstream aggregator has fetched from an unresponsive aggregator. With long intervals,
/// it may be older than the unanswered request.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ProofOfLife {
    pub(crate) fetched_after: MonoTime,
    /// When the aggregator counts as failed, unless another sample arrives.
    pub(crate) expires_at: MonoTime,
}
