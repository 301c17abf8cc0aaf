//! The interface between the controller and an agent: [`Message`]s go to the agent, and [`Report`]s come back.
//!
//! A `session` field holds the ID of a connection, as announced in [`Report::Up`]. An agent ignores messages for any
//! connection other than its current one.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use super::query::message_counts::MessageCounts;
use super::{Collected, Observed, Scope, Sections, Unreadable};
use crate::config::model::MessagingService;
use crate::desired::Change;
use crate::ldmsd::Numbering;
use crate::ldmsd::codec::{Counter, MetricList};
use crate::report::DownReason;
use crate::util::Name;

/// A request from the controller to an agent.
#[derive(Debug, Clone)]
pub enum Message {
    /// Query the daemon for these roles from now on, starting with a full status query on the current connection.
    SetSections(Sections),
    /// Query an aggregator for the state of some metric sets. The result is a [`Report::Sets`].
    QuerySets {
        session: u64,
        /// The names of the metric sets.
        sets: Vec<String>,
        /// Whether to query immediately instead of with the next scheduled probe.
        is_urgent: bool,
    },
    /// Read the metric names of a set, on a connection of its own. Success yields a [`Report::Metrics`].
    LookUp { set: String },
    /// Read from a set of `dstat` how many bytes the daemon has written, on a connection of its own. Success yields a
    /// [`Report::Written`].
    ReadWritten { set: String },
    /// Read what these services have received, on a connection of its own. The result is a [`Report::Counts`].
    CountMessages(Vec<MessagingService>),
    /// Query an aggregator for all metric sets that it collects. The result is a [`Report::Sets`].
    ListSets {
        session: u64,
        /// Whether to query the write statistics (`store_time_stats`) of the storage policies too. With 3,000 sets,
        /// that takes the aggregator 0.3 s.
        stores: bool,
        /// Whether to query the counters of each set's fetches (`update_time_stats`) too.
        fetches: bool,
        /// The storage policies whose plugins are to report how many rows they have sent (`strgp_pi_stats`).
        senders: Vec<Name>,
    },
    /// Apply changes. The result is a [`Report::Done`], before which the connection must get no further order.
    ApplyRequest(ApplyRequest),
}

/// An *order*: changes to apply to a daemon, and what to read back afterwards.
#[derive(Debug, Clone)]
pub struct ApplyRequest {
    /// The connection that the order is meant for.
    pub session: u64,
    /// The changes, which are pipelined in this order. Empty if the order only queries the daemon.
    pub changes: Arc<[Change]>,
    /// What to read back after the changes.
    pub scope: Scope,
    /// How long the order may wait behind earlier requests before its changes are skipped; `None` for no limit.
    pub within: Option<Duration>,
    /// Whether a `load` or `config` of the order has outlasted `AgentSettings::timeout` before, and gets minutes now.
    pub has_slow_plugin: bool,
}

/// An event from an agent to the controller. Large fields are boxed, because each of thousands of agents reserves space
/// for a report.
#[derive(Debug, Clone)]
pub enum Report {
    /// The result of a [`Message::LookUp`].
    Metrics(MetricList),
    /// The result of a [`Message::ReadWritten`].
    Written(Counter),
    /// The result of a [`Message::CountMessages`].
    Counts(MessageCounts),
    /// An aggregator has responded to its first probe. [`Report::Up`] or [`Report::Down`] follows.
    FirstResponse,
    /// The daemon is connected, authenticated and fully observed.
    Up {
        /// The ID of the new connection.
        session: u64,
        /// The daemon's process ID; `None` for LDMS 4.4, which does not report it.
        pid: Option<u32>,
        /// All addresses that the host name currently resolves to. Empty if the host is configured as an IP address.
        addresses: Vec<IpAddr>,
        numbering: Numbering,
        observed: Box<Observed>,
    },
    /// The result of a status query that no [`ApplyRequest`] asked for: the daemon may have changed, or the periodic
    /// full query was due.
    Observed { session: u64, observed: Box<Observed> },
    /// The metric sets that an aggregator collects, as requested by [`Message::QuerySets`] or [`Message::ListSets`].
    Sets { session: u64, collected: Collected },
    /// An [`ApplyRequest`] is finished.
    Done {
        session: u64,
        /// The outcome of each change that was attempted, in order. Any remaining changes were not sent, because the
        /// lease check failed, the daemon was busy, or [`ApplyRequest::within`] had passed.
        outcomes: Vec<Outcome>,
        /// The result of the read-back.
        observed: Box<Observed>,
    },
    /// A connected aggregator is late with a response, or has responded after being late.
    Silence(Silence),
    /// The daemon responds, but its state is unknown. The agent closes the connection, and tries again later.
    Unreadable {
        /// As in [`Report::Done`], if the response belongs to the read-back of an order.
        outcomes: Vec<Outcome>,
        cause: Box<Unreadable>,
    },
    /// The connection is lost, or an attempt to connect has failed. The agent keeps trying to connect.
    Down { reason: DownReason, kind: FailureKind },
}

impl Report {
    /// Returns a [`Report::Down`] that is neither a local fault nor a rejection.
    pub fn down(reason: DownReason) -> Report {
        Report::Down { reason, kind: FailureKind::Other }
    }

    /// Returns whether the agent has no connection after this report.
    pub fn ends_session(&self) -> bool {
        matches!(self, Report::Down { .. } | Report::Unreadable { .. })
    }
}

/// A change in the responsiveness of a connected aggregator. See [`Session::on_timeout`](super::Session::on_timeout)
/// for the timeline.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Silence {
    /// A response has been outstanding for a second. A healthy aggregator responds within milliseconds unless it is
    /// busy.
    Late,
    /// The response has missed its deadline. The agent stays connected for a while, in case the daemon is only slow.
    Overdue(DownReason),
    /// The late response has arrived.
    Recovered,
}

/// The result of one change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// Every command succeeded.
    Applied,
    /// The daemon responded that it was already in the desired state.
    AlreadyApplied,
    /// A command was refused. The fields describe the first refused command of the change.
    Refused {
        /// The index of the command in the change.
        step: usize,
        code: i32,
        text: String,
    },
    /// The change was not sent, because one of its commands would harm the daemon or does not exist there.
    Withheld {
        /// The index of that command in the change.
        step: usize,
        reason: String,
    },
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
    pub(crate) fn is_local_fault(self) -> bool {
        matches!(self, FailureKind::LocalFault | FailureKind::LocalFaultInHandshake)
    }

    /// Returns whether the daemon is running, but the handshake with it failed.
    pub(crate) fn is_rejection(self) -> bool {
        matches!(self, FailureKind::Rejected | FailureKind::LocalFaultInHandshake)
    }
}
