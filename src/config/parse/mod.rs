//! Reads the files that operators write: the YAML of an LDMS cluster, and etcd.yaml.
//!
//! [`read_cluster`] turns an LDMS YAML file into a [`Cluster`], and [`etcd_file`] reads the location of etcd. Both
//! report all errors of a file at once, each with its position and a suggested fix. [`write()`] turns a cluster back
//! into YAML.
//!
//! Three dialects are accepted, and may be mixed. In the README dialect, peers name only endpoints. In the 2024
//! dialect, samplers and stores define their plugins inline, and `stores` is a list. In the current dialect, samplers
//! and stores refer to the `plugins` section, and `stores` is a mapping.

pub mod etcd_file;

mod advertise;
mod aggregators;
mod auth;
mod cluster_file;
pub(crate) mod daemon_options;
mod daemons;
#[cfg(test)]
mod documented_keys;
mod encoding;
mod endpoints;
mod environment;
mod listeners;
mod notes;
pub(crate) mod plugins;
mod samplers;
mod schedule;
mod stores;
mod updaters;
mod warnings;
mod workload;
mod write;

use std::collections::{BTreeSet, HashMap, HashSet};
use std::path::Path;

use crate::config::yaml::diagnostic::Report;
pub use crate::config::yaml::diagnostic::{Diagnostic, DiagnosticLevel, Position};
use crate::config::yaml::field::{items_of, list_of};
use crate::config::yaml::fields::Fields;
use crate::config::yaml::node::{Entry, Node, Value};
use crate::config::yaml::tree::PRIVATE_PREFIX;
use advertise::Advertisement;
pub(crate) use cluster_file::{ClusterFile, ExtraWarning, Purpose};
use daemons::Daemons;
pub use encoding::decode;
use itertools::Itertools;
use plugins::PluginTable;
pub use write::write;

use crate::config::model::Cluster;

/// Reads an LDMS YAML. Returns the cluster unless a diagnostic is an error.
///
/// `file_name` is only for the diagnostics. The file system is accessed only for warnings about secret files and
/// decompositions.
pub fn read_cluster(file_name: &str, text: &str) -> (Option<Cluster>, Vec<Diagnostic>) {
    read_cluster_with(file_name, text, &|path| path.exists())
}

/// Like [`read_cluster`], with `file_exists` as the check for secret files.
pub fn read_cluster_with(
    file_name: &str,
    text: &str,
    file_exists: &'static dyn Fn(&Path) -> bool,
) -> (Option<Cluster>, Vec<Diagnostic>) {
    let mut report = Report::new(file_name, text);
    report.file_exists = file_exists;
    cluster_file::parse(text, report, Purpose::Validate)
}

fn read_document(root: &Node, report: &Report) -> Option<Cluster> {
    if root.value() == &Value::Absent {
        report.error(
            root.position,
            "the file is empty",
            "add a `daemons` section that lists the daemons of the cluster",
        );
        return None;
    }
    let root = &merge_duplicate_sections(root, report);
    let fields = Fields::of(root, "an LDMS configuration", report)?;
    // A section with a misspelled name is read anyway, so that references to it cause no further errors.
    let section = |key| fields.get_or_misspelled(key);
    let items = |key| section(key).and_then(|node| list_of(node, key, report)).unwrap_or_default();
    let daemons = fields.require("daemons");
    let aggregators = items("aggregators");
    let samplers = section("samplers");
    let plugins = section("plugins");
    let stores = section("stores");
    let aliased = aliased_sections(root);
    let shared: Vec<&Entry> = fields.others().filter(|entry| aliased.contains(&entry.key_position)).collect();
    shared.into_iter().for_each(|entry| fields.accept(entry));
    fields.report_unknown_keys();

    let daemons = Daemons::read(daemons, report);
    let mut table = PluginTable::new(plugins.map_or_default(|node| plugins::read_section(node, report)));
    let mut sampler_groups = samplers::read_section(items("samplers"), &daemons, report);
    let mut groups = aggregators::read_section(aggregators, &daemons, &mut sampler_groups, report);
    let advertisements: Vec<&Advertisement> = samplers::advertisements(&sampler_groups).collect();
    groups.remove_advertised_producers(&daemons, &advertisements, report);
    let samplers_resolved = samplers::resolve(sampler_groups, &mut table, report);
    let mut groups = groups.resolve(&mut table, report);
    daemons.check_shared_addresses(&groups, report);
    if let Some(stores) = stores {
        stores::read_section(stores, &mut groups, &mut table, report);
    }
    if let Some(clash) = table.clash() {
        let [one, other] = &clash.keys;
        report.error(
            samplers.map_or(root.position, |node| node.position),
            format!("plugins `{one}` and `{other}` would both be loaded as `{}` on `{}`", clash.instance, clash.daemon),
            "define both plugins in the `plugins` section, with different names",
        );
    }
    workload::check(&daemons.workloads, &daemons.by_name, &groups, report);
    let plugins = table.into_plugins();
    let cluster = Cluster { daemons: daemons.by_name.into(), groups, samplers: samplers_resolved, plugins };
    if !report.has_errors() && !report.is_for_one_daemon {
        warnings::check(&cluster, report);
    }
    warnings::spelling::check(root, report);
    Some(cluster)
}

/// Returns the key positions of the sections with YAML anchors that other sections refer to.
fn aliased_sections(root: &Node) -> HashSet<Position> {
    let Value::Map(sections) = root.value() else { return HashSet::new() };
    let starts: BTreeSet<Position> = sections.iter().map(|section| section.key_position).collect();
    let mut aliased = HashSet::new();
    for section in sections {
        let owners = section.value.all().into_iter().filter_map(|node| starts.range(..node.origin()).next_back());
        aliased.extend(owners.filter(|start| **start != section.key_position));
    }
    aliased
}

/// Reports duplicate sections and merges them, so that references to their content cause no further errors. Drops
/// private sections ([`PRIVATE_PREFIX`]).
fn merge_duplicate_sections(root: &Node, report: &Report) -> Node {
    let Value::Map(entries) = root.value() else { return root.clone() };
    let mut joined: Vec<Entry> = Vec::new();
    let mut indexes: HashMap<&str, usize> = HashMap::new();
    for entry in entries.iter().filter(|entry| !entry.key.starts_with(PRIVATE_PREFIX)) {
        let index = *indexes.entry(&entry.key).or_insert(joined.len());
        let Some(earlier) = joined.get_mut(index) else {
            joined.push(entry.clone());
            continue;
        };
        let message = format!("duplicate section `{}` (first used on line {})", entry.key, earlier.key_position.line);
        report.error(entry.key_position, message, "merge the two sections");
        let both = match (earlier.value.value(), entry.value.value()) {
            (Value::Map(some), Value::Map(more)) => Value::Map([some.as_slice(), more].concat()),
            _ => Value::List([items_of(&earlier.value), items_of(&entry.value)].concat()),
        };
        earlier.value = Node::new(earlier.value.position, both);
    }
    Node::new(root.position, Value::Map(joined))
}

/// Parses the YAML of a test, and panics if it has errors.
#[cfg(test)]
#[track_caller]
pub(crate) fn parse_valid(yaml: &str) -> Cluster {
    let (cluster, diagnostics) = read_cluster("sound.yaml", yaml);
    cluster.unwrap_or_else(|| panic!("{}", report(&diagnostics)))
}

/// Formats diagnostics for an operator, separated by newlines.
pub fn report(diagnostics: &[Diagnostic]) -> String {
    diagnostics.iter().map(Diagnostic::to_string).join("\n")
}
