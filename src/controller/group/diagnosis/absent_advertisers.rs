//! Finds the daemons that have not advertised themselves to a group, and the likely causes.

use super::advertised_hosts::AdvertisedHosts;
use super::{ADVERTISEMENT_TIMEOUT, Diagnosis, Problem};
use crate::controller::group::advertised::absent_daemons;
use crate::controller::group::plan::PlanContext;
use crate::report::catalog::collection::CollectionObstacle;
use crate::report::status::UncollectedReason;
use crate::util::Name;

impl<'a> Diagnosis<'a> {
    /// Returns the daemons that should advertise themselves to the group, but have not been seen. Those that are up are
    /// left out if there are enough unidentified producers for all of them.
    pub(in crate::controller::group) fn absent_advertisers(&self) -> Vec<&'a Name> {
        let context = self.context;
        if context.group.listeners.is_empty() {
            return Vec::new();
        }
        let (mut absent, up): (Vec<&Name>, Vec<&Name>) =
            absent_daemons(context).partition(|daemon| self.is_presumed_down(daemon));
        // Its metric sets show that a producer is none of the daemons whose own sets are known.
        let are_observed = up.iter().all(|daemon| context.views.report(daemon).is_some());
        let has_sets =
            |name: &Name| context.up().any(|(_, view)| view.producers.get(name).is_some_and(|view| view.offered > 0));
        let unidentified = context.group.advertised().filter(|producer| producer.daemon == producer.name);
        if unidentified.filter(|producer| !(are_observed && has_sets(&producer.name))).count() < up.len() {
            absent.extend(up);
        }
        absent
    }

    /// Returns whether a daemon is down. A drained daemon counts as down if its health is unknown.
    fn is_presumed_down(&self, daemon: &Name) -> bool {
        self.down_reason(daemon).is_some() || (self.is_drained(daemon) && !self.context.views.is_up(daemon))
    }

    /// Returns the problem of a daemon that has not advertised itself.
    pub(in crate::controller::group) fn problem_of_absent(&self, daemon: &Name) -> Problem<'a> {
        let health_since = self.context.views.of(daemon).and_then(|view| view.since);
        let why =
            if self.planner.is_placed() { UncollectedReason::NotConnected } else { UncollectedReason::NotPlanned };
        Problem {
            why: self.down_reason(daemon).unwrap_or(why),
            aggregator: None,
            since: health_since.unwrap_or_default().max(self.expected_since(Some(daemon))),
        }
    }

    /// Returns the likely cause for which a daemon that is not down has not advertised itself.
    pub(in crate::controller::group) fn explain_absent(
        &self,
        daemon: &Name,
        problem: &Problem<'_>,
    ) -> Option<CollectionObstacle> {
        let context = self.context;
        if problem.why != UncollectedReason::NotConnected || context.now.mono < problem.since + ADVERTISEMENT_TIMEOUT {
            return None;
        }
        if context.site.cluster.is_managed(daemon) && context.site.advertised_within(context.name, daemon).is_none() {
            return Some(CollectionObstacle::NoAdvertiser);
        }
        let daemon = context.site.cluster.daemons.get(daemon)?;
        let hosts = self.advertised_hosts.get_or_init(|| AdvertisedHosts::of(context.group.advertised()));
        Some(match (hosts.find_conflict(daemon), hosts.find_cut(daemon)) {
            (Some((other, host)), _) => CollectionObstacle::HostNameConflict {
                group: context.name.clone(),
                other: other.clone(),
                host: host.to_owned(),
            },
            (None, Some(other)) => {
                CollectionObstacle::HostNameCut { other: other.daemon.clone(), name: other.name.clone() }
            }
            (None, None) => explain_missing_advertisement(context),
        })
    }
}

/// Lists the possible reasons why an advertisement has not arrived, including the filters of the group's listeners.
fn explain_missing_advertisement(context: PlanContext<'_>) -> CollectionObstacle {
    let mut filters = Vec::new();
    for listener in context.group.listeners.values() {
        for (key, filter) in [("regex", &listener.regex), ("ip", &listener.ip)] {
            if let Some(filter) = filter {
                filters.push(format!("`{key}: {filter}`"));
            }
        }
    }
    CollectionObstacle::NoAdvertisement { group: context.name.clone(), filters }
}
