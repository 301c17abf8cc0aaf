//! Makes texts fit for a log line that others have written: daemons, and whoever answers in their place.

use std::borrow::Cow;
use std::fmt::Display;

/// The most characters of a foreign text that an operator has to read.
const MOST_CHARACTERS: usize = 300;

/// The text with its control characters escaped, so that it stays on one line and does nothing to a terminal.
pub fn printable(text: &str) -> Cow<'_, str> {
    if !text.contains(char::is_control) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len() + 16);
    for character in text.chars() {
        match character.is_control() {
            true => out.extend(character.escape_default()),
            false => out.push(character),
        }
    }
    Cow::Owned(out)
}

/// A message of several lines with all control characters escaped, except line breaks and tabs.
pub fn printable_lines(text: &str) -> String {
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

/// The text as one word of a POSIX shell, for a command that a message offers for pasting.
pub fn shell_quoted(text: impl Display) -> String {
    let text = printable(&text.to_string()).into_owned();
    let is_plain = |character: char| character.is_ascii_alphanumeric() || "+,-./:@_".contains(character);
    if !text.is_empty() && text.chars().all(is_plain) { text } else { format!("'{}'", text.replace('\'', r"'\''")) }
}

/// The beginning of a text, [`printable`]; an ellipsis at its end says that there was more.
pub fn excerpt(text: &str) -> String {
    match text.char_indices().nth(MOST_CHARACTERS) {
        Some((end, _)) => printable(&text[..end]).into_owned() + "…",
        None => printable(text).into_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_foreign_text_forges_no_line_and_does_nothing_to_a_terminal() {
        assert_eq!(printable("no such plugin: é"), "no such plugin: é");
        assert_eq!(excerpt("no\n12:00:00 ERROR all is lost\u{1b}[2J"), r"no\n12:00:00 ERROR all is lost\u{1b}[2J");
    }

    #[test]
    fn a_shell_reads_a_quoted_word_as_it_was_written() {
        for word in ["agg-1,agg-3", "n[1-4]", "a b", "it's", "$(echo x)", "`echo x`", "*", "~", "a;b", "\\", "#", ""] {
            let script = format!("printf '%s|' {}", shell_quoted(word));
            let printed = std::process::Command::new("sh").args(["-c", &script]).output().unwrap().stdout;
            assert_eq!(String::from_utf8(printed).unwrap(), format!("{word}|"));
        }
        assert_eq!(shell_quoted("agg-1"), "agg-1");
    }

    #[test]
    fn of_a_long_text_only_the_beginning_is_shown() {
        assert_eq!(excerpt(&"é".repeat(300)), "é".repeat(300));
        assert_eq!(excerpt(&"é".repeat(1_000_000)), "é".repeat(300) + "…");
    }
}
