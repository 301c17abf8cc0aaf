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
pub(in crate::controller::daemon) struct GateContext<'a> {
    pub(in crate::controller::daemon) daemon: &'a Name,
    pub(in crate::controller::daemon) observed: &'a Observation,
    pub(in crate::controller::daemon) view: &'a DaemonView,
    pub(in crate::controller::daemon) last_applied: &'a LastApplied,
    pub(in crate::controller::daemon) numbering: Numbering,
    pub(in crate::controller::daemon) sampling: &'a SamplingTracker,
    pub(in crate::controller::daemon) boosts: &'a Boosts,
    pub(in crate::controller::daemon) up_since: MonoTime,
    pub(in crate::controller::daemon) has_overdue_stops: bool,
    /// Since when all regular updaters are known to have been running.
    pub(in crate::controller::daemon) updaters_running_since: WallTime,
    pub(in crate::controller::daemon) site: &'a IndexedCluster,
    pub(in crate::controller::daemon) schedule: &'a UpdateSchedule,
    pub(in crate::controller::daemon) now: Now,
}
