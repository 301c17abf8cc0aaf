//! Builds the commands for a plugin, each with the responses that count as success.

use crate::config::model::DEFAULT_COMPONENT_ID;
use crate::desired::change::Step;
use crate::desired::config::{PluginWanted, Schedule};
use crate::ldmsd::{Attribute, Command, Verb};
use crate::util::Name;

/// EEXIST: the plugin instance already exists.
pub(super) const LOADED: &[i32] = &[17];
/// The responses of a plugin that has a configuration already. (17 means that another instance has a set of the same name.)
pub(crate) const CONFIGURED: &[i32] = &[16, 22, EALREADY];
/// The plugin is already running. The development branch then refuses a `config` in the same way.
pub(super) const RUNNING: &[i32] = &[16];
/// The plugin is not running, which counts as success for `stop`.
const NOT_RUNNING: &[i32] = &[22];
/// The response of a few samplers to a second `config`.
const EALREADY: i32 = 114;

pub(crate) fn load_and_start(name: &Name, wanted: &PluginWanted) -> Vec<Step> {
    let mut steps = vec![Step::accepting(load(name, wanted), LOADED)];
    steps.extend(configure(name, wanted, CONFIGURED));
    steps.extend(wanted.schedule.as_ref().map(|schedule| start(name, schedule)));
    steps
}

pub(super) fn load(name: &Name, wanted: &PluginWanted) -> Command {
    Command::new(Verb::Load).with(Attribute::Name, name).with(Attribute::Plugin, &wanted.plugin)
}

/// Returns the `config` steps of a plugin. `accept` has the responses which mean that it is configured already.
pub(crate) fn configure(name: &Name, wanted: &PluginWanted, accept: &'static [i32]) -> impl Iterator<Item = Step> {
    wanted.configs.iter().map(move |options| {
        let options = with_default_id(options, wanted.default_id);
        let command = Command::new(Verb::Config).with(Attribute::Name, name).with(Attribute::String, options);
        Step::accepting(command, accept)
    })
}

pub(crate) fn start(name: &Name, schedule: &Schedule) -> Step {
    let command = Command::new(Verb::Start)
        .with(Attribute::Name, name)
        .with(Attribute::Interval, &schedule.interval)
        .with_some(Attribute::Offset, schedule.offset.as_ref())
        .with_some(Attribute::ExclusiveThread, schedule.exclusive_thread.then_some(1));
    Step::accepting(command, RUNNING)
}

pub(super) fn restart(name: &Name, schedule: &Schedule) -> Vec<Step> {
    vec![stop(name), Step { accept: &[], ..start(name, schedule) }]
}

pub(super) fn stop(name: &Name) -> Step {
    Step::accepting(Command::new(Verb::Stop).with(Attribute::Name, name), NOT_RUNNING)
}

/// Returns the steps that unload a plugin. Only a plugin that maestro has started needs a `stop`.
pub(crate) fn unload(name: &Name, is_started: bool) -> impl Iterator<Item = Step> {
    let term = Command::new(Verb::Term).with(Attribute::Name, name);
    is_started.then(|| stop(name)).into_iter().chain([term.into()])
}

/// Appends `+ID` to a `component_id` that is just the variable.
///
/// Only ldmsd knows whether the variable is set. A plugin reads the first number of the value: 7 of `7+12`, and 12 of
/// `+12`. The addition is not part of the recorded configuration, so that a plugin which runs without it is not reloaded.
fn with_default_id(options: &str, id: Option<u64>) -> String {
    let Some(id) = id else { return options.to_owned() };
    let addition = format!("+{id}");
    let parts = options.split_inclusive(char::is_whitespace).flat_map(|word| {
        let (text, blank) = word.split_at(word.trim_end().len());
        let is_variable = text.strip_prefix("component_id=") == Some(DEFAULT_COMPONENT_ID);
        [text, if is_variable { &addition } else { "" }, blank]
    });
    parts.collect()
}
