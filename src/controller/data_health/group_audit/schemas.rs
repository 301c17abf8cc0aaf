//! The schemas that a cluster has or may get, from the configuration and the current reports alone.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use crate::config::model::Plugin;
use crate::controller::cluster::views::DaemonViews;
use crate::controller::data_health::arrival_monitor::{ArrivedSets, surveyed_copies};
use crate::controller::state::ClusterState;
use crate::ldmsd::PluginProperty;
use crate::util::HasVariable;
use crate::util::{Name, NameSet};

#[derive(Default)]
pub(super) struct Schemas<'a> {
    /// The schemas that exist, and those that the configuration gives to plugins without metric sets.
    pub(super) known: BTreeSet<&'a str>,
    /// The daemons that may create other schemas, by a word that those contain. The word is empty if it is unknown.
    open: BTreeMap<&'a str, NameSet>,
    /// Whether more metric sets may appear without a change of the configuration.
    pub(super) awaits_sets: bool,
}

impl<'a> Schemas<'a> {
    pub(super) fn of(state: &'a ClusterState, arrived: &BTreeMap<Name, ArrivedSets>) -> Schemas<'a> {
        let mut schemas = Schemas::default();
        schemas.known.extend(
            state.daemons.reports().profiles().flat_map(|profile| profile.all_sets()).map(|set| set.schema.as_str()),
        );
        let copies = arrived.keys().flat_map(|group| surveyed_copies(state, group));
        schemas.known.extend(copies.flat_map(|(_, copies)| copies.all()).map(|(_, copy)| &*copy.schema));
        schemas.known.remove("");

        let delivering: HashSet<&Name> = arrived.values().flat_map(BTreeMap::values).map(|set| &set.sampler).collect();
        let shows = |daemon: &Name, plugin: &Plugin| match state.daemons.report(daemon) {
            Some(report) => {
                let sets = report.profile.sets.values().filter(|set| report.is_up() && !set.schema.is_empty());
                sets.filter_map(|set| set.plugin.as_ref())
                    .any(|name| *name == plugin.instance || **name == plugin.plugin)
            }
            None => delivering.contains(daemon) && !plugin.library().expectation().may_be_idle(),
        };
        let cluster = &state.site.cluster;
        let entries = cluster.samplers.values().map(|entry| (&entry.daemons, &entry.plugins));
        for (daemons, plugins) in
            entries.chain(cluster.groups.values().map(|group| (&group.aggregators, &group.plugins)))
        {
            for plugin in plugins.iter().filter_map(|key| cluster.plugins.get(key)).filter(|plugin| !plugin.stores()) {
                let silent: NameSet = daemons.iter().filter(|daemon| !shows(daemon, plugin)).cloned().collect();
                schemas.awaits_sets |= !silent.is_empty();
                let differs_by_node = plugin.option("schema").is_some_and(|schema| schema.has_variable());
                if silent.len() == daemons.len()
                    || differs_by_node
                    || plugin.library().has(PluginProperty::HasSetsPerJob)
                {
                    schemas.expect(plugin, &silent);
                }
            }
        }
        for daemon in
            cluster.daemons.keys().filter(|daemon| state.site.may_sample(daemon) && !delivering.contains(daemon))
        {
            schemas.awaits_sets = true;
            schemas.open.entry("").or_default().insert(daemon.clone());
        }
        schemas
    }

    fn expect(&mut self, plugin: &'a Plugin, daemons: &NameSet) {
        let option = plugin.option("schema");
        self.known.extend(option.filter(|schema| !schema.has_variable()).or(plugin.schema()));
        if plugin.schema().is_none() {
            let word = option.and_then(|schema| schema.split("${").next()).or(plugin.library().schema_word());
            self.open.entry(word.unwrap_or_default()).or_default().extend(daemons.iter().cloned());
        }
    }

    /// Returns the daemons that may create a schema which is not known yet, and which a name or an expression selects.
    pub(super) fn possible_sources(&self, selector: &str) -> NameSet {
        let has_wildcard = selector.contains(['.', '[', '(']);
        let open = self.open.iter().filter(|(word, _)| has_wildcard || selector.contains(*word));
        open.flat_map(|(_, daemons)| daemons).cloned().collect()
    }
}
