//! Describes where a takeover starts and stops producers.

use std::collections::{BTreeMap, HashSet};

use crate::controller::Intent;
use crate::desired::{AdvertiserHosts, IndexedCluster, Run, Subject};
use crate::dry_run::impact::{Change, ChangeKind, Changes, Consequence, Loss, losses};
use crate::dry_run::{Forecast, Move};
use crate::ldmsd::observation::ObservedProducer;
use crate::placement::PlacementInput;
use crate::util::{Name, NameSet};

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

/// Finds the groups that switch daemons between `peers` and `advertise`. Their new producers do not exist yet, so their
/// places cannot be predicted.
#[derive(Default)]
pub(super) struct Switches {
    groups: NameSet,
    /// The groups that begin to listen for advertisements.
    listening: NameSet,
    /// The daemons that advertise themselves although the file does not say so.
    advertising: NameSet,
}

impl Switches {
    pub(super) fn follow(
        &mut self,
        site: &IndexedCluster,
        daemon: &Name,
        intent: &Intent<'_>,
        untouched: &[Subject],
        changes: &mut Changes,
    ) {
        if untouched.iter().any(|object| matches!(object, Subject::Advertiser(_))) {
            self.advertising.insert(daemon.clone());
        }
        let Some(group) = site.relations.group_of(daemon) else { return };
        let Intent { config, observed, .. } = intent;
        if !config.listeners.is_empty() && observed.listeners.is_empty() {
            self.listening.insert(group.clone());
        }
        let started = || observed.producers.values().filter(|found| found.state.is_started());
        let advertisers = AdvertiserHosts::of(site, group);
        let former_peers: Vec<&Name> = started()
            .filter(|found| !config.producers.contains_key(&found.name))
            .filter(|found| advertisers.daemon_behind(found, |_| true).is_some())
            .map(|found| &found.name)
            .collect();
        let peer_hosts: HashSet<&str> = config.producers.values().map(|wanted| wanted.host.as_str()).collect();
        // Without metric sets, only its host suggests the daemon of a producer.
        let is_former_advertiser = |found: &ObservedProducer| {
            site.is_former_advertiser(daemon, found)
                || (found.is_advertised() && found.sets.is_empty() && peer_hosts.contains(found.host.as_str()))
        };
        if !former_peers.is_empty() || started().any(is_former_advertiser) {
            self.groups.insert(group.clone());
        }
        let summary = format!("replaced in group {group} once the daemon has advertised itself");
        let change = Change::new(ChangeKind::ProducerChanged, losses::of_takeover(site, group), &summary);
        let running = former_peers.into_iter().filter(|name| config.run_state_of(name) != Run::Stopped);
        changes.record_for_producers(running, change.in_group(group).stating_loss());
    }

    pub(super) fn has(&self, group: &Name) -> bool {
        self.groups.contains(group) || (self.listening.contains(group) && !self.advertising.is_empty())
    }

    /// Returns whether a group may begin to collect a daemon through an advertiser that the file does not have.
    pub(super) fn may_receive(&self, group: &Name, daemon: &Name) -> bool {
        self.listening.contains(group) && self.advertising.contains(daemon)
    }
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
