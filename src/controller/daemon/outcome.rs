//! The results of a reconciler, which the controller applies.

use std::ops::Range;

use crate::agent::{ApplyRequest, FailureKind};
use crate::controller::facts::boost_request::ReturnedSets;
use crate::controller::facts::finding::Finding;
use crate::controller::sampling::NewSample;
use crate::report::ClusterEvent;
use crate::report::DownReason;
use crate::util::time::earlier;
use crate::util::{MonoTime, Name, WallTime};

/// What a report of an agent means for the rest of the controller.
#[derive(Debug, Default)]
pub(crate) struct ObserveOutcome {
    /// The report contains nothing new, so the daemon need not be reconciled.
    pub(crate) is_unchanged: bool,
    /// The group must be planned again: the view has changed, or the report covers a producer that the plan awaits.
    pub(crate) needs_replan: bool,
    /// Some producers offer more or fewer sets than before.
    pub(crate) set_count_changed: bool,
    /// Something has changed that the downstream aggregators must know.
    pub(crate) source_changed: bool,
    /// The daemon has applied or refused the changes in flight.
    pub(crate) order_completed: bool,
    /// The agent has not sent one of those changes that deletes metric sets.
    pub(crate) has_skipped_deletions: bool,
    /// A temporary updater has done its job, or its daemon is down. Handovers may have been waiting for it.
    pub(crate) has_ended_boosts: bool,
    /// The aggregator accepts advertisements from now on.
    pub(crate) has_begun_listening: bool,
    /// The daemon has just read a decomposition file, so maestro must read it too.
    pub(crate) has_loaded_decomposition: bool,
    /// The producers to which the daemon has connected since the previous report.
    pub(crate) connected: Vec<Name>,
    /// The advertised producers whose state has changed in a way that affects the plan.
    pub(crate) changed_advertised: Vec<Name>,
    /// Producers have advertised themselves that the daemon did not have.
    pub(crate) has_new_advertisers: bool,
    /// The new samples of the daemon's plugins; `None` if samples were not queried.
    pub(crate) samples: Option<Vec<NewSample>>,
    /// Set if a stream or message service was enabled, possibly after aggregators had connected. Lists the daemon's own
    /// producers, to which it may also have connected too early.
    pub(crate) started_before_services: Option<Vec<Name>>,
    /// The daemon went down with changes in flight. The checkpoint must record which of them may have been applied,
    /// because the daemon does not report everything.
    pub(crate) order_interrupted: bool,
    /// The likely causes for which the daemon has stopped responding.
    pub(crate) explanations: Vec<Finding>,
    /// Set if the daemon has come up or gone down.
    pub(crate) health_change: Option<HealthChange>,
    /// Other events for operators.
    pub(crate) events: Vec<ClusterEvent>,
}

/// A change of a daemon's health that operators may need to know ([`crate::controller::reporting::health_events`]).
#[derive(Debug, Clone)]
pub(crate) enum HealthChange {
    Down(DownReason, FailureKind),
    /// The daemon was down already, and has begun to fail the handshake.
    Rejecting(DownReason, FailureKind),
    /// The daemon is up again, with no sign of a restart.
    Returned,
    Restarted {
        /// The time in which maestro had no connection; `None` if it had none before.
        outage: Option<Range<WallTime>>,
    },
}

/// The result of comparing a daemon with its desired state.
#[derive(Debug, Default)]
pub(crate) struct ReconcileOutcome {
    /// The changes or the query to send.
    pub(crate) order: Option<ApplyRequest>,
    /// Events for operators.
    pub(crate) events: Vec<ClusterEvent>,
    /// When to reconcile again even if nothing changes.
    pub(crate) requeue_at: Option<MonoTime>,
    /// The group must be planned again, because the daemon's view has changed.
    pub(crate) needs_replan: bool,
    /// Something has changed that the downstream aggregators must know.
    pub(crate) source_changed: bool,
    /// The metric sets that have reappeared. The downstream aggregators must fetch them with a boost.
    pub(crate) returned_sets: Option<ReturnedSets>,
    /// A temporary updater has timed out. Handovers may have been waiting for it.
    pub(crate) has_ended_boosts: bool,
    /// All current findings (problems for the operator) of the daemon; `None` while it is changing, so that the
    /// previous findings stand.
    pub(crate) findings: Option<Vec<Finding>>,
    /// The findings that hold while the order is in flight, in addition to the previous ones.
    pub(crate) findings_of_order: Vec<Finding>,
    /// Set if no change is due, so that the checkpoint can record the daemon.
    pub(crate) checkpoint: Option<Activity>,
    /// The producers whose new addresses the resolver has returned only after a retry.
    pub(crate) resolved_late: Vec<Name>,
    /// The producers that restart for the binding of a storage policy, and need a boost afterwards.
    pub(crate) reconnected_for_lookup: Vec<Name>,
    /// Changes are waiting until the checkpoint has the daemon's current record.
    pub(crate) writes_ahead: bool,
}

impl ReconcileOutcome {
    /// Requests another reconciliation no later than `deadline`.
    pub(crate) fn requeue_by(&mut self, deadline: impl Into<Option<MonoTime>>) {
        self.requeue_at = earlier(self.requeue_at, deadline.into());
    }
}

/// Whether a daemon with nothing to send is still waiting for producers to stop or to be handed over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Activity {
    AtRest,
    Busy,
}
