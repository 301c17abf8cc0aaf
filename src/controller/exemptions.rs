//! Rules for the drains and pauses that operators command: their effects, their end, and how they are reported.

use std::collections::BTreeMap;

use super::daemons::Shard;
use super::state::ClusterState;
use crate::cluster::{EVERY_DAEMON, Exemption, Exemptions};
use crate::facts::ClusterEvent;
use crate::notation::{Name, NameSet, WallTime};
use crate::status::Exempted;
use crate::status::exempted::terms;

/// Returns the shard on which this instance acts. A pause of all daemons suspends the instance.
pub(super) fn effective_shard(state: &ClusterState, assigned: &Shard) -> Shard {
    let is_paused = state.drains.commanded().pause_of_all().is_some();
    Shard { daemons: assigned.daemons.clone(), is_suspended: assigned.is_suspended || is_paused }
}

/// Returns whether a sampler that has just come up ends its `--until-up` drain.
///
/// A sampler that was up when it was drained must have restarted since. A new connection alone does not count.
pub(super) fn ends_drain(
    state: &ClusterState,
    daemon: &Name,
    has_restarted: bool,
    down_since: Option<WallTime>,
) -> bool {
    let Some(drain) = state.drains.commanded_drain(daemon) else { return false };
    let was_down_when_drained = match (down_since, drain.since_ms) {
        (Some(down_since), Some(drained_ms)) => down_since.as_millis() <= drained_ms,
        _ => false,
    };
    drain.until_up && (has_restarted || was_down_when_drained)
}

/// Returns the drained samplers, grouped by the terms of their drain.
pub(super) fn drained_samplers(state: &ClusterState) -> Vec<Exempted> {
    let drained = state.drains.commanded().drained.iter();
    group_by_terms(drained.filter(|(daemon, _)| !state.is_aggregator(daemon) && is_configured(state, daemon)))
}

/// Returns the paused daemons, grouped by the terms of their pause.
pub(super) fn paused_daemons(state: &ClusterState) -> Vec<Exempted> {
    group_by_terms(state.drains.commanded().paused.iter().filter(|(daemon, _)| is_configured(state, daemon)))
}

fn is_configured(state: &ClusterState, daemon: &Name) -> bool {
    *daemon == *EVERY_DAEMON || state.site.cluster.daemons.contains_key(daemon)
}

/// Returns the events for the pauses and sampler drains that differ from `previous`. The planner of an aggregator's
/// group reports that aggregator's drain.
pub(super) fn events(state: &ClusterState, previous: &Exemptions, now: WallTime) -> Vec<ClusterEvent> {
    let current = state.drains.commanded();
    let is_managed = |daemon: &Name| *daemon == *EVERY_DAEMON || state.daemons.manages(daemon);
    let is_managed_sampler = |daemon: &Name| is_managed(daemon) && !state.is_aggregator(daemon);
    let drains = Difference::between(&previous.drained, &current.drained, is_managed_sampler);
    let pauses = Difference::between(&previous.paused, &current.paused, is_managed);
    let mut events = drains.into_events("out of service", "in service again", now);
    events.extend(pauses.into_events("paused", "no longer paused", now));
    events
}

/// The drains or pauses that have started, changed or ended.
struct Difference {
    started: Vec<Exempted>,
    ended: NameSet,
}

impl Difference {
    fn between(
        previous: &BTreeMap<Name, Exemption>,
        current: &BTreeMap<Name, Exemption>,
        is_reported: impl Fn(&Name) -> bool,
    ) -> Difference {
        let started =
            current.iter().filter(|(daemon, terms)| previous.get(*daemon) != Some(terms) && is_reported(daemon));
        let ended = previous.keys().filter(|daemon| !current.contains_key(*daemon) && is_reported(daemon));
        Difference { started: group_by_terms(started), ended: ended.cloned().collect() }
    }

    fn into_events(self, started_text: &str, ended_text: &str, now: WallTime) -> Vec<ClusterEvent> {
        let mut events = Vec::new();
        for started in self.started {
            let event = ClusterEvent::info(format!("{} {started_text}", started.subject()));
            events.push(event.advice(terms(&started.terms, now.as_millis())).of(&started.daemons));
        }
        if !self.ended.is_empty() {
            let ended = Exempted { daemons: self.ended, ..Exempted::default() };
            events.push(ClusterEvent::info(format!("{} {ended_text}", ended.subject())).of(&ended.daemons));
        }
        events
    }
}

fn group_by_terms<'a>(exemptions: impl Iterator<Item = (&'a Name, &'a Exemption)>) -> Vec<Exempted> {
    let mut by_terms: BTreeMap<&Exemption, NameSet> = BTreeMap::new();
    for (daemon, terms) in exemptions {
        by_terms.entry(terms).or_default().insert(daemon.clone());
    }
    by_terms.into_iter().map(|(terms, daemons)| Exempted { daemons, terms: terms.clone() }).collect()
}
