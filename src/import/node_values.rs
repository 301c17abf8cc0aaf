//! Groups samplers whose configurations differ only in per-node numbers, such as `component_id=1`, `2`, and so on. Each
//! such value becomes an environment variable of the daemons, whose values can be written as a hostlist.

use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools;

use super::parsed::{ParsedPlugin, PluginOption};
use crate::config::model::{DEFAULT_COMPONENT_ID, Plugin, PluginConfig, component_id_for};
use crate::util::spread::series;
use crate::util::{Interval, Name};

pub(super) struct Sampler<'s> {
    pub(super) name: &'s Name,
    pub(super) environment: &'s BTreeMap<String, String>,
    pub(super) plugins: Vec<SamplerPlugin>,
}

#[derive(Clone)]
pub(super) struct SamplerPlugin {
    instance: Name,
    library: String,
    times: [Option<Interval>; 2],
    exclusive_thread: bool,
    configs: Vec<ConfigCommand>,
}

/// The options of one `config` command, without those that maestro adds automatically.
#[derive(Clone)]
struct ConfigCommand {
    /// Whether the `config` command is used as written: maestro adds no `producer`, `instance` or `component_id`.
    is_verbatim: bool,
    options: Vec<PluginOption>,
}

/// Samplers that are configured alike.
pub(super) struct SamplerSet<'s> {
    /// Each sampler with its per-node variables.
    pub(super) samplers: Vec<(&'s Name, BTreeMap<String, String>)>,
    pub(super) plugins: Vec<Plugin>,
}

impl SamplerPlugin {
    pub(super) fn all(daemon: &Name, plugins: &[&ParsedPlugin]) -> Vec<SamplerPlugin> {
        let configs = || plugins.iter().flat_map(|plugin| &plugin.configs);
        let has_id = configs().flatten().any(|(option, _)| option == "component_id");
        let plugin = |parsed: &&ParsedPlugin| SamplerPlugin {
            instance: parsed.instance.clone(),
            library: parsed.library.clone(),
            times: [parsed.interval.clone(), parsed.offset.clone()],
            exclusive_thread: parsed.exclusive_thread,
            configs: parsed.configs.iter().map(|options| ConfigCommand::of(options, daemon, parsed, has_id)).collect(),
        };
        plugins.iter().map(plugin).collect()
    }

    /// Returns a grouping key that is equal for plugins that differ only in the values of their options.
    fn shape(&self) -> String {
        let options = |config: &ConfigCommand| {
            let names = config.options.iter().map(|(option, value)| (option.clone(), value.is_some()));
            (config.is_verbatim, names.collect::<Vec<_>>())
        };
        let times = self.times.each_ref().map(|time| time.as_ref().map(Interval::to_string));
        let configs: Vec<_> = self.configs.iter().map(options).collect();
        format!("{:?}", (&self.instance, &self.library, times, self.exclusive_thread, configs))
    }
}

impl ConfigCommand {
    fn of(options: &[PluginOption], daemon: &Name, plugin: &ParsedPlugin, others_have_id: bool) -> ConfigCommand {
        let has = |name: &str| options.iter().any(|(option, _)| option == name);
        let added = [
            ("producer", daemon.to_string()),
            ("instance", format!("{daemon}/{}", plugin.instance)),
            ("component_id", DEFAULT_COMPONENT_ID.to_owned()),
            ("component_id", component_id_for(daemon)),
        ];
        let is_added = |(option, value): &&PluginOption| {
            added.iter().any(|(name, added)| option == name && value.as_ref() == Some(added))
        };
        let mut own: Vec<PluginOption> = options.iter().filter(|option| !is_added(option)).cloned().collect();
        // maestro adds no names to an additional `config` of a plugin, which has only special options, or to a plugin
        // that is not a sampler. A `config` that has custom names and no component ID is also complete.
        let is_nameless =
            !has("producer") && !has("instance") && (plugin.configs.len() > 1 || plugin.interval.is_none());
        let lacks_id = others_have_id && !has("component_id");
        if is_nameless || (lacks_id && has("producer") && has("instance") && own.len() == options.len()) {
            return ConfigCommand { is_verbatim: true, options: own };
        }
        if lacks_id {
            // This is ldmsd's default.
            own.push(("component_id".to_owned(), Some("0".to_owned())));
        }
        ConfigCommand { is_verbatim: false, options: own }
    }
}

/// Partitions samplers into sets that can share one plugin configuration.
pub(super) fn partition(samplers: Vec<Sampler<'_>>) -> Vec<SamplerSet<'_>> {
    let mut by_shape: BTreeMap<Vec<String>, Vec<Sampler<'_>>> = BTreeMap::new();
    for sampler in samplers {
        by_shape.entry(sampler.plugins.iter().map(SamplerPlugin::shape).collect()).or_default().push(sampler);
    }
    by_shape.into_values().flat_map(partition_by_values).collect()
}

/// The position of an option: the indexes of the plugin, of its `config`, and of the option.
type OptionIndex = (usize, usize, usize);

fn option_value<'s>(sampler: &'s Sampler<'_>, (plugin, config, option): OptionIndex) -> Option<&'s str> {
    sampler.plugins.get(plugin)?.configs.get(config)?.options.get(option)?.1.as_deref()
}

/// Partitions samplers that have the same plugins and option names wherever a value differs in more than its digits.
fn partition_by_values(samplers: Vec<Sampler<'_>>) -> Vec<SamplerSet<'_>> {
    let Some(first) = samplers.first() else { return Vec::new() };
    let mut varying: Vec<OptionIndex> = Vec::new();
    for (plugin, SamplerPlugin { configs, .. }) in first.plugins.iter().enumerate() {
        for (config, ConfigCommand { options, .. }) in configs.iter().enumerate() {
            for option in 0..options.len() {
                let at = (plugin, config, option);
                let kinds: BTreeSet<Option<String>> =
                    samplers.iter().map(|sampler| option_value(sampler, at).map(series)).collect();
                if kinds.len() > 1 {
                    let mut parts: BTreeMap<Option<String>, Vec<Sampler<'_>>> = BTreeMap::new();
                    for sampler in samplers {
                        parts.entry(option_value(&sampler, at).map(series)).or_default().push(sampler);
                    }
                    return parts.into_values().flat_map(partition_by_values).collect();
                }
                if samplers.iter().any(|sampler| option_value(sampler, at) != option_value(first, at)) {
                    varying.push(at);
                }
            }
        }
    }
    vec![with_variables(&samplers, &varying)]
}

/// Replaces the options at the `varying` positions with per-node variables.
fn with_variables<'s>(samplers: &[Sampler<'s>], varying: &[OptionIndex]) -> SamplerSet<'s> {
    let mut plugins = samplers.first().map_or_default(|sampler| sampler.plugins.clone());
    // The values of each variable, in the order of the samplers.
    let mut variables: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for at in varying {
        let values: Vec<String> =
            samplers.iter().map(|sampler| option_value(sampler, *at).unwrap_or_default().to_owned()).collect();
        let Some(plugin) = plugins.get_mut(at.0) else { continue };
        let instance = plugin.instance.clone();
        let Some(option) = plugin.configs.get_mut(at.1).and_then(|config| config.options.get_mut(at.2)) else {
            continue;
        };
        let is_free = |name: &String| {
            variables.get(name).map_or_else(
                || samplers.iter().all(|sampler| !sampler.environment.contains_key(name)),
                |others| *others == values,
            )
        };
        let candidates = [format!("LDMS_{}", option.0), format!("LDMS_{instance}_{}", option.0)].into_iter();
        let numbered = (2..).map(|number: u64| format!("LDMS_{instance}_{}_{number}", option.0));
        let Some(name) = candidates.chain(numbered).map(|name| variable_name(&name)).find(is_free) else { continue };
        option.1 = Some(format!("${{{name}}}"));
        variables.insert(name, values);
    }
    let of_sampler = |(index, sampler): (usize, &Sampler<'s>)| {
        let own = variables.iter().filter_map(|(name, values)| Some((name.clone(), values.get(index)?.clone())));
        (sampler.name, own.collect())
    };
    SamplerSet {
        samplers: samplers.iter().enumerate().map(of_sampler).collect(),
        plugins: plugins.into_iter().map(Plugin::from).collect(),
    }
}

/// Converts a text to a valid variable name.
fn variable_name(text: &str) -> String {
    text.to_ascii_uppercase().replace(|c: char| !c.is_ascii_alphanumeric(), "_")
}

impl From<SamplerPlugin> for Plugin {
    fn from(plugin: SamplerPlugin) -> Plugin {
        let SamplerPlugin { instance, library, times: [interval, offset], exclusive_thread, configs } = plugin;
        let config = configs.into_iter().map(|ConfigCommand { is_verbatim, options }| {
            if is_verbatim {
                let mut words = options.into_iter().map(|(option, value)| match value {
                    Some(value) => format!("{option}={value}"),
                    None => option,
                });
                return PluginConfig::Line(words.join(" "));
            }
            let mut attributes: BTreeMap<String, Vec<String>> = BTreeMap::new();
            for (option, value) in options {
                let is_default_id = option == "component_id" && value.as_deref() == Some(DEFAULT_COMPONENT_ID);
                if !is_default_id {
                    attributes.entry(option).or_default().extend(value);
                }
            }
            PluginConfig::Attributes(attributes)
        });
        let mut config: Vec<PluginConfig> = config.collect();
        if config == [PluginConfig::Attributes(BTreeMap::new())] {
            config.clear();
        }
        Plugin { instance, plugin: library, interval, offset, exclusive_thread, config }
    }
}
