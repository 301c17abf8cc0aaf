//! `advertise`: reads which daemons advertise themselves to which aggregators.

use super::daemons::Daemons;
use crate::config::model::{Advertiser, AdvertiserTarget, Daemon, Endpoint};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::fields::Fields;
use crate::config::yaml::names::Names;
use crate::config::yaml::node::Node;
use crate::config::yaml::record::Record;
use crate::config::yaml::suggestions::abbreviated;
use crate::util::Name;
use crate::util::words::pluralize;

pub(super) struct Advertisement {
    pub(super) advertiser: Advertiser,
    pub(super) endpoints: Vec<Name>,
}

/// Reads an `advertise` entry. Either `to` names endpoints of aggregators, or `hosts`, `port`, `xprt` and `auth`
/// specify where the aggregators listen.
///
/// `names` lists daemons, endpoints, or one arbitrary name for each daemon of the group. Without `names`, the whole
/// group advertises itself.
pub(super) fn read(
    node: &Node,
    group: &Names,
    members: &[Name],
    daemons: &Daemons,
    report: &Report,
) -> Option<Advertisement> {
    let fields = Fields::of(node, Advertiser::WHAT, report)?;
    let names = fields.names("names");
    let targets = match fields.names("to") {
        Some(to) => Some(targets_of_endpoints(&to, daemons, report)),
        None => read_targets(&fields),
    };
    let advertiser = Advertiser::of(&fields)?;
    fields.report_unknown_keys();
    // Each entry holds a list of its daemons and a list of their endpoints.
    if !report.try_reserve(members.len(), 2 * size_of::<Name>(), fields.position) {
        return None;
    }

    let (advertising, endpoints) = match &names {
        Some(names) => advertising_daemons_and_endpoints(names, members, daemons, report)?,
        None => (members.to_vec(), endpoints_of(members, daemons)),
    };
    let names = names.as_ref().unwrap_or(group).written.to_string();
    let advertiser = Advertiser { names, daemons: advertising, targets: targets?, ..advertiser };
    Some(Advertisement { advertiser, endpoints })
}

fn advertising_daemons_and_endpoints(
    names: &Names,
    members: &[Name],
    daemons: &Daemons,
    report: &Report,
) -> Option<(Vec<Name>, Vec<Name>)> {
    let listed = names.list.clone();
    let owners: Option<Vec<Name>> =
        listed.iter().map(|name| daemons.endpoint(name).map(|(daemon, _)| daemon.name.clone())).collect();
    let (mut advertising, endpoints) = match owners {
        Some(owners) => (owners, listed),
        None if listed.iter().all(|name| daemons.by_name.contains_key(name)) => {
            let endpoints = endpoints_of(&listed, daemons);
            (listed, endpoints)
        }
        None if listed.len() == members.len() => (members.to_vec(), endpoints_of(members, daemons)),
        None => {
            report.error(
                names.position,
                format!("`names` is neither a list of daemons nor a list of endpoints: {}", abbreviated(&listed)),
                format!(
                    "list daemons or endpoints of this entry, or exactly {} (one per daemon)",
                    pluralize(members.len(), "name")
                ),
            );
            return None;
        }
    };
    advertising.sort();
    advertising.dedup();
    if let Some(foreign) = advertising.iter().find(|name| members.binary_search(name).is_err()) {
        let help = "add the daemon to `daemons` in this entry, or move `advertise` to the entry that lists the daemon";
        report.error(names.position, format!("`{foreign}` is not one of the daemons of this entry"), help);
        return None;
    }
    Some((advertising, endpoints))
}

fn endpoints_of(members: &[Name], daemons: &Daemons) -> Vec<Name> {
    let members = members.iter().filter_map(|name| daemons.by_name.get(name));
    members.flat_map(|daemon| daemon.endpoints.iter().map(|endpoint| endpoint.name.clone())).collect()
}

fn targets_of_endpoints(to: &Names, daemons: &Daemons, report: &Report) -> Vec<AdvertiserTarget> {
    let target = |(daemon, endpoint): (&Daemon, &Endpoint)| AdvertiserTarget {
        host: daemon.host_of(endpoint).to_owned(),
        port: endpoint.port,
        xprt: endpoint.xprt.clone(),
        auth: endpoint.auth.clone(),
    };
    let endpoints = daemons.resolve_endpoints(to, report);
    if !report.try_reserve(endpoints.len(), size_of::<AdvertiserTarget>(), to.position) {
        return Vec::new();
    }
    endpoints.iter().filter_map(|name| daemons.endpoint(name)).map(target).collect()
}

fn read_targets(fields: &Fields<'_>) -> Option<Vec<AdvertiserTarget>> {
    if fields.get("hosts").is_none() && fields.get("port").is_none() {
        let help = "add `to` with the endpoints of the aggregators, or add `hosts` and `port`";
        fields.report.error(fields.position, "this advertise entry names no aggregator", help);
        return None;
    }
    let hosts = fields.required_hosts();
    let target = AdvertiserTarget::of(fields);
    let hosts = hosts?;
    let target = target?;
    let copied_bytes = size_of::<AdvertiserTarget>() + target.xprt.len() + fields.get("auth").map_or(0, Node::bytes);
    if !fields.report.try_reserve(hosts.list.len(), copied_bytes, hosts.position) {
        return None;
    }
    let at = |host: &Name| AdvertiserTarget { host: host.to_string(), ..target.clone() };
    Some(hosts.list.iter().map(at).collect())
}
