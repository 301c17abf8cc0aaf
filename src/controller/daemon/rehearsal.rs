//! The first reconciliation of a daemon without its commands, for a [`Rehearsal`](crate::controller::Rehearsal).

use std::collections::BTreeSet;

use super::bindings::Mode;
use super::{ListContext, ReconcileOutcome, Reconciler};
use crate::controller::facts::finding::Finding;
use crate::controller::facts::update_schedule::UpdateSchedule;
use crate::desired::{DaemonConfig, IndexedCluster, LastApplied};
use crate::ldmsd::{Numbering, Observation};
use crate::report::catalog::daemon_settings::DaemonBusy;
use crate::report::catalog::storage::SuspectedPolicies;
use crate::util::{Name, NameSet, Now};

/// The input of [`crate::desired::changes`] for one daemon.
pub(crate) struct Intent<'a> {
    pub(crate) config: DaemonConfig,
    pub(crate) observed: &'a Observation,
    pub(crate) last_applied: &'a LastApplied,
    pub(crate) numbering: Numbering,
    /// The loaded plugins whose options are only assumed to be as desired.
    pub(crate) found_plugins: &'a BTreeSet<Name>,
}

impl Reconciler {
    /// Returns the intent and the findings. A busy daemon does not report its state, so there is no intent for it.
    pub(crate) fn rehearse(
        &mut self,
        site: &IndexedCluster,
        schedule: &UpdateSchedule,
        lists: ListContext<'_>,
        incompatible_aggregators: NameSet,
        now: Now,
    ) -> (Option<Intent<'_>>, Vec<Finding>) {
        if self.busy_since.is_some() {
            return (None, vec![Finding::new(|all| DaemonBusy { daemons: all.places })]);
        }
        let assignment = self.assignment.clone().unwrap_or_default();
        let outcome = &mut ReconcileOutcome::default();
        let (mut config, withheld) =
            self.desired_state(site, schedule, &assignment, &SuspectedPolicies::new(), outcome, now);
        self.follow_lists(site, lists, &mut config, Mode::Preview, outcome, now);
        config.match_listeners(site, &self.observed, &self.last_applied);
        self.review_record(&config, outcome, now);
        let findings = self.findings(site, &config, withheld, incompatible_aggregators);
        let intent = Intent {
            config,
            observed: &self.observed,
            last_applied: &self.last_applied,
            numbering: self.numbering,
            found_plugins: &self.found.plugins,
        };
        (Some(intent), findings)
    }
}
