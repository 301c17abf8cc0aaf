//! Builds the commands for a plugin, each with the responses that count as success.

use std::borrow::Cow;

use crate::config::model::DEFAULT_COMPONENT_ID;
use crate::desired::change::Step;
use crate::desired::config::{PluginWanted, Schedule};
use crate::ldmsd::{Attribute, Command, PluginLibrary, PluginProperty, Verb};
use crate::util::Name;

/// EEXIST: the plugin instance already exists.
pub(super) const LOADED: &[i32] = &[17];
/// The responses of a plugin that has a configuration already. (17 means that another instance has a set of the same name.)
pub(super) const CONFIGURED: &[i32] = &[16, 22, EALREADY];
/// The plugin is already running.
const RUNNING: &[i32] = &[16];
/// The plugin is not running, which counts as success for `stop`.
const NOT_RUNNING: &[i32] = &[22];
/// The response of a few samplers to a second `config`.
const EALREADY: i32 = 114;

pub(super) fn load_and_start(name: &Name, wanted: &PluginWanted) -> Vec<Step> {
    let mut steps = vec![Step::accepting(load(name, wanted), LOADED)];
    steps.extend(configure(name, wanted, CONFIGURED));
    steps.extend(wanted.schedule.as_ref().map(|schedule| start(name, schedule)));
    steps
}

pub(super) fn load(name: &Name, wanted: &PluginWanted) -> Command {
    Command::new(Verb::Load).with(Attribute::Name, name).with(Attribute::Plugin, &wanted.plugin)
}

/// Returns the `config` steps of a plugin. `accept` has the responses which mean that it is configured already.
pub(super) fn configure(name: &Name, wanted: &PluginWanted, accept: &'static [i32]) -> impl Iterator<Item = Step> {
    wanted.configs.iter().map(move |options| {
        let options = with_component_id_fallback(&wanted.plugin, options);
        let command = Command::new(Verb::Config).with(Attribute::Name, name).with(Attribute::String, options);
        Step::accepting(command, accept)
    })
}

pub(super) fn start(name: &Name, schedule: &Schedule) -> Step {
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
pub(super) fn unload(name: &Name, is_started: bool) -> impl Iterator<Item = Step> {
    let term = Command::new(Verb::Term).with(Attribute::Name, name);
    is_started.then(|| stop(name)).into_iter().chain([term.into()])
}

/// Makes the default `component_id` 0 if its variable is unset, for a plugin that rejects an empty value.
///
/// Only ldmsd knows whether the variable is set. If it is not, the added word becomes `component_id=0`, and a plugin
/// reads the first of two values. Otherwise the word becomes an unknown option, such as `component_id7=0`. The word is
/// not part of the recorded configuration, so that a plugin which runs without it is not reloaded.
fn with_component_id_fallback<'o>(library: &str, options: &'o str) -> Cow<'o, str> {
    if !PluginLibrary::named(library).has(PluginProperty::RejectsEmptyComponentId) {
        return Cow::Borrowed(options);
    }
    let fallback = format!("component_id{DEFAULT_COMPONENT_ID}=0");
    let default = format!("component_id={DEFAULT_COMPONENT_ID}");
    if options.contains(&fallback) || !options.split_whitespace().any(|word| word == default) {
        return Cow::Borrowed(options);
    }
    Cow::Owned(format!("{fallback} {options}"))
}
