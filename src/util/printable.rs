//! Escapes and truncates untrusted text, such as a daemon's response, for logs and terminals.

use std::borrow::Cow;
use std::fmt::Display;

/// The maximum number of characters in an excerpt.
const MAX_EXCERPT_CHARS: usize = 300;

/// Escapes control characters, so that the text stays on one line and cannot control a terminal.
pub(crate) fn printable(text: &str) -> Cow<'_, str> {
    if !text.contains(char::is_control) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len() + 16);
    for character in text.chars() {
        if character.is_control() {
            out.extend(character.escape_default());
        } else {
            out.push(character);
        }
    }
    Cow::Owned(out)
}

/// Escapes the control characters of a multi-line message, except line breaks and tabs.
pub(crate) fn printable_lines(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for character in text.chars() {
        if character.is_control() && !matches!(character, '\n' | '\t') {
            out.extend(character.escape_default());
        } else {
            out.push(character);
        }
    }
    out
}

/// Quotes a text as one word of a POSIX shell, for a command that a message offers for pasting.
pub(crate) fn shell_quoted(text: impl Display) -> String {
    let text = printable(&text.to_string()).into_owned();
    let is_plain = |character: char| character.is_ascii_alphanumeric() || "+,-./:@_".contains(character);
    if !text.is_empty() && text.chars().all(is_plain) { text } else { format!("'{}'", text.replace('\'', r"'\''")) }
}

/// Returns the beginning of a text, made [`printable`]. An ellipsis marks a truncation.
pub(crate) fn excerpt(text: &str) -> String {
    match text.char_indices().nth(MAX_EXCERPT_CHARS) {
        Some((end, _)) => printable(&text[..end]).into_owned() + "…",
        None => printable(text).into_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped() {
        assert_eq!(printable("no such plugin: é"), "no such plugin: é");
        assert_eq!(excerpt("no\n12:00:00 ERROR all is lost\u{1b}[2J"), r"no\n12:00:00 ERROR all is lost\u{1b}[2J");
    }

    #[test]
    fn quoted_word_round_trips_through_a_shell() {
        for word in ["agg-1,agg-3", "n[1-4]", "a b", "it's", "$(echo x)", "`echo x`", "*", "~", "a;b", "\\", "#", ""] {
            let script = format!("printf '%s|' {}", shell_quoted(word));
            let printed = std::process::Command::new("sh").args(["-c", &script]).output().unwrap().stdout;
            assert_eq!(String::from_utf8(printed).unwrap(), format!("{word}|"));
        }
        assert_eq!(shell_quoted("agg-1"), "agg-1");
    }

    #[test]
    fn long_text_is_truncated() {
        assert_eq!(excerpt(&"é".repeat(300)), "é".repeat(300));
        assert_eq!(excerpt(&"é".repeat(1_000_000)), "é".repeat(300) + "…");
    }
}
