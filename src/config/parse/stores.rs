//! `stores`: reads which sets go to which store plugin, on which aggregators.

use std::collections::{BTreeMap, BTreeSet};

use super::plugins::{self, PluginTable, PluginUse};
use crate::config::model::{AggregatorGroup, StoragePolicy};
use crate::config::yaml::diagnostic::{Position, Report};
use crate::config::yaml::fields::{Fields, named_entries};
use crate::config::yaml::names::Names;
use crate::config::yaml::node::Node;
use crate::config::yaml::places::ClusterPart;
use crate::config::yaml::record::Record;
use crate::config::yaml::suggestions::{abbreviated, suggestion};
use crate::util::Name;

/// A storage policy whose plugin reference has not been looked up in the [`PluginTable`] yet.
#[derive(Clone)]
struct PendingPolicy {
    policy: StoragePolicy,
    plugin: PluginUse,
    position: Position,
    /// The position of `schema` or `regex`.
    selection: Position,
}

/// Reads the `stores` section, a mapping of names or a list of entries with a `name`, into the groups.
pub(super) fn read_section(
    node: &Node,
    groups: &mut BTreeMap<Name, AggregatorGroup>,
    table: &mut PluginTable,
    report: &Report,
) {
    // Sorted by group and name, so that the keys of inline plugins do not depend on the order of the file.
    let mut pending: BTreeMap<(Name, Name), PendingPolicy> = BTreeMap::new();
    for (name, node) in named_entries(node, "the `stores` section", report) {
        let Some((names, policy)) = read(node, name, report) else { continue };
        for group in groups_of(&names, groups, report) {
            let key = (group, policy.policy.name.clone());
            if let Some(first) = pending.get(&key) {
                let message = format!("store `{}` is already defined on line {}", key.1, first.position.line);
                report.error(policy.position, message, "give each store of a group a unique name");
                continue;
            }
            report.record_position(ClusterPart::Selection(key.0.clone(), key.1.clone()), policy.selection);
            pending.insert(key, policy.clone());
        }
    }
    for ((group, name), PendingPolicy { policy, plugin, .. }) in pending {
        let Some(group) = groups.get_mut(&group) else { continue };
        if let Some(plugin) = plugins::resolve(&plugin, &group.aggregators, table, report) {
            group.stores.insert(name, StoragePolicy { plugin, ..policy });
        }
    }
}

fn read(node: &Node, key: Option<&str>, report: &Report) -> Option<(Names, PendingPolicy)> {
    let fields = Fields::of(node, StoragePolicy::WHAT, report)?;
    let name = fields.text("name").or(key);
    let daemons = fields.required_names("daemons");
    let plugin = fields.require("plugin").and_then(|node| plugins::read_use(node, report));
    let policy = StoragePolicy::of(&fields);
    fields.report_unknown_keys();
    let Some(name) = name else {
        report.error(
            fields.position,
            "missing key `name` in a store",
            "add `name: …`, or write `stores` as a mapping of names",
        );
        return None;
    };
    let policy = StoragePolicy { name: name.into(), ..policy? };
    check_selection(&policy, &fields, report);
    let selection = fields.value_position(if policy.schema.is_some() { "schema" } else { "regex" });
    Some((daemons?, PendingPolicy { policy, plugin: plugin?, position: fields.position, selection }))
}

/// Reports a store that ldmsd would reject. ldmsd requires either `schema` or `regex`. `regex` requires a
/// decomposition, and a decomposition excludes `metrics`.
fn check_selection(policy: &StoragePolicy, fields: &Fields<'_>, report: &Report) {
    let schema = fields.get("schema");
    let regex = fields.get("regex");
    match (schema, regex) {
        (None, None) => {
            let message = format!("store `{}` has neither `schema` nor `regex`", policy.name);
            report.error(fields.position, message, "add `schema: …`, or `regex: …` together with `decomposition: …`");
        }
        (Some(_), Some(regex)) => {
            let message = format!("store `{}` has both `schema` and `regex`", policy.name);
            report.error(regex.position, message, "remove one of the two keys; `regex` also requires `decomposition`");
        }
        (None, Some(regex)) if policy.decomposition.is_none() => {
            let message = format!("store `{}` has `regex` but no `decomposition`", policy.name);
            report.error(
                regex.position,
                message,
                "set `decomposition` to the path of a decomposition file, or use `schema` instead of `regex`",
            );
        }
        _ => {}
    }
    if let Some(metrics) = fields.get("metrics")
        && policy.decomposition.is_some()
    {
        let message = format!("store `{}` has both `metrics` and `decomposition`", policy.name);
        report.error(metrics.position, message, "remove `metrics`, and select the metrics in the decomposition file");
    }
}

/// Returns the groups that the store's daemons form, and reports partial groups. All aggregators of a group need the
/// same stores, because any of them may have to collect any producer.
fn groups_of(names: &Names, groups: &BTreeMap<Name, AggregatorGroup>, report: &Report) -> Vec<Name> {
    if groups.contains_key(&names.written) {
        return vec![names.written.clone()];
    }
    let mut rest: BTreeSet<Name> = names.list.iter().cloned().collect();
    let mut found = Vec::new();
    for (name, group) in groups {
        let mut missing = group.aggregators.iter().filter(|aggregator| !rest.contains(*aggregator)).peekable();
        match missing.peek() {
            None => found.push(name.clone()),
            Some(missing) if group.aggregators.iter().any(|aggregator| rest.contains(aggregator)) => {
                let message = format!("this store omits aggregator `{missing}` of group `{name}`");
                report.error(
                    names.position,
                    message,
                    format!("write `daemons: \"{name}\"`; a store must cover the whole group"),
                );
            }
            Some(_) => continue,
        }
        group.aggregators.iter().for_each(|aggregator| {
            rest.remove(aggregator);
        });
    }
    let foreign: Vec<Name> = rest.into_iter().collect();
    if let Some(first) = foreign.first() {
        let aggregators = groups.values().flat_map(|group| &group.aggregators).map(Name::as_str);
        let help = suggestion(first, aggregators, "list only daemons from the `aggregators` section");
        report.error(
            names.position,
            format!("a store can run only on aggregators, not on {}", abbreviated(&foreign)),
            help,
        );
    }
    found
}
