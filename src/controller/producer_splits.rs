//! Cuts samplers that are too heavy for one aggregator into shares.
//!
//! On the daemons, a share is a producer of its own (`node-7~1`), with an updater that fetches just the sets of the
//! share. The rest of the controller treats it like any other producer. A sampler is cut only once: weights swing, and
//! a running share cannot shrink, because a daemon drops a set only when it lets the producer go
//! ([`crate::ldmsd::operations::shares`]). A new set joins the lightest share. After a restart, maestro reads back from
//! the updaters what has been cut.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::daemons::Daemons;
use super::view::{DaemonViews, SetsView};
use crate::cluster::{AggregatorGroup, Cluster, Producer, ProducerKind, Share, share_name, whole_of};
use crate::notation::Name;
use crate::notation::alternation::names_in;
use crate::placement::{Aggregator, Band, Weight, cut, lightest_share};

/// The schemas of some metric sets, by the names of the sets.
type Sets = BTreeMap<String, String>;

/// The shares of each producer that has been cut, by its group.
#[derive(Debug, Default)]
pub(super) struct ProducerSplits {
    groups: BTreeMap<Name, BTreeMap<Name, BTreeMap<usize, Sets>>>,
}

impl ProducerSplits {
    /// Puts the shares into a cluster in place of the producers that were cut. A producer that still runs somewhere
    /// stays beside its shares until these have taken over.
    pub(super) fn apply(&self, cluster: &mut Cluster, runs: &dyn Fn(&Name, &Name) -> bool) {
        for (name, cuts) in &self.groups {
            let Some(group) = cluster.groups.get_mut(name) else { continue };
            for (of, shares) in cuts {
                let Some(whole) = group.producers.get(of).cloned() else { continue };
                for (number, sets) in shares {
                    let share = whole.cut(*number, Share { of: of.clone(), sets: Arc::new(sets.clone()) });
                    group.producers.insert(share.name.clone(), share);
                }
                if !runs(name, of) {
                    group.producers.remove(of);
                }
            }
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.groups.values().all(BTreeMap::is_empty)
    }

    /// The producers that have been cut, each with its group.
    pub(super) fn wholes(&self) -> impl Iterator<Item = (&Name, &Name)> {
        self.groups.iter().flat_map(|(group, cuts)| cuts.keys().map(move |producer| (group, producer)))
    }

    /// Forgets the cuts of groups and producers that the configuration no longer has. A renamed group keeps its cuts.
    pub(super) fn keep(&mut self, configured: &Cluster, renamed: &dyn Fn(&Name) -> Option<Name>) {
        let before = std::mem::take(&mut self.groups);
        for (name, mut cuts) in before {
            let Some(name) = renamed(&name) else { continue };
            let Some(group) = configured.groups.get(&name).filter(|group| may_be_cut(group)) else { continue };
            cuts.retain(|producer, _| group.producers.contains_key(producer));
            self.groups.insert(name, cuts);
        }
    }

    /// Reads back what an earlier maestro has cut, from the updaters of the group's aggregators. `homes` also names the
    /// shares of aggregators that are away. Says whether there is anything new.
    pub(super) fn read_back(
        &mut self,
        name: &Name,
        group: &AggregatorGroup,
        daemons: &Daemons,
        homes: &BTreeMap<Name, Name>,
    ) -> bool {
        let mut found: BTreeMap<Name, BTreeMap<usize, Sets>> = BTreeMap::new();
        let updaters = group.aggregators.iter().filter_map(|aggregator| daemons.own.get(aggregator));
        for updater in updaters.flat_map(|daemon| daemon.observed.updaters.values()) {
            let mut producers = updater.producers.iter().filter_map(whole_of);
            let (Some((of, number)), None) = (producers.next(), producers.next()) else { continue };
            let sets = updater.matches.iter().flat_map(|(_, regex)| names_in(regex));
            let share = found.entry(of).or_default().entry(number).or_default();
            share.extend(sets.map(|set| (set, String::new())));
        }
        for (of, number) in homes.keys().filter_map(whole_of) {
            found.entry(of).or_default().entry(number).or_default();
        }
        let known = self.groups.entry(name.clone()).or_default();
        found.retain(|of, _| may_be_cut(group) && group.producers.contains_key(of) && !known.contains_key(of));
        let is_new = !found.is_empty();
        known.extend(found);
        is_new
    }

    /// Gives each new set of a cut producer to the producer's lightest share; a share without sets is the lightest.
    /// Says whether there were any new sets.
    pub(super) fn take_in(&mut self, name: &Name, group: &AggregatorGroup, daemons: &Daemons) -> bool {
        let mut is_new = false;
        for (of, shares) in self.groups.get_mut(name).into_iter().flatten() {
            // The shares stand for the same daemon as the whole producer.
            let producer = group.producers.get(of).or_else(|| shares_of(group, of).next());
            let Some(sets) = producer.and_then(|producer| sets_of(daemons, producer)) else { continue };
            for (set, (schema, _)) in &sets.each {
                if shares.values().any(|share| share.contains_key(set)) {
                    continue;
                }
                let weights: Vec<Weight> = shares.values().map(|share| sets.load_of(share).weight).collect();
                let lightest = lightest_share(&weights).and_then(|index| shares.values_mut().nth(index));
                if let Some(share) = lightest {
                    share.insert(set.clone(), schema.clone());
                    is_new = true;
                }
            }
        }
        is_new
    }

    /// Cuts producers of a group that are too heavy for one aggregator. Says whether there are any.
    pub(super) fn decide(&mut self, name: &Name, cluster: &Cluster, daemons: &Daemons, band: Band) -> bool {
        let Some(group) = cluster.groups.get(name).filter(|group| may_be_cut(group)) else { return false };
        let is_cut = |producer: &Name| self.groups.get(name).is_some_and(|cuts| cuts.contains_key(producer));
        let all: Vec<&Producer> = group.producers.values().filter(|producer| !is_cut(&producer.name)).collect();
        let single = |producer: &&Producer| -> Option<Vec<Weight>> {
            let may_be_cut = producer.share.is_none() && producer.kind == ProducerKind::Active;
            let sets = sets_of(daemons, producer).filter(|sets| may_be_cut && sets.each.len() > 1)?;
            Some(sets.each.values().map(|(_, weight)| *weight).collect())
        };
        let whole: Vec<Weight> =
            all.iter().map(|producer| daemons.load_of(producer).unwrap_or_default().weight).collect();
        let sets: Vec<Option<Vec<Weight>>> = all.iter().map(single).collect();
        let capacity = |aggregator| cluster.workload_of(aggregator).weight.percent();
        let aggregators = group.aggregators.iter().map(|aggregator| Aggregator::of(capacity(aggregator), true));
        let cuts = cut(&sets, &whole, &aggregators.collect::<Vec<_>>(), band);
        for (index, numbers) in &cuts {
            let Some(sets) = sets_of(daemons, all[*index]) else { continue };
            let mut shares: BTreeMap<usize, Sets> = BTreeMap::new();
            for ((set, (schema, _)), number) in sets.each.iter().zip(numbers) {
                shares.entry(usize::from(*number) + 1).or_default().insert(set.clone(), schema.clone());
            }
            self.groups.entry(name.clone()).or_default().insert(all[*index].name.clone(), shares);
        }
        !cuts.is_empty()
    }
}

/// Whether the producers of a group may be cut. With subscriptions they may not: each message would arrive once for
/// each share.
fn may_be_cut(group: &AggregatorGroup) -> bool {
    group.aggregators.len() > 1 && group.subscriptions.is_empty()
}

/// The shares that a producer has been cut into. They follow it in counting order.
pub(super) fn shares_of<'g>(group: &'g AggregatorGroup, of: &Name) -> impl Iterator<Item = &'g Producer> + use<'g> {
    let (of, others) = (of.clone(), group.producers.range(share_name(of, 1)..));
    let others = others.map(|(_, producer)| producer);
    others.take_while(move |found| found.share.as_ref().is_some_and(|share| share.of == of))
}

fn sets_of<'d>(daemons: &'d Daemons, producer: &Producer) -> Option<&'d SetsView> {
    daemons.of(&producer.daemon)?.source.sets.as_ref()
}
