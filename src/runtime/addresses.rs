//! Keeps using a daemon's previous endpoint until the daemon responds at its newly configured one. Otherwise one wrong
//! digit in `ports` would stop all collection. The rest of a new configuration applies immediately.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};

use super::task::Task;
use crate::config::model::{AuthDomain, Cluster, Daemon, Endpoint};
use crate::controller::CheckpointEntries;
use crate::ldmsd::auth::{Auth, AuthMethod};
use crate::ldmsd::{Client, ConnectOptions};
use crate::report::EventRecorder;
use crate::report::catalog::configuration::AddressChangePending;
use crate::util::{Name, Shared};

/// How long a daemon may take to accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// The time limit for one round of probes, which try to connect to daemons at their newly configured endpoints.
const ROUND_TIMEOUT: Duration = Duration::from_secs(3);
/// The delay between two rounds of attempts to connect to daemons at their newly configured endpoints.
const ROUND_INTERVAL: Duration = Duration::from_secs(1);
const MAX_CONCURRENT_PROBES: usize = 250;

#[derive(Debug, Default)]
pub(super) struct AddressChanges {
    recorder: EventRecorder,
    /// The `host:port` and the authentication of each daemon according to the checkpoint. Used only for the first
    /// configuration.
    checkpointed_addresses: BTreeMap<Name, (String, Option<Shared<AuthDomain>>)>,
    configured: Arc<Cluster>,
    /// The previous endpoints of the daemons that do not respond at their configured ones yet.
    previous: BTreeMap<Name, Endpoint>,
    /// The current round of probes. Yields the daemons that responded at their configured endpoints.
    probing: Task<Vec<Name>>,
    /// Whether the configuration is waiting for the first attempt to connect to the daemons' new endpoints.
    awaits_first_round: bool,
}

impl AddressChanges {
    pub(super) fn new(recorder: EventRecorder) -> AddressChanges {
        AddressChanges { recorder, ..AddressChanges::default() }
    }

    pub(super) fn load_checkpoint(&mut self, entries: &CheckpointEntries) {
        self.checkpointed_addresses = entries
            .daemons
            .iter()
            .map(|(name, record)| (name.clone(), (record.address.clone(), record.auth.clone())))
            .collect();
    }

    /// Sets a new configuration. Returns it if it applies immediately, or `None` if [`AddressChanges::next`] will
    /// return it after probing.
    pub(super) fn configure(&mut self, cluster: Arc<Cluster>) -> Option<Arc<Cluster>> {
        let before = std::mem::replace(&mut self.configured, cluster);
        let checkpointed_addresses = std::mem::take(&mut self.checkpointed_addresses);
        let previous = std::mem::take(&mut self.previous);
        let daemons = &self.configured.daemons;
        let known = |(name, daemon): (&Name, &Daemon)| {
            let control = daemon.control_endpoint()?;
            let from_checkpoint = || {
                let (address, auth) = checkpointed_addresses.get(name)?;
                let (host, port) = address.rsplit_once(':')?;
                let auth = auth.as_deref().unwrap_or(&control.auth).clone();
                Some(Endpoint { host: Some(host.to_owned()), port: port.parse().ok()?, auth, ..control.clone() })
            };
            let as_configured = || control_endpoint_with_host(before.daemons.get(name)?);
            let known = previous.get(name).cloned().or_else(from_checkpoint).or_else(as_configured)?;
            let is_same = known.host.as_deref() == Some(daemon.host_of(control))
                && (known.port, known.auth.in_effect()) == (control.port, control.auth.in_effect());
            (!is_same).then(|| (name.clone(), known))
        };
        self.previous = daemons.iter().filter_map(known).collect();
        if !self.previous.is_empty() {
            // Another daemon may have the address now.
            let taken: HashSet<(&str, u16)> = daemons
                .iter()
                .filter_map(|(name, daemon)| Some((name, daemon.address()?)))
                .filter(|(name, _)| !self.previous.contains_key(*name))
                .map(|(_, (host, port, _))| (host, port))
                .collect();
            self.previous.retain(|_, known| !taken.contains(&(known.host.as_deref().unwrap_or_default(), known.port)));
        }
        self.awaits_first_round = !self.previous.is_empty();
        self.schedule_probes(Duration::ZERO);
        if self.awaits_first_round {
            return None;
        }
        self.report_pending_changes();
        Some(Arc::clone(&self.configured))
    }

    /// Returns the configuration to apply, after the first round of probes and whenever more daemons respond at their
    /// configured endpoints.
    pub(super) async fn next(&mut self) -> Arc<Cluster> {
        loop {
            let found = self.probing.result().await;
            self.previous.retain(|name, _| !found.contains(name));
            self.schedule_probes(ROUND_INTERVAL);
            if std::mem::take(&mut self.awaits_first_round) || !found.is_empty() {
                self.report_pending_changes();
                return if self.previous.is_empty() {
                    Arc::clone(&self.configured)
                } else {
                    Arc::new(self.configured.with_previous_endpoints(&self.previous))
                };
            }
        }
    }

    fn schedule_probes(&mut self, pause: Duration) {
        // The hash map changes the order in each round, because a round may time out before the last daemons.
        let targets: HashMap<Name, Endpoint> = self
            .previous
            .keys()
            .filter_map(|name| Some((name.clone(), control_endpoint_with_host(self.configured.daemons.get(name)?)?)))
            .collect();
        self.probing = if targets.is_empty() {
            Task::default()
        } else {
            Task::start(async move {
                sleep(pause).await;
                probe_all(targets).await
            })
        };
    }

    fn report_pending_changes(&self) {
        let names = || self.previous.keys();
        let Some((host, port, _)) = names().find_map(|name| self.configured.daemons.get(name)?.address()) else {
            return self.recorder.clear(AddressChangePending::CODE);
        };
        // Each change of the affected daemons is logged.
        self.recorder.withdraw(AddressChangePending::CODE);
        self.recorder
            .raise(AddressChangePending { daemons: names().cloned().collect(), address: format!("{host}:{port}") });
    }
}

/// Returns the control endpoint of a daemon, with its host filled in.
fn control_endpoint_with_host(daemon: &Daemon) -> Option<Endpoint> {
    let endpoint = daemon.control_endpoint()?;
    Some(Endpoint { host: Some(daemon.host_of(endpoint).to_owned()), ..endpoint.clone() })
}

/// Probes the endpoints, and returns the daemons that accept a connection.
async fn probe_all(targets: HashMap<Name, Endpoint>) -> Vec<Name> {
    let deadline = Instant::now() + ROUND_TIMEOUT;
    let permits = Arc::new(Semaphore::new(MAX_CONCURRENT_PROBES));
    let mut probes: JoinSet<Option<Name>> = JoinSet::new();
    for (name, endpoint) in targets {
        let permits = Arc::clone(&permits);
        probes.spawn(async move {
            let _permit = permits.acquire().await.ok()?;
            probe(endpoint).await.then_some(name)
        });
    }
    let mut found = Vec::new();
    while let Ok(Some(result)) = timeout_at(deadline, probes.join_next()).await {
        found.extend(result.ok().flatten());
    }
    found
}

async fn probe(Endpoint { host, port, auth, .. }: Endpoint) -> bool {
    let Ok(method) = AuthMethod::from_options(&auth.plugin, &auth.options) else { return false };
    let options = ConnectOptions::new(host.unwrap_or_default(), port, Auth { domain: auth.name.to_string(), method });
    Client::connect(ConnectOptions { connect_timeout: CONNECT_TIMEOUT, reach_timeout: CONNECT_TIMEOUT, ..options })
        .await
        .is_ok()
}
