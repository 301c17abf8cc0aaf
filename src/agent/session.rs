//! The state machine for one connection to a daemon. It has no socket and no clock.
//!
//! The caller passes in messages, responses and timeouts through the `on_*` methods. After each of them, the caller
//! sends [`Session::next_batch`] and sets its timer to [`Session::next_deadline`]. One batch is in flight at a time,
//! and its commands are pipelined.
//!
//! | Module | Job |
//! |---|---|
//! | [`requests`] | chooses the next batch |
//! | [`exchange`] | collects the responses to the batch in flight |
//! | [`responses`] | turns a complete set of responses into a report |
//! | [`schedule`] | decides when probes and resyncs are due |
//! | [`silence`] | detects a daemon that has stopped responding |

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

pub use self::exchange::Batch;
use self::exchange::Exchange;
use self::schedule::PollSchedule;
use self::set_memory::MemoryReading;
use self::silence::ReportedDelay;
pub(crate) use self::silence::{LATE_REPLY_AGE, MAX_PATIENCE};
use super::execution::Execution;
use super::inbox::Work;
use super::query::{Fingerprint, StatusQuery, Unreadable, full_scope};
use super::{AgentSettings, FailureKind, Inbox, Report, Scope, Sections};
use crate::ldmsd::Numbering;
use crate::ldmsd::hazards::HazardContext;
use crate::report::{DownCause, DownReason};
use crate::util::MonoTime;

mod exchange;
mod requests;
mod responses;
mod schedule;
mod set_memory;
mod silence;
#[cfg(test)]
mod tests;

/// What is known about a connection when it has just been established.
#[derive(Debug, Clone)]
pub struct ConnectionInfo {
    /// The unique ID of the connection. Messages with another ID are ignored.
    pub session: u64,
    /// The daemon's process ID; `None` for LDMS 4.4, which does not report it.
    pub pid: Option<u32>,
    /// All addresses that the host name currently resolves to. Empty if the host is configured as an IP address.
    pub addresses: Vec<IpAddr>,
    pub numbering: Numbering,
    /// A random factor from 0 to 1 for the first polling intervals. Without it, thousands of daemons that came up
    /// together would always be polled at the same moments.
    pub phase: f64,
}

/// Decides what to send to one connected daemon, and what to report about it.
#[derive(Debug)]
pub struct Session {
    settings: Arc<AgentSettings>,
    connection: ConnectionInfo,
    sections: Sections,
    stage: Stage,
    /// The daemon state that decides whether a command would harm the daemon.
    hazards: HazardContext,
    /// The counters as of the last status query. Each probe is compared with them.
    fingerprint: Fingerprint,
    /// The memory and the threads that the daemon was started with are queried only once.
    is_startup_known: bool,
    set_memory: Option<Box<MemoryReading>>,
    schedule: PollSchedule,
    /// The parts of the daemon that may have changed, and must be queried again.
    stale: Scope,
    /// The requests of the controller that have not been sent yet.
    waiting: Work,
    /// When the waiting order arrived.
    ordered_at: MonoTime,
    batches_since_probe: u8,
    /// How many orders have gone before the waiting listing of metric sets.
    orders_before_listing: u8,
    /// Whether the last batch took longer than the deadline of a probe.
    was_blocked: bool,
    /// The order that is being carried out.
    execution: Option<Box<Execution>>,
    /// The batch in flight.
    exchange: Option<Box<Exchange>>,
    /// The response time of the last probe, until the caller takes it.
    probe_latency: Option<Duration>,
    reported_delay: ReportedDelay,
    /// Whether a late response has arrived, until the caller takes this flag.
    has_late_response_arrived: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The daemon has not responded to its first probe yet.
    FirstProbe,
    /// The first full status query has not completed yet.
    FirstQuery,
    /// [`Report::Up`] has been returned.
    Up,
}

impl Session {
    pub fn new(settings: Arc<AgentSettings>, sections: Sections, connection: ConnectionInfo, now: MonoTime) -> Session {
        Session {
            settings,
            hazards: HazardContext::new(connection.numbering),
            connection,
            sections,
            stage: Stage::FirstProbe,
            fingerprint: Fingerprint::default(),
            is_startup_known: false,
            set_memory: None,
            schedule: PollSchedule::new(now),
            stale: Scope::default(),
            waiting: Work::default(),
            ordered_at: now,
            batches_since_probe: 1,
            orders_before_listing: 0,
            was_blocked: false,
            execution: None,
            exchange: None,
            probe_latency: None,
            reported_delay: ReportedDelay::OnTime,
            has_late_response_arrived: false,
        }
    }

    /// Handles the controller's messages, except for the lookups, which need connections of their own.
    pub(crate) fn on_inbox(&mut self, inbox: Inbox, now: MonoTime) {
        if let Some(sections) = inbox.sections {
            self.sections = sections;
            self.stale = full_scope(sections);
        }
        if inbox.session != self.connection.session {
            return;
        }
        if inbox.work.order.is_some() {
            self.ordered_at = now;
        }
        if inbox.work.probe.is_urgent {
            self.schedule.probe_immediately();
        }
        self.waiting.merge(inbox.work);
    }

    /// Returns the [`Report::Down`] for a connection that has failed. If the daemon has not completed its first probe,
    /// this counts as a failed attempt to connect, of the given `kind`.
    pub fn on_connection_error(&self, cause: DownCause, kind: FailureKind) -> Report {
        match self.stage {
            Stage::FirstProbe => Report::Down { reason: DownReason::Unreachable(cause), kind },
            Stage::FirstQuery | Stage::Up => Report::down(DownReason::ConnectionLost(cause)),
        }
    }

    /// Returns the report that ends a session in which the daemon's state cannot be read.
    pub fn on_unreadable(&mut self, cause: Unreadable) -> Report {
        let outcomes = self.execution.take().map_or_default(|execution| execution.finish().0);
        Report::Unreadable { outcomes, cause: Box::new(cause) }
    }

    /// Returns when to call [`Session::on_timeout`] and then [`Session::next_batch`], or `None` while the session waits
    /// for [`Session::allow_read_back`].
    pub fn next_deadline(&self) -> Option<MonoTime> {
        match &self.exchange {
            Some(exchange) => Some(self.response_deadline(exchange)),
            None if self.awaits_read_back() => None,
            None => Some(self.schedule.next_probe()),
        }
    }

    /// Returns whether changes remain to be sent or answered.
    pub(crate) fn has_pending_changes(&self) -> bool {
        self.waiting.has_changes() || self.execution.as_deref().is_some_and(Execution::has_pending_changes)
    }

    /// Returns whether the session waits for [`Session::allow_read_back`]. Only samplers wait: when thousands of them
    /// are changed at once, all changes go out before any read-back.
    pub fn awaits_read_back(&self) -> bool {
        let Some(execution) = &self.execution else { return false };
        let is_idle = self.exchange.is_none();
        !self.sections.aggregates && is_idle && !execution.has_pending_changes() && !execution.may_read_back
    }

    /// Lets the current order proceed to its read-back, the status query that follows its changes.
    pub fn allow_read_back(&mut self) {
        if let Some(execution) = &mut self.execution {
            execution.may_read_back = true;
        }
    }

    /// Returns the response time of the last probe, once for each probe.
    pub(crate) fn take_probe_latency(&mut self) -> Option<Duration> {
        self.probe_latency.take()
    }

    fn status_query(&self, scope: Scope) -> StatusQuery {
        let scope = Scope { at_start: scope.at_start && !self.is_startup_known, ..scope };
        StatusQuery::new(scope, self.sections, self.connection.numbering, self.hazards.build().is_none())
    }
}
