//! Describes where a takeover starts and stops producers.

use std::collections::{BTreeMap, HashSet};

use crate::controller::Intent;
use crate::desired::{IndexedCluster, Run};
use crate::dry_run::impact::{Change, ChangeKind, Changes, Consequence, Loss, losses};
use crate::dry_run::{Forecast, Move};
use crate::placement::PlacementInput;
use crate::util::Name;

pub(super) fn new_owners(forecast: &Forecast) -> BTreeMap<Name, Name> {
    forecast
        .moves
        .iter()
        .flat_map(|moved| moved.producers.iter().map(|name| (name.clone(), moved.to.clone())))
        .collect()
}

pub(super) fn record(site: &IndexedCluster, name: &Name, forecast: &Forecast, changes: &mut Changes) {
    let group = &site.cluster.groups[name];
    for Move { from, to, producers, .. } in &forecast.moves {
        let change = if let Some(from) = from {
            let summary = format!("moved from {from} to {to}");
            let change = Change::new(ChangeKind::ProducersRebalanced, losses::of_handover(site, group), &summary);
            let duplicates = (!group.subscriptions.is_empty()).then_some(Consequence::MessagesDuplicated);
            Change { moved_producers: producers.len(), ..change }.stating_loss().causing(duplicates)
        } else {
            Change::new(ChangeKind::ProducerAdded, Loss::Nothing, &format!("started in group {name}"))
        };
        changes.record_for_producers(producers, change.in_group(name));
    }
    changes.record_unserved(name, forecast);
}

/// Returns the group of an aggregator if it collects a daemon through `peers` that is to advertise itself, or the
/// reverse. The new producers do not exist yet, so their places cannot be predicted.
pub(super) fn switching_group<'s>(site: &'s IndexedCluster, daemon: &Name, intent: &Intent<'_>) -> Option<&'s Name> {
    let group = site.relations.group_of(daemon)?;
    let advertising = site.relations.daemons_advertising_to(group).filter_map(|name| site.cluster.daemons.get(name));
    let advertised: HashSet<(&str, u16)> = advertising
        .flat_map(|daemon| daemon.endpoints.iter().map(|endpoint| (daemon.host_of(endpoint), endpoint.port)))
        .collect();
    let mut started = intent.observed.producers.values().filter(|found| found.state.is_started());
    let switches = started.any(|found| {
        if found.is_advertised() {
            found.sets.iter().any(|set| site.peer_named_by(group, &set.instance).is_some())
        } else {
            advertised.contains(&(found.host.as_str(), found.port))
        }
    });
    switches.then_some(group)
}

/// Records the producers that an aggregator stops although it does not hand them over.
pub(super) fn record_duplicates(
    site: &IndexedCluster,
    daemon: &Name,
    intent: &Intent<'_>,
    placement: &BTreeMap<Name, PlacementInput>,
    changes: &mut Changes,
) {
    let Some((group, now)) = site.relations.group_of(daemon).and_then(|group| placement.get_key_value(group)) else {
        return;
    };
    let owner = |producer: &Name| now.name_of(now.units[now.producers.binary_search(producer).ok()?].owner);
    let started = intent.observed.producers.values().filter(|found| found.state.is_started()).map(|found| &found.name);
    let stopped =
        started.filter(|name| intent.config.run_state_of(name) == Run::Stopped && owner(name) != Some(daemon));
    let summary = format!("stopped on {daemon}, because group {group} keeps only one connection to each daemon");
    // The next level may be fetching the sets through the connection that ends.
    let loss = losses::of_handover(site, &site.cluster.groups[group]);
    changes.record_for_producers(stopped, Change::new(ChangeKind::ProducerRemoved, loss, &summary).in_group(group));
}
