//! Warns about characters that word processors, wikis and web pages put into text. YAML treats them as part of the value.

use std::collections::HashSet;

use super::diagnostic::{Position, Report};
use super::yaml::{Node, PRIVATE_PREFIX, Value};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Artifact {
    DoubleQuote,
    SingleQuote,
    Dash,
    Space,
    Invisible,
}

impl Artifact {
    pub(super) fn of(character: char) -> Option<Artifact> {
        match character {
            '“' | '”' | '„' | '‟' | '«' | '»' | '″' | '＂' => Some(Artifact::DoubleQuote),
            '‘' | '’' | '‚' | '‛' | '‹' | '›' | '′' | '´' => Some(Artifact::SingleQuote),
            '\u{2010}'..='\u{2015}' | '\u{2212}' => Some(Artifact::Dash),
            '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}' => {
                Some(Artifact::Invisible)
            }
            _ if character.is_whitespace() && !character.is_ascii() => Some(Artifact::Space),
            _ => None,
        }
    }

    /// The problem and the fix. Neither repeats the value, which may be a secret.
    fn describe(self, character: char) -> (String, &'static str) {
        let code = u32::from(character);
        let quote = format!("the typographic quote `{character}` does not quote text and becomes part of it");
        match self {
            Artifact::DoubleQuote => (quote, "write \" instead"),
            Artifact::SingleQuote => (quote, "write ' or \" instead"),
            Artifact::Dash => (format!("the typographic dash `{character}` is not a hyphen"), "write `-` instead"),
            Artifact::Space => (
                format!("the no-break or wide space U+{code:04X} does not separate words"),
                "write an ordinary space instead, or delete it",
            ),
            Artifact::Invisible => (format!("this text contains the invisible character U+{code:04X}"), "delete it"),
        }
    }
}

/// Warns once for each key and value that has such a character. Private sections count only where an alias uses them.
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
