//! Says how subscriptions make daemons depend on each other: by the counter of commands, and by the services that they
//! need.
//!
//! Whenever an aggregator connects to a source, it sends its stream subscriptions as commands, and the source counts
//! them like any other command. Message subscriptions are made in another way. So the counter grows although nobody
//! else has changed the daemon. It is read again after an aggregator has connected, so that the checkpoint has the
//! number that the next maestro will find.
//!
//! Both ends of a connection need their services switched on before the connection is made.

use std::time::Duration;

use super::Controller;
use super::daemons::collectors;
use crate::cluster::AggregatorGroup;
use crate::notation::Name;
use crate::notation::time::Now;

/// So long after an aggregator is seen to be connected, it has subscribed.
const SUBSCRIBED_AFTER: Duration = Duration::from_millis(500);

impl Controller {
    /// An aggregator has told that some of its producers have connected since it last told: the counters of their daemons
    /// have to be read again.
    pub(super) fn expect_subscriptions(&mut self, aggregator: &Name, connected: &[Name], now: Now) {
        let Some(group) = self.site.group_of(aggregator).filter(|group| streams_of(group) > 0) else { return };
        let due_at = now.mono + SUBSCRIBED_AFTER;
        for source in connected.iter().filter_map(|producer| Some(&group.producers.get(producer)?.daemon)) {
            if let Some(daemon) = self.daemons.own.get_mut(source) {
                daemon.read_counter_at = Some(due_at);
                self.due_daemons.by(source, due_at, (aggregator, "may have subscribed"));
            }
        }
    }

    /// How many commands the subscriptions of aggregators may have added to the counter of a daemon. Only aggregators that
    /// are connecting to it or have just connected are counted.
    pub(super) fn subscriptions_under_way(&self, source: &Name) -> u64 {
        let just_connected = self.daemons.own.get(source).is_some_and(|daemon| daemon.read_counter_at.is_some());
        let under_way = self.site.relations.collected_by(source).iter().filter_map(|(group, producer)| {
            let group = self.site.cluster.groups.get(group).filter(|group| streams_of(group) > 0)?;
            let own = group.aggregators.iter().filter_map(|aggregator| self.daemons.own.get(aggregator));
            let subscribing = own.filter(|own| own.may_be_subscribing(producer, just_connected));
            Some(streams_of(group) * subscribing.count() as u64)
        });
        under_way.sum()
    }

    /// The services of a daemon have been switched on. Aggregators may have connected to it too early, and it may itself
    /// have connected too early to its own producers that were `started` before: they have to check their connections.
    pub(super) fn doubt_connections(&mut self, source: &Name, started: &[Name], now: Now) {
        let own = started.iter().map(|producer| (source, producer));
        for (aggregator, producer) in collectors(&self.site, source).chain(own) {
            let is_subscribing = self.site.group_of(aggregator).is_some_and(|group| !group.subscriptions.is_empty());
            if let Some(daemon) = self.daemons.own.get_mut(aggregator).filter(|_| is_subscribing) {
                daemon.recheck_subscription(producer, now);
                self.due_daemons.by(aggregator, now.mono, (source, "has switched its services on"));
            }
        }
    }
}

fn streams_of(group: &AggregatorGroup) -> u64 {
    group.subscriptions.iter().filter(|one| one.stream.is_some()).count() as u64
}
