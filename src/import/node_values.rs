//! Finds samplers that are configured alike, but for values that count along with the nodes: `component_id=1`, `2`, ….
//! Such a value becomes a variable in the environment of the daemons, which a hostlist can list.

use std::collections::{BTreeMap, BTreeSet};

use super::stated::{PluginOption, StatedPlugin};
use crate::cluster::{Plugin, PluginConfig};
use crate::notation::spread::series;
use crate::notation::{Interval, Name};

/// The variable that maestro gives every sampler as its `component_id`.
const COMPONENT_ID: &str = "LDMS_COMPONENT_ID";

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
    configs: Vec<Config>,
}

/// The options of one `config`, without those that maestro adds by itself.
#[derive(Clone)]
struct Config {
    /// Whether nothing must be added.
    is_complete: bool,
    options: Vec<PluginOption>,
}

/// Samplers that are configured alike.
pub(super) struct Alike<'s> {
    /// Each with its variables.
    pub(super) samplers: Vec<(&'s Name, BTreeMap<String, String>)>,
    pub(super) plugins: Vec<Plugin>,
}

impl SamplerPlugin {
    pub(super) fn all(daemon: &Name, plugins: &[&StatedPlugin]) -> Vec<SamplerPlugin> {
        let configs = || plugins.iter().flat_map(|plugin| &plugin.configs);
        let has_id = configs().flatten().any(|(option, _)| option == "component_id");
        let plugin = |stated: &&StatedPlugin| SamplerPlugin {
            instance: stated.instance.clone(),
            library: stated.library.clone(),
            times: [stated.interval.clone(), stated.offset.clone()],
            exclusive_thread: stated.exclusive_thread,
            configs: stated.configs.iter().map(|options| Config::of(options, daemon, stated, has_id)).collect(),
        };
        plugins.iter().map(plugin).collect()
    }

    /// A text that is the same for plugins that differ in the values of their options only.
    fn shape(&self) -> String {
        let options = |config: &Config| {
            let names = config.options.iter().map(|(option, value)| (option.clone(), value.is_some()));
            (config.is_complete, names.collect::<Vec<_>>())
        };
        let times = self.times.each_ref().map(|time| time.as_ref().map(Interval::to_string));
        let configs: Vec<_> = self.configs.iter().map(options).collect();
        format!("{:?}", (&self.instance, &self.library, times, self.exclusive_thread, configs))
    }
}

impl Config {
    fn of(options: &[PluginOption], daemon: &Name, plugin: &StatedPlugin, others_have_id: bool) -> Config {
        let has = |wanted: &str| options.iter().any(|(option, _)| option == wanted);
        let added = [
            ("producer", daemon.to_string()),
            ("instance", format!("{daemon}/{}", plugin.instance)),
            ("component_id", format!("${{{COMPONENT_ID}}}")),
        ];
        let is_added = |(option, value): &&PluginOption| {
            added.iter().any(|(name, added)| option == name && value.as_ref() == Some(added))
        };
        let mut own: Vec<PluginOption> = options.iter().filter(|option| !is_added(option)).cloned().collect();
        // A further `config` of a plugin says only what is special, what is no sampler has no such names, and a `config`
        // with names of its own says all.
        let is_nameless =
            !has("producer") && !has("instance") && (plugin.configs.len() > 1 || plugin.interval.is_none());
        let lacks_id = others_have_id && !has("component_id");
        if is_nameless || (lacks_id && has("producer") && has("instance") && own.len() == options.len()) {
            return Config { is_complete: true, options: own };
        }
        if lacks_id {
            // As ldmsd takes it.
            own.push(("component_id".to_owned(), Some("0".to_owned())));
        }
        Config { is_complete: false, options: own }
    }
}

pub(super) fn alike(samplers: Vec<Sampler<'_>>) -> Vec<Alike<'_>> {
    let mut by_shape: BTreeMap<Vec<String>, Vec<Sampler<'_>>> = BTreeMap::new();
    for sampler in samplers {
        by_shape.entry(sampler.plugins.iter().map(SamplerPlugin::shape).collect()).or_default().push(sampler);
    }
    by_shape.into_values().flat_map(by_values).collect()
}

/// Where an option is: the plugin, its `config`, and the option in it.
type At = (usize, usize, usize);

fn value_at<'s>(sampler: &'s Sampler<'_>, (plugin, config, option): At) -> Option<&'s str> {
    sampler.plugins.get(plugin)?.configs.get(config)?.options.get(option)?.1.as_deref()
}

/// Samplers of one shape: apart where a value differs in more than its numbers.
fn by_values(samplers: Vec<Sampler<'_>>) -> Vec<Alike<'_>> {
    let Some(first) = samplers.first() else { return Vec::new() };
    let mut counting: Vec<At> = Vec::new();
    for (plugin, SamplerPlugin { configs, .. }) in first.plugins.iter().enumerate() {
        for (config, Config { options, .. }) in configs.iter().enumerate() {
            for option in 0..options.len() {
                let at = (plugin, config, option);
                let kinds: BTreeSet<Option<String>> =
                    samplers.iter().map(|sampler| value_at(sampler, at).map(series)).collect();
                if kinds.len() > 1 {
                    let mut parts: BTreeMap<Option<String>, Vec<Sampler<'_>>> = BTreeMap::new();
                    for sampler in samplers {
                        parts.entry(value_at(&sampler, at).map(series)).or_default().push(sampler);
                    }
                    return parts.into_values().flat_map(by_values).collect();
                }
                if samplers.iter().any(|sampler| value_at(sampler, at) != value_at(first, at)) {
                    counting.push(at);
                }
            }
        }
    }
    vec![with_variables(&samplers, &counting)]
}

fn with_variables<'s>(samplers: &[Sampler<'s>], counting: &[At]) -> Alike<'s> {
    let mut plugins = samplers.first().map(|sampler| sampler.plugins.clone()).unwrap_or_default();
    // The values of each variable, in the order of the samplers.
    let mut variables: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for at in counting {
        let values: Vec<String> =
            samplers.iter().map(|sampler| value_at(sampler, *at).unwrap_or_default().to_owned()).collect();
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
        let Some(name) = candidates.chain(numbered).map(|name| variable(&name)).find(is_free) else { continue };
        option.1 = Some(format!("${{{name}}}"));
        variables.insert(name, values);
    }
    let of_sampler = |(index, sampler): (usize, &Sampler<'s>)| {
        let own = variables.iter().filter_map(|(name, values)| Some((name.clone(), values.get(index)?.clone())));
        (sampler.name, own.collect())
    };
    Alike {
        samplers: samplers.iter().enumerate().map(of_sampler).collect(),
        plugins: plugins.into_iter().map(Plugin::from).collect(),
    }
}

/// A text as the name of a variable.
fn variable(text: &str) -> String {
    text.to_ascii_uppercase().replace(|c: char| !c.is_ascii_alphanumeric(), "_")
}

impl From<SamplerPlugin> for Plugin {
    fn from(plugin: SamplerPlugin) -> Plugin {
        let SamplerPlugin { instance, library, times: [interval, offset], exclusive_thread, configs } = plugin;
        let by_itself = format!("${{{COMPONENT_ID}}}");
        let config = configs.into_iter().map(|Config { is_complete, options }| {
            if is_complete {
                let words = options.into_iter().map(|(option, value)| match value {
                    Some(value) => format!("{option}={value}"),
                    None => option,
                });
                return PluginConfig::Line(words.collect::<Vec<_>>().join(" "));
            }
            let mut attributes: BTreeMap<String, Vec<String>> = BTreeMap::new();
            for (option, value) in options {
                let is_id_by_itself = option == "component_id" && value.as_ref() == Some(&by_itself);
                if !is_id_by_itself {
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
