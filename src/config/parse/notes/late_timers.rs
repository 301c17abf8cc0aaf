//! Notes the settings with which an aggregator's timers delay each other, so that it loses samples
//! ([`crate::ldmsd::operations::ticks`]).

use std::collections::{BTreeMap, BTreeSet};

use crate::config::model::{AggregatorGroup, Cluster, Fetch, ProducerKind, Relations, UpdaterMode};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::places::ClusterPart;
use crate::util::Name;

/// No timer is late while an ldmsd has at most this many.
const MAX_SAFE_TIMERS: usize = 5;
/// With the default `reconnect`, this number of `pull` updaters has lost nothing in measurements.
const MAX_SAFE_UPDATERS: usize = 3;

/// Gives one note for all risky settings of a cluster, at the first group that has one.
pub(super) fn check(cluster: &Cluster, relations: &Relations, report: &Report) {
    let has_auto =
        cluster.groups.values().flat_map(|group| &group.updaters).any(|updater| updater.mode == UpdaterMode::Auto);
    let fetches = if has_auto { cluster.fetches(relations) } else { BTreeMap::new() };
    let risky = cluster.groups.iter().map(|(name, group)| (name, remedies(group, &fetches)));
    let (groups, remedies): (Vec<&Name>, Vec<_>) = risky.filter(|(_, remedies)| !remedies.is_empty()).unzip();
    let Some(first) = groups.first() else { return };
    let groups: Vec<String> = groups.iter().map(|group| format!("`{group}`")).collect();
    let remedies: BTreeSet<&str> = remedies.into_iter().flatten().collect();
    report.note_at(
        &ClusterPart::Peers((*first).clone()),
        format!(
            "a defect in ldmsd's timers can make {} lose samples, mainly while other nodes are down",
            groups.join(", ")
        ),
        Vec::from_iter(remedies).join(", and "),
    );
}

/// Returns the edits that make a group safe.
fn remedies(group: &AggregatorGroup, fetches: &BTreeMap<Name, Vec<Fetch>>) -> Vec<&'static str> {
    let auto = || group.updaters.iter().filter(|updater| updater.mode == UpdaterMode::Auto);
    let hinted = || auto().filter_map(|updater| fetches.get(&updater.name)).flatten();
    let connecting = || group.producers.values().filter(|producer| producer.kind == ProducerKind::Active);
    // An `auto` updater has an hourly timer, and one for each hint.
    let updater_timers = group.updaters.len() + auto().count() + hinted().count();
    if updater_timers + connecting().count() + group.plugins.len() <= MAX_SAFE_TIMERS {
        return Vec::new();
    }
    let mut remedies = Vec::new();
    let shortest = group.updaters.iter().filter_map(|updater| updater.interval.duration()).min();
    let safe = shortest
        .map(|shortest| if updater_timers == 1 { shortest } else { shortest / 2 })
        .max(group.default_reconnect().duration());
    if shortest.is_some() && connecting().any(|producer| producer.reconnect.duration() > safe) {
        remedies.push("remove `reconnect` from the `peers` entries");
    }
    let of_auto =
        hinted().map(|fetch| fetch.ticks.interval()).chain(auto().filter_map(|updater| updater.interval.duration()));
    if of_auto.collect::<BTreeSet<_>>().len() > 1 {
        remedies.push("replace `mode: auto` by at most three `pull` updaters, with the intervals of the plugins");
    }
    if group.updaters.len() > MAX_SAFE_UPDATERS {
        remedies.push("use at most three updaters in a group: a faster one can also fetch the `sets` of a slower one");
    }
    remedies
}
