//! Conditions about the maestro instances and their leader.

use std::collections::BTreeMap;

use itertools::Itertools;

use super::declare::conditions;
use crate::report::{Condition, ConditionId, Impact};
use crate::util::words::{are, capitalize, pluralize};
use crate::util::{Name, NameSet};

fn effect_on_cluster(has_leader: bool) -> &'static str {
    if has_leader {
        "The other instances are managing the cluster."
    } else {
        "The daemons keep their configuration, but there is no failover until an instance becomes the leader."
    }
}

/// Returns why no instance leads, as a clause, and the remedy, as a sentence without its period.
pub(super) fn missing_leader(has_quorum: bool) -> (&'static str, &'static str) {
    if has_quorum {
        ("no maestro instance leads", "Resolve the conditions of the maestro instances")
    } else {
        ("the maestro instances have no quorum", "Start another maestro instance")
    }
}

fn impact_on_cluster(has_leader: bool) -> Impact {
    if has_leader { Impact::Advisory } else { Impact::Risk }
}

/// Returns a subject with its verb, such as `maestro instance adm-1 is`.
fn instances_are(instances: &NameSet) -> String {
    match instances.first() {
        Some(name) if instances.len() == 1 => format!("maestro instance {name} is"),
        _ => format!("{} {}", pluralize(instances.len(), "maestro instance"), are(instances.len())),
    }
}

/// Returns a list such as ``a has `x`, b has `y` ``.
fn settings_list(by_instance: &BTreeMap<Name, String>) -> String {
    let each: Vec<String> = by_instance.iter().map(|(instance, value)| format!("{instance} has `{value}`")).collect();
    each.join(", ")
}

/// Returns the names of instances in order, so that each of them reports the same text.
fn sorted_instance_names<'n>(instances: impl IntoIterator<Item = &'n Name>) -> String {
    let mut names: Vec<&str> = instances.into_iter().map(Name::as_str).collect();
    names.sort_unstable();
    names.join(" and ")
}

/// Identifies the difference in options or `maestro_members` between two instances.
pub(crate) fn mismatch_id(one: &Name, other: &Name) -> ConditionId {
    ConditionId::new(OptionsDiffer::CODE, sorted_instance_names([one, other]))
}

fn mismatch_condition(what: &str, by_instance: &BTreeMap<Name, String>) -> Condition {
    let pair = sorted_instance_names(by_instance.keys());
    let settings = settings_list(by_instance);
    Condition::advisory(format!("maestro instances have different {what}: {settings}"))
        .resolution(format!("maestro instances {pair} now have the same options and `maestro_members`"))
        .object(pair)
}

conditions! {
    /// maestro instances are not running.
    INSTANCE_DOWN = InstanceDown { instances: NameSet, has_leader: bool } => {
        Condition::new(impact_on_cluster(*has_leader), format!("{} down", instances_are(instances)))
            .advice(format!("{} Check `systemctl status maestro` on each affected host.", effect_on_cluster(*has_leader)))
            .resolution("all maestro instances are up")
            .affecting(instances)
    }

    /// maestro instances are running, but are suspended: they send no commands to daemons.
    INSTANCE_SUSPENDED = InstanceSuspended { instances: NameSet, reason: String, has_leader: bool } => {
        Condition::new(impact_on_cluster(*has_leader), format!("{} suspended", instances_are(instances)))
            .advice(format!("{}. {}", capitalize(reason), effect_on_cluster(*has_leader)))
            .resolution("no maestro instance is suspended")
            .affecting(instances)
    }

    /// A maestro instance is running, but does not respond to status requests from the others.
    INSTANCE_UNREACHABLE = InstanceUnreachable { instance: Name, reason: String, has_leader: bool } => {
        Condition::new(impact_on_cluster(*has_leader), format!("cannot get the status of maestro instance {instance}"))
            .advice(format!(
                "{}. The daemons that it manages are missing from this status. Check its `--listen` address and the \
                 firewall.",
                capitalize(reason)
            ))
            .resolution(format!("maestro instance {instance} is reporting its status again"))
            .object(instance)
    }

    /// All maestro instances are running, but none is the leader.
    NO_LEADER = NoLeader {} => {
        Condition::warning("no maestro instance is the leader")
            .advice(format!("{} If this persists, check etcd.", effect_on_cluster(false)))
            .resolution("the cluster has a leader again")
    }

    /// Two maestro instances have been started with different values of `--rebalance`, `--band`, `--standby` or
    /// `--max-removed`.
    INSTANCE_MISMATCH = OptionsDiffer { options: BTreeMap<Name, String> } => {
        mismatch_condition("options", options)
            .advice("maestro's behavior depends on which instance is the leader. Start all with the same options.")
    }

    /// Two maestro instances have different lists of `maestro_members`.
    INSTANCE_MISMATCH = MembersDiffer { members: BTreeMap<Name, Vec<Name>> } => {
        let joined = |names: &[Name]| names.iter().join(" ");
        let lists = members.iter().map(|(instance, names)| (instance.clone(), joined(names))).collect();
        mismatch_condition("`maestro_members`", &lists).advice(
            "Some daemons may be managed by two instances or by none. Use the same list in every etcd.yaml, and \
             restart the instances whose list changes.",
        )
    }

    /// maestro runs without `maestro_members` and manages the cluster, but could not record that in etcd.
    INSTANCE_NOT_REGISTERED = InstanceNotRegistered { cluster: String, reason: String } => {
        Condition::advisory(format!("maestro cannot register in etcd as the manager of {cluster}"))
            .advice(format!(
                "{}. maestro keeps working, but a second instance would not notice this one. Do not start another \
                 instance for {cluster}.",
                capitalize(reason)
            ))
            .resolution(format!("maestro has registered in etcd as the manager of {cluster}"))
    }
}
