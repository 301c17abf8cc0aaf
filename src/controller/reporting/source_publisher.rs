//! Shares the state of this maestro instance's daemons with the other instances, as far as their commands depend on
//! it without delay. Everything else reaches them through [`crate::controller::instances::report_table`].

use std::collections::BTreeMap;

use crate::controller::daemon::if_slow;
use crate::controller::event::Action;
use crate::controller::facts::view::SourceView;
use crate::controller::instances::bulletin::Bulletin;
use crate::controller::planning::set_weights::is_weighed;
use crate::controller::state::ClusterState;
use crate::report::DownReason;
use crate::util::Name;

#[derive(Debug, Default)]
pub(crate) struct SourcePublisher {
    published: BTreeMap<Name, SourceView>,
}

impl SourcePublisher {
    /// Returns an [`Action::Publish`] if the other maestro instances have an outdated view of a daemon.
    #[must_use]
    pub(crate) fn update(&mut self, state: &ClusterState, daemon: &Name) -> Option<Action> {
        // A single instance has no readers.
        state.shard.daemons.as_ref()?;
        let source = self.view_to_publish(state, daemon);
        let previous = match source.clone() {
            Some(source) => self.published.insert(daemon.clone(), source),
            None => self.published.remove(daemon),
        };
        (previous != source).then(|| Action::Publish(Bulletin::Source { daemon: daemon.clone(), source }))
    }

    /// Returns the actions that withdraw the publications of the daemons that this maestro instance no longer manages.
    #[must_use]
    pub(crate) fn retain(&mut self, state: &ClusterState) -> Vec<Action> {
        let released = self.published.extract_if(.., |daemon, _| !state.daemons.manages(daemon));
        released.map(|(daemon, _)| Action::Publish(Bulletin::Source { daemon, source: None })).collect()
    }

    /// Forgets what has been published, because it may have expired together with this maestro instance's etcd lease.
    pub(crate) fn reset(&mut self) {
        self.published.clear();
    }

    /// Returns `None` if no decision of another maestro instance depends on the daemon.
    fn view_to_publish(&self, state: &ClusterState, daemon: &Name) -> Option<SourceView> {
        let source = &state.daemons.get(daemon)?.view().source;
        let mut collecting_groups = state.site.relations.groups_above(daemon).filter_map(|group| state.group(group));
        let has_subscribers = collecting_groups.any(|group| !group.subscriptions.is_empty());
        let is_weighed = is_weighed(state, daemon);
        // When an unresponsive sampler returns, its aggregators may have to reconnect.
        let is_unresponsive = source.down.as_ref().is_some_and(DownReason::may_be_alive);
        let is_awaited = is_unresponsive || (source.down.is_some() && recovers_slowly(state, daemon));
        let may_need_reconnect = !state.is_aggregator(daemon) && (is_awaited || self.published.contains_key(daemon));
        // A listening aggregator publishes its disconnected advertisers, even if there are none.
        let is_listening = state.site.group_of(daemon).is_some_and(|group| !group.listeners.is_empty());
        if !(has_subscribers || is_weighed || may_need_reconnect || is_listening || source.moved_at.is_some()) {
            return None;
        }
        Some(SourceView {
            down: source.down.clone(),
            is_configured: has_subscribers && source.is_configured,
            is_unreadable: is_weighed && source.is_unreadable,
            services_since: if has_subscribers { source.services_since } else { None },
            listening_since: source.listening_since,
            moved_at: source.moved_at,
            sets: if is_weighed { source.sets.clone() } else { None },
            disconnected_advertisers: source.disconnected_advertisers.clone(),
            is_lagging: source.is_lagging,
            group_endpoints: source.group_endpoints.clone(),
            listens_as_v44: source.listens_as_v44,
        })
    }
}

/// Returns whether a sampler's aggregators would take long to collect it again, unless they learn of its return.
fn recovers_slowly(state: &ClusterState, sampler: &Name) -> bool {
    let relations = &state.site.relations;
    let mut producers =
        relations.collected_by(sampler).iter().filter_map(|(group, name)| state.group(group)?.producers.get(name));
    // An advertising sampler connects only after maestro has configured it.
    producers.any(|producer| if_slow(producer.unresolved_reconnect.as_ref().unwrap_or(&producer.reconnect)).is_some())
        || relations.advertises_to(sampler).next().is_some()
        || state.schedule.is_fetched_slowly(relations, sampler)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::{bring_down, bring_up, collecting, name};

    #[test]
    fn unresponsive_sampler_is_published_once_and_so_is_its_return() {
        let mut state = collecting();
        state.shard.daemons = Some([name("s-1")].into());
        let mut publisher = SourcePublisher::default();
        let mut published_as_down = |state: &ClusterState| match publisher.update(state, &name("s-1"))? {
            Action::Publish(Bulletin::Source { source, .. }) => Some(source.unwrap().down.is_some()),
            other => panic!("{other:?}"),
        };
        assert_eq!(published_as_down(&state), None, "no other instance needs a healthy sampler");

        bring_down(&mut state, "s-1", DownReason::Silent(String::from("timeout").into()), 10);
        assert_eq!(published_as_down(&state), Some(true));
        assert_eq!(published_as_down(&state), None);
        bring_up(&mut state, "s-1", &[], 20);
        assert_eq!(published_as_down(&state), Some(false));
    }
}
