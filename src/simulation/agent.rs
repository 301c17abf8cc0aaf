//! The agent of a simulated daemon: the product's own session, without a clock and without a socket.
//!
//! The time, the controller's messages and the daemon's replies go in; batches of commands and reports come out.

use std::array;
use std::iter::Flatten;
use std::sync::Arc;

use super::daemon::Reply;
use crate::agent::{
    AgentSettings, Batch, ConnectionInfo, DownReason, FailureKind, LeaseCheck, Message, ReconnectBackoff, Report,
    Session, Silence, Target,
};
use crate::ldmsd::Response;
use crate::ldmsd::codec::WireAttribute;
use crate::ldmsd::status::SetInfo;
use crate::notation::time::micros;
use crate::notation::{MonoTime, Shared};

/// What an agent tells its controller at one moment.
pub type Reports = Flatten<array::IntoIter<Option<Report>, 2>>;

#[derive(Debug)]
pub struct VirtualAgent {
    target: Shared<Target>,
    settings: Arc<AgentSettings>,
    /// `None` between two connections.
    session: Option<Session>,
    is_up: bool,
    backoff: ReconnectBackoff,
    /// The next wake that is arranged.
    wakes_us: Option<u64>,
}

impl VirtualAgent {
    pub fn new(target: Shared<Target>, settings: Arc<AgentSettings>) -> VirtualAgent {
        VirtualAgent {
            target,
            settings,
            session: None,
            is_up: false,
            backoff: ReconnectBackoff::default(),
            wakes_us: None,
        }
    }

    pub fn target(&self) -> &Target {
        &self.target
    }

    pub fn is_connected(&self) -> bool {
        self.session.is_some()
    }

    /// Whether the controller has been told that the daemon is up.
    pub fn is_up(&self) -> bool {
        self.is_up
    }

    /// A connection to the daemon begins.
    pub fn connect(&mut self, connected: ConnectionInfo, now_us: u64) {
        self.session = Some(Session::new(
            Arc::clone(&self.settings),
            self.target.sections,
            connected,
            MonoTime::from_micros(now_us),
        ));
        self.wakes_us = None;
    }

    pub fn tell(&mut self, message: Message, lease: LeaseCheck, now_us: u64) {
        if let Message::SetSections(sections) = &message {
            self.target.sections = *sections;
        }
        if let Some(session) = &mut self.session {
            session.on_message(message, lease, MonoTime::from_micros(now_us));
        }
    }

    /// The next commands to send, if any. Has to be asked again whenever something was passed in.
    pub fn next_batch(&mut self, now_us: u64) -> Option<Batch> {
        let session = self.session.as_mut()?;
        let now = MonoTime::from_micros(now_us);
        let mut batch = session.next_batch(now);
        while session.awaits_read_back() {
            session.allow_read_back();
            batch = session.next_batch(now);
        }
        batch
    }

    /// When to ask for the next batch at the latest; `None` without a connection.
    pub fn deadline_us(&self) -> Option<u64> {
        self.session.as_ref()?.next_deadline().map(MonoTime::as_micros)
    }

    /// When to call [`VirtualAgent::wake`], unless an earlier call is arranged already.
    pub fn next_wake_us(&mut self) -> Option<u64> {
        let at_us = self.deadline_us()?;
        let is_earlier = self.wakes_us.is_none_or(|before_us| at_us < before_us);
        is_earlier.then(|| *self.wakes_us.insert(at_us))
    }

    pub fn wake(&mut self, now_us: u64) -> Reports {
        let is_due = self.wakes_us.take_if(|at_us| *at_us <= now_us).is_some();
        let report = self
            .session
            .as_mut()
            .filter(|_| is_due)
            .and_then(|session| session.on_timeout(MonoTime::from_micros(now_us)));
        self.reports(report)
    }

    /// The daemon has answered a batch.
    pub fn hear(&mut self, replies: &[Reply], directory: Option<&str>, now_us: u64) -> Reports {
        let now = MonoTime::from_micros(now_us);
        let mut report = None;
        if let Some(session) = &mut self.session {
            for reply in replies {
                report = session.on_response(response(reply), now);
            }
            // Another text than a directory gives no answer.
            if let Some(sets) = directory.and_then(|text| SetInfo::from_directory(&[text.into()]).ok()) {
                report = session.on_directory(sets, now);
            }
        }
        self.reports(report)
    }

    /// The host has closed the connection, or has refused it.
    pub fn lose_connection(&mut self) -> Reports {
        let report = self.session.as_ref().map(|session| {
            match session.on_connection_error("connection reset".to_owned(), FailureKind::Other) {
                Report::Down { reason: DownReason::Unreachable(reason), .. } => {
                    Report::down(DownReason::Refused(reason))
                }
                report => report,
            }
        });
        self.reports(report)
    }

    /// How long to wait before the next attempt to connect. `jitter` is a random factor around 1.
    pub fn pause_us(&mut self, jitter: f64) -> u64 {
        micros(self.backoff.next_delay(self.target.sections, jitter))
    }

    fn reports(&mut self, report: Option<Report>) -> Reports {
        match &report {
            Some(Report::Down { .. }) => (self.session, self.is_up) = (None, false),
            Some(Report::Up { .. }) => (self.is_up, self.backoff) = (true, ReconnectBackoff::default()),
            _ => {}
        }
        let has_ended = self.session.as_mut().is_some_and(Session::take_end_of_silence);
        [has_ended.then_some(Report::Silence(Silence::Recovered)), report].into_iter().flatten()
    }
}

/// An answer as it travels.
fn response(reply: &Reply) -> Response {
    let attribute = if reply.json { WireAttribute::json } else { WireAttribute::text };
    Response { msg_no: 0, code: reply.code, attributes: reply.text.clone().map(attribute).into_iter().collect() }
}
