//! Builds the commands for a plugin, each with the responses that count as success.

use std::borrow::Cow;

use crate::config::model::DEFAULT_COMPONENT_ID;
use crate::desired::change::Step;
use crate::desired::config::{PluginWanted, Schedule};
use crate::ldmsd::{Attribute, Command, PluginLibrary, PluginProperty, Verb};
use crate::util::Name;

/// EEXIST: the plugin instance already exists.
pub(super) const LOADED: &[i32] = &[17];
/// The plugin is already configured: 22 if it accepts only one configuration, 16 if it is running. (17 means that
/// another instance has a set of the same name.)
pub(super) const CONFIGURED: &[i32] = &[16, 22, EALREADY];
/// From 4.5 on, a configured sampler responds with this text or with code 16. Without the text, 22 is a refusal.
pub(super) const SAMPLER_CONFIGURED: (&[i32], &str) = (&[16, EALREADY], "does not support multiple configurations");
/// The responses of the samplers that wait for a job to a second `config`. No metric set shows whether they had a first.
pub(super) const IDLE_SAMPLER_CONFIGURED: &[i32] = &[16, 17, 22, EALREADY];
/// The plugin is already running. LDMS `main` also returns this code for an unconfigured plugin, but in that case
/// `config` has already failed.
const RUNNING: &[i32] = &[16];
/// The plugin is not running, which counts as success for `stop`.
const NOT_RUNNING: &[i32] = &[22];
/// The response of a few samplers to a second `config`.
const EALREADY: i32 = 114;

pub(super) fn load_and_start(name: &Name, wanted: &PluginWanted) -> Vec<Step> {
    let mut steps = vec![Step::accepting(load(name, wanted), LOADED)];
    steps.extend(configure(name, wanted, (CONFIGURED, "")));
    steps.extend(wanted.schedule.as_ref().map(|schedule| start(name, schedule)));
    steps
}

pub(super) fn load(name: &Name, wanted: &PluginWanted) -> Command {
    Command::new(Verb::Load).with(Attribute::Name, name).with(Attribute::Plugin, &wanted.plugin)
}

/// Returns the `config` steps of a plugin. `accept` and `accept_text` are the responses that mean that the plugin is
/// already configured.
pub(super) fn configure(
    name: &Name,
    wanted: &PluginWanted,
    (accept, accept_text): (&'static [i32], &'static str),
) -> impl Iterator<Item = Step> {
    wanted.configs.iter().map(move |options| {
        let options = with_component_id_fallback(&wanted.plugin, options);
        let command = Command::new(Verb::Config).with(Attribute::Name, name).with(Attribute::String, options);
        Step { accept_text, ..Step::accepting(command, accept) }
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
