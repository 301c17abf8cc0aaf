//! `config`: which options a plugin accepts, and the metric set that it creates.

use super::Plugin;
use crate::ldmsd::{Attribute, LdmsVersion};
use crate::simulation::daemon::request::{Attributes, Outcome, Reply, errno};
use crate::simulation::daemon::set_shapes::SetShape;
use crate::simulation::daemon::sets::MetricSet;
use crate::simulation::daemon::{Action, Daemon};
use crate::simulation::plugin_facts::{PluginFacts, Trial, TrialResult};

impl Daemon {
    pub(crate) fn config(&mut self, attributes: &Attributes) -> Outcome {
        let name = attributes.require(Attribute::Name, "The attribute 'name' is required by config.")?;
        let v44 = self.imitation == LdmsVersion::V44;
        let refuse = |code: i32| {
            let text = if v44 {
                format!("Plugin '{name}' configuration error.")
            } else {
                format!("Error {code} configuring plugin instance '{name}'.")
            };
            Reply::error(code, text)
        };
        let Some(plugin) = self.plugins.get_mut(name) else {
            let text = format!("The specified plugin instance '{name}' does not exist.");
            return Err(if v44 { refuse(errno::ENOENT) } else { Reply::error(errno::ENOENT, text) });
        };
        let options = attributes.require(Attribute::String, "No config attributes are provided.")?;
        let facts = plugin.facts;
        if let Some(refusal) = refusal_by_ldmsd(name, plugin, self.imitation) {
            return Err(refusal);
        }
        let was_configured = plugin.configured;
        let result = match plugin.check_options(options) {
            TrialResult::Works => self.reload_result(facts).unwrap_or(TrialResult::Works),
            failure => failure,
        };
        let set = match result {
            TrialResult::Fatal => return self.crash("a plugin crashed or hung in config"),
            TrialResult::Refused(code) | TrialResult::LoadRefused(code) => return Err(refuse(code)),
            TrialResult::Works if facts.takes_policies() => {
                self.configure_store(name, &facts.library, options).map_err(refuse)?;
                None
            }
            TrialResult::Works if was_configured => return Ok(Reply::ok()),
            TrialResult::Works => match self.create_set(facts, options) {
                Err(errno::ENOMEM) if facts.library == "dstat" => {
                    return self.crash("dstat has freed its schema twice");
                }
                created => created.map_err(refuse)?,
            },
            TrialResult::NoEffect => None,
        };
        let job_template = if set.is_none() { self.describe_set(&facts.library, options) } else { None };
        let Some(plugin) = self.plugins.get_mut(name) else { return Err(refuse(errno::ENOENT)) };
        plugin.job_template = job_template;
        plugin.configured = true;
        let mut numbers = option(options, "component_id").unwrap_or_default().split(|c: char| !c.is_ascii_digit());
        plugin.component_id = numbers.find_map(|number| number.parse().ok()).unwrap_or(0);
        plugin.set = set;
        if let Some(set) = &mut plugin.set {
            // On 4.4, a set has a hint before the sampler is started (measured).
            let (interval_us, offset_us) = plugin.schedule_us;
            set.hint = v44.then(|| format!("{interval_us}:{offset_us}"));
            self.actions.push(Action::Announce { kind: 2, set: set.to_json('L') });
        }
        let count = option(options, "num_sets").and_then(|count| count.parse().ok());
        self.actions.extend(plugin.multiply_set(count.unwrap_or(1)));
        Ok(Reply::ok())
    }

    /// Returns the `component_id` in the samples of one of the daemon's own metric sets.
    pub fn component_id(&self, instance: &str) -> Option<u32> {
        let plugin = self.plugins.values().find(|plugin| plugin.sets().any(|set| set.instance == instance))?;
        Some(plugin.component_id)
    }

    fn describe_set(&self, library: &str, options: &str) -> Option<MetricSet> {
        let image = self.conditions.image;
        let shape = SetShape::of(library);
        Some(MetricSet {
            instance: option(options, "instance")?.to_owned(),
            schema: option(options, "schema").unwrap_or(library).to_owned(),
            data_size_bytes: shape.data_size_bytes + image.added_bytes,
            meta_size_bytes: shape.meta_size_bytes,
            metrics: option(options, "metrics").map_or(shape.metrics, |names| 3 + names.split(',').count() as u32)
                + image.added_metrics,
            revision: image.revision,
            perm: option(options, "perm")
                .map_or(self.services.default_set_perm, |perm| u32::from_str_radix(perm, 8).unwrap_or(0)),
            hint: None,
            sampled_us: 0,
            in_transaction: false,
            duration_us: self.conditions.sample_durations_us.get(library).copied().unwrap_or(0),
        })
    }

    /// Returns the metric set of a plugin that creates one, or the error code of `config`.
    fn create_set(&self, facts: &PluginFacts, options: &str) -> Result<Option<MetricSet>, i32> {
        let library = facts.library.as_str();
        if self.conditions.refusing_plugins.contains(library) {
            return Err(errno::EINVAL);
        }
        // A sampler that could not be configured in the trials lacked a device, which every simulated host has.
        let makes_set = facts.works(Trial::Sample) || (facts.kind == "sampler" && !facts.works(Trial::Config));
        let Some(set) = self.describe_set(library, options).filter(|_| makes_set) else { return Ok(None) };
        if self.holds_set(&set.instance) {
            Err(errno::EEXIST)
        } else if self.has_room_for(&set) {
            Ok(Some(set))
        } else {
            Err(errno::ENOMEM)
        }
    }
}

/// Returns the refusal of a `config` that ldmsd does not pass to the plugin.
fn refusal_by_ldmsd(name: &str, plugin: &Plugin, version: LdmsVersion) -> Option<Reply> {
    if version == LdmsVersion::Main && plugin.running.is_some() {
        let text = format!("The plugin instance '{name}' is running. Please stop it before re-configuring it.");
        return Some(Reply::error(errno::EBUSY, text));
    }
    None
}

impl Plugin {
    /// Returns what the real plugin did in the trial that these options resemble.
    fn check_options(&mut self, options: &str) -> TrialResult {
        let facts = self.facts;
        if self.holds_lock || facts.result(Trial::Config) == Some(TrialResult::Fatal) {
            return TrialResult::Fatal;
        }
        // These plugins keep their lock when they refuse an option that they do not know.
        if facts.result(Trial::ConfigAfterRefusal) == Some(TrialResult::Fatal) && option(options, "producer").is_some()
        {
            self.holds_lock = true;
            return TrialResult::Refused(errno::EINVAL);
        }
        // With `container`, a further `config` of a store adds the options of one destination.
        if self.configured && facts.takes_policies() && option(options, "container").is_some() {
            return TrialResult::Works;
        }
        let omissions = facts.without.iter().filter(|(key, _)| option(options, key).is_none());
        let worst_omission = omissions.map(|(_, result)| *result).max_by_key(|result| *result == TrialResult::Fatal);
        let result = if self.configured {
            facts.result(Trial::ConfigTwice).or(Some(TrialResult::Refused(errno::EINVAL)))
        } else if option(options, "component_id") == Some("") {
            worst_omission.or(facts.result(Trial::ConfigWithEmptyId))
        } else {
            worst_omission
        };
        result.unwrap_or(TrialResult::Works)
    }
}

/// Returns the first value of an option, which is the one that plugins read.
fn option<'o>(options: &'o str, key: &str) -> Option<&'o str> {
    options.split_ascii_whitespace().find_map(|word| word.strip_prefix(key)?.strip_prefix('='))
}
