//! Reads plugin instances, from the `plugins` section and from inline definitions in samplers and stores.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde_yaml::Value as YamlValue;

use super::environment::report_uneven_values;
use super::schedule;
use crate::config::model::{Plugin, PluginConfig};
use crate::config::yaml::diagnostic::{Position, Report, nearest};
use crate::config::yaml::field::Field;
use crate::config::yaml::field::text_of;
use crate::config::yaml::fields::{Fields, named_entries};
use crate::config::yaml::kinds::Plain;
use crate::config::yaml::node::{Node, Value};
use crate::config::yaml::record::{As, Form, Record};
use crate::config::yaml::suggestions::suggestion;
use crate::config::yaml::text::{mapping, scalar};
use crate::ldmsd::PluginLibrary;
use crate::util::secrets::after_secret_name;
use crate::util::spread::{Spread, spread};
use crate::util::variable::has_stray_dollar;
use crate::util::{Interval, Name, Permission, Shared};

/// A reference to a plugin, or its inline definition.
#[derive(Clone)]
pub(super) struct PluginUse {
    pub(super) position: Position,
    plugin: PluginReference,
}

#[derive(Clone)]
enum PluginReference {
    /// A key of the section `plugins`.
    Named(Name),
    /// An inline definition, with its requested instance name.
    Inline(Plugin),
}

type DaemonsByName = BTreeMap<Name, Shared<BTreeSet<Name>>>;

/// Every plugin instance, and the daemons that use it.
#[derive(Default)]
pub(crate) struct PluginTable {
    plugins: BTreeMap<Name, Plugin>,
    users: DaemonsByName,
    /// The daemons that load a plugin instance, by the name of the instance.
    instances: DaemonsByName,
    /// The daemons of the most recent use. All plugins of an entry share this set.
    last_users: Shared<BTreeSet<Name>>,
    /// The key under which each plugin is stored in `plugins`, by its requested instance name and its
    /// [`settings_text`]. Identical inline definitions therefore become one plugin.
    keys: HashMap<(Name, String), Name>,
    /// For each requested instance name, the last N that was used to form a unique key `name@N`.
    numbers: HashMap<Name, u32>,
}

/// Two plugins whose instances would have the same name on the same daemon.
pub(crate) struct Clash {
    pub(crate) daemon: Name,
    pub(crate) instance: Name,
    pub(crate) keys: [Name; 2],
}

impl PluginTable {
    /// Creates a table from the `plugins` section. No daemon uses these plugins yet.
    pub(crate) fn new(defined: BTreeMap<Name, Plugin>) -> PluginTable {
        let keys = defined.iter().map(|(key, plugin)| ((key.clone(), settings_text(plugin)), key.clone())).collect();
        PluginTable { plugins: defined, keys, ..PluginTable::default() }
    }

    /// Records that `daemons` use a plugin of the `plugins` section. Returns `false` if there is no such plugin.
    pub(crate) fn use_named(&mut self, key: &Name, daemons: &[Name]) -> bool {
        let Some(plugin) = self.plugins.get(key) else { return false };
        let instance = plugin.instance.clone();
        self.record_users(key, &instance, daemons);
        true
    }

    /// Adds a plugin that is defined outside the `plugins` section, and returns its key in the table.
    ///
    /// The key is the requested instance name, and equal plugins share a key. If a different plugin already has the
    /// name, the key is `name@2`, `name@3`, and so on. If a daemon has both plugins, the instance is renamed to its
    /// key.
    pub(crate) fn add_inline(&mut self, mut plugin: Plugin, daemons: &[Name]) -> Name {
        let requested = plugin.instance.clone();
        let content = settings_text(&plugin);
        if let Some(key) = self.keys.get(&(requested.clone(), content.clone())).cloned() {
            let instance = self.plugins.get(&key).map_or(requested, |plugin| plugin.instance.clone());
            self.record_users(&key, &instance, daemons);
            return key;
        }
        let mut key = requested.clone();
        while self.plugins.contains_key(&key) {
            let number = self.numbers.entry(requested.clone()).or_insert(1);
            *number += 1;
            key = format!("{requested}@{number}").into();
        }
        if self.instances.get(&requested).is_some_and(|users| daemons.iter().any(|daemon| users.contains(daemon))) {
            plugin.instance = key.clone();
        }
        self.record_users(&key, &plugin.instance, daemons);
        self.keys.insert((requested, content), key.clone());
        self.plugins.insert(key.clone(), plugin);
        key
    }

    fn record_users(&mut self, key: &Name, instance: &Name, daemons: &[Name]) {
        if !self.last_users.iter().eq(daemons) {
            self.last_users = daemons.iter().cloned().collect();
        }
        for users in [self.instances.entry(instance.clone()).or_default(), self.users.entry(key.clone()).or_default()] {
            if users.is_empty() {
                users.clone_from(&self.last_users);
            } else {
                users.extend(daemons.iter().cloned());
            }
        }
    }

    /// Returns the first two plugins that would have the same instance name on the same daemon.
    pub(crate) fn clash(&self) -> Option<Clash> {
        // Without a clash, each use of a plugin adds another pair of instance and daemon.
        let count_pairs = |map: &DaemonsByName| map.values().map(|daemons| daemons.len()).sum::<usize>();
        if count_pairs(&self.users) == count_pairs(&self.instances) {
            return None;
        }
        let mut taken: BTreeMap<(&Name, &Name), &Name> = BTreeMap::new();
        for (key, users) in &self.users {
            let instance = &self.plugins.get(key)?.instance;
            for daemon in users {
                if let Some(other) = taken.insert((daemon, instance), key) {
                    let keys = [other.clone(), key.clone()];
                    return Some(Clash { daemon: daemon.clone(), instance: instance.clone(), keys });
                }
            }
        }
        None
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.plugins.keys().map(Name::as_str)
    }

    pub(crate) fn get(&self, key: &Name) -> Option<&Plugin> {
        self.plugins.get(key)
    }

    pub(crate) fn into_plugins(self) -> BTreeMap<Name, Plugin> {
        self.plugins
    }
}

/// Returns a string that is equal for plugins that differ only in their instance names.
fn settings_text(Plugin { instance: _, plugin, interval, offset, exclusive_thread, config }: &Plugin) -> String {
    let us = |time: &Option<Interval>| time.as_ref().map(Interval::to_string);
    format!("{:?}", (plugin, us(interval), us(offset), exclusive_thread, config))
}

/// Reads the `plugins` section: a mapping of instance names, or a list of plugins with their names.
pub(super) fn read_section(node: &Node, report: &Report) -> BTreeMap<Name, Plugin> {
    let mut plugins = BTreeMap::new();
    let mut positions: BTreeMap<Name, Position> = BTreeMap::new();
    for (instance, node) in named_entries(node, "the `plugins` section", report) {
        let Some(plugin) = read_plugin(node, instance, report) else { continue };
        let key = plugin.instance.clone();
        if let Some(first) = positions.insert(key.clone(), node.position) {
            let message = format!("plugin `{key}` is already defined on line {}", first.line);
            report.error(
                node.position,
                message,
                "write `plugins` as a mapping with a unique name for each plugin instance",
            );
        }
        plugins.insert(key, plugin);
    }
    plugins
}

pub(super) fn read_use(node: &Node, report: &Report) -> Option<PluginUse> {
    let plugin = match node.value() {
        Value::Text(name) => PluginReference::Named(name.as_str().into()),
        _ => PluginReference::Inline(read_plugin(node, None, report)?),
    };
    Some(PluginUse { position: node.position, plugin })
}

/// Adds a use of a plugin to the table and returns the plugin's key. Reports an undefined plugin and returns `None`.
pub(super) fn resolve(
    &PluginUse { position, ref plugin }: &PluginUse,
    daemons: &[Name],
    table: &mut PluginTable,
    report: &Report,
) -> Option<Name> {
    // The table has an entry for each plugin on each daemon.
    if !report.try_reserve(daemons.len(), size_of::<Name>(), position) {
        return None;
    }
    let key = match plugin {
        PluginReference::Named(key) if table.use_named(key, daemons) => key.clone(),
        PluginReference::Named(key) => {
            let help = suggestion(key, table.names(), "define the plugin in the `plugins` section");
            report.error(position, format!("unknown plugin `{key}`"), help);
            return None;
        }
        PluginReference::Inline(plugin) => table.add_inline(plugin.clone(), daemons),
    };
    if let Some(plugin) = table.get(&key) {
        warn_about_lists(plugin, daemons.len(), position, report);
    }
    Some(key)
}

/// Warns about an option that lists a value for each daemon. Ranges are expanded only in `producer`, `instance` and
/// `component_id`, because other options may be regular expressions.
fn warn_about_lists(plugin: &Plugin, daemons: usize, position: Position, report: &Report) {
    for (key, value) in plugin.config.iter().flat_map(PluginConfig::others) {
        let Spread::Each(values) = spread(value, daemons) else { continue };
        if daemons < 2 || values.iter().collect::<BTreeSet<_>>().len() < daemons {
            continue;
        }
        let message =
            format!("the range in `{key}={value}` is not expanded, so all {daemons} daemons get the same text");
        // The plugin name is a prefix, because `PATH` alone would override ldmsd's search path.
        let variable = format!("{}_{key}", plugin.instance).to_ascii_uppercase();
        let variable = variable.replace(|c: char| !c.is_ascii_alphanumeric(), "_");
        let help = format!(
            "for one value per daemon, add `environment: {{ {variable}: \"{value}\" }}` to the daemon \
             entry, and write `{key}: \"${{{variable}}}\"` here"
        );
        report.warning(position, message, help);
    }
}

/// Reports a `producer`, `instance` or `component_id` option whose number of values does not fit the number of daemons.
/// Warns about a variable that ldmsd does not expand, and about an `instance` that is the same on all daemons.
pub(super) fn check_per_daemon_values(plugin: &Plugin, daemons: usize, position: Position, report: &Report) {
    for (key, value) in plugin.config.iter().flat_map(PluginConfig::identity) {
        if has_stray_dollar(value) {
            report.warning(
                position,
                format!("ldmsd does not expand the `$` in `{key}={value}`, so the rows will not identify their node"),
                "write the variable as `${NAME}`, without a default, and set it under `environment` or in ldmsd's unit",
            );
        }
        match spread(value, daemons) {
            Spread::Uneven(values) => report_uneven_values(key, values, daemons, position, report),
            Spread::Same if key == "instance" && daemons > 1 && !value.contains('$') => {
                let message = format!(
                    "the metric sets of {daemons} daemons are all named `{value}`, so an aggregator \
                     collects only one of them"
                );
                report.warning(position, message, "remove `instance`; the default name is unique for each daemon");
            }
            Spread::Same | Spread::Each(_) => {}
        }
    }
}

fn read_plugin(node: &Node, instance: Option<&str>, report: &Report) -> Option<Plugin> {
    let fields = Fields::of(node, Plugin::WHAT, report)?;
    let name = fields.text("name");
    let library = fields.text("plugin");
    let rest = Plugin::of(&fields)?;
    schedule::check(rest.interval.as_ref(), rest.offset.as_ref(), &fields);
    let Some(instance) = instance.or(name).or(library) else {
        match fields.others().next().filter(|entry| matches!(entry.value.value(), Value::Map(_))) {
            Some(entry) => {
                let help = format!("write `name: {}` at the same indentation as the plugin's other keys", entry.key);
                report.error(entry.key_position, "missing key `name` in a plugin that is a list item", help);
            }
            None => report.error(fields.position, "missing key `name` in a plugin", "add `name: meminfo`, for example"),
        }
        return None;
    };
    fields.report_unknown_keys();
    let plugin = library.or(name).unwrap_or(instance).to_owned();
    let key = if fields.get("plugin").is_some() { "plugin" } else { "name" };
    let is_readable = fields.get(key).is_none() || library.or(name).is_some();
    if is_readable && let Some(standard) = near_standard_name(&plugin) {
        let position = fields.get(key).map_or(fields.position, |node| node.position);
        let help = format!("did you mean `{standard}`? If `{plugin}` is your own plugin, ignore this warning");
        report.warning(position, format!("LDMS has no plugin `{plugin}`"), help);
    }
    Some(Plugin { instance: instance.into(), plugin, ..rest })
}

/// Returns the plugin of LDMS that an unknown library name probably means. The rule is strict, because sites name their
/// own plugins after the standard ones.
fn near_standard_name(library: &str) -> Option<&'static str> {
    /// A name of this length may have two typos instead of one.
    const LONG_NAME: usize = 12;
    if PluginLibrary::named(library).is_standard() {
        return None;
    }
    let is_short_for = |name: &&str| name.strip_prefix("store_").or(name.strip_suffix("_sampler")) == Some(library);
    let max_typos = if library.len() < LONG_NAME { 1 } else { 2 };
    let near = nearest(library, PluginLibrary::standard_names());
    PluginLibrary::standard_names()
        .find(is_short_for)
        .or(near.filter(|name| strsim::osa_distance(&library.to_lowercase(), name) <= max_typos))
}

impl As<Plain> for PluginConfig {
    fn read(field: Field<'_>) -> Option<PluginConfig> {
        read_config(field.node, field.report)
    }

    fn write(&self, form: Form) -> Option<YamlValue> {
        let attributes = match self {
            PluginConfig::Line(line) => return Some(scalar(line)),
            PluginConfig::Attributes(attributes) => attributes,
        };
        let entries = attributes.iter().map(|(attribute, values)| {
            let value = match values.as_slice() {
                [] => YamlValue::Null,
                // In etcd, a key with an empty value is a keyword.
                [value] if form.is_yaml() || !value.is_empty() => scalar(value),
                values => values.iter().map(scalar).collect(),
            };
            (attribute.as_str(), value)
        });
        Some(mapping(entries))
    }
}

fn read_config(node: &Node, report: &Report) -> Option<PluginConfig> {
    match node.value() {
        Value::Text(line) if line.is_empty() => return Some(PluginConfig::Attributes(BTreeMap::new())),
        Value::Text(line) => return Some(PluginConfig::Line(line.clone())),
        _ => {}
    }
    let fields = Fields::of(node, "a plugin configuration", report)?;
    let mut attributes = BTreeMap::new();
    for entry in fields.others() {
        // As a part of the option's name, the secret would be shown wherever the name is.
        if !entry.key.contains('=') && after_secret_name(&entry.key).is_some() {
            let help = "write a colon and a space between the name and the value";
            report.new_error(entry.value.position, "the name of a secret option includes its value", help);
        }
        let values = match entry.value.value() {
            Value::Absent => Vec::new(),
            Value::Text(text) if report.is_from_etcd && text.is_empty() => Vec::new(),
            Value::List(items) => {
                let values = items.iter().map(|item| text_of(item, &entry.key, report).map(str::to_owned));
                values.collect::<Option<Vec<String>>>()?
            }
            Value::Text(_) | Value::Map(_) => vec![text_of(&entry.value, &entry.key, report)?.to_owned()],
        };
        if let Some(value) = values.iter().find(|value| !report.is_from_etcd && splits_into_keywords(value)) {
            let message =
                format!("`{}`: `{value}` contains spaces, so ldmsd would split it into separate options", entry.key);
            report.error(entry.value.position, message, "remove the spaces, or write a list of values");
        }
        let values = if &*entry.key == "perm" { values.into_iter().map(octal).collect() } else { values };
        attributes.insert(entry.key.to_string(), values);
    }
    Some(PluginConfig::Attributes(attributes))
}

/// Returns whether ldmsd would read the words after a space as keywords. Further `key=value` words are allowed, and
/// become separate options.
fn splits_into_keywords(value: &str) -> bool {
    value.split_whitespace().skip(1).any(|word| !word.contains('='))
}

/// Converts a symbolic permission to octal, since plugins accept only digits. Any other text is returned unchanged.
fn octal(text: String) -> String {
    match Permission::parse(&text) {
        Ok(permission) if !text.starts_with(|c: char| c.is_ascii_digit()) => permission.to_string(),
        _ => text,
    }
}
