//! Follows a metric set through the updaters and storage policies of a cluster.
//!
//! The members of a group are configured alike, but downstream daemons can treat them differently. Whether a set is
//! stored then depends on the member that collects it.

mod rules;
mod stops;

use std::collections::{BTreeMap, BTreeSet};

use self::rules::GroupRules;
pub(crate) use self::stops::{Passage, Skip};

use super::{Cluster, Plugin, Relations};
use crate::ldmsd::observation::ObservedProducerSet;
use crate::util::HasVariable;
use crate::util::{Name, NameSet};

/// The name and the schema of a metric set. An unknown schema is empty.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SetIdentity<'a> {
    pub name: &'a str,
    pub schema: &'a str,
}

impl<'a> From<&'a ObservedProducerSet> for SetIdentity<'a> {
    fn from(set: &'a ObservedProducerSet) -> SetIdentity<'a> {
        SetIdentity { name: &set.instance, schema: &set.schema }
    }
}

/// The compiled updaters and storage policies of a cluster that is [resolved](Cluster::resolved_for_daemons).
pub(crate) struct Routes<'a> {
    cluster: &'a Cluster,
    relations: &'a Relations,
    groups: BTreeMap<&'a Name, GroupRules<'a>>,
    /// Whether any updater has `sets`.
    selects_sets: bool,
    /// The groups that subscribe to streams or messages.
    subscribing: Vec<&'a Name>,
}

impl<'a> Routes<'a> {
    pub(crate) fn of(cluster: &'a Cluster, relations: &'a Relations) -> Routes<'a> {
        let groups = cluster.groups.iter().map(|(name, group)| (name, GroupRules::of(group))).collect();
        let selects_sets =
            cluster.groups.values().flat_map(|group| &group.updaters).any(|updater| !updater.sets.is_empty());
        let subscribing = cluster.groups.iter().filter(|(_, group)| !group.subscriptions.is_empty());
        let subscribing = subscribing.map(|(name, _)| name).collect();
        let mut routes = Routes { cluster, relations, groups, selects_sets, subscribing };
        for (name, group) in &cluster.groups {
            let mut classes: BTreeMap<Vec<_>, Vec<&Name>> = BTreeMap::new();
            for member in &group.aggregators {
                let treatments =
                    routes.next_hops(member).map(|(group, rules, producer)| (group, rules.treatment_of(&producer)));
                classes.entry(treatments.collect()).or_default().push(member);
            }
            routes.groups.entry(name).and_modify(|rules| rules.classes = classes.into_values().collect());
        }
        routes
    }

    /// Returns whether a storage policy of a group matches the sets of a schema from a producer.
    pub(crate) fn is_stored_in(&self, group: &Name, producer: &Name, schema: &str) -> bool {
        self.groups.get(group).is_some_and(|rules| rules.stores(producer, schema))
    }

    /// Returns the storage policies of all groups that match a schema.
    pub(crate) fn policies_for(&self, schema: &str) -> impl Iterator<Item = &Name> {
        let policies = self.groups.values().flat_map(|rules| &rules.policies);
        policies.filter(move |(_, policy)| policy.matches_schema(schema)).map(|(name, _)| *name)
    }

    /// Returns whether a set that `daemon` samples or has collected reaches a store under some placement.
    pub(crate) fn can_reach_store(&self, daemon: &Name, set: SetIdentity<'_>) -> bool {
        self.can_reach(daemon, set, &|group, producer| self.is_stored_in(group, producer, set.schema))
    }

    /// Returns whether an updater of a group fetches a set; `None` if only ldmsd can tell.
    pub(crate) fn is_pulled(&self, group: &Name, producer: &Name, set: SetIdentity<'_>) -> Option<bool> {
        let selecting = self.groups.get(group)?.selecting(producer, Some(set));
        match selecting.map(|(_, coverage)| coverage.is_some()).max() {
            Some(is_certain) => is_certain.then_some(true),
            None => Some(false),
        }
    }

    /// Returns the storage policies, each with its group, that would store a set of a group's producer if all updaters
    /// pulled it.
    pub(crate) fn policies_awaiting(
        &self,
        group: &Name,
        producer: &Name,
        schema: &str,
    ) -> BTreeSet<(&'a Name, &'a Name)> {
        let Some((&group, rules)) = self.groups.get_key_value(group) else { return BTreeSet::new() };
        let own = rules.storing(producer, schema).map(|name| (group, name));
        let hops = rules.classes.iter().flat_map(|class| self.next_hops(class[0]));
        own.chain(hops.flat_map(|(next, _, producer)| self.policies_awaiting(next, &producer, schema))).collect()
    }

    /// Returns a storage policy, with its group, that would store a set which the updaters bring to no store.
    pub(crate) fn unserved_policy(&self, daemon: &Name, set: SetIdentity<'_>) -> Option<(&'a Name, &'a Name)> {
        if self.can_reach_store(daemon, set) {
            return None;
        }
        self.next_hops(daemon)
            .find_map(|(group, _, producer)| self.policies_awaiting(group, &producer, set.schema).pop_first())
    }

    /// Returns whether a group fetches a set under some placement. `is_goal` takes the group and its producer.
    fn can_reach(&self, daemon: &Name, set: SetIdentity<'_>, is_goal: &dyn Fn(&Name, &Name) -> bool) -> bool {
        self.next_hops(daemon).any(|(group, rules, producer)| {
            let passes_on = |class: &Vec<&Name>| self.can_reach(class[0], set, is_goal);
            rules.fetches(&producer, set) && (is_goal(group, &producer) || rules.classes.iter().any(passes_on))
        })
    }

    /// Returns whether this configuration has a set that a group no longer fetches, although it did under `before`.
    pub(crate) fn drops_sets(&self, group: &Name, before: &Routes<'_>, group_before: &Name) -> bool {
        before.relations.all_upstream_daemons(before.cluster, group_before).any(|daemon| {
            self.any_own_set(daemon, &|set| {
                !self.can_reach(daemon, set, &|found, _| found == group)
                    && before.can_reach(daemon, set, &|found, _| found == group_before)
            })
        })
    }

    /// Returns, for members of a group, the producers with a set that only other members pass on to a store.
    pub(crate) fn unstored_through(&self, name: &Name) -> BTreeMap<&'a Name, NameSet> {
        let mut unstored = BTreeMap::new();
        let Some(rules) = self.groups.get(name).filter(|rules| rules.classes.len() > 1) else { return unstored };
        let producers = self.cluster.groups[name].producers.values();
        let daemons: BTreeSet<&Name> =
            producers.map(|producer| &producer.daemon).chain(self.relations.daemons_advertising_to(name)).collect();
        for class in &rules.classes {
            // The members of an upstream group can all have the same sets.
            let mut results: BTreeMap<&Name, bool> = BTreeMap::new();
            let mut lost = NameSet::default();
            for daemon in &daemons {
                let (own, others): (Vec<_>, Vec<_>) = self.next_hops(daemon).partition(|(group, ..)| *group == name);
                let Some((_, _, producer)) = own.first() else { continue };
                let is_lost = |set: SetIdentity<'_>| {
                    let is_goal = |group: &Name, producer: &Name| self.is_stored_in(group, producer, set.schema);
                    let passes_on = |class: &Vec<&Name>| self.can_reach(class[0], set, &is_goal);
                    let stores = |(group, rules, producer): &(&Name, &GroupRules<'_>, Name)| {
                        rules.fetches(producer, set)
                            && (is_goal(group, producer) || rules.classes.iter().any(passes_on))
                    };
                    !passes_on(class)
                        && !is_goal(name, producer)
                        && own.iter().any(stores)
                        && !others.iter().any(stores)
                };
                let key = self.relations.group_of(daemon).unwrap_or(daemon);
                if *results.entry(key).or_insert_with(|| self.any_offered_set(daemon, &is_lost)) {
                    let is_awaited = self.relations.collected_by(daemon).iter().all(|(group, _)| group != name);
                    lost.extend(own.iter().map(|(.., producer)| if is_awaited { *daemon } else { producer }).cloned());
                }
            }
            unstored.extend(class.iter().filter(|_| !lost.is_empty()).map(|member| (*member, lost.clone())));
        }
        unstored
    }

    /// Returns the downstream groups of a daemon, each with the daemon's producer. A cycle of groups ends here.
    fn next_hops(&self, daemon: &Name) -> impl Iterator<Item = (&'a Name, &GroupRules<'a>, Name)> {
        let relations = self.relations;
        let known = relations.collected_by(daemon);
        let awaiting = relations.advertises_to(daemon).filter(|group| known.iter().all(|(other, _)| other != *group));
        let awaiting = awaiting.filter_map(|group| {
            let daemon = self.cluster.daemons.get(daemon)?;
            Some((group, Name::from(format!("{}:{}", daemon.host, daemon.endpoints.first()?.port))))
        });
        let level = relations.group_of(daemon).map_or(0, |group| relations.level_of(group));
        let hops = known.iter().map(|(group, producer)| (group, producer.clone())).chain(awaiting);
        hops.filter(move |(group, _)| relations.level_of(group) > level)
            .filter_map(|(group, producer)| Some((group, self.groups.get(group)?, producer)))
    }

    /// Returns whether `predicate` holds for a set that a daemon samples or may collect.
    fn any_offered_set(&self, daemon: &Name, predicate: &dyn Fn(SetIdentity<'_>) -> bool) -> bool {
        let Some(group) = self.relations.group_of(daemon) else { return self.any_own_set(daemon, predicate) };
        self.relations.all_upstream_daemons(self.cluster, group).chain([daemon]).any(|sampler| {
            self.any_own_set(sampler, &|set| {
                (sampler == daemon || self.can_reach(sampler, set, &|found, _| found == group)) && predicate(set)
            })
        })
    }

    /// Returns whether `predicate` holds for a set of a daemon's plugins. Skips names that only the daemon can expand.
    fn any_own_set(&self, name: &Name, predicate: &dyn Fn(SetIdentity<'_>) -> bool) -> bool {
        let Some(daemon) = self.cluster.daemons.get(name) else { return false };
        self.relations.plugins_of(self.cluster, name).filter(|plugin| plugin.makes_sets()).any(|plugin: &Plugin| {
            let name = plugin.set_name_on(daemon);
            !name.has_variable() && predicate(SetIdentity { name: &name, schema: plugin.schema().unwrap_or_default() })
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::config::parse::read_cluster;

    /// Two aggregators, each with a store of its own that selects `left` or `right`.
    fn unstored(left: &str, right: &str) -> Vec<String> {
        let yaml = format!(
            "daemons: [ {{ names: 'n[1-3],agg[1-2],store[1-2]', hosts: 'h[1-7]', endpoints: [ {{ names: 'e[1-7]', ports: 411 }} ] }} ]
aggregators:
  - {{ daemons: 'agg[1-2]', peers: [ {{ daemons: 'n[1-3]', updaters: [ {{ interval: 1s }} ] }} ] }}
  - {{ daemons: store1, peers: [ {{ daemons: agg1, updaters: [ {{ interval: 1s, sets: [ '{left}' ] }} ] }} ] }}
  - {{ daemons: store2, peers: [ {{ daemons: agg2, updaters: [ {{ interval: 1s, sets: [ '{right}' ] }} ] }} ] }}
samplers: [ {{ daemons: 'n[1-3]', plugins: [ meminfo ] }} ]
plugins: {{ meminfo: {{ interval: 1s }}, csv: {{ plugin: store_csv, config: {{ path: /data }} }} }}
stores:
  one: {{ daemons: store1, plugin: csv, container: one, schema: meminfo }}
  two: {{ daemons: store2, plugin: csv, container: two, schema: meminfo }}"
        );
        let cluster = Arc::new(read_cluster("cluster.yaml", &yaml).0.unwrap()).resolved_for_daemons();
        let relations = Relations::of(&cluster);
        let unstored = Routes::of(&cluster, &relations).unstored_through(&"agg[1-2]".into());
        unstored.iter().map(|(member, producers)| format!("{member}: {}", producers.folded())).collect()
    }

    #[test]
    fn set_is_unstored_only_if_another_member_would_pass_it_on() {
        assert_eq!(unstored("n1|n2", "n3"), ["agg1: e3", "agg2: e[1-2]"]);
        assert_eq!(unstored(".*", "n[12]"), ["agg2: e3"]);
        assert_eq!(unstored("n1", "n1"), [""; 0]);
        assert_eq!(unstored(".*", "meminfo"), [""; 0]);
    }
}
