//! Finds the secrets of a document, so that its diagnostics can hide them.

use std::collections::BTreeSet;

use super::node::{Node, Value};
use crate::util::secrets::{after_secret_name, is_secret, values_in};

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
                    let items = match entry.value.value() {
                        Value::List(items) => &items[..],
                        _ => std::slice::from_ref(&entry.value),
                    };
                    secrets.extend(items.iter().filter_map(|item| match item.value() {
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
