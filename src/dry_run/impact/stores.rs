//! Predicts the cost of changing a storage policy or a store plugin, where that depends on the kind of store.

use std::collections::BTreeMap;

use super::{Consequence, Loss, differing};
use crate::config::model::can_store;
use crate::desired::{IndexedCluster, Subject};
use crate::ldmsd::{PluginLibrary, PluginProperty};
use crate::util::Name;

/// The options of a sampler plugin that have no effect on its metrics.
const OPTIONS_WITHOUT_METRICS: [&str; 10] =
    ["interval", "offset", "exclusive_thread", "producer", "instance", "component_id", "job_set", "uid", "gid", "perm"];

/// Returns the loss and the consequences when the options of an object change from `was` to `is`. Returns `None` if the
/// object is not part of a store, or the store behaves like `store_csv`.
pub(super) fn assess(
    site: &IndexedCluster,
    daemon: &Name,
    object: &Subject,
    was: &BTreeMap<String, String>,
    is: &BTreeMap<String, String>,
) -> Option<(Loss, Vec<Consequence>)> {
    let changed = differing(was, is);
    let has_changed = |options: &[&str]| options.iter().any(|option| changed.contains(option));
    let (library, is_plugin) = match object {
        Subject::Plugin(_) => (PluginLibrary::named(was.get("plugin")?), true),
        Subject::StoragePolicy(name) => {
            (site.cluster.store_library_of(site.group_of(daemon)?.stores.get(name)?), false)
        }
        _ => return None,
    };
    let stores = |options: &BTreeMap<String, String>| {
        can_store(library, options.contains_key("container"), options.contains_key("decomposition"))
    };
    if !is_plugin && stores(was) && !stores(is) {
        return Some((Loss::Data, vec![Consequence::StorageEnds]));
    }
    let keeps_destination = !has_changed(&["container", "schema", "plugin"]);
    if !is_plugin && library.has(PluginProperty::CrashesOnReopen) && keeps_destination {
        return Some((Loss::Nothing, vec![Consequence::RestartRequired]));
    }
    if library.has(PluginProperty::QueuesRows) {
        let ends_storage = has_changed(&["schema", "regex"]);
        let consequences = [
            ends_storage.then_some(Consequence::StorageEnds),
            library.has(PluginProperty::StopWaitsForQueue).then_some(Consequence::StopBlocks),
        ];
        return Some((
            if ends_storage { Loss::Data } else { Loss::QueuedRows },
            consequences.into_iter().flatten().collect(),
        ));
    }
    if is_plugin && library.has(PluginProperty::NeedsExistingPath) && has_changed(&["path"]) {
        return Some((Loss::Nothing, vec![Consequence::PathMustExist]));
    }
    let keeps_table = keeps_destination && !is.contains_key("decomposition");
    if library.has(PluginProperty::KeepsColumns) && keeps_table && has_changed(&["metric"]) {
        return Some((Loss::Data, vec![Consequence::ColumnsKept]));
    }
    None
}

/// Returns how a changed storage policy or sampler plugin affects the columns of a store without a decomposition.
pub(super) fn effect_on_columns(
    site: &IndexedCluster,
    daemon: &Name,
    object: &Subject,
    was: &BTreeMap<String, String>,
    is: &BTreeMap<String, String>,
) -> Option<Consequence> {
    let changed = differing(was, is);
    let has_changed = |options: &[&str]| options.iter().any(|option| changed.contains(option));
    if has_changed(&["container", "schema", "path", "decomposition"]) {
        return None;
    }
    let cluster = &site.cluster;
    let policy = match object {
        Subject::StoragePolicy(name) => site.group_of(daemon)?.stores.get(name)?,
        Subject::Plugin(name) if PluginLibrary::named(is.get("plugin")?).stores() => site
            .group_of(daemon)?
            .stores
            .values()
            .find(|policy| cluster.plugins.get(&policy.plugin).is_some_and(|plugin| plugin.instance == *name))?,
        Subject::Plugin(_) => {
            let schema = is.get("schema").or(is.get("plugin"));
            let mut policies = cluster.groups.values().flat_map(|group| group.stores.values());
            let is_stored = policies.any(|policy| policy.decomposition.is_none() && policy.schema.as_ref() == schema);
            let may_change = changed.iter().any(|option| !OPTIONS_WITHOUT_METRICS.contains(option));
            return (is_stored && may_change).then_some(Consequence::MetricsMayChange);
        }
        _ => return None,
    };
    let plugin = cluster.plugins.get(&policy.plugin).filter(|_| policy.decomposition.is_none())?;
    if plugin.appends_to_one_file() && has_changed(&["metric"]) {
        Some(Consequence::ColumnsChange)
    } else {
        plugin.overwrites_header().then_some(Consequence::HeaderRewritten)
    }
}
