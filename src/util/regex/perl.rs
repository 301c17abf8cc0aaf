//! Finds syntax that ldmsd reads differently from Perl and Python, and suggests the POSIX form.
//!
//! Outside brackets, `\w`, `\W`, `\s`, `\S`, `\b` and `\B` mean the same in the GNU C library as in Perl.

use std::ops::Range;

use super::tokens::{Token, tokens};
use crate::util::ParseError;

pub(super) fn differences(text: &str) -> Vec<ParseError> {
    let mut found = Vec::new();
    let mut repetition: Option<Range<usize>> = None;
    for (token, span) in tokens(text) {
        let previous = repetition.take();
        match token {
            Token::Escaped(byte) if byte.is_ascii_alphanumeric() => found.push(escape(span.start, char::from(byte))),
            Token::Bracket => found.extend(in_brackets(span.start, &text[span])),
            Token::Repeat { .. } => {
                found.extend(previous.and_then(|first| modifier(first.start, &text[first], &text[span.clone()])));
                repetition = Some(span);
            }
            _ => {}
        }
    }
    found
}

/// Returns the POSIX form of a Perl group. `rest` is the text after the opening parenthesis.
pub(super) fn group_help(rest: &str) -> Option<&'static str> {
    Some(match rest.as_bytes() {
        [b'?', b'=' | b'!', ..] | [b'?', b'<', b'=' | b'!', ..] => {
            "POSIX has no lookahead or lookbehind; list the names that should match, as in `^(a|b)$`"
        }
        [b'?', b':' | b'<' | b'>' | b'P', ..] => "POSIX has only plain groups; write `(a|b)` instead of `(?:a|b)`",
        [b'?', b'a'..=b'z', ..] => "POSIX has no flags such as `(?i)`; to ignore case, write both letters: `[Nn]ode`",
        _ => return None,
    })
}

fn escape(offset: usize, letter: char) -> ParseError {
    let help = match letter {
        'd' => "write `[0-9]`",
        'D' => "write `[^0-9]`",
        'A' => "write `^`",
        'z' | 'Z' => "write `$`",
        'h' | 't' => "write `[[:blank:]]`",
        'p' | 'P' => "write a POSIX class, such as `[[:alpha:]]`",
        'Q' | 'E' => "write a backslash before each special character instead, as in `a\\.b`",
        _ => "POSIX has no such escape sequence; write the character itself",
    };
    ParseError::at(offset, format!("ldmsd reads `\\{letter}` as a plain `{letter}`"), help)
}

/// Reports a `?` or `+` after a repetition, which in Perl makes the repetition lazy or possessive.
fn modifier(offset: usize, first: &str, second: &str) -> Option<ParseError> {
    let (effect, perl) = match second {
        "?" => ("an optional", "a lazy"),
        "+" => ("a repeated", "a possessive"),
        _ => return None,
    };
    let message = format!("ldmsd reads `{first}{second}` as {effect} repetition, not {perl} one");
    Some(ParseError::at(offset, message, format!("write `{first}`")))
}

/// Reports the first difference in a bracket expression.
///
/// In `[\.]`, the backslash is an additional member. No name contains a backslash, so that is not reported.
fn in_brackets(start: usize, bracket: &str) -> Option<ParseError> {
    if bracket.len() > "[::]".len() && bracket.starts_with("[:") && bracket.ends_with(":]") {
        let message = format!("ldmsd reads `{bracket}` as a list of characters");
        return Some(ParseError::at(start, message, format!("write `[{bracket}]`")));
    }
    let mut characters = bracket.char_indices();
    while let Some((offset, _)) = characters.find(|(_, character)| *character == '\\') {
        let (_, escaped) = characters.next()?;
        let help = match escaped {
            'd' => "inside brackets, write `0-9`",
            'w' => "inside brackets, write `[:alnum:]_`, as in `[[:alnum:]_-]`",
            's' => "inside brackets, write `[:space:]`, as in `[^[:space:]]`",
            ']' => "write a literal `]` first, without a backslash: `[]a-z]`",
            '-' if characters.as_str() != "]" => "write a literal `-` last, without a backslash: `[a-z-]`",
            _ if escaped.is_ascii_alphanumeric() => "list the characters, or write a POSIX class such as `[:alpha:]`",
            _ => continue,
        };
        let message = format!("inside brackets, ldmsd reads the backslash of `\\{escaped}` as a plain character");
        return Some(ParseError::at(start + offset, message, help));
    }
    None
}
