//! Predicts the effects of adding, removing, renaming or changing the producers of aggregator groups.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::Objects;
use super::objects::objects;
use super::options::{describe_options, option_changes};
use super::{Change, ChangeKind, Comparison, Consequence, Loss, Options, losses};
use crate::config::model::Daemon;
use crate::desired::{Assignment, DaemonConfig, IndexedCluster, Roles, Subject};
use crate::ldmsd::Observation;
use crate::util::{Name, NameSet};

impl Comparison<'_> {
    /// Compares the producers of the groups that both configurations have. A producer with a new name or attribute is
    /// re-created. The module `daemons` handles producers whose daemons are added, removed or moved.
    pub(super) fn compare_producers(&mut self) {
        let Comparison { before, after, .. } = *self;
        let renamed = self.renamed.clone();
        let stays = |daemon: &Name| {
            let [was, is] = [before, after].map(|site| site.cluster.daemons.get(daemon).map(Daemon::address));
            was == is || renamed.contains(daemon)
        };
        for (group, previous) in self.predecessors.clone() {
            let (was, is) = (&before.cluster.groups[previous].producers, &after.cluster.groups[group].producers);
            let (were, are) =
                changed_producers(config_with_all_producers(before, previous), config_with_all_producers(after, group));
            let had_many_names = before.cluster.groups[previous].has_many_host_names(&before.cluster.daemons);
            let risk = match (had_many_names, after.cluster.groups[group].has_many_host_names(&after.cluster.daemons)) {
                (false, true) => Some(Consequence::TimersMayBeLate),
                (true, false) => Some(Consequence::HostNamesMustResolve),
                _ => None,
            };
            let mut new = BTreeMap::new();
            let mut old_names = Vec::new();
            let mut names = NameSet::default();
            for producer in is.values().filter(|producer| stays(&producer.daemon)) {
                let object = Subject::Producer(producer.name.clone());
                if let Some((was, is)) = were.get(&object).zip(are.get(&object)).filter(|(was, is)| was != is) {
                    self.changes.record_for_producers(
                        [&producer.name],
                        settings_change(after, group, &producer.daemon, was, is, risk),
                    );
                } else if !was.contains_key(&producer.name) {
                    new.insert(&producer.daemon, &producer.name);
                }
            }
            let mut loss = Loss::Nothing;
            for gone in was.values().filter(|producer| !is.contains_key(&producer.name) && stays(&producer.daemon)) {
                let Some(name) = new.remove(&gone.daemon) else {
                    let summary = format!("removed from the producers of group {group}");
                    let change = Change::new(ChangeKind::ProducerRemoved, Loss::Data, &summary).in_group(group);
                    self.changes.record_for_producers([&gone.name], change.causing([Consequence::CollectionEnds]));
                    continue;
                };
                old_names.push(&gone.name);
                names.insert(name.clone());
                loss = loss.max(losses::of_new_connection(after, &gone.daemon));
            }
            let summary = format!("renamed to {} in the producers of group {group}", names.excerpt());
            let renamed = Change { new_names: names, ..Change::new(ChangeKind::ProducerRenamed, loss, &summary) };
            self.changes.record_for_producers(old_names, renamed.in_group(group).stating_loss());
            let summary = format!("added to the producers of group {group}");
            let added = Change::new(ChangeKind::ProducerAdded, Loss::Nothing, &summary);
            self.changes.record_for_producers(new.into_values(), added.in_group(group));
        }
    }
}

/// Returns the change that gives a group's producer for `daemon` other options. All but `reconnect` re-create it.
/// `reconnect_risk` is what a new `reconnect` can cost later.
pub(super) fn settings_change(
    site: &IndexedCluster,
    group: &Name,
    daemon: &Name,
    was: &Options,
    is: &Options,
    reconnect_risk: Option<Consequence>,
) -> Change {
    let options = option_changes(was, is);
    let summary = format!("producer settings change in group {group} ({})", describe_options(&options));
    let keeps_connection = !options.is_empty() && options.iter().all(|option| option.name == "reconnect");
    let loss = if keeps_connection { Loss::Nothing } else { losses::of_new_connection(site, daemon) };
    let risk = reconnect_risk.filter(|_| options.iter().any(|option| option.name == "reconnect"));
    let loss = if risk.is_some() { loss.max(Loss::Unknown) } else { loss };
    let change = Change::new(ChangeKind::ProducerChanged, loss, &summary);
    Change { options, ..change }.in_group(group).stating_loss().causing(risk)
}

/// Returns the desired state of an aggregator of a group, with all producers of the group.
fn config_with_all_producers(site: &IndexedCluster, group: &Name) -> DaemonConfig {
    let assignment = Arc::new(Assignment { has_all: true, ..Assignment::default() });
    let roles = Roles { assignment, ..Roles::default() };
    let aggregator = site.cluster.groups[group].aggregators.first();
    aggregator.map_or_default(|aggregator| site.daemon_config(aggregator, &roles, &Observation::default()))
}

/// Returns the old and new options of the producers that are in both configurations but defined differently.
fn changed_producers(mut was: DaemonConfig, mut is: DaemonConfig) -> (Objects, Objects) {
    was.producers.retain(|name, was| {
        let Some(is) = is.producers.get(name) else { return false };
        // If the new configuration omits `cache_ip`, any value is acceptable.
        if is.producer.cache_ip.is_none() && was.producer.cache_ip.is_some() {
            Arc::make_mut(&mut was.definition).producer.cache_ip = None;
        }
        // A connected producer is not re-created to add or to remove `auth=none`.
        if was.auth != is.auth && [&was.auth, &is.auth].into_iter().flatten().all(|domain| *domain == "none") {
            Arc::make_mut(&mut was.definition).auth.clone_from(&is.auth);
        }
        is.definition != was.definition
    });
    is.producers.retain(|name, _| was.producers.contains_key(name));
    (objects(&was), objects(&is))
}
