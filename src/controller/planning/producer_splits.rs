//! Splits samplers that are too heavy for one aggregator into *shares*: subsets of the sampler's metric sets.
//!
//! On the daemons, a share is a producer of its own (`node-7~1`), with an updater that fetches only the sets of the
//! share. The rest of the controller treats it like any other producer. A sampler is split only once: weights
//! fluctuate, and a running share cannot shrink, because a daemon drops a set only when it stops the producer
//! ([`crate::ldmsd::operations::shares`]). A new set joins the lightest share. After a restart, maestro reads the
//! splits back from the updaters.
//!
//! A sampler with job sets is not split, because each job would replace the updaters of its shares.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use crate::config::model::{AggregatorGroup, Cluster, Producer, ProducerKind, Share, UpdaterMode, parse_share_name};
use crate::controller::configuration::effective::successor;
use crate::controller::facts::finding::Finding;
use crate::controller::facts::update_schedule::ticks_of;
use crate::controller::facts::view::SetsView;
use crate::controller::group::plan::PlanContext;
use crate::controller::group::{GroupPlanner, shares_of, weights};
use crate::controller::state::ClusterState;
use crate::ldmsd::observation::ObservedProducerSet;
use crate::placement::{Aggregator, Weight, cut, lightest_share};
use crate::report::catalog::balancing::SamplerTooHeavy;
use crate::util::alternation::names_in;
use crate::util::{Name, NameSet};

/// The schemas of some metric sets, by set name.
type SchemasBySet = BTreeMap<String, String>;
/// The sets of each share of one producer, by share number.
type Shares = BTreeMap<usize, SchemasBySet>;

#[derive(Debug, Default)]
pub(crate) struct ProducerSplits {
    /// The shares (subsets of its sets) of each split producer, by group and producer.
    groups: BTreeMap<Name, BTreeMap<Name, Shares>>,
    /// The groups in which sets or weights have changed since the last search for heavy samplers.
    reweighed_groups: BTreeSet<Name>,
    /// The heavy samplers of each group that stay whole because of its updaters.
    kept_whole: BTreeMap<Name, NameSet>,
}

impl ProducerSplits {
    /// Replaces the split producers of `cluster` by their shares. A producer that is still running stays beside its
    /// shares until they have taken over.
    pub(crate) fn apply(&self, state: &ClusterState, cluster: &mut Arc<Cluster>) {
        for (name, splits) in self.groups.iter().filter(|(_, splits)| !splits.is_empty()) {
            let Some(group) = Arc::make_mut(cluster).groups.get_mut(name) else { continue };
            for (producer, shares) in splits {
                let Some(whole) = group.producers.get(producer).cloned() else { continue };
                for (number, sets) in shares {
                    let share = whole.to_share(*number, Share { of: producer.clone(), sets: Arc::new(sets.clone()) });
                    group.producers.insert(share.name.clone(), share);
                }
                if !state.is_running(name, producer) {
                    group.producers.remove(producer);
                }
            }
        }
    }

    /// Returns whether the shares of a producer have taken over, so that the cluster in effect must be rebuilt without
    /// it.
    pub(crate) fn has_finished_split(&self, state: &ClusterState) -> bool {
        self.groups.iter().any(|(name, splits)| {
            let Some(group) = state.group(name) else { return false };
            splits.keys().any(|producer| group.producers.contains_key(producer) && !state.is_running(name, producer))
        })
    }

    /// Forgets the splits of groups and producers that a new configuration does not have. A renamed group keeps its
    /// splits. `state` still has the previous configuration.
    pub(crate) fn retain_configured(&mut self, state: &ClusterState, configured: &Cluster) {
        for (previous_name, mut splits) in std::mem::take(&mut self.groups) {
            if let Some(name) = successor(configured, state.members(&previous_name))
                && let Some(group) = configured.groups.get(name)
                && can_have_shares(group)
            {
                splits.retain(|producer, _| group.producers.contains_key(producer));
                self.groups.insert(name.clone(), splits);
            }
        }
    }

    /// Marks all groups to be searched for heavy samplers at their next plan.
    pub(crate) fn on_configured(&mut self, state: &ClusterState) {
        self.reweighed_groups = state.planners.keys().cloned().collect();
        self.kept_whole.retain(|group, _| state.planners.contains_key(group));
    }

    /// Returns the finding that a group is out of balance, because its heavy samplers stay whole.
    pub(crate) fn finding(&self, context: PlanContext<'_>) -> Option<Finding> {
        let samplers =
            self.kept_whole.get(context.name).filter(|samplers| context.is_weighed && !samplers.is_empty())?;
        let group = context.name.clone();
        let finding = Finding::new(move |all| SamplerTooHeavy { group: group.clone(), samplers: all.objects });
        Some(finding.with_objects(samplers.clone()))
    }

    pub(crate) fn has_any(&self, group: &Name) -> bool {
        self.groups.get(group).is_some_and(|splits| !splits.is_empty())
    }

    pub(crate) fn on_weights_changed(&mut self, group: &Name) {
        self.reweighed_groups.insert(group.clone());
    }

    /// Updates the splits of a group that is about to be planned. Returns whether they have changed.
    #[must_use]
    pub(crate) fn update(&mut self, context: PlanContext<'_>, planner: &GroupPlanner) -> bool {
        if !context.is_weighed || !planner.is_ready(context) {
            return false;
        }
        let has_restored = !planner.is_placed() && self.restore(context);
        let has_new_sets = self.assign_new_sets(context);
        if has_restored || has_new_sets {
            return true;
        }
        planner.is_at_rest()
            && planner.has_weights(context)
            && self.reweighed_groups.remove(context.name)
            && self.split_heavy(context)
    }

    /// Reads back the splits of a previous run from the updaters of the group's aggregators. The checkpoint adds the
    /// shares on aggregators that are down. Returns whether a split was found.
    fn restore(&mut self, context: PlanContext<'_>) -> bool {
        let group = context.group;
        let mut found: BTreeMap<Name, Shares> = BTreeMap::new();
        let observed = group.aggregators.iter().filter_map(|aggregator| context.views.observed(aggregator));
        for (observed, updater) in observed.flat_map(|found| found.updaters.values().map(move |each| (found, each))) {
            let mut shares = updater.producers.iter().filter_map(|name| Some((name, parse_share_name(name)?)));
            let Some((name, (producer, number))) = shares.next() else { continue };
            if shares.next().is_none() {
                // Without its schema, a set would be given to every updater that selects by schema.
                let offered = observed.producers.get(name).into_iter().flat_map(|share| &share.sets);
                let schemas: HashMap<&str, &str> = offered.map(|set| (&*set.instance, &*set.schema)).collect();
                let share = found.entry(producer).or_default().entry(number).or_default();
                for set in updater.matches.iter().flat_map(|(_, regex)| names_in(regex)) {
                    let schema = schemas.get(set.as_str()).copied().unwrap_or_default();
                    share.insert(set, schema.to_owned());
                }
            }
        }
        for (producer, number) in context.checkpoint.homes(context.name).keys().filter_map(parse_share_name) {
            found.entry(producer).or_default().entry(number).or_default();
        }
        let known = self.groups.entry(context.name.clone()).or_default();
        found.retain(|producer, _| {
            can_have_shares(group) && group.producers.contains_key(producer) && !known.contains_key(producer)
        });
        let has_found = !found.is_empty();
        known.extend(found);
        has_found
    }

    /// Adds each new set of a split producer to its lightest share (subset of its sets). Returns whether there was a
    /// new set.
    fn assign_new_sets(&mut self, context: PlanContext<'_>) -> bool {
        let mut has_new_sets = false;
        for (whole, shares) in self.groups.get_mut(context.name).into_iter().flatten() {
            // The shares stand for the same daemon as the whole producer.
            let producer = context.group.producers.get(whole).or_else(|| shares_of(context.group, whole).next());
            let Some(sets) = producer.and_then(|producer| sampler_sets(context, producer)) else { continue };
            let mut current: BTreeMap<&String, &str> =
                sets.each.iter().map(|(set, (schema, _))| (set, &**schema)).collect();
            let has_job_sets = producer.is_some_and(|producer| context.site.has_job_sets(&producer.daemon));
            if has_job_sets || !sets.is_listed() {
                current.extend(offered_to_shares(context, whole).map(|set| (&set.instance, &*set.schema)));
            }
            if has_job_sets && !sets.each.is_empty() {
                // The updaters lose the names of ended jobs when the next job replaces them anyway.
                shares.values_mut().for_each(|share| share.retain(|set, _| current.contains_key(set)));
            }
            for (assigned, known) in shares.values_mut().flatten() {
                // A share that was not connected at a restart has not shown its schemas.
                if let Some(schema) = current.remove(assigned).filter(|schema| known.is_empty() && !schema.is_empty()) {
                    schema.clone_into(known);
                    has_new_sets = true;
                }
            }
            has_new_sets |= add_to_lightest(shares.values_mut().collect(), current, sets);
        }
        has_new_sets
    }

    /// Splits the producers of a group that are too heavy for one aggregator. Returns whether there was one.
    fn split_heavy(&mut self, context: PlanContext<'_>) -> bool {
        let group = context.group;
        self.kept_whole.remove(context.name);
        // A group that has shrunk to one aggregator keeps its shares, because undoing a split loses a sample.
        if group.aggregators.len() < 2 || !can_have_shares(group) {
            return false;
        }
        let is_split =
            |producer: &Name| self.groups.get(context.name).is_some_and(|splits| splits.contains_key(producer));
        let producers: Vec<&Producer> = group.producers.values().filter(|producer| !is_split(&producer.name)).collect();
        let totals = weights(context, &producers.iter().map(|producer| &producer.name).collect::<Vec<_>>());
        let set_weights: Vec<Option<Vec<Weight>>> =
            producers.iter().map(|producer| splittable_weights(context, producer)).collect();
        let aggregators: Vec<Aggregator> = group
            .aggregators
            .iter()
            .map(|aggregator| Aggregator::of(context.site.cluster.workload_of(aggregator).weight.percent(), true))
            .collect();

        let splits = cut(&set_weights, &totals, &aggregators, context.settings.band);
        if !can_begin_splits(group) {
            self.kept_whole
                .insert(context.name.clone(), splits.keys().map(|index| producers[*index].daemon.clone()).collect());
            return false;
        }
        for (index, share_of_each_set) in &splits {
            let producer = producers[*index];
            let Some(sets) = sampler_sets(context, producer) else { continue };
            let mut shares = Shares::new();
            for ((set, (schema, _)), number) in sets.each.iter().zip(share_of_each_set) {
                shares.entry(usize::from(*number) + 1).or_default().insert(set.clone(), schema.clone());
            }
            self.groups.entry(context.name.clone()).or_default().insert(producer.name.clone(), shares);
        }
        !splits.is_empty()
    }
}

/// Adds each of the `new` sets, given with their schemas, to the share that is then the lightest. Returns whether there
/// was one.
fn add_to_lightest(mut shares: Vec<&mut SchemasBySet>, new: BTreeMap<&String, &str>, sets: &SetsView) -> bool {
    if new.is_empty() {
        return false;
    }
    let mut weights: Vec<Weight> = shares.iter().map(|share| sets.load_of(share).weight).collect();
    for (set, schema) in new {
        let Some(lightest) = lightest_share(&weights) else { return false };
        shares[lightest].insert(set.clone(), schema.to_owned());
        weights[lightest] = [weights[lightest], sets.weight_of(set).unwrap_or_default()].into_iter().sum();
    }
    true
}

/// A group with subscriptions cannot split producers, because each message would arrive once for each share.
fn can_have_shares(group: &AggregatorGroup) -> bool {
    group.subscriptions.is_empty()
}

/// Each share copies all updaters, and an `auto` updater has a timer for each hint. Many timers with different intervals
/// make ldmsd skip ticks ([`crate::ldmsd::operations::ticks`]).
fn can_begin_splits(group: &AggregatorGroup) -> bool {
    let Some((first, others)) = group.updaters.split_first() else { return false };
    // The timer of a producer that is down counts too, unless it is short or keeps in step.
    let is_harmless = |producer: &Producer| {
        let times_us = producer.reconnect.us().zip(first.interval.us());
        times_us.is_some_and(|(reconnect, interval)| {
            reconnect <= interval / 2 || reconnect.checked_rem(interval) == Some(0)
        })
    };
    group.updaters.iter().all(|updater| updater.mode != UpdaterMode::Auto && ticks_of(updater) == ticks_of(first))
        && (others.is_empty() || group.producers.values().all(is_harmless))
}

/// Returns the weight of each set of a producer, or `None` if the producer cannot be split.
fn splittable_weights(context: PlanContext<'_>, producer: &Producer) -> Option<Vec<Weight>> {
    let sets = sampler_sets(context, producer)?;
    if producer.share.is_some()
        || producer.kind != ProducerKind::Active
        || sets.each.len() < 2
        || context.site.has_job_sets(&producer.daemon)
    {
        return None;
    }
    Some(sets.each.values().map(|(_, weight)| *weight).collect())
}

/// Returns the sets that a split producer offers. Unlike the weights, they include the sets of jobs, and do not
/// depend on the report of another maestro instance.
fn offered_to_shares<'a>(context: PlanContext<'a>, whole: &'a Name) -> impl Iterator<Item = &'a ObservedProducerSet> {
    let aggregators = context.up().filter_map(move |(name, _)| context.views.observed(name));
    aggregators
        .flat_map(move |observed| {
            shares_of(context.group, whole).filter_map(|share| observed.producers.get(&share.name))
        })
        .flat_map(|found| &found.sets)
}

fn sampler_sets<'a>(context: PlanContext<'a>, producer: &Producer) -> Option<&'a SetsView> {
    context.views.of(&producer.daemon)?.source.sets.as_ref()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::{collecting, name, with_context};
    use crate::controller::{Rebalance, SourceView};
    use crate::placement::Load;

    /// Returns the producers after a search for heavy samplers, if `s-1` has this many sets and the others have one.
    fn producers_with(sets_of_first: usize) -> Vec<Name> {
        let mut state = collecting();
        state.settings.rebalance = Rebalance::Sets;
        for (sampler, count) in [("s-1", sets_of_first), ("s-2", 1), ("s-3", 1), ("s-4", 1)] {
            let weight = Weight::of(1_000, 1_000_000);
            let each: BTreeMap<_, _> = (0..count).map(|set| (format!("set-{set}"), (String::new(), weight))).collect();
            let load = Load { weight: each.values().map(|(_, weight)| *weight).sum(), sets: count };
            state.daemons.release(&name(sampler), &state.site);
            state.daemons.set_remote(
                &name(sampler),
                SourceView { sets: Some(SetsView { load, each }), ..SourceView::default() },
                crate::util::MonoTime::ORIGIN,
            );
        }
        let group = name("a-[1-2]");
        let mut splits = ProducerSplits::default();
        splits.on_configured(&state);
        let has_changed = with_context(&state, &group, 10, |context| splits.update(context, &state.planners[&group]));

        let mut cluster = Arc::clone(&state.site.cluster);
        splits.apply(&state, &mut cluster);
        assert_eq!(has_changed, cluster != state.site.cluster);
        cluster.groups[&group].producers.keys().cloned().collect()
    }

    #[test]
    fn only_a_sampler_that_outweighs_an_aggregator_is_split() {
        assert_eq!(producers_with(1).len(), 4);
        let producers = producers_with(40);
        assert!(producers.contains(&name("s-1-ep~1")) && producers.contains(&name("s-1-ep~2")), "{producers:?}");
        assert!(producers.contains(&name("s-1-ep")), "the whole producer runs until its shares have taken over");
    }
}
