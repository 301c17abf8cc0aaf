//! Detects a daemon that has stopped responding. [`Session::on_timeout`] describes the reports that follow.
//!
//! Timeouts apply to each response, not to the whole batch, so a daemon that responds slowly but steadily never times
//! out. Whether a silent aggregator has failed or is only out of maestro's reach is for the controller to decide.

use std::time::Duration;

use super::exchange::Exchange;
use super::{Session, Stage};
use crate::agent::execution::is_slow;
use crate::agent::query::lists_all_objects;
use crate::agent::{Report, Silence};
use crate::ldmsd::Command;
use crate::report::DownCause;
use crate::report::DownReason;
use crate::util::MonoTime;

/// The last part of each timeout, which must pass while this process is running. If the process was suspended or got no
/// CPU time, the response may have arrived without being read.
const GRACE_PERIOD: Duration = Duration::from_millis(250);

/// How long an aggregator may take to respond before [`Silence::Late`]. The controller then queries other daemons to
/// find out whether the aggregator still works.
pub(crate) const LATE_REPLY_AGE: Duration = Duration::from_secs(1);

/// The longest wait for an aggregator that may only be busy.
pub(crate) const MAX_PATIENCE: Duration = Duration::from_mins(1);

/// The longest wait for a plugin whose configuration has outlasted the usual timeout before.
const SLOW_PLUGIN_TIMEOUT: Duration = Duration::from_mins(10);

/// Which delay of the outstanding response has been reported to the controller.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ReportedDelay {
    OnTime,
    /// [`Silence::Late`] has been reported.
    Late,
    /// [`Silence::Overdue`] has been reported.
    Overdue,
}

impl Session {
    /// Returns a report if the outstanding response has timed out. Call this at [`Session::next_deadline`]; an earlier
    /// call does nothing.
    ///
    /// An aggregator that is up and then hangs causes three reports. The times are the defaults, counted from when the
    /// wait for the response began:
    ///
    /// | Time | Setting | Report |
    /// |---|---|---|
    /// | 1 s | | [`Silence::Late`] |
    /// | 3 s, or 15 s for a slow command | `probe_deadline` or `timeout` | [`Silence::Overdue`] |
    /// | 15 s | `timeout` | [`Report::Down`] with [`DownReason::Silent`] |
    ///
    /// The controller usually reaches its verdict before the third report, and then replaces the agent. For the only
    /// aggregator of a group, the third report waits for [`MAX_PATIENCE`]: a slow store can delay every response.
    ///
    /// A response before the last step leads to [`Silence::Recovered`]; see [`Session::take_end_of_silence`]. After
    /// `Report::Down`, the agent closes the connection and reconnects with backoff. While the aggregator still hangs,
    /// each attempt ends in another `Report::Down`, usually because the handshake times out.
    ///
    /// Samplers, and daemons that are not up yet, cause only `Report::Down`, at the time of the second row.
    pub fn on_timeout(&mut self, now: MonoTime) -> Option<Report> {
        let exchange = self.exchange.as_deref()?;
        if now < self.response_deadline(exchange) {
            return None;
        }
        if exchange.grace_since.is_none() {
            self.exchange.as_mut()?.grace_since = Some(now);
            return None;
        }
        let cause = self.timeout_cause(exchange);
        let silence = match (self.stage, self.reported_delay) {
            (Stage::FirstProbe, _) => return Some(Report::down(DownReason::Unreachable(cause))),
            (Stage::Up, ReportedDelay::OnTime) if self.sections.aggregates => {
                self.reported_delay = ReportedDelay::Late;
                Silence::Late
            }
            (Stage::Up, ReportedDelay::Late) => {
                self.reported_delay = ReportedDelay::Overdue;
                Silence::Overdue(DownReason::Silent(cause))
            }
            _ => return Some(Report::down(DownReason::Silent(cause))),
        };
        // The next step has a grace period of its own.
        self.exchange.as_mut()?.grace_since = None;
        Some(Report::Silence(silence))
    }

    /// Returns `true` once after a late response has arrived. The caller must then report [`Silence::Recovered`], ahead
    /// of any report that the response itself has caused.
    pub fn take_end_of_silence(&mut self) -> bool {
        std::mem::take(&mut self.has_late_response_arrived)
    }

    /// Returns how long ago the batch in flight was sent, or zero if there is none.
    pub(crate) fn time_in_flight(&self, now: MonoTime) -> Duration {
        self.exchange.as_ref().map_or_default(|exchange| now - exchange.sent_at)
    }

    /// Restarts the timeout of the outstanding response. Call this if the response may have arrived, but this process
    /// has not read it for lack of memory or CPU time.
    pub(crate) fn restart_response_timeout(&mut self, now: MonoTime) {
        if let Some(exchange) = &mut self.exchange {
            exchange.waiting_since = now;
            exchange.grace_since = None;
        }
    }

    /// Records that a response has arrived, which ends any reported delay and starts the timeout of the next response.
    pub(super) fn record_sign_of_life(&mut self, now: MonoTime) {
        if self.reported_delay != ReportedDelay::OnTime {
            self.reported_delay = ReportedDelay::OnTime;
            self.has_late_response_arrived = true;
        }
        self.restart_response_timeout(now);
    }

    /// Returns when the grace period of the outstanding response begins or, if it has begun, when it ends.
    pub(super) fn response_deadline(&self, exchange: &Exchange) -> MonoTime {
        let timeout_end = exchange.waiting_since + self.current_timeout(exchange);
        match exchange.grace_since {
            Some(grace_since) => timeout_end.max(grace_since + GRACE_PERIOD),
            None => timeout_end - GRACE_PERIOD,
        }
    }

    /// Returns the total wait for the outstanding response after which the next report is due.
    fn current_timeout(&self, exchange: &Exchange) -> Duration {
        let response_timeout = self.response_timeout(exchange);
        let at_least = if self.sections.is_sole { MAX_PATIENCE } else { Duration::ZERO };
        if self.stage != Stage::Up || !self.sections.aggregates {
            return response_timeout.max(at_least);
        }
        match self.reported_delay {
            ReportedDelay::OnTime => LATE_REPLY_AGE.min(response_timeout),
            ReportedDelay::Late => response_timeout,
            ReportedDelay::Overdue => self.settings.timeout.max(at_least).max(response_timeout),
        }
    }

    /// Returns how long a healthy daemon may take for the outstanding response.
    fn response_timeout(&self, exchange: &Exchange) -> Duration {
        if self.execution.as_ref().is_some_and(|execution| execution.has_slow_plugin)
            && exchange.awaited_command().is_some_and(Command::sets_up_plugin)
        {
            return SLOW_PLUGIN_TIMEOUT.max(self.settings.timeout);
        }
        let is_slow_request = match exchange.awaited_command() {
            Some(command) => is_slow(command.verb) || lists_all_objects(command),
            // The directory lists all metric sets.
            None => true,
        };
        if is_slow_request || exchange.expects_slow_responses {
            self.settings.timeout
        } else {
            self.settings.probe_deadline
        }
    }

    fn timeout_cause(&self, exchange: &Exchange) -> DownCause {
        let awaited = exchange.awaited_command().map_or_else(|| "dir".to_owned(), Command::label);
        DownCause::NoAnswer { command: Some(awaited), within: self.current_timeout(exchange) }
    }
}
