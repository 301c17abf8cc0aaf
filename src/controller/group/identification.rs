//! Identifies the daemon behind each advertised producer.
//!
//! An aggregator names such a producer `host:port`, using the name that the sampler's host gives itself. That name may
//! be spelled differently in the configuration.

use std::cell::LazyCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::net::IpAddr;

use crate::config::model::{AdvertisedDaemons, Cluster, Daemon};
use crate::controller::facts::sampler_report::SamplerReport;
use crate::controller::group::plan::PlanContext;
use crate::util::sorted_lookup::SortedLookup;
use crate::util::{Name, NameSet};

/// No daemon has these words in its name, so earlier releases take a former host for a daemon that has been removed.
const MOVED_TO: &str = " moved to ";

/// The combined reports of all running aggregators on one advertised producer.
#[derive(Debug, Default)]
pub(super) struct Sighting<'a> {
    /// The number of aggregators to which the daemon is connected.
    pub(super) connections: usize,
    pub(super) is_started: bool,
    /// The name of one of the producer's metric sets. Only a started producer shows them.
    pub(super) set: Option<&'a str>,
}

/// The evidence that a producer belongs to a daemon, strongest first.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Evidence {
    /// A daemon whose host has been renamed has several producers, of which the connected one is current.
    is_connected: bool,
    has_its_sets: bool,
    has_its_host_name: bool,
    /// The daemon has not got another address since the producer was identified.
    is_undoubted: bool,
    was_identified: bool,
}

/// Returns the daemon of each producer that can be identified. No two producers get the same daemon. `known` holds the
/// previous results, of which the `doubted` producers give way to any other with the same evidence.
pub(super) fn identify<'a>(
    context: PlanContext<'a>,
    sightings: &BTreeMap<&'a Name, Sighting<'a>>,
    known: &AdvertisedDaemons,
    doubted: &NameSet,
) -> BTreeMap<&'a Name, &'a Name> {
    let expected: BTreeSet<&Name> = context.site.relations.daemons_advertising_to(context.name).collect();
    let aliases =
        LazyCell::new(|| Aliases::of(expected.iter().filter_map(|name| context.site.cluster.daemons.get(*name))));
    let publishers = LazyCell::new(|| publishers_by_set(context, expected.iter().copied()));

    let mut claims = Vec::with_capacity(sightings.len());
    // Without a rival, a known producer needs no other evidence.
    let has_rivals = sightings.len() > known.len() || known.values().any(|daemon| !expected.contains(daemon));
    let mut known = SortedLookup::new(known);
    for (producer, sighting) in sightings {
        let recorded = known.get(producer);
        // A former host still has the set names of its daemon, so only its host name can identify it.
        let set = sighting.set.filter(|_| !recorded.is_some_and(|name| is_former_host(&context.site.cluster, name)));
        let previous = recorded.and_then(|daemon| expected.get(daemon)).copied();
        // maestro names the sets of a plugin after the daemon, unless the plugin has an `instance`.
        let mut by_set = set.and_then(|set| expected.get(&Name::from(set.split('/').next()?))).copied();
        if previous.is_none() {
            by_set = by_set.or_else(|| *publishers.get(set?)?);
        }
        let by_host = if has_rivals { aliases.daemon_at(producer) } else { None };
        let by_host = by_host.filter(|daemon| previous.is_none_or(|previous| previous == *daemon));
        for daemon in [by_set, by_host, previous].into_iter().flatten().collect::<BTreeSet<_>>() {
            let evidence = Evidence {
                is_connected: sighting.connections > 0,
                has_its_sets: by_set == Some(daemon),
                has_its_host_name: by_host == Some(daemon),
                is_undoubted: !doubted.contains(*producer),
                was_identified: previous == Some(daemon),
            };
            claims.push((Reverse(evidence), *producer, daemon));
        }
    }
    claims.sort_by(|(left, ..), (right, ..)| left.cmp(right));
    let mut identified = BTreeMap::new();
    let mut taken = HashSet::new();
    for (_, producer, daemon) in claims {
        if !identified.contains_key(producer) && taken.insert(daemon) {
            identified.insert(producer, daemon);
        }
    }
    identified
}

/// Returns the producers that belong to one of the `removed` daemons, each with that daemon.
pub(super) fn identify_removed<'a>(
    removed: &BTreeMap<Name, Daemon>,
    sightings: &BTreeMap<&'a Name, Sighting<'a>>,
) -> BTreeMap<&'a Name, Name> {
    if removed.is_empty() {
        return BTreeMap::new();
    }
    let aliases = Aliases::of(removed.values());
    let identified = sightings.iter().filter_map(|(&producer, sighting)| {
        let by_set = || Some(&removed.get(&Name::from(sighting.set?.split('/').next()?))?.name);
        Some((producer, by_set().or_else(|| aliases.daemon_at(producer))?.clone()))
    });
    identified.collect()
}

/// Returns the placeholder daemon name under which the producer of a daemon's former host is retired.
pub(super) fn former_host_of(daemon: &Daemon) -> Name {
    let port = daemon.endpoints.first().map_or(0, |endpoint| endpoint.port);
    format!("{}{MOVED_TO}{}:{port}", daemon.name, daemon.host).into()
}

/// Returns whether `recorded` is the [former host](former_host_of) of a daemon that has moved again, possibly back.
pub(super) fn has_moved_again(cluster: &Cluster, recorded: &Name) -> bool {
    let daemon = recorded.split_once(MOVED_TO).and_then(|(daemon, _)| cluster.daemons.get(&Name::from(daemon)));
    daemon.is_some_and(|daemon| former_host_of(daemon) != *recorded)
}

fn is_former_host(cluster: &Cluster, recorded: &Name) -> bool {
    recorded.contains(MOVED_TO) && !has_moved_again(cluster, recorded)
}

/// Maps each metric set of some daemons to its daemon, or to `None` if several daemons have a set of that name.
fn publishers_by_set<'a>(
    context: PlanContext<'a>,
    daemons: impl Iterator<Item = &'a Name>,
) -> HashMap<String, Option<&'a Name>> {
    let mut publishers = HashMap::new();
    for daemon in daemons {
        for (set, _) in context.views.report(daemon).into_iter().flat_map(SamplerReport::sets) {
            publishers.entry(set).and_modify(|shared| *shared = None).or_insert(Some(daemon));
        }
    }
    publishers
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

    fn daemon_at(&self, producer: &Name) -> Option<&'a Name> {
        let (host, port) = producer.rsplit_once(':')?;
        address_aliases(host, port.parse().unwrap_or_default()).into_iter().find_map(|alias| *self.0.get(&alias)?)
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
