//! A real ldmsd on its host.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use maestro::ldmsd::auth::{Auth, AuthMethod};
use maestro::ldmsd::observation::ObservedProducer;
use maestro::ldmsd::{Client, Command, ConnectOptions, Observation, Response, Verb};
use maestro::simulation::testbed::{Process, RealDaemon, TIMEOUT, real_ldmsd};
use maestro::util::Name;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::manager::Manager;
use super::network::{Host, management_address};
use super::relay::Relay;
use crate::configuration::MANAGEMENT_PORT;
use crate::harness::world::World;

/// The player's own requests delay the timeline by at most this time.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) struct Daemon {
    name: Name,
    options: Vec<String>,
    process: Option<Process>,
    pub(super) host: Host,
    pub(crate) relay: Relay,
    relaying: Option<JoinHandle<()>>,
    is_hung: bool,
    is_powered_off: bool,
}

impl Daemon {
    pub(super) fn new(name: &Name, host: Host, world: &World, manager: &Manager) -> Daemon {
        std::fs::create_dir(name.as_str()).unwrap();
        let reply_delay = Duration::from_micros(world.slow.get(name).copied().unwrap_or(0));
        let relay = Relay { numbering: world.numbering(), reply_delay, state: Arc::default() };
        let options = manager.prepare_ldmsd(name, world);
        Daemon {
            name: name.clone(),
            options,
            process: None,
            host,
            relay,
            relaying: None,
            is_hung: false,
            is_powered_off: false,
        }
    }

    /// Gives the daemon the faults that it has in the world. The router must have cut off a host without power.
    pub(super) fn follow(&mut self, world: &World) {
        let (is_up, is_hung) = (world.is_up(&self.name), world.is_hung(&self.name));
        match &self.process {
            None if is_up => self.start(),
            Some(_) if !is_up => self.process = None,
            Some(process) if is_hung != self.is_hung => process.signal(if is_hung { "STOP" } else { "CONT" }),
            _ => {}
        }
        self.is_hung = is_hung;

        self.relay.state.lock().unwrap().refused = world.refusing.get(&self.name).copied();
        if is_up && world.out_of_reach.get(&self.name) != Some(&true) {
            let address = management_address(self.host.number);
            self.relaying.get_or_insert_with(|| self.host.spawn(self.relay.clone().serve(address)));
        } else if let Some(relaying) = self.relaying.take() {
            relaying.abort();
        }

        let is_powered_off = world.network.is_powered_off(world.host(&self.name));
        if is_powered_off && !self.is_powered_off {
            self.host.reboot();
        }
        self.is_powered_off = is_powered_off;
    }

    fn start(&mut self) {
        let directory = std::path::absolute(self.name.as_str()).unwrap();
        let mut command = RealDaemon::command(&real_ldmsd(), MANAGEMENT_PORT, &directory);
        command.args(["-a", "none"]).args(&self.options);
        self.process = Some(self.host.run(async move { Process::start(&mut command, "check MAESTRO_TEST_LDMSD") }));
    }

    /// Stops the process cleanly. The next [`Daemon::follow`] restarts it, unless it is dead in the world.
    pub(crate) fn terminate(&mut self) {
        let mut process = self.process.take().unwrap();
        process.signal("TERM");
        self.host.wait_for(process.exit_code_within(TIMEOUT));
    }

    /// Returns whether the process has exited without an injected fault.
    pub(crate) fn has_crashed(&mut self) -> bool {
        self.process.as_mut().is_some_and(|process| !process.is_running())
    }

    /// Sends a command from the daemon's own host, past the relay.
    pub(crate) fn request(&self, command: Command) -> Option<Response> {
        self.ask(async { connect().await?.request(command).await.ok() })
    }

    pub(crate) fn producers(&self) -> Option<BTreeMap<Name, ObservedProducer>> {
        Some(Observation::producers_from(self.request(Command::new(Verb::PrdcrStatus))?.json().ok()?))
    }

    /// Returns each metric set with the time of its latest sample, on the wall clock.
    pub(crate) fn sets(&self) -> Vec<(String, u64)> {
        let sets = self.ask(async { connect().await?.directory(REQUEST_TIMEOUT).await.ok() });
        sets.into_iter().flatten().map(|set| (set.name, set.timestamp_us)).collect()
    }

    fn ask<T: Send + 'static>(&self, request: impl Future<Output = Option<T>> + Send + 'static) -> Option<T> {
        if self.is_hung { None } else { self.host.run(async { timeout(REQUEST_TIMEOUT, request).await.ok()? }) }
    }
}

async fn connect() -> Option<Client> {
    let auth = Auth { domain: "none".into(), method: AuthMethod::None };
    Client::connect(ConnectOptions::new("127.0.0.1", MANAGEMENT_PORT, auth)).await.ok()
}
