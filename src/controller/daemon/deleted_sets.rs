//! Counts the metric sets that changes would delete on a daemon.

use std::time::Duration;

use super::Reconciler;
use crate::controller::facts::view::CollectionState;
use crate::desired::{Change, Subject};
use crate::util::{Name, Now};

/// How long a producer may take to offer its first metric sets.
const FIRST_SETS_TIMEOUT: Duration = Duration::from_secs(5);

impl Reconciler {
    /// Returns the number of metric sets that changes delete. `estimate` returns the number of a producer that has not
    /// reported its sets yet.
    pub(in crate::controller) fn sets_deleted_by<'c>(
        &self,
        changes: impl Iterator<Item = &'c Change>,
        estimate: impl Fn(&Name) -> usize,
        now: Now,
    ) -> usize {
        let counts = changes.filter(|change| change.deletes_sets()).map(|change| match &change.subject {
            Subject::Plugin(plugin) => self.observed.plugins.get(plugin).map_or(0, |observed| observed.sets.len()),
            Subject::ProducerStopped(name) if self.may_have_unreported_sets(name, now) => estimate(name),
            // A set that was never looked up is only a name.
            Subject::ProducerStopped(name) => {
                self.observed.producers.get(name).map_or(0, |observed| observed.ready_sets().count())
            }
            _ => 0,
        });
        counts.sum()
    }

    fn may_have_unreported_sets(&self, producer: &Name, now: Now) -> bool {
        let Some(view) = self.view.producers.get(producer) else { return false };
        let has_no_sets = match view.state() {
            // A restart is requested only on a recent report.
            CollectionState::Connecting => !self.reconnections.is_restarting(producer),
            state => state == CollectionState::NoSets,
        };
        has_no_sets && now.mono < view.readiness_since + FIRST_SETS_TIMEOUT
    }
}
