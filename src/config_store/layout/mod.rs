//! Converts a cluster to and from the keys and values that the Python maestro uses. Either program's `maestro` can
//! therefore run a cluster that either program's `maestro_ctrl` has loaded.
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
//! Absent settings have no key. A setting that the Python layout lacks gets an extra key, but only if it cannot be
//! inferred from the other keys (`daemons/<daemon>/group`, `plugins/<plugin>/instance`, …). A typical cluster thus has
//! identical keys in both programs.
//!
//! A hostlist that is too long for etcd is divided over several values. If it names a group of samplers, the key of the
//! group is no hostlist, and `samplers/<key>/group_parts` has the name.
//!
//! The layout of 2024 can also be read. It nests daemons one level deeper, below the hostlist that names them, and
//! defines plugins inline in samplers and stores.

mod cursor;
mod error;
mod read;
mod reader;
mod write;

use std::collections::BTreeMap;

pub use error::LayoutError;
pub use read::read;
pub use reader::IncrementalReader;
pub use write::write;

use crate::config::model::{AggregatorGroup, Daemon, SamplerGroup, Updater};
use crate::util::{Interval, Name, hostlist};

/// Returns a function that infers the group (the hostlist that named it) of a daemon: from the producers that collect
/// from the daemon, otherwise from the groups that contain it. The fallback is the daemon's own name.
fn infer_daemon_groups<'c>(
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

/// Finds the updater of the group that matches `copy`, the duplicate that is stored under a producer's etcd keys.
///
/// The Python maestro omits an updater's offset of zero, but keeps it in the copies.
fn updater_matching_copy<'u>(updaters: &'u [Updater], copy: &Updater) -> Option<&'u Updater> {
    let equal_to = |copy: &Updater| {
        let is_equal = |updater: &&Updater| Updater { name: copy.name.clone(), ..(*updater).clone() } == *copy;
        updaters.iter().find(is_equal)
    };
    equal_to(copy)
        .or_else(|| if is_zero(&copy.offset) { equal_to(&Updater { offset: None, ..copy.clone() }) } else { None })
}

fn is_zero(offset: &Option<Interval>) -> bool {
    offset.as_ref().and_then(Interval::us) == Some(0)
}

/// Returns whether an updater's offset of zero can be omitted, as the Python maestro always does. That requires a
/// producer's copy that contains the offset and matches no other updater.
fn can_omit_zero_offset(updater: &Updater, group: &AggregatorGroup) -> bool {
    let without_offset = |updater: &Updater| Updater { name: Name::from(""), offset: None, ..updater.clone() };
    let is_like_this = |other: &&Updater| {
        (other.offset.is_none() || is_zero(&other.offset)) && without_offset(other) == without_offset(updater)
    };
    is_zero(&updater.offset)
        && group.updaters.iter().filter(is_like_this).count() == 1
        && group.producers.values().any(|producer| producer.updaters.contains(&updater.name))
}

/// Returns the daemons that an advertiser's `names` refer to, as endpoint names or daemon names. Any other names are
/// custom names, and refer to the whole group.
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

/// Returns whether the section `advertisers` fully describes a group. The Python maestro does not treat aggregators
/// that advertise themselves and run no plugins as samplers.
fn is_all_in_advertisers(group: &SamplerGroup, aggregators: Option<&AggregatorGroup>) -> bool {
    group.plugins.is_empty()
        && matches!(group.advertisers.as_slice(), [advertiser] if !advertiser.daemons.is_empty())
        && aggregators.is_some_and(|aggregators| aggregators.aggregators == group.daemons)
}

fn daemon_names_by_endpoint<'c>(daemons: &'c BTreeMap<Name, Daemon>) -> BTreeMap<&'c Name, &'c Name> {
    let owned = |daemon: &'c Daemon| daemon.endpoints.iter().map(move |endpoint| (&endpoint.name, &daemon.name));
    daemons.values().flat_map(owned).collect()
}

/// Returns the sorted members of a group by expanding its name as a hostlist.
fn expand_group_name(group: &str) -> Vec<Name> {
    let mut members: Vec<Name> = hostlist::expand(group).unwrap_or_default().into_iter().map(Name::from).collect();
    members.sort();
    members.dedup();
    members
}
