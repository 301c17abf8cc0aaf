//! Runs maestro's real agent sessions on the virtual clock. Their messages travel through the [`World`], which adds
//! latency and faults.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use maestro::agent::{AgentSettings, ConnectionInfo, FailureKind, LeaseCheck, Message, Report, Target};
use maestro::controller;
use maestro::ldmsd::Numbering;
use maestro::report::{DownCause, DownReason};
use maestro::simulation::VirtualAgent;
use maestro::simulation::daemon::Reply;
use maestro::util::{Name, Shared};
use serde::{Deserialize, Serialize};

use super::world::{BEGIN_US, MS_US, SimEvent, World};

/// How long a daemon may take to respond before it counts as down.
pub(crate) const PROBE_DEADLINE_US: u64 = 3_000_000;

/// A service on maestro's own host that each new connection needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum HostService {
    Munged,
    Names,
}

impl HostService {
    fn failure(self) -> Report {
        let (cause, kind) = match self {
            Self::Munged => (DownCause::Other("munged is not running".into()), FailureKind::LocalFaultInHandshake),
            Self::Names => (DownCause::ResolveFailed { error: "temporary failure".into() }, FailureKind::Other),
        };
        Report::Down { reason: DownReason::Unreachable(cause), kind }
    }
}

#[derive(Debug)]
pub(crate) struct Agent {
    inner: VirtualAgent,
    /// The ID of this connection or connection attempt, unique within the world.
    pub(crate) connection: u64,
    /// The ID of the daemon process that the agent is connected to.
    pub(crate) process: u32,
    /// Whether that process was hung when the agent connected, and has not responded since.
    awaits_handshake: bool,
    /// The result that the lease checks of the agent's apply requests return.
    may_send: Arc<AtomicBool>,
}

impl Agent {
    pub(crate) fn new(target: Shared<Target>, connection: u64) -> Agent {
        let inner = VirtualAgent::new(target, Arc::default(), BEGIN_US);
        Agent { inner, connection, process: 0, awaits_handshake: false, may_send: Arc::default() }
    }

    pub(crate) fn take(&mut self, message: Message) {
        let may_send = Arc::clone(&self.may_send);
        let lease = LeaseCheck::new(Arc::new(move || may_send.load(Ordering::Relaxed)));
        self.inner.send(message, lease);
    }

    /// Returns whether the connection has been reported to the controller.
    pub(crate) fn is_up(&self) -> bool {
        self.inner.is_up()
    }
}

/// The agents' event handlers.
impl World {
    pub(crate) fn agent_connects(&mut self, name: &Name) {
        if let Some(service) = self.missing_service {
            return self.agent_reports(name, [service.failure()]);
        }
        if !self.is_cut(name) {
            return self.agent_is_connected(name);
        }
        // An unreachable host returns no error, so the attempt times out.
        let within = AgentSettings::default().reach_timeout;
        let Some(agent) = self.agents.get(name) else { return };
        let given_up = SimEvent::ConnectTimeout { daemon: name.clone(), connection: agent.connection };
        self.at(self.now_us() + u64::try_from(within.as_micros()).unwrap(), given_up);
    }

    /// Reports that a connection attempt has timed out.
    pub(crate) fn agent_connect_times_out(&mut self, name: &Name) {
        let cause = DownCause::ConnectTimeout { within: AgentSettings::default().reach_timeout };
        self.agent_reports(name, [Report::down(DownReason::Unreachable(cause))]);
    }

    pub(crate) fn agent_handshake_times_out(&mut self, name: &Name) {
        let Some(agent) = self.agents.get_mut(name).filter(|agent| agent.awaits_handshake) else { return };
        let reports = agent.inner.time_out_handshake();
        self.agent_reports(name, reports);
    }

    fn agent_is_connected(&mut self, name: &Name) {
        let (process, now_us) = (self.process(name), self.now_us());
        let numbering = self.network.version_of(self.host(name)).numbering();
        let pid = (numbering == Numbering::V45).then_some(process);
        let phase = self.jitter(0..1_000) as f64 / 1_000.0;
        let addresses = vec![self.network.address(self.host(name))];
        let connected = ConnectionInfo { session: self.new_session(), pid, addresses, numbering, phase };
        let connection = self.new_connection();
        let is_hung = self.network.is_hung(self.host(name));
        let Some(agent) = self.agents.get_mut(name) else { return };
        (agent.connection, agent.process, agent.awaits_handshake) = (connection, process, is_hung);
        agent.inner.connect(connected, now_us);
        if is_hung {
            let within_us = u64::try_from(AgentSettings::default().timeout.as_micros()).unwrap();
            self.at(now_us + within_us, SimEvent::HandshakeTimeout { daemon: name.clone(), connection });
        }
        self.poll_agent(name);
    }

    /// Lets the agent read its inbox and send its next batch, if any. Schedules its timer.
    pub(crate) fn poll_agent(&mut self, name: &Name) {
        let (now_us, may_send) = (self.now_us(), self.may_send());
        let Some(agent) = self.agents.get_mut(name) else { return };
        agent.may_send.store(may_send, Ordering::Relaxed);
        let requests = agent.inner.read_inbox(now_us);
        let batch = agent.inner.next_batch(now_us);
        if let Some(at_us) = agent.inner.next_wake_us() {
            let connection = agent.connection;
            self.at(at_us, SimEvent::AgentTimer { daemon: name.clone(), connection });
        }
        if !requests.services.is_empty() {
            self.at(now_us + MS_US, SimEvent::Count { daemon: name.clone(), services: requests.services });
        }
        if let Some(set) = requests.dstat_set {
            self.at(now_us + MS_US, SimEvent::ReadWritten { daemon: name.clone(), set });
        }
        for set in requests.lookups {
            self.at(now_us + MS_US, SimEvent::LookUp { daemon: name.clone(), set });
        }
        if let Some(batch) = batch {
            if batch.commands.iter().any(|command| !command.verb.is_query()) {
                self.check_sending(name);
            }
            self.send(name, batch);
        }
    }

    pub(crate) fn agent_wakes(&mut self, name: &Name) {
        let now_us = self.now_us();
        let Some(agent) = self.agents.get_mut(name) else { return };
        let reports = agent.inner.wake(now_us);
        self.agent_reports(name, reports);
    }

    /// Passes a daemon's replies to its agent.
    pub(crate) fn agent_receives(&mut self, name: &Name, replies: &[Reply], directory: Option<&str>) {
        let now_us = self.now_us();
        let Some(agent) = self.agents.get_mut(name) else { return };
        agent.awaits_handshake = false;
        let reports = agent.inner.on_replies(replies, directory, now_us);
        self.agent_reports(name, reports);
    }

    pub(crate) fn agent_loses_connection(&mut self, name: &Name) {
        let Some(agent) = self.agents.get_mut(name) else { return };
        let reports = agent.inner.lose_connection();
        self.agent_reports(name, reports);
    }

    fn agent_reports(&mut self, name: &Name, reports: impl IntoIterator<Item = Report>) {
        // As in the program, the agent chooses its next request before the controller has answered its reports.
        self.poll_agent(name);
        for event in reports {
            if event.ends_session() {
                self.schedule_reconnect(name);
            }
            let delay_us = if self.group_of(name).is_none() { self.report_delay_us } else { self.aggregator_delay_us };
            if delay_us > 0 {
                let event = controller::Event::Daemon { daemon: name.clone(), event };
                self.at(self.now_us() + delay_us, SimEvent::LateReport(event));
            } else {
                self.report(name.clone(), event);
            }
        }
        self.poll_agent(name);
    }

    /// Schedules a reconnect, with backoff and jitter, after a connection or connection attempt has failed.
    fn schedule_reconnect(&mut self, name: &Name) {
        let jitter = self.jitter(750..1_250) as f64 / 1_000.0;
        let connection = self.new_connection();
        let Some(agent) = self.agents.get_mut(name) else { return };
        agent.connection = connection;
        let pause_us = agent.inner.pause_us(jitter);
        self.at(self.now_us() + pause_us, SimEvent::AgentConnects { daemon: name.clone(), connection });
    }
}
