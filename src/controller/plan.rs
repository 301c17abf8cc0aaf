//! The input and the output of the planner of a group.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::checkpoint::Checkpoint;
use super::drains::Drains;
use super::settings::Settings;
use super::update_schedule::UpdateSchedule;
use super::view::{DaemonView, DaemonViews, Health};
use crate::cluster::{AggregatorGroup, Share};
use crate::desired::{Assignment, Site};
use crate::facts::{Fact, Moving};
use crate::notation::Name;
use crate::notation::time::{MonoTime, Now, earlier};

#[derive(Clone, Copy)]
pub(super) struct PlanContext<'a> {
    pub(super) name: &'a Name,
    pub(super) group: &'a AggregatorGroup,
    pub(super) site: &'a Site,
    pub(super) schedule: &'a UpdateSchedule,
    pub(super) views: &'a dyn DaemonViews,
    /// Aggregators of all groups that do not answer, and whose work others have taken over.
    pub(super) replaced: &'a BTreeSet<Name>,
    /// It knows which producers have left the configuration.
    pub(super) checkpoint: &'a Checkpoint,
    /// The daemons that no aggregator may be connected to now.
    pub(super) disconnections: &'a BTreeMap<Name, Disconnection>,
    /// Aggregators that should have no work, and hand over what they have.
    pub(super) drains: &'a Drains,
    /// How many producers aggregators have memory for, where that is less than their group has.
    pub(super) producer_limits: &'a BTreeMap<Name, u32>,
    pub(super) settings: &'a Settings,
    /// Whether the groups that it collects from have their metric sets.
    pub(super) is_upstream_ready: bool,
    /// Whether the group is balanced by what the metric sets weigh.
    pub(super) is_weighed: bool,
    /// Until when no hand-over may begin, because producers are being handed over on the level above or below.
    pub(super) handovers_blocked_until: Option<MonoTime>,
    pub(super) now: Now,
}

impl<'a> PlanContext<'a> {
    /// The aggregators of the group that are up.
    pub(super) fn up(self) -> impl Iterator<Item = (&'a Name, &'a DaemonView)> {
        self.group.aggregators.iter().filter_map(move |name| Some((name, self.views.up(name)?)))
    }

    /// The view of the daemon that a configured producer stands for.
    pub(super) fn source(self, producer: &Name) -> Option<&'a DaemonView> {
        self.views.of(&self.group.producers.get(producer)?.daemon)
    }

    /// Whether the daemon of a producer is known to be down.
    pub(super) fn is_down(self, producer: &Name) -> bool {
        self.source(producer).is_some_and(|view| view.health == Health::Down)
    }

    /// The share that a producer is; `None` for a whole one.
    pub(super) fn share(self, producer: &Name) -> Option<&'a Share> {
        self.group.producers.get(producer)?.share.as_ref()
    }
}

/// The result of planning a group.
#[derive(Debug, Default)]
pub(super) struct PlanOutcome {
    /// The aggregators whose assignment has changed, with the new assignment.
    pub(super) assignments: Vec<(Name, Arc<Assignment>)>,
    /// Producers whose sets reach their aggregator, or the levels above, by another way from now on.
    pub(super) moved: Vec<(MovePhase, Moving)>,
    pub(super) facts: Vec<Fact>,
    pub(super) taken_over: Vec<CompletedTakeover>,
    /// Aggregators that are to have no connection while they give producers up.
    pub(super) to_disconnect: BTreeSet<Name>,
    /// The group waits for metric sets that its aggregators do not have yet.
    pub(super) awaits_sets: bool,
    /// When to plan again although nothing else has changed.
    pub(super) requeue_at: Option<MonoTime>,
    /// Some producers belong to another aggregator from now on, or to none: the checkpoint has to note that.
    pub(super) homes_changed: bool,
}

impl PlanOutcome {
    /// Has the group planned again by that time.
    pub(super) fn requeue_by(&mut self, at: impl Into<Option<MonoTime>>) {
        self.requeue_at = earlier(self.requeue_at, at.into());
    }
}

/// All that a lost aggregator had is collected again.
#[derive(Debug)]
pub(super) struct CompletedTakeover {
    pub(super) aggregator: Name,
    /// Since when each of its producers has had ready metric sets on another one, on the monotonic clock.
    pub(super) ready_at: BTreeMap<Name, MonoTime>,
    /// It lacks what was lost meanwhile.
    pub(super) fact: Fact,
}

/// How far a move is. That decides where the sets have to be fetched quickly.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum MovePhase {
    /// The former aggregator is lost. The sets are fetched quickly on the new one and on the levels above.
    Lost,
    /// The new aggregator starts the producers. Their sets are fetched quickly there.
    Starting,
    /// The new aggregator has taken over, and the former one is told to stop. The sets are fetched quickly on the
    /// levels above.
    TakenOver,
}

/// The aggregators have no connection to a daemon while others make their changes.
#[derive(Debug)]
pub(super) struct Disconnection {
    /// When it ends at the latest.
    pub(super) until: MonoTime,
    /// All connections have ended.
    pub(super) is_complete: bool,
    /// The daemons whose changes wait for that, and whether the changes have been sent.
    pub(super) waiting: BTreeMap<Name, bool>,
}
