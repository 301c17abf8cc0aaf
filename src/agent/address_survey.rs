//! Looks up the hosts of all daemons, to learn whether one of them has taken the address of a daemon that has no name.
//!
//! The survey covers the daemons of other maestro instances too. It runs only on request, and one serves all agents.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use futures_util::future::join_all;
use futures_util::stream::{self, StreamExt};
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::Target;
use super::witnesses::{MAX_WITNESSES, WitnessGuard, Witnesses};
use crate::config::model::{Cluster, Daemon};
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
    /// The entries of `daemons` in which some [`control_name`] resolves.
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

    /// Returns whether other names fail too. That takes a few lookups, however large the cluster is.
    ///
    /// `/etc/hosts` may list other entries, so the daemon's peers decide. If it has none, any entry can show an outage.
    pub(super) async fn witnesses_see_outage(&self, daemon: &Name) -> bool {
        let peers = self.peer_hosts(daemon);
        if !peers.is_empty() {
            return count_resolving(&peers).await == 0;
        }
        let others = self.witnesses.one_host_per_entry();
        others.is_empty() || count_resolving(&others).await < others.len()
    }

    /// Returns a few host names from the entry of a daemon: those of connected daemons, or without any, the first ones.
    fn peer_hosts(&self, daemon: &Name) -> Vec<String> {
        let Some(entry) = self.entry_of(daemon) else { return Vec::new() };
        let connected = self.witnesses.hosts_of(&entry);
        if !connected.is_empty() {
            return connected;
        }
        let cluster = self.cluster.borrow();
        let peers = cluster.daemons.values().filter(|peer| peer.group == entry && peer.name != *daemon);
        peers.filter_map(control_name).take(MAX_WITNESSES).map(str::to_owned).collect()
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

/// Returns the host name by which maestro reaches a daemon. An IP address says nothing about the name service, and the
/// names of other endpoints may use another one.
fn control_name(daemon: &Daemon) -> Option<&str> {
    let host = daemon.control_endpoint().map_or(daemon.host.as_str(), |endpoint| daemon.host_of(endpoint));
    host.parse::<IpAddr>().is_err().then_some(host)
}

async fn count_resolving(hosts: &[String]) -> usize {
    let lookups = join_all(hosts.iter().map(|host| look_up_host(host, 0, false))).await;
    lookups.iter().filter(|(_, lookup)| *lookup == Lookup::Resolved).count()
}

impl Survey {
    async fn take(cluster: Arc<Cluster>, began_at: Instant) -> Survey {
        let mut listeners: BTreeMap<String, Vec<(Name, u16)>> = BTreeMap::new();
        for daemon in cluster.daemons.values() {
            for endpoint in &daemon.endpoints {
                let listener = (daemon.name.clone(), endpoint.port);
                listeners.entry(daemon.host_of(endpoint).to_owned()).or_default().push(listener);
            }
        }
        let mut survey = Survey { began_at: Some(began_at), cluster, ..Survey::default() };
        let lookups = listeners
            .into_iter()
            .map(|(host, on_host)| async move { (look_up_host(&host, 0, false).await, host, on_host) });
        let mut lookups = stream::iter(lookups).buffer_unordered(CONCURRENT_LOOKUPS);
        let mut timeouts = 0;
        while let Some(((addresses, lookup), host, on_host)) = lookups.next().await {
            // Each lookup that hangs holds a thread, which the agents need.
            timeouts += usize::from(lookup == Lookup::TimedOut);
            if timeouts >= CONCURRENT_LOOKUPS {
                break;
            }
            for (name, port) in on_host {
                for address in &addresses {
                    survey.owners.entry(SocketAddr::new(address.ip(), port)).or_default().push(name.clone());
                }
                let daemon = &survey.cluster.daemons[&name];
                if lookup == Lookup::Resolved && control_name(daemon) == Some(&host) {
                    survey.resolving_entries.insert(daemon.group.clone());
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
    use crate::agent::last_address::Fallback;
    use crate::config::model::AuthDomain;
    use crate::config::parse::parse_valid;

    /// Its lookup fails without a name server.
    const FAILING: &str = "no\0name";

    /// Returns a cluster whose nodes have the host name `node_host`. Each node has a second endpoint at an IP address.
    fn cluster(node_host: &str) -> Arc<Cluster> {
        let mut cluster = parse_valid(
            "daemons:
  - names: node-[1-3]
    hosts: node-[1-3]
    endpoints:
      - { ports: 411, maestro_comm: true }
      - { names: 'data-[1-3]', hosts: '127.0.0.[1-3]', ports: 412 }
  - { names: agg, hosts: agg, endpoints: [ { ports: 411 } ] }
  - { names: store, hosts: store, endpoints: [ { ports: 411 } ] }",
        );
        for daemon in cluster.daemons.values_mut() {
            daemon.host = if daemon.name.starts_with("node") { node_host } else { FAILING }.to_owned();
        }
        Arc::new(cluster)
    }

    fn target(daemon: &str, host: &str) -> Shared<Target> {
        let sections = Sections {
            aggregates: daemon == "agg",
            samples: false,
            advertises: false,
            listens: false,
            starts_with: false,
            is_sole: false,
        };
        Target { daemon: daemon.into(), host: host.to_owned(), port: 411, auth: AuthDomain::none(), sections }.into()
    }

    /// Returns whether a daemon is in an outage, if some others are connected under these host names.
    async fn is_outage(node_host: &str, daemon: &str, connected: &[(&str, &str)]) -> bool {
        let surveys = AddressSurveys::start();
        surveys.configure(&cluster(node_host));
        let connect = |(daemon, host): &(&str, &str)| surveys.add_witness(&target(daemon, host));
        drop(connect(&("node-3", "localhost")));
        let _guards = Vec::from_iter(connected.iter().map(connect));
        surveys.witnesses_see_outage(&daemon.into()).await
    }

    #[tokio::test]
    async fn outage_needs_connected_daemons_whose_names_all_fail() {
        assert!(is_outage("localhost", "node-1", &[("node-2", FAILING)]).await);
        assert!(!is_outage(FAILING, "node-1", &[("node-2", FAILING), ("node-3", "localhost")]).await);
    }

    #[tokio::test]
    async fn without_connected_daemons_the_other_hosts_of_the_entry_decide() {
        assert!(!is_outage("localhost", "node-1", &[]).await);
        assert!(is_outage(FAILING, "node-1", &[]).await);
    }

    #[tokio::test]
    async fn entry_with_another_name_service_hides_no_outage() {
        assert!(is_outage(FAILING, "node-1", &[("node-2", FAILING), ("agg", "localhost")]).await);
        assert!(is_outage(FAILING, "node-1", &[("agg", "localhost")]).await);
    }

    #[tokio::test]
    async fn any_entry_shows_an_outage_to_a_daemon_without_peers() {
        assert!(is_outage(FAILING, "store", &[]).await);
        assert!(is_outage(FAILING, "store", &[("node-2", FAILING), ("agg", "localhost")]).await);
        assert!(is_outage(FAILING, "store", &[("node-2", "localhost"), ("agg", FAILING)]).await);
        // The nodes of an elastic pool have no names while they are off.
        assert!(!is_outage(FAILING, "store", &[("agg", "localhost")]).await);
    }

    #[tokio::test]
    async fn only_an_aggregator_that_looks_known_need_not_wait_for_a_late_survey() {
        let (_no_results, latest) = watch::channel(Arc::default());
        let surveys = Arc::new(AddressSurveys {
            cluster: watch::Sender::new(cluster("localhost")),
            requested: Arc::default(),
            latest,
            witnesses: Arc::default(),
            _task: JoinSet::new(),
        });
        let _witness = surveys.add_witness(&target("node-2", "localhost"));
        let is_admitted = async |daemon, looks_known| {
            let fallback = Fallback { target: target(daemon, FAILING), addresses: vec![], surveys: surveys.clone() };
            fallback.admit(Instant::now(), looks_known).await.is_ok()
        };
        let admitted = tokio::join!(is_admitted("agg", true), is_admitted("agg", false), is_admitted("node-1", true));
        assert_eq!(admitted, (true, false, false));
    }

    #[tokio::test]
    async fn ip_addresses_do_not_show_that_names_resolve() {
        for (node_host, resolves) in [("localhost", true), (FAILING, false), ("127.0.0.1", false)] {
            let survey = Survey::take(cluster(node_host), Instant::now()).await;
            assert_eq!(survey.resolves_peers_of(&"node-1".into()), resolves, "{node_host}");
            let owner = survey.other_owner("127.0.0.2:412".parse().unwrap(), &"agg".into());
            assert_eq!(owner, Some(&"node-2".into()));
        }
    }
}
