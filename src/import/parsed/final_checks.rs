//! Checks a daemon's configuration after all commands are parsed, and remarks where maestro will behave differently.

use super::{DaemonParser, ParsedDaemon, ParsedPlugin};
use crate::config::model::{Updater, UpdaterMode};
use crate::desired::startup::is_slurm_sampler;
use crate::ldmsd::Verb;

impl DaemonParser<'_> {
    pub(super) fn finish(&mut self) {
        self.start_matching_producers();
        self.resolve_store_instances();
        self.remark_on_unstarted_objects();
        self.remark_on_missing_offsets();
        self.remark_on_idle_stores();
        self.limit_selections_to_earlier_producers();
        self.remark_on_early_subscriptions();
        self.remark_on_idle_updaters();
        self.remark_on_undefined_variables();
        self.remark_on_localhost_listeners();
    }

    /// A generated file has these listeners again, but only for the samplers of Slurm.
    fn remark_on_localhost_listeners(&mut self) {
        if !self.parsed.plugins.iter().any(|plugin| is_slurm_sampler(&plugin.library)) {
            self.localhost_listeners.iter().for_each(|(location, omission)| self.remarks.omit(location, omission));
        }
    }

    /// Remarks on updaters that maestro will give an offset. Without one, ldmsd fetches while the samplers are
    /// sampling.
    fn remark_on_missing_offsets(&mut self) {
        let lacks_offset = |updater: &Updater| updater.offset.is_none() && updater.mode == UpdaterMode::Pull;
        if self.parsed.updaters.iter().any(lacks_offset) {
            let text = "an updater has no `offset`. maestro will schedule the updater shortly after its \
                        producers are updated";
            self.remarks.add(&self.parsed.location, text);
        }
    }

    /// Resolves storage policies that name a plugin library instead of a plugin instance, as `dump_cfg` writes them.
    fn resolve_store_instances(&mut self) {
        let ParsedDaemon { policies, plugins, .. } = &mut self.parsed;
        for policy in policies {
            let mut of_library = plugins.iter().filter(|plugin| plugin.library == *policy.plugin);
            let is_instance = plugins.iter().any(|plugin| plugin.instance == policy.plugin);
            if let (false, Some(only), None) = (is_instance, of_library.next(), of_library.next()) {
                policy.plugin.clone_from(&only.instance);
            }
        }
    }

    /// Remarks on updaters and policies that are never started, because maestro starts everything. Producers are only
    /// marked, because another aggregator may start them.
    fn remark_on_unstarted_objects(&mut self) {
        let DaemonParser { parsed, remarks, started, .. } = self;
        let is_started = |verb, name: &str| started.contains(&(verb, name.to_owned()));
        for parsed in &mut parsed.producers {
            parsed.is_started = is_started(Verb::PrdcrAdd, &parsed.producer.name);
        }
        let mut check = |verb, kind: &str, name: &str| {
            if !is_started(verb, name) {
                remarks.add(
                    &parsed.location,
                    format!("{kind} `{name}` is added but never started. maestro will start it"),
                );
            }
        };
        parsed.updaters.iter().for_each(|updater| check(Verb::UpdtrAdd, "updater", &updater.name));
        parsed.policies.iter().for_each(|policy| check(Verb::StrgpAdd, "storage policy", &policy.name));
    }

    /// Remarks on stores that no policy uses, because the YAML cannot express them.
    fn remark_on_idle_stores(&mut self) {
        let DaemonParser { parsed, remarks, .. } = self;
        let is_used = |plugin: &ParsedPlugin| parsed.policies.iter().any(|policy| policy.plugin == plugin.instance);
        for plugin in parsed.plugins.iter().filter(|plugin| plugin.is_store() && !is_used(plugin)) {
            remarks.omit(&parsed.location, format!("no storage policy uses store plugin `{}`", plugin.instance));
        }
    }

    /// Removes and reports updaters without producers. They fetch nothing, and the YAML cannot express them.
    fn remark_on_idle_updaters(&mut self) {
        let DaemonParser { parsed, remarks, updaters, .. } = self;
        let collects = !parsed.producers.is_empty() || !parsed.listeners.is_empty();
        for (updater, source) in std::mem::take(&mut parsed.updaters).into_iter().zip(updaters) {
            if collects && !updater.producers.is_empty() {
                parsed.updaters.push(updater);
            } else {
                remarks.omit(&source.location, format!("updater `{}` has no producers", updater.name));
            }
        }
    }

    /// Remarks on variables that the file does not define. They come from the environment that starts the daemon.
    fn remark_on_undefined_variables(&mut self) {
        let DaemonParser { parsed, remarks, used_variables, .. } = self;
        for name in used_variables.iter().filter(|name| !parsed.environment.contains_key(*name)) {
            let text = format!(
                "`${{{name}}}` is not defined in this daemon's configuration. Keep the variable in the environment \
                 that starts this ldmsd, or define it under `environment`"
            );
            remarks.add(&parsed.location, text);
        }
    }
}
