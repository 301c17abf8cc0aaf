//! Decides how long a clean stop of maestro waits for the boosts. One that stays runs until the next maestro deletes it.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::controller::daemon::{ExitStage, Reconciler};
use crate::controller::state::ClusterState;
use crate::desired::boosts_in;
use crate::report::ClusterEvent;
use crate::report::catalog::events::service::TemporaryUpdatersLeft;
use crate::util::{MonoTime, Name, NameSet};

/// How long the boosts may take to finish.
const FINISH_TIME: Duration = Duration::from_secs(5);
/// When the exit stops waiting for the aggregators. The runtime needs the rest of ten seconds.
const TIMEOUT: Duration = Duration::from_millis(7_500);

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Exit {
    #[default]
    NotRequested,
    Waiting {
        since: MonoTime,
        stage: ExitStage,
    },
    Complete,
}

impl Exit {
    pub(crate) fn begin(now: MonoTime) -> Exit {
        Exit::Waiting { since: now, stage: ExitStage::Finishing }
    }

    /// Returns the stage that the aggregators should be in now.
    pub(crate) fn advance(&mut self, now: MonoTime) -> Option<ExitStage> {
        let Exit::Waiting { since, stage } = self else { return None };
        if now >= *since + FINISH_TIME {
            *stage = ExitStage::Leaving;
        }
        Some(*stage)
    }

    /// Completes the exit if nothing is left to wait for. Returns an event for each aggregator that then keeps boosts.
    pub(crate) fn poll(&mut self, state: &ClusterState, now: MonoTime) -> Vec<ClusterEvent> {
        let Exit::Waiting { since, stage } = *self else { return Vec::new() };
        let aggregators =
            || state.planners.keys().flat_map(|group| state.members(group)).filter_map(|name| state.daemons.get(name));
        let is_awaited = |daemon: &Reconciler| {
            daemon.is_up() && !state.drains.is_paused(&daemon.target().daemon) && !is_settled(daemon, stage, now)
        };
        if now < since + TIMEOUT && !state.shard.is_suspended && aggregators().any(is_awaited) {
            return Vec::new();
        }
        *self = Exit::Complete;
        let event = |daemon: &Reconciler| {
            let updaters: NameSet = running_boosts(daemon).collect();
            (!updaters.is_empty())
                .then(|| TemporaryUpdatersLeft { aggregator: daemon.target().daemon.clone(), updaters }.into())
        };
        aggregators().filter(|daemon| daemon.is_up() || daemon.view().contact.is_hung()).filter_map(event).collect()
    }

    pub(crate) fn next_deadline(self) -> Option<MonoTime> {
        let Exit::Waiting { since, stage } = self else { return None };
        Some(since + if stage == ExitStage::Finishing { FINISH_TIME } else { TIMEOUT })
    }
}

/// Returns whether an aggregator has just the boosts that may stay.
fn is_settled(daemon: &Reconciler, stage: ExitStage, now: MonoTime) -> bool {
    if !daemon.is_boosted() && boosts_in(daemon.observed()).next().is_none() {
        return true;
    }
    let wanted: BTreeSet<Name> = daemon.boosts().due(now).into_iter().map(|boost| boost.name).collect();
    stage == ExitStage::Leaving
        && !daemon.has_order_in_flight()
        && boosts_in(daemon.observed()).map(|boost| &boost.name).eq(&wanted)
}

fn running_boosts(daemon: &Reconciler) -> impl Iterator<Item = Name> {
    boosts_in(daemon.observed()).filter(|boost| boost.running).map(|boost| boost.name.clone())
}
