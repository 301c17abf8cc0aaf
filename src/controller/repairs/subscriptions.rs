//! Rules for the two ways in which stream and message subscriptions make daemons depend on each other.
//!
//! **The command counter.** Whenever an aggregator connects to a source, it sends its stream subscriptions as commands,
//! and the source counts them like any other command. Message subscriptions are not counted. The counter therefore
//! grows even though no other writer has changed the daemon. maestro reads it again after an aggregator has connected,
//! so that the checkpoint holds the value that the next maestro instance will find.
//!
//! **The services.** Both ends of a connection need their stream or message service enabled before the connection is
//! made.

use std::time::Duration;

use crate::config::model::AggregatorGroup;
use crate::controller::cluster::downstream::collectors;
use crate::controller::daemon::Reconciler;
use crate::controller::state::{ClusterState, Connection};
use crate::util::Name;

/// The time after which an aggregator that is seen to be connected has also subscribed.
pub(crate) const SUBSCRIBE_DELAY: Duration = Duration::from_millis(500);

/// Returns the daemons whose command counters grow because an aggregator has just connected to these producers.
pub(crate) fn subscribed_sources(state: &ClusterState, aggregator: &Name, connected: &[Name]) -> Vec<Name> {
    let Some(group) =
        state.site.group_of(aggregator).filter(|group| !connected.is_empty() && stream_count(state, group) > 0)
    else {
        return Vec::new();
    };
    connected
        .iter()
        .filter_map(|producer| group.producers.get(producer))
        .map(|producer| producer.daemon.clone())
        .collect()
}

/// Returns whether any aggregator subscribes to a daemon.
pub(crate) fn has_subscribers(state: &ClusterState, source: &Name) -> bool {
    let mut groups = state.site.relations.groups_above(source).filter_map(|group| state.group(group));
    groups.any(|group| !group.subscriptions.is_empty() || stream_count(state, group) > 0)
}

/// Returns how many commands subscriptions may have added to the counter of a daemon. Only aggregators that are
/// connecting to the daemon, or have just connected, count.
pub(crate) fn pending_subscription_commands(state: &ClusterState, source: &Name) -> u64 {
    let just_connected = state.daemons.get(source).is_some_and(|daemon| daemon.is_counter_read_pending());
    let mut commands = 0;
    for (group, producer) in state.site.relations.collected_by(source) {
        let Some(group) = state.group(group).filter(|group| stream_count(state, group) > 0) else { continue };
        let aggregators = group.aggregators.iter().filter_map(|aggregator| state.daemons.get(aggregator));
        let subscribing = aggregators.filter(|aggregator| aggregator.may_be_subscribing(producer, just_connected));
        commands += stream_count(state, group) * subscribing.count() as u64;
    }
    commands
}

/// Returns the connections that may have been made before the services of `source` were enabled: those of its
/// aggregators, and its own to the producers that it had already `started`.
pub(crate) fn connections_to_recheck(state: &ClusterState, source: &Name, started: &[Name]) -> Vec<Connection> {
    collectors(&state.site, source)
        .chain(started.iter().map(|producer| (source, producer)))
        .filter(|(aggregator, _)| state.site.group_of(aggregator).is_some_and(|group| !group.subscriptions.is_empty()))
        .map(|(aggregator, producer)| Connection::new(aggregator, producer))
        .collect()
}

fn stream_count(state: &ClusterState, group: &AggregatorGroup) -> u64 {
    let configured = group.subscriptions.iter().filter(|subscription| subscription.stream.is_some()).count();
    let members = group.aggregators.iter().filter_map(|aggregator| state.daemons.get(aggregator));
    members.map(Reconciler::sent_stream_subscriptions).fold(configured, usize::max) as u64
}
