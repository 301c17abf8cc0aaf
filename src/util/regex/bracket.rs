//! Reads a bracket expression as `regcomp` does in the C locale. A backslash is an ordinary member.

use super::tokens::member_length;

const CLASSES: [&str; 12] =
    ["alnum", "alpha", "blank", "cntrl", "digit", "graph", "lower", "print", "punct", "space", "upper", "xdigit"];

/// Why `regcomp` rejects a bracket expression.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum InvalidBracket {
    Range,
    Name,
}

/// Translates a closed bracket expression to a class of the `regex` crate.
pub(super) fn translate(bracket: &[u8]) -> Result<String, InvalidBracket> {
    let (mut class, mut rest) = match &bracket[1..bracket.len() - 1] {
        [b'^', rest @ ..] => ("[^".to_owned(), rest),
        rest => ("[".to_owned(), rest),
    };
    let mut members = Vec::new();
    while let Some(length) = member_length(rest) {
        members.push(&rest[..length]);
        rest = &rest[length..];
    }
    let mut at = 0;
    while at < members.len() {
        let is_inner = at > 0 && at + 1 < members.len();
        match members[at..] {
            [b"-", ..] if is_inner => return Err(InvalidBracket::Range),
            [first, b"-", last, ..] => {
                let (first, last) = (range_end(first)?, range_end(last)?);
                if first > last {
                    return Err(InvalidBracket::Range);
                }
                class.push_str(&format!(r"\x{first:02x}-\x{last:02x}"));
                at += 2;
            }
            _ => class.push_str(&single(members[at])?),
        }
        at += 1;
    }
    Ok(class + "]")
}

fn range_end(member: &[u8]) -> Result<u8, InvalidBracket> {
    match member {
        [byte] | [b'[', b'.', byte, b'.', b']'] => Ok(*byte),
        _ => Err(InvalidBracket::Range),
    }
}

fn single(member: &[u8]) -> Result<String, InvalidBracket> {
    match member {
        [byte] | [b'[', b'.' | b'=', byte, _, b']'] => Ok(format!(r"\x{byte:02x}")),
        [b'[', b':', name @ .., b':', b']'] => {
            let class = CLASSES.iter().find(|class| class.as_bytes() == name).ok_or(InvalidBracket::Name)?;
            Ok(format!("[:{class}:]"))
        }
        _ => Err(InvalidBracket::Name),
    }
}
