//! Translates a POSIX extended expression to one that matches the same bytes in the `regex` crate.

use std::ops::Range;

use super::bracket::{self, InvalidBracket};
use super::perl;
use super::tokens::{MAX_COUNT, Token, tokens};
use crate::util::ParseError;

/// Why an expression has no translation.
#[derive(Debug)]
pub(super) enum Untranslatable {
    /// ldmsd rejects the expression, and so has every release of maestro.
    Error(ParseError),
    /// ldmsd rejects the expression or maestro cannot evaluate it, but a file with it must still load.
    Warning(ParseError),
}

/// The part of the translation that a repetition applies to.
#[derive(Clone, Copy)]
struct Operand {
    start: usize,
    is_repeated: bool,
}

pub(super) fn translate(text: &str) -> Result<String, Untranslatable> {
    let mut out = String::with_capacity(text.len());
    // Where each open group starts, in `text` and in `out`.
    let mut groups: Vec<(usize, usize)> = Vec::new();
    let mut operand: Option<Operand> = None;
    // The current alternative has nothing but `^` so far.
    let mut at_start = true;
    for (token, span) in tokens(text) {
        let previous = operand.replace(Operand { start: out.len(), is_repeated: false });
        match token {
            Token::Byte(byte) | Token::Escaped(byte) => push_byte(&mut out, byte),
            Token::Class(class) => out.push_str(class),
            Token::Bracket => {
                let class = bracket::translate(&text.as_bytes()[span.clone()]);
                out.push_str(&class.map_err(|invalid| invalid_bracket(span.start, invalid))?);
            }
            Token::Anchor(anchor) => {
                out.push_str(anchor);
                operand = None;
            }
            Token::Or => {
                out.push('|');
                operand = None;
            }
            Token::Open => {
                groups.push((span.start, out.len()));
                out.push_str("(?:");
                operand = None;
            }
            Token::Close => match groups.pop() {
                Some((_, start)) => {
                    out.push(')');
                    operand = Some(Operand { start, is_repeated: false });
                }
                None => push_byte(&mut out, b')'),
            },
            Token::Repeat { min, max } => {
                let Operand { start, is_repeated } =
                    previous.ok_or_else(|| nothing_to_repeat(text, span.clone(), at_start))?;
                // `a+?` is `(a+)?`, not a lazy repetition.
                if is_repeated {
                    out.insert_str(start, "(?:");
                    out.push(')');
                }
                out.push_str(&format!("{{{min},{}}}", max.map_or_default(|max| max.to_string())));
                operand = Some(Operand { start, is_repeated: true });
            }
            Token::BackReference => {
                let help = "list the alternatives instead, so that maestro can check which names match";
                return Err(Untranslatable::Warning(ParseError::at(span.start, "unsupported back-reference", help)));
            }
            Token::InvalidCount => {
                let help =
                    format!("write `{{2}}` or `{{2,4}}` with at most {MAX_COUNT}, or `\\{{` for a literal brace");
                return Err(rejected(span.start, "this `{`", help));
            }
            Token::TrailingBackslash => {
                let help = "remove the backslash, or write `\\\\` to match a literal backslash";
                return Err(Untranslatable::Error(ParseError::at(span.start, "trailing backslash", help)));
            }
            Token::UnclosedBracket => {
                let help = "write `]` after the last character, or `\\[` to match a literal bracket";
                return Err(Untranslatable::Error(ParseError::at(span.start, "unclosed `[`", help)));
            }
        }
        at_start = matches!(token, Token::Open | Token::Or) || (at_start && text.as_bytes()[span.start] == b'^');
    }
    match groups.first() {
        Some(&(start, _)) => {
            let help = "write `)` at the end of the group, or `\\(` to match a literal parenthesis";
            Err(Untranslatable::Error(ParseError::at(start, "unclosed `(`", help)))
        }
        None => Ok(out),
    }
}

fn push_byte(out: &mut String, byte: u8) {
    if byte.is_ascii_alphanumeric() || b"-_/:".contains(&byte) {
        out.push(char::from(byte));
    } else {
        out.push_str(&format!(r"\x{byte:02x}"));
    }
}

fn rejected(offset: usize, what: &str, help: impl Into<String>) -> Untranslatable {
    Untranslatable::Warning(ParseError::at(offset, format!("ldmsd will reject {what}"), help))
}

fn invalid_bracket(offset: usize, invalid: InvalidBracket) -> Untranslatable {
    match invalid {
        InvalidBracket::Range => {
            let help = "write a range in ascending order, and a literal `-` last: `[a-z0-9-]`";
            rejected(offset, "a range in these brackets", help)
        }
        InvalidBracket::Name => {
            let help = "write a POSIX class, such as `[:alnum:]`, `[:alpha:]` or `[:digit:]`";
            rejected(offset, "a class name in these brackets", help)
        }
    }
}

fn nothing_to_repeat(text: &str, span: Range<usize>, at_start: bool) -> Untranslatable {
    let operator = &text[span.clone()];
    let extension = text[..span.start].ends_with('(').then(|| perl::group_help(&text[span.start..])).flatten();
    let help = extension.unwrap_or("write `.*` to match any text; shell wildcards do not work here");
    if at_start && operator.len() == 1 {
        Untranslatable::Error(ParseError::at(span.start, format!("nothing to repeat before `{operator}`"), help))
    } else {
        rejected(span.start, &format!("`{operator}` with nothing to repeat"), help)
    }
}
