//! `weight` and `drained` of a daemon entry: how much its aggregators collect.

use std::collections::{BTreeMap, BTreeSet};

use super::diagnostic::{Position, Report};
use super::fields::{Fields, Names, abbreviated, names_of};
use super::yaml::Value;
use crate::cluster::{AggregatorGroup, Daemon};
use crate::notation::{Name, truth};

pub(super) struct WorkloadEntry {
    /// The daemons of the entry that are to collect nothing.
    pub(super) drained: BTreeSet<Name>,
    /// The keys of the entry that are there, and where their values are.
    keys: Vec<(&'static str, Position)>,
    /// The daemons of the entry, as written.
    written: Name,
}

impl WorkloadEntry {
    pub(super) fn read(fields: &Fields<'_>, names: Option<&Names>) -> WorkloadEntry {
        let place = |key| fields.get(key).map(|node| (key, node.position));
        WorkloadEntry {
            drained: names.and_then(|names| read_drained(fields, names)).unwrap_or_default(),
            keys: ["weight", "drained"].into_iter().filter_map(place).collect(),
            written: names.map_or_else(|| Name::from(""), |names| names.written.clone()),
        }
    }

    /// Whether the entry says anything about it.
    pub(super) fn is_said(&self) -> bool {
        !self.keys.is_empty()
    }
}

/// Either all daemons of the entry are drained, or some that are named.
fn read_drained(fields: &Fields<'_>, names: &Names) -> Option<BTreeSet<Name>> {
    let node = fields.get("drained")?;
    if let Value::Text(text) = node.value()
        && let Ok(is_drained) = truth::parse(text)
    {
        return is_drained.then(|| names.list.iter().cloned().collect());
    }
    let drained = names_of(node, "drained", fields.report)?;
    let of_entry: BTreeSet<&Name> = names.list.iter().collect();
    let (known, unknown): (Vec<Name>, Vec<Name>) = drained.list.into_iter().partition(|name| of_entry.contains(name));
    if !unknown.is_empty() {
        let message = format!("`drained` lists {}, which this daemon entry does not define", abbreviated(&unknown));
        let help = format!("write `true` to drain all of `{}`, or list some of these daemons", names.written);
        fields.report.error(node.position, message, help);
    }
    Some(known.into_iter().collect())
}

/// Warns of keys without effect: at daemons that do not aggregate, and where a whole group is drained.
pub(super) fn check(
    workloads: &[WorkloadEntry],
    daemons: &BTreeMap<Name, Daemon>,
    groups: &BTreeMap<Name, AggregatorGroup>,
    report: &Report,
) {
    // Because of another mistake, an aggregator may not be known as one.
    if workloads.is_empty() || report.has_errors() {
        return;
    }
    let aggregators: BTreeSet<&Name> = groups.values().flat_map(|group| &group.aggregators).collect();
    for workload in workloads {
        let mut of_entry = daemons.values().filter(|daemon| daemon.group == workload.written);
        if of_entry.any(|daemon| aggregators.contains(&daemon.name)) {
            continue;
        }
        for (key, position) in &workload.keys {
            let message = format!("`{key}` has no effect, because `{}` includes no aggregator", workload.written);
            report.warning(*position, message, "remove the key, or move it to a daemon entry that defines aggregators");
        }
    }
    for (name, group) in groups {
        let is_drained = |aggregator: &Name| daemons.get(aggregator).is_some_and(|daemon| daemon.drained);
        let place = group.aggregators.first().filter(|_| group.aggregators.iter().all(is_drained)).and_then(|first| {
            let workload = workloads.iter().find(|workload| workload.drained.contains(first))?;
            workload.keys.iter().find(|(key, _)| *key == "drained")
        });
        if let Some((_, position)) = place {
            let message = format!(
                "all aggregators of group `{name}` are drained, so they keep collecting because none can take over"
            );
            report.warning(*position, message, "leave at least one aggregator of the group undrained");
        }
    }
}
