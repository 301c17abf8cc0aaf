//! Finds the downstream aggregators that would lose metric sets permanently if a handover ended now.
//!
//! While two owners collect a producer, its sets travel on two paths, which meet on some level. Normally the old path
//! holds the names there. If the sets were looked up again meanwhile, for whatever reason, the new path may have won.
//! The old connection must then be closed before its sets are deleted ([`crate::ldmsd::operations::moving`]).
//!
//! ldmsd does not show whether two lookups have raced. Any moving set that is not ready on the old path is in doubt.

use std::cell::LazyCell;
use std::collections::HashSet;
use std::time::Duration;

use crate::config::model::{Coverage, SetCoverage, Updater};
use crate::controller::cluster::downstream;
use crate::controller::cluster::downstream::{Edges, Hop};
use crate::controller::facts::view::ProducerView;
use crate::controller::group::plan::PlanContext;
use crate::util::Name;

/// The longest time until a new connection or a ready set shows in the views.
pub(super) const MAX_OBSERVATION_DELAY: Duration = Duration::from_secs(1);

/// A connection over which `aggregator` collects from `upstream`.
#[derive(Clone)]
pub(super) struct Link<'a> {
    pub(super) upstream: &'a Name,
    pub(super) aggregator: &'a Name,
    pub(super) producer: &'a Name,
    pub(super) view: &'a ProducerView,
    updaters: &'a [Updater],
}

/// Returns the links on which the path from the `previous` owner meets that of one of the `others`.
pub(super) fn contested_links<'a>(
    context: PlanContext<'a>,
    previous: &'a Name,
    others: impl Iterator<Item = &'a Name>,
) -> Vec<Link<'a>> {
    let rivals: Vec<Link<'_>> = others.flat_map(|owner| links_from(context, owner)).collect();
    let mut links = links_from(context, previous);
    links.retain(|old| rivals.iter().any(|new| new.aggregator == old.aggregator && new.producer != old.producer));
    links
}

/// Returns the links of all levels downstream of an owner.
pub(super) fn links_from<'a>(context: PlanContext<'a>, owner: &'a Name) -> Vec<Link<'a>> {
    let carrying_view = |hop: &Hop<'_>| {
        let view = context.views.running(hop.aggregator, hop.producer);
        view.filter(|view| !view.is_idle && (view.is_connected || context.views.is_up(hop.upstream)))
    };
    // An aggregator that maestro cannot reach may still be passing the sets on.
    let may_carry_sets = |hop: &Hop<'_>| !context.views.is_up(hop.aggregator) || carrying_view(hop).is_some();
    let link = |hop: Hop<'a>| {
        let Hop { upstream, aggregator, producer } = hop;
        let updaters = context.site.group_of(aggregator).map_or(&[][..], |group| &group.updaters);
        Some(Link { upstream, aggregator, producer, view: carrying_view(&hop)?, updaters })
    };
    downstream::walk(context.site, owner, Edges::Configured, may_carry_sets).into_iter().filter_map(link).collect()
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

        !self.view.is_connected
            || unready.any(|set| moving.contains(&*set.instance) && is_fetched(&set.instance, &set.schema))
    }
}
