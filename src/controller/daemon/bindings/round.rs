//! The state on which the decisions about lists of metrics work, during one reconciliation of a storing aggregator.

use std::collections::{BTreeMap, BTreeSet};

use super::containers::Records;
use super::opening::Opening;
use super::{Bindings, ListContext};
use crate::config::model::AggregatorGroup;
use crate::controller::daemon::ReconcileOutcome;
use crate::controller::daemon::known_policies::KnownPolicies;
use crate::controller::daemon::reconnections::Reconnections;
use crate::controller::facts::view::DaemonView;
use crate::desired::{Assignment, DaemonConfig, IndexedCluster, LastApplied};
use crate::ldmsd::Observation;
use crate::util::{Name, Now};

/// What becomes of the desired state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    Acting,
    /// The daemon gets no commands.
    Paused,
    Preview,
}

pub(super) struct Round<'a> {
    pub(super) site: &'a IndexedCluster,
    pub(super) daemon: &'a Name,
    pub(super) group: &'a AggregatorGroup,
    pub(super) assignment: Option<&'a Assignment>,
    pub(super) observed: &'a Observation,
    pub(super) view: &'a DaemonView,
    pub(super) last_applied: &'a LastApplied,
    pub(super) known: &'a KnownPolicies,
    pub(super) lists: ListContext<'a>,
    pub(super) mode: Mode,
    pub(super) now: Now,

    /// The producers whose boosts must wait.
    pub(super) held: BTreeSet<Name>,
    /// Those of the previous reconciliation. One that is still needed returns to `bindings`.
    pub(super) openings: BTreeMap<String, Opening>,
    pub(super) records: Records<'a>,
    pub(super) bindings: &'a mut Bindings,
    pub(super) reconnections: &'a mut Reconnections,
    pub(super) config: &'a mut DaemonConfig,
    pub(super) outcome: &'a mut ReconcileOutcome,
}
