//! Follows the producers whose owner responds to maestro, but gets no samples from them or cannot pass those on.

use std::collections::{BTreeMap, HashSet};

use tracing::debug;

use super::blockage::{Blockage, PeerState, SEARCH_TIME};
use super::evidence::Evidence;
use super::paths::{self, Outlets, Passage, Path};
use super::scouting::Rounds;
use super::stays::{Stay, Stays};
use super::suspects::Suspects;
use super::verdicts::{self, Blame, Cure, Delivery, Failure, Life, Presence};
use crate::controller::group::failed_moves::RETRY_PAUSE;
use crate::controller::group::plan::{Interruption, PlanContext};
use crate::controller::group::state::GroupState;
use crate::util::{MonoTime, Name};

#[derive(Debug, Default)]
pub(crate) struct Blockages {
    pub(super) current: BTreeMap<Name, Blockage>,
    /// The blockages whose end has yet to be reported.
    pub(super) ended: Vec<Interruption>,
    pub(super) rounds: Rounds,
    suspects: Suspects,
    /// The producers that this instance has seen connected. A view forgets that with each move.
    once_connected: HashSet<Name>,
}

/// What a check has found for the whole group.
struct Survey<'a> {
    context: PlanContext<'a>,
    /// The producers that lose nothing, because their previous owner still delivers them.
    covered: HashSet<&'a Name>,
    /// The members that reach any of their producers.
    connected: HashSet<&'a Name>,
}

/// A member that has failed to reach a neighbor for a producer, which another member now delivers.
struct Culprit {
    member: Name,
    producer: Name,
    peer: Name,
    blame: Blame,
}

impl Blockages {
    /// Takes in the current views. Returns whether the group needs a plan, and the blocked producers that it does not follow.
    pub(super) fn update(&mut self, state: &mut GroupState, context: PlanContext<'_>) -> (bool, Stays) {
        let holding = |blockages: &Blockages| blockages.current.values().filter(|each| each.holds_producer()).count();
        let held = holding(self);
        // A trial that is due waits for the end of the probation.
        let has_bypassed_home =
            |producer: &&Name| state.homes.get(*producer).is_some_and(|home| state.failed.detours.bypasses(home));
        let awaiting_trial: Vec<Name> = self.current.keys().filter(has_bypassed_home).cloned().collect();

        let (culprits, unfollowed) = self.check_producers(state, context);
        for Culprit { member, producer, peer, blame } in culprits {
            match blame {
                Blame::Proven => state.failed.detours.add(&member, &producer, &peer, context.now.mono + RETRY_PAUSE),
                Blame::Unproven => state.failed.detours.add_unproven(&member, &producer, &peer, context.now.mono),
            }
        }
        self.suspects.judge(state, context);
        let needs_plan = holding(self) < held
            || awaiting_trial.iter().any(|producer| !self.contains(producer))
            || self.may_move(state, context)
            || self.is_scouting_due(state, context);
        (needs_plan, unfollowed)
    }

    /// Begins, continues or ends the blockage of each producer.
    fn check_producers(&mut self, state: &GroupState, context: PlanContext<'_>) -> (Vec<Culprit>, Stays) {
        let mut previous = std::mem::take(&mut self.current);
        let outlets: Outlets<'_> =
            context.up().filter_map(|(name, _)| Some((name, paths::outlet(context, name)?))).collect();
        let survey = Survey {
            context,
            covered: covered_producers(state, context, &outlets, &previous),
            connected: context.up().map(|(name, _)| name).filter(|name| paths::reaches_any(context, name)).collect(),
        };
        let (mut culprits, mut unfollowed) = (Vec::new(), Stays::new());
        for (producer, owner) in state.owners() {
            let known = previous.remove(producer);
            let Some(path) = Path::of(context, &outlets, producer, owner) else {
                unfollowed.extend(known.map(|known| (known.producer, Stay::OwnerUnresponsive)));
                continue;
            };
            if path.view.is_some_and(|view| view.is_connected) && !self.once_connected.contains(producer) {
                self.once_connected.insert(producer.clone());
            }
            let is_known_cut = state.failed.detours.of(owner).is_some_and(|detour| detour.peers.contains_key(producer));
            if known.is_none() && !verdicts::is_followed(path.passage, path.view.is_some(), is_known_cut) {
                unfollowed.extend((path.passage == Passage::Blocked).then(|| (producer.clone(), Stay::NotStarted)));
                continue;
            }

            let origin = known.as_ref().map_or(owner, |known| &known.origin);
            let evidence = Evidence::gather(context, Some(path.peer), path.view, origin);
            let presence = self.life_of(producer, owner, known.as_ref(), evidence, &survey).presence();
            let is_covered = survey.covered.contains(producer);
            let stay = match presence {
                _ if is_covered => Some(Stay::Covered),
                _ if !paths::may_have_samples(context, producer) => Some(Stay::NoSamples),
                Presence::NeverSeen => Some(Stay::NeverSeen),
                Presence::Off | Presence::Unchanged => None,
            };
            if let Some(stay) = stay {
                unfollowed.push((producer.clone(), stay));
                if let Some(blockage) = known {
                    self.end(blockage, is_covered, state, context);
                }
                continue;
            }

            let mut blockage = known.unwrap_or_else(|| Blockage::new(producer, owner, &path, context));
            if presence == Presence::Off {
                blockage.peer_state = PeerState::Off;
            }
            blockage.follow_owner(context, owner);
            match blockage.delivery(&path, evidence).map(Delivery::cure) {
                Some(Cure::ByMove) => culprits.extend(survey.culprits(&blockage)),
                Some(Cure::Deferred) => {
                    survey
                        .culprits(&blockage)
                        .for_each(|each| self.suspects.add(&each.member, producer, context.now.mono));
                }
                Some(Cure::OfStall) => {
                    let (member, peer) = (blockage.origin.clone(), path.peer.clone());
                    culprits.push(Culprit { member, producer: producer.clone(), peer, blame: Blame::Proven });
                }
                Some(Cure::Inconclusive) | None => {}
            }
            if blockage.record(&path, evidence, context) {
                self.current.insert(producer.clone(), blockage);
            } else {
                self.end(blockage, false, state, context);
            }
        }
        if self.once_connected.len() > state.owners().len() {
            self.once_connected.retain(|producer| state.owners().contains_key(producer));
        }
        (culprits, unfollowed)
    }

    fn life_of(
        &self,
        producer: &Name,
        owner: &Name,
        known: Option<&Blockage>,
        evidence: Evidence,
        survey: &Survey<'_>,
    ) -> Life {
        Life {
            has_no_sign: evidence.has_no_sign_of_life(),
            has_history: known.is_some_and(|known| known.peer_state != PeerState::Unknown || !known.failed.is_empty()),
            was_ever_connected: self.once_connected.contains(producer),
            owner_reaches_others: survey.connected.contains(owner),
            has_cleared_origin: known.is_some_and(|known| {
                known.peer_state == PeerState::Off
                    && survey.connected.contains(&known.origin)
                    && !known.scouting.is_visiting()
            }),
        }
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
    pub(crate) fn unreached(&self, now: MonoTime) -> impl Iterator<Item = &Name> {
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
    pub(crate) fn since(&self, producer: &Name) -> Option<MonoTime> {
        let blockage = self.current.get(producer).filter(|each| !each.is_on_probation())?;
        let has_moved = blockage.peer_state == PeerState::Off || blockage.scouting.has_begun();
        (blockage.is_serious() || has_moved).then_some(blockage.since)
    }

    /// Returns whether a producer's own link is the likely fault, because it has failed on a member that reaches others.
    pub(crate) fn points_to_source(&self, producer: &Name, context: PlanContext<'_>) -> bool {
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

impl Survey<'_> {
    /// Returns those earlier owners of a cured producer that are to blame.
    fn culprits(&self, blockage: &Blockage) -> impl Iterator<Item = Culprit> {
        blockage.failed.iter().filter_map(|(member, peer)| {
            let failure = Failure {
                was_stuck: blockage.was_stuck,
                peer_responds: self.context.views.is_up(peer),
                peer_is_collector: self.context.daemon_of(&blockage.producer) != Some(peer),
                member_reaches_others: self.connected.contains(member),
                member_is_stalled: paths::is_stalled(self.context, member),
            };
            let (blame, producer) = (failure.blame()?, blockage.producer.clone());
            Some(Culprit { member: member.clone(), producer, peer: peer.clone(), blame })
        })
    }
}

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
