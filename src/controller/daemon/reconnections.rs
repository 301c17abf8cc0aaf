//! Finds the producers that an aggregator has to connect to again, because a service was switched on too late.
//!
//! A subscription takes effect when the connection is made, and only if the stream or message service is on by then
//! ([`crate::ldmsd::operations::subscriptions`]). A daemon that restarts is empty until maestro has switched its
//! services on, and its aggregators may connect to it before that. No daemon tells that such a subscription has no
//! effect, and sending it again does not help: only a new connection does. So an aggregator that was already connected
//! when the service was switched on connects again. The message tags that it subscribed to on the former connection are
//! forgotten, and are subscribed to once more.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::cluster::Service;
use crate::desired::{Assignment, LastApplied, Subject};
use crate::ldmsd::Observation;
use crate::ldmsd::observation::ProducerState;
use crate::notation::Name;
use crate::notation::time::MonoTime;

/// The producers of one aggregator that may have been connected too early.
#[derive(Debug, Default)]
pub(super) struct Reconnections {
    doubtful: BTreeMap<Name, Stage>,
}

/// Whether a producer was connected in time, as far as that is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The services were switched on at this time. What the aggregator says after it will tell.
    Asked { since: MonoTime },
    /// The producer was connected too early, or its connection is dead: it is stopped, and then started again.
    Stopping,
}

impl Reconnections {
    /// A producer may have been connected before the services were switched on.
    pub(super) fn doubt(&mut self, producer: Name, since: MonoTime) {
        self.doubtful.insert(producer, Stage::Asked { since });
    }

    /// The connection to a producer is dead: it is stopped, and then started again.
    pub(super) fn begin(&mut self, producer: Name) {
        self.doubtful.insert(producer, Stage::Stopping);
    }

    /// The producers whose state has to be asked for.
    pub(super) fn producers(&self) -> impl Iterator<Item = &Name> {
        self.doubtful.keys()
    }

    /// Forgets producers that the configuration no longer has.
    pub(super) fn keep(&mut self, is_known: impl Fn(&Name) -> bool) {
        self.doubtful.retain(|producer, _| is_known(producer));
    }

    /// The assignment, changed so that producers that have to connect again are stopped for a moment.
    pub(super) fn applied_to(&self, assignment: &Arc<Assignment>) -> Arc<Assignment> {
        let stopping = self.doubtful.iter().filter(|(_, stage)| **stage == Stage::Stopping);
        let stopping: BTreeSet<&Name> = stopping.map(|(producer, _)| producer).collect();
        if stopping.is_empty() {
            return Arc::clone(assignment);
        }
        let mut applied = (**assignment).clone();
        applied.started.retain(|producer| !stopping.contains(producer));
        applied.kept.retain(|producer| !stopping.contains(producer));
        applied.stopped.extend(stopping.into_iter().cloned());
        Arc::new(applied)
    }

    /// Looks at what the aggregator has said of these producers, for which it was last asked at `queried_at`. Says
    /// whether one of them has stopped, which means that its subscriptions have been forgotten.
    pub(super) fn review(&mut self, observed: &Observation, assignment: &Assignment, queried_at: MonoTime) -> bool {
        let mut has_stopped = false;
        self.doubtful.retain(|producer, stage| {
            let found = observed.producers.get(producer).map(|found| found.state);
            let is_ours = assignment.started.contains(producer);
            let before = *stage;
            let stays = match (before, found) {
                (Stage::Asked { since }, _) if queried_at < since => true,
                (Stage::Asked { .. }, Some(ProducerState::Connected)) if is_ours => {
                    *stage = Stage::Stopping;
                    true
                }
                // The connection is just being made. Whether the services were on when that began is not known.
                (Stage::Asked { .. }, Some(ProducerState::Connecting)) => is_ours,
                (Stage::Asked { .. }, _) => false,
                (Stage::Stopping, Some(found)) => is_ours && (found.is_started() || found == ProducerState::Stopping),
                (Stage::Stopping, None) => false,
            };
            has_stopped |= before == Stage::Stopping && !stays;
            stays
        });
        has_stopped
    }
}

/// Whether one of the services that the configuration wants is not on yet: because nothing has been configured on the
/// daemon, or because this run of it was never asked for the service, which came into the configuration while no maestro
/// ran.
pub(super) fn is_lacking(observed: &Observation, last_applied: &LastApplied, wanted: &BTreeSet<Service>) -> bool {
    let is_empty = observed.plugins.is_empty() && observed.producers.is_empty() && observed.updaters.is_empty();
    let lacks = |service: &Service| !last_applied.knows(&Subject::Service(*service));
    is_empty || (!last_applied.is_empty() && wanted.iter().any(lacks))
}
