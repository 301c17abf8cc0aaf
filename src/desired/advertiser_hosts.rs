//! Recognizes a producer that connects to a daemon which is configured to advertise itself instead.

use std::collections::HashMap;

use super::indexed_cluster::IndexedCluster;
use crate::ldmsd::observation::ObservedProducer;
use crate::util::Name;

/// The ports of the daemons that advertise themselves to one group, by host.
pub(crate) struct AdvertiserHosts<'a>(HashMap<&'a str, Vec<(u16, &'a Name)>>);

impl<'a> AdvertiserHosts<'a> {
    pub(crate) fn of(site: &'a IndexedCluster, group: &Name) -> AdvertiserHosts<'a> {
        let mut hosts: HashMap<&str, Vec<_>> = HashMap::new();
        let listens = site.cluster.groups.get(group).is_some_and(|group| !group.listeners.is_empty());
        let names = site.relations.daemons_advertising_to(group).filter(|_| listens);
        for daemon in names.filter_map(|name| site.cluster.daemons.get(name)) {
            for endpoint in &daemon.endpoints {
                hosts.entry(daemon.host_of(endpoint)).or_default().push((endpoint.port, &daemon.name));
            }
        }
        AdvertiserHosts(hosts)
    }

    /// Returns the daemon to which an active producer connects. A port that the file does not have may be that of
    /// another ldmsd on the host, so it counts only if the producer `offers_sets_of` the daemon.
    pub(crate) fn daemon_behind(
        &self,
        found: &ObservedProducer,
        offers_sets_of: impl Fn(&Name) -> bool,
    ) -> Option<&'a Name> {
        let ports = self.0.get(found.host.as_str()).filter(|_| found.kind == "active")?;
        let at_port = ports.iter().find(|(port, _)| *port == found.port);
        at_port.or_else(|| ports.iter().find(|(_, daemon)| offers_sets_of(daemon))).map(|(_, daemon)| *daemon)
    }
}
