//! Determines the address and authentication of each daemon. After a configuration change, a daemon may still be
//! running with its previous settings.

use std::collections::BTreeMap;

use super::{AuthDomain, Cluster, Daemon, Endpoint};
use crate::util::Name;

/// The host, the port and the authentication with which maestro connects to a daemon.
pub(crate) type Address<'a> = (&'a str, u16, &'a AuthDomain);

impl Daemon {
    /// Returns the address to which maestro connects, or `None` if maestro does not configure the daemon.
    pub fn address(&self) -> Option<Address<'_>> {
        self.control_endpoint().map(|endpoint| (self.host_of(endpoint), endpoint.port, endpoint.auth.in_effect()))
    }

    /// Returns whether maestro uses another port than it did `before`, on which the daemon was listening already.
    pub(crate) fn is_reached_at_other_port_of(&self, before: &Daemon) -> bool {
        let Some((host, port, _)) = self.address() else { return false };
        let is_it = |endpoint: &Endpoint| (before.host_of(endpoint), endpoint.port) == (host, port);
        before.control_endpoint().is_some_and(|control| control.port != port) && before.endpoints.iter().any(is_it)
    }

    /// Gives the control endpoint the host, port and authentication of `previous`, and moves the other endpoints of the
    /// same host with it. Returns the old and the new name of each endpoint that is named after its address.
    fn restore_control_endpoint(&mut self, previous: &Endpoint) -> Vec<(Name, Name)> {
        let Some(moved) = self.control_endpoint().map(|control| self.host_of(control).to_owned()) else {
            return Vec::new();
        };
        let mut renamed = Vec::new();
        let mut control = Some(previous);
        for endpoint in &mut self.endpoints {
            let host = endpoint.host.as_deref().unwrap_or(&self.host);
            let is_named_by_address = *endpoint.name == *name_by_address(host, endpoint);
            if host == moved {
                endpoint.host.clone_from(&previous.host);
            }
            if endpoint.maestro_comm
                && let Some(previous) = control.take()
            {
                (endpoint.port, endpoint.auth) = (previous.port, previous.auth.clone());
            }
            if is_named_by_address {
                let name = name_by_address(endpoint.host.as_deref().unwrap_or(&self.host), endpoint).into();
                renamed.push((std::mem::replace(&mut endpoint.name, name), endpoint.name.clone()));
            }
        }
        renamed
    }
}

/// Returns the default name of an endpoint.
fn name_by_address(host: &str, Endpoint { port, xprt, .. }: &Endpoint) -> String {
    let transport = if xprt == "sock" { String::new() } else { format!("/{xprt}") };
    format!("{host}-{port}{transport}")
}

impl Cluster {
    /// Returns a copy of the cluster in which the daemons in `previous` have their previous control endpoints. Each of
    /// these endpoints must specify its host.
    pub(crate) fn with_previous_endpoints(&self, previous: &BTreeMap<Name, Endpoint>) -> Cluster {
        let mut cluster = self.clone();
        let mut renamed: BTreeMap<Name, Name> = BTreeMap::new();
        for (name, endpoint) in previous {
            renamed.extend(
                cluster
                    .daemons
                    .get_mut(name)
                    .map(|daemon| daemon.restore_control_endpoint(endpoint))
                    .into_iter()
                    .flatten(),
            );
        }
        for group in cluster.groups.values_mut() {
            let producers = group.producers.values().cloned().map(|mut producer| {
                if let Some(name) = renamed.get(&producer.endpoint) {
                    (producer.name, producer.endpoint) = (name.clone(), name.clone());
                }
                (producer.name.clone(), producer)
            });
            group.producers = producers.collect::<BTreeMap<_, _>>().into();
            for endpoint in group.listeners.values_mut().flat_map(|listener| &mut listener.endpoints) {
                renamed.get(endpoint).into_iter().for_each(|name| endpoint.clone_from(name));
            }
        }
        cluster
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::parse;

    #[test]
    fn restored_endpoints_match_the_previous_configuration() {
        let read = |hosts: &str, port: &str| {
            let yaml = format!(
                "daemons:
  - {{ names: 's-[1-2]', hosts: '{hosts}', endpoints: [ {{ ports: {port}, maestro_comm: true }}, {{ ports: 7 }} ] }}
  - {{ names: a, hosts: a, endpoints: [ {{ names: a-ep, ports: 1, maestro_comm: true }} ] }}
aggregators: [ {{ daemons: a, peers: [ {{ daemons: 's-[1-2]', updaters: [ {{ interval: 1s }} ] }} ] }} ]"
            );
            parse::parse_valid(&yaml)
        };
        let previous = read("h-[1-2]", "411");
        let endpoints = previous.daemons.iter().filter_map(|(name, daemon)| {
            let endpoint = daemon.control_endpoint()?;
            Some((name.clone(), Endpoint { host: Some(daemon.host_of(endpoint).to_owned()), ..endpoint.clone() }))
        });
        let endpoints = endpoints.collect();
        for other in [read("h-[1-2]", "412"), read("x-[1-2]", "412")] {
            let moved = other.with_previous_endpoints(&endpoints);
            let addresses = |cluster: &Cluster| -> Vec<_> {
                let endpoints = |daemon: &Daemon| {
                    let all = daemon.endpoints.iter();
                    all.map(|one| (one.name.clone(), daemon.host_of(one).to_owned(), one.port)).collect::<Vec<_>>()
                };
                cluster.daemons.values().map(endpoints).collect()
            };
            assert_eq!(addresses(&moved), addresses(&previous));
            assert_eq!(moved.groups, previous.groups);
        }
    }
}
