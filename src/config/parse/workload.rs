//! `weight` and `drained`: reads how much the aggregators of a daemon entry collect.

use std::collections::{BTreeMap, BTreeSet};

use crate::config::model::{AggregatorGroup, Daemon};
use crate::config::yaml::diagnostic::{Position, Report};
use crate::config::yaml::fields::Fields;
use crate::config::yaml::names::{Names, names_of};
use crate::config::yaml::node::Value;
use crate::config::yaml::suggestions::abbreviated;
use crate::util::{Name, boolean};

pub(super) struct WorkloadEntry {
    /// The drained daemons of the entry.
    pub(super) drained: BTreeSet<Name>,
    /// Which of `weight` and `drained` the daemon entry has, with the positions of their values.
    keys: Vec<(&'static str, Position)>,
    /// The [`Daemon::group`] of the entry.
    group: Name,
}

impl WorkloadEntry {
    pub(super) fn read(fields: &Fields<'_>, names: Option<&Names>) -> WorkloadEntry {
        let locate = |key| fields.get(key).map(|node| (key, node.position));
        WorkloadEntry {
            drained: names.and_then(|names| read_drained(fields, names)).unwrap_or_default(),
            keys: ["weight", "drained"].into_iter().filter_map(locate).collect(),
            group: names.map_or_default(|names| Daemon::group_name(&names.written, &names.list)),
        }
    }

    /// Returns whether the entry specifies `weight` or `drained`.
    pub(super) fn is_specified(&self) -> bool {
        !self.keys.is_empty()
    }
}

/// Reads `drained`, which is a boolean for all daemons of the entry or a hostlist of some of them.
fn read_drained(fields: &Fields<'_>, names: &Names) -> Option<BTreeSet<Name>> {
    let node = fields.get("drained")?;
    if let Value::Text(text) = node.value()
        && let Ok(is_drained) = boolean::parse(text)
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

/// Warns about `weight` and `drained` keys that have no effect, because the entry has no aggregator or because a whole
/// group is drained.
pub(super) fn check(
    workloads: &[WorkloadEntry],
    daemons: &BTreeMap<Name, Daemon>,
    groups: &BTreeMap<Name, AggregatorGroup>,
    report: &Report,
) {
    // Another error may have kept an aggregator out of its group.
    if workloads.is_empty() || report.has_errors() {
        return;
    }
    let aggregators = groups.values().flat_map(|group| &group.aggregators).filter_map(|name| daemons.get(name));
    let with_aggregators: BTreeSet<&Name> = aggregators.map(|daemon| &daemon.group).collect();
    for workload in workloads.iter().filter(|workload| !with_aggregators.contains(&workload.group)) {
        for (key, position) in &workload.keys {
            let message = format!("`{key}` has no effect, because `{}` includes no aggregator", workload.group);
            report.warning(*position, message, "remove the key, or move it to a daemon entry that defines aggregators");
        }
    }
    for (name, group) in groups {
        let is_drained = |aggregator: &Name| daemons.get(aggregator).is_some_and(|daemon| daemon.drained);
        if !group.aggregators.iter().all(is_drained) {
            continue;
        }
        let drained_key = group.aggregators.first().and_then(|first| {
            let workload = workloads.iter().find(|workload| workload.drained.contains(first))?;
            workload.keys.iter().find(|(key, _)| *key == "drained")
        });
        if let Some((_, position)) = drained_key {
            let message = format!(
                "all aggregators of group `{name}` are drained, so they keep collecting because none can take over"
            );
            report.warning(*position, message, "leave at least one aggregator of the group undrained");
        }
    }
}
