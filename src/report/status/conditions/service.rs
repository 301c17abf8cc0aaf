//! The conditions of the maestro instances and of their configuration source.

use std::collections::BTreeMap;

use crate::report::Condition;
use crate::report::catalog::configuration::ConfigMissing;
use crate::report::catalog::instances::{InstanceDown, InstanceSuspended, InstanceUnreachable, NoLeader};
use crate::report::compatibility::without_codes;
use crate::report::status::{Configuration, Status};
use crate::util::NameSet;

pub(super) fn instances(status: &Status) -> Vec<Condition> {
    let has_leader = status.leader().is_some();
    let mut suspended: BTreeMap<&String, NameSet> = BTreeMap::new();
    let mut down = NameSet::default();
    for instance in &status.maestros {
        if let Some(reason) = &instance.suspended {
            suspended.entry(reason).or_default().insert(instance.name.clone());
        }
        if !instance.is_alive {
            down.insert(instance.name.clone());
        }
    }
    let mut conditions = Vec::new();
    for (reason, instances) in suspended {
        conditions.push(InstanceSuspended { instances, reason: reason.clone(), has_leader }.into());
    }
    if !down.is_empty() {
        conditions.push(InstanceDown { instances: down, has_leader }.into());
    }
    if conditions.is_empty() && !status.groups.is_empty() && !has_leader {
        conditions.push(NoLeader {}.into());
    }
    for instance in &status.maestros {
        if let Some(reason) = instance.silent.clone() {
            conditions.push(InstanceUnreachable { instance: instance.name.clone(), reason, has_leader }.into());
        }
    }
    conditions
}

pub(super) fn configuration(status: &Status) -> Option<Condition> {
    let Configuration { problem, condition, daemons, .. } = &status.configuration;
    if condition.is_some() {
        return condition.clone();
    }
    match problem {
        // An instance without a configuration is suspended for the same reason.
        Some(_) if status.maestros.iter().any(|maestro| maestro.suspended == *problem) => None,
        // Releases without codes send only the text.
        Some(problem) => {
            Some(without_codes::source_condition(Condition { what: problem.clone(), ..Condition::default() }))
        }
        None if *daemons == 0 => Some(ConfigMissing { selector: String::new() }.into()),
        None => None,
    }
}
