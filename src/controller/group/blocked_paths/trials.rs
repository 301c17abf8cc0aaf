//! Keeps producers away from an aggregator whose path has been blocked, and reports it until it delivers them again.
//!
//! Only an attempt shows that a path works again. That is an ordinary handover, in which the substitute keeps collecting.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::blockages::Blockages;
use super::paths::{self, MAX_RETRY_PAUSE, Passage, blocked_collector};
use super::stays::{Stay, Stays};
use crate::controller::facts::finding::Finding;
use crate::controller::group::failed_moves::KnownCuts;
use crate::controller::group::failed_moves::detours::Detour;
use crate::controller::group::plan::{PlanContext, PlanOutcome};
use crate::controller::group::state::{GroupState, HandoverKey};
use crate::controller::group::substitutes::Substitutes;
use crate::placement::Candidate;
use crate::report::catalog::collection::DataPathBlocked;
use crate::util::{Name, NameSet};

/// After the outage of a host, a new connection to it can take this long to be made and seen.
const RECONNECTION_TIME: Duration = MAX_RETRY_PAUSE.saturating_add(Duration::from_secs(6));

/// Forgets the producers that their aggregator delivers again, or that will not return to it.
/// Returns whether a trial has become due early.
pub(super) fn update(state: &mut GroupState, context: PlanContext<'_>) -> bool {
    let mut detours = std::mem::take(&mut state.failed.detours);
    let moving: BTreeSet<&Name> = state.handovers().keys().map(|key| &key.producer).collect();
    detours.retain(context.now.mono, |aggregator, producer, peer, trial_at| {
        let may_return = match state.owners().get(producer) {
            Some(owner) if owner == aggregator => match passage_to(context, aggregator, producer, peer) {
                _ if moving.contains(producer) => true,
                Passage::Blocked => true,
                Passage::Undecided => context.now.mono < trial_at,
                Passage::Open => false,
            },
            Some(_) => state.homes.get(producer) == Some(aggregator) || context.now.mono < trial_at,
            None => false,
        };
        may_return && context.group.aggregators.contains(aggregator)
    });
    state.failed.detours = detours;
    state.failed.detours.follow_isolation(context)
}

/// Judges the connection on which the owner of a producer has failed before. Only samples prove that it is open, and only
/// missing samples that it is blocked.
fn passage_to(context: PlanContext<'_>, owner: &Name, producer: &Name, peer: &Name) -> Passage {
    let found = if context.daemon_of(producer) == Some(peer) {
        paths::judge(context, owner, producer, peer).zip(context.views.running(owner, producer))
    } else {
        paths::outlet(context, owner).and_then(|outlet| Some((outlet.passage, outlet.view?)))
    };
    match found {
        Some((Passage::Open, view)) if view.ready > 0 => Passage::Open,
        Some((Passage::Blocked, _)) | None if paths::may_have_samples(context, producer) => Passage::Blocked,
        _ => Passage::Undecided,
    }
}

/// Cancels each trial whose substitute is down, so that its failover chooses a path that is known to work.
pub(crate) fn cancel_if_substitute_failed(state: &mut GroupState, context: PlanContext<'_>) {
    let is_interrupted = |key: &&HandoverKey| {
        let detour = state.owners().get(&key.producer).and_then(|owner| state.failed.detours.of(owner));
        !context.views.is_up(&key.from) && detour.is_some_and(|detour| detour.peers.contains_key(&key.producer))
    };
    let interrupted: Vec<HandoverKey> = state.handovers().keys().filter(is_interrupted).cloned().collect();
    for key in interrupted {
        if let Some(aggregator) = state.give_back(&key) {
            state.failed.detours.on_failed_handover(context, &aggregator, &key.producer);
        }
    }
}

/// Removes the moves onto a blocked path from `new_owners`. A producer that must leave its owner gets a substitute.
pub(crate) fn divert(
    new_owners: &mut BTreeMap<Name, Name>,
    state: &GroupState,
    blockages: &Blockages,
    context: PlanContext<'_>,
    candidates: &[Candidate],
    outcome: &mut PlanOutcome,
) -> Stays {
    let (cuts, now) = (state.failed.known_cuts(context), context.now.mono);
    let mut substitutes = None;
    let mut check_move = |producer: &Name, to: &mut Name| {
        let owner = state.owners().get(producer).filter(|owner| context.views.is_up(owner));
        let may_stay = owner.is_some_and(|owner| !context.drains.is_drained(owner));
        let Some(detour) = cuts.detour_for(to, producer) else {
            // A drained member that is the last resort gets the time to connect.
            let tried_until = owner.and(blockages.tried_until(producer)).filter(|time| now < *time);
            outcome.requeue_by(tried_until);
            return match blockages.holds(producer, to) {
                true if may_stay => Err(Stay::InSearch(to.clone())),
                true if tried_until.is_some() => Err(Stay::SubstituteConnects(to.clone())),
                _ => Ok(()),
            };
        };
        if !may_stay {
            let others = candidates.iter().filter(|each| {
                !cuts.separate(&each.name, producer) && (owner.is_none() || each.readiness().is_spare())
            });
            if let Some(other) =
                substitutes.get_or_insert_with(|| Substitutes::of(state)).choose(producer, others, state, context)
            {
                to.clone_from(other);
                return Ok(());
            }
        }
        let is_paused = now < detour.trial_at;
        if is_paused {
            outcome.requeue_by(detour.trial_at);
        }
        let Some(owner) = owner else { return Ok(()) };
        let stay = if is_paused {
            return Err(Stay::TrialNotDue(to.clone()));
        } else if blockages.is_searching(producer) {
            Stay::InSearch(to.clone())
        } else if (cuts.cut_off.contains(to) && blockages.contains(producer))
            || would_stay_idle(&cuts, context, to, producer)
        {
            Stay::CutOff(to.clone())
        } else {
            return Ok(());
        };
        // If the substitute has failed altogether, a repaired member has the only path.
        let is_stranded = blockages.is_unreached(producer, now)
            && detour.peers.contains_key(producer)
            && paths::delivering(context, owner).next().is_none();
        if is_stranded { Ok(()) } else { Err(stay) }
    };
    let mut stays = Stays::new();
    new_owners
        .retain(|producer, to| check_move(producer, to).map_err(|stay| stays.push((producer.clone(), stay))).is_ok());
    for (producer, owner) in state.owners().iter().filter(|_| !cuts.cut_off.is_empty()) {
        let is_connected = context.views.running(owner, producer).is_some_and(|view| view.is_connected);
        if is_connected || new_owners.contains_key(producer) || !would_stay_idle(&cuts, context, owner, producer) {
            continue;
        }
        let others =
            candidates.iter().filter(|each| !cuts.separate(&each.name, producer) && each.readiness().is_spare());
        let substitutes = substitutes.get_or_insert_with(|| Substitutes::of(state));
        if let Some(other) = substitutes.choose(producer, others, state, context) {
            new_owners.insert(producer.clone(), other.clone());
        }
    }
    // Balancing proposes no move to such a member, and so no trial.
    for home in candidates.iter().filter(|each| each.is_disconnected && state.failed.detours.bypasses(&each.name)) {
        let away = state.homes.iter().filter(|(producer, own)| {
            **own == home.name && state.owners().get(*producer) != Some(own) && !new_owners.contains_key(*producer)
        });
        stays.extend(away.map(|(producer, _)| (producer.clone(), Stay::HomeDisconnected(home.name.clone()))));
    }
    stays
}

/// Returns whether a producer is an aggregator without metric sets, and `member` is cut off. Such a producer has no
/// blockage, but its aggregator gets no work until a collector has connected.
fn would_stay_idle(cuts: &KnownCuts<'_>, context: PlanContext<'_>, member: &Name, producer: &Name) -> bool {
    let is_idle_aggregator = |daemon: &Name| {
        context.site.group_of(daemon).is_some()
            && paths::is_responsive(context, daemon)
            && paths::delivering(context, daemon).next().is_none()
    };
    // The member keeps its trials with the producers on which it has failed.
    cuts.detour_for(member, producer).is_some_and(|detour| !detour.peers.contains_key(producer))
        && context.daemon_of(producer).is_some_and(is_idle_aggregator)
}

/// Returns a finding for each member that others stand in for, because it cannot reach its neighbors.
pub(super) fn findings(state: &GroupState, context: PlanContext<'_>) -> Vec<Finding> {
    let finding = |aggregator: &Name| {
        let detour = state.failed.detours.of(aggregator);
        // This also finds an aggregator that an earlier maestro instance has bypassed.
        let is_bypassed = || {
            let returned_at = context.views.up(aggregator).and_then(|view| view.since);
            paths::is_isolated(context, aggregator)
                && returned_at.is_none_or(|time| context.now.mono >= time + RECONNECTION_TIME)
                && state.substitute_owners(aggregator).next().is_some()
        };
        let collector =
            blocked_collector(context, aggregator).filter(|_| detour.is_some_and(Detour::is_proven) || is_bypassed());
        let peers: NameSet = detour.into_iter().flat_map(Detour::proven_peers).chain(collector).cloned().collect();
        let is_stalled = paths::is_stalled(context, aggregator);
        if peers.is_empty() && !is_stalled {
            return None;
        }
        let (group, aggregator) = (context.name.clone(), aggregator.clone());
        let finding = Finding::new(move |all| DataPathBlocked {
            group: group.clone(),
            aggregator: aggregator.clone(),
            peers: all.objects,
            is_stalled,
        });
        Some(finding.with_objects(peers).without_delay())
    };
    context.up().map(|(name, _)| name).filter(|name| !context.drains.is_drained(name)).filter_map(finding).collect()
}
