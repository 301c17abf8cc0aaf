//! Warns about storage policies that receive nothing, store data twice, or lack something that their plugin needs.

use std::collections::BTreeSet;
use std::path::Path;

use super::data::SampledData;
use super::stored_twice::OtherPolicies;
use crate::config::model::{AggregatorGroup, Cluster, Daemon, Plugin, Relations, SharedIds, StoragePolicy};
use crate::config::yaml::diagnostic::{Report, nearest};
use crate::config::yaml::places::ClusterPart;
use crate::ldmsd::decomposition::SIMPLEST_FILE;
use crate::ldmsd::{ConfigHazard, LdmsVersion, PluginProperty};
use crate::util::HasVariable;
use crate::util::address::is_loopback;
use crate::util::input::{SizeLimit, read_text};
use crate::util::regex::matches_any;
use crate::util::{Name, NameSet, hostlist};

/// Common mount points of shared file systems.
const SHARED_MOUNT_POINTS: [&str; 8] = ["/beegfs", "/gpfs", "/home", "/lustre", "/net", "/nfs", "/scratch", "/shared"];

pub(super) fn check(cluster: &Cluster, relations: &Relations, data: &SampledData, report: &Report) {
    let ids = SharedIds::of(cluster, relations);
    for (group_name, group) in cluster.groups.iter().filter(|(_, group)| !group.stores.is_empty()) {
        let others = &OtherPolicies::of(cluster, relations, group_name);
        for policy in group.stores.values() {
            let Some(plugin) = cluster.plugins.get(&policy.plugin) else { continue };
            let ambiguous = ids.ambiguous_in(group_name, policy);
            PolicyCheck { cluster, relations, data, ambiguous, others, report, group_name, group, policy, plugin }
                .run();
        }
    }
}

/// Everything that is needed to check one storage policy of one group.
struct PolicyCheck<'a> {
    cluster: &'a Cluster,
    relations: &'a Relations,
    data: &'a SampledData,
    /// The samplers that the rows would not identify.
    ambiguous: NameSet,
    others: &'a OtherPolicies<'a>,
    report: &'a Report,
    group_name: &'a Name,
    group: &'a AggregatorGroup,
    policy: &'a StoragePolicy,
    plugin: &'a Plugin,
}

fn add_decomposition() -> String {
    format!("add `decomposition: FILE` to the store. {SIMPLEST_FILE}")
}

impl PolicyCheck<'_> {
    fn run(&self) {
        if !self.plugin.services().is_empty() {
            self.warn(
                format!("`{}` stores streams or messages, but a store receives only metric sets", self.plugin.plugin),
                "remove this store, and list the plugin under `plugins` of the aggregators entry",
            );
            return;
        }
        let policy = self.policy;
        if let Some(hazard) =
            ConfigHazard::of_policy(&self.plugin.plugin, policy.schema.as_deref(), policy.decomposition.is_some())
        {
            self.warn(format!("maestro withholds store `{}`, because {hazard}", policy.name), hazard.remedy());
            return;
        }
        if let Some(kind @ ("as_is" | "static" | "flex")) = policy.decomposition.as_deref() {
            self.warn(
                format!("`decomposition` is the path of a file, so ldmsd will look for a file named `{kind}`"),
                format!("write the path of a JSON file on the aggregators. {SIMPLEST_FILE}"),
            );
        }
        self.check_producers();
        self.check_plugin_requirements();
        self.check_shared_files();
        self.check_same_container();
        self.check_row_identity();
        if self.plugin.overwrites_header() && policy.decomposition.is_none() {
            self.warn(
                "with `altheader` and no rollover, a change of the metrics overwrites the header of all earlier rows",
                "add `rolltype` and `rollover` to the `config` of the store plugin, or remove `altheader`",
            );
        }
        if let Some(schema) = self.policy.schema.as_deref().filter(|schema| !schema.has_variable()) {
            self.check_metrics(schema);
            self.check_schema(schema);
        }
    }

    fn warn(&self, message: impl Into<String>, help: impl Into<String>) {
        self.report.warn_at(&self.part(), message, help);
    }

    fn part(&self) -> ClusterPart {
        ClusterPart::Selection(self.group_name.clone(), self.policy.name.clone())
    }

    fn has(&self, property: PluginProperty) -> bool {
        self.plugin.library().has(property)
    }

    /// Warns if `producers` selects no producer of the group.
    fn check_producers(&self) {
        let PolicyCheck { relations, group, policy, .. } = *self;
        let has_advertisers =
            !group.listeners.is_empty() || relations.daemons_advertising_to(self.group_name).next().is_some();
        let names = || group.producers.values().flat_map(|producer| [&producer.name, &producer.daemon]);
        let is_name = |name: Name| {
            group.producers.contains_key(&name)
                || relations.collected_by(&name).iter().any(|(collecting, _)| collecting == self.group_name)
        };
        if policy.producers.is_empty()
            || has_advertisers
            || policy.producers.iter().any(|text| is_name(text.as_str().into()))
            || policy.producers.iter().any(|regex| matches_any(regex, names()))
        {
            return;
        }
        let is_sampler = |text: &String| !relations.sampler_groups_of(&Name::from(text.as_str())).is_empty();
        let help = if policy.producers.iter().any(is_sampler) {
            "to store only some samplers, move the store to the upstream group that collects directly from them"
                .to_owned()
        } else {
            let producers = hostlist::fold(group.producers.keys());
            format!("match one of the group's producers (`{producers}`), or remove `producers`")
        };
        self.warn("no producer of the group matches `producers`, so this store will receive no data", help);
    }

    fn check_plugin_requirements(&self) {
        let name = &self.policy.name;
        let library = &self.plugin.plugin;
        for key in self.policy.missing_keys(self.plugin.library()) {
            let help = match key {
                "container" if self.has(PluginProperty::QueuesRows) => "add `container: BROKER:PORT` to the store",
                "container" => "add `container: NAME` to the store",
                _ => &add_decomposition(),
            };
            self.warn(format!("store `{name}` has no `{key}`, so `{library}` will store nothing"), help);
        }
        if self.has(PluginProperty::FailsWithMetricList) && !self.policy.metrics.is_empty() {
            self.warn(
                format!("store `{name}` has `metrics`, with which `{library}` stores no rows"),
                "remove `metrics`, or select the metrics in a `decomposition` file of type `static`",
            );
        }
        if self.policy.cannot_flush(self.plugin.library()) {
            self.warn(
                format!("maestro ignores `flush` of store `{name}`, because `{library}` would crash the aggregator"),
                "remove `flush` from the store",
            );
        }
    }

    /// Warns if several aggregators write to the same file, because they share a host or a file system. Notes
    /// any other common `path`, which may be on a shared file system too.
    fn check_shared_files(&self) {
        if !self.has(PluginProperty::NeedsOwnFiles) {
            return;
        }
        let Some(path) = self.plugin.data_path() else { return };
        let count = self.group.aggregators.len();
        let has_variable =
            path.has_variable() || self.policy.container.as_ref().is_some_and(|name| name.has_variable());
        let daemons = self.group.aggregators.iter().filter_map(|name| self.cluster.daemons.get(name));
        let shares_host = daemons.map(machine_of).collect::<BTreeSet<_>>().len() < count;
        let shares_file_system = SHARED_MOUNT_POINTS.iter().any(|directory| path.starts_with(directory));
        if count == 1 || has_variable {
            return;
        }
        let help = format!(
            "give each aggregator its own directory. Write `path: {path}/${{STORE}}`, and add \
             `environment: {{ STORE: \"store-[1-{count}]\" }}` to the aggregators' daemon entry"
        );
        let writers = format!("the aggregators of group `{}` write to the same file under `{path}`", self.group_name);
        // One note serves all policies of the group that have this plugin.
        let first = self.group.stores.values().find(|other| other.plugin == self.policy.plugin);
        if shares_host || shares_file_system {
            self.warn(format!("{writers}, which corrupts the data"), help);
        } else if self.report.is_for_check && first.is_some_and(|first| first.name == self.policy.name) {
            self.report.note_at(
                &self.part(),
                format!("if their hosts share that directory, {writers}, which corrupts the data"),
                help,
            );
        }
    }

    /// Warns if an earlier policy of the group writes the same rows to the same place.
    fn check_same_container(&self) {
        let policy = self.policy;
        if let Some(other) = self.others.with_same_container(policy, self.plugin) {
            self.warn(
                format!(
                    "stores `{other}` and `{}` write the same schema to the same container, so rows are stored twice",
                    policy.name
                ),
                "remove one of the two stores, or give it another `container`",
            );
        }
    }

    fn check_row_identity(&self) {
        let samplers = &self.ambiguous;
        if samplers.is_empty() {
            return;
        }
        let exception = match self.policy.decomposition.as_deref().map(has_node_name_column) {
            Some(Some(true)) => return,
            Some(None) => ", unless the decomposition has a `producer` column",
            Some(Some(false)) | None => "",
        };
        let is_unmanaged = |name| self.cluster.daemons.get(name).is_some_and(|own| own.control_endpoint().is_none());
        let generated = if samplers.iter().any(is_unmanaged) {
            ". A daemon without `maestro_comm` has a default ID only if it starts from a generated file"
        } else {
            ""
        };
        self.warn(
            format!(
                "`{}` share a `component_id`, so the rows of store `{}` will not identify their node{exception}",
                samplers.excerpt(),
                self.policy.name
            ),
            format!(
                "give each of these nodes a number that no other node has: add `environment: {{ LDMS_COMPONENT_ID: \
                 \"[1-4]\" }}` to their `daemons` entry, and remove any `component_id` from the sampler plugin. If each \
                 ldmsd has the number in its own environment, write `component_id: ${{LDMS_COMPONENT_ID}}`{generated}"
            ),
        );
    }

    /// Warns of metric sets that cannot be stored without a decomposition.
    fn check_metrics(&self, schema: &str) {
        if self.policy.decomposition.is_some() || self.has(PluginProperty::NeedsDecomposition) {
            return;
        }
        let new_container = if self.has(PluginProperty::KeepsColumns) {
            ". If the store has already run, also give it a new `container`, because the old one keeps its columns"
        } else {
            ""
        };
        if self.has(PluginProperty::CrashesOnEmptyList) && self.data.with_lists.contains(schema) {
            self.warn(
                format!(
                    "metric sets of schema `{schema}` contain lists, and an empty list crashes the storing aggregator"
                ),
                add_decomposition(),
            );
        } else if let [first, second, ..] = self.data.libraries_of(schema)[..] {
            let result = if self.policy.follows_lists(self.plugin.library()) && self.policy.metrics.is_empty() {
                "only one is stored in the configured container"
            } else {
                "the data of only one is stored"
            };
            self.warn(
                format!("`{first}` and `{second}` both produce schema `{schema}`, so {result}"),
                format!("give each plugin its own `schema`, and add a store for each schema{new_container}"),
            );
        } else if self.data.differs(schema) && !self.policy.follows_lists(self.plugin.library()) {
            self.warn(
                format!(
                    "metric sets of schema `{schema}` have different metrics, so only those that match \
                     the first metric set are stored"
                ),
                if self.plugin.library().can(PluginProperty::Decompose, LdmsVersion::V45) {
                    "add a `decomposition`, or give each plugin configuration its own `schema`"
                } else {
                    "give each plugin configuration its own `schema`"
                },
            );
        }
        if self.has(PluginProperty::CrashesOn200Metrics) && self.data.with_about_200_metrics.contains(schema) {
            self.warn(
                format!(
                    "the first row of schema `{schema}` in a new SOS container crashes the aggregator if the set has \
                     192 to 205 metrics, as it does on many recent kernels"
                ),
                format!(
                    "{}. It must have no index of several columns. Otherwise restart the ldmsd after the crash, which \
                     happens once for each container",
                    add_decomposition()
                ),
            );
        }
    }

    /// Warns of a schema that no sampler produces, or that an upstream group stores already.
    fn check_schema(&self, schema: &str) {
        let data = self.data;
        if data.is_complete && !data.schemas.is_empty() && !data.schemas.contains(schema) {
            let message = format!("no sampler plugin produces schema `{schema}`, so this store will receive no data");
            self.warn(message, data.unknown_schema_help(schema));
            return;
        }
        if !data.schemas.contains(schema)
            && let Some(close) = nearest(schema, data.schemas.iter().map(String::as_str))
        {
            let message = format!("no sampler plugin is known to produce schema `{schema}`");
            self.report.note_at(&self.part(), message, format!("did you mean `{close}`?"));
        }
        if let Some((group, other)) = self.others.upstream_with(schema) {
            self.warn(
                format!(
                    "schema `{schema}` is stored twice, by this store and by store `{}` of upstream group `{group}`",
                    other.name
                ),
                "remove one of the two stores; the downstream group receives the data of its upstream groups",
            );
        }
    }
}

/// Returns whether a decomposition has a column for the name of the producer or the set. Returns `None` if its file
/// cannot be read here: usually only the aggregators have it.
fn has_node_name_column(decomposition: &str) -> Option<bool> {
    let path = Some(Path::new(decomposition)).filter(|path| path.is_file())?;
    let text = read_text(path, SizeLimit::SETTINGS).ok()?;
    Some(
        [r#""producer""#, r#""M_producer""#, r#""instance""#, r#""M_instance""#].iter().any(|name| text.contains(name)),
    )
}

/// Returns the host of a daemon, with one name for all loopback addresses.
fn machine_of(daemon: &Daemon) -> &str {
    if is_loopback(&format!("{}:1", daemon.host)) { "localhost" } else { &daemon.host }
}
