//! Translates IP addresses in a query to host names, because other monitoring tools often identify hosts by address.

use std::collections::HashSet;
use std::net::IpAddr;
use std::sync::LazyLock;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::timeout;

use crate::config::model::{Cluster, Daemon};
use crate::util::address;

/// The timeout of one reverse DNS lookup.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);
/// The maximum number of addresses that are looked up for one query.
const MAX_LOOKUPS: usize = 8;

/// Returns the hostlist with IP addresses replaced by host names.
///
/// An address is kept if the cluster configuration uses it as a host, or if its reverse lookup fails.
pub(crate) async fn resolve_addresses(hostlist: String, cluster: &Cluster) -> String {
    let hosts = LazyLock::new(|| cluster.daemons.values().flat_map(hosts_of).collect::<HashSet<&str>>());
    let mut names = Vec::new();
    let mut looked_up = 0;
    for text in hostlist.split(',') {
        let name = match address::ip(text.trim()) {
            Some(address) if looked_up < MAX_LOOKUPS && !hosts.contains(text.trim()) => {
                looked_up += 1;
                reverse_lookup(address).await
            }
            _ => None,
        };
        names.push(name.unwrap_or_else(|| text.to_owned()));
    }
    names.join(",")
}

fn hosts_of(daemon: &Daemon) -> impl Iterator<Item = &str> {
    daemon.endpoints.iter().map(|endpoint| daemon.host_of(endpoint)).chain([daemon.host.as_str()])
}

async fn reverse_lookup(address: IpAddr) -> Option<String> {
    let lookup = spawn_blocking(move || dns_lookup::lookup_addr(&address));
    timeout(LOOKUP_TIMEOUT, lookup).await.ok()?.ok()?.ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::parse;

    #[tokio::test]
    async fn unconfigured_address_is_replaced_by_its_host_name() {
        let yaml = include_str!("../../tests/fixtures/programs/cluster.yaml");
        let named =
            async |yaml: &str| resolve_addresses("127.0.0.1,n[1,2]".to_owned(), &parse::parse_valid(yaml)).await;
        assert_eq!(named(&yaml.replace("NETWORK", "10.0.0")).await, "localhost,n[1,2]");
        assert_eq!(named(&yaml.replace("NETWORK", "127.0.0")).await, "127.0.0.1,n[1,2]");
    }
}
