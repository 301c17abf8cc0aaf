//! `load` and `term`, and what an unloaded plugin leaves behind.

use super::Plugin;
use crate::ldmsd::{Attribute, LdmsVersion};
use crate::simulation::daemon::request::{Attributes, Outcome, Reply, errno};
use crate::simulation::daemon::{Action, Daemon};
use crate::simulation::plugin_facts::{PluginFacts, Trial, TrialResult};

impl Daemon {
    pub(crate) fn load(&mut self, attributes: &Attributes) -> Outcome {
        let name = attributes.require(Attribute::Name, "The attribute 'name' is required by load.")?;
        let v44 = self.imitation == LdmsVersion::V44;
        // LDMS 4.4 has one instance per library, and uses `name` as the library name.
        let library = if v44 { name } else { attributes.get(Attribute::Plugin).unwrap_or(name) };
        let facts = PluginFacts::of(library, self.imitation).ok_or_else(|| missing_library(library, v44))?;
        let is_second = self.plugins.values().any(|plugin| plugin.facts.library == library);
        if !v44 && ((is_second && !facts.works(Trial::LoadTwice)) || (name != library && !facts.works(Trial::Rename))) {
            // ldmsd only logs that it has created nothing.
            return Ok(Reply::ok());
        }
        if self.plugins.contains_key(name) {
            let text = if v44 {
                format!("Plugin '{name}' already loaded")
            } else {
                format!("Error 17 adding {} named '{name}' with plugin '{library}'\n", facts.kind)
            };
            return Err(Reply::error(errno::EEXIST, text));
        }
        if let Some(TrialResult::LoadRefused(_)) = self.reload_result(facts) {
            return self.crash("a plugin failed to load a second time, which damages the daemon");
        }
        let order = self.plugins.values().map(|plugin| plugin.order + 1).max().unwrap_or(0);
        self.plugins.insert(name.to_owned(), Plugin::new(facts, order));
        Ok(Reply::ok())
    }

    pub(crate) fn term(&mut self, attributes: &Attributes) -> Outcome {
        let name = attributes.require(Attribute::Name, "The attribute 'name' is required by term.")?;
        let Some(plugin) = self.plugins.get(name) else {
            let instance = if self.imitation == LdmsVersion::V44 { "" } else { " instance" };
            return Err(Reply::error(errno::ENOENT, format!("plugin{instance} '{name}' not found.")));
        };
        let in_use = plugin.running.is_some()
            || plugin.needs_stop
            || self.policies.values().any(|policy| policy.plugin_instance == name);
        if in_use {
            return Err(refusal_in_use(name, self.imitation));
        }
        let facts = plugin.facts;
        // The destructor of `dstat` frees what that of an earlier instance has freed.
        let frees_twice = facts.library == "dstat"
            && self.imitation != LdmsVersion::V44
            && self.unloaded_libraries.contains(facts.library.as_str());
        if plugin.holds_lock
            || (!plugin.configured && frees_twice)
            || (!plugin.configured && facts.result(Trial::UnloadUnconfigured) == Some(TrialResult::Fatal))
        {
            return self.crash("a plugin was unloaded that has not accepted a configuration");
        }
        if facts.takes_policies() {
            self.unload_store(name, &facts.library);
        } else {
            self.unloaded_libraries.insert(&facts.library);
        }
        for set in self.plugins.remove(name).iter().flat_map(Plugin::sets) {
            self.actions.push(Action::Withdraw { instance: set.instance.clone() });
        }
        Ok(Reply::ok())
    }

    /// Returns how a library behaves after an unload, or `None` if it has not been unloaded.
    pub(super) fn reload_result(&self, facts: &PluginFacts) -> Option<TrialResult> {
        facts.result(Trial::Reload).filter(|_| self.unloaded_libraries.contains(facts.library.as_str()))
    }

    /// Ends the process where a real one would crash or hang.
    pub(super) fn crash(&mut self, reason: &'static str) -> Outcome {
        self.actions.push(Action::Exit { reason });
        Ok(Reply::ok())
    }
}

fn missing_library(library: &str, v44: bool) -> Reply {
    let missing = format!("lib{library}.so: cannot open shared object file: No such file or directory");
    if v44 {
        Reply::error(-1, format!("Failed to load the plugin '{library}'. dlerror {missing}"))
    } else {
        let text = format!("Error 2 plugin '{library}': failed to load the plugin, dlerror: {missing}\n");
        Reply::error(errno::ENOENT, text)
    }
}

fn refusal_in_use(name: &str, version: LdmsVersion) -> Reply {
    match version {
        LdmsVersion::V44 => {
            let text = format!("The specified plugin '{name}' has active users and cannot be terminated.");
            Reply::error(errno::EINVAL, text)
        }
        LdmsVersion::V45 => Reply::error(errno::EBUSY, format!("Failed to terminate the plugin instance '{name}'.")),
        LdmsVersion::Main => {
            let advice = "The instance needs to be stopped before being terminated.";
            Reply::error(errno::EBUSY, format!("The plugin instance '{name}' is running. {advice}"))
        }
    }
}
