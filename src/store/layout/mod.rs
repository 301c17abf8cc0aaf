//! Lays a cluster out in keys and values as the Python maestro does. So a cluster that either program's `maestro_ctrl`
//! has loaded can be run by either program's `maestro`.
//!
//! | key | holds |
//! |---|---|
//! | `daemons/<daemon>/…` | host, environment, options, `endpoints/<endpoint>/…` |
//! | `aggregators/<group>/<daemon>/…` | `name`, subscriptions and plugins of every aggregator |
//! | `producers/<group>/<producer>/…` | the producer, with a copy of its updaters |
//! | `updaters/<group>/<updater>/…` | times in microseconds |
//! | `stores/<group>/<store>/…` | storage policies |
//! | `prdcr_listeners/<group>/<listener>/…` | producer listeners |
//! | `samplers/<group>/…`, `advertisers/<group>/…` | plugins and advertisers of samplers |
//! | `plugins/<plugin>/…` | plugin instances, times as written |
//!
//! What is absent has no key. What the Python layout has no place for gets a key of its own, but only if the rest does
//! not show it (`daemons/<daemon>/group`, `plugins/<plugin>/instance`, …). So the usual cluster is the same key for
//! key.
//!
//! The layout of 2024 is read too. There, daemons are one step deeper, below the hostlist that names them, and plugins
//! are defined where samplers and stores use them.

mod cursor;
mod error;
mod read;
mod reader;
mod write;

use std::collections::BTreeMap;

pub use error::LayoutError;
pub use read::read;
pub use reader::Reader;
pub use write::write;

use crate::cluster::{AggregatorGroup, Daemon, SamplerGroup, Updater};
use crate::notation::{Interval, Name, hostlist};

/// Tells the hostlist that a daemon was named by, as far as the rest of the cluster shows it: by the producers that are
/// its endpoints, else by the groups that it is in. A daemon that occurs nowhere else is named by its own name.
fn groups_of_daemons<'c>(
    groups: &'c BTreeMap<Name, AggregatorGroup>,
    samplers: &'c BTreeMap<Name, SamplerGroup>,
) -> impl Fn(&Name) -> Name {
    let producers = groups.values().flat_map(|group| group.producers.values());
    let of_producers = producers.map(|producer| (&producer.daemon, &producer.daemon_group));
    let of_groups = groups.iter().flat_map(|(name, group)| group.aggregators.iter().map(move |a| (a, name)));
    let of_samplers = samplers.iter().flat_map(|(name, group)| group.daemons.iter().map(move |d| (d, name)));
    let mut by_daemon: BTreeMap<&'c Name, &'c Name> = BTreeMap::new();
    for (daemon, group) in of_producers.chain(of_groups).chain(of_samplers) {
        by_daemon.entry(daemon).or_insert(group);
    }
    move |daemon| by_daemon.get(daemon).map_or(daemon, |group| group).clone()
}

/// The updater of the group that a producer's copy belongs to.
///
/// The Python program leaves out an updater's offset of zero, but keeps it in the copies.
fn updater_of_copy<'u>(updaters: &'u [Updater], copy: &Updater) -> Option<&'u Updater> {
    let equal_to = |copy: &Updater| {
        let is_equal = |updater: &&Updater| Updater { name: copy.name.clone(), ..(*updater).clone() } == *copy;
        updaters.iter().find(is_equal)
    };
    equal_to(copy).or_else(|| equal_to(&Updater { offset: None, ..copy.clone() }).filter(|_| is_zero(&copy.offset)))
}

fn is_zero(offset: &Option<Interval>) -> bool {
    offset.as_ref().and_then(Interval::us) == Some(0)
}

/// Whether an updater's offset of zero can be left out, as the Python program always does: a producer's copy shows it,
/// and can only be a copy of this updater.
fn copies_tell_offset_of_zero(updater: &Updater, group: &AggregatorGroup) -> bool {
    let without_offset = |updater: &Updater| Updater { name: Name::from(""), offset: None, ..updater.clone() };
    let is_like_this = |other: &&Updater| {
        (other.offset.is_none() || is_zero(&other.offset)) && without_offset(other) == without_offset(updater)
    };
    is_zero(&updater.offset)
        && group.updaters.iter().filter(is_like_this).count() == 1
        && group.producers.values().any(|producer| producer.updaters.contains(&updater.name))
}

/// The daemons that an advertiser's `names` stand for: owners of endpoints, or daemons. Any other names are the
/// operator's own, and stand for the whole group.
fn advertising_daemons(
    names: &str,
    group: &[Name],
    owners: &BTreeMap<&Name, &Name>,
    daemons: &BTreeMap<Name, Daemon>,
) -> Vec<Name> {
    let names: Vec<Name> = hostlist::expand(names).unwrap_or_default().into_iter().map(Name::from).collect();
    let owners: Option<Vec<Name>> = names.iter().map(|name| owners.get(name).map(|owner| (*owner).clone())).collect();
    let mut advertising = match owners {
        Some(owners) if !owners.is_empty() => owners,
        _ if names.iter().all(|name| daemons.contains_key(name)) && !names.is_empty() => names,
        _ => group.to_vec(),
    };
    advertising.sort();
    advertising.dedup();
    advertising
}

/// Whether the section `advertisers` says everything about a group. To the Python program, aggregators that advertise
/// themselves and run no plugins are not samplers.
fn is_all_in_advertisers(group: &SamplerGroup, aggregators: Option<&AggregatorGroup>) -> bool {
    group.plugins.is_empty()
        && matches!(group.advertisers.as_slice(), [advertiser] if !advertiser.daemons.is_empty())
        && aggregators.is_some_and(|aggregators| aggregators.aggregators == group.daemons)
}

fn owners_of_endpoints<'c>(daemons: &'c BTreeMap<Name, Daemon>) -> BTreeMap<&'c Name, &'c Name> {
    let owned = |daemon: &'c Daemon| daemon.endpoints.iter().map(move |endpoint| (&endpoint.name, &daemon.name));
    daemons.values().flat_map(owned).collect()
}

/// The members of a group, in order, by the hostlist that is its name.
fn members_of(group: &str) -> Vec<Name> {
    let mut members: Vec<Name> = hostlist::expand(group).unwrap_or_default().into_iter().map(Name::from).collect();
    members.sort();
    members.dedup();
    members
}
