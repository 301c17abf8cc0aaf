//! `samplers`: writes which plugins run on which daemons, and how daemons advertise themselves.

use std::collections::BTreeMap;

use serde_yaml::Value;

use super::plugins;
use crate::config::model::{Advertiser, AdvertiserTarget, AuthDomain, Cluster, Daemon, Endpoint, SamplerGroup};
use crate::config::yaml::record::{Form, Record};
use crate::config::yaml::text::{Map, folded, names};
use crate::util::Name;

/// Writes the `samplers` section. Omits aggregators that only advertise themselves, which appear under `aggregators`.
pub(super) fn section(cluster: &Cluster, endpoints: &Endpoints<'_>) -> Vec<Value> {
    let samplers = cluster.samplers.iter().filter(|(name, _)| advertised_by_aggregators(cluster, name).is_none());
    samplers.map(|(name, group)| entry(cluster, name, group, endpoints)).collect()
}

/// Returns the advertisers of an aggregator group, or `None` if the `aggregators` section has none to write.
pub(super) fn advertised_by_aggregators<'c>(cluster: &'c Cluster, group: &Name) -> Option<&'c [Advertiser]> {
    let SamplerGroup { plugins, advertisers, .. } = cluster.samplers.get(group)?;
    let belongs_to_aggregators = plugins.is_empty() && cluster.groups.contains_key(group);
    belongs_to_aggregators.then_some(advertisers)
}

fn entry(cluster: &Cluster, name: &Name, group: &SamplerGroup, endpoints: &Endpoints<'_>) -> Value {
    let mut map = Map::default();
    map.put("daemons", names(name));
    map.put_list("advertise", advertise(name, &group.advertisers, endpoints));
    map.put_list("plugins", group.plugins.iter().map(|key| plugins::usage(key, &cluster.plugins)));
    map.into()
}

pub(super) fn advertise(group: &Name, advertisers: &[Advertiser], endpoints: &Endpoints<'_>) -> Vec<Value> {
    advertisers.iter().map(|advertiser| advertisement(advertiser, group, endpoints)).collect()
}

fn advertisement(advertiser: &Advertiser, group: &Name, endpoints: &Endpoints<'_>) -> Value {
    let Advertiser { names: advertised, targets, .. } = advertiser;
    let mut map = Map::default();
    if *advertised != group.as_str() {
        map.put("names", names(advertised));
    }
    let to: Option<Vec<&Name>> = targets.iter().map(|target| endpoints.at(target)).collect();
    match (to, targets.first()) {
        (_, None) => {}
        (Some(to), Some(_)) => map.put("to", folded(&to)),
        (None, Some(first)) => {
            map.put("hosts", folded(targets.iter().map(|target| &target.host)));
            map.put_all(first.entries(Form::Yaml));
        }
    }
    map.put_all(advertiser.entries(Form::Yaml));
    map.into()
}

/// The endpoint names of the cluster, by host, port, transport and authentication.
pub(super) struct Endpoints<'c>(BTreeMap<(&'c str, u16, &'c str, &'c AuthDomain), &'c Name>);

impl<'c> Endpoints<'c> {
    pub(super) fn of(cluster: &'c Cluster) -> Endpoints<'c> {
        let daemons = cluster.daemons.values();
        let endpoints = daemons.flat_map(|daemon| daemon.endpoints.iter().map(move |endpoint| (daemon, endpoint)));
        let address = |(daemon, endpoint): (&'c Daemon, &'c Endpoint)| {
            ((daemon.host_of(endpoint), endpoint.port, endpoint.xprt.as_str(), &endpoint.auth), &endpoint.name)
        };
        Endpoints(endpoints.map(address).collect())
    }

    fn at(&self, target: &AdvertiserTarget) -> Option<&'c Name> {
        let AdvertiserTarget { host, port, xprt, auth } = target;
        self.0.get(&(host.as_str(), *port, xprt.as_str(), auth)).copied()
    }
}
