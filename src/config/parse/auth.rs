//! `auth`: reads and writes authentication domains.

use std::collections::BTreeMap;
use std::path::Path;

use serde_yaml::Value as YamlValue;

use crate::config::model::AuthDomain;
use crate::config::yaml::diagnostic::{Position, Report, nearest};
use crate::config::yaml::field::Field;
use crate::config::yaml::field::text_of;
use crate::config::yaml::fields::Fields;
use crate::config::yaml::kinds::Plain;
use crate::config::yaml::node::{Node, Value};
use crate::config::yaml::record::{As, Form};
use crate::config::yaml::suggestions::find_ignoring_case;
use crate::config::yaml::text::{Map, scalar};
use crate::util::HasVariable;

impl As<Plain> for AuthDomain {
    fn read(Field { node, report, .. }: Field<'_>) -> Option<AuthDomain> {
        read(node, report)
    }

    fn write(&self, form: Form) -> Option<YamlValue> {
        let AuthDomain { name, plugin, options, is_omitted } = self;
        if *is_omitted {
            return None;
        }
        if form == Form::Command {
            return Some(scalar(name));
        }
        if form.is_yaml() && options.is_empty() && name.as_str() == plugin {
            return Some(scalar(plugin));
        }
        let mut map = Map::default();
        map.put("name", scalar(name));
        map.put("plugin", scalar(plugin));
        map.put_options(options);
        Some(map.into())
    }

    fn if_absent() -> Option<AuthDomain> {
        Some(AuthDomain::omitted())
    }
}

/// Reads a mapping of `name`, `plugin` and the plugin's options, which may be nested under `conf`. Either `name` or
/// `plugin` is enough. A single word sets both.
///
/// A missing secret file is only a warning: it may exist on the hosts that need it.
fn read(node: &Node, report: &Report) -> Option<AuthDomain> {
    if let Value::Text(plugin) = node.value() {
        let plugin = checked_plugin_name(plugin, node.position, report);
        return Some(AuthDomain::new(plugin, plugin, BTreeMap::new()));
    }
    let fields = Fields::of(node, "an authentication domain", report)?;
    let name = fields.text("name");
    let plugin = fields.text("plugin");
    let Some(plugin) = plugin.or(name) else {
        if report.is_from_etcd {
            return Some(AuthDomain::omitted());
        }
        report.error(
            fields.position,
            "missing key `plugin` in an authentication domain",
            "add `plugin: munge`, for example",
        );
        return None;
    };
    let position = fields.get("plugin").or(fields.get("name")).map_or(fields.position, |node| node.position);
    let plugin = checked_plugin_name(plugin, position, report);
    let mut options = BTreeMap::new();
    for entry in fields.others() {
        match entry.value.value() {
            Value::Absent => {}
            Value::Map(conf) if &*entry.key == "conf" => {
                for option in conf {
                    let value = text_of(&option.value, &option.key, report)?;
                    // The manual of ldmsd's own YAML parser specifies the secret file in this form.
                    let is_file = plugin == "ovis" && ["conf", "path"].contains(&&*option.key);
                    if is_file {
                        warn_if_secret_file_missing(value, option.value.position, report);
                    }
                    options.insert(if is_file { "conf".to_owned() } else { option.key.to_string() }, value.to_owned());
                }
            }
            _ => {
                let value = text_of(&entry.value, &entry.key, report)?;
                if plugin == "ovis" && &*entry.key == "conf" {
                    warn_if_secret_file_missing(value, entry.value.position, report);
                }
                options.insert(entry.key.to_string(), value.to_owned());
            }
        }
    }
    Some(AuthDomain::new(name.unwrap_or(plugin), plugin, options))
}

/// The authentication plugins that come with LDMS. A site may have its own, for endpoints that maestro does not use.
const STANDARD_AUTH_PLUGINS: [&str; 4] = ["none", "naive", "ovis", "munge"];

fn checked_plugin_name<'p>(plugin: &'p str, position: Position, report: &Report) -> &'p str {
    let known = find_ignoring_case(plugin, &STANDARD_AUTH_PLUGINS);
    if known.is_some() || report.is_from_etcd {
        return known.unwrap_or(plugin);
    }
    let message = format!("`{plugin}` is not a standard LDMS authentication plugin");
    match nearest(plugin, STANDARD_AUTH_PLUGINS) {
        Some(near) => report.error(position, message, format!("did you mean `{near}`?")),
        None => report.warning(position, message, "use `none`, `naive`, `ovis` or `munge`"),
    }
    plugin
}

fn warn_if_secret_file_missing(path: &str, position: Position, report: &Report) {
    // A path with a variable is expanded by the daemon.
    if !report.is_for_files && !path.has_variable() && !(report.file_exists)(Path::new(path)) {
        let help = "copy the file to each host that runs maestro; without the secret, maestro cannot connect to \
                    the daemons that use it";
        report.environment_warning(position, format!("secret file `{path}` was not found on this host"), help);
    }
}
