//! Escapes names in regular expressions, and finds faults in these before any daemon sees them.
//!
//! ldmsd compiles regular expressions with `regcomp`, as POSIX extended expressions. Only faults that every such
//! compiler refuses are found here. So a daemon may still refuse an expression in which no fault was found, but it
//! never accepts one with a fault.

use super::ParseError;

/// The characters that mean something in an expression.
pub const MEANINGFUL: &str = "\\.[]()*+?{}^$|";

/// The text with every character that means something in an expression escaped.
pub fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        if MEANINGFUL.contains(character) {
            escaped.push('\\');
        }
        escaped.push(character);
    }
    escaped
}

/// Whether an expression matches one of the names. What cannot be known counts as a match.
pub(crate) fn matches_any<S: AsRef<str>>(regex: &str, names: impl IntoIterator<Item = S>) -> bool {
    match ::regex::Regex::new(regex) {
        Ok(compiled) if !regex.contains("${") => names.into_iter().any(|name| compiled.is_match(name.as_ref())),
        _ => true,
    }
}

/// Looks for faults that every compiler of POSIX extended expressions refuses.
///
/// A text with `${VAR}` is not checked, since only the daemon knows the value of the variable.
///
/// # Errors
///
/// The first [`ParseError`].
pub fn check(text: &str) -> Result<(), ParseError> {
    if text.contains("${") {
        return Ok(());
    }
    let bytes = text.as_bytes();
    let mut groups: Vec<usize> = Vec::new();
    // Whether nothing has come yet that could be repeated.
    let mut at_start = true;
    let mut at = 0;
    while let Some(&byte) = bytes.get(at) {
        let begin = at;
        at += 1;
        match byte {
            b'\\' if at == bytes.len() => {
                let help = "remove the backslash, or write `\\\\` to match a literal backslash";
                return Err(ParseError::at(begin, "trailing backslash", help));
            }
            b'\\' => at += 1,
            b'[' => match bracket_end(bytes, at) {
                Some(end) => at = end,
                None => {
                    let help = "write `]` after the last character, or `\\[` to match a literal bracket";
                    return Err(ParseError::at(begin, "unclosed `[`", help));
                }
            },
            b'(' => groups.push(begin),
            b')' => drop(groups.pop()),
            b'*' | b'+' | b'?' if at_start => {
                let message = format!("nothing to repeat before `{}`", char::from(byte));
                return Err(ParseError::at(
                    begin,
                    message,
                    "write `.*` to match any text; shell wildcards do not work here",
                ));
            }
            _ => {}
        }
        at_start = matches!(byte, b'(' | b'|') || (at_start && byte == b'^');
    }
    match groups.first() {
        Some(&begin) => {
            let help = "write `)` at the end of the group, or `\\(` to match a literal parenthesis";
            Err(ParseError::at(begin, "unclosed `(`", help))
        }
        None => Ok(()),
    }
}

/// The byte behind the `]` that closes the bracket whose inside begins at `at`.
fn bracket_end(bytes: &[u8], at: usize) -> Option<usize> {
    let mut at = at + usize::from(bytes.get(at) == Some(&b'^'));
    // A `]` right at the beginning stands for itself.
    at += usize::from(bytes.get(at) == Some(&b']'));
    loop {
        match (bytes.get(at)?, bytes.get(at + 1)) {
            (b']', _) => return Some(at + 1),
            // `[:alpha:]`, `[=a=]`, `[.hyphen.]`
            (b'[', Some(kind @ (b':' | b'=' | b'.'))) => {
                let inside = bytes.get(at + 2..)?;
                at += 2 + inside.windows(2).position(|pair| pair == [*kind, b']'])? + 2;
            }
            _ => at += 1,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn takes_what_regcomp_takes() {
        let all = " .* a) []a] [^]a] [[:alpha:]] a** a| |a () (a|b)+ [a\\] \\( a+*? [(*] [[a] node-[0-9]+ ^node-(1|2)$ a\\\\ (${X )*";
        for text in all.split(' ') {
            assert_eq!(check(text), Ok(()), "{text}");
        }
    }

    proptest! {
        /// The `regex` crate has another dialect, but within these characters it takes no more than `regcomp` does.
        #[test]
        fn finds_no_fault_in_what_another_compiler_takes(text in "[ab*+|()\\[\\]-]{0,12}") {
            // Only the `regex` crate knows brackets within brackets.
            let other = text.matches('[').count() < 2 && regex::Regex::new(&text).is_ok();
            prop_assert!(!other || check(&text).is_ok(), "{text}");
        }

        #[test]
        fn never_panics(text in "\\PC{0,24}") {
            if let Err(error) = check(&text) {
                prop_assert!(text.is_char_boundary(error.offset));
            }
        }
    }
}
