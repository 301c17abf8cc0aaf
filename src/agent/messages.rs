//! What an agent is told, with the check that changes may still be sent, and what it tells of its daemon.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Collected, Observed, Scope, Sections};
use crate::desired::Change;
use crate::ldmsd::Numbering;

/// Tells an agent what to do with its daemon.
#[derive(Debug, Clone)]
pub enum Message {
    /// Observe other sections from now on. Begin with a full observation over the present connection.
    Attend(Sections),
    /// Tell what the aggregator has of some metric sets.
    Sample {
        /// The connection that it is meant for.
        session: u64,
        /// The names of the sets.
        sets: Vec<String>,
        /// Ask at once, and not when the daemon is probed next.
        is_urgent: bool,
    },
    /// Tell all metric sets that the aggregator has of its producers.
    Look {
        /// The connection that it is meant for.
        session: u64,
        /// Tell what its storage policies have taken, too. With 3 000 sets, that takes 0.3 s of its time.
        stores: bool,
    },
    Order(Order),
}

/// Changes to send, and what to observe after them.
#[derive(Debug, Clone)]
pub struct Order {
    /// The connection that it is meant for.
    pub session: u64,
    /// In the order in which they are sent, pipelined; none where the daemon is only to be observed.
    pub changes: Arc<[Change]>,
    /// Observed after the changes.
    pub scope: Scope,
    /// How soon the changes have to be sent, if that matters. A daemon that is busy with an answer may be too late.
    pub within: Option<Duration>,
}

/// Tells whether what was decided may still be sent, which is so as long as no other instance can have taken over. It
/// is asked right before changes are sent, because this process may have slept since the decision.
#[derive(Clone)]
pub struct LeaseCheck(Option<Arc<dyn Fn() -> bool + Send + Sync>>);

impl LeaseCheck {
    pub fn new(is_valid: Arc<dyn Fn() -> bool + Send + Sync>) -> LeaseCheck {
        LeaseCheck(Some(is_valid))
    }

    /// The lease check of an instance that works alone.
    pub fn unlimited() -> LeaseCheck {
        LeaseCheck(None)
    }

    pub fn is_valid(&self) -> bool {
        self.0.as_ref().is_none_or(|is_valid| is_valid())
    }
}

impl fmt::Debug for LeaseCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.is_some() { "LeaseCheck(limited)" } else { "LeaseCheck(unlimited)" })
    }
}

/// Something that has happened to a daemon, or that its agent has done there. The large parts are boxed, since thousands
/// of agents keep room for one.
#[derive(Debug, Clone)]
pub enum Report {
    /// The daemon is up: connected, authenticated and observed in full.
    Up {
        /// The number of this connection; orders for another one are void.
        session: u64,
        /// The daemon's process ID; `None` on 4.4, which does not tell it.
        pid: Option<u32>,
        /// All addresses that the name of its host has now; none if the configuration has an address.
        addresses: Vec<IpAddr>,
        numbering: Numbering,
        observed: Box<Observed>,
    },
    /// The daemon has changed without an order, or it was time to observe it in full.
    Observed { session: u64, observed: Box<Observed> },
    /// An aggregator has told which metric sets it has of its producers.
    Looked { session: u64, collected: Collected },
    /// An [`Order`] is done. Orders are done in the order in which they were given.
    Done {
        session: u64,
        /// The outcomes of the changes that were tried, in order. Changes at the end that have no outcome were not
        /// sent: the lease check said no, or another order was waiting.
        outcomes: Vec<Outcome>,
        /// The daemon's answers about itself after the changes. If another order was waiting, some may be missing: they
        /// come with the observation after that order.
        observed: Box<Observed>,
    },
    /// A connected aggregator is late with an answer, or has given it after all.
    Silence(Silence),
    /// The daemon cannot be reached, or was lost.
    Down { reason: DownReason, kind: FailureKind },
}

/// The class of error behind a [`DownReason`]. Unlike the reason, the kind is not published in etcd.
///
/// The classes overlap, so use [`FailureKind::is_local_fault`] and [`FailureKind::is_rejection`] to test for one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FailureKind {
    /// libmunge is missing on maestro's own host, so the daemon was not contacted.
    LocalFault,
    /// The daemon was reached, but the authentication failed because munged is unavailable on maestro's own host.
    /// Counts both as a local fault and as a rejection.
    LocalFaultInHandshake,
    /// The daemon refused the connection, or failed to authenticate itself.
    Rejected,
    Other,
}

impl FailureKind {
    /// Returns whether the fault is on maestro's own host, and so affects many daemons in the same way.
    pub fn is_local_fault(self) -> bool {
        matches!(self, FailureKind::LocalFault | FailureKind::LocalFaultInHandshake)
    }

    /// Returns whether the daemon is running, but the handshake with it failed.
    pub fn is_rejection(self) -> bool {
        matches!(self, FailureKind::Rejected | FailureKind::LocalFaultInHandshake)
    }
}

impl Report {
    /// Returns a [`Report::Down`] that is neither a local fault nor a rejection.
    pub fn down(reason: DownReason) -> Report {
        Report::Down { reason, kind: FailureKind::Other }
    }
}

/// How long a connected aggregator has kept its agent waiting for an answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Silence {
    /// For a second. An aggregator that is well answers within milliseconds, unless it is busy.
    Begins,
    /// For longer than it should. The connection is kept for a while, in case the aggregator is only slow.
    Overdue(DownReason),
    Ends,
}

/// How a change went.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// Every command succeeded.
    Applied,
    /// The daemon has answered that it is so already.
    Needless,
    /// A command was refused. This is the first refused command of the change.
    Refused {
        /// The index of the command in the change.
        step: usize,
        code: i32,
        text: String,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DownReason {
    /// No connection could be made, and nothing says whether the daemon runs.
    Unreachable(String),
    /// Nothing listens at its address.
    Refused(String),
    ConnectionLost(String),
    /// It is connected but does not answer.
    Silent(String),
}

/// The host takes connections, so it is the daemon that does not answer.
const HANGS: &str = "its ldmsd takes connections and answers nothing. Restart its service";

impl DownReason {
    /// The daemon hangs. The text tells, since releases that run side by side know no other reasons.
    pub fn hangs() -> DownReason {
        DownReason::Unreachable(HANGS.to_owned())
    }

    /// Whether the daemon is only silent, so that it may well be alive and out of reach.
    pub fn is_silence(&self) -> bool {
        matches!(self, DownReason::Unreachable(_) | DownReason::Silent(_))
    }
}

impl fmt::Display for DownReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DownReason::Unreachable(text) | DownReason::Refused(text) => write!(f, "cannot be reached: {text}"),
            DownReason::ConnectionLost(text) => write!(f, "connection lost: {text}"),
            DownReason::Silent(text) => write!(f, "does not answer: {text}"),
        }
    }
}
