//! Conditions about the maestro instances and their leader.

use super::declare::conditions;
use crate::facts::{Condition, Tone};
use crate::notation::words::{are, capital, many};
use crate::notation::{Name, NameSet};

fn effect(has_leader: bool) -> &'static str {
    if has_leader {
        "The other instances are managing the cluster."
    } else {
        "Collection continues, but failover is unavailable until an instance becomes the leader."
    }
}

/// Returns a subject with its verb, such as `maestro instance adm-1 is`.
fn instances_are(instances: &NameSet) -> String {
    match instances.first() {
        Some(name) if instances.len() == 1 => format!("maestro instance {name} is"),
        _ => format!("{} {}", many(instances.len(), "maestro instance"), are(instances.len())),
    }
}

conditions! {
    /// Instances are not running.
    INSTANCE_DOWN = InstanceDown { instances: NameSet, has_leader: bool } => {
        Condition::warning(format!("{} down", instances_are(instances)))
            .advice(format!("{} Check `systemctl status maestro` on each affected host.", effect(*has_leader)))
            .resolution("all maestro instances are up")
            .harmless(*has_leader)
            .affecting(instances)
            .key("dead")
    }

    /// Instances are running, but send no commands.
    INSTANCE_SUSPENDED = InstanceSuspended { instances: NameSet, reason: String, has_leader: bool } => {
        Condition::warning(format!("{} suspended", instances_are(instances)))
            .advice(format!("{}. {}", capital(reason), effect(*has_leader)))
            .resolution("no maestro instance is suspended")
            .harmless(*has_leader)
            .affecting(instances)
            .key(format!("suspended: {reason}"))
    }

    /// An instance is running, but does not respond to status requests from the others.
    INSTANCE_UNREACHABLE = InstanceUnreachable { instance: Name, reason: String, has_leader: bool } => {
        Condition::warning(format!("cannot get the status of maestro instance {instance}"))
            .advice(format!(
                "{}. The daemons that it manages are missing from this status. Check its `--listen` address and the \
                 firewall.",
                capital(reason)
            ))
            .resolution(format!("maestro instance {instance} is reporting its status again"))
            .harmless(*has_leader)
            .object(instance)
            .key(format!("silent {instance}"))
    }

    /// All instances are running, but none is the leader.
    NO_LEADER = NoLeader {} => {
        Condition::warning("no maestro instance is the leader")
            .advice(format!("{} If this persists, check etcd.", effect(false)))
            .resolution("the cluster has a leader again")
            .key("leader")
    }

    /// An instance of a release without codes has reported a condition.
    UNCLASSIFIED = Unclassified { reported: Box<Condition> } => {
        let Condition { tone, lost, is_misdated, key, doing, .. } = &**reported;
        let period = if doing.is_empty() || doing.ends_with(['.', '?']) { "" } else { "." };
        Condition::clone(reported)
            .advice(format!("{}{period}", capital(doing)))
            .harmless(*tone != Tone::Alarm && lost.is_none() && !is_misdated)
            .object(key)
    }
}
