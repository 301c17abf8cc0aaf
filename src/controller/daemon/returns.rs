//! Speeds up the first samples of metric sets that appear without a handover or failover, for example after a daemon
//! has restarted.
//!
//! Each level looks a new set up at one tick and fetches it at a later one, so the first samples would reach no store
//! ([`crate::ldmsd::operations::ticks`]). An aggregator therefore runs a boost for the
//! producers whose sets have come back, and passes the names of the sets on to the next level, which does the same.
//!
//! Thousands of nodes may boot together, so an aggregator starts these boosts in batches.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use super::slow_reconnects::MAX_RECONNECT_WAIT;
use super::{ReconcileOutcome, Reconciler};
use crate::controller::facts::boost_request::{BoostKind, BoostRequest, ReturnedSets, SchemasBySet};
use crate::controller::facts::update_schedule::UpdateSchedule;
use crate::controller::facts::view::{CollectionState, DaemonView};
use crate::desired::{Assignment, IndexedCluster};
use crate::ldmsd::timing::CONNECT_TIME;
use crate::util::{MonoTime, Name, Now, WallTime};

/// The minimum time between two batches of boosts.
const BATCH_INTERVAL: Duration = Duration::from_secs(1);
/// A daemon that is up again is configured, and its aggregator has connected, within this time.
const RETURN_TIME: Duration = MAX_RECONNECT_WAIT.saturating_add(CONNECT_TIME);

/// The metric sets that have reappeared, and that one aggregator has yet to fetch with a boost.
#[derive(Debug, Default)]
pub(super) struct Returns {
    /// The producers that need a boost as soon as they offer sets.
    expected: BTreeMap<Name, Expected>,
    /// The producers that have ready sets already, and offer the `named` sets or are about to.
    extended: BTreeSet<Name>,
    named: Option<ReturnedSets>,
    last_batch_at: Option<MonoTime>,
}

#[derive(Debug, Default, Clone, Copy)]
struct Expected {
    /// When the producer's daemon came back; `None` if only the connection or the sets are new.
    returned_at: Option<MonoTime>,
    /// From the view of the producer's daemon.
    served_until: Option<WallTime>,
    /// When maestro found the connection dead. Only the sets of a later one are new.
    repaired_at: Option<MonoTime>,
}

impl Returns {
    /// Records that a producer's sets are about to be new: it has lost them, or has just connected.
    pub(super) fn expect_sets(&mut self, producer: &Name) {
        self.expected.entry(producer.clone()).or_default();
    }

    pub(super) fn on_source_returned(&mut self, producer: &Name, served_until: Option<WallTime>, now: MonoTime) {
        let expected = self.expected.entry(producer.clone()).or_default();
        (expected.returned_at, expected.served_until) = (Some(now), served_until);
    }

    pub(super) fn on_repair(&mut self, producer: &Name, now: MonoTime) {
        self.expected.entry(producer.clone()).or_default().repaired_at = Some(now);
    }

    pub(super) fn forget(&mut self, producer: &Name) {
        self.expected.remove(producer);
    }

    /// Returns the producers whose daemons have just come back, and whose sets may appear at any moment.
    pub(super) fn connecting(&self, now: MonoTime) -> impl Iterator<Item = &Name> {
        let is_recent = move |expected: &Expected| expected.returned_at.is_some_and(|time| now < time + RETURN_TIME);
        self.expected.iter().filter(move |(_, expected)| is_recent(expected)).map(|(producer, _)| producer)
    }

    /// Forgets the producers whose sets are ready when maestro connects to the aggregator. These sets are not new.
    pub(super) fn forget_ready_producers(&mut self, aggregator: &DaemonView) {
        self.expected.retain(|producer, _| aggregator.producers.get(producer).is_some_and(|view| view.ready == 0));
    }

    /// Adds sets of a producer that may have ready sets already to the next batch.
    pub(super) fn add_named(&mut self, producer: Name, sets: ReturnedSets) {
        self.extended.insert(producer);
        sets.add_to(&mut self.named);
    }
}

impl Reconciler {
    pub(crate) fn awaits_batch(&self, producer: &Name) -> bool {
        self.returns.expected.contains_key(producer)
    }

    /// Adds sets that have come back to the upstream aggregator behind `producer` to the next batch of boosts.
    pub(crate) fn on_upstream_sets_returned(&mut self, producer: &Name, sets: &ReturnedSets) {
        if self.is_up_or_silent() {
            self.returns.add_named(producer.clone(), sets.clone());
        }
    }

    /// Starts the next batch of boosts if it is due. Adds its sets to `outcome`, because the
    /// next level must boost them.
    pub(super) fn boost_returned_sets(
        &mut self,
        site: &IndexedCluster,
        schedule: &UpdateSchedule,
        assignment: &Assignment,
        empty_aggregators: &BTreeSet<Name>,
        outcome: &mut ReconcileOutcome,
        now: Now,
    ) {
        let Some((name, group)) = site.relations.group_of(self.name()).zip(site.group_of(self.name())) else { return };
        let may_be_slow =
            || schedule.is_fetched_slowly(&site.relations, self.name()) || schedule.intervals(name).has_unknown_hints();
        if !self.returns.expected.is_empty() && !may_be_slow() {
            // The regular updaters are fast enough, except to shorten the gap of a daemon that has restarted.
            self.returns.expected.retain(|_, expected| expected.returned_at.is_some());
        }
        let returned = self.returned_producers(site, assignment, empty_aggregators);
        if returned.is_empty() && self.returns.extended.is_empty() {
            return;
        }
        // Slow boosts last long, and would pile up.
        let pause = self.boosts.running_intervals(now.mono).fold(BATCH_INTERVAL, Duration::max);
        if let Some(time) = self.returns.last_batch_at.map(|last| last + pause).filter(|time| now.mono < *time) {
            outcome.requeue_by(time);
            return;
        }
        self.returns.last_batch_at = Some(now.mono);

        let mut extended = std::mem::take(&mut self.returns.extended);
        let is_covered =
            |producer: &Name| self.boosts.start_for_all_sets(producer).is_some_and(|time| time <= now.mono);
        extended.retain(|producer| collects(assignment, producer) && !is_covered(producer));
        if let Some(named) = self.returns.named.take() {
            self.boost(site, schedule, &self.request(extended, named.sets.clone(), named.served_until), now);
            outcome.returned_sets = Some(named);
        }

        let mut batches: BTreeMap<Option<WallTime>, BTreeSet<Name>> = BTreeMap::new();
        for producer in returned {
            let expected = self.returns.expected.remove(&producer).unwrap_or_default();
            // The sets are new because of the later of the two failures.
            let served_until = expected.served_until.max(self.view.served_until);
            let sets = if let Some(share) = group.producers.get(&producer).and_then(|config| config.share.as_ref()) {
                SchemasBySet::clone(&share.sets)
            } else {
                let offered = self.observed.producers.get(&producer).into_iter().flat_map(|observed| &observed.sets);
                offered.map(|set| (set.instance.clone(), set.schema.to_string())).collect()
            };
            // Producers that have already missed their tick share one boost, whenever each has failed.
            let is_overdue = |until| schedule.exact(name).has_ticked_since(until, now.wall);
            let batch = served_until.map(|until| if is_overdue(until) { WallTime::ORIGIN } else { until });
            batches.entry(batch).or_default().insert(producer);
            ReturnedSets { sets, served_until }.add_to(&mut outcome.returned_sets);
        }
        for (served_until, producers) in batches {
            self.boost(site, schedule, &self.request(producers, SchemasBySet::new(), served_until), now);
        }
    }

    fn request(&self, producers: BTreeSet<Name>, sets: SchemasBySet, served_until: Option<WallTime>) -> BoostRequest {
        BoostRequest {
            aggregator: self.name().clone(),
            producers,
            sets: Arc::new(sets),
            kind: BoostKind::Return,
            served_until,
        }
    }

    /// Returns the expected producers that have sets now. Forgets those that need no boost.
    fn returned_producers(
        &mut self,
        site: &IndexedCluster,
        assignment: &Assignment,
        empty_aggregators: &BTreeSet<Name>,
    ) -> Vec<Name> {
        let mut returned = Vec::new();
        self.returns.expected.retain(|producer, expected| {
            if !collects(assignment, producer) || assignment.awaiting_tick.contains(producer) {
                return false;
            }
            let view = self.view.producers.get(producer).filter(|view| view.connection_since >= expected.repaired_at);
            let Some(state) = view.map(|view| view.state()) else { return true };
            if !state.has_sets() {
                // The sets that an upstream aggregator gets later arrive through `on_upstream_sets_returned`.
                return state != CollectionState::NoSets || !empty_aggregators.contains(producer);
            }
            // A share is offered all sets of its sampler, even if its own are gone.
            let share =
                site.group_of(&self.target.daemon).and_then(|group| group.producers.get(producer)?.share.as_ref());
            let mut offered = self.observed.producers.get(producer).into_iter().flat_map(|found| &found.sets);
            if share.is_some_and(|share| !offered.any(|set| share.sets.contains_key(&set.instance))) {
                return true;
            }
            // A move may have requested such a boost, together with those of the downstream levels. That of a repair
            // runs on this level alone.
            let is_needed = expected.repaired_at.is_some() || self.boosts.start_for(producer).is_none();
            if is_needed {
                returned.push(producer.clone());
            }
            is_needed
        });
        returned
    }
}

pub(super) fn collects(assignment: &Assignment, producer: &Name) -> bool {
    assignment.started.contains(producer) || assignment.kept.contains(producer)
}
