//! Judges whether samples can pass between a member of the group and its neighbors.
//!
//! A response to maestro proves nothing about that, because sites have separate networks for management and for data.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::config::model::ProducerKind;
use crate::controller::cluster::downstream::collectors;
use crate::controller::facts::view::{CollectionState, ProducerView};
use crate::controller::group::plan::PlanContext;
use crate::ldmsd::observation::ProducerState;
use crate::ldmsd::status::SetState;
use crate::util::{MonoTime, Name};

/// The longest pause between two attempts of TCP to connect.
pub(super) const MAX_RETRY_PAUSE: Duration = Duration::from_secs(64);
/// After an outage, a daemon has advertised itself again within this time: one pause of TCP, and a restart of its
/// advertiser.
pub(crate) const ADVERTISEMENT_TIME: Duration = MAX_RETRY_PAUSE.saturating_add(Duration::from_secs(26));
/// A collector that has been connecting for this long is not merely starting.
const ISOLATION_TIME: Duration = Duration::from_secs(10);

/// The state of one connection, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Passage {
    Blocked,
    Undecided,
    /// Whatever is missing has another cause, such as a hung plugin.
    Open,
}

/// The connection over which a downstream aggregator collects from a member.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Outlet<'a> {
    pub(super) collector: &'a Name,
    /// `None` while an earlier attempt to connect keeps the collector from starting the producer.
    pub(crate) view: Option<&'a ProducerView>,
    pub(super) passage: Passage,
}

/// The state of the path of one producer through its owner.
pub(super) struct Path<'a> {
    pub(super) passage: Passage,
    /// The neighbor and the connection at which `passage` was found.
    pub(super) peer: &'a Name,
    pub(crate) view: Option<&'a ProducerView>,
    /// A fetch over that connection hangs, or is overdue on a stalled aggregator.
    pub(super) is_stuck: bool,
}

pub(super) type Outlets<'a> = BTreeMap<&'a Name, Outlet<'a>>;

impl<'a> Path<'a> {
    /// Returns `None` if the owner is down, silent or paused, for which other rules apply.
    pub(super) fn of(
        context: PlanContext<'a>,
        outlets: &Outlets<'a>,
        producer: &Name,
        owner: &Name,
    ) -> Option<Path<'a>> {
        let source = context.daemon_of(producer).filter(|_| is_responsive(context, owner))?;
        let view = context.views.running(owner, producer);
        // A producer can take minutes to stop for a reconnection.
        let unstarted = if view.is_none() { Passage::Blocked } else { Passage::Open };
        let passage = judge(context, owner, producer, source).unwrap_or(unstarted);
        let has_samples = passage == Passage::Open && view.is_some_and(|view| view.ready > 0 && !view.flow.is_late);
        let outlet = outlets.get(owner).filter(|outlet| has_samples && outlet.passage != Passage::Open);
        let (passage, peer, view, collector) = match outlet {
            Some(outlet) => (outlet.passage, outlet.collector, outlet.view, outlet.collector),
            None => (passage, source, view, owner),
        };
        let is_stuck =
            view.is_some_and(|view| view.is_dead() || (view.flow.stands_still && is_stalled(context, collector)));
        Some(Path { passage, peer, view, is_stuck })
    }

    pub(super) fn delivers(&self) -> bool {
        self.passage == Passage::Open && self.view.is_some_and(|view| view.ready > 0)
    }
}

/// Judges the connection from an aggregator to the daemon `source`; `None` unless it is meant to carry samples.
pub(crate) fn judge(context: PlanContext<'_>, aggregator: &Name, producer: &Name, source: &Name) -> Option<Passage> {
    let view = context.views.running(aggregator, producer)?;
    // A set that lacks memory or an updater, or whose name is taken, stays before its lookup instead.
    let is_looking_up = || {
        let found = context.views.observed(aggregator).and_then(|observed| observed.producers.get(producer));
        found.is_some_and(|found| found.sets.iter().any(|set| set.state == SetState::LookingUp))
    };
    Some(match view.state() {
        CollectionState::Stopped | CollectionState::StandsBy => return None,
        _ if !is_responsive(context, aggregator) => Passage::Undecided,
        _ if is_stalled(context, aggregator) && (view.ready == 0 || view.flow.stands_still) => Passage::Blocked,
        CollectionState::Connecting => Passage::Blocked,
        CollectionState::NoSets if has_sets(context, source) => Passage::Blocked,
        CollectionState::NotReady if is_looking_up() => Passage::Blocked,
        CollectionState::Stuck { .. } if view.is_dead() => Passage::Blocked,
        CollectionState::NotReady | CollectionState::Stuck { .. } => Passage::Undecided,
        CollectionState::NoSets | CollectionState::Fresh | CollectionState::Late => Passage::Open,
    })
}

/// Returns the connection to the downstream group that is worst off; `None` if no group collects from the member.
pub(crate) fn outlet<'a>(context: PlanContext<'a>, member: &Name) -> Option<Outlet<'a>> {
    let best_of_group = |(group, producer): &'a (Name, Name)| {
        let outlet = |collector: &'a Name| {
            if is_stopping(context, collector, producer) && context.views.is_starting(collector, producer) {
                let passage = if is_responsive(context, collector) { Passage::Blocked } else { Passage::Undecided };
                return Some(Outlet { collector, view: None, passage });
            }
            let passage = judge(context, collector, producer, member)?;
            Some(Outlet { collector, view: context.views.running(collector, producer), passage })
        };
        let collectors = &context.site.cluster.groups.get(group)?.aggregators;
        collectors.iter().filter_map(outlet).max_by_key(|outlet| outlet.passage)
    };
    context.site.relations.collected_by(member).iter().filter_map(best_of_group).min_by_key(|outlet| outlet.passage)
}

/// A producer cannot stop, or start again, while an attempt to connect hangs. That can take two minutes.
pub(crate) fn is_stopping(context: PlanContext<'_>, aggregator: &Name, producer: &Name) -> bool {
    let found = context.views.observed(aggregator).and_then(|observed| observed.producers.get(producer));
    found.is_some_and(|found| found.state == ProducerState::Stopping)
}

pub(crate) fn blocked_collector<'a>(context: PlanContext<'a>, aggregator: &Name) -> Option<&'a Name> {
    outlet(context, aggregator).filter(|outlet| outlet.passage == Passage::Blocked).map(|outlet| outlet.collector)
}

/// Returns whether no sample of a member can reach a store, because all its collectors keep failing to connect.
pub(crate) fn is_isolated(context: PlanContext<'_>, member: &Name) -> bool {
    context.group.stores.is_empty() && has_lost_collectors(context, member)
}

/// Returns whether all collectors of a member of any group keep failing to connect.
pub(crate) fn has_lost_collectors(context: PlanContext<'_>, member: &Name) -> bool {
    let views = collectors(context.site, member).filter_map(|(name, producer)| context.views.running(name, producer));
    let mut views = views.filter(|view| !view.is_idle).peekable();
    views.peek().is_some() && views.all(fails_to_connect)
}

/// Returns whether a collector is making its connection to a member, and has not yet had the time for that.
pub(crate) fn is_being_reconnected(context: PlanContext<'_>, member: &Name) -> bool {
    collectors(context.site, member).any(|(name, producer)| {
        let view = context.views.up(name).and_then(|collector| collector.producers.get(producer));
        view.filter(|view| view.is_started || context.views.is_starting(name, producer))
            .is_some_and(|view| !view.is_connected && !fails_to_connect(view))
    })
}

/// Returns whether an aggregator reaches none of its producers, and is not merely starting.
pub(crate) fn has_lost_all(context: PlanContext<'_>, aggregator: &Name) -> bool {
    let mut producers = context.views.up(aggregator).into_iter().flat_map(|view| view.producers.values());
    !reaches_any(context, aggregator) && producers.any(fails_to_connect)
}

fn fails_to_connect(view: &ProducerView) -> bool {
    !view.is_connected && view.seen_at >= Some(view.readiness_since.max(connected_at(view)) + ISOLATION_TIME)
}

/// Returns whether an aggregator with a working path could get samples from a producer, as far as is known.
pub(super) fn may_have_samples(context: PlanContext<'_>, producer: &Name) -> bool {
    let Some(producer) = context.group.producers.get(producer) else { return false };
    let daemon = &producer.daemon;
    if producer.kind == ProducerKind::Passive || context.disconnections.contains_key(daemon) {
        false
    } else if context.site.cluster.is_managed(daemon) {
        is_responsive(context, daemon) && (samples(context, daemon) || delivers_alone(context, daemon))
    } else {
        // A sampler is usually drained because it is off.
        !context.drains.is_drained(daemon) && !context.drains.is_paused(daemon)
    }
}

/// Returns the producers from which an aggregator is getting samples.
pub(crate) fn delivering<'a>(
    context: PlanContext<'a>,
    aggregator: &Name,
) -> impl Iterator<Item = (&'a Name, &'a ProducerView)> + use<'a> {
    // A set that has never been fetched is never late.
    let view = context.views.up(aggregator).filter(|view| !view.is_stalled);
    view.into_iter().flat_map(|view| &view.producers).filter(|(_, view)| view.state() == CollectionState::Fresh)
}

/// Returns whether an aggregator has a live connection to any of its producers.
pub(super) fn reaches_any(context: PlanContext<'_>, aggregator: &Name) -> bool {
    let mut producers = context.views.up(aggregator).into_iter().flat_map(|view| view.producers.values());
    producers.any(|view| view.is_connected && !view.is_dead())
}

pub(super) fn connected_at(view: &ProducerView) -> MonoTime {
    view.connection_since.unwrap_or_default()
}

pub(super) fn is_responsive(context: PlanContext<'_>, daemon: &Name) -> bool {
    context.views.is_up(daemon) && !context.views.contact(daemon).has_timed_out() && !context.drains.is_paused(daemon)
}

pub(super) fn is_stalled(context: PlanContext<'_>, aggregator: &Name) -> bool {
    context.views.up(aggregator).is_some_and(|view| view.is_stalled)
}

fn has_sets(context: PlanContext<'_>, daemon: &Name) -> bool {
    samples(context, daemon) || delivering(context, daemon).next().is_some()
}

fn samples(context: PlanContext<'_>, daemon: &Name) -> bool {
    context.views.report(daemon).is_some_and(|report| !report.profile.sets.is_empty())
}

/// Returns whether an aggregator gets samples that no other member of its group gets. In a trial, it may have none.
pub(crate) fn delivers_alone(context: PlanContext<'_>, aggregator: &Name) -> bool {
    let members = context.site.group_of(aggregator).map_or(&[][..], |group| &group.aggregators);
    delivering(context, aggregator).any(|(producer, _)| {
        let others = members.iter().filter(|member| *member != aggregator);
        let mut views = others.filter_map(|member| context.views.running(member, producer));
        !views.any(|view| view.state() == CollectionState::Fresh)
    })
}
