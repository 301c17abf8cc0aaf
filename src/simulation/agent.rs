//! Runs maestro's real [`Session`] against a simulated daemon, without a clock or a socket.
//!
//! The caller passes in the time, the controller's messages and the daemon's replies, and gets back command batches and
//! reports.

use std::array;
use std::collections::BTreeSet;
use std::iter::Flatten;
use std::mem::take;
use std::sync::Arc;

use super::daemon::Reply;
use crate::agent::{
    AgentSettings, Batch, ConnectionInfo, FailureKind, Inbox, LeaseCheck, Message, ReconnectBackoff, Report, Session,
    Silence, Target, Unreadable,
};
use crate::config::model::MessagingService;
use crate::ldmsd::status::SetInfo;
use crate::report::DownCause;
use crate::report::DownReason;
use crate::util::time::micros;
use crate::util::{MonoTime, Shared};

/// The reports (at most two) that one call of a [`VirtualAgent`] method produces for the controller.
pub type Reports = Flatten<array::IntoIter<Option<Report>, 2>>;

/// What a real agent reads on other connections than that of its session.
#[derive(Debug, Default)]
pub struct SideRequests {
    /// The metric sets whose metric names are wanted.
    pub lookups: BTreeSet<String>,
    /// The set of `dstat` whose count of written bytes is wanted.
    pub dstat_set: Option<String>,
    /// The services whose message counts are wanted.
    pub services: Vec<MessagingService>,
}

#[derive(Debug)]
pub struct VirtualAgent {
    target: Shared<Target>,
    settings: Arc<AgentSettings>,
    /// The time that is [`MonoTime::ORIGIN`] for the controller.
    origin_us: u64,
    /// `None` while disconnected.
    session: Option<Session>,
    inbox: Option<Box<Inbox>>,
    is_up: bool,
    backoff: ReconnectBackoff,
    /// The time of the next scheduled call to [`VirtualAgent::wake`].
    scheduled_wake_us: Option<u64>,
}

impl VirtualAgent {
    pub fn new(target: Shared<Target>, settings: Arc<AgentSettings>, origin_us: u64) -> VirtualAgent {
        VirtualAgent {
            target,
            settings,
            origin_us,
            session: None,
            inbox: None,
            is_up: false,
            backoff: ReconnectBackoff::default(),
            scheduled_wake_us: None,
        }
    }

    pub fn target(&self) -> &Target {
        &self.target
    }

    pub fn is_connected(&self) -> bool {
        self.session.is_some()
    }

    /// Returns whether the daemon has been reported to the controller as up.
    pub fn is_up(&self) -> bool {
        self.is_up
    }

    /// Starts a session on a new connection.
    pub fn connect(&mut self, connected: ConnectionInfo, now_us: u64) {
        self.session = Some(Session::new(
            Arc::clone(&self.settings),
            self.target.sections,
            connected,
            MonoTime::from_micros(now_us - self.origin_us),
        ));
        self.scheduled_wake_us = None;
    }

    /// Stores a message until the next call of [`VirtualAgent::read_inbox`].
    pub fn send(&mut self, message: Message, lease: LeaseCheck) {
        self.inbox.get_or_insert_default().push(message, lease);
    }

    /// Passes the waiting messages to the session. Returns the requests that the caller must send itself.
    pub fn read_inbox(&mut self, now_us: u64) -> SideRequests {
        let Some(mut inbox) = self.inbox.take() else { return SideRequests::default() };
        if let Some(sections) = inbox.sections {
            self.target.sections = sections;
        }
        let Some(session) = &mut self.session else { return SideRequests::default() };
        let requests = SideRequests {
            lookups: take(&mut inbox.lookups),
            dstat_set: inbox.dstat_set.take(),
            services: take(&mut inbox.services),
        };
        session.on_inbox(*inbox, MonoTime::from_micros(now_us - self.origin_us));
        requests
    }

    /// Returns the next commands to send, if any. Call this again after every input.
    pub fn next_batch(&mut self, now_us: u64) -> Option<Batch> {
        let session = self.session.as_mut()?;
        let now = MonoTime::from_micros(now_us - self.origin_us);
        let mut batch = session.next_batch(now);
        while session.awaits_read_back() {
            session.allow_read_back();
            batch = session.next_batch(now);
        }
        batch
    }

    /// Returns the latest time at which to poll for the next batch, or `None` while disconnected.
    pub fn deadline_us(&self) -> Option<u64> {
        self.session.as_ref()?.next_deadline().map(|deadline| deadline.as_micros() + self.origin_us)
    }

    /// Returns when to call [`VirtualAgent::wake`], unless a call is already scheduled by then.
    pub fn next_wake_us(&mut self) -> Option<u64> {
        let at_us = self.deadline_us()?;
        let is_earlier = self.scheduled_wake_us.is_none_or(|before_us| at_us < before_us);
        is_earlier.then(|| *self.scheduled_wake_us.insert(at_us))
    }

    pub fn wake(&mut self, now_us: u64) -> Reports {
        let is_due = self.scheduled_wake_us.take_if(|at_us| *at_us <= now_us).is_some();
        let report = match &mut self.session {
            Some(session) if is_due => session.on_timeout(MonoTime::from_micros(now_us - self.origin_us)),
            _ => None,
        };
        self.reports(report)
    }

    /// Handles the daemon's replies to a batch.
    pub fn on_replies(&mut self, replies: &[Reply], directory: Option<&str>, now_us: u64) -> Reports {
        let now = MonoTime::from_micros(now_us - self.origin_us);
        let mut report = None;
        if let Some(session) = &mut self.session {
            for reply in replies {
                report = session.on_response(reply.to_response(0), now);
            }
            match directory.map(|text| SetInfo::from_directory(&[text.into()])) {
                Some(Ok(sets)) => report = session.on_directory(sets, now),
                Some(Err(error)) => report = Unreadable::directory(&error.into()).map(|it| session.on_unreadable(it)),
                None => {}
            }
        }
        self.reports(report)
    }

    /// Handles a connection that the host closed or refused.
    pub fn lose_connection(&mut self) -> Reports {
        let report = self.session.as_ref().map(|session| {
            match session
                .on_connection_error(DownCause::Broken { error: "connection reset".to_owned() }, FailureKind::Other)
            {
                Report::Down { reason: DownReason::Unreachable(_), .. } => {
                    Report::down(DownReason::Refused(DownCause::ConnectFailed {
                        error: "connection refused".to_owned(),
                    }))
                }
                report => report,
            }
        });
        self.reports(report)
    }

    /// Handles a daemon that has not completed the handshake of this connection in time.
    pub fn time_out_handshake(&mut self) -> Reports {
        self.reports(Some(Report::down(DownReason::Unreachable(DownCause::HandshakeTimeout))))
    }

    /// Returns the backoff before the next connection attempt. `jitter` is a random factor around 1.
    pub fn pause_us(&mut self, jitter: f64) -> u64 {
        micros(self.backoff.next_delay(self.target.sections, jitter))
    }

    fn reports(&mut self, report: Option<Report>) -> Reports {
        match &report {
            Some(report) if report.ends_session() => (self.session, self.is_up) = (None, false),
            Some(Report::Up { .. }) => self.is_up = true,
            _ => {}
        }
        report.iter().for_each(|report| self.backoff.on_report(report));
        let has_ended = self.session.as_mut().is_some_and(Session::take_end_of_silence);
        [has_ended.then_some(Report::Silence(Silence::Recovered)), report].into_iter().flatten()
    }
}
