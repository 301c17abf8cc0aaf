//! Rules for *exemptions*, the drains and pauses that operators command: their effects, their end, and how they are
//! reported.

use std::collections::BTreeMap;

use crate::config::model::{EVERY_DAEMON, Exemption, Exemptions};
use crate::controller::cluster::daemons::Shard;
use crate::controller::state::ClusterState;
use crate::report::ClusterEvent;
use crate::report::catalog::events::drains::{
    ClusterPauseEnded, ClusterPauseStarted, DaemonPauseEnded, DaemonPauseStarted, SamplerDrainEnded,
    SamplerDrainStarted,
};
use crate::report::status::Exempted;
use crate::report::status::exempted::terms_as_sentences;
use crate::util::{Name, NameSet, WallTime};

/// Returns the shard (set of daemons) on which this maestro instance acts. A pause of all daemons suspends the
/// instance.
pub(crate) fn effective_shard(state: &ClusterState, assigned: &Shard) -> Shard {
    let is_paused = state.drains.commanded().cluster_wide_pause().is_some();
    Shard { daemons: assigned.daemons.clone(), is_suspended: assigned.is_suspended || is_paused }
}

/// Returns the `--until-up` drain that a sampler ends by coming up.
///
/// A sampler that was up when it was drained must have restarted since the drain began. A new connection alone does not
/// count.
pub(crate) fn ended_drain(
    state: &ClusterState,
    daemon: &Name,
    has_restarted: bool,
    down_since: Option<WallTime>,
) -> Option<Exemption> {
    let drain = state.drains.commanded_drain(daemon)?;
    let was_down_when_drained = match (down_since, drain.since_ms) {
        (Some(down_since), Some(drained_ms)) => down_since.as_millis() <= drained_ms,
        _ => false,
    };
    if drain.until_up && (has_restarted || was_down_when_drained) { Some(drain.clone()) } else { None }
}

/// Returns the aggregators whose drain ends with the `new` exemptions, or that were undrained without having one.
pub(crate) fn undrained_aggregators(state: &ClusterState, new: &Exemptions) -> NameSet {
    let old = state.drains.commanded();
    let ended = old.drained.keys().filter(|name| !new.drained.contains_key(*name));
    let requested = new.trial_requests.iter().filter(|(name, request)| old.trial_requests.get(*name) != Some(request));
    ended.chain(requested.map(|(name, _)| name)).filter(|name| state.is_aggregator(name)).cloned().collect()
}

/// Returns the drained samplers, grouped by identical terms ([`Exemption`]) of their drain.
pub(crate) fn drained_samplers(state: &ClusterState) -> Vec<Exempted> {
    let drained = state.drains.commanded().drained.iter();
    group_by_terms(drained.filter(|(daemon, _)| !state.is_aggregator(daemon) && is_configured(state, daemon)))
}

/// Returns the paused daemons, grouped by identical terms ([`Exemption`]) of their pause.
pub(crate) fn paused_daemons(state: &ClusterState) -> Vec<Exempted> {
    group_by_terms(state.drains.commanded().paused.iter().filter(|(daemon, _)| is_configured(state, daemon)))
}

fn is_configured(state: &ClusterState, daemon: &Name) -> bool {
    *daemon == *EVERY_DAEMON || state.site.cluster.daemons.contains_key(daemon)
}

/// Returns the events for the pauses and sampler drains that differ from `previous`. The planner of an aggregator's
/// group reports that aggregator's drain.
pub(crate) fn events(state: &ClusterState, previous: &Exemptions, now: WallTime) -> Vec<ClusterEvent> {
    let current = state.drains.commanded();
    let is_managed = |daemon: &Name| state.daemons.manages(daemon);
    // An unmanaged sampler is reported by the instance that plans its first group.
    let is_collected_here = |daemon: &Name| {
        !state.site.cluster.is_managed(daemon)
            && state.site.relations.groups_above(daemon).next().is_some_and(|group| state.planners.contains_key(group))
    };
    let is_own_sampler =
        |daemon: &Name| (is_managed(daemon) || is_collected_here(daemon)) && !state.is_aggregator(daemon);
    let describe = |verb: &str, terms: &Exemption| terms_as_sentences(verb, terms, now.as_millis());
    let mut events = Vec::new();

    let drains = ExemptionChanges::between(&previous.drained, &current.drained, is_own_sampler);
    for Exempted { daemons, terms } in drains.started {
        events.push(SamplerDrainStarted { samplers: daemons, terms: describe("Drained", &terms) }.into());
    }
    if !drains.ended.is_empty() {
        events.push(SamplerDrainEnded { samplers: drains.ended }.into());
    }

    let pauses = ExemptionChanges::between(&previous.paused, &current.paused, is_managed);
    for Exempted { daemons, terms } in pauses.started {
        events.push(DaemonPauseStarted { daemons, terms: describe("Paused", &terms) }.into());
    }
    if !pauses.ended.is_empty() {
        events.push(DaemonPauseEnded { daemons: pauses.ended }.into());
    }

    if current.cluster_wide_pause() != previous.cluster_wide_pause() {
        let event: ClusterEvent = match current.cluster_wide_pause() {
            Some(terms) => ClusterPauseStarted { terms: describe("Paused", terms) }.into(),
            None => ClusterPauseEnded {}.into(),
        };
        events.push(event.of([&Name::from(EVERY_DAEMON)]));
    }
    events
}

/// The drains or pauses that have started, changed or ended.
struct ExemptionChanges {
    started: Vec<Exempted>,
    ended: NameSet,
}

impl ExemptionChanges {
    fn between(
        previous: &BTreeMap<Name, Exemption>,
        current: &BTreeMap<Name, Exemption>,
        is_reported: impl Fn(&Name) -> bool,
    ) -> ExemptionChanges {
        let started =
            current.iter().filter(|(daemon, terms)| previous.get(*daemon) != Some(terms) && is_reported(daemon));
        let ended = previous.keys().filter(|daemon| !current.contains_key(*daemon) && is_reported(daemon));
        ExemptionChanges { started: group_by_terms(started), ended: ended.cloned().collect() }
    }
}

fn group_by_terms<'a>(exemptions: impl Iterator<Item = (&'a Name, &'a Exemption)>) -> Vec<Exempted> {
    let mut by_terms: BTreeMap<&Exemption, NameSet> = BTreeMap::new();
    for (daemon, terms) in exemptions {
        by_terms.entry(terms).or_default().insert(daemon.clone());
    }
    by_terms.into_iter().map(|(terms, daemons)| Exempted { daemons, terms: terms.clone() }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::{at, collecting, name};

    #[test]
    fn end_of_a_drain_or_pause_resolves_the_code_of_its_start() {
        let entries = |daemons: [&str; 2]| daemons.map(|daemon| (name(daemon), Exemption::default())).into();
        let exemptions = Exemptions {
            drained: entries(["s-1", "a-1"]),
            paused: entries(["a-2", EVERY_DAEMON]),
            ..Exemptions::default()
        };
        let none = Exemptions::default();
        let mut state = collecting();
        for (previous, current, is_resolved) in [(&none, &exemptions, false), (&exemptions, &none, true)] {
            state.drains.set_commanded(current.clone());
            let events = events(&state, previous, at(2).wall);
            let codes: Vec<&str> = events.iter().map(|event| event.code.as_str()).collect();
            assert_eq!(codes, ["SAMPLER_DRAINED", "DAEMON_PAUSED", "CLUSTER_PAUSED"]);
            let daemons: Vec<String> = events.iter().map(|event| event.daemons.folded()).collect();
            assert_eq!(daemons, ["s-1", "a-2", EVERY_DAEMON]);
            assert!(events.iter().all(|event| event.is_resolved == is_resolved && !event.is_warning));
        }
    }
}
