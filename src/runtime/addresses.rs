//! Has each daemon go on as before until it answers as a new configuration says: one wrong digit in `ports` would end all
//! collection. The rest of the configuration is in force at once.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};

use super::task::Task;
use crate::cluster::{Cluster, Daemon, Endpoint};
use crate::controller::CheckpointEntries;
use crate::facts::Facts;
use crate::facts::catalog::configuration::AddressChangePending;
use crate::ldmsd::auth::{Auth, AuthMethod};
use crate::ldmsd::{Client, ConnectOptions};
use crate::notation::Name;

/// How long a daemon may take to accept maestro.
const ANSWERS_WITHIN: Duration = Duration::from_secs(1);
/// The longest search, and the pause after it.
const LONGEST_SEARCH: Duration = Duration::from_secs(3);
const PAUSE: Duration = Duration::from_secs(1);
const CALLED_AT_ONCE: usize = 250;

#[derive(Debug, Default)]
pub(super) struct Addresses {
    facts: Facts,
    /// The addresses that the checkpoint has, `host:port`, until there is a configuration.
    noted: BTreeMap<Name, String>,
    configured: Arc<Cluster>,
    /// The daemons that do not answer as they are configured, with how they did before.
    former: BTreeMap<Name, Endpoint>,
    /// It ends with those of them that do.
    search: Task<Vec<Name>>,
    /// The configuration waits for the first search.
    is_new: bool,
}

impl Addresses {
    pub(super) fn new(facts: Facts) -> Addresses {
        Addresses { facts, ..Addresses::default() }
    }

    pub(super) fn recall(&mut self, entries: &CheckpointEntries) {
        self.noted = entries.daemons.iter().map(|(name, record)| (name.clone(), record.address.clone())).collect();
    }

    /// Takes in a configuration. Returns what is in force from now on; `None` if [`Addresses::next`] will tell.
    pub(super) fn configure(&mut self, cluster: Arc<Cluster>) -> Option<Arc<Cluster>> {
        let before = std::mem::replace(&mut self.configured, cluster);
        let (noted, former) = (std::mem::take(&mut self.noted), std::mem::take(&mut self.former));
        let daemons = &self.configured.daemons;
        let known = |(name, daemon): (&Name, &Daemon)| {
            let control = daemon.control_endpoint()?;
            let as_noted = || {
                let (host, port) = noted.get(name)?.rsplit_once(':')?;
                Some(Endpoint { host: Some(host.to_owned()), port: port.parse().ok()?, ..control.clone() })
            };
            let as_configured = || with_host(before.daemons.get(name)?);
            let known = former.get(name).cloned().or_else(as_noted).or_else(as_configured)?;
            let is_same = known.host.as_deref() == Some(daemon.host_of(control))
                && (known.port, &known.auth) == (control.port, &control.auth);
            (!is_same).then(|| (name.clone(), known))
        };
        self.former = daemons.iter().filter_map(known).collect();
        if !self.former.is_empty() {
            // Another daemon may have the address now.
            let taken: HashSet<(&str, u16)> = daemons
                .iter()
                .filter_map(|(name, daemon)| Some((name, daemon.address()?)))
                .filter(|(name, _)| !self.former.contains_key(*name))
                .map(|(_, (host, port, _))| (host, port))
                .collect();
            self.former.retain(|_, known| !taken.contains(&(known.host.as_deref().unwrap_or_default(), known.port)));
        }
        self.is_new = !self.former.is_empty();
        self.look_again_after(Duration::ZERO);
        if self.is_new {
            return None;
        }
        self.tell();
        Some(Arc::clone(&self.configured))
    }

    /// The configuration in force, after the first search and whenever daemons have been found as they are configured.
    pub(super) async fn next(&mut self) -> Arc<Cluster> {
        loop {
            let found = self.search.result().await;
            self.former.retain(|name, _| !found.contains(name));
            self.look_again_after(PAUSE);
            if std::mem::take(&mut self.is_new) || !found.is_empty() {
                self.tell();
                return match self.former.is_empty() {
                    true => Arc::clone(&self.configured),
                    false => Arc::new(self.configured.with_some_as_before(&self.former)),
                };
            }
        }
    }

    fn look_again_after(&mut self, pause: Duration) {
        // In another order each time: there may be no time for the last ones.
        let wanted: HashMap<Name, Endpoint> = self
            .former
            .keys()
            .filter_map(|name| Some((name.clone(), with_host(self.configured.daemons.get(name)?)?)))
            .collect();
        self.search = match wanted.is_empty() {
            true => Task::default(),
            false => Task::start(async move {
                sleep(pause).await;
                answering(wanted).await
            }),
        };
    }

    fn tell(&self) {
        let names = || self.former.keys();
        let Some((host, port, _)) = names().find_map(|name| self.configured.daemons.get(name)?.address()) else {
            return self.facts.clear(AddressChangePending::CODE);
        };
        // Each change of the affected daemons is logged.
        self.facts.withdraw(AddressChangePending::CODE);
        self.facts
            .raise(AddressChangePending { daemons: names().cloned().collect(), address: format!("{host}:{port}") });
    }
}

/// The endpoint over which maestro reaches a daemon.
fn with_host(daemon: &Daemon) -> Option<Endpoint> {
    let endpoint = daemon.control_endpoint()?;
    Some(Endpoint { host: Some(daemon.host_of(endpoint).to_owned()), ..endpoint.clone() })
}

/// The daemons that accept maestro.
async fn answering(wanted: HashMap<Name, Endpoint>) -> Vec<Name> {
    let (until, free) = (Instant::now() + LONGEST_SEARCH, Arc::new(Semaphore::new(CALLED_AT_ONCE)));
    let mut calls: JoinSet<Option<Name>> = JoinSet::new();
    for (name, endpoint) in wanted {
        let free = Arc::clone(&free);
        calls.spawn(async move {
            let _turn = free.acquire().await.ok()?;
            accepts(endpoint).await.then_some(name)
        });
    }
    let mut found = Vec::new();
    while let Ok(Some(call)) = timeout_at(until, calls.join_next()).await {
        found.extend(call.ok().flatten());
    }
    found
}

async fn accepts(Endpoint { host, port, auth, .. }: Endpoint) -> bool {
    let Ok(method) = AuthMethod::from_options(&auth.plugin, &auth.options) else { return false };
    let options = ConnectOptions::new(host.unwrap_or_default(), port, Auth { domain: auth.name.to_string(), method });
    let (connect_timeout, reach_timeout) = (ANSWERS_WITHIN, ANSWERS_WITHIN);
    Client::connect(ConnectOptions { connect_timeout, reach_timeout, ..options }).await.is_ok()
}
