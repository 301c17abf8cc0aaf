//! The input of a reconciler.

use std::collections::BTreeSet;

use super::{BoostSources, ListContext, Rescheduled};
use crate::controller::facts::update_schedule::UpdateSchedule;
use crate::controller::sampling::PluginStats;
use crate::desired::IndexedCluster;
use crate::ldmsd::Numbering;
use crate::ldmsd::decomposition::Decompositions;
use crate::report::catalog::storage::SuspectedPolicies;
use crate::util::{Name, NameSet, Now};

/// An agent's connection to its daemon.
#[derive(Debug, Clone, Copy)]
pub(in crate::controller) struct AgentSession {
    /// Distinguishes this connection from earlier ones, whose reports are ignored.
    pub(in crate::controller) id: u64,
    /// The daemon's process ID; `None` on LDMS 4.4, which does not report it.
    pub(in crate::controller) pid: Option<u32>,
    pub(in crate::controller) numbering: Numbering,
}

/// What a reconciler may know about the rest of the cluster.
pub(in crate::controller) struct ReconcileContext<'a> {
    pub(in crate::controller) site: &'a IndexedCluster,
    pub(in crate::controller) schedule: &'a UpdateSchedule,
    pub(in crate::controller) plugin_stats: &'a PluginStats,
    pub(in crate::controller) decompositions: &'a Decompositions,
    pub(in crate::controller) lists: ListContext<'a>,
    /// The storage policies that crash the daemon, or are suspected of it.
    pub(in crate::controller) suspected_policies: &'a SuspectedPolicies,
    /// Whether a planner needs the weights of the daemon's metric sets.
    pub(in crate::controller) is_weighed: bool,
    /// Whether the operator has paused the daemon, so that it gets no commands.
    pub(in crate::controller) is_paused: bool,
    /// The aggregators to which the daemon has advertised itself, and which have no connection to it.
    pub(in crate::controller) disconnected_aggregators: BTreeSet<Name>,
    /// Whether that may be out of date.
    pub(in crate::controller) is_lagging: bool,
    /// The endpoints of the removed aggregators that may still be collecting the daemon.
    pub(in crate::controller) leaving_endpoints: BTreeSet<String>,
    /// The aggregators whose LDMS version cannot accept the daemon's advertisement.
    pub(in crate::controller) incompatible_aggregators: NameSet,
    /// The daemon's producers whose hosts have changed address and whose daemons are down.
    pub(in crate::controller) moved_and_down: BTreeSet<Name>,
    /// The daemon's producers that are waiting for their next attempt to connect, although their daemons are up.
    pub(in crate::controller) disconnected_and_up: Vec<Name>,
    /// The daemon's producers whose daemons are down, and whose host names maestro has resolved. Only those count that
    /// need this proof for a shorter `reconnect`.
    pub(in crate::controller) down_and_resolved: BTreeSet<Name>,
    /// The daemon's producers that are aggregators without metric sets.
    pub(in crate::controller) empty_aggregators: BTreeSet<Name>,
    pub(in crate::controller) boost_sources: BoostSources,
    /// How far the other levels are with a change of offsets. Only needed if the daemon has an old offset itself.
    pub(in crate::controller) other_levels: Rescheduled,
    pub(in crate::controller) now: Now,
}
