//! Removes the secrets of a document from its diagnostics, which maestro logs.

use std::collections::BTreeSet;

use super::diagnostic::Diagnostic;
use super::fields::items_of;
use super::tree::{Node, Value};
use crate::util::secrets::{appear_in, hide_values, is_secret, values_in};

/// Returns the secret values of a document, wherever their anchors are.
pub(super) fn secrets_of(root: &Node) -> BTreeSet<&str> {
    let mut secrets = BTreeSet::new();
    for node in root.all() {
        match node.value() {
            Value::Text(text) => {
                secrets.extend(values_in(text, is_secret));
                secrets.extend(after_secret_name(text));
            }
            Value::Map(entries) => {
                for entry in entries.iter().filter(|entry| is_secret(&entry.key)) {
                    secrets.extend(after_secret_name(&entry.key));
                    secrets.extend(items_of(&entry.value).iter().filter_map(|item| match item.value() {
                        Value::Text(text) => Some(text.as_str()),
                        _ => None,
                    }));
                }
            }
            Value::List(_) | Value::Absent => {}
        }
    }
    secrets
}

/// Returns the value in `NAME=value`, or in a mistyped entry such as `password:value`.
fn after_secret_name(text: &str) -> Option<&str> {
    text.split_once([':', '=', ' ']).filter(|(name, _)| is_secret(name)).map(|(_, value)| value)
}

/// Hides `secrets` in the texts of a diagnostic. If its source `line` has one, that line is not quoted.
pub(super) fn redact(diagnostic: &mut Diagnostic, line: &str, secrets: &BTreeSet<&str>) {
    let hidden = |text: &str| hide_values(text, secrets.iter().copied());
    if appear_in(line) || hidden(line) != line {
        diagnostic.excerpt.clear();
    }
    diagnostic.message = hidden(&diagnostic.message);
    diagnostic.help = diagnostic.help.as_deref().map(hidden);
}
