//! Decides which producers are polled, and how often, while maestro waits for their progress.
//!
//! No cheap query shows the progress of a producer that is being handed over or restarted: `prdcr_stats` counts
//! connections and sets, but not the ready sets. So maestro polls the status of just these producers, when it can have
//! changed. An aggregator with 100,000 sets would do little else than respond (0.2 s and 10 MB per response), so it is
//! polled in rounds, a few thousand sets at a time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use super::{Activity, ReconcileOutcome, Reconciler};
use crate::agent::{ApplyRequest, Scope};
use crate::controller::facts::update_schedule::{MAX_WAIT_AFTER_TICK, since_last_tick, until_next_tick};
use crate::controller::facts::view::{CollectionState, ProducerView};
use crate::controller::facts::workload::move_work;
use crate::desired::{Assignment, IndexedCluster, advertiser_in_use};
use crate::ldmsd::Observation;
use crate::ldmsd::observation::ProducerState;
use crate::ldmsd::timing::FETCH_TIME;
use crate::util::time::times;
use crate::util::{MonoTime, Name, Now};

/// How often a producer is polled while it is stopping or reconnecting.
const RESTART_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A stop that takes longer waits for an attempt to connect, which can hang for two minutes.
const PROMPT_STOP_TIME: Duration = Duration::from_secs(2);
/// How often producers without a connection or a ready set are polled. No cheap query shows that they have recovered if
/// others have failed meanwhile.
pub(super) const UNREADY_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The number of unready producers that are polled at a time, unless the group is waiting for their sets.
const MAX_UNREADY_PER_POLL: usize = 50;
/// A metric set becomes ready at an updater tick, and is polled this much later.
const DELAY_AFTER_TICK: Duration = FETCH_TIME.saturating_add(Duration::from_millis(10));
/// The limits of the poll interval for a producer that is being handed over.
const MIN_HANDOVER_POLL_INTERVAL: Duration = Duration::from_millis(250);
const MAX_HANDOVER_POLL_INTERVAL: Duration = Duration::from_secs(10);

/// Above this number of producers, one query for all costs less than a query for each.
const MAX_PRODUCERS_BY_NAME: usize = 250;
/// Up to this number of producers are queried by name, even if they are the majority of a small daemon's producers.
const ALWAYS_BY_NAME_PRODUCERS: usize = 20;
/// The number of status entries (producers and sets) in one batch of queries by name.
const MAX_ENTRIES_PER_BATCH: usize = 5_000;
/// The most status entries (producers and sets) that are queried in full instead of in batches. That fits 30,000
/// producers with one set each.
const MAX_ENTRIES_IN_FULL: usize = 60_000;
/// The pause after a response, per producer or set in it. A daemon needs a few microseconds to report an entry, and has
/// other work.
pub(super) const COOLDOWN_PER_ENTRY: Duration = Duration::from_micros(20);

impl Reconciler {
    /// Queries a daemon that needs no change for what maestro is waiting for: its sets, its command counter, or the
    /// progress of producers.
    pub(super) fn poll(
        &mut self,
        site: &IndexedCluster,
        assignment: &Assignment,
        outcome: &mut ReconcileOutcome,
        now: Now,
    ) {
        self.poller.record_stops(&self.observed, now.mono);
        let mut awaited: BTreeSet<Name> =
            self.reconnections.producers().chain(self.slow_reconnects.producers()).cloned().collect();
        let is_restarting = !awaited.is_empty()
            || self.poller.stopping_since.values().any(|since| now.mono < *since + PROMPT_STOP_TIME)
            || self.advertisers.awaiting_poll(now.mono).next().is_some();
        awaited.extend(self.poller.stopping_since.keys().cloned());
        awaited.extend(assignment.awaited.iter().cloned());
        let is_at_rest = awaited.is_empty();
        outcome.checkpoint = Some(if is_at_rest { Activity::AtRest } else { Activity::Busy });
        awaited.extend(self.unready_producers().cloned());
        let disconnected = self.advertisers.disconnected(site, self.name()).map(|(advertiser, _)| advertiser);
        let advertisers = disconnected.chain(self.advertisers.awaiting_poll(now.mono));
        awaited.extend(advertisers.map(|advertiser| advertiser_in_use(advertiser, &self.observed).clone()));

        let returning: Vec<Name> =
            self.returns.connecting(now.mono).take(ALWAYS_BY_NAME_PRODUCERS + 1).cloned().collect();
        let is_restarting = is_restarting || (1..=ALWAYS_BY_NAME_PRODUCERS).contains(&returning.len());
        awaited.extend(returning);
        let step = if let Some(scope) = self.refresh.take_due(now.mono) {
            PollStep::Query(scope)
        } else {
            let interval = if is_restarting {
                RESTART_POLL_INTERVAL
            } else if is_at_rest && !self.awaits_sets {
                UNREADY_POLL_INTERVAL
            } else if self.awaits_connection_or_report(assignment) || !self.poller.stopping_since.is_empty() {
                self.handover_poll_interval(site, assignment, now).min(UNREADY_POLL_INTERVAL)
            } else {
                self.handover_poll_interval(site, assignment, now)
            };
            self.poller.poll(&awaited, &self.observed, interval, now.mono)
        };
        match step {
            PollStep::Idle => {}
            PollStep::WaitUntil(deadline) => outcome.requeue_by(deadline),
            PollStep::Query(scope) => {
                outcome.order = Some(ApplyRequest {
                    session: self.session,
                    changes: Arc::default(),
                    scope,
                    within: None,
                    has_slow_plugin: false,
                });
            }
        }
        outcome.requeue_by(self.refresh.next_deadline());
        outcome.requeue_by(self.advertisers.next_poll_at(now.mono));
    }

    /// Returns whether the plan waits for a producer to connect, or for a first report about it. Unlike a lookup, that
    /// does not depend on a tick.
    fn awaits_connection_or_report(&self, assignment: &Assignment) -> bool {
        let mut awaited = assignment.awaited.iter().filter_map(|producer| self.view.producers.get(producer));
        awaited.any(|view| {
            view.seen_at < Some(self.assigned_at)
                || matches!(view.state(), CollectionState::Connecting | CollectionState::NoSets)
        })
    }

    /// Returns the producers to poll because they have no ready set. Of too many, selects those polled longest ago.
    fn unready_producers(&self) -> impl Iterator<Item = &Name> {
        let is_unready = |view: &ProducerView| {
            matches!(view.state(), CollectionState::Connecting | CollectionState::NoSets | CollectionState::NotReady)
        };
        let mut unready: Vec<_> = self.view.producers.iter().filter(|(_, view)| is_unready(view)).collect();
        if !self.awaits_sets && unready.len() > MAX_UNREADY_PER_POLL {
            unready.select_nth_unstable_by_key(MAX_UNREADY_PER_POLL, |(_, view)| view.seen_at);
            unready.truncate(MAX_UNREADY_PER_POLL);
        }
        unready.into_iter().map(|(name, _)| name)
    }

    /// Returns the time until another set may be ready. Updaters look sets up at their ticks.
    fn handover_poll_interval(&self, site: &IndexedCluster, assignment: &Assignment, now: Now) -> Duration {
        let updaters = site.group_of(self.name()).map_or_default(|group| group.updaters.as_slice());
        // Many lookups take seconds, and the previous owner must stop before the next tick.
        let moving = assignment.awaiting_tick.iter().filter_map(|producer| self.view.producers.get(producer));
        let lookup_time = MAX_WAIT_AFTER_TICK + move_work(moving.map(|view| view.offered).sum());
        let is_looking_up = !assignment.awaiting_tick.is_empty()
            && since_last_tick(updaters, now.wall).is_some_and(|elapsed| elapsed < lookup_time);
        if is_looking_up {
            return MIN_HANDOVER_POLL_INTERVAL;
        }
        if let Some(interval) = self.boosts.running_intervals(now.mono).min() {
            return (interval / 2).clamp(MIN_HANDOVER_POLL_INTERVAL, UNREADY_POLL_INTERVAL);
        }
        (until_next_tick(updaters, now.wall) + DELAY_AFTER_TICK)
            .clamp(MIN_HANDOVER_POLL_INTERVAL, MAX_HANDOVER_POLL_INTERVAL)
    }

    /// Adds the query for the samples of boosted sets to `outcome`, if it is due.
    pub(super) fn poll_boosts(&mut self, outcome: &mut ReconcileOutcome, now: Now) {
        let abandoned = self.abandoned.take_query();
        for scope in [self.boosts.take_query(&self.observed, now.mono), abandoned].into_iter().flatten() {
            self.add_query(scope, outcome);
        }
        outcome.requeue_by(self.boosts.next_query_at());
    }

    /// Adds the query that shows whether the boosts have finished fetching from `producers`. It follows the stop of the
    /// boosts in the same order, because a further round trip can cost a sample.
    pub(super) fn poll_last_fetches(
        &mut self,
        producers: BTreeSet<Name>,
        outcome: &mut ReconcileOutcome,
        now: MonoTime,
    ) {
        let has_changes = outcome.order.as_ref().is_some_and(|order| !order.changes.is_empty());
        if producers.is_empty() || (!has_changes && self.runs_boost()) {
            return;
        }
        if has_changes || now >= self.poller.next_fetch_poll_at {
            let found = producers.iter().filter_map(|name| self.observed.producers.get(name));
            let cooldown = times(COOLDOWN_PER_ENTRY, found.map(|producer| 1 + producer.sets.len()).sum());
            self.poller.next_fetch_poll_at = now + cooldown.max(RESTART_POLL_INTERVAL);
            self.add_query(scope_of_producers(producers, &self.observed), outcome);
        }
        outcome.requeue_by(self.poller.next_fetch_poll_at);
    }

    pub(super) fn add_query(&self, scope: Scope, outcome: &mut ReconcileOutcome) {
        let query = || ApplyRequest {
            session: self.session,
            changes: Arc::default(),
            scope: Scope::default(),
            within: None,
            has_slow_plugin: false,
        };
        outcome.order.get_or_insert_with(query).scope.include(scope);
    }
}

/// What to do next about the awaited producers.
#[derive(Debug)]
enum PollStep {
    /// No producer is awaited.
    Idle,
    WaitUntil(MonoTime),
    Query(Scope),
}

/// One query for producers.
struct Batch {
    scope: Scope,
    /// The expected number of producers and sets in the response.
    entries: usize,
}

/// Paces the polls of one daemon's producers, and divides them into batches.
#[derive(Debug, Default)]
pub(super) struct ProducerPoller {
    /// `None` while no producer is awaited.
    next_poll_at: Option<MonoTime>,
    /// The end of the pause after the last response; `None` before the first poll.
    cooldown_until: Option<MonoTime>,
    /// The last producer that was polled, while a round (one pass over all awaited producers) is incomplete.
    cursor: Option<Name>,
    round_started_at: MonoTime,
    /// When the last complete round started. Before the first round, this is the origin of the clock.
    all_polled_since: MonoTime,
    /// The producers that are stopping, and since when.
    stopping_since: BTreeMap<Name, MonoTime>,
    /// When the producers whose stop waits for the last fetch of a boost may be polled again.
    next_fetch_poll_at: MonoTime,
}

impl ProducerPoller {
    fn record_stops(&mut self, observed: &Observation, now: MonoTime) {
        let stopping = observed.producers.iter().filter(|(_, producer)| producer.state == ProducerState::Stopping);
        let since = |name: &Name| self.stopping_since.get(name).copied().unwrap_or(now);
        self.stopping_since = stopping.map(|(name, _)| (name.clone(), since(name))).collect();
    }

    /// Returns the time since which every awaited producer has been polled.
    pub(super) fn all_polled_since(&self) -> MonoTime {
        self.all_polled_since
    }

    /// Returns the next step. `interval` is the time within which no response is expected to change.
    fn poll(
        &mut self,
        awaited: &BTreeSet<Name>,
        observed: &Observation,
        interval: Duration,
        now: MonoTime,
    ) -> PollStep {
        if awaited.is_empty() {
            self.next_poll_at = None;
            return PollStep::Idle;
        }
        // The producers that are awaited now may be more urgent than the previous ones.
        let earliest = self.earliest_poll(interval, now);
        let deadline = self.next_poll_at.map_or(earliest, |scheduled| scheduled.min(earliest));
        if now < deadline {
            self.next_poll_at = Some(deadline);
            return PollStep::WaitUntil(deadline);
        }
        let batch = self.next_batch(awaited, observed, now);
        self.cooldown_until = Some(now + times(COOLDOWN_PER_ENTRY, batch.entries));
        self.next_poll_at = Some(self.earliest_poll(interval, now));
        PollStep::Query(batch.scope)
    }

    fn earliest_poll(&self, interval: Duration, now: MonoTime) -> MonoTime {
        (now + interval).max(self.cooldown_until.unwrap_or(now))
    }

    /// Returns a query for as many awaited producers as are allowed at a time, continuing after the previous batch.
    fn next_batch(&mut self, awaited: &BTreeSet<Name>, observed: &Observation, now: MonoTime) -> Batch {
        if is_full_query_cheaper(awaited.len(), observed) {
            let entries = count_status_entries(observed);
            if entries <= MAX_ENTRIES_IN_FULL {
                self.cursor = None;
                self.round_started_at = now;
                self.all_polled_since = now;
                return Batch { scope: Scope { all_producers: true, ..Scope::default() }, entries };
            }
        }
        let is_after_cursor = |producer: &&Name| self.cursor.as_ref().is_some_and(|cursor| *producer > cursor);
        let mut remaining: Vec<&Name> = awaited.iter().filter(is_after_cursor).collect();
        if remaining.is_empty() {
            self.round_started_at = now;
            remaining = awaited.iter().collect();
        }
        let batch = fill_batch(&remaining, observed);
        if batch.scope.producers.len() < remaining.len() {
            self.cursor = batch.scope.producers.last().cloned();
        } else {
            self.cursor = None;
            self.all_polled_since = self.round_started_at;
        }
        batch
    }
}

/// Returns a query by name for the first candidates that fit. The first one is included even if it is too large.
fn fill_batch(candidates: &[&Name], observed: &Observation) -> Batch {
    let mut entries = 0;
    let mut producers = Vec::new();
    for &name in candidates {
        let added = 1 + observed.producers.get(name).map_or(0, |producer| producer.sets.len());
        let is_full = entries + added > MAX_ENTRIES_PER_BATCH || producers.len() == MAX_PRODUCERS_BY_NAME;
        if is_full && !producers.is_empty() {
            break;
        }
        entries += added;
        producers.push(name.clone());
    }
    Batch { scope: Scope { producers, ..Scope::default() }, entries }
}

/// Returns the cheapest query that covers `producers`.
pub(super) fn scope_of_producers(producers: BTreeSet<Name>, observed: &Observation) -> Scope {
    if is_full_query_cheaper(producers.len(), observed) {
        Scope { all_producers: true, ..Scope::default() }
    } else {
        Scope { producers: producers.into_iter().collect(), ..Scope::default() }
    }
}

/// Returns whether one query for all producers of a daemon costs less than `count` queries by name.
fn is_full_query_cheaper(count: usize, observed: &Observation) -> bool {
    let is_majority = count > ALWAYS_BY_NAME_PRODUCERS.max(observed.producers.len() / 2);
    count > MAX_PRODUCERS_BY_NAME || (is_majority && count_status_entries(observed) <= MAX_ENTRIES_PER_BATCH)
}

/// Counts the producers and sets in a daemon's full producer status.
fn count_status_entries(observed: &Observation) -> usize {
    observed.producers.values().map(|producer| 1 + producer.sets.len()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::producer;

    const SECOND: Duration = Duration::from_secs(1);

    /// Returns the queries that are sent within some time to a daemon whose `producers` producers
    /// have `sets` sets each.
    fn simulate(producers: usize, sets: usize, within: Duration) -> Vec<(MonoTime, Scope)> {
        let name = |number: usize| Name::from(format!("s-{number}"));
        let observed = Observation {
            producers: (1..=producers).map(|number| (name(number), producer(true, sets, 0))).collect(),
            ..Observation::default()
        };
        let awaited = (1..=producers).map(name).collect();
        let mut poller = ProducerPoller::default();
        let mut queries = Vec::new();
        let mut now = MonoTime::ORIGIN + SECOND;
        while now < MonoTime::ORIGIN + SECOND + within {
            match poller.poll(&awaited, &observed, SECOND / 10, now) {
                PollStep::Idle => break,
                PollStep::WaitUntil(deadline) => now = deadline,
                PollStep::Query(scope) => queries.push((now, scope)),
            }
        }
        queries
    }

    #[test]
    fn many_sets_are_polled_in_batches_that_cover_all_producers() {
        let queries = simulate(100, 200, SECOND);
        assert!(queries.iter().all(|(_, scope)| !scope.all_producers && scope.producers.len() * 200 <= 5_000));
        assert!(queries.len() <= 11, "{}", queries.len());
        let all: BTreeSet<&Name> = queries.iter().flat_map(|(_, scope)| &scope.producers).collect();
        assert_eq!(all.len(), 100);
    }

    #[test]
    fn producer_with_many_sets_is_polled_less_often() {
        let times: Vec<MonoTime> = simulate(1, 30_000, 3 * SECOND).iter().map(|(at, _)| *at).collect();
        assert!(
            times.len() >= 3 && times.array_windows().all(|&[earlier, later]| later - earlier >= SECOND / 2),
            "{times:?}"
        );
    }

    #[test]
    fn many_producers_with_few_sets_are_polled_in_one_query() {
        let queries = simulate(600, 2, SECOND);
        assert!(queries.len() >= 8 && queries.iter().all(|(_, scope)| scope.all_producers));
    }
}
