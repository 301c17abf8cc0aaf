//! Finds the connections between daemons that are dead although both ends are back.
//!
//! When a host has lost its network or its power, its peers keep their connections, and so does the host itself if it
//! still runs. After its return they wait for the next retransmission of TCP, which may take as long as the outage
//! ([`crate::ldmsd::operations::silence`]). An aggregator that stops the producer and starts it again has samples after
//! some seconds. A producer is not touched where the fetches of the aggregator come to an end.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::Controller;
use super::daemons::collectors;
use super::view::{CollectionState, DaemonViews};
use crate::facts::Fact;
use crate::notation::time::{MonoTime, Now};
use crate::notation::{ExponentialBackoff, Name};

/// How long after the return of a daemon its connections are looked at.
const DOUBTED: Duration = Duration::from_secs(10);
/// How often they are looked at. A fetch that is well takes some milliseconds.
const ASK_EVERY: Duration = Duration::from_millis(150);
/// The most connections of an aggregator that are looked at together.
const MOST_AT_ONCE: usize = 50;

/// How long to wait between two attempts to free the copies of a producer.
const FREEING: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_secs(60), max: Duration::from_secs(3_600) };

/// The connections that may be dead, since one of their ends has just come back.
#[derive(Debug, Default)]
pub(super) struct DeadConnections {
    /// The aggregator and its producer, and since when both are back.
    doubted: BTreeMap<(Name, Name), MonoTime>,
    queried_at: MonoTime,
    /// The aggregators and producers that were connected anew because copies stood still: how often, and when that may
    /// be tried again.
    freed: BTreeMap<(Name, Name), (u32, MonoTime)>,
}

impl DeadConnections {
    pub(super) fn next_deadline(&self) -> Option<MonoTime> {
        (!self.doubted.is_empty()).then_some(self.queried_at + ASK_EVERY)
    }
}

impl Controller {
    /// A daemon answers again: the connections of its aggregators to it may be dead, and its own to its producers.
    pub(super) fn doubt_connections_of(&mut self, daemon: &Name, now: Now) {
        let mut doubted = self.collectors_of(daemon);
        if let Some(own) = self.daemons.own.get(daemon).filter(|_| !self.replaced.contains(daemon)) {
            let connected = own.view.producers.iter().filter(|(_, found)| found.state().has_sets());
            doubted.extend(connected.map(|(producer, _)| (daemon.clone(), producer.clone())));
        }
        for (aggregator, producer) in doubted {
            if let Some(reconciler) = self.daemons.own.get_mut(&aggregator) {
                reconciler.reset_flow(&producer);
                self.dead_connections.doubted.insert((aggregator, producer), now.mono);
            }
        }
    }

    /// The host of a daemon lost an address `age` ago. An ldmsd looks the host of a producer up only when the producer
    /// is added, so the aggregators may call a former address for ever.
    pub(super) fn look_up_anew(&mut self, daemon: &Name, age: Duration, now: Now) {
        for (aggregator, producer) in collectors(&self.site, daemon) {
            if let Some(reconciler) = self.daemons.own.get_mut(aggregator) {
                reconciler.moved.insert(producer.clone(), age, now.mono);
                self.due_daemons.by(aggregator, now.mono, (daemon, "has another address"));
            }
        }
    }

    /// The producers of an aggregator whose hosts have moved and whose daemons are down.
    pub(super) fn moved_and_down(&self, aggregator: &Name) -> BTreeSet<Name> {
        let (Some(own), Some(group)) = (self.daemons.own.get(aggregator), self.site.group_of(aggregator)) else {
            return BTreeSet::new();
        };
        let is_down = |name: &&Name| group.producers.get(*name).is_some_and(|found| !self.daemons.is_up(&found.daemon));
        own.moved.producers().filter(is_down).cloned().collect()
    }

    /// Has aggregators connect anew where the connection has turned out to be dead, and asks about the rest.
    pub(super) fn review_connections(&mut self, now: Now) {
        if self.dead_connections.next_deadline().is_none_or(|at| at > now.mono) {
            return;
        }
        self.dead_connections.queried_at = now.mono;
        let mut questions: BTreeMap<Name, Vec<Name>> = BTreeMap::new();
        let mut dead: BTreeMap<Name, BTreeSet<Name>> = BTreeMap::new();
        self.dead_connections.doubted.retain(|(aggregator, producer), since| {
            let Some(found) = self.daemons.running(aggregator, producer) else { return false };
            let has_fetched = found.flow.fetched_after >= Some(*since);
            if !found.is_connected || has_fetched || now.mono > *since + DOUBTED {
                return false;
            }
            if found.state() == (CollectionState::Stuck { is_confirmed: true }) {
                dead.entry(aggregator.clone()).or_default().insert(producer.clone());
                return false;
            }
            questions.entry(aggregator.clone()).or_default().push(producer.clone());
            true
        });
        for (aggregator, producers) in dead {
            self.connect_anew(&aggregator, producers, now);
        }
        for (aggregator, mut producers) in questions {
            producers.truncate(MOST_AT_ONCE);
            self.ask_for_samples(&aggregator, &producers, true);
        }
    }

    fn connect_anew(&mut self, aggregator: &Name, producers: BTreeSet<Name>, now: Now) {
        let Some(reconciler) = self.daemons.own.get_mut(aggregator) else { return };
        producers.iter().for_each(|producer| reconciler.reconnect(producer));
        reconciler.boost(&self.site, producers.clone(), &BTreeMap::new(), Some(producers.len()), now);
        self.due_daemons.by(aggregator, MonoTime::ORIGIN, "some of its connections are dead");
        let group = self.site.relations.group_of(aggregator).and_then(|group| self.groups.get_key_value(group));
        let advertisers = group.map(|(name, planner)| planner.advertisers(&self.site, name, &self.daemons));
        let cut_off: Vec<Name> = advertisers
            .into_iter()
            .flatten()
            .filter(|(_, producer)| producers.contains(*producer))
            .map(|(daemon, _)| daemon.clone())
            .collect();
        for daemon in cut_off {
            if let Some(own) = self.daemons.own.get_mut(&daemon) {
                own.cut_off_by.insert(aggregator.clone());
                self.due_daemons.by(&daemon, now.mono, (aggregator, "has no connection to it"));
            }
        }
    }

    /// Some copies that an aggregator has of a producer stand still for good, as it happens on the line 4.4 when another
    /// producer drops sets of the same names. Only a new connection helps. Each one costs samples of the other sets, so it
    /// is tried less and less often.
    pub(super) fn free_stuck_copies(&mut self, stuck: BTreeSet<(Name, Name)>, now: Now) {
        for (aggregator, producer) in stuck {
            let freed = self.dead_connections.freed.entry((aggregator.clone(), producer.clone()));
            let (tries, next_deadline) = freed.or_default();
            if now.mono < *next_deadline {
                continue;
            }
            *tries += 1;
            *next_deadline = now.mono + FREEING.delay(*tries);
            let what = format!("{aggregator} gets no new samples of some metric sets of {producer}");
            self.happened([Fact::warning(what).because("the fetches hang. It connects to it anew").of([&aggregator])]);
            self.connect_anew(&aggregator, [producer].into(), now);
        }
    }
}
