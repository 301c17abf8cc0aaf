//! Finds the daemons that are configured to run on this host. Compares names and addresses first, and queries the
//! resolver only where that is inconclusive.

use std::collections::BTreeSet;
use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use anyhow::Context;
use nix::ifaddrs::getifaddrs;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use crate::config::model::Daemon;
use crate::desired::startup::shared_ports;
use crate::report::ClusterEvent;
use crate::report::catalog::events::service::HostLookupTimeout;
use crate::util::address::host_name;

/// The hosts of a configuration, classified by whether they are this machine. A host that is in none of the lists is
/// known to be remote.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct ClassifiedHosts<'a> {
    /// Hosts that match this machine by name or by address.
    pub(super) local: Vec<&'a str>,
    /// The few names that probably belong to this machine, such as `node-17-ib` on `node-17`.
    pub(super) likely: Vec<&'a str>,
    /// All other host names, which only a lookup can classify. There may be as many as the cluster has nodes.
    pub(super) others: Vec<&'a str>,
}

impl<'a> ClassifiedHosts<'a> {
    /// Classifies `hosts`, which must not contain duplicates.
    ///
    /// A host is this machine if the two names are equal, or if only one of them has a domain and the rest is equal. If
    /// several hosts differ from the machine only by a domain (`node-1.east` and `node-1.west` on `node-1`), only the
    /// resolver can decide.
    pub(super) fn classify(machine: &ThisHost, hosts: impl IntoIterator<Item = &'a str>) -> ClassifiedHosts<'a> {
        let mut classified = ClassifiedHosts::default();
        let mut has_our_name = false;
        let mut equal_except_domain = Vec::new();
        for host in hosts {
            match (host.parse::<IpAddr>(), match_name(host, &machine.name)) {
                (Ok(address), _) if machine.has(address) => classified.local.push(host),
                (Ok(_), _) => {}
                (_, NameMatch::Equal) => {
                    has_our_name = true;
                    classified.local.push(host);
                }
                (_, NameMatch::EqualExceptDomain) => equal_except_domain.push(host),
                (_, NameMatch::Prefix) => classified.likely.push(host),
                (_, NameMatch::None) if host.eq_ignore_ascii_case("localhost") => classified.local.push(host),
                (_, NameMatch::None) => classified.others.push(host),
            }
        }
        match (has_our_name, equal_except_domain.as_slice()) {
            (false, [only]) => classified.local.push(only),
            _ => classified.likely.extend(equal_except_domain),
        }
        classified
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum NameMatch {
    Equal,
    EqualExceptDomain,
    /// The host name is the machine's short name with a suffix: `node-17-ib`, `node-17.hsn`.
    Prefix,
    None,
}

fn match_name(host: &str, machine: &str) -> NameMatch {
    let host = host.trim_end_matches('.').to_ascii_lowercase();
    let machine = machine.to_ascii_lowercase();
    if host == machine {
        return NameMatch::Equal;
    }
    let (short_host, short_machine) = (short_name(&host), short_name(&machine));
    if short_host == short_machine && (short_host == host || short_machine == machine) {
        return NameMatch::EqualExceptDomain;
    }
    match host.strip_prefix(short_machine) {
        Some(rest) if rest.starts_with(|next: char| !next.is_ascii_alphanumeric()) => NameMatch::Prefix,
        _ => NameMatch::None,
    }
}

fn short_name(name: &str) -> &str {
    name.split_once('.').map_or(name, |(short_name, _)| short_name)
}

const MAX_CONCURRENT_LOOKUPS: usize = 64;

/// The timeout for all lookups together, which delay the start of the daemons.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns the `daemons` whose host is this machine.
///
/// Names are compared first. Then the hosts that are probably this machine (`node-17-ib` on `node-17`) are resolved.
/// All other hosts are resolved only if nothing has matched: if 30,000 nodes started at the same time and each resolved
/// all others, the name servers would receive 900 million queries.
pub(crate) async fn local_daemons<'c>(daemons: Vec<&'c Daemon>, machine: &ThisHost) -> Vec<&'c Daemon> {
    let local = local_hosts(daemons.iter().map(|daemon| daemon.host.as_str()).collect(), machine).await;
    daemons.into_iter().filter(|daemon| local.contains(&daemon.host)).collect()
}

/// Returns the `hosts` that are this machine, using the same method as [`local_daemons`].
pub(crate) async fn local_hosts(hosts: BTreeSet<&str>, machine: &ThisHost) -> BTreeSet<String> {
    local_hosts_with_resolver(hosts, machine, LOOKUP_TIMEOUT, resolve_host).await
}

/// Returns the ports on which one of the `daemons` of this machine cannot also listen on `localhost`: another daemon has
/// the port, or `/etc/hosts` gives the endpoint's host the address of `localhost`.
pub(crate) async fn taken_localhost_ports(daemons: &[&Daemon]) -> BTreeSet<u16> {
    let deadline = Instant::now() + LOOKUP_TIMEOUT;
    let mut ports = shared_ports(daemons);
    for daemon in daemons {
        for endpoint in &daemon.endpoints {
            let addresses = timeout_at(deadline, resolve_host(daemon.host_of(endpoint).to_owned())).await;
            let is_localhost = |address: &IpAddr| *address == Ipv4Addr::LOCALHOST || *address == Ipv6Addr::LOCALHOST;
            ports.extend(addresses.unwrap_or_default().iter().any(is_localhost).then_some(endpoint.port));
        }
    }
    ports
}

/// Returns the addresses of a host, or an empty list if the lookup fails.
async fn resolve_host(host: String) -> Vec<IpAddr> {
    let addresses = tokio::net::lookup_host((host, 0)).await;
    addresses.map_or_else(|_| Vec::new(), |addresses| addresses.map(|address| address.ip()).collect())
}

async fn local_hosts_with_resolver<F>(
    hosts: BTreeSet<&str>,
    machine: &ThisHost,
    timeout: Duration,
    resolve: impl Fn(String) -> F,
) -> BTreeSet<String>
where
    F: Future<Output = Vec<IpAddr>> + Send + 'static,
{
    let deadline = Instant::now() + timeout;
    let ClassifiedHosts { local, likely, others } = ClassifiedHosts::classify(machine, hosts);
    let mut local: BTreeSet<String> = local.into_iter().map(str::to_owned).collect();
    local.extend(resolve_local_hosts(&likely, machine, deadline, &resolve).await);
    if local.is_empty() {
        local.extend(resolve_local_hosts(&others, machine, deadline, &resolve).await);
    }
    local
}

/// Resolves `hosts` until `deadline`, and returns those that have an address of this machine.
async fn resolve_local_hosts<F>(
    hosts: &[&str],
    machine: &ThisHost,
    deadline: Instant,
    resolve: &impl Fn(String) -> F,
) -> BTreeSet<String>
where
    F: Future<Output = Vec<IpAddr>> + Send + 'static,
{
    let mut local = BTreeSet::new();
    let mut waiting = hosts.iter().map(|host| (*host).to_owned());
    let mut answered = 0;
    let mut lookups = JoinSet::new();
    loop {
        while lookups.len() < MAX_CONCURRENT_LOOKUPS
            && let Some(host) = waiting.next()
        {
            let addresses = resolve(host.clone());
            lookups.spawn(async move { (host, addresses.await) });
        }
        match timeout_at(deadline, lookups.join_next()).await {
            Ok(Some(Ok((host, addresses)))) => {
                answered += 1;
                if addresses.into_iter().any(|address| machine.has(address)) {
                    local.insert(host);
                }
            }
            Ok(Some(Err(_))) => {}
            Ok(None) => return local,
            Err(_) => {
                ClusterEvent::from(HostLookupTimeout { hosts: hosts.len() - answered }).log();
                return local;
            }
        }
    }
}

/// The name of this machine and the addresses of its interfaces.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ThisHost {
    /// The host name as the system reports it, with or without a domain.
    pub name: String,
    /// The interface addresses, excluding loopback.
    pub addresses: BTreeSet<IpAddr>,
}

impl ThisHost {
    /// Queries the operating system for the name and the addresses.
    ///
    /// # Errors
    /// Fails if a system call fails, or if the host name is not valid UTF-8.
    pub(crate) fn query() -> anyhow::Result<ThisHost> {
        let name = host_name().context("cannot get the name of this host")?;
        let addresses = getifaddrs()
            .context("cannot get the network addresses of this host")?
            .filter_map(|interface| {
                let address = interface.address?;
                let v4 = address.as_sockaddr_in().map(|v4| IpAddr::V4(v4.ip()));
                v4.or_else(|| address.as_sockaddr_in6().map(|v6| IpAddr::V6(v6.ip())))
            })
            .filter(|address| !address.is_loopback());
        Ok(ThisHost { name, addresses: addresses.collect() })
    }

    /// Returns whether the address belongs to this machine. Every loopback address does, 127.9.0.2 as well as
    /// 127.0.0.1.
    pub(crate) fn has(&self, address: IpAddr) -> bool {
        let address = address.to_canonical();
        address.is_loopback() || self.addresses.contains(&address)
    }
}

impl fmt::Display for ThisHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Link-local addresses do not identify a machine.
        let is_shown = |address: &&IpAddr| !matches!(address, IpAddr::V6(v6) if v6.is_unicast_link_local());
        let addresses: Vec<String> = self.addresses.iter().filter(is_shown).map(IpAddr::to_string).collect();
        if addresses.is_empty() {
            f.write_str(&self.name)
        } else {
            write!(f, "{} ({})", self.name, addresses.join(", "))
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::net::UdpSocket;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;
    use crate::util::hostlist;

    fn machine(name: &str) -> ThisHost {
        ThisHost { name: name.into(), addresses: BTreeSet::from(["10.0.0.17".parse().unwrap()]) }
    }

    #[test]
    fn hosts_are_classified_by_name() {
        for (name, local, likely, others) in [
            // With and without its domain.
            ("node-17", &["node-17.site.org"][..], &[][..], &[][..]),
            ("node-17.site.org", &["NODE-17"], &[], &[]),
            ("node-17.site.org", &["Node-17.Site.Org."], &[], &[]),
            // Different domains may be different machines, so the resolver has to decide.
            ("node-17.east", &["node-17.east"], &["node-17.west"], &[]),
            ("node-17", &[], &["node-17.east", "node-17.west"], &[]),
            // A loopback address does not hide the name.
            ("node-17", &["127.0.0.1", "node-17.site.org"], &[], &[]),
            // Names of additional interfaces are likely to be local.
            ("node-17", &["node-17.hsn0.site"], &["node-17-ib"], &["node-171", "node-1", "mgmt"]),
            // Addresses need no resolver.
            ("node-17", &["10.0.0.17", "127.0.0.4", "::1", "localhost"], &[], &[]),
        ] {
            let hosts = [local, likely, others].concat();
            let found =
                ClassifiedHosts::classify(&machine(name), hosts.iter().copied().chain(["10.0.0.18", "fd00::1"]));
            assert_eq!((found.local.as_slice(), found.likely.as_slice()), (local, likely), "{name}");
            assert_eq!(found.others, others, "{name}");
        }
    }

    /// Returns the hosts that are `machine`, and the number of lookups that this took.
    async fn found(hosts: &str, machine: &ThisHost, known: &'static [&'static str]) -> (Vec<String>, usize) {
        let lookups = Arc::new(AtomicUsize::new(0));
        let counter = lookups.clone();
        let hosts = hostlist::expand(hosts).unwrap();
        let local = local_hosts_with_resolver(
            hosts.iter().map(String::as_str).collect(),
            machine,
            LOOKUP_TIMEOUT,
            move |host| {
                counter.fetch_add(1, Ordering::Relaxed);
                async move {
                    let last = if known.contains(&host.as_str()) { 17 } else { 18 };
                    vec![IpAddr::from([10, 0, 0, last])]
                }
            },
        );
        (local.await.into_iter().collect(), lookups.load(Ordering::Relaxed))
    }

    #[tokio::test]
    async fn names_are_resolved_only_when_necessary() {
        assert_eq!(found("node-[1-30000]", &machine("node-17"), &[]).await, (vec!["node-17".into()], 0));
        let likely = found("node-[1-300]-ib", &machine("node-17"), &["node-17-ib"]).await;
        assert_eq!(likely, (vec!["node-17-ib".into()], 1));
        let all = (vec!["node-4".into(), "node-5".into()], 300);
        assert_eq!(found("node-[1-300]", &machine("admin"), &["node-4", "node-5"]).await, all);
    }

    #[tokio::test]
    async fn hung_resolver_delays_startup_only_until_the_timeout() {
        let hosts = hostlist::expand("node-[1-30]").unwrap();
        let machine = machine("admin");
        let hosts = hosts.iter().map(String::as_str).collect();
        let local = local_hosts_with_resolver(hosts, &machine, Duration::from_millis(100), |host| async move {
            if host != "node-2" {
                std::future::pending::<()>().await;
            }
            vec![IpAddr::from([127, 0, 0, 2])]
        });
        assert_eq!(local.await, ["node-2".to_owned()].into());
    }

    #[test]
    fn interface_addresses_can_be_bound() {
        let local = ThisHost::query().unwrap();
        assert!(!local.name.is_empty());
        for address in &local.addresses {
            // Binding to a link-local address requires its scope.
            if !matches!(address, IpAddr::V6(v6) if v6.is_unicast_link_local()) {
                UdpSocket::bind((*address, 0)).unwrap();
            }
        }
    }

    #[test]
    fn only_loopback_and_interface_addresses_are_local() {
        let local = ThisHost { name: "node-1".into(), addresses: BTreeSet::from(["10.0.0.1".parse().unwrap()]) };
        for (address, is_local) in [
            ("127.0.0.1", true),
            ("127.9.0.2", true),
            ("::1", true),
            ("::ffff:127.0.0.1", true),
            ("10.0.0.1", true),
            ("::ffff:10.0.0.1", true),
            ("10.0.0.2", false),
            ("fd00::1", false),
        ] {
            assert_eq!(local.has(address.parse().unwrap()), is_local, "{address}");
        }
    }
}
