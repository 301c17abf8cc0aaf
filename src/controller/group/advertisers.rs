//! Identifies the daemon behind each advertised producer.
//!
//! An aggregator names such a producer `host:port`, using the name that the sampler's host gives itself. That name may
//! be spelled differently in the configuration.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;

use super::GroupPlanner;
use super::state::GroupState;
use crate::config::model::Daemon;
use crate::controller::plan::PlanContext;
use crate::controller::view::{DaemonView, DaemonViews};
use crate::desired::IndexedCluster;
use crate::util::{Name, NameSet};

impl GroupPlanner {
    /// Remembers the daemon behind each advertised producer, which may be impossible to identify once it is
    /// disconnected.
    pub(super) fn update_advertisers(&mut self, context: PlanContext<'_>) {
        let GroupState { advertisers, advertised, .. } = &mut self.state;
        advertisers.retain(|_, producer| advertised.contains_key(producer));
        if advertisers.len() != advertised.len() {
            let identified = self.advertisers(context.site, context.name, context.views).into_iter();
            self.state.advertisers = identified.map(|(daemon, producer)| (daemon.clone(), producer.clone())).collect();
        }
    }

    /// Returns the daemons that have advertised themselves to an aggregator, and to which it has no connection now.
    pub(in crate::controller) fn disconnected_advertisers(&self, aggregator: &DaemonView) -> NameSet {
        let is_disconnected = |producer: &Name| {
            let view = aggregator.producers.get(producer);
            view.is_some_and(|view| view.is_advertised && !view.is_connected && !view.is_waiting)
        };
        let advertisers = self.state.advertisers.iter();
        advertisers.filter(|(_, producer)| is_disconnected(producer)).map(|(daemon, _)| daemon.clone()).collect()
    }

    /// Returns the aggregator that collects an advertising daemon, and the name of the daemon's producer.
    pub(in crate::controller) fn collector_of(&self, advertiser: &Name) -> Option<(&Name, &Name)> {
        let producer = self.state.advertisers.get(advertiser)?;
        Some((self.state.owners.get(producer)?, producer))
    }

    /// Returns the producer of each daemon that has advertised itself. A daemon is identified by its metric sets, by an
    /// earlier identification, or by its host name, in that order.
    pub(in crate::controller) fn advertisers<'a>(
        &'a self,
        site: &'a IndexedCluster,
        group: &Name,
        views: &dyn DaemonViews,
    ) -> BTreeMap<&'a Name, &'a Name> {
        let expected: BTreeSet<&Name> = site.relations.daemons_advertising_to(group).collect();
        let aliases = Aliases::of(expected.iter().filter_map(|name| site.cluster.daemons.get(*name)));
        let remembered: BTreeMap<&Name, &Name> =
            self.state.advertisers.iter().map(|(daemon, producer)| (producer, daemon)).collect();
        // maestro names the sets of a plugin after the daemon.
        let by_set_name = |producer: &Name| {
            let observed = views.observed(self.state.owners.get(producer)?)?.producers.get(producer)?;
            let prefix = observed.sets.first()?.instance.split('/').next()?;
            expected.get(&Name::from(prefix)).copied()
        };
        let identify = |producer: &Name| {
            let (host, port) = producer.rsplit_once(':')?;
            by_set_name(producer)
                .or_else(|| expected.get(*remembered.get(producer)?).copied())
                .or_else(|| aliases.daemon_at(host, port.parse().unwrap_or_default()))
        };
        let mut identified: Vec<(&Name, &Name)> =
            self.state.advertised.keys().filter_map(|producer| Some((identify(producer)?, producer))).collect();
        // A daemon whose host has been renamed has several producers. The one with the best evidence sorts last, and
        // wins.
        identified
            .sort_by_cached_key(|(_, producer)| (by_set_name(producer).is_some(), remembered.contains_key(producer)));
        identified.into_iter().collect()
    }
}

/// Maps each name under which a daemon may advertise to that daemon, or to `None` if several daemons share the name.
struct Aliases<'a>(HashMap<String, Option<&'a Name>>);

impl<'a> Aliases<'a> {
    fn of(daemons: impl Iterator<Item = &'a Daemon>) -> Aliases<'a> {
        let mut daemon_by_alias: HashMap<String, Option<&Name>> = HashMap::new();
        for daemon in daemons {
            let aliases: BTreeSet<String> = endpoint_aliases(daemon).chain([daemon.name.to_string()]).collect();
            for alias in aliases {
                daemon_by_alias.entry(alias).and_modify(|shared| *shared = None).or_insert(Some(&daemon.name));
            }
        }
        Aliases(daemon_by_alias)
    }

    fn daemon_at(&self, host: &str, port: u16) -> Option<&'a Name> {
        address_aliases(host, port).into_iter().find_map(|alias| *self.0.get(&alias)?)
    }
}

/// Returns the lowercase names that match any endpoint of a daemon.
pub(super) fn endpoint_aliases(daemon: &Daemon) -> impl Iterator<Item = String> {
    daemon.endpoints.iter().flat_map(|endpoint| address_aliases(daemon.host_of(endpoint), endpoint.port))
}

/// Returns the names of an address, most specific first: with the port, without the port, and without the domain.
fn address_aliases(host: &str, port: u16) -> [String; 3] {
    let host = host.to_ascii_lowercase();
    let short_host = if host.parse::<IpAddr>().is_ok() { &host } else { host.split('.').next().unwrap_or(&host) };
    [format!("{host}:{port}"), host.clone(), short_host.to_owned()]
}
