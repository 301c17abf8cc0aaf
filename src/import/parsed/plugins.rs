//! Parses the plugin commands `load`, `config` and `start`.

use super::DaemonParser;
use super::tracked_command::TrackedCommand;
use crate::ldmsd::{PluginLibrary, PluginRole, Verb};
use crate::util::{Interval, Name};

/// The name and value of a plugin option. A keyword has no value.
pub(crate) type PluginOption = (String, Option<String>);

/// The options that name a stream or a message tag.
const STREAM_OPTIONS: [&str; 5] = ["stream", "streams", "tag", "msg_tag", "message_tag"];

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ParsedPlugin {
    pub(crate) instance: Name,
    pub(crate) library: String,
    /// The options of each `config`.
    pub(crate) configs: Vec<Vec<PluginOption>>,
    pub(crate) interval: Option<Interval>,
    pub(crate) offset: Option<Interval>,
    pub(crate) exclusive_thread: bool,
}

impl ParsedPlugin {
    /// Returns whether the plugin looks like a store for storage policies, as opposed to a sampler or a stream store.
    pub(crate) fn is_store(&self) -> bool {
        let is_stream = |(option, _): &PluginOption| STREAM_OPTIONS.contains(&option.as_str());
        self.interval.is_none()
            && PluginLibrary::named(&self.library).role() == PluginRole::Store
            && !self.configs.iter().flatten().any(is_stream)
    }
}

impl DaemonParser<'_> {
    pub(super) fn read_plugin(&mut self, command: &TrackedCommand<'_>) {
        let Some(name) = self.required_name(command) else { return };
        if command.verb == Verb::Load {
            let library = command.owned("plugin").unwrap_or_else(|| name.clone());
            self.plugin(&name).library = library;
            return;
        }
        if command.verb == Verb::Config {
            let words = command.get("string").unwrap_or_default().split_whitespace();
            let options = words.map(|word| match word.split_once('=') {
                Some((option, value)) => (option.to_owned(), Some(value.to_owned())),
                None => (word.to_owned(), None),
            });
            let options = options.collect();
            self.plugin(&name).configs.push(options);
            return;
        }
        let interval = self.interval_attribute(command, "interval");
        let offset = self.interval_attribute(command, "offset");
        let plugin = self.plugin(&name);
        plugin.interval = interval;
        plugin.offset = offset;
        // Like ldmsd, treat anything but a nonzero number as false.
        let number = command.get("exclusive_thread").and_then(|text| text.parse::<i64>().ok());
        plugin.exclusive_thread = number.is_some_and(|number| number != 0);
    }

    /// Returns the named plugin instance, and creates it if necessary. A file may configure a plugin that another file
    /// loads.
    fn plugin(&mut self, name: &str) -> &mut ParsedPlugin {
        let plugins = &mut self.parsed.plugins;
        let index = plugins.iter().position(|plugin| plugin.instance.as_str() == name).unwrap_or_else(|| {
            plugins.push(ParsedPlugin {
                instance: Name::from(name),
                library: name.to_owned(),
                ..ParsedPlugin::default()
            });
            plugins.len() - 1
        });
        &mut plugins[index]
    }
}
