//! Parses ldmsd's nonstandard JSON. ldmsd builds it with plain string formatting, so nothing within a string is escaped
//! ([`crate::ldmsd::protocol::status_replies`]) and a list may begin with a comma
//! ([`crate::ldmsd::protocol::directory`]).

use std::borrow::Cow;

use serde::de::DeserializeOwned;

use crate::ldmsd::codec::Response;
use crate::util;

#[derive(Debug, thiserror::Error)]
#[error("cannot parse the daemon's status response ({}): {excerpt}", util::excerpt(&source.to_string()))]
pub struct StatusError {
    source: serde_json::Error,
    /// The text around the position of the error.
    excerpt: String,
}

impl StatusError {
    /// Returns what is wrong, without a position or the daemon's text, so that many daemons have the same problem.
    pub(crate) fn problem(&self) -> String {
        let text = self.source.to_string();
        let problem = text.rsplit_once(" at line ").map_or(&*text, |(problem, _)| problem);
        util::excerpt(problem)
    }
}

impl Response {
    /// Parses the result as ldmsd's JSON; see [`parse`].
    ///
    /// # Errors
    /// Fails if the text is not JSON or does not match `T`.
    pub fn json<T: DeserializeOwned>(&self) -> Result<T, StatusError> {
        parse(&self.text())
    }

    /// Parses the result of `cfg_cntr`: the number of commands that have changed the daemon since it started.
    pub fn config_counter(&self) -> Option<u64> {
        if self.is_ok() { self.text().trim().parse().ok().map(super::field::unsigned) } else { None }
    }
}

/// Parses JSON as ldmsd writes it.
///
/// Backslashes are first treated as literal, since ldmsd does not escape regular expressions (`\b` is not a backspace).
/// If that fails, the text is parsed as standard JSON. If that fails too, the text is repaired: control characters and
/// quotes that cannot end their string are escaped, and a comma after an opening bracket is dropped.
///
/// # Errors
/// Fails if the text is not JSON in any of these interpretations, or does not match `T`.
pub fn parse<T: DeserializeOwned>(text: &str) -> Result<T, StatusError> {
    let text = text.trim_matches(|character: char| character == '\0' || character.is_whitespace());
    let literal = if text.contains('\\') { Cow::Owned(text.replace('\\', r"\\")) } else { Cow::Borrowed(text) };
    let error = match serde_json::from_str(&literal) {
        Ok(value) => return Ok(value),
        Err(error) => error,
    };
    serde_json::from_str(text)
        .or_else(|_| serde_json::from_str(&repaired(&literal)))
        .map_err(|_| StatusError { excerpt: excerpt(&literal, &error), source: error })
}

/// Returns the text with the contents of its strings escaped, and without commas after an opening bracket.
fn repaired(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 64);
    let mut in_string = false;
    let mut list_begins = false;
    for (index, character) in text.char_indices() {
        let rest = &text[index + character.len_utf8()..];
        if in_string {
            match character {
                '"' if ends_string(rest) => {
                    in_string = false;
                    out.push('"');
                }
                '"' => out.push_str("\\\""),
                control if control.is_control() => out.push_str(&format!("\\u{:04x}", u32::from(control))),
                other => out.push(other),
            }
            continue;
        }
        if character.is_whitespace() {
            out.push(character);
            continue;
        }
        if !(character == ',' && list_begins) {
            out.push(character);
        }
        in_string = character == '"';
        list_begins = character == '[';
    }
    out
}

/// Returns whether a quote that is followed by `rest` can end its string, which requires that `rest` is valid after a
/// string.
fn ends_string(rest: &str) -> bool {
    let mut next = rest.chars().filter(|character| !character.is_whitespace());
    match next.next() {
        None | Some('}' | ']') => true,
        Some(',' | ':') => {
            next.next().is_some_and(|first| matches!(first, '"' | '{' | '[' | '-' | '0'..='9' | 't' | 'f' | 'n'))
        }
        Some(_) => false,
    }
}

/// Returns about 60 characters around the position of an error.
fn excerpt(text: &str, error: &serde_json::Error) -> String {
    const AROUND: usize = 30;
    let line = text.lines().nth(error.line().saturating_sub(1)).unwrap_or_default();
    let skip = error.column().saturating_sub(AROUND);
    util::excerpt(&line.chars().skip(skip).take(2 * AROUND).collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use serde_json::{Value, json};

    fn value(text: &str) -> Value {
        parse(text).unwrap()
    }

    #[test]
    fn backslashes_in_a_regular_expression_are_literal() {
        assert_eq!(value(r#"[{"regex":"node\d+\.example"}]"#), json!([{"regex": r"node\d+\.example"}]));
        assert_eq!(value(r#"[{"regex":"\bnode\t"}]"#), json!([{"regex": r"\bnode\t"}]));
        assert_eq!(value(r#"{"name":"ends with \"}"#), json!({"name": r"ends with \"}));
    }

    #[test]
    fn quotes_within_a_name_are_kept() {
        assert_eq!(value(r#"[{"name":"s"q","schema":"m"}]"#), json!([{"name": "s\"q", "schema": "m"}]));
        assert_eq!(
            value(r#"[{"regex":"^a\b\d"x","selector":"inst"}]"#),
            json!([{"regex": r#"^a\b\d"x"#, "selector": "inst"}])
        );
        assert_eq!(value(r#"["a",b","c"]"#), json!(["a\",b", "c"]));
    }

    #[test]
    fn properly_escaped_text_is_read_too() {
        assert_eq!(value(r#"{"a":"say \"so\""}"#), json!({"a": "say \"so\""}));
    }

    #[test]
    fn comma_after_an_opening_bracket_is_dropped() {
        assert_eq!(value(r#"{ "directory" : [,{"name":"a[,b"}, {}]}"#), json!({"directory": [{"name": "a[,b"}, {}]}));
        assert_eq!(value("[ ,\n 1]"), json!([1]));
    }

    #[test]
    fn control_characters_and_trailing_nuls_do_no_harm() {
        assert_eq!(value("{\"a\":\"x\ty\nz\"}\0\0"), json!({"a": "x\ty\nz"}));
    }

    #[test]
    fn error_shows_the_text_at_its_position() {
        let text = format!("[{}{{\"name\" \"p\"}}]", "1, ".repeat(50));
        let error = parse::<Value>(&text).unwrap_err().to_string();
        assert!(error.contains("\"name\" \"p\""), "{error}");
        assert!(error.len() < 200, "{error}");
        assert!(parse::<Value>("").is_err());
    }

    #[test]
    fn error_is_short_and_on_one_line_whatever_the_daemon_sent() {
        let text = format!("{{\"a\":\"\u{1b}\r{}\"}}", "x".repeat(100_000));
        let error = parse::<std::collections::BTreeMap<String, u64>>(&text).unwrap_err().to_string();
        assert!(error.len() < 500 && !error.contains(char::is_control), "{error}");
    }

    proptest! {
        /// Any name without a quote is read back from ldmsd's plain formatting.
        #[test]
        fn unescaped_names_survive(name in "[^\"\\x00]{0,20}", other in "[^\"\\x00]{0,20}") {
            let text = format!("[{{\"name\":\"{name}\",\n\"regex\":\"{other}\"}}]");
            prop_assert_eq!(value(&text), json!([{"name": name, "regex": other}]));
        }
    }
}
