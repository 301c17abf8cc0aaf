//! `daemons`: writes every ldmsd and the endpoints that it listens on.

use std::collections::{BTreeMap, HashMap};

use serde_yaml::Value;

use super::aggregators::Entry;
use crate::config::model::{Cluster, Daemon, Endpoint};
use crate::config::yaml::record::{Form, Record};
use crate::config::yaml::text::{Map, folded, names, plain, scalar};
use crate::util::spread::series;
use crate::util::{Name, hostlist};

/// Writes the `daemons` section: samplers first, then the aggregators in the order of their section.
pub(super) fn section(cluster: &Cluster, aggregators: &[Entry<'_>]) -> Vec<Value> {
    let mut levels = BTreeMap::new();
    for (level, entry) in aggregators.iter().enumerate() {
        entry.group.aggregators.iter().for_each(|aggregator| _ = levels.entry(aggregator).or_insert(level + 1));
    }
    let mut entries: BTreeMap<(&Name, Shape<'_>), Vec<&Daemon>> = BTreeMap::new();
    for daemon in cluster.daemons.values() {
        entries.entry((&daemon.group, Shape::of(daemon))).or_default().push(daemon);
    }
    let mut entries: Vec<(&Name, Vec<&Daemon>)> =
        entries.into_iter().map(|((group, _), daemons)| (group, daemons)).collect();
    entries.sort_by_key(|(_, daemons)| daemons.first().and_then(|daemon| levels.get(&daemon.name)));
    let mut orders: HashMap<&Name, BTreeMap<Name, usize>> = HashMap::new();
    let order_of =
        |group: &Name| hostlist::expand(group).unwrap_or_default().into_iter().map(Name::from).zip(0..).collect();
    let write = |(group, daemons)| write_entry(group, orders.entry(group).or_insert_with(|| order_of(group)), daemons);
    entries.into_iter().map(write).collect()
}

/// The properties that the daemons of one entry share. Names, hosts and ports may differ, as may the numbers in the
/// values of environment variables, since a hostlist can hold a value for each daemon.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Shape<'c> {
    /// The declared keys with their values as text.
    entries: Vec<(&'static str, String)>,
    options: &'c BTreeMap<String, String>,
    environment: Vec<(&'c str, String)>,
    endpoints: Vec<Endpoint>,
}

impl<'c> Shape<'c> {
    fn of(daemon: &'c Daemon) -> Shape<'c> {
        let entries = daemon.entries(Form::Yaml).into_iter();
        Shape {
            entries: entries.map(|(key, value)| (key, plain(value))).collect(),
            options: &daemon.options,
            environment: daemon.environment.iter().map(|(name, value)| (name.as_str(), series(value))).collect(),
            endpoints: ordered_endpoints(daemon).into_iter().map(shape_of).collect(),
        }
    }
}

/// Returns an endpoint with its name, port and host name cleared.
fn shape_of(endpoint: &Endpoint) -> Endpoint {
    let host = endpoint.host.as_ref().map(|_| String::new());
    Endpoint { name: Name::default(), port: 0, host, ..endpoint.clone() }
}

/// Returns the endpoints of a daemon, sorted so that they correspond by index across the daemons of an entry.
fn ordered_endpoints(daemon: &Daemon) -> Vec<&Endpoint> {
    let mut endpoints: Vec<&Endpoint> = daemon.endpoints.iter().collect();
    endpoints.sort_by_cached_key(|endpoint| (shape_of(endpoint), endpoint.name.clone()));
    endpoints
}

/// `order` has the position of each name in the hostlist of `group`.
fn write_entry(group: &Name, order: &BTreeMap<Name, usize>, mut daemons: Vec<&Daemon>) -> Value {
    // Keep the order of the group's hostlist if it names exactly these daemons.
    let is_named = order.len() == daemons.len() && daemons.iter().all(|daemon| order.contains_key(&daemon.name));
    if is_named {
        daemons.sort_by_key(|daemon| order.get(&daemon.name));
    }
    let mut map = Map::default();
    map.put("names", if is_named { names(group) } else { folded(daemons.iter().map(|daemon| &daemon.name)) });
    map.put("hosts", write_hosts(&daemons.iter().map(|daemon| daemon.host.as_str()).collect::<Vec<_>>()));
    map.put("endpoints", write_endpoints(&daemons));
    let Some(first) = daemons.first() else { return map.into() };
    let mut environment = Map::default();
    for variable in first.environment.keys() {
        let values = daemons.iter().filter_map(|daemon| daemon.environment.get(variable)).map(String::as_str);
        environment.put(variable, write_variable(&values.collect::<Vec<_>>()));
    }
    map.put_map("environment", environment);
    map.put_all(first.entries(Form::Yaml));
    let drained: Vec<&Name> = daemons.iter().filter(|daemon| daemon.drained).map(|daemon| &daemon.name).collect();
    match drained.len() {
        0 => {}
        all if all == daemons.len() => map.put("drained", true),
        _ => map.put("drained", folded(&drained)),
    }
    map.put_options(&first.options);
    map.into()
}

fn write_endpoints(daemons: &[&Daemon]) -> Vec<Value> {
    let endpoints_per_daemon: Vec<Vec<&Endpoint>> = daemons.iter().map(|daemon| ordered_endpoints(daemon)).collect();
    let count = endpoints_per_daemon.first().map_or(0, Vec::len);
    let mut entries: Vec<Vec<&Endpoint>> = (0..count)
        .map(|at| endpoints_per_daemon.iter().filter_map(|endpoints| endpoints.get(at).copied()).collect())
        .collect();
    entries.sort_by_key(|endpoints| endpoints.first().map(|endpoint| &endpoint.name));
    entries.iter().filter_map(|endpoints| write_endpoint(endpoints)).collect()
}

/// Writes an endpoint entry from one endpoint of each daemon.
fn write_endpoint(endpoints: &[&Endpoint]) -> Option<Value> {
    let first = endpoints.first()?;
    let mut map = Map::default();
    map.put("names", folded(endpoints.iter().map(|endpoint| &endpoint.name)));
    let ports: Vec<String> = endpoints.iter().map(|endpoint| endpoint.port.to_string()).collect();
    // One port for all, or one for each in the same order.
    let is_one = ports.iter().all(|port| *port == ports[0]);
    map.put("ports", if is_one { scalar(&ports[0]) } else { folded(&ports) });
    let hosts: Option<Vec<&str>> = endpoints.iter().map(|endpoint| endpoint.host.as_deref()).collect();
    if let Some(hosts) = hosts {
        map.put("hosts", write_hosts(&hosts));
    }
    map.put_all(first.entries(Form::Yaml));
    Some(map.into())
}

/// Writes one host per name, or fewer hosts that each serve an equal block of consecutive names.
fn write_hosts(hosts: &[&str]) -> Value {
    folded(collapse_equal_runs(hosts))
}

/// Collapses each run of equal values to one value if all runs have the same length. Otherwise, returns all values.
fn collapse_equal_runs<'v>(values: &[&'v str]) -> Vec<&'v str> {
    let blocks: Vec<&[&str]> = values.chunk_by(|a, b| a == b).collect();
    let is_even = blocks.iter().all(|block| block.len() * blocks.len() == values.len());
    if is_even { blocks.iter().filter_map(|block| block.first().copied()).collect() } else { values.to_vec() }
}

/// Writes a variable as one value for all daemons or as one value per daemon. A list needs brackets, or it would be
/// read as a single value.
fn write_variable(values: &[&str]) -> Value {
    let values = collapse_equal_runs(values);
    let folded = hostlist::fold(&values);
    match (values.as_slice(), folded.find(|c: char| c.is_ascii_digit())) {
        ([value], _) => scalar(value),
        (_, Some(digit)) if !folded.contains('[') => {
            let (before, rest) = folded.split_at(digit);
            let (number, after) = rest.split_at(rest.find(|c: char| !c.is_ascii_digit()).unwrap_or(rest.len()));
            names(format!("{before}[{number}]{after}"))
        }
        _ => names(folded),
    }
}
