//! Decides which of a daemon's needed changes are sent now, and why each other one waits.
//!
//! Each filter returns a [`Wait`] for the changes that it holds. A change that must follow others names them in
//! [`Change::after`], and [`GatedChanges::resolve`] applies that order after the last filter. No filter therefore knows
//! of another. Nothing is queued: each reconciliation derives the changes again, and passes them through all filters.
//!
//! | Change | Waits for | Filter |
//! |---|---|---|
//! | Adds a policy to a store that lacks its configuration | That configuration | [`is_premature_policy`] |
//! | Stops or starts a sampler plugin | A report that shows no hang | [`hung_plugins`] |
//! | Would leave an object in a state that the next maestro cannot see | A write of the checkpoint | [`intents`] |
//! | Was refused, or had no effect | Its retry | [`retries`] |
//! | Removes an updater that is being replaced | The first tick of its successor, or a bridge for its pushes | [`succession`] |
//! | Deletes metric sets, or stops a policy of a fragile store | A gap between ticks, or the end of a store's updates | [`ticks`] |
//! | Stops something during a conflict with another writer | The end of the backoff | [`conflicts`] |
//! | Deletes a temporary updater | At least a second after its stop | [`stopped_boosts`] |
//!
//! The filters that need the state of other daemons come last. [`crate::controller::routing`] applies them.
//!
//! | Change | Waits for | Filter |
//! |---|---|---|
//! | Unloads a plugin whose sets a boost fetches into a fragile store | The end of the boost | `repairs::boost_guard` |
//! | Ends a handover whose sets were looked up on both paths | The disconnection of the old path | `group::handover_progress` |

mod changes;
mod conflicts;
mod context;
mod hung_plugins;
mod intents;
mod log;
mod retries;
mod stopped_boosts;
mod succession;
mod ticks;
mod wait;

pub(crate) use self::changes::GatedChanges;
pub(super) use self::context::GateContext;
pub(crate) use self::succession::Rescheduled;
pub(super) use self::succession::has_other_offset;
pub(crate) use self::wait::{Reason, Span, Wait};

pub(super) use self::conflicts::ConflictBackoff;
use self::hung_plugins::HungPluginGuard;
pub(super) use self::intents::Intents;
use self::log::WaitLog;
use self::retries::Retries;
use self::stopped_boosts::StoppedBoosts;
use self::ticks::StopPriority;
use crate::desired::{Change, DaemonConfig, WriteAhead, is_premature_policy};

/// The state of one daemon's filters.
#[derive(Debug, Default)]
pub(super) struct Gate {
    pub(super) hung_plugins: HungPluginGuard,
    pub(super) intents: Intents,
    pub(super) retries: Retries,
    stopped_boosts: StoppedBoosts,
    pub(super) stop_priority: StopPriority,
    pub(super) conflicts: ConflictBackoff,
    pub(super) log: WaitLog,
}

/// What a daemon needs.
#[derive(Default)]
pub(super) struct Needs {
    pub(super) changes: Vec<Change>,
    /// The restarts of plugins that have stopped. [`crate::controller::sampling`] has checked that they cannot block.
    pub(super) restarts: Vec<Change>,
}

impl Gate {
    /// Applies the daemon's own filters to the changes that lead to `config`.
    pub(super) fn review(
        &mut self,
        needs: Needs,
        config: &DaemonConfig,
        other_levels: Rescheduled,
        context: GateContext<'_>,
    ) -> GatedChanges {
        let now = context.now.mono;
        let mut changes: GatedChanges = needs.changes.into_iter().collect();
        changes.hold(|change| {
            is_premature_policy(change, config, context.observed, context.last_applied, context.numbering)
                .then(|| Wait::new(Reason::StoreConfig, Span::Indefinite, None))
        });
        self.hung_plugins.review(changes.due(), context.sampling, now);
        changes.hold(|change| self.hung_plugins.wait_of(change));
        let (starts, reloads): (Vec<_>, Vec<_>) =
            needs.restarts.into_iter().partition(|restart| restart.write_ahead == WriteAhead::No);
        reloads.into_iter().for_each(|restart| changes.add_unless_covered(restart));
        self.retries.set_needed(changes.due().chain(&starts), now);
        self.intents.review(changes.due(), now);
        changes.hold(self.intents.filter(now));
        // A plugin that has stopped does not stay so because its reload waits for the checkpoint.
        starts.into_iter().for_each(|restart| changes.add_unless_covered(restart));
        changes.hold(|change| self.retries.wait_of(change, now));
        changes.hold(|change| succession::wait_of(change, config, other_levels, context));
        changes.hold(self.stop_priority.filter(context));
        let backoff = self.conflicts.wait_of_stops(changes.releasable(), context.view.in_sync, now);
        changes.hold(|change| backoff.clone().filter(|_| change.stops_something()));
        self.stopped_boosts.review(context.observed, now);
        let may_hurry = context.boosts.is_exiting() || !changes.releasable().all(Change::only_deletes_boost);
        changes.hold(|change| self.stopped_boosts.wait_of(change, may_hurry, now));
        changes
    }

    /// Lifts the backoffs that could delay a new assignment or configuration.
    pub(super) fn on_desired_state_changed(&mut self) {
        self.conflicts.arm_bypass();
        self.retries.on_desired_state_changed();
    }
}
