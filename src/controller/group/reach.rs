//! Finds the aggregators that can connect to a producer.
//!
//! An advertised producer appears connected but not started (STANDBY) on each aggregator to which its daemon
//! advertises, under the same name on all of them. To take it over, an aggregator only has to start it. When it is
//! stopped, the daemon reconnects and waits ([`crate::ldmsd::operations::advertising`]).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::state::GroupState;
use crate::config::model::Producer;
use crate::controller::plan::PlanContext;
use crate::controller::view::ProducerView;
use crate::placement::{Candidate, Reach};
use crate::util::sorted_lookup::SortedLookup;
use crate::util::{MonoTime, Name};

/// The time for a daemon to connect to all its aggregators. That takes up to 5 s with the default `reconnect`.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns whether an aggregator can collect a producer without waiting for the daemon to connect.
pub(super) fn can_connect(context: PlanContext<'_>, aggregator: &Name, producer: &Name) -> bool {
    let view = context.views.up(aggregator).and_then(|aggregator| aggregator.producers.get(producer));
    !context.group.producers.get(producer).is_some_and(Producer::is_advertised)
        || view.is_some_and(ProducerView::is_advertising)
}

/// Returns the reach of each advertised producer.
pub(super) fn of_advertised(
    state: &GroupState,
    context: PlanContext<'_>,
    candidates: &[Candidate],
) -> BTreeMap<Name, Reach> {
    let indices: BTreeMap<&Name, u16> = candidates.iter().map(|candidate| &candidate.name).zip(0..).collect();
    let index_of = |aggregator: &Name| indices.get(aggregator).copied();
    let mut up: Vec<_> =
        context.up().filter_map(|(name, view)| Some((index_of(name)?, SortedLookup::new(&view.producers)))).collect();
    let is_available = |index: &u16| candidates[usize::from(*index)].readiness().is_available();

    let reach = |Producer { name, daemon, .. }: &Producer| {
        let listed: Vec<(u16, &ProducerView)> =
            up.iter_mut().filter_map(|(index, producers)| Some((*index, producers.get(name)?))).collect();
        let mut connected_to: BTreeSet<u16> =
            listed.iter().filter(|(_, view)| view.is_advertising()).map(|(index, _)| *index).collect();
        let mut targets: BTreeSet<u16> = context.site.advertised_to(daemon).filter_map(index_of).collect();
        if targets.is_empty() {
            // Only the aggregators know where an unlisted sampler advertises itself, and they forget it at a restart.
            targets.extend(listed.iter().map(|(index, _)| *index).chain(state.homes.get(name).and_then(index_of)));
        }
        // A removed aggregator remains the preferred one until it has handed over everything.
        targets.extend(context.drains.removed().filter_map(index_of));

        if connected_to.iter().any(is_available) {
            if let Some((owner, index)) = state.owners.get(name).and_then(|owner| Some((owner, index_of(owner)?)))
                && !connected_to.contains(&index)
                && reconnect_deadline(context, owner, name).is_some()
            {
                connected_to.insert(index);
            }
        } else {
            // The daemon is down, so the producer waits for it like a configured one.
            connected_to.clone_from(&targets);
        }
        (name.clone(), Reach { targets, connected_to })
    };
    context.group.advertised().map(reach).collect()
}

/// Returns when the next owner stops waiting for a daemon to connect again.
pub(super) fn next_deadline(state: &GroupState, context: PlanContext<'_>) -> Option<MonoTime> {
    let advertised = context.group.advertised().map(|producer| &producer.name);
    advertised.filter_map(|name| reconnect_deadline(context, state.owners.get(name)?, name)).min()
}

/// Returns until when an owner keeps a producer to which it has no connection. A daemon that has just been configured
/// may connect to the other aggregators first.
fn reconnect_deadline(context: PlanContext<'_>, owner: &Name, producer: &Name) -> Option<MonoTime> {
    let view = context.views.up(owner)?.producers.get(producer).filter(|view| !view.is_advertising())?;
    let elsewhere = context.up().filter_map(|(_, aggregator)| aggregator.producers.get(producer)?.advertising_since);
    let changed_at = view.connection_since.max(elsewhere.min())?;
    Some(changed_at + RECONNECT_TIMEOUT).filter(|deadline| context.now.mono < *deadline)
}
