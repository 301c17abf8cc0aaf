//! Corrects the causes of uncollected producers with what only the merged status of all maestro instances shows.

use std::collections::BTreeMap;

use super::{Group, Status, Uncollected, UncollectedReason};
use crate::config::model::{Cluster, ProducerKind};
use crate::report::Condition;
use crate::report::catalog::collection::{CollectionObstacle, ProducersNotCollected};
use crate::report::{StatusReason, addresses};
use crate::util::{Name, NameSet};

impl Status {
    /// Names the missing leader as the reason why the producers of an aggregator that is down have not moved.
    pub(super) fn attribute_uncollected_to_missing_leader(&mut self) {
        if !self.is_leaderless() {
            return;
        }
        let obstacle = CollectionObstacle::NoLeader { has_quorum: self.has_quorum() };
        for Group { aggregators, uncollected, .. } in &mut self.groups {
            for entry in uncollected.iter_mut().filter(|entry| entry.why == UncollectedReason::NotPlanned) {
                let down =
                    aggregators.iter().filter(|one| one.is_down() && !one.producers.is_disjoint(&entry.producers));
                if let Some(failed_ms) = down.map(|one| one.since_ms.unwrap_or_default()).min() {
                    entry.set_cause(&obstacle);
                    entry.since_ms = entry.since_ms.max(failed_ms);
                }
            }
        }
    }

    /// Adds an address to each condition about failed connections, after its first sentence, which gives the reason.
    pub(super) fn add_addresses(&mut self, cluster: &Cluster) {
        let mut conditions = std::mem::take(&mut self.assessment.conditions);
        for condition in conditions.iter_mut().filter(|condition| !condition.cases.is_empty()) {
            let names = condition.daemons();
            if let Some(sentence) =
                names.first().and_then(|name| self.address_of(cluster, condition, name, names.len() > 1))
            {
                condition.advice = condition.advice.replacen(". ", &format!(". {sentence} "), 1);
                condition.address = Some(sentence);
            }
        }
        self.assessment.conditions = conditions;
    }

    /// Returns the advice of a condition for one of its daemons, with the address of that daemon.
    pub(super) fn advice_for(&self, cluster: &Cluster, condition: &Condition, daemon: &Name) -> String {
        let Some(example) = &condition.address else { return condition.advice.clone() };
        let endpoints = cluster.daemons.get(daemon).into_iter().flat_map(|daemon| &daemon.endpoints);
        let mut names = endpoints.map(|endpoint| &endpoint.name).chain([daemon]);
        let own = names.find_map(|name| self.address_of(cluster, condition, name, false));
        condition.advice.replacen(&format!(" {example}"), &own.map_or_default(|own| format!(" {own}")), 1)
    }

    /// Returns a sentence with the address at which a daemon or producer of a condition cannot be reached.
    fn address_of(&self, cluster: &Cluster, condition: &Condition, name: &Name, is_example: bool) -> Option<String> {
        if condition.code != ProducersNotCollected::CODE {
            return addresses::of_down(cluster, &condition.code, name, is_example);
        }
        let group = self.groups.iter().find(|group| Some(&group.name) == condition.group.as_ref())?;
        group.uncollected(name).filter(|entry| entry.why == UncollectedReason::NotConnected)?;
        let producer = cluster.groups.get(&group.name)?.producers.get(name);
        let producer = producer.filter(|producer| producer.kind == ProducerKind::Active)?;
        let (daemon, endpoint) = cluster.endpoint(&producer.daemon, &producer.endpoint)?;
        Some(addresses::describe(daemon, endpoint, is_example))
    }

    /// Names the cause for the producers whose daemons have failed to open their port.
    pub(super) fn attribute_uncollected_to_failed_listeners(&mut self, cluster: &Cluster) {
        let failures: Vec<_> =
            self.refusals.iter().filter_map(|one| Some((one.failed_port()?, &one.daemons))).collect();
        for group in self.groups.iter_mut().filter(|_| !failures.is_empty()) {
            let has_failed = |producer: &Name| {
                let producer = cluster.groups.get(&group.name).and_then(|group| group.producers.get(producer));
                let endpoint = producer.and_then(|producer| cluster.endpoint(&producer.daemon, &producer.endpoint));
                endpoint.is_some_and(|(daemon, endpoint)| {
                    failures.iter().any(|(port, daemons)| *port == endpoint.port && daemons.contains(&daemon.name))
                })
            };
            let mut explained = Vec::new();
            for entry in group.uncollected.iter_mut().filter(|entry| entry.why == UncollectedReason::NotConnected) {
                let producers: NameSet = entry.producers.iter().filter(|name| has_failed(name)).cloned().collect();
                entry.producers = entry.producers.difference(&producers).cloned().collect();
                let mut entry = Uncollected { producers, ..entry.clone() };
                entry.set_cause(&CollectionObstacle::ListenerFailed);
                explained.push(entry);
            }
            group.uncollected.append(&mut explained);
            group.uncollected.retain(|entry| !entry.producers.is_empty());
        }
    }
}

/// Gives the real reason for producers without a connection or without metric sets whose daemons are down. The
/// instance that manages a daemon knows its state first, and may be treating it as down after a crash loop.
pub(super) fn attribute_uncollected_to_down_daemons(
    group: &mut Group,
    cluster: &Cluster,
    down: &BTreeMap<Name, StatusReason>,
) {
    let name = group.name.clone();
    let why = |producer: &Name| {
        // A daemon that has not advertised itself is listed under its own name.
        let daemon = cluster.daemon_behind(&name, producer).unwrap_or(producer);
        down.get(daemon).map(|reason| UncollectedReason::DaemonDown { reason: reason.clone() })
    };
    for uncollected in std::mem::take(&mut group.uncollected) {
        if !matches!(
            uncollected.why,
            UncollectedReason::NotConnected | UncollectedReason::NoSets | UncollectedReason::DaemonDown { .. }
        ) {
            group.uncollected.push(uncollected);
            continue;
        }
        let mut by_reason: BTreeMap<UncollectedReason, NameSet> = BTreeMap::new();
        for producer in uncollected.producers.iter() {
            by_reason
                .entry(why(producer).unwrap_or_else(|| uncollected.why.clone()))
                .or_default()
                .insert(producer.clone());
        }
        for (why, producers) in by_reason {
            let mut entry = Uncollected { why, producers, ..uncollected.clone() };
            if entry.why != uncollected.why {
                entry.cause.clear();
                entry.cause_key.clear();
            }
            group.uncollected.push(entry);
        }
    }
}
