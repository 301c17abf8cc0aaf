//! Decides which outdated updaters keep fetching until their successor runs, and removes the others.

use std::collections::BTreeSet;

use super::commands::remove;
use super::matching::Pieces;
use crate::desired::change::Change;
use crate::desired::subject::Subject;
use crate::ldmsd::observation::ObservedUpdater;
use crate::util::Name;

/// Returns those of the `replaced` updaters that need not bridge the time until their successor runs, and would
/// accumulate. One updater stays, or several with disjoint producers that the successor merges.
pub(super) fn surplus(replaced: Pieces<'_>) -> Vec<(&Name, &ObservedUpdater)> {
    let mut replaced: Vec<_> = replaced.into_iter().collect();
    // An updater that fetches nothing must not be kept instead of one that does.
    replaced.sort_by_key(|(_, found)| (!found.running, found.producers.is_empty()));
    let mut kept: Vec<&ObservedUpdater> = Vec::new();
    replaced.retain(|(_, found)| {
        let is_disjoint = |other: &&ObservedUpdater| {
            !other.producers.is_empty() && !found.producers.is_empty() && other.producers.is_disjoint(&found.producers)
        };
        let stays = kept.iter().all(is_disjoint);
        if stays {
            kept.push(found);
        }
        !stays
    });
    replaced
}

/// Returns the change that removes an updater.
pub(super) fn retire(name: &Name, after: Vec<Subject>) -> Change {
    Change { after, ..Change::visible(Subject::Updater(name.clone()), remove(name).into()) }
}

/// The producers that an aggregator is about to stop, and that the successors of its updaters omit. Until they are
/// stopped, the next level gets their sets only through the outdated updaters.
#[derive(Default)]
pub(super) struct PendingStops(BTreeSet<Name>);

impl PendingStops {
    pub(super) fn among(changes: &[Change]) -> PendingStops {
        let stopped = changes.iter().filter_map(|change| match &change.subject {
            Subject::ProducerStopped(producer) => Some(producer.clone()),
            _ => None,
        });
        PendingStops(stopped.collect())
    }

    /// Returns the stops that the removal of an updater must follow.
    pub(super) fn served_by(&self, found: &ObservedUpdater) -> Vec<Subject> {
        let served = self.0.intersection(&found.producers).filter(|_| found.running);
        served.cloned().map(Subject::ProducerStopped).collect()
    }
}
