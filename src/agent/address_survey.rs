//! Looks up the hosts of all daemons, to learn whether one of them has taken the address of a daemon that has no name.
//!
//! The survey covers the daemons of other maestro instances too. It runs only on request, and one serves all agents.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::stream::{self, StreamExt};
use rand::seq::SliceRandom;
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::config::model::Cluster;
use crate::ldmsd::{Lookup, look_up_host};
use crate::util::Name;

const CONCURRENT_LOOKUPS: usize = 16;
/// The pause after a survey, as a multiple of its duration. It limits the load on the name servers.
const REST_FACTOR: u32 = 4;
/// A survey ends once lookups have only failed for this long, because restarted daemons wait for its result.
const OUTAGE_TIME: Duration = Duration::from_millis(300);
/// That also takes this many failures, because a busy maestro can delay a few lookups for as long.
const OUTAGE_FAILURES: usize = 2 * CONCURRENT_LOOKUPS;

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

struct Listener {
    daemon: Name,
    /// The daemon's entry of `daemons`.
    entry: Name,
    port: u16,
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
                let look_up = |host: String| async move { look_up_host(&host, 0, false).await };
                results.send_replace(Arc::new(Survey::take(cluster, began_at, look_up).await));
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
    async fn take<F>(cluster: Arc<Cluster>, began_at: Instant, look_up: impl Fn(String) -> F) -> Survey
    where
        F: Future<Output = (Vec<SocketAddr>, Lookup)>,
    {
        let lookups =
            hosts_in_turns(&cluster).into_iter().map(|(host, on_host)| look_up(host).map(|found| (found, on_host)));
        let mut lookups = stream::iter(lookups).buffer_unordered(CONCURRENT_LOOKUPS);
        let mut survey = Survey { began_at: Some(began_at), cluster, ..Survey::default() };
        let (mut timeouts, mut failures_in_a_row, mut resolved_at) = (0, 0, began_at);
        while let Some(((addresses, lookup), on_host)) = lookups.next().await {
            match lookup {
                Lookup::Resolved => (failures_in_a_row, resolved_at) = (0, Instant::now()),
                Lookup::Failed => failures_in_a_row += 1,
                Lookup::TimedOut => timeouts += 1,
            }
            let is_outage = failures_in_a_row >= OUTAGE_FAILURES && resolved_at.elapsed() >= OUTAGE_TIME;
            // Each lookup that hangs holds a thread, which the agents need.
            if is_outage || timeouts >= CONCURRENT_LOOKUPS {
                break;
            }
            for Listener { daemon, entry, port } in on_host {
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

/// Returns each host with its endpoints. The entries of `daemons` take turns, and each has its hosts in random order, so
/// that the start of a survey is a fair sample.
fn hosts_in_turns(cluster: &Cluster) -> Vec<(String, Vec<Listener>)> {
    let mut by_host: BTreeMap<String, Vec<Listener>> = BTreeMap::new();
    for daemon in cluster.daemons.values() {
        for endpoint in &daemon.endpoints {
            let listener = Listener { daemon: daemon.name.clone(), entry: daemon.group.clone(), port: endpoint.port };
            by_host.entry(daemon.host_of(endpoint).to_owned()).or_default().push(listener);
        }
    }
    let mut hosts = Vec::from_iter(by_host);
    hosts.shuffle(&mut rand::rng());
    let mut turns: BTreeMap<Name, usize> = BTreeMap::new();
    let with_turn = |(host, on_host): (String, Vec<Listener>)| {
        let turn = turns.entry(on_host[0].entry.clone()).and_modify(|turn| *turn += 1).or_default();
        (*turn, (host, on_host))
    };
    let mut hosts: Vec<_> = hosts.into_iter().map(with_turn).collect();
    hosts.sort_by_key(|(turn, _)| *turn);
    hosts.into_iter().map(|(_, host)| host).collect()
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;
    use crate::config::parse::parse_valid;

    const ADDRESS: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 1)), 411);

    /// Surveys 1,000 nodes and two aggregators with a slow name service. Returns the number of lookups too.
    async fn survey(resolves: impl Fn(&str) -> bool) -> (Survey, usize) {
        let yaml = "daemons:
  - { names: 'node-[1-1000]', hosts: 'node-[1-1000]', endpoints: [ { ports: 411 } ] }
  - { names: 'top-[1-2]', hosts: 'top-[1-2]', endpoints: [ { ports: 411 } ] }";
        let count = Cell::new(0);
        let look_up = |host: String| {
            count.set(count.get() + 1);
            let found = if resolves(&host) { (vec![ADDRESS], Lookup::Resolved) } else { (Vec::new(), Lookup::Failed) };
            sleep(Duration::from_millis(20)).map(|()| found)
        };
        let survey = Survey::take(Arc::new(parse_valid(yaml)), Instant::now(), look_up).await;
        (survey, count.get())
    }

    #[tokio::test]
    async fn outage_of_the_name_service_ends_a_survey_early() {
        let (survey, lookups) = survey(|_| false).await;
        assert!(lookups < 500 && !survey.resolves_peers_of(&"node-1".into()), "{lookups}");
    }

    #[tokio::test]
    async fn removed_names_of_a_large_entry_do_not_hide_a_small_one() {
        let (survey, _) = survey(|host| host == "top-2").await;
        assert_eq!(survey.other_owner(ADDRESS, &"top-1".into()), Some(&"top-2".into()));
    }

    #[tokio::test]
    async fn survey_is_complete_while_some_names_resolve() {
        let (survey, lookups) = survey(|host| !host.ends_with('7')).await;
        assert_eq!((lookups, survey.owners[&ADDRESS].len()), (1_002, 902));
    }
}
