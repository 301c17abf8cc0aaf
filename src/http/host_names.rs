//! Finds the names of hosts that somebody calls by their addresses, as other monitoring does.

use std::collections::HashSet;
use std::net::IpAddr;
use std::sync::LazyLock;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::timeout;

use crate::cluster::{Cluster, Daemon};
use crate::notation::address;

/// How long the name servers are waited for.
const PATIENCE: Duration = Duration::from_secs(1);
/// Of how many addresses the names are looked up for one question.
const MOST: usize = 8;

/// A hostlist with the names of hosts in place of their addresses, where the cluster does not have these.
pub async fn with_names(hostlist: String, cluster: &Cluster) -> String {
    let hosts = LazyLock::new(|| cluster.daemons.values().flat_map(hosts_of).collect::<HashSet<&str>>());
    let (mut names, mut looked_up) = (Vec::new(), 0);
    for text in hostlist.split(',') {
        let address = address::ip(text.trim()).filter(|_| looked_up < MOST);
        let address = address.filter(|_| !hosts.contains(text.trim()));
        looked_up += usize::from(address.is_some());
        let name = match address {
            Some(address) => name_of(address).await,
            None => None,
        };
        names.push(name.unwrap_or_else(|| text.to_owned()));
    }
    names.join(",")
}

fn hosts_of(daemon: &Daemon) -> impl Iterator<Item = &str> {
    daemon.endpoints.iter().map(|endpoint| daemon.host_of(endpoint)).chain([daemon.host.as_str()])
}

async fn name_of(address: IpAddr) -> Option<String> {
    let looking = spawn_blocking(move || dns_lookup::lookup_addr(&address));
    timeout(PATIENCE, looking).await.ok()?.ok()?.ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::spec;

    #[tokio::test]
    async fn an_address_that_the_cluster_does_not_have_becomes_the_name_of_its_host() {
        let yaml = include_str!("../../tests/fixtures/programs/cluster.yaml");
        let named = async |yaml: &str| with_names("127.0.0.1,n[1,2]".to_owned(), &spec::sound(yaml)).await;
        assert_eq!(named(&yaml.replace("NETWORK", "10.0.0")).await, "localhost,n[1,2]");
        assert_eq!(named(&yaml.replace("NETWORK", "127.0.0")).await, "127.0.0.1,n[1,2]");
    }
}
