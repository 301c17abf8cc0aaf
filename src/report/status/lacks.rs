//! Tells what is missing of each sampler's data now, for the record of gaps.
//!
//! Unlike `nodes`, this goes by the data alone. A sampler that is drained, or that only maestro cannot reach, lacks
//! nothing while it is collected.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use itertools::Itertools;

use super::affecting::{may_store, on_the_way};
use super::conditions::is_lost;
use super::nodes::{producers_of, whole_producer};
use super::{DaemonState, Status, Uncollected, UncollectedReason};
use crate::config::model::{Cluster, Passage, Relations, Routes};
use crate::report::catalog::collection::{CollectionUnknown, ProducersNotCollected};
use crate::report::catalog::daemons::{AggregatorDown, SamplerDown, SamplerDrained};
use crate::report::catalog::meaning::Affects;
use crate::report::{Code, Condition};
use crate::report::{Extent, Lack};
use crate::util::Name;

/// The collection state of a producer, or of one of its shares, in one group.
#[derive(Clone, Copy)]
enum Hop<'a> {
    CollectedBy(&'a Name),
    Uncollected(&'a Uncollected),
}

/// Returns the samplers that lack data, or of which that is unknown. `cluster` must be the cluster in effect.
pub fn lacks(cluster: &Cluster, relations: &Relations, status: &Status) -> BTreeMap<Name, Lack> {
    let down = status.aggregators().filter(|each| each.is_down()).map(|each| &each.name).collect();
    let paths = Paths {
        down,
        cluster,
        relations,
        status,
        hops: hops(status),
        towards_stores: relations.groups_towards_stores(cluster),
    };
    let routes = Routes::of(cluster, relations);
    // The assessment omits drained samplers.
    let conditions = status.assessment.conditions.iter().chain(&status.findings);
    let mut own: HashMap<Name, Vec<&Condition>> = HashMap::new();
    for condition in
        conditions.filter(|condition| condition.stops_data() && !condition.code.meaning().affects.is_of_producers())
    {
        condition.daemons().iter().for_each(|node| own.entry(node.clone()).or_default().push(condition));
    }
    // Nodes with the same aggregator and the same plugins meet the same obstacles.
    let mut beyond = HashMap::new();
    let mut lack_of = |node: &Name| {
        let passage = routes.passage_of(node);
        let plugins = Vec::from_iter(relations.plugins_of(cluster, node).map(std::ptr::from_ref));
        let mut ends = Vec::new();
        for hop in paths.hops_from(node, &passage) {
            match hop {
                Ok(aggregator) => {
                    let known = beyond.entry((aggregator, plugins.clone(), passage.clone()));
                    ends.push(known.or_insert_with(|| paths.beyond(node, &passage, aggregator)).clone());
                }
                Err(lack) => ends.push(Some(lack)),
            }
        }
        let of_own = own.get(node).into_iter().flatten().filter(|condition| condition.affects(node, &passage));
        let of_own = of_own.filter(|condition| paths.is_obstacle(condition, node));
        let of_own = of_own.map(|condition| paths.lack_by(condition, node, &passage));
        if ends.is_empty() {
            return Some(Lack { extent: Extent::NoData, code: ProducersNotCollected::CODE });
        }
        combine(ends).into_iter().chain(of_own).min_by_key(|lack| lack.extent)
    };
    let samplers = cluster.daemons.keys().filter(|name| relations.group_of(name).is_none());
    samplers.filter_map(|node| Some((node.clone(), lack_of(node)?))).collect()
}

fn hops(status: &Status) -> HashMap<(&Name, Name), Vec<Hop<'_>>> {
    let mut hops: HashMap<_, Vec<_>> = HashMap::new();
    for group in &status.groups {
        let owned = group
            .aggregators
            .iter()
            .flat_map(|one| one.producers.iter().map(|name| (name, Hop::CollectedBy(&one.name))));
        let missing = group
            .uncollected
            .iter()
            .flat_map(|entry| entry.producers.iter().map(move |name| (name, Hop::Uncollected(entry))));
        // An uncollected producer can have an owner too.
        for (producer, hop) in owned.chain(missing).collect::<HashMap<_, _>>() {
            hops.entry((&group.name, whole_producer(producer))).or_default().push(hop);
        }
    }
    hops
}

/// Combines the results of several ways. `None` is a way on which the data arrives.
fn combine(ends: Vec<Option<Lack>>) -> Option<Lack> {
    let is_total = ends.iter().all(|end| end.as_ref().is_some_and(|lack| lack.extent == Extent::NoData));
    let worst = ends.into_iter().flatten().min()?;
    Some(if worst.extent == Extent::NoData && !is_total { Lack { extent: Extent::Partial, ..worst } } else { worst })
}

struct Paths<'a> {
    cluster: &'a Cluster,
    relations: &'a Relations,
    status: &'a Status,
    /// By group and whole producer.
    hops: HashMap<(&'a Name, Name), Vec<Hop<'a>>>,
    towards_stores: BTreeSet<&'a Name>,
    /// The aggregators that are down.
    down: BTreeSet<&'a Name>,
}

impl<'a> Paths<'a> {
    /// Returns whether a group is on a branch without a store, while the data of the daemon has one.
    fn is_side_branch(&self, daemon: &Name, group: &Name) -> bool {
        let mut own = self.relations.groups_above(daemon).chain(self.relations.group_of(daemon));
        !self.towards_stores.contains(group) && own.any(|group| self.towards_stores.contains(group))
    }

    /// Returns whether a condition stops data of a node on its way to a store, and is not about a connection.
    fn is_obstacle(&self, condition: &Condition, node: &Name) -> bool {
        let is_aside = condition.group.as_ref().is_some_and(|group| self.is_side_branch(node, group));
        condition.stops_data() && !condition.code.meaning().affects.is_of_producers() && !is_aside
    }

    /// Returns, for each connection to a daemon, the aggregator that collects over it, or why none does.
    fn hops_from(&self, daemon: &Name, passage: &Passage<'_>) -> Vec<Result<&'a Name, Lack>> {
        let level = self.relations.group_of(daemon).map_or(0, |group| self.relations.level_of(group));
        let producers = producers_of(self.relations, daemon).into_iter();
        let producers = producers.filter(|(group, _)| passage.has(group) && self.relations.level_of(group) > level);
        let producers = producers.filter(|(group, _)| !self.is_side_branch(daemon, group));
        let unknown = || Lack { extent: Extent::Unknown, code: CollectionUnknown::CODE };
        let mut all = Vec::new();
        for (group, producer) in producers.map(|(group, producer)| (group, whole_producer(producer))).dedup() {
            let Some((group, _)) = self.cluster.groups.get_key_value(group) else { continue };
            let hops = self.hops.get(&(group, producer));
            all.extend(hops.is_none().then(|| Err(unknown())));
            all.extend(hops.into_iter().flatten().map(|hop| match *hop {
                // An aggregator that does not respond keeps its producers if no other can take them.
                Hop::CollectedBy(aggregator) if self.down.contains(aggregator) => Err(unknown()),
                Hop::CollectedBy(aggregator) => Ok(aggregator),
                Hop::Uncollected(entry) if !is_lost(entry, self.status.at_ms) => Err(unknown()),
                Hop::Uncollected(entry) if entry.why == UncollectedReason::NoAggregator && self.may_collect(group) => {
                    Err(unknown())
                }
                Hop::Uncollected(entry) => Err(Lack { extent: Extent::NoData, code: self.cause(daemon, entry) }),
            }));
        }
        all
    }

    /// Returns whether an aggregator of a group may still work, although maestro cannot reach it.
    fn may_collect(&self, group: &Name) -> bool {
        let mut members =
            self.status.groups.iter().filter(|each| each.name == *group).flat_map(|each| &each.aggregators);
        members.any(|each| matches!(&each.state, DaemonState::Down { reason } if reason.may_be_running))
    }

    fn cause(&self, daemon: &Name, entry: &Uncollected) -> Code {
        match entry.why {
            UncollectedReason::NoAggregator => AggregatorDown::CODE,
            UncollectedReason::DaemonDown { .. } if self.relations.group_of(daemon).is_some() => AggregatorDown::CODE,
            _ if entry.is_drained => SamplerDrained::CODE,
            UncollectedReason::DaemonDown { .. } => SamplerDown::CODE,
            _ => ProducersNotCollected::CODE,
        }
    }

    /// Returns what is missing of a node's data once `aggregator` has it.
    fn beyond(&self, node: &Name, passage: &Passage<'_>, aggregator: &'a Name) -> Option<Lack> {
        let obstacles = on_the_way(self.cluster, self.relations, self.status, (node, passage), aggregator);
        let obstacles = obstacles.into_iter().filter(|condition| self.is_obstacle(condition, node));
        let obstacles = obstacles.map(|condition| self.lack_by(condition, node, passage));
        self.arrival(node, passage, aggregator).into_iter().chain(obstacles).min_by_key(|lack| lack.extent)
    }

    /// Follows the connections from an aggregator to the stores, or to the last level.
    fn arrival(&self, node: &Name, passage: &Passage<'_>, aggregator: &Name) -> Option<Lack> {
        let hops = self.hops_from(aggregator, passage).into_iter();
        let mut ends: Vec<_> =
            hops.map(|hop| hop.map_or_else(Some, |next| self.arrival(node, passage, next))).collect();
        let group = self.relations.group_of(aggregator).and_then(|group| self.cluster.groups.get(group));
        let mut policies = group.into_iter().flat_map(|group| group.stores.values());
        ends.extend(policies.any(|policy| may_store(self.cluster, self.relations, policy, node)).then_some(None));
        combine(ends)
    }

    /// Returns how much of a node's data a condition stops.
    fn lack_by(&self, condition: &Condition, node: &Name, passage: &Passage<'_>) -> Lack {
        let (cluster, relations) = (self.cluster, self.relations);
        let policies = || {
            let groups = relations.all_downstream_groups(node).into_iter().filter(|group| passage.has(group));
            let policies =
                groups.flat_map(|group| cluster.groups[group].stores.values().map(move |policy| (group, policy)));
            policies.filter(|(_, policy)| may_store(cluster, relations, policy, node))
        };
        let is_total = if matches!(condition.code.meaning().affects, Affects::Store | Affects::Disk) {
            policies().map(|(group, policy)| (group, &policy.plugin)).all_equal()
        } else if !condition.policies.is_empty() {
            condition.lost != Some(0) && policies().all(|(_, policy)| condition.policies.contains(&policy.name))
        } else {
            let sets = relations.plugins_of(cluster, node).filter(|plugin| plugin.makes_sets()).count();
            sets > 0 && condition.lost >= Some(sets * condition.names.len().max(1))
        };
        Lack { extent: if is_total { Extent::NoData } else { Extent::Partial }, code: condition.code.clone() }
    }
}
