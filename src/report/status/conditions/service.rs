//! The conditions of the maestro instances and of their configuration source.

use std::collections::BTreeMap;

use crate::report::Condition;
use crate::report::catalog::configuration::ConfigMissing;
use crate::report::catalog::instances::{InstanceDown, InstanceSuspended, InstanceUnreachable, NoLeader};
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
    let is_missing = problem.is_none() && *daemons == 0;
    condition.clone().or_else(|| is_missing.then(|| ConfigMissing { selector: String::new() }.into()))
}
