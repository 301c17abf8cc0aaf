//! Speeds up the first samples of metric sets that appear without a handover or failover, for example after a daemon
//! has restarted.
//!
//! Each level looks a new set up at one tick and fetches it at the next, so with long intervals the first samples would
//! reach no store ([`crate::ldmsd::operations::ticks`]). An aggregator therefore runs a temporary fast updater (a
//! boost) for the producers whose sets have come back, and passes the names of the sets on to the next level, which
//! does the same.
//!
//! Thousands of nodes may boot together, so an aggregator starts these boosts in batches.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{ReconcileOutcome, Reconciler};
use crate::controller::update_schedule::UpdateSchedule;
use crate::controller::view::{CollectionState, DaemonView};
use crate::desired::{Assignment, IndexedCluster};
use crate::ldmsd::timing::SETTLING_TIME;
use crate::util::{MonoTime, Name, Now};

/// The minimum time between two batches of boosts (temporary fast updaters).
const BATCH_INTERVAL: Duration = Duration::from_secs(1);
/// How long a temporary fast updater takes to look a set up and to fetch it.
const FIRST_FETCH_TIME: Duration = SETTLING_TIME.saturating_add(Duration::from_millis(500));

/// The metric sets that have reappeared, and that one aggregator has yet to fetch with a boost (a temporary fast
/// updater).
#[derive(Debug, Default)]
pub(super) struct Returns {
    /// The producers that need a boost as soon as they offer sets.
    expected: BTreeSet<Name>,
    /// The producers that stand for upstream aggregators to which sets have come back.
    upstream: BTreeSet<Name>,
    /// The schemas of the sets that have come back upstream, by set name.
    schema_by_upstream_set: BTreeMap<String, String>,
    next_batch_at: MonoTime,
}

impl Returns {
    /// Records that a producer's sets are about to be new: it has lost them, has just connected, or its daemon is back.
    pub(super) fn expect_sets(&mut self, producer: &Name) {
        self.expected.insert(producer.clone());
    }

    /// Forgets the producers whose sets are ready when maestro connects to the aggregator. These sets are not new.
    pub(super) fn forget_ready_producers(&mut self, aggregator: &DaemonView) {
        self.expected.retain(|producer| aggregator.producers.get(producer).is_some_and(|view| view.ready == 0));
    }
}

impl Reconciler {
    /// Adds sets that have come back to the upstream aggregator behind `producer` to the next batch of temporary fast
    /// updaters.
    pub(in crate::controller) fn on_upstream_sets_returned(
        &mut self,
        producer: &Name,
        sets: &BTreeMap<String, String>,
    ) {
        if self.is_up() {
            self.returns.upstream.insert(producer.clone());
            self.returns.schema_by_upstream_set.extend(sets.clone());
        }
    }

    /// Starts the next batch of boosts (temporary fast updaters) if it is due. Adds its sets to `outcome`, because the
    /// next level must boost them.
    pub(super) fn boost_returned_sets(
        &mut self,
        site: &IndexedCluster,
        schedule: &UpdateSchedule,
        assignment: &Assignment,
        outcome: &mut ReconcileOutcome,
        now: Now,
    ) {
        let Some(group) = site.group_of(self.name()) else { return };
        if !self.returns.expected.is_empty() && !schedule.is_fetched_slowly(&site.relations, self.name()) {
            self.returns.expected.clear();
        }
        let returned = self.returned_producers(site, assignment, now.mono);
        if returned.is_empty() && self.returns.upstream.is_empty() {
            return;
        }
        if now.mono < self.returns.next_batch_at {
            outcome.requeue_by(self.returns.next_batch_at);
            return;
        }
        self.returns.next_batch_at = now.mono + BATCH_INTERVAL;

        let mut upstream = std::mem::take(&mut self.returns.upstream);
        let is_covered = |producer: &Name| self.boosts.covers(producer, now.mono + FIRST_FETCH_TIME);
        upstream.retain(|producer| collects(assignment, producer) && !is_covered(producer));
        let mut sets = std::mem::take(&mut self.returns.schema_by_upstream_set);
        let offered = self.count_offered_sets(&upstream);
        self.boosts.add_batch(&group.updaters, upstream, &sets, offered, now);

        let mut whole = BTreeSet::new();
        for producer in returned {
            self.returns.expected.remove(&producer);
            if let Some(share) = group.producers.get(&producer).and_then(|config| config.share.as_ref()) {
                // The sampler is split, and only the sets of this part may be fetched.
                self.boosts.add_batch(&group.updaters, [producer].into(), &share.sets, share.sets.len(), now);
                sets.extend(BTreeMap::clone(&share.sets));
            } else {
                let offered = self.observed.producers.get(&producer).into_iter().flat_map(|observed| &observed.sets);
                sets.extend(offered.map(|set| (set.instance.clone(), set.schema.to_string())));
                whole.insert(producer);
            }
        }
        let offered = self.count_offered_sets(&whole);
        self.boosts.add_batch(&group.updaters, whole, &BTreeMap::new(), offered, now);
        outcome.returned_sets = sets;
    }

    /// Returns the expected producers that have sets now. Forgets those that need no boost.
    fn returned_producers(&mut self, site: &IndexedCluster, assignment: &Assignment, now: MonoTime) -> Vec<Name> {
        let aggregators = site.relations.group_of(self.name()).and_then(|group| site.aggregators_below(group));
        let mut returned = Vec::new();
        self.returns.expected.retain(|producer| {
            if !collects(assignment, producer) {
                return false;
            }
            let Some(state) = self.view.producers.get(producer).map(|view| view.state()) else { return true };
            if !state.has_sets() {
                // The sets that an upstream aggregator gets later arrive through `on_upstream_sets_returned`.
                return state != CollectionState::NoSets || aggregators.is_none_or(|all| !all.contains(producer));
            }
            // A move may have started such a boost, together with those of the downstream levels.
            let is_needed = !self.boosts.covers(producer, now + FIRST_FETCH_TIME);
            if is_needed {
                returned.push(producer.clone());
            }
            is_needed
        });
        returned
    }

    fn count_offered_sets(&self, producers: &BTreeSet<Name>) -> usize {
        producers.iter().filter_map(|producer| self.view.producers.get(producer)).map(|view| view.offered).sum()
    }
}

fn collects(assignment: &Assignment, producer: &Name) -> bool {
    assignment.started.contains(producer) || assignment.kept.contains(producer)
}
