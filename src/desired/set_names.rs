//! Chooses the default name of a sampler plugin's metric set, which applies if its `config` has no `instance`.
//!
//! The name is `DAEMON/INSTANCE` on LDMS 4.5 and `DAEMON/LIBRARY` on LDMS 4.4, as with the Python maestro of each
//! version. Queries and filters depend on set names, so a set keeps `DAEMON/INSTANCE` on 4.4 in two cases:
//!
//! - The set already has that name. maestro 0.2 used it on every LDMS version.
//! - A `sets` pattern or a `job_set` refers to that name.

use std::collections::{BTreeMap, BTreeSet};

use super::config::SetNaming;
use super::indexed_cluster::IndexedCluster;
use super::last_applied::DaemonRecord;
use super::subject::Subject;
use crate::config::model::{Cluster, Daemon, Plugin, Relations, may_be_same_set};
use crate::ldmsd::Observation;
use crate::util::Name;
use crate::util::regex::Pattern;

impl IndexedCluster {
    /// Returns whether the default name of a plugin's metric set on a daemon is `DAEMON/LIBRARY`, and differs from
    /// `DAEMON/INSTANCE`.
    pub(super) fn is_named_by_library(&self, daemon: &Daemon, plugin: &Plugin, naming: &SetNaming) -> bool {
        let SetNaming::ByLibrary { except } = naming else { return false };
        if !has_two_names(plugin) || except.contains(&plugin.instance) {
            return false;
        }
        let (by_instance, by_library) = default_names(&daemon.name, plugin);
        let is_job_set = |other: &Plugin| {
            let job_set = other.option("job_set").map(|name| daemon.expand(name));
            job_set.is_some_and(|name| may_be_same_set(&name, &by_instance) && !may_be_same_set(&name, &by_library))
        };
        let is_needed_by = |pattern: &Pattern| pattern.is_match(&by_instance) && !pattern.is_match(&by_library);
        !self.set_patterns.iter().any(is_needed_by)
            && !self.relations.plugins_of(&self.cluster, &daemon.name).any(is_job_set)
    }

    /// Updates `kept`, the plugin instances whose sets are named `DAEMON/INSTANCE`, from the sets of a 4.4 daemon. A
    /// plugin without sets keeps its entry, so the names survive a restart of ldmsd.
    pub(crate) fn review_set_names(&self, daemon: &Name, observed: &Observation, kept: &mut BTreeSet<Name>) {
        for plugin in self.relations.plugins_of(&self.cluster, daemon).filter(|plugin| has_two_names(plugin)) {
            let Some(found) = observed.plugins.get(&Name::from(plugin.plugin.as_str())) else { continue };
            let (by_instance, by_library) = default_names(daemon, plugin);
            // A plugin with several sets appends a suffix to the name. One name may be a prefix of the other.
            let name_of = |set: &str| {
                [&by_instance, &by_library]
                    .into_iter()
                    .filter(|name| set.starts_with(*name))
                    .max_by_key(|name| name.len())
            };
            match found.sets.iter().find_map(|set| name_of(&set.instance)) {
                Some(name) if *name == by_instance => kept.insert(plugin.instance.clone()),
                Some(_) => kept.remove(&plugin.instance),
                None => continue,
            };
        }
    }
}

impl DaemonRecord {
    /// Returns the records that keep the set names of a cluster which maestro 0.2 has configured without a checkpoint.
    pub(crate) fn keeping_set_names(cluster: &Cluster) -> BTreeMap<Name, DaemonRecord> {
        let relations = Relations::of(cluster);
        let records = cluster.daemons.values().filter_map(|daemon| {
            let plugins = relations.plugins_of(cluster, &daemon.name).filter(|plugin| has_two_names(plugin));
            let kept: BTreeSet<Name> = plugins.map(|plugin| plugin.instance.clone()).collect();
            let address = daemon.control_address().filter(|_| !kept.is_empty())?;
            Some((daemon.name.clone(), DaemonRecord { address, kept_set_names: Some(kept), ..DaemonRecord::default() }))
        });
        records.collect()
    }

    /// Returns the plugin instances whose sets keep the name `DAEMON/INSTANCE`, or `None` if the record is not that of
    /// a 4.4 daemon.
    pub(crate) fn plugins_with_kept_set_names(&self) -> Option<BTreeSet<Name>> {
        if self.kept_set_names.is_some() {
            return self.kept_set_names.clone();
        }
        // maestro 0.2 wrote this record. Only on 4.4 did it load a plugin instance under the name of its library.
        let renamed = self.has.plugins.iter().filter(|plugin| !plugin.is_store && plugin.instance != *plugin.library);
        let loaded = renamed.filter(|plugin| self.sent.knows(&Subject::Plugin(plugin.library.as_str().into())));
        let instances: BTreeSet<Name> = loaded.map(|plugin| plugin.instance.clone()).collect();
        (self.pid.is_none() && !instances.is_empty()).then_some(instances)
    }
}

fn has_two_names(plugin: &Plugin) -> bool {
    plugin.makes_sets() && plugin.instance != *plugin.plugin
}

/// Returns `DAEMON/INSTANCE` and `DAEMON/LIBRARY`.
fn default_names(daemon: &Name, plugin: &Plugin) -> (String, String) {
    (format!("{daemon}/{}", plugin.instance), format!("{daemon}/{}", plugin.plugin))
}
