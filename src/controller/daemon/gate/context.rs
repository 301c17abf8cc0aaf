//! The input of the gate.

use crate::controller::daemon::boosts::Boosts;
use crate::controller::facts::update_schedule::UpdateSchedule;
use crate::controller::facts::view::DaemonView;
use crate::controller::sampling::SamplingTracker;
use crate::desired::{IndexedCluster, LastApplied};
use crate::ldmsd::{Numbering, Observation};
use crate::util::{MonoTime, Name, Now, WallTime};

/// What the filters may know about a daemon and its cluster.
#[derive(Clone, Copy)]
pub(crate) struct GateContext<'a> {
    pub(crate) daemon: &'a Name,
    pub(crate) observed: &'a Observation,
    pub(crate) view: &'a DaemonView,
    pub(crate) last_applied: &'a LastApplied,
    pub(crate) numbering: Numbering,
    pub(crate) sampling: &'a SamplingTracker,
    pub(crate) boosts: &'a Boosts,
    pub(crate) up_since: MonoTime,
    pub(crate) has_overdue_stops: bool,
    /// Since when all regular updaters are known to have been running.
    pub(crate) updaters_running_since: WallTime,
    pub(crate) site: &'a IndexedCluster,
    pub(crate) schedule: &'a UpdateSchedule,
    pub(crate) now: Now,
}
