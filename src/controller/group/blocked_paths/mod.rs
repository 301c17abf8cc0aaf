//! Moves the producers whose owner responds to maestro but does not deliver them, and brings them back.
//!
//! A reconnection comes first ([`crate::controller::repairs::connection_repair`]). On an aggregator whose updaters have
//! stalled, all paths count as blocked.
//!
//! Nothing moves for a hung or idle plugin, full set memory, duplicate set names, a paused daemon or an overloaded
//! maestro, or while no member delivers. A drained member is the last resort, and not for single samplers.
//!
//! A sampler without `maestro_comm` may be off, so its first search has only one try. If maestro has not seen it
//! connected, it counts as off and is not searched for, unless its aggregator reaches no other either. Add no
//! further rule for such samplers: `maestro_comm` is the remedy.
//!
//! | File | Responsibility |
//! |---|---|
//! | [`paths`] | Judges whether samples pass a connection |
//! | [`evidence`] | Gathers what shows that a neighbor is running, and defines "may be off" |
//! | [`verdicts`] | Decides who is followed, off, cured and blamed |
//! | [`blockage`] | The phases of one producer that delivers nothing |
//! | [`blockages`] | Finds those producers, and the members that a move shows to be at fault |
//! | [`witnesses`] | Finds the members whose own paths seem to work |
//! | [`moves`] | Searches those for a working path |
//! | [`scouts`] | Continues a search that has failed, at a bounded cost |
//! | [`scouting`] | The state of that search |
//! | [`losses`] | Decides whether a blockage has lost samples that nothing else reports |
//! | [`suspects`] | Defers the verdict on a member while an advertiser may still be connecting to it |
//! | [`trials`] | Keeps producers away from the members at fault, until their paths work again |
//! | [`stays`] | Names why a producer does not move. `--debug` logs that as `PRODUCER stays on OWNER: REASON` |
//!
//! This file has the planner's methods. Paths also change between plans, and outlast a maestro instance.

mod blockage;
pub(super) mod blockages;
pub(super) mod evidence;
mod guests;
mod losses;
mod moves;
pub(super) mod paths;
mod scouting;
mod scouts;
pub(super) mod stays;
mod suspects;
pub(super) mod trials;
mod verdicts;
mod witnesses;

use super::plan::{Interruption, PlanContext, PlanOutcome};
use super::{GroupPlanner, surplus_sources};
use crate::controller::checkpoint::BlockedPaths;
use crate::controller::facts::finding::Finding;
use crate::placement::Candidate;
use crate::util::{MonoTime, Name};

impl GroupPlanner {
    /// Records which paths are blocked, which can change without a plan. Returns whether the group needs one.
    pub(crate) fn check_paths(&mut self, context: PlanContext<'_>) -> bool {
        let (has_blockages, unfollowed) = self.blockages.update(&mut self.state, context);
        self.stay_log.record(unfollowed, &self.state);
        trials::update(&mut self.state, context) || has_blockages || surplus_sources::need_plan(&self.state, context)
    }

    /// Moves the blocked producers whose turn or round has come.
    pub(super) fn search_paths(
        &mut self,
        context: PlanContext<'_>,
        candidates: &[Candidate],
        outcome: &mut PlanOutcome,
    ) {
        self.stay_log.begin_plan();
        self.check_paths(context);
        let stays = self.blockages.move_overdue(&mut self.state, context, candidates, &self.takeovers, outcome);
        self.stay_log.record(stays, &self.state);
        let stays = self.blockages.scout(&mut self.state, context, candidates, &self.takeovers, outcome);
        self.stay_log.record(stays, &self.state);
    }

    pub(crate) fn take_interruptions(&mut self, is_due: impl Fn(&Interruption) -> bool) -> Vec<Interruption> {
        self.blockages.ended.extract_if(.., |each| is_due(each)).collect()
    }

    pub(crate) fn path_findings(&self, context: PlanContext<'_>) -> Vec<Finding> {
        trials::findings(&self.state, context)
    }

    /// Lets the next plan try an aggregator that has failed to take or to deliver producers.
    pub(crate) fn allow_trial(&mut self, aggregator: &Name, now: MonoTime) {
        self.state.failed.allow_trial(aggregator, now);
        self.blockages.request_scouts(aggregator);
    }

    /// Returns what the checkpoint should say about a member; `None` before the first plan.
    pub(crate) fn blocked_paths(&self, member: &Name) -> Option<BlockedPaths> {
        let bypassed = self.state.failed.detours.of(member).into_iter().flat_map(|detour| &detour.peers);
        self.is_placed().then(|| BlockedPaths::new(self.blockages.stuck_on(member), bypassed))
    }

    /// Takes up the blocked paths of the checkpoint. They may have been repaired since, so each gets a trial.
    pub(super) fn inherit_paths(&mut self, context: PlanContext<'_>) {
        for member in &context.group.aggregators {
            let Some(paths) = context.checkpoint.blocked_paths(member) else { continue };
            for producer in paths.stuck.iter().filter(|producer| self.state.owners().get(*producer) == Some(member)) {
                self.blockages.inherit(context, producer, member);
            }
            for (producer, peer) in &paths.bypassed {
                self.state.failed.detours.add(member, producer, peer, context.now.mono);
            }
            self.state.failed.allow_trial(member, context.now.mono);
        }
        scouts::end_inherited_visits(&mut self.state, context);
    }
}
