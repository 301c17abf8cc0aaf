//! Reads the options of an object from its commands, and describes how they change.

use std::time::Duration;

use itertools::Itertools;

use super::{OptionChange, OptionValues, Options, differing};
use crate::config::model::DEFAULT_COMPONENT_ID;
use crate::desired::Step;
use crate::ldmsd::{Attribute, Verb};
use crate::util::excerpt;
use crate::util::secrets::{HIDDEN, hide, is_secret, values_in};

/// The option that marks a service as disabled.
pub(super) const DISABLED: &str = "disabled";

pub(super) fn options(steps: &[Step]) -> Options {
    let mut options = Options::new();
    let mut add = |option: &str, value: &str| {
        let values = options.entry(option.to_owned()).or_default();
        if !values.is_empty() {
            values.push(',');
        }
        values.push_str(value);
    };
    for command in steps.iter().map(|step| &step.command) {
        if matches!(command.verb, Verb::StreamDisable | Verb::MsgDisable) {
            add(DISABLED, "true");
        }
        for (attribute, value) in &command.attributes {
            match (command.verb, attribute) {
                (_, Attribute::Name) => {}
                (Verb::StrgpPrdcrAdd, _) if value == ".*" => {}
                (Verb::StrgpPrdcrAdd | Verb::UpdtrPrdcrAdd, _) => add("producers", value),
                (Verb::UpdtrMatchAdd, _) => add("sets", value),
                (Verb::Env, Attribute::String) => {
                    let (variable, value) = value.split_once('=').unwrap_or((value, ""));
                    add(variable, value);
                }
                (_, Attribute::String) => {
                    // A quoted secret may consist of several words, none of which must become an option of its own.
                    let mut secrets = values_in(value, is_secret);
                    for word in hide(value, is_secret).split_whitespace() {
                        let secret = if word.contains(HIDDEN) { secrets.next() } else { None };
                        let word = word.replacen(HIDDEN, secret.unwrap_or(HIDDEN), 1);
                        let (option, value) = word.split_once('=').unwrap_or((&word, ""));
                        // The default ID is not an option of the configuration.
                        let is_default_id =
                            value.split_once('+').is_some_and(|(first, _)| first == DEFAULT_COMPONENT_ID);
                        add(option, if is_default_id { DEFAULT_COMPONENT_ID } else { value });
                    }
                }
                _ => add(&attribute.to_string(), value),
            }
        }
    }
    options
}

/// Returns the options that differ, omitting secret values and values that differ per daemon.
pub(super) fn option_changes(was: &Options, is: &Options) -> Vec<OptionChange> {
    let change = |option: &str| {
        let is_duration = ["flush", "interval", "offset", "reconnect"].contains(&option);
        let shown = |value: &String| match value.parse() {
            Ok(us) if is_duration => humantime::format_duration(Duration::from_micros(us)).to_string(),
            _ => hide(value, is_secret),
        };
        let is_hidden = is_secret(option) || ["component_id", "host", "instance", "producer"].contains(&option);
        // An offset of zero is not sent.
        let value = |options: &Options| {
            options.get(option).map(shown).or_else(|| (option == "offset").then(|| "0s".to_owned()))
        };
        let values = OptionValues { old: value(was), new: value(is) };
        OptionChange { name: hide(option, is_secret), values: (!is_hidden).then_some(values) }
    };
    differing(was, is).into_iter().map(change).collect()
}

/// Formats option changes, for example as `interval 1s -> 2s, password`.
pub(super) fn describe_options(options: &[OptionChange]) -> String {
    let shown = |value: &Option<String>| excerpt(value.as_deref().unwrap_or("unset"));
    let describe = |OptionChange { name, values }: &OptionChange| match values {
        Some(OptionValues { old, new }) => format!("{name} {} -> {}", shown(old), shown(new)),
        None => name.clone(),
    };
    options.iter().map(describe).join(", ")
}
