//! Estimates how many metric sets a producer offers to an aggregator, or is about to offer.
//!
//! An aggregator that is overloaded cannot report its new sets. The estimate therefore starts at the samplers, and
//! follows the plans of the groups.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use crate::controller::cluster::downstream::Owners;
use crate::controller::cluster::views::DaemonViews;
use crate::desired::IndexedCluster;
use crate::util::Name;

#[derive(Clone, Copy)]
pub(crate) struct SetCounts<'a> {
    pub(crate) site: &'a IndexedCluster,
    pub(crate) views: &'a dyn DaemonViews,
    pub(crate) owners: &'a dyn Owners,
}

impl SetCounts<'_> {
    /// Returns the estimate for each of some producers of an aggregator.
    pub(crate) fn of<'p>(
        self,
        aggregator: &Name,
        producers: impl IntoIterator<Item = &'p Name>,
    ) -> BTreeMap<Name, usize> {
        let observed = |member: &Name, producer: &Name| {
            Some(self.views.observed(member)?.producers.get(producer)?.sets.len()).filter(|sets| *sets > 0)
        };
        let members = || self.site.group_of(aggregator).into_iter().flat_map(|group| &group.aggregators);
        let group = self.site.relations.group_of(aggregator);
        // A producer that nobody has seen probably resembles the others.
        let typical = LazyCell::new(|| {
            let known = [aggregator].into_iter().chain(members()).find_map(|member| self.largest_on(member));
            let advertised = group.map(|group| self.per_advertiser(group));
            known.max(advertised).unwrap_or(0).max(1)
        });
        let shares = LazyCell::new(|| {
            let upstream = group.into_iter().flat_map(|group| self.site.relations.all_upstream_groups(group));
            upstream.map(|upstream| (upstream, self.advertised_share(upstream))).collect()
        });
        let estimate = |producer: &Name| {
            let known = self.at_source(aggregator, producer, &shares).max(observed(aggregator, producer));
            known.or_else(|| members().find_map(|member| observed(member, producer))).unwrap_or_else(|| *typical)
        };
        producers.into_iter().map(|producer| (producer.clone(), estimate(producer))).collect()
    }

    /// Returns those of some producers whose estimate rests on nothing, because no daemon on their path has shown a set.
    pub(crate) fn unknown<'p>(self, aggregator: &Name, producers: impl Iterator<Item = &'p Name>) -> BTreeSet<Name> {
        let relations = &self.site.relations;
        let Some(group) = relations.group_of(aggregator) else { return BTreeSet::new() };
        let has_sets = |group: &Name| {
            let mut members = self.site.cluster.groups.get(group).into_iter().flat_map(|group| &group.aggregators);
            members.any(|member| self.largest_on(member).is_some())
        };
        let has_example = LazyCell::new(|| has_sets(group));
        let is_known = |source: &Name| match relations.group_of(source) {
            Some(upstream) => relations.all_upstream_groups(upstream).into_iter().chain([upstream]).any(has_sets),
            None => *has_example || self.views.report(source).is_some_and(|report| !report.profile.sets.is_empty()),
        };
        producers
            .filter(|producer| !self.site.cluster.daemon_behind(group, producer).map_or(*has_example, is_known))
            .cloned()
            .collect()
    }

    /// Returns the most sets that one producer offers to an aggregator; `None` if none offers any.
    fn largest_on(self, aggregator: &Name) -> Option<usize> {
        self.views
            .observed(aggregator)?
            .producers
            .values()
            .map(|producer| producer.sets.len())
            .max()
            .filter(|sets| *sets > 0)
    }

    /// Returns the mean number of sets of those daemons that advertise to a group, and have reported any.
    fn per_advertiser(self, group: &Name) -> usize {
        let reports = self.site.relations.daemons_advertising_to(group).filter_map(|daemon| self.views.report(daemon));
        let counts: Vec<usize> = reports.map(|report| report.profile.sets.len()).filter(|sets| *sets > 0).collect();
        counts.iter().sum::<usize>().checked_div(counts.len()).unwrap_or(0)
    }

    /// Returns how many sets each member of a group can expect from advertisers. No plan has them before they advertise.
    fn advertised_share(self, group: &Name) -> usize {
        let members = self.site.cluster.groups.get(group).map_or(0, |group| group.aggregators.len());
        self.per_advertiser(group) * self.site.relations.daemons_advertising_to(group).count() / members.max(1)
    }

    /// Counts the sets that the daemon behind a producer samples, and those that it is to collect. `shares` has the
    /// [`Self::advertised_share`] of each upstream group.
    fn at_source(self, aggregator: &Name, producer: &Name, shares: &BTreeMap<&Name, usize>) -> Option<usize> {
        let relations = &self.site.relations;
        let group = relations.group_of(aggregator)?;
        let source = self.site.cluster.daemon_behind(group, producer)?;
        let sampled = self.views.report(source).map(|report| report.profile.sets.len());
        let is_upstream = |upstream: &&Name| relations.level_of(upstream) < relations.level_of(group);
        let Some(upstream) = relations.group_of(source).filter(is_upstream) else {
            return sampled.filter(|sets| *sets > 0);
        };
        let config = self.site.cluster.groups.get(upstream)?;
        let owned = self.owners.owned_by(source);
        // A share lists all sets of its sampler, but passes only its own on.
        let passed_on = |(name, sets): (Name, usize)| {
            config.producers.get(&name).and_then(|owned| owned.share.as_ref()).map_or(sets, |share| share.sets.len())
        };
        let planned: usize = self.of(source, owned).into_iter().map(passed_on).sum();
        Some(sampled.unwrap_or(0) + planned.max(shares.get(upstream).copied().unwrap_or(0)))
    }
}
