//! `samplers`: reads which plugins run on which daemons.

use std::collections::{BTreeMap, BTreeSet};

use super::advertise::{self, Advertisement};
use super::daemons::Daemons;
use super::plugins::{self, PluginTable, PluginUse};
use crate::config::model::{Plugin, SamplerGroup};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::fields::Fields;
use crate::config::yaml::node::Node;
use crate::config::yaml::places::ClusterPart;
use crate::util::Name;

/// A group of samplers whose plugin references have not been looked up in the [`PluginTable`] yet.
#[derive(Default)]
pub(super) struct PendingGroup {
    daemons: Vec<Name>,
    plugins: Vec<PluginUse>,
    advertisements: Vec<Advertisement>,
}

/// The sampler groups by their hostlist as written.
pub(super) type PendingGroups = BTreeMap<Name, PendingGroup>;

/// Reads the `samplers` section. Entries with the same hostlist form one group.
pub(super) fn read_section(section: &[Node], daemons: &Daemons, report: &Report) -> PendingGroups {
    let mut groups = PendingGroups::new();
    for node in section {
        let Some(fields) = Fields::of(node, "a samplers entry", report) else { continue };
        let names = fields.required_names("daemons");
        let plugins = fields.each("plugins", plugins::read_use);
        let advertise = fields.items("advertise");
        fields.report_unknown_keys();
        let Some(names) = names else { continue };

        let mut members = daemons.resolve(&names, report);
        members.sort();
        members.dedup();
        let advertisements: Vec<Advertisement> =
            advertise.iter().filter_map(|item| advertise::read(item, &names, &members, daemons, report)).collect();
        report.record_position(ClusterPart::Samplers(names.written.clone()), names.position);
        add(&mut groups, names.written, members, advertisements).plugins.extend(plugins);
    }
    groups
}

/// Adds advertisements to a group of samplers or aggregators, creating the group if necessary. Returns the group.
pub(super) fn add(
    groups: &mut PendingGroups,
    group: Name,
    members: Vec<Name>,
    advertisements: Vec<Advertisement>,
) -> &mut PendingGroup {
    let new = || PendingGroup { daemons: members, ..PendingGroup::default() };
    let pending = groups.entry(group).or_insert_with(new);
    pending.advertisements.extend(advertisements);
    pending
}

pub(super) fn advertisements(groups: &PendingGroups) -> impl Iterator<Item = &Advertisement> {
    groups.values().flat_map(|group| &group.advertisements)
}

/// Resolves the plugins in the order of the group names, so that the keys of inline plugins do not depend on the order
/// of the file.
pub(super) fn resolve(groups: PendingGroups, table: &mut PluginTable, report: &Report) -> BTreeMap<Name, SamplerGroup> {
    let mut resolved = BTreeMap::new();
    for (name, pending) in groups {
        let mut plugins: Vec<Name> = Vec::new();
        let mut listed: BTreeSet<Name> = BTreeSet::new();
        for used in &pending.plugins {
            let Some(key) = plugins::resolve(used, &pending.daemons, table, report) else { continue };
            if !listed.insert(key.clone()) {
                report.error(
                    used.position,
                    format!("plugin `{key}` is listed twice for `{name}`"),
                    "remove the duplicate",
                );
                continue;
            }
            // If the file has errors, the missing interval may be one of them.
            let samples = |plugin: &Plugin| !plugin.samples_messages() && !plugin.stores();
            let is_idle = |plugin: &Plugin| plugin.interval.is_none() && samples(plugin);
            if !report.has_errors() && table.get(&key).is_some_and(is_idle) {
                let message =
                    format!("plugin `{key}` has no `interval`, so maestro configures the plugin but does not start it");
                report.warning(used.position, message, "add `interval: 1s` to the plugin to sample every second");
            }
            if let Some(plugin) = table.get(&key) {
                plugins::check_per_daemon_values(plugin, pending.daemons.len(), used.position, report);
            }
            plugins.push(key);
        }
        let advertisers = pending.advertisements.into_iter().map(|advertisement| advertisement.advertiser).collect();
        resolved.insert(name, SamplerGroup { daemons: pending.daemons, plugins, advertisers });
    }
    resolved
}
