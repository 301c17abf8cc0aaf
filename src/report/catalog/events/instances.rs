//! Events about the maestro instances and their leader.

use std::path::PathBuf;

use crate::report::ClusterEvent;
use crate::report::catalog::declare::events;
use crate::util::Name;
use crate::util::words::{capitalize, pluralize};

const WAITING: &str = "This instance sends no commands, and will take over when the other instance exits.";

events! {
    /// This instance has become the leader or a follower. Scripts look for `state changed A => B`.
    INSTANCE_ROLE_CHANGED = RoleChanged { instance: Name, before: String, after: String, up: usize, all: usize } => {
        ClusterEvent::info(format!("{instance} state changed {before} => {after} ({up} of {all} instances up)"))
    }

    /// This instance has stopped sending commands, because etcd does not confirm its registration or too few instances
    /// are running. Scripts look for `state changed A => B`.
    INSTANCE_SUSPENDED = Suspended { instance: Name, before: String, reason: String } => {
        ClusterEvent::warning(format!("{instance} state changed {before} => SUSPENDED: {reason}"))
            .advice("This instance sends no commands while it is suspended. All ldmsds keep running.")
    }

    /// This maestro instance remains suspended, for another kind of reason than before.
    INSTANCE_SUSPENDED = StillSuspended { instance: Name, reason: String } => {
        ClusterEvent::warning(format!("{instance} is still suspended: {reason}"))
    }

    /// The registration of another maestro instance in etcd has ended.
    INSTANCE_DOWN = InstanceLeft { instance: Name, up: usize, all: usize } => {
        ClusterEvent::warning(format!("maestro instance {instance} is down ({up} of {all} instances up)"))
            .advice("The remaining instances are taking over its daemons.")
    }

    /// Another maestro instance has registered in etcd.
    INSTANCE_DOWN = InstanceJoined { instance: Name, up: usize, all: usize } => {
        ClusterEvent::resolved(format!("maestro instance {instance} is up ({up} of {all} instances up)"))
            .advice("The instance is taking over its share of the daemons.")
    }

    /// A maestro instance cannot reach any of its aggregators, or any of its samplers if it has no aggregators, and
    /// another instance can.
    INSTANCE_ISOLATED = InstanceIsolated { instance: Name, daemons: usize } => {
        let daemons = pluralize(*daemons, "daemon");
        ClusterEvent::warning(format!("maestro instance {instance} cannot reach any of its {daemons}"))
            .advice("Another instance reaches them, and has taken over. Check the network of its host.")
    }

    /// A maestro instance that could reach none of its daemons can reach one again.
    INSTANCE_ISOLATED = InstanceReconnected { instance: Name } => {
        ClusterEvent::resolved(format!("maestro instance {instance} can reach its daemons and is managing them again"))
    }

    /// maestro has started without `maestro_members`, and etcd shows that another instance manages the cluster.
    INSTANCE_WAITING = ClusterInUse {
        /// A message, without a final period, that names the maestro instance that manages the cluster.
        holder: String,
    } => {
        ClusterEvent::warning(holder).advice(WAITING)
    }

    /// maestro runs without `maestro_members`, and another instance has taken over during an outage of etcd.
    INSTANCE_WAITING = ClusterTakenOver { holder: String, host: String } => {
        ClusterEvent::warning(format!("another instance took over while this instance could not reach etcd from {host}"))
            .advice(format!("{}. {WAITING}", capitalize(holder)))
    }

    /// The instance for which this instance has been waiting no longer manages the cluster.
    INSTANCE_WAITING = TakingOver { cluster: String, host: String } => {
        ClusterEvent::resolved(format!("the other maestro instance of cluster `{cluster}` has stopped"))
            .advice(format!("This instance is taking over on {host}."))
    }

    /// maestro has started with a YAML file that another maestro process on the same host is using.
    INSTANCE_WAITING = FileInUse { path: PathBuf, pid: Option<i32> } => {
        let process = pid.map_or_default(|pid| format!(" (process {pid})"));
        ClusterEvent::warning(format!("another maestro instance on this host{process} is using {}", path.display()))
            .advice(WAITING)
    }

    /// maestro cannot create the socket that reserves its YAML file on this host.
    INSTANCE_WAITING = FileClaimFailed { path: PathBuf, error: String } => {
        ClusterEvent::warning(format!("cannot check whether another maestro is using {}: {error}", path.display()))
            .advice("This instance sends no commands until the check succeeds.")
    }

    /// The description of a sampler's metric sets exceeds 1 MiB even if compressed, so the other instances get only a
    /// summary.
    SAMPLER_REPORT_TOO_LARGE = SamplerReportTooLarge { sampler: Name } => {
        ClusterEvent::warning(format!("{sampler} has too many metric sets to list them for the other instances"))
            .advice("The other instances see only its total load. They cannot split the sampler or check its schemas.")
            .of([sampler])
    }

    /// This maestro instance cannot encode a report for the other instances. This is a bug.
    INTERNAL_ERROR = ReportNotEncoded { error: String } => {
        ClusterEvent::warning(format!("cannot publish a report to the other maestro instances: {error}"))
            .advice("Report this as a bug.")
    }

    /// This maestro instance cannot parse a report that another instance has published in etcd.
    INSTANCE_REPORT_UNREADABLE = ReportUnreadable { instance: Name, error: String } => {
        ClusterEvent::warning(format!("cannot read a report from maestro instance {instance}: {error}"))
            .advice("Check that all instances run the same version.")
    }
}
