//! Says what operators are told of the cluster, as far as this instance knows it.

use std::collections::BTreeMap;

use super::view::Health;
use super::{Controller, circumstances};
use crate::cluster::StoragePolicy;
use crate::desired::Subject;
use crate::facts::TOGETHER_MS;
use crate::notation::time::Now;
use crate::notation::{Name, NameSet};
use crate::status::{Configuration, Down, Group, Refusal, Samplers, Status};

impl Controller {
    /// The state of the cluster, as far as this instance knows it: the groups that it plans and the daemons that it talks
    /// to. The caller adds what the controller does not know: the instances, and where the configuration is from.
    pub fn status(&self, now: Now) -> Status {
        let refusals: Vec<Refusal> = self.daemons.own.keys().flat_map(|name| self.refusals_of(name)).collect();
        let [out_of_service, paused] = self.status_of_exemptions();
        Status {
            at_ms: now.wall.as_millis(),
            out_of_service,
            paused,
            configuration: Configuration {
                since_ms: now.wall_at(self.configured_at).as_millis(),
                daemons: self.configured.daemons.len(),
                ..Configuration::default()
            },
            groups: self.status_of_groups(now),
            samplers: self.status_of_samplers(now),
            refusals: Refusal::together(&refusals),
            ..Status::default()
        }
    }

    /// The refusals of a daemon, with the storage policies for which it stores nothing because of them.
    pub(super) fn refusals_of(&self, daemon: &Name) -> impl Iterator<Item = Refusal> {
        let cluster = &self.site.cluster;
        let refusals = self.daemons.own.get(daemon).into_iter().flat_map(|own| own.refusals(&self.plugin_stats));
        refusals.map(move |(subject, refusal)| {
            let is_stopped = |(name, policy): &(&Name, &StoragePolicy)| match subject {
                Subject::StoragePolicy(refused) => refused == *name,
                Subject::Plugin(refused) => {
                    cluster.plugins.get(&policy.plugin).is_some_and(|plugin| plugin.instance == *refused)
                }
                _ => false,
            };
            let stores = self.site.group_of(daemon).into_iter().flat_map(|group| &group.stores);
            let policies = stores.filter(is_stopped).map(|(name, _)| name.clone()).collect();
            Refusal { policies, ..refusal.clone() }
        })
    }

    fn status_of_groups(&self, now: Now) -> Vec<Group> {
        let mut groups: Vec<&Name> = self.groups.keys().collect();
        groups.sort_by_key(|name| self.site.relations.level_of(name));
        let told = groups.into_iter().filter_map(|name| {
            let (planner, group) = (self.groups.get(name)?, self.site.cluster.groups.get(name)?);
            Some(planner.status(circumstances(self, name, group, now), &self.groups, &self.failure_detector))
        });
        told.collect()
    }

    fn status_of_samplers(&self, now: Now) -> Samplers {
        let mut samplers = Samplers::default();
        let mut down: BTreeMap<(String, bool, u64), (u64, NameSet)> = BTreeMap::new();
        for (name, daemon) in &self.daemons.own {
            if self.site.relations.group_of(name).is_some() {
                continue;
            }
            let view = &daemon.view;
            match (view.health, &view.source.down) {
                (Health::Up, _) => samplers.up.insert(name.clone()),
                (Health::Down, Some(reason)) => {
                    let since_ms = view.since.map_or(0, |since| now.wall_at(since).as_millis());
                    let alike = (reason.to_string(), view.is_since_unknown, since_ms / TOGETHER_MS);
                    down.entry(alike).or_insert((since_ms, NameSet::default())).1.insert(name.clone())
                }
                _ => samplers.unknown.insert(name.clone()),
            };
        }
        let down = down.into_iter();
        let down =
            down.map(|((reason, is_older, _), (since_ms, daemons))| Down { reason, since_ms, is_older, daemons });
        Samplers { down: down.collect(), ..samplers }
    }
}
