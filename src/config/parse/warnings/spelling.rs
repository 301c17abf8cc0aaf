//! Warns about names and ranges that are valid, but were probably written in the notation of another tool.

use std::sync::LazyLock;

use regex::Regex;

use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::field::items_of;
use crate::config::yaml::names::SET_OPERATION_HELP;
use crate::config::yaml::node::{Node, Value};
use crate::util::hostlist::Hostlist;
use crate::util::regex::expression;

/// Characters that a shell interprets. Brackets and commas are hostlist syntax and never reach a name.
const SHELL_METACHARACTERS: &str = "!\"#$&'()*;<>?\\^`{|}";

/// At the start of a name, these mean an option, a home directory and a ClusterShell group.
const SPECIAL_PREFIXES: [char; 3] = ['-', '~', '@'];

/// The plugin options whose value can be a range, with one value for each daemon.
const IDENTITY_OPTIONS: [&str; 3] = ["component_id", "instance", "producer"];

/// A numeric range in brackets, valid or not: `[2-8/2]`, `[8-1]`, `[1-4`, `[1:4]`, `[1..4]`.
static BRACKET_RANGE: LazyLock<Regex> =
    LazyLock::new(|| expression(r"\[[0-9, ]*[0-9] *(?:-[0-9, /-]*|(?:(?::|\.\.)[0-9]+){1,2})(?:\]|$)"));

/// A shell range, or a ClusterShell operator after a range: `{1..4}`, `[1-4]!3`.
static FOREIGN_RANGE: LazyLock<Regex> =
    LazyLock::new(|| expression(r"\{[0-9]+\.\.[0-9]+(?:\.\.[0-9]+)?\}|\[[0-9,-]+\][!&^]"));

pub(crate) fn check(root: &Node, report: &Report) {
    for daemon in items_under_key(root, "daemons") {
        let endpoints = items_under_key(daemon, "endpoints").flat_map(|endpoint| items_under_key(endpoint, "names"));
        for names in items_under_key(daemon, "names").chain(endpoints) {
            check_names(names, report);
        }
        for value in items_under_key(daemon, "environment").flat_map(Node::all) {
            check_range(value, report);
        }
    }
    for config in root.all().into_iter().flat_map(|node| items_under_key(node, "config")) {
        for value in IDENTITY_OPTIONS.iter().flat_map(|option| items_under_key(config, option)) {
            check_range(value, report);
        }
    }
}

/// Returns the items under a key of a mapping. A single value counts as one item.
fn items_under_key<'n>(node: &'n Node, key: &'n str) -> impl Iterator<Item = &'n Node> {
    let entries = match node.value() {
        Value::Map(entries) => entries.as_slice(),
        _ => &[],
    };
    entries.iter().filter(move |entry| &*entry.key == key).flat_map(|entry| items_of(&entry.value))
}

fn check_names(node: &Node, report: &Report) {
    let Value::Text(text) = node.value() else { return };
    let mut starts_name = true;
    for (offset, character) in text.char_indices().filter(|(_, character)| !character.is_whitespace()) {
        let message = if character.is_control() || SHELL_METACHARACTERS.contains(character) {
            format!("this name contains `{character}`, which is not valid in a host name")
        } else if starts_name && SPECIAL_PREFIXES.contains(&character) {
            format!("this name starts with `{character}`, which is not valid in a host name")
        } else {
            starts_name = character == ',';
            continue;
        };
        let help = match character {
            '!' | '&' | '^' if offset > 0 && text.contains('[') => SET_OPERATION_HELP,
            '@' => "ClusterShell groups are not supported; write the output of `nodeset -f @GROUP`",
            '{' | '}' if text.contains("..") => "write a range as `node-[1-8]`",
            _ => "use only letters, digits, `-`, `_` and `.`, and start with a letter or a digit",
        };
        report.warning(report.within(node.origin(), text, offset), message, help);
        return;
    }
}

fn check_range(node: &Node, report: &Report) {
    let Value::Text(text) = node.value() else { return };
    let (range, effect) = if let Some(range) = FOREIGN_RANGE.find(text) {
        (range, "is not hostlist syntax and becomes part of the value")
    } else if let Some(range) = BRACKET_RANGE.find(text)
        && Hostlist::parse(range.as_str()).is_err()
    {
        (range, "is not a valid range, so every daemon gets this text unchanged")
    } else {
        return;
    };
    report.warning(
        report.within(node.origin(), text, range.start()),
        format!("`{}` {effect}", range.as_str()),
        "for one value per daemon, write an ascending range or a list: \"[1-4]\", \"[2,4,6,8]\"",
    );
}
