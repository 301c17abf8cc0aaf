//! Warns about typographic characters, which YAML treats as part of a key or value.

use std::collections::HashSet;

use super::PRIVATE_PREFIX;
use crate::config::yaml::diagnostic::{Position, Report};
use crate::config::yaml::node::{Node, Value};
use crate::util::typography::Artifact;

/// Warns once for each key and value that has a typographic character, such as a curly quote. `x-` sections count only
/// where an alias uses them.
pub(super) fn check(root: &Node, report: &Report) {
    let Value::Map(sections) = root.value() else { return };
    let sections = sections.iter().filter(|section| !section.key.starts_with(PRIVATE_PREFIX));
    let mut checked = HashSet::new();
    for node in sections.flat_map(|section| section.value.all()) {
        match node.value() {
            Value::Text(text) if !text.is_ascii() && checked.insert(node.origin()) => {
                check_text(text, node.origin(), report);
            }
            Value::Map(entries) => {
                for entry in entries {
                    if !entry.key.is_ascii() && checked.insert(entry.key_position) {
                        check_text(&entry.key, entry.key_position, report);
                    }
                }
            }
            _ => {}
        }
    }
}

fn check_text(text: &str, position: Position, report: &Report) {
    for (offset, character) in text.char_indices() {
        let Some(artifact) = Artifact::of(character) else { continue };
        let is_apostrophe = artifact == Artifact::SingleQuote
            && text[..offset].ends_with(char::is_alphabetic)
            && text[offset + character.len_utf8()..].starts_with(char::is_alphabetic);
        if !is_apostrophe {
            let (message, help) = artifact.describe(character);
            report.defer_warning(report.within(position, text, offset), message, help);
            return;
        }
    }
}
