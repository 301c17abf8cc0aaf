//! Looks up the hosts of all daemons, to learn whether one of them has taken the address of a daemon that has no name.
//!
//! The survey covers the daemons of other maestro instances too. It runs only on request, and one serves all agents.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;

use futures_util::stream::{self, StreamExt};
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::config::model::Cluster;
use crate::ldmsd::{Lookup, look_up_host};
use crate::util::Name;

const CONCURRENT_LOOKUPS: usize = 16;
/// The pause after a survey, as a multiple of its duration. It limits the load on the name servers.
const REST_FACTOR: u32 = 4;

#[derive(Debug)]
pub struct AddressSurveys {
    cluster: watch::Sender<Arc<Cluster>>,
    requested: Arc<Notify>,
    latest: watch::Receiver<Arc<Survey>>,
    /// Aborted on drop.
    _task: JoinSet<()>,
}

#[derive(Debug, Default)]
pub(super) struct Survey {
    pub(super) began_at: Option<Instant>,
    cluster: Arc<Cluster>,
    /// The daemons whose endpoints resolve to each address.
    owners: BTreeMap<SocketAddr, Vec<Name>>,
    /// The entries of `daemons` in which some host resolves.
    resolving_entries: BTreeSet<Name>,
}

impl AddressSurveys {
    /// Needs a running tokio runtime.
    pub fn start() -> Arc<AddressSurveys> {
        let (cluster, configured) = watch::channel(Arc::default());
        let (results, latest) = watch::channel(Arc::default());
        let requested = Arc::new(Notify::new());
        let requests = Arc::clone(&requested);
        let run = async move {
            loop {
                requests.notified().await;
                let (began_at, cluster) = (Instant::now(), Arc::clone(&configured.borrow()));
                results.send_replace(Arc::new(Survey::take(cluster, began_at).await));
                sleep(REST_FACTOR * began_at.elapsed()).await;
            }
        };
        Arc::new(AddressSurveys { cluster, requested, latest, _task: JoinSet::from_iter([run]) })
    }

    pub fn configure(&self, cluster: &Arc<Cluster>) {
        self.cluster.send_replace(Arc::clone(cluster));
    }

    /// Waits for a survey that has begun at `time` or later.
    pub(super) async fn since(&self, time: Instant) -> Arc<Survey> {
        let mut latest = self.latest.clone();
        loop {
            let survey = Arc::clone(&latest.borrow_and_update());
            if survey.began_at >= Some(time) {
                return survey;
            }
            self.requested.notify_one();
            if latest.changed().await.is_err() {
                return survey;
            }
        }
    }
}

impl Survey {
    async fn take(cluster: Arc<Cluster>, began_at: Instant) -> Survey {
        let mut listeners: BTreeMap<String, Vec<(Name, Name, u16)>> = BTreeMap::new();
        for daemon in cluster.daemons.values() {
            for endpoint in &daemon.endpoints {
                let listener = (daemon.name.clone(), daemon.group.clone(), endpoint.port);
                listeners.entry(daemon.host_of(endpoint).to_owned()).or_default().push(listener);
            }
        }
        let mut survey = Survey { began_at: Some(began_at), cluster, ..Survey::default() };
        let lookups =
            listeners.into_iter().map(|(host, on_host)| async move { (look_up_host(&host, 0, false).await, on_host) });
        let mut lookups = stream::iter(lookups).buffer_unordered(CONCURRENT_LOOKUPS);
        let mut timeouts = 0;
        while let Some(((addresses, lookup), on_host)) = lookups.next().await {
            // Each lookup that hangs holds a thread, which the agents need.
            timeouts += usize::from(lookup == Lookup::TimedOut);
            if timeouts >= CONCURRENT_LOOKUPS {
                break;
            }
            for (daemon, entry, port) in on_host {
                for address in &addresses {
                    survey.owners.entry(SocketAddr::new(address.ip(), port)).or_default().push(daemon.clone());
                    survey.resolving_entries.insert(entry.clone());
                }
            }
        }
        survey
    }

    /// Returns a daemon that now has an address, unless `daemon` has it too.
    pub(super) fn other_owner(&self, address: SocketAddr, daemon: &Name) -> Option<&Name> {
        self.owners.get(&address).filter(|owners| !owners.contains(daemon))?.first()
    }

    /// Returns whether the name service works for the hosts that the file lists together with that of `daemon`.
    pub(super) fn resolves_peers_of(&self, daemon: &Name) -> bool {
        self.cluster.daemons.get(daemon).is_some_and(|daemon| self.resolving_entries.contains(&daemon.group))
    }
}
