//! `plugins`: writes plugin definitions and the references to them.

use std::collections::BTreeMap;

use serde_yaml::Value;

use crate::config::model::Plugin;
use crate::config::yaml::record::{Form, Record};
use crate::config::yaml::text::{Map, scalar};
use crate::util::Name;

/// Writes the `plugins` section. Omits plugins whose instance name differs from their key, which are written inline.
pub(super) fn section(plugins: &BTreeMap<Name, Plugin>) -> Map {
    let mut section = Map::default();
    for (key, plugin) in plugins.iter().filter(|(key, plugin)| plugin.instance == **key) {
        let mut map = Map::default();
        map.put("name", scalar(&plugin.plugin));
        map.put_all(plugin.entries(Form::Yaml));
        section.put(key, map);
    }
    section
}

/// Writes a use of a plugin: its key in the `plugins` section, or its inline definition.
pub(super) fn usage(key: &Name, plugins: &BTreeMap<Name, Plugin>) -> Value {
    let Some(plugin) = plugins.get(key).filter(|plugin| plugin.instance != *key) else { return scalar(key) };
    let mut map = Map::default();
    map.put("name", scalar(&plugin.instance));
    if plugin.instance.as_str() != plugin.plugin {
        map.put("plugin", scalar(&plugin.plugin));
    }
    map.put_all(plugin.entries(Form::Yaml));
    map.into()
}
