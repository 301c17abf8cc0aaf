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
pub(crate) struct AgentSession {
    /// Distinguishes this connection from earlier ones, whose reports are ignored.
    pub(crate) id: u64,
    /// The daemon's process ID; `None` on LDMS 4.4, which does not report it.
    pub(crate) pid: Option<u32>,
    pub(crate) numbering: Numbering,
}

/// What a reconciler may know about the rest of the cluster.
pub(crate) struct ReconcileContext<'a> {
    pub(crate) site: &'a IndexedCluster,
    pub(crate) schedule: &'a UpdateSchedule,
    pub(crate) plugin_stats: &'a PluginStats,
    pub(crate) decompositions: &'a Decompositions,
    pub(crate) lists: ListContext<'a>,
    /// The storage policies that crash the daemon, or are suspected of it.
    pub(crate) suspected_policies: &'a SuspectedPolicies,
    /// Whether a planner needs the weights of the daemon's metric sets.
    pub(crate) is_weighed: bool,
    /// Whether the operator has paused the daemon, so that it gets no commands.
    pub(crate) is_paused: bool,
    /// The aggregators to which the daemon has advertised itself, and which have no connection to it.
    pub(crate) disconnected_aggregators: BTreeSet<Name>,
    /// Whether that may be out of date.
    pub(crate) is_lagging: bool,
    /// The endpoints of the removed aggregators that may still be collecting the daemon.
    pub(crate) leaving_endpoints: BTreeSet<String>,
    /// The aggregators whose LDMS version cannot accept the daemon's advertisement.
    pub(crate) incompatible_aggregators: NameSet,
    /// The daemon's producers whose hosts have changed address and whose daemons are down.
    pub(crate) moved_and_down: BTreeSet<Name>,
    /// The daemon's producers that are waiting for their next attempt to connect, although their daemons are up.
    pub(crate) disconnected_and_up: Vec<Name>,
    /// The daemon's producers whose daemons are down, and whose host names maestro has resolved. Only those count that
    /// need this proof for a shorter `reconnect`.
    pub(crate) down_and_resolved: BTreeSet<Name>,
    /// The daemon's producers that are aggregators without metric sets.
    pub(crate) empty_aggregators: BTreeSet<Name>,
    pub(crate) boost_sources: BoostSources,
    /// How far the other levels are with a change of offsets. Only needed if the daemon has an old offset itself.
    pub(crate) other_levels: Rescheduled,
    pub(crate) now: Now,
}
