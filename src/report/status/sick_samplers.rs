//! Finds the *sick* samplers, which respond but have a fault of their own, and the share that they have of the nodes
//! concerned. [`super::conditions`] rates them like samplers that are down.

use std::collections::BTreeSet;

use super::{Group, Status, Uncollected, UncollectedReason};
use crate::config::model::{Cluster, Plugin};
use crate::report::Condition;
use crate::report::catalog::collection::CollectionObstacle;
use crate::report::catalog::meaning::Alarm;
use crate::util::{Name, NameSet};

/// A number of nodes with a fault, among those that could have it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Share {
    pub(super) faulty: usize,
    pub(super) all: usize,
}

impl Share {
    pub(super) fn exceeds(self, percent: u8) -> bool {
        100 * self.faulty > usize::from(percent) * self.all
    }
}

impl Status {
    /// Returns the conditions of the plugins that are hung, blocked or stopped.
    pub(crate) fn plugin_faults(&self) -> impl Iterator<Item = &Condition> {
        self.findings.iter().filter(|condition| is_plugin_fault(condition))
    }

    /// Adds what only the configuration shows, because `maestro_ctrl` applies `--tolerate` without it.
    pub(super) fn mark_sick_samplers(&mut self, cluster: &Cluster) {
        let drained: BTreeSet<&Name> = self.drained.iter().flat_map(|drain| &drain.daemons).collect();
        for fault in self.findings.iter_mut().filter(|condition| is_plugin_fault(condition)) {
            let running = daemons_with_plugin(cluster, plugin_of(fault));
            fault.among = Some(running.difference(&drained).count()).filter(|count| *count > 0);
        }
        let restarting = self.restarting(|name| self.aggregator(name).is_none()).map_or_default(|(cases, _)| cases);
        let all = self.plugin_faults().map(|fault| &fault.names).chain(restarting.iter().map(|(_, names)| names));
        let sick: NameSet = all.flatten().filter(|name| !drained.contains(name)).cloned().collect();
        for group in self.groups.iter_mut().filter(|_| !sick.is_empty()) {
            let collected = group.aggregators.iter().map(|aggregator| &aggregator.producers);
            for producer in collected.chain(group.uncollected.iter().map(|entry| &entry.producers)).flatten() {
                let daemon = cluster.daemon_behind(&group.name, producer).unwrap_or(producer);
                if sick.contains(daemon) {
                    group.sick.samplers.insert(daemon.clone());
                    group.sick.producers.insert(producer.clone());
                }
            }
        }
    }

    /// Returns the share of a plugin's daemons on which it has this fault or another; `None` if they are unknown.
    pub(super) fn share_of_plugin(&self, fault: &Condition) -> Option<Share> {
        let all = fault.among?;
        let alike = self.plugin_faults().filter(|other| plugin_of(other) == plugin_of(fault));
        let faulty: BTreeSet<&Name> = alike.flat_map(|other| &other.names).collect();
        let drains = self.drains();
        Some(Share { faulty: faulty.into_iter().filter(|name| !drains.contains_key(name)).count(), all })
    }
}

impl Group {
    /// Returns the share of the producers that are down, out of reach or sick.
    pub(super) fn faulty_share(&self) -> Share {
        self.faulty_share_with(|_| true)
    }

    /// Like [`Self::faulty_share`], with only some of the uncollected producers.
    pub(super) fn faulty_share_with(&self, counts: impl Fn(&Uncollected) -> bool) -> Share {
        let entries = self.uncollected.iter().filter(|entry| counts(entry) && self.blames_samplers(entry));
        let others = entries.map(|entry| entry.producers.difference(&self.sick.producers).count());
        Share { faulty: self.sick.producers.len() + others.sum::<usize>(), all: self.producers }
    }

    /// Returns whether producers are not collected for a fault of each single one, rather than of their aggregator.
    pub(super) fn blames_samplers(&self, entry: &Uncollected) -> bool {
        let delivers_others = |owner: &Name| {
            let missing = self.count_uncollected(|other| other.aggregator.as_ref() == Some(owner));
            self.aggregators.iter().any(|one| one.name == *owner && one.producers.len() > missing)
        };
        let stands_still = entry.why == UncollectedReason::Stale && entry.cause.is_empty() && self.level == 1;
        entry.why.is_out_of_reach()
            || entry.keeps_restarting()
            || (stands_still && entry.aggregator.as_ref().is_some_and(delivers_others))
    }

    /// Returns the producers of an entry that are not collected although they are not sick, or for another cause.
    pub(super) fn unexplained(&self, entry: &Uncollected) -> NameSet {
        use UncollectedReason::{NoSets, NotConnected, NotReady, Stale};
        let is_symptom = matches!(entry.why, NotConnected | NoSets | NotReady | Stale) && !entry.has_outside_cause();
        entry.producers.iter().filter(|name| !(is_symptom && self.sick.producers.contains(name))).cloned().collect()
    }
}

impl Uncollected {
    fn keeps_restarting(&self) -> bool {
        self.cause_key == CollectionObstacle::KeepsRestarting.name()
    }

    /// Returns whether a cause is known that does not lie in the producers' own ldmsds.
    pub(super) fn has_outside_cause(&self) -> bool {
        !self.cause.is_empty() && !self.keeps_restarting()
    }
}

fn is_plugin_fault(condition: &Condition) -> bool {
    condition.code.meaning().alarm == Alarm::Sickness
}

/// The `object` of such a condition begins with the name of the plugin.
fn plugin_of(fault: &Condition) -> &str {
    fault.object.split(' ').next().unwrap_or_default()
}

/// LDMS 4.4 names a plugin after its library.
fn daemons_with_plugin<'c>(cluster: &'c Cluster, name: &str) -> BTreeSet<&'c Name> {
    let is_instance = cluster.plugins.values().any(|plugin| plugin.instance == name);
    let is_meant = |plugin: &Plugin| if is_instance { plugin.instance == name } else { plugin.plugin == name };
    let of_samplers = cluster.samplers.values().map(|entry| (&entry.plugins, &entry.daemons));
    let entries = of_samplers.chain(cluster.groups.values().map(|group| (&group.plugins, &group.aggregators)));
    let running = entries.filter(|(keys, _)| keys.iter().filter_map(|key| cluster.plugins.get(key)).any(is_meant));
    running.flat_map(|(_, daemons)| daemons).collect()
}
