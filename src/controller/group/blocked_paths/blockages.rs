//! Follows the producers whose owner responds to maestro, but gets no samples from them or cannot pass those on.

use std::collections::{BTreeMap, HashSet};

use tracing::debug;

use super::blockage::{Blockage, PeerState, SEARCH_TIME};
use super::paths::{self, Outlets, Passage, Path};
use super::scouting::Rounds;
use super::suspects::Suspects;
use crate::controller::group::failed_moves::RETRY_PAUSE;
use crate::controller::group::plan::{Interruption, PlanContext};
use crate::controller::group::state::GroupState;
use crate::util::{MonoTime, Name};

#[derive(Debug, Default)]
pub(in crate::controller::group) struct Blockages {
    pub(super) current: BTreeMap<Name, Blockage>,
    /// The blockages whose end has yet to be reported.
    pub(super) ended: Vec<Interruption>,
    pub(super) rounds: Rounds,
    suspects: Suspects,
    /// The producers that this instance has seen connected. A view forgets that with each move.
    once_connected: HashSet<Name>,
}

impl Blockages {
    /// Takes in the current views. Returns whether the group needs a plan.
    pub(super) fn update(&mut self, state: &mut GroupState, context: PlanContext<'_>) -> bool {
        let mut previous = std::mem::take(&mut self.current);
        let held = previous.values().filter(|blockage| blockage.holds_producer()).count();
        // A trial that is due waits for the end of the probation.
        let awaiting_trial: Vec<Name> = previous
            .keys()
            .filter(|producer| state.homes.get(*producer).is_some_and(|home| state.failed.detours.bypasses(home)))
            .cloned()
            .collect();
        let outlets: Outlets<'_> =
            context.up().filter_map(|(name, _)| Some((name, paths::outlet(context, name)?))).collect();
        let covered = covered_producers(state, context, &outlets, &previous);
        let connected: HashSet<&Name> =
            context.up().map(|(name, _)| name).filter(|name| paths::reaches_any(context, name)).collect();
        let mut cured = Vec::new();
        for (producer, owner) in state.owners() {
            let known = previous.remove(producer);
            let Some(path) = Path::of(context, &outlets, producer, owner) else { continue };
            if path.view.is_some_and(|view| view.is_connected) && !self.once_connected.contains(producer) {
                self.once_connected.insert(producer.clone());
            }
            // On a member that is cut off, an earlier attempt to connect can keep the producer from starting.
            let is_known_cut =
                || state.failed.detours.of(owner).is_some_and(|detour| detour.peers.contains_key(producer));
            let is_followed =
                known.is_some() || (path.passage == Passage::Blocked && (path.view.is_some() || is_known_cut()));
            if !is_followed {
                continue;
            }
            let has_history =
                known.as_ref().is_some_and(|known| known.peer_state != PeerState::Unknown || !known.failed.is_empty());
            // A daemon without a sign of life is probably off, unless its owner reaches no other either.
            let is_off = !has_history && !path.has_sign_of_life(context) && connected.contains(owner);
            let is_covered = covered.contains(producer);
            let loses_nothing = is_covered || !paths::may_have_samples(context, producer);
            // Scouts search for a daemon that was never seen only for as long as its first owner may be at fault.
            let has_cleared_owner = known.as_ref().is_some_and(|known| {
                known.peer_state == PeerState::Off && connected.contains(&known.origin) && !known.scouting.is_visiting()
            });
            if ((is_off || has_cleared_owner) && !self.once_connected.contains(producer)) || loses_nothing {
                if let Some(blockage) = known {
                    self.end(blockage, is_covered, state, context);
                }
                continue;
            }
            let mut blockage = known.unwrap_or_else(|| Blockage::new(producer, owner, &path, context));
            if is_off {
                blockage.peer_state = PeerState::Off;
            }
            blockage.follow_owner(context, owner);
            if blockage.is_cured_by_move(&path) {
                // An unmanaged daemon that has closed its connection may have restarted just in time for the substitute.
                // The handover back to its owner then decides.
                let mut at_fault = blockage.failed.clone();
                at_fault.retain(|owner, peer| {
                    blockage.was_stuck || context.views.is_up(peer) || !connected.contains(owner)
                });
                if blockage.has_just_advertised(&path) {
                    at_fault.keys().for_each(|member| self.suspects.add(member, producer, context.now.mono));
                } else {
                    cured.push((producer.clone(), at_fault));
                }
            } else if path.delivers() && *owner != blockage.origin && paths::is_stalled(context, &blockage.origin) {
                cured.push((producer.clone(), [(blockage.origin.clone(), path.peer.clone())].into()));
            }
            if blockage.record(&path, context) {
                self.current.insert(producer.clone(), blockage);
            } else {
                self.end(blockage, false, state, context);
            }
        }
        if self.once_connected.len() > state.owners().len() {
            self.once_connected.retain(|producer| state.owners().contains_key(producer));
        }
        for (producer, failed) in cured {
            for (aggregator, peer) in failed {
                let is_collector = context.daemon_of(&producer) != Some(&peer);
                if is_collector || context.views.is_up(&peer) || paths::is_stalled(context, &aggregator) {
                    state.failed.detours.add(&aggregator, &producer, &peer, context.now.mono + RETRY_PAUSE);
                } else {
                    state.failed.detours.add_unproven(&aggregator, &producer, &peer, context.now.mono);
                }
            }
        }
        self.suspects.judge(state, context);
        self.current.values().filter(|blockage| blockage.holds_producer()).count() < held
            || awaiting_trial.iter().any(|producer| !self.contains(producer))
            || self.may_move(state, context)
            || self.is_scouting_due(state, context)
    }

    fn end(&mut self, blockage: Blockage, is_covered: bool, state: &GroupState, context: PlanContext<'_>) {
        debug!("the blockage of {} has ended", blockage.producer);
        self.ended.extend(blockage.into_interruption(is_covered, state, context));
    }

    /// Returns the producers whose fetch has hung on `owner`, and that have yet to be moved.
    pub(super) fn stuck_on(&self, owner: &Name) -> impl Iterator<Item = &Name> {
        let is_waiting = move |each: &Blockage| {
            each.sender() == owner && each.was_stuck && !each.is_on_probation() && each.failed.is_empty()
        };
        self.current.iter().filter(move |(_, blockage)| is_waiting(blockage)).map(|(producer, _)| producer)
    }

    /// Takes up a blockage that an earlier maestro instance has seen. After the reconnection, its daemon looks as if it
    /// were off.
    pub(super) fn inherit(&mut self, context: PlanContext<'_>, producer: &Name, owner: &Name) {
        let path = Path::of(context, &Outlets::new(), producer, owner);
        if let Some(path) = path.filter(|path| path.passage == Passage::Blocked) {
            let blockage = Blockage {
                was_stuck: true,
                peer_state: PeerState::Seen,
                ..Blockage::new(producer, owner, &path, context)
            };
            self.current.insert(producer.clone(), blockage);
        }
    }

    /// Returns whether balancing must not give a producer to the member `to`. It would undo a move, or give an
    /// advertiser to the first aggregator that recovers from a common outage.
    pub(super) fn holds(&self, producer: &Name, to: &Name) -> bool {
        let may_return = |each: &Blockage| each.has_returned && each.origin == *to && !each.scouting.is_visiting();
        self.current.get(producer).is_some_and(|each| each.holds_producer() && !may_return(each))
    }

    /// Returns the producers that deliver nothing, although their owners have had the time to reach them.
    pub(in crate::controller::group) fn unreached(&self, now: MonoTime) -> impl Iterator<Item = &Name> {
        self.current.keys().filter(move |producer| self.is_unreached(producer, now))
    }

    pub(super) fn is_unreached(&self, producer: &Name, now: MonoTime) -> bool {
        self.current.get(producer).is_some_and(|each| {
            !each.is_on_probation()
                && (each.has_returned
                    || each.scouting.has_moved_last()
                    || (each.blocked_since().is_some() && now >= each.turn_since + SEARCH_TIME))
        })
    }

    pub(super) fn is_searching(&self, producer: &Name) -> bool {
        self.current.get(producer).is_some_and(Blockage::holds_producer)
    }

    /// Returns since when a producer has been losing its samples, through all reconnections and moves.
    pub(in crate::controller::group) fn since(&self, producer: &Name) -> Option<MonoTime> {
        let blockage = self.current.get(producer).filter(|each| !each.is_on_probation())?;
        let has_moved = blockage.peer_state == PeerState::Off || blockage.scouting.has_begun();
        (blockage.is_serious() || has_moved).then_some(blockage.since)
    }

    /// Returns whether a producer's own link is the likely fault, because it has failed on a member that reaches others.
    pub(in crate::controller::group) fn points_to_source(&self, producer: &Name, context: PlanContext<'_>) -> bool {
        self.current.get(producer).is_some_and(|each| {
            let mut tried = each.failed.keys().chain([each.sender()]);
            tried.any(|member| paths::delivering(context, member).next().is_some())
        })
    }

    pub(super) fn contains(&self, producer: &Name) -> bool {
        self.current.contains_key(producer)
    }

    /// Returns by when the current substitute should have reached a producer; `None` if it has not been moved.
    pub(super) fn tried_until(&self, producer: &Name) -> Option<MonoTime> {
        let moved =
            self.current.get(producer).filter(|each| !each.failed.is_empty() && !each.scouting.has_moved_last());
        moved.map(|blockage| blockage.turn_since + SEARCH_TIME)
    }
}

/// Returns the producers that lose nothing, because their previous owner still delivers them.
fn covered_producers<'s>(
    state: &'s GroupState,
    context: PlanContext<'s>,
    outlets: &Outlets<'s>,
    blockages: &BTreeMap<Name, Blockage>,
) -> HashSet<&'s Name> {
    let delivering = state.handovers().keys().filter(|key| {
        // A collector that is reconnecting or down shows no outlet, which does not mean that its path works again.
        let unreached = blockages.get(&key.producer).and_then(|blockage| blockage.failed.get(&key.from));
        let is_unproven = unreached.is_some_and(|peer| context.daemon_of(&key.producer) != Some(peer))
            && !outlets.contains_key(&key.from);
        let path = Path::of(context, outlets, &key.producer, &key.from);
        !is_unproven && path.is_some_and(|path| path.delivers())
    });
    delivering.flat_map(|key| state.successors(context.group, &key.producer)).map(|(producer, _)| producer).collect()
}
