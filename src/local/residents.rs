//! Finds the daemons that live on this machine. Where names and addresses alone do not tell, the resolver is asked.

use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use anyhow::Context;
use nix::ifaddrs::getifaddrs;
use nix::unistd::gethostname;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use crate::cluster::Daemon;
use crate::facts::ClusterEvent;
use crate::facts::catalog::events::service::HostLookupTimeout;

/// The hosts of a configuration, as seen from one machine. Each is in one of the lists, or known to be elsewhere.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Hosts<'a> {
    /// This machine, by name or by address.
    pub(super) here: Vec<&'a str>,
    /// Names that may well be this machine's, such as `node-17-ib` where it is called `node-17`. They are few.
    pub(super) likely: Vec<&'a str>,
    /// Other names. They may be as many as the cluster has nodes.
    pub(super) others: Vec<&'a str>,
}

impl<'a> Hosts<'a> {
    /// Sorts the hosts, each of which is given once.
    ///
    /// A host is this machine if its name equals that of the machine, or if only one of the two names has a domain and
    /// the rest is equal. If several hosts differ from it only by a domain (`node-1.east` and `node-1.west`, on
    /// `node-1`), only the resolver can tell.
    pub(super) fn seen_from(machine: &ThisHost, hosts: impl IntoIterator<Item = &'a str>) -> Hosts<'a> {
        let mut seen = Hosts::default();
        let mut has_our_name = false;
        let mut same_but_for_the_domain = Vec::new();
        for host in hosts {
            match (host.parse::<IpAddr>(), likeness(host, &machine.name)) {
                (Ok(address), _) if machine.has(address) => seen.here.push(host),
                (Ok(_), _) => {}
                (_, Likeness::Equal) => {
                    has_our_name = true;
                    seen.here.push(host);
                }
                (_, Likeness::EqualButForTheDomain) => same_but_for_the_domain.push(host),
                (_, Likeness::SameBeginning) => seen.likely.push(host),
                (_, Likeness::None) if host.eq_ignore_ascii_case("localhost") => seen.here.push(host),
                (_, Likeness::None) => seen.others.push(host),
            }
        }
        match (has_our_name, same_but_for_the_domain.as_slice()) {
            (false, [only]) => seen.here.push(only),
            _ => seen.likely.extend(same_but_for_the_domain),
        }
        seen
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Likeness {
    Equal,
    EqualButForTheDomain,
    /// The host's name goes on where the machine's short name ends: `node-17-ib`, `node-17.hsn`.
    SameBeginning,
    None,
}

fn likeness(host: &str, machine: &str) -> Likeness {
    let (host, machine) = (host.trim_end_matches('.').to_ascii_lowercase(), machine.to_ascii_lowercase());
    if host == machine {
        return Likeness::Equal;
    }
    let (short_host, short_machine) = (short(&host), short(&machine));
    if short_host == short_machine && (short_host == host || short_machine == machine) {
        return Likeness::EqualButForTheDomain;
    }
    match host.strip_prefix(short_machine) {
        Some(rest) if rest.starts_with(|next: char| !next.is_ascii_alphanumeric()) => Likeness::SameBeginning,
        _ => Likeness::None,
    }
}

fn short(name: &str) -> &str {
    name.split_once('.').map_or(name, |(short, _)| short)
}

/// How many names are looked up at the same time.
const LOOKUPS_AT_ONCE: usize = 64;

/// How long all look-ups together may take: the daemons are waiting to be started.
const LOOKUP_DEADLINE: Duration = Duration::from_secs(10);

/// Those of the `daemons` whose host is this machine.
///
/// Names are compared first. Then the hosts that are probably this machine (`node-17-ib` on `node-17`) are looked up.
/// All other hosts are looked up only if nothing was found so far: if 30 000 nodes started at the same time and each
/// looked up all others, the name servers would have 900 million questions to answer.
pub async fn residents<'c>(daemons: Vec<&'c Daemon>, machine: &ThisHost) -> Vec<&'c Daemon> {
    let here = hosts_here(daemons.iter().map(|daemon| daemon.host.as_str()).collect(), machine).await;
    daemons.into_iter().filter(|daemon| here.contains(&daemon.host)).collect()
}

/// Those of the `hosts` that are this machine, found in the same way as by [`residents`].
pub async fn hosts_here(hosts: BTreeSet<&str>, machine: &ThisHost) -> BTreeSet<String> {
    hosts_here_by(hosts, machine, LOOKUP_DEADLINE, resolved).await
}

/// The addresses of a name, and none for an unknown name.
async fn resolved(host: String) -> Vec<IpAddr> {
    let addresses = tokio::net::lookup_host((host, 0)).await;
    addresses.map_or_else(|_| Vec::new(), |addresses| addresses.map(|address| address.ip()).collect())
}

async fn hosts_here_by<F>(
    hosts: BTreeSet<&str>,
    machine: &ThisHost,
    patience: Duration,
    resolve: impl Fn(String) -> F,
) -> BTreeSet<String>
where
    F: Future<Output = Vec<IpAddr>> + Send + 'static,
{
    let deadline = Instant::now() + patience;
    let Hosts { here, likely, others } = Hosts::seen_from(machine, hosts);
    let mut here: BTreeSet<String> = here.into_iter().map(str::to_owned).collect();
    here.extend(those_here(&likely, machine, deadline, &resolve).await);
    if here.is_empty() {
        here.extend(those_here(&others, machine, deadline, &resolve).await);
    }
    here
}

/// The hosts that have an address of this machine.
async fn those_here<F>(
    hosts: &[&str],
    machine: &ThisHost,
    deadline: Instant,
    resolve: &impl Fn(String) -> F,
) -> BTreeSet<String>
where
    F: Future<Output = Vec<IpAddr>> + Send + 'static,
{
    let mut here = BTreeSet::new();
    let mut waiting = hosts.iter().map(|host| (*host).to_owned());
    let mut answered = 0;
    let mut lookups = JoinSet::new();
    loop {
        while lookups.len() < LOOKUPS_AT_ONCE
            && let Some(host) = waiting.next()
        {
            let addresses = resolve(host.clone());
            lookups.spawn(async move { (host, addresses.await) });
        }
        match timeout_at(deadline, lookups.join_next()).await {
            Ok(Some(Ok((host, addresses)))) => {
                answered += 1;
                if addresses.into_iter().any(|address| machine.has(address)) {
                    here.insert(host);
                }
            }
            Ok(Some(Err(_))) => {}
            Ok(None) => return here,
            Err(_) => {
                ClusterEvent::from(HostLookupTimeout { hosts: hosts.len() - answered }).log();
                return here;
            }
        }
    }
}

/// The names of this machine, and the addresses of its interfaces.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ThisHost {
    /// Its host name, short or with a domain, as the machine has it.
    pub name: String,
    /// The addresses of its interfaces, without loopback.
    pub addresses: BTreeSet<IpAddr>,
}

impl ThisHost {
    /// Asks the system.
    ///
    /// # Errors
    /// The system does not tell, or the host name is not text.
    pub fn ask() -> anyhow::Result<ThisHost> {
        let name = gethostname().context("cannot get the name of this host")?;
        let name = name.into_string().ok().context("the name of this host is not valid UTF-8")?;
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

    /// Whether this machine has the address. Every loopback address is its own, 127.9.0.2 as well as 127.0.0.1.
    pub fn has(&self, address: IpAddr) -> bool {
        let address = address.to_canonical();
        address.is_loopback() || self.addresses.contains(&address)
    }
}

impl fmt::Display for ThisHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Link-local addresses do not identify a machine.
        let told = |address: &&IpAddr| !matches!(address, IpAddr::V6(v6) if v6.is_unicast_link_local());
        let addresses: Vec<String> = self.addresses.iter().filter(told).map(IpAddr::to_string).collect();
        match addresses.is_empty() {
            true => f.write_str(&self.name),
            false => write!(f, "{} ({})", self.name, addresses.join(", ")),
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
    use crate::notation::hostlist;

    fn machine(name: &str) -> ThisHost {
        ThisHost { name: name.into(), addresses: BTreeSet::from(["10.0.0.17".parse().unwrap()]) }
    }

    #[test]
    fn a_name_tells_whether_a_host_is_here_or_likely_to_be() {
        for (name, here, likely, others) in [
            // With and without its domain.
            ("node-17", &["node-17.site.org"][..], &[][..], &[][..]),
            ("node-17.site.org", &["NODE-17"], &[], &[]),
            ("node-17.site.org", &["Node-17.Site.Org."], &[], &[]),
            // Two domains are two machines: where a host only begins alike, the resolver has to tell.
            ("node-17.east", &["node-17.east"], &["node-17.west"], &[]),
            ("node-17", &[], &["node-17.east", "node-17.west"], &[]),
            // A loopback address does not hide the name.
            ("node-17", &["127.0.0.1", "node-17.site.org"], &[], &[]),
            // Names of further interfaces are likely.
            ("node-17", &["node-17.hsn0.site"], &["node-17-ib"], &["node-171", "node-1", "mgmt"]),
            // Addresses need no resolver.
            ("node-17", &["10.0.0.17", "127.0.0.4", "::1", "localhost"], &[], &[]),
        ] {
            let hosts = [here, likely, others].concat();
            let found = Hosts::seen_from(&machine(name), hosts.iter().copied().chain(["10.0.0.18", "fd00::1"]));
            assert_eq!((found.here.as_slice(), found.likely.as_slice()), (here, likely), "{name}");
            assert_eq!(found.others, others, "{name}");
        }
    }

    /// Those of the hosts that are a machine, and how many names were looked up for it.
    async fn found(hosts: &str, machine: &ThisHost, known: &'static [&'static str]) -> (Vec<String>, usize) {
        let asked = Arc::new(AtomicUsize::new(0));
        let counter = asked.clone();
        let hosts = hostlist::expand(hosts).unwrap();
        let here = hosts_here_by(hosts.iter().map(String::as_str).collect(), machine, LOOKUP_DEADLINE, move |host| {
            counter.fetch_add(1, Ordering::Relaxed);
            async move {
                let last = if known.contains(&host.as_str()) { 17 } else { 18 };
                vec![IpAddr::from([10, 0, 0, last])]
            }
        });
        (here.await.into_iter().collect(), asked.load(Ordering::Relaxed))
    }

    #[tokio::test]
    async fn no_more_names_are_looked_up_than_have_to_be() {
        assert_eq!(found("node-[1-30000]", &machine("node-17"), &[]).await, (vec!["node-17".into()], 0));
        let likely = found("node-[1-300]-ib", &machine("node-17"), &["node-17-ib"]).await;
        assert_eq!(likely, (vec!["node-17-ib".into()], 1));
        let all = (vec!["node-4".into(), "node-5".into()], 300);
        assert_eq!(found("node-[1-300]", &machine("admin"), &["node-4", "node-5"]).await, all);
    }

    #[tokio::test]
    async fn a_resolver_that_hangs_holds_up_the_start_for_a_while_only() {
        let (hosts, machine) = (hostlist::expand("node-[1-30]").unwrap(), machine("admin"));
        let hosts = hosts.iter().map(String::as_str).collect();
        let here = hosts_here_by(hosts, &machine, Duration::from_millis(100), |host| async move {
            if host != "node-2" {
                std::future::pending::<()>().await;
            }
            vec![IpAddr::from([127, 0, 0, 2])]
        });
        assert_eq!(here.await, ["node-2".to_owned()].into());
    }

    #[test]
    fn an_address_to_which_this_machine_can_bind_is_its_own() {
        let here = ThisHost::ask().unwrap();
        assert!(!here.name.is_empty());
        for address in &here.addresses {
            // An address of a link needs its scope to bind.
            if !matches!(address, IpAddr::V6(v6) if v6.is_unicast_link_local()) {
                UdpSocket::bind((*address, 0)).unwrap();
            }
        }
    }

    #[test]
    fn loopback_is_here_and_documentation_is_elsewhere() {
        let here = ThisHost { name: "node-1".into(), addresses: BTreeSet::from(["10.0.0.1".parse().unwrap()]) };
        for (address, is_here) in [
            ("127.0.0.1", true),
            ("127.9.0.2", true),
            ("::1", true),
            ("::ffff:127.0.0.1", true),
            ("10.0.0.1", true),
            ("::ffff:10.0.0.1", true),
            ("10.0.0.2", false),
            ("fd00::1", false),
        ] {
            assert_eq!(here.has(address.parse().unwrap()), is_here, "{address}");
        }
    }
}
