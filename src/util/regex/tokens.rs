//! Splits an expression into tokens, as `regcomp` of the GNU C library does.

use std::ops::Range;

/// `RE_DUP_MAX`, the largest count in braces.
pub(super) const MAX_COUNT: u32 = 32_767;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Token {
    /// A byte that matches itself. A repetition after a multi-byte character repeats only its last byte.
    Byte(u8),
    /// A byte after a backslash that has no special meaning, and so matches itself.
    Escaped(u8),
    /// `.`, or a GNU class such as `\w`, in the syntax of the `regex` crate.
    Class(&'static str),
    /// `^`, `$`, or a GNU anchor such as `\b`, in the syntax of the `regex` crate.
    Anchor(&'static str),
    /// A bracket expression, including both brackets.
    Bracket,
    BackReference,
    Open,
    Close,
    Or,
    /// `*`, `+`, `?`, or a count in braces.
    Repeat {
        min: u32,
        max: Option<u32>,
    },
    TrailingBackslash,
    UnclosedBracket,
    /// A `{` that does not begin a valid count.
    InvalidCount,
}

/// Returns the tokens, each with its byte range.
pub(super) fn tokens(text: &str) -> impl Iterator<Item = (Token, Range<usize>)> {
    let mut at = 0;
    std::iter::from_fn(move || {
        let (token, length) = first_token(&text.as_bytes()[at..])?;
        at += length;
        Some((token, at - length..at))
    })
}

/// Returns the first token and its length in bytes.
fn first_token(rest: &[u8]) -> Option<(Token, usize)> {
    Some(match *rest {
        [] => return None,
        [b'\\'] => (Token::TrailingBackslash, 1),
        [b'\\', byte, ..] => (after_backslash(byte), 2),
        [b'[', ..] => bracket_length(rest).map_or((Token::UnclosedBracket, rest.len()), |n| (Token::Bracket, n)),
        [b'{', ..] => count(rest).unwrap_or((Token::InvalidCount, 1)),
        [b'.', ..] => (Token::Class("."), 1),
        [b'^', ..] => (Token::Anchor("^"), 1),
        [b'$', ..] => (Token::Anchor("$"), 1),
        [b'(', ..] => (Token::Open, 1),
        [b')', ..] => (Token::Close, 1),
        [b'|', ..] => (Token::Or, 1),
        [b'*', ..] => (Token::Repeat { min: 0, max: None }, 1),
        [b'+', ..] => (Token::Repeat { min: 1, max: None }, 1),
        [b'?', ..] => (Token::Repeat { min: 0, max: Some(1) }, 1),
        [byte, ..] => (Token::Byte(byte), 1),
    })
}

fn after_backslash(byte: u8) -> Token {
    match byte {
        b'w' => Token::Class(r"\w"),
        b'W' => Token::Class(r"\W"),
        b's' => Token::Class(r"\s"),
        b'S' => Token::Class(r"\S"),
        b'b' => Token::Anchor(r"\b"),
        b'B' => Token::Anchor(r"\B"),
        b'<' => Token::Anchor(r"\<"),
        b'>' => Token::Anchor(r"\>"),
        b'`' => Token::Anchor("^"),
        b'\'' => Token::Anchor("$"),
        b'1'..=b'9' => Token::BackReference,
        _ => Token::Escaped(byte),
    }
}

/// Reads `{n}`, `{n,m}`, `{n,}`, `{,m}` or `{,}`.
fn count(rest: &[u8]) -> Option<(Token, usize)> {
    let (mut first, mut second): (Option<u32>, Option<Option<u32>>) = (None, None);
    let mut at = 1;
    loop {
        // `regcomp` reads tokens here too, so a backslash before a zero or a comma has no effect.
        at += usize::from(matches!(rest[at..], [b'\\', b'0' | b',', ..]));
        match *rest.get(at)? {
            digit @ b'0'..=b'9' => {
                let number = second.as_mut().unwrap_or(&mut first);
                *number = Some(number.unwrap_or(0) * 10 + u32::from(digit - b'0'));
                number.filter(|number| *number <= MAX_COUNT)?;
            }
            b',' if second.is_none() => second = Some(None),
            b'}' if first.is_some() || second.is_some() => break,
            _ => return None,
        }
        at += 1;
    }
    let (min, max) = (first.unwrap_or(0), second.unwrap_or(first));
    max.is_none_or(|max| min <= max).then_some((Token::Repeat { min, max }, at + 1))
}

/// Returns the length of the bracket expression at the start of `rest`, or `None` if it is not closed.
fn bracket_length(rest: &[u8]) -> Option<usize> {
    let mut at = 1 + usize::from(rest.get(1) == Some(&b'^'));
    // A leading `]` is a literal.
    at += usize::from(rest.get(at) == Some(&b']'));
    while *rest.get(at)? != b']' {
        at += member_length(&rest[at..])?;
    }
    Some(at + 1)
}

/// Returns the length of the first member in brackets: one byte, or a name such as `[:alpha:]`, `[=a=]` or `[.-.]`.
pub(super) fn member_length(rest: &[u8]) -> Option<usize> {
    match rest {
        [] => None,
        [b'[', kind @ (b':' | b'=' | b'.'), name @ ..] => {
            Some(name.windows(2).position(|pair| pair == [*kind, b']'])? + 4)
        }
        _ => Some(1),
    }
}
