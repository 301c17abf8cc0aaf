//! What groups of aggregators collect from.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::objects::{Objects, describe_options, objects, option_changes};
use super::{Change, ChangeKind, Consequence, Load, Loss, losses};
use crate::cluster::Daemon;
use crate::desired::{Assignment, DaemonConfig, Roles, Site, Subject};
use crate::ldmsd::Observation;
use crate::notation::{Name, NameSet};

impl Load<'_> {
    /// Compares the producers of groups that go on. A producer with another name or another attribute is deleted and made
    /// anew. Producers whose daemons come, go or move are left to `daemons`.
    pub(super) fn compare_producers(&mut self) {
        let (before, after, renamed) = (self.before, self.after, self.renamed.clone());
        let stays = |daemon: &Name| {
            let [was, is] = [before, after].map(|site| site.cluster.daemons.get(daemon).map(Daemon::address));
            was == is || renamed.contains(daemon)
        };
        for (group, former) in self.formers.clone() {
            let (was, is) = (&before.cluster.groups[former].producers, &after.cluster.groups[group].producers);
            let (were, are) = changed(config(before, former), config(after, group));
            let (mut new, mut former_names, mut names) = (BTreeMap::new(), Vec::new(), NameSet::default());
            for producer in is.values().filter(|producer| stays(&producer.daemon)) {
                let object = Subject::Producer(producer.name.clone());
                if let Some((was, is)) = were.get(&object).zip(are.get(&object)).filter(|(was, is)| was != is) {
                    let loss = losses::of_new_connection(after, &producer.daemon);
                    let options = option_changes(was, is);
                    let summary = format!("producer settings change in group {group} ({})", describe_options(&options));
                    let change = Change { options, ..Change::new(ChangeKind::ProducerChanged, loss, &summary) };
                    self.record_for_producers([&producer.name], change.in_group(group).stating_loss());
                } else if !was.contains_key(&producer.name) {
                    new.insert(&producer.daemon, &producer.name);
                }
            }
            let mut loss = Loss::Nothing;
            for gone in was.values().filter(|producer| !is.contains_key(&producer.name) && stays(&producer.daemon)) {
                let Some(name) = new.remove(&gone.daemon) else {
                    let summary = format!("removed from the producers of group {group}");
                    let change = Change::new(ChangeKind::ProducerRemoved, Loss::Data, &summary).in_group(group);
                    self.record_for_producers([&gone.name], change.causing([Consequence::CollectionEnds]));
                    continue;
                };
                former_names.push(&gone.name);
                names.insert(name.clone());
                loss = loss.max(losses::of_new_connection(after, &gone.daemon));
            }
            let summary = format!("renamed to {} in the producers of group {group}", names.excerpt());
            let renamed = Change { new_names: names, ..Change::new(ChangeKind::ProducerRenamed, loss, &summary) };
            self.record_for_producers(former_names, renamed.in_group(group).stating_loss());
            let summary = format!("added to the producers of group {group}");
            let added = Change::new(ChangeKind::ProducerAdded, Loss::Nothing, &summary);
            self.record_for_producers(new.into_values(), added.in_group(group));
        }
    }
}

/// The configuration of an aggregator of a group, with all producers of the group.
fn config(site: &Site, group: &Name) -> DaemonConfig {
    let assignment = Arc::new(Assignment { has_all: true, ..Assignment::default() });
    let roles = Roles { assignment, ..Roles::default() };
    let aggregator = site.cluster.groups[group].aggregators.first();
    aggregator.map(|aggregator| site.daemon_config(aggregator, &roles, &Observation::default())).unwrap_or_default()
}

/// The producers of both that are not defined alike, as the commands for them have them.
fn changed(mut was: DaemonConfig, mut is: DaemonConfig) -> (Objects, Objects) {
    was.producers.retain(|name, was| {
        let Some(is) = is.producers.get(name) else { return false };
        // Where it is left out, any will do.
        if is.producer.cache_ip.is_none() && was.producer.cache_ip.is_some() {
            Arc::make_mut(&mut was.definition).producer.cache_ip = None;
        }
        is.definition != was.definition
    });
    is.producers.retain(|name, _| was.producers.contains_key(name));
    (objects(&was), objects(&is))
}
