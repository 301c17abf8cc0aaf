//! Finds the downstream aggregators that would lose metric sets permanently if a handover ended now.
//!
//! While two owners collect a producer, its sets travel on two paths, which meet on some level. Normally the old path
//! holds the names there. If the sets were looked up again meanwhile, for whatever reason, the new path may have won.
//! The old connection must then be closed before its sets are deleted ([`crate::ldmsd::operations::moving`]).

use std::cell::LazyCell;
use std::collections::{BTreeMap, HashSet};
use std::time::Duration;

use crate::config::model::{Coverage, SetCoverage, Updater};
use crate::controller::cluster::downstream;
use crate::controller::cluster::downstream::{Edges, Hop};
use crate::controller::facts::view::ProducerView;
use crate::controller::group::plan::PlanContext;
use crate::util::{MonoTime, Name};

/// The longest time until a new connection or a ready set shows in the views.
pub(super) const MAX_OBSERVATION_DELAY: Duration = Duration::from_secs(1);

/// A connection over which `aggregator` collects from `upstream`.
pub(super) struct Link<'a> {
    pub(super) upstream: &'a Name,
    pub(super) aggregator: &'a Name,
    pub(super) producer: &'a Name,
    pub(super) view: &'a ProducerView,
    updaters: &'a [Updater],
    /// When the aggregator had looked the moving sets up on this path, unless their names were taken.
    looked_up_by: MonoTime,
    /// Since when this path has offered the moving sets, if that is known.
    offered_since: Option<MonoTime>,
}

/// An aggregator that collects the moving sets.
#[derive(Clone, Copy)]
pub(super) struct Owner<'a> {
    pub(super) name: &'a Name,
    pub(super) view: &'a ProducerView,
}

impl Owner<'_> {
    /// Returns when the first of the sets became ready. An aggregator that maestro could not reach may have had its sets
    /// for much longer than the view shows.
    fn offered_since(self, context: PlanContext<'_>) -> Option<MonoTime> {
        let returned_at = context.views.up(self.name).and_then(|view| view.since);
        Some(self.view.readiness_since).filter(|since| Some(*since) > returned_at)
    }
}

/// Returns the links on which the path from the `previous` owner meets that of a successor. There is no race where the
/// successor's sets had been looked up before the previous owner had any.
pub(super) fn contested_links<'a>(
    context: PlanContext<'a>,
    previous: Owner<'a>,
    successors: impl Iterator<Item = Owner<'a>>,
) -> Vec<Link<'a>> {
    let offered_since = previous.offered_since(context);
    let rivals = successors.flat_map(|owner| links_from(context, owner));
    let rivals: Vec<Link<'_>> = rivals.filter(|link| Some(link.looked_up_by) > offered_since).collect();
    let mut links = links_from(context, previous);
    links.retain(|old| rivals.iter().any(|new| new.aggregator == old.aggregator && new.producer != old.producer));
    links
}

/// Returns the links of all levels downstream of an owner.
fn links_from<'a>(context: PlanContext<'a>, owner: Owner<'a>) -> Vec<Link<'a>> {
    let carrying_view = |hop: &Hop<'_>| {
        let view = context.views.running(hop.aggregator, hop.producer);
        view.filter(|view| !view.is_idle && (view.is_connected || context.views.is_up(hop.upstream)))
    };
    // An aggregator that maestro cannot reach may still be passing the sets on.
    let may_carry_sets = |hop: &Hop<'_>| !context.views.is_up(hop.aggregator) || carrying_view(hop).is_some();
    let mut has_sets_by = BTreeMap::from([(owner.name, owner.view.ready_since)]);
    let (mut links, offered_since) = (Vec::new(), owner.offered_since(context));
    for hop in downstream::walk(context.site, owner.name, Edges::Configured, may_carry_sets) {
        let Hop { upstream, aggregator, producer } = hop;
        let mut looked_up_by = has_sets_by[upstream];
        if let Some(view) = carrying_view(&hop) {
            let updaters = context.site.group_of(aggregator).map_or(&[][..], |group| &group.updaters);
            let connected_at = view.connection_since.filter(|_| view.is_connected).unwrap_or(context.now.mono);
            let group = context.site.relations.group_of(aggregator);
            let lookups = group.map_or(Duration::ZERO, |group| context.schedule.intervals(group).all_arrived_after());
            looked_up_by = looked_up_by.max(connected_at) + lookups + MAX_OBSERVATION_DELAY;
            links.push(Link { upstream, aggregator, producer, view, updaters, looked_up_by, offered_since });
        }
        has_sets_by.entry(aggregator).or_insert(looked_up_by);
    }
    links
}

impl Link<'_> {
    /// Returns whether the lookup of one of the `moving` sets over this link may have lost, or still can.
    pub(super) fn may_have_lost(&self, context: PlanContext<'_>, moving: &HashSet<&str>) -> bool {
        let found = context.views.observed(self.aggregator).and_then(|observed| observed.producers.get(self.producer));
        let coverages = LazyCell::new(|| self.updaters.iter().map(Coverage::of).collect::<Vec<_>>());
        // The operator's own updaters look sets up too.
        let running = LazyCell::new(|| {
            let updaters =
                context.views.observed(self.aggregator).into_iter().flat_map(|observed| observed.updaters.values());
            let fetching = updaters.filter(|updater| updater.running && updater.producers.contains(self.producer));
            fetching.map(SetCoverage::of_observed).collect::<Vec<_>>()
        });
        let is_fetched = |instance: &str, schema: &str| {
            let covers = |coverage: &Coverage| coverage.has(self.producer) && coverage.may_fetch(instance, schema);
            coverages.iter().any(|coverage| coverage.as_ref().is_none_or(covers))
                || running.iter().any(|sets| sets.as_ref().is_none_or(|sets| sets.has(instance, schema)))
        };
        let mut unready = found.into_iter().flat_map(|found| &found.sets).filter(|set| !set.state.is_ready());
        let taken = LazyCell::new(|| self.names_taken_earlier(context));
        !self.view.is_connected
            || unready.any(|set| {
                moving.contains(&*set.instance)
                    && is_fetched(&set.instance, &set.schema)
                    && !taken.contains(&*set.instance)
            })
    }

    /// Returns the sets that other producers have held since before this path offered any. A lookup of those fails at
    /// once, which does no harm.
    fn names_taken_earlier<'c>(&self, context: PlanContext<'c>) -> HashSet<&'c str> {
        let is_older = |producer: &Name| {
            let view = context.views.running(self.aggregator, producer);
            view.is_some_and(|view| Some(view.ready_since + MAX_OBSERVATION_DELAY) < self.offered_since)
        };
        let producers = context.views.observed(self.aggregator).into_iter().flat_map(|observed| &observed.producers);
        let sets = producers.filter(|(name, _)| is_older(name)).flat_map(|(_, found)| &found.sets);
        sets.filter(|set| set.state.is_ready()).map(|set| &*set.instance).collect()
    }
}
