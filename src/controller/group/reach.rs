//! Finds the aggregators that can connect to a producer.
//!
//! An advertised producer appears connected but not started (STANDBY) on each aggregator to which its daemon
//! advertises, under the same name on all of them. To take it over, an aggregator only has to start it. When it is
//! stopped, the daemon reconnects and waits ([`crate::ldmsd::operations::advertising`]).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use super::presence::Presences;
use super::state::GroupState;
use crate::config::model::Producer;
use crate::controller::facts::view::ProducerView;
use crate::controller::group::plan::PlanContext;
use crate::placement::{Candidate, Reach, Readiness};
use crate::util::sorted_lookup::SortedLookup;
use crate::util::{MonoTime, Name};

/// The time for a daemon to connect to all its aggregators. That takes up to 5 s with the default `reconnect`.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns the reach of each advertised producer.
pub(super) fn of_advertised(
    state: &GroupState,
    presences: &Presences,
    context: PlanContext<'_>,
    candidates: &[Candidate],
) -> BTreeMap<Name, Reach> {
    let indices: BTreeMap<&Name, u16> = candidates.iter().map(|candidate| &candidate.name).zip(0..).collect();
    let index_of = |aggregator: &Name| indices.get(aggregator).copied();
    let readiness = |index: u16| candidates.get(usize::from(index)).map(Candidate::readiness);
    let is_available = |index: &u16| readiness(*index).is_some_and(Readiness::is_available);
    let is_drained = |index: &u16| readiness(*index).is_some_and(|readiness| readiness.is_drained);
    let removed: Vec<u16> = context.drains.removed().filter_map(index_of).collect();
    let all: Arc<BTreeSet<u16>> = Arc::new(indices.values().copied().collect());
    let mut presences = SortedLookup::new(presences.by_producer());

    let reach = |Producer { name, daemon, .. }: &Producer| {
        let presence = presences.get(name);
        let mut connected_to = presence.map_or_default(|presence| Arc::clone(&presence.connected_to));
        let mut targets = context.site.advertised_within(context.name, daemon).cloned().unwrap_or_else(|| {
            // Only the aggregators know where an unlisted sampler advertises itself, and they forget it at a restart.
            let listed_by = presence.into_iter().flat_map(|presence| &presence.listed_by).copied();
            Arc::new(listed_by.chain(state.homes.get(name).and_then(index_of)).collect())
        });
        if !removed.is_empty() {
            // A removed aggregator remains the preferred one until it has handed over everything.
            Arc::make_mut(&mut targets).extend(&removed);
        }

        let owner = state.owners().get(name).and_then(|owner| Some((owner, index_of(owner)?)));
        // TCP keeps a connection with a pending fetch for 15 minutes, while the idle ones close within seconds. It may
        // belong to the previous owner, which would otherwise get the producer back at once.
        let is_dead = |index: &u16| {
            let view = candidates.get(usize::from(*index)).and_then(|each| context.views.running(&each.name, name));
            view.is_some_and(ProducerView::is_dead)
        };
        if connected_to.len() == 1 && connected_to.iter().all(is_dead) {
            connected_to = Arc::default();
        }
        if connected_to.iter().any(is_available) {
            if let Some((owner, index)) = owner
                && !connected_to.contains(&index)
                && reconnect_deadline(context, owner, name).is_some()
            {
                Arc::make_mut(&mut connected_to).insert(index);
            }
        } else if connected_to.is_empty()
            && owner.is_some_and(|(_, index)| is_drained(&index) || !targets.contains(&index))
            && targets.iter().all(|index| is_drained(index) || !is_available(index))
        {
            // No sample can be lost, and a drain must not wait for a daemon that may never return.
            connected_to = Arc::clone(&all);
        } else {
            // The daemon is down, so the producer waits for it like a configured one.
            connected_to = Arc::clone(&targets);
        }
        (name.clone(), Reach { targets, connected_to })
    };
    context.group.advertised().map(reach).collect()
}

/// Returns when the next owner stops waiting for a daemon to connect again.
pub(super) fn next_deadline(state: &GroupState, context: PlanContext<'_>) -> Option<MonoTime> {
    let advertised = context.group.advertised().map(|producer| &producer.name);
    advertised.filter_map(|name| reconnect_deadline(context, state.owners().get(name)?, name)).min()
}

/// Returns until when an owner keeps a producer to which it has no connection. A daemon that has just been configured
/// may connect to the other aggregators first.
fn reconnect_deadline(context: PlanContext<'_>, owner: &Name, producer: &Name) -> Option<MonoTime> {
    let view = context.views.up(owner)?.producers.get(producer).filter(|view| !view.is_advertising())?;
    let elsewhere = context.up().filter_map(|(_, aggregator)| aggregator.producers.get(producer)?.advertising_since);
    let changed_at = view.connection_since.max(elsewhere.min())?;
    Some(changed_at + RECONNECT_TIMEOUT).filter(|deadline| context.now.mono < *deadline)
}
