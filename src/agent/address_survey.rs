//! Looks up the hosts of all daemons, to learn whether one of them has taken the address of a daemon that has no name.
//!
//! The survey covers the daemons of other maestro instances too. It runs only on request, and one serves all agents.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;

use futures_util::future::join_all;
use futures_util::stream::{self, StreamExt};
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::Target;
use super::witnesses::{MAX_WITNESSES, WitnessGuard, Witnesses};
use crate::config::model::Cluster;
use crate::ldmsd::{Lookup, look_up_host};
use crate::util::{Name, Shared};

const CONCURRENT_LOOKUPS: usize = 16;
/// The pause after a survey, as a multiple of its duration. It limits the load on the name servers.
const REST_FACTOR: u32 = 4;

#[derive(Debug)]
pub struct AddressSurveys {
    cluster: watch::Sender<Arc<Cluster>>,
    requested: Arc<Notify>,
    latest: watch::Receiver<Arc<Survey>>,
    witnesses: Arc<Witnesses>,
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
        Arc::new(AddressSurveys {
            cluster,
            requested,
            latest,
            witnesses: Arc::default(),
            _task: JoinSet::from_iter([run]),
        })
    }

    pub fn configure(&self, cluster: &Arc<Cluster>) {
        self.cluster.send_replace(Arc::clone(cluster));
    }

    /// Records that a daemon with a host name is connected.
    pub(super) fn add_witness(&self, target: &Shared<Target>) -> Option<WitnessGuard> {
        Some(self.witnesses.add(self.entry_of(&target.daemon)?, target))
    }

    /// Returns whether the names of connected daemons fail too, or without any, those of a few others in the entry of
    /// `daemon`. That takes a few lookups, however large the cluster is.
    pub(super) async fn witnesses_see_outage(&self, daemon: &Name) -> bool {
        let Some(entry) = self.entry_of(daemon) else { return false };
        let mut hosts = self.witnesses.hosts_for(&entry);
        if hosts.is_empty() {
            let cluster = self.cluster.borrow();
            let peers = cluster.daemons.values().filter(|peer| peer.group == entry && peer.name != *daemon);
            hosts.extend(peers.take(MAX_WITNESSES).map(|peer| peer.host.clone()));
        }
        let lookups = join_all(hosts.iter().map(|host| look_up_host(host, 0, false))).await;
        lookups.iter().all(|(_, lookup)| *lookup == Lookup::Failed)
    }

    fn entry_of(&self, daemon: &Name) -> Option<Name> {
        self.cluster.borrow().daemons.get(daemon).map(|daemon| daemon.group.clone())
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::agent::Sections;
    use crate::config::model::AuthDomain;
    use crate::config::parse::parse_valid;

    /// Its lookup fails without a name server.
    const FAILING: &str = "no\0name";

    /// Returns whether a daemon is in an outage, if some others are connected under these host names.
    async fn is_outage(daemon: &str, connected: &[(&str, &str)]) -> bool {
        let surveys = AddressSurveys::start();
        surveys.configure(&Arc::new(parse_valid(
            "daemons:
  - { names: 'node-[1-3]', hosts: '127.0.0.[1-3]', endpoints: [ { ports: 411 } ] }
  - { names: agg, hosts: agg, endpoints: [ { ports: 411 } ] }",
        )));
        let connect = |(daemon, host): &(&str, &str)| {
            let (daemon, host) = (Name::from(*daemon), (*host).to_owned());
            let target = Target {
                daemon,
                host,
                port: 411,
                auth: AuthDomain::none(),
                sections: Sections {
                    aggregates: false,
                    samples: false,
                    advertises: false,
                    listens: false,
                    starts_with: false,
                    is_sole: false,
                },
            };
            surveys.add_witness(&target.into())
        };
        drop(connect(&("node-3", "localhost")));
        let _guards = Vec::from_iter(connected.iter().map(connect));
        surveys.witnesses_see_outage(&daemon.into()).await
    }

    #[tokio::test]
    async fn outage_needs_connected_daemons_whose_names_all_fail() {
        assert!(is_outage("node-1", &[("node-2", FAILING)]).await);
        assert!(!is_outage("node-1", &[("node-2", FAILING), ("node-3", "localhost")]).await);
    }

    #[tokio::test]
    async fn without_connected_daemons_the_other_hosts_of_the_entry_decide() {
        assert!(!is_outage("node-1", &[]).await);
        assert!(is_outage("agg", &[]).await);
    }

    #[tokio::test]
    async fn other_entries_are_asked_only_if_the_own_has_no_connected_daemon() {
        assert!(is_outage("node-1", &[("node-2", FAILING), ("agg", "localhost")]).await);
        assert!(is_outage("node-1", &[("agg", FAILING)]).await);
        assert!(!is_outage("node-1", &[("agg", "localhost")]).await);
    }
}
