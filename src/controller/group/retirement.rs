//! Finds the running producers that are not the group's, and that maestro stops nevertheless.
//!
//! A group keeps one connection to each daemon. If a daemon changes between `peers` and `advertise`, its previous
//! producer holds the metric sets that the new one needs, or doubles them. An advertised producer whose daemon has left
//! cannot be deleted, so it is stopped too.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use super::advertised::{Roster, absent_daemons};
use super::state::GroupState;
use crate::controller::facts::view::ProducerView;
use crate::controller::group::plan::{PlanContext, PlanOutcome};
use crate::desired::{AdvertiserHosts, Assignment};
use crate::ldmsd::observation::ObservedProducer;
use crate::util::{MonoTime, Name};

/// For this long after the first plan, an absent daemon that maestro does not manage may have been renamed. After that, it
/// counts as off.
const UNMANAGED_RENAME_TIMEOUT: Duration = Duration::from_mins(1);

/// Returns the producers that each aggregator must stop.
pub(super) fn retired_producers<'a>(
    state: &GroupState,
    roster: &Roster,
    previous: &BTreeMap<Name, Arc<Assignment>>,
    context: PlanContext<'a>,
    placed_at: MonoTime,
    outcome: &mut PlanOutcome,
) -> Vec<(&'a Name, BTreeSet<Name>)> {
    // A daemon that was renamed while no maestro ran is absent until its producer is identified again.
    let may_be_renamed = LazyCell::new(|| {
        let deadline = Some(placed_at + UNMANAGED_RENAME_TIMEOUT).filter(|deadline| context.now.mono < *deadline);
        outcome.requeue_by(deadline);
        absent_daemons(context)
            .any(|daemon| context.views.of(daemon).map_or(deadline.is_some(), |view| view.contact.is_up()))
    });
    let advertisers = LazyCell::new(|| AdvertiserHosts::of(context.site, context.name));
    let mut retired = Vec::new();
    for (aggregator, view) in context.up() {
        let Some(observed) = context.views.observed(aggregator) else { continue };
        // On a shared aggregator, an unknown producer may be another cluster's.
        let is_shared = LazyCell::new(|| context.site.is_shared(aggregator, observed));
        let is_retired = |name: &Name, producer: &ProducerView| {
            let Some(found) = observed.producers.get(name) else { return false };
            // The stop waits for a gap between ticks. The sets that identify the producer can vanish meanwhile.
            if previous.get(aggregator).is_some_and(|assignment| assignment.retired.contains(name)) && !*is_shared {
                return true;
            }
            if !producer.is_advertised {
                let daemon = advertisers.daemon_behind(found, |daemon| offers_sets_of(found, daemon, context));
                return daemon.is_some_and(|daemon| has_advertised(daemon, state, context)) && !*is_shared;
            }
            // A renamed host leaves its old producer started and disconnected. A new advertisement restores it.
            let is_abandoned = !producer.is_connected && !context.group.listeners.is_empty();
            (roster.daemons.contains_key(name) && !*may_be_renamed)
                || ((is_abandoned || context.site.is_former_advertiser(aggregator, found)) && !*is_shared)
        };
        let running = view.producers.iter().filter(|(_, producer)| producer.is_started);
        let others = running.filter(|(name, _)| !context.group.producers.contains_key(*name));
        let names = others.filter(|(name, producer)| is_retired(name, producer)).map(|(name, _)| name.clone());
        retired.push((aggregator, names.collect()));
    }
    retired
}

fn offers_sets_of(found: &ObservedProducer, daemon: &Name, context: PlanContext<'_>) -> bool {
    let mut published = context.views.report(daemon).into_iter().flat_map(|report| report.sets());
    published.any(|(name, _)| found.sets.iter().any(|set| set.instance == name))
}

/// Returns whether a daemon has a connection to the aggregator that is to collect it. The other producer cannot wait for
/// more: on the same aggregator, the advertised one gets no metric set before the other has stopped.
fn has_advertised(daemon: &Name, state: &GroupState, context: PlanContext<'_>) -> bool {
    let producers = context.site.relations.collected_by(daemon).iter().filter(|(group, _)| group == context.name);
    let view_on_owner = |producer: &Name| context.views.up(state.owners().get(producer)?)?.producers.get(producer);
    producers.filter_map(|(_, producer)| view_on_owner(producer)).any(ProducerView::is_advertising)
}
