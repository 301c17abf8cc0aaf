//! Moves the producers that stay blocked to members that have been delivering meanwhile.
//!
//! Each member is tried once. If all of them fail, the fault is probably the producer's, and it returns to the
//! member that last delivered it. Whatever it has tried, it does not stay on a member that is known to be cut off.
//! [`super::scouts`] continue the search from there.

use std::collections::BTreeMap;
use std::time::Duration;

use super::blockage::{Blockage, CONFIRMATION, PeerState};
use super::blockages::Blockages;
use super::paths;
use super::stays::{Stay, Stays};
use super::witnesses::Witness;
use crate::controller::group::assignments;
use crate::controller::group::failed_moves::KnownCuts;
use crate::controller::group::plan::{PlanContext, PlanOutcome};
use crate::controller::group::state::{Cause, GroupState, HandoverKey, Moves};
use crate::controller::group::substitutes::Substitutes;
use crate::controller::group::takeover::Takeovers;
use crate::placement::Candidate;
use crate::report::catalog::events::failover::BlockedProducersMoved;
use crate::util::{ExponentialBackoff, MonoTime, Name, NameSet};

/// The turn of each owner. The first includes a reconnection, and outlasts the 16 s in which TCP closes the connections
/// of an idle member that is cut off too.
pub(super) const TURN: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_secs(20), max: Duration::from_mins(5) };
/// Either level can bypass a blocked connection between two aggregators. The one that is less likely to be at fault
/// waits this much longer.
const PRECEDENCE: Duration = Duration::from_secs(12);
/// Only a survey shows that the other members deliver, and a large cluster has one only every minute. A new blockage
/// therefore asks for them this often, during its first turns.
const SURVEY_INTERVAL: Duration = Duration::from_secs(10);
const SURVEY_PERIOD: Duration = Duration::from_mins(2);

impl Blockages {
    /// Gives each producer whose owner has had its turn to another member.
    pub(crate) fn move_overdue(
        &mut self,
        state: &mut GroupState,
        context: PlanContext<'_>,
        candidates: &[Candidate],
        takeovers: &Takeovers,
        outcome: &mut PlanOutcome,
    ) -> Stays {
        let now = context.now.mono;
        let (mut moves, mut peers) = (Moves::default(), BTreeMap::new());
        let (chosen, stays) = self.choose_moves(state, context, candidates, takeovers, outcome);
        for (producer, to) in chosen {
            let Some(blockage) = self.current.get_mut(&producer) else { continue };
            let from = &blockage.owner;
            state.failed.detours.on_failed_turn(from, &producer, now);
            state.begin_handover(HandoverKey::new(&producer, from), to, Cause::Retry, now);
            moves.add(from, to, &producer);
            peers.insert(producer, blockage.peer.clone());
            blockage.has_returned = false;
            blockage.pass_to(to, true, now);
        }
        for moving in moves.into_grouped() {
            let peers: NameSet = moving.producers.iter().filter_map(|producer| peers.get(producer)).cloned().collect();
            // The previous owner has delivered nothing that could arrive twice.
            outcome.boost_first_start(&moving.to, moving.producers.clone());
            outcome.events.push(BlockedProducersMoved { group: context.name.clone(), moving, peers }.into());
        }
        stays
    }

    /// Returns the next owner of each overdue producer that has one, and why the other producers stay.
    fn choose_moves<'c>(
        &self,
        state: &GroupState,
        context: PlanContext<'_>,
        candidates: &'c [Candidate],
        takeovers: &Takeovers,
        outcome: &mut PlanOutcome,
    ) -> (Vec<(Name, &'c Name)>, Stays) {
        let cuts = state.failed.known_cuts(context);
        let (mut overdue, mut stays) = (Vec::new(), Stays::new());
        for blockage in self.current.values() {
            match blockage.next_move_at(context, &cuts) {
                Ok(time) if time <= context.now.mono => overdue.push(blockage),
                later => {
                    outcome.requeue_by(later.as_ref().ok().copied());
                    stays.push((blockage.producer.clone(), later.err().unwrap_or(Stay::TurnLasts)));
                }
            }
        }
        if overdue.is_empty() {
            return (Vec::new(), stays);
        }
        let witnesses = self.witnesses(state, context, candidates);
        let mut substitutes = Substitutes::of(state);
        let mut guests = self.guests(state, context);
        let mut moves = Vec::new();
        for blockage @ Blockage { producer, .. } in overdue {
            let mut choose =
                |members: Vec<&'c Candidate>| substitutes.choose(producer, members.into_iter(), state, context);
            let mut search = || {
                if takeovers.retries(producer, context) {
                    return Err(Stay::InFailover);
                }
                blockage.check_moves_left(context)?;
                let mut untried = blockage.untried(&witnesses, context, candidates);
                if untried.is_empty() {
                    return Err(Stay::NoWitness);
                }
                if blockage.evidence.is_silent_without_cause() {
                    untried.retain(|each| guests.has_room(&each.name, producer, state));
                }
                let stay = if untried.is_empty() { Stay::NoRoom } else { Stay::NoSubstitute };
                choose(untried).inspect(|to| guests.add(to, producer, state)).ok_or(stay)
            };
            match search().or_else(|stay| choose(blockage.fallbacks(candidates, &cuts)).ok_or(stay)) {
                Ok(to) => moves.push((producer.clone(), to)),
                Err(stay) => stays.push((producer.clone(), stay)),
            }
        }
        (moves, stays)
    }

    pub(super) fn may_move(&self, state: &GroupState, context: PlanContext<'_>) -> bool {
        let cuts = state.failed.known_cuts(context);
        self.current.values().any(|blockage| blockage.next_move_at(context, &cuts).is_ok())
    }

    pub(crate) fn next_survey_at(&self, now: MonoTime) -> Option<MonoTime> {
        let is_new = |blockage: &Blockage| blockage.blocked_since().is_some() && now < blockage.since + SURVEY_PERIOD;
        self.current.values().any(is_new).then(|| now + SURVEY_INTERVAL)
    }
}

impl Blockage {
    /// Returns when the owner's turn ends, or why no move could help.
    pub(super) fn next_move_at(&self, context: PlanContext<'_>, cuts: &KnownCuts<'_>) -> Result<MonoTime, Stay> {
        if paths::is_stalled(context, &self.peer) {
            return Err(Stay::PeerStalled(self.peer.clone()));
        }
        if self.scouting.is_visiting() {
            return Err(Stay::Visiting);
        }
        let undecided = if context.is_overloaded { Stay::Overloaded } else { Stay::NotBlocked };
        let confirmed_at = self.blocked_since().ok_or(undecided)? + CONFIRMATION;
        let turn = match self.check_moves_left(context) {
            _ if cuts.separate(&self.owner, &self.producer) => TURN.initial,
            Ok(()) => {
                let turn = TURN.delay(u32::try_from(self.failed.len()).unwrap_or(u32::MAX).max(1));
                if self.is_other_level_suspected(context) { turn + PRECEDENCE } else { turn }
            }
            Err(_) if self.owes_return() => TURN.initial,
            Err(stay) => return Err(stay),
        };
        Ok(confirmed_at.max(self.turn_since + turn))
    }

    fn check_moves_left(&self, context: PlanContext<'_>) -> Result<(), Stay> {
        if self.peer_state == PeerState::Off {
            return Err(Stay::CountsAsOff);
        }
        let (max_moves, stay) = if self.evidence.is_silent() {
            (1, Stay::TriedOnce)
        } else {
            (context.group.aggregators.len() - 1, Stay::TriedAll)
        };
        if self.failed.len() < max_moves { Ok(()) } else { Err(stay) }
    }

    fn owes_return(&self) -> bool {
        self.owner != self.origin && self.failed.contains_key(&self.origin) && !self.has_returned
    }

    /// Returns the members with which the search can continue.
    fn untried<'c>(
        &self,
        witnesses: &[Witness<'c>],
        context: PlanContext<'_>,
        candidates: &[Candidate],
    ) -> Vec<&'c Candidate> {
        // A drained member is the last resort, as in a failover, but not for a single node that may be at fault.
        let has_spare = candidates.iter().any(|each| each.name != self.owner && each.readiness().is_spare());
        let may_use_drained = !has_spare
            && (context.site.group_of(&self.peer).is_some()
                || paths::delivering(context, &self.owner).next().is_none());
        // The first members to recover from a common outage would get all nodes that are still off. Scouts find those.
        let is_left_to_scouts =
            self.evidence.is_silent_without_cause() && !assignments::always_names_producers(context);
        let qualified = witnesses.iter().filter(|witness| {
            if is_left_to_scouts && !witness.candidate.is_drained {
                witness.has_delivered_since(self.since, context.now.mono)
            } else {
                witness.has_worked_since(self.since, context.now.mono)
            }
        });
        let untried = qualified.map(|witness| witness.candidate).filter(|each| {
            each.name != self.owner && !self.failed.contains_key(&each.name) && (!each.is_drained || may_use_drained)
        });
        untried.collect()
    }

    /// Returns the members on which the producer should wait for the end of its fault; none if its owner is as good.
    fn fallbacks<'c>(&self, candidates: &'c [Candidate], cuts: &KnownCuts<'_>) -> Vec<&'c Candidate> {
        let usable = candidates.iter().filter(|each| {
            each.readiness().is_spare() && !each.is_disconnected && !cuts.separate(&each.name, &self.producer)
        });
        let (origin, others): (Vec<_>, Vec<_>) = usable.partition(|each| each.name == self.origin);
        if cuts.separate(&self.owner, &self.producer) {
            if origin.is_empty() { others } else { origin }
        } else if self.owes_return() {
            origin
        } else {
            Vec::new()
        }
    }

    /// Of two aggregators, the collecting one is suspected if it gets samples from no other.
    fn is_other_level_suspected(&self, context: PlanContext<'_>) -> bool {
        let gets_samples = |collector: &Name| paths::delivering(context, collector).next().is_some();
        if context.daemon_of(&self.producer) == Some(&self.peer) {
            context.site.group_of(&self.peer).is_some() && gets_samples(&self.owner)
        } else {
            !gets_samples(&self.peer)
        }
    }
}
