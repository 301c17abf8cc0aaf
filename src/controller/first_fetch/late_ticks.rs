//! Finds the aggregators whose tick has come too late for the next level. That level has fetched the previous sample
//! again, and loses the new one unless a boost fetches it before the next tick.
//!
//! A silence shows this as soon as it ends. A stall can be too short for a silence, and then only the samples show it:
//! a routine probe finds the copies downstream overdue, and a query finds newer samples upstream.

use std::sync::Arc;
use std::time::Duration;

use super::boosting::is_always_slow;
use crate::agent::LATE_REPLY_AGE;
use crate::controller::cluster::views::DaemonViews;
use crate::controller::facts::contact::Health;
use crate::controller::facts::copies::SetCopy;
use crate::controller::facts::update_schedule::{MAX_FAST_INTERVAL, TICK_MARGIN, tick_duration};
use crate::controller::state::{ClusterState, Connection};
use crate::util::{MonoTime, Name, Now};

/// Returns whether an aggregator that responds again has been silent from one of its ticks until the next level has fetched.
pub(crate) fn is_shown_by_silence(state: &ClusterState, aggregator: &Name, now: Now) -> bool {
    let is_late = || {
        let view = state.daemons.of(aggregator)?;
        let silent_since = match view.contact.health() {
            Health::Up => view.contact.silence()?.since,
            Health::Unknown => state.planner_of(aggregator)?.known_since(),
            // Its return has boosts of its own.
            Health::Down => return None,
        };
        let tick = state.schedule.last_tick(state.site.relations.group_of(aggregator)?, now.wall)?;
        let downstream = state.site.relations.groups_above(aggregator);
        let fetched_at = downstream.filter_map(|group| state.schedule.next_slow_tick(group, tick)).min()?;
        let was_silent = now.mono >= silent_since + LATE_REPLY_AGE
            && now.wall_at(silent_since) <= tick + state.settings.agents.probe_interval + TICK_MARGIN;
        Some(was_silent && fetched_at <= now.wall + TICK_MARGIN && !is_always_slow(state, aggregator, now.mono))
    };
    is_late() == Some(true)
}

/// Returns whether an aggregator has the samples that are overdue on one of its downstream connections.
pub(crate) fn is_shown_by_samples(state: &ClusterState, aggregator: &Name, now: MonoTime) -> bool {
    state.downstream_connections(aggregator).iter().any(|connection| {
        overdue_sets(state, connection, now)
            .is_some_and(|sets| sets.iter().all(|set| set.upstream.sampled_at > set.downstream.sampled_at))
    })
}

/// Returns the upstream aggregators whose samples are overdue on `aggregator`, each with the sets to query there.
pub(crate) fn queries(state: &ClusterState, aggregator: &Name, now: MonoTime) -> Vec<(Name, Vec<String>)> {
    let producers = state.site.relations.group_of(aggregator).and_then(|group| state.site.aggregators_below(group));
    let query = |producer| {
        let connection = Connection::new(aggregator, producer);
        let overdue = overdue_sets(state, &connection, now)?;
        let unasked = overdue.iter().filter(|set| set.upstream.seen_at < set.downstream.seen_at);
        Some((state.producer_of(&connection)?.daemon.clone(), unasked.map(|set| set.name.to_string()).collect()))
    };
    producers.into_iter().flatten().filter_map(query).collect()
}

/// The copies of a metric set at both ends of a connection.
struct OverdueSet<'a> {
    name: &'a Arc<str>,
    upstream: &'a SetCopy,
    downstream: &'a SetCopy,
}

/// Returns the watched sets of a connection, if its latest tick has brought a sample for none of them.
fn overdue_sets<'a>(state: &'a ClusterState, connection: &Connection, now: MonoTime) -> Option<Vec<OverdueSet<'a>>> {
    let Connection { aggregator, producer } = connection;
    let collector = state.aggregator(aggregator)?;
    let source = state.aggregator(&state.producer_of(connection)?.daemon)?;
    let view = collector.view();
    // A slow collector may still be in its tick, and a move has boosts of its own.
    if !view.responsiveness.is_prompt(now) || collector.boosts().start_for(producer).is_some() {
        return None;
    }
    let group = state.site.relations.group_of(aggregator)?;
    let mut sets = Vec::new();
    for (name, copy) in collector.copies().watched(producer) {
        let interval = state.due(group, name, copy)?.fetch_interval()?;
        let is_new_at_each_tick = state.timing(group, name, copy)?.interval == interval;
        let is_undisturbed = view.responsiveness.given_work_at < copy.since;
        if !(is_new_at_each_tick && is_undisturbed && has_missed_tick(copy, interval, view.offered_sets(), now)) {
            return None;
        }
        sets.push(OverdueSet { name, upstream: source.copies().newest(name)?, downstream: copy });
    }
    (!sets.is_empty()).then_some(sets)
}

/// Returns whether a copy has just been fetched without a new sample, by an aggregator that has `sets` metric sets. Late
/// in the interval, or at a short one, a newer sample upstream may be that of the next tick.
fn has_missed_tick(copy: &SetCopy, interval: Duration, sets: usize, now: MonoTime) -> bool {
    let due_at = copy.since + interval;
    interval > MAX_FAST_INTERVAL
        && copy.pending_polls == 0
        && copy.asked_at >= due_at + tick_duration(sets)
        && now < due_at + interval / 2
}
