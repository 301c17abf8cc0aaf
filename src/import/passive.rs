//! Infers the ports of passive producers. ldmsd needs no port for them, but the YAML names a producer by its endpoint.

use std::collections::HashMap;

use super::DEFAULT_PORT;
use super::parsed::{ParsedDaemon, ParsedProducer};
use super::remark::Remarks;
use crate::util::address;

/// The transport and port of each address on which the daemons of a host listen.
type ListenPorts = Vec<(String, u16)>;

/// Gives each producer without a port the port that the daemon on its host listens on.
pub(super) fn fill_ports(daemons: &mut [ParsedDaemon], remarks: &mut Remarks) {
    if daemons.iter().flat_map(|daemon| &daemon.producers).all(|producer| producer.has_port) {
        return;
    }
    let listens_of = |daemon: &ParsedDaemon| -> ListenPorts {
        daemon.listens.iter().map(|listen| (listen.xprt.clone(), listen.port)).collect()
    };
    let mut by_host: HashMap<String, Vec<(usize, ListenPorts)>> = HashMap::new();
    for (index, daemon) in daemons.iter().enumerate() {
        let hosts = daemon.listens.iter().filter_map(|listen| listen.host.as_deref()).chain(daemon.host.as_deref());
        for host in hosts.chain([daemon.name.as_str(), daemon.identity()]) {
            by_host.entry(host.to_owned()).or_default().push((index, listens_of(daemon)));
        }
    }
    // A single sampler file that names no host applies to all samplers.
    let mut hostless = daemons.iter().filter(|daemon| daemon.own_host().is_none() && !daemon.plugins.is_empty());
    let shared = match (hostless.next(), hostless.next()) {
        (Some(daemon), None) => listens_of(daemon),
        _ => ListenPorts::new(),
    };
    for (own, daemon) in daemons.iter_mut().enumerate() {
        for ParsedProducer { host, port, xprt, location, .. } in daemon.producers.iter_mut().filter(|one| !one.has_port)
        {
            let host = host.as_str();
            let short = if address::ip(host).is_some() { host } else { host.split('.').next().unwrap_or(host) };
            let mut candidates = [host, short].into_iter().filter_map(|name| by_host.get(name)).flatten();
            let listens = candidates.find(|(index, _)| *index != own).map_or(&shared, |(_, listens)| listens);
            match listens.iter().find(|(transport, _)| transport == xprt).or(listens.first()) {
                Some((_, found)) => *port = *found,
                None => {
                    let text =
                        format!("the port of this passive producer is unknown, so the YAML file uses {DEFAULT_PORT}");
                    remarks.add(location, text);
                }
            }
        }
    }
}
