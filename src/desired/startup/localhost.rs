//! Lets a daemon that samples Slurm's jobs listen on `localhost`, to which LDMS's SPANK plugin connects. Without that, all
//! rows have the job ID 0.
//!
//! An ldmsd exits if it cannot listen, so the listener is left out wherever the address may be taken.

use std::collections::{BTreeMap, BTreeSet};

use crate::config::model::{Cluster, Daemon};
use crate::desired::config::ListenWanted;
use crate::util::address::is_loopback;

pub(crate) fn is_slurm_sampler(library: &str) -> bool {
    matches!(library, "slurm_sampler" | "slurm_sampler2")
}

/// Adds a listener on `localhost` for each `sock` port, with the authentication of the first listener of that port.
pub(super) fn add_listeners(listens: &mut Vec<ListenWanted>, is_taken: impl Fn(u16) -> bool) {
    let over_sock = || listens.iter().filter(|listen| listen.endpoint.xprt == "sock");
    let is_there = |listen: &&ListenWanted| {
        listen
            .host
            .as_ref()
            .is_none_or(|host| is_loopback(&format!("{host}:1")) || ["0.0.0.0", "::"].contains(&&**host))
    };
    let mut covered: BTreeSet<u16> = over_sock().filter(is_there).map(|listen| listen.endpoint.port).collect();
    let missing = over_sock().filter(|listen| !is_taken(listen.endpoint.port) && covered.insert(listen.endpoint.port));
    let added: Vec<ListenWanted> =
        missing.map(|listen| ListenWanted { host: Some("localhost".to_owned()), ..listen.clone() }).collect();
    listens.extend(added);
}

/// Returns the ports that several daemons of one host have, by host.
pub(super) fn shared_ports_by_host(cluster: &Cluster) -> BTreeMap<String, BTreeSet<u16>> {
    let mut by_host: BTreeMap<&str, Vec<&Daemon>> = BTreeMap::new();
    for daemon in cluster.daemons.values() {
        by_host.entry(&daemon.host).or_default().push(daemon);
    }
    let shared = by_host.into_iter().filter(|(_, daemons)| daemons.len() > 1);
    shared.map(|(host, daemons)| (host.to_owned(), shared_ports(&daemons))).collect()
}

/// Returns the ports that more than one of `daemons` has.
pub(crate) fn shared_ports(daemons: &[&Daemon]) -> BTreeSet<u16> {
    let ports_of = |daemon: &&Daemon| BTreeSet::from_iter(daemon.endpoints.iter().map(|endpoint| endpoint.port));
    let mut seen = BTreeSet::new();
    daemons.iter().flat_map(ports_of).filter(|port| !seen.insert(*port)).collect()
}
