//! The regular expressions of LDMS: matching, escaping, and syntax checks.
//!
//! ldmsd compiles them with `regcomp`, as POSIX extended expressions. maestro uses the `regex` crate, which agrees on
//! the expressions that sites write, but not on all.

use ::regex::RegexSet;

use super::ParseError;

/// The characters that have a special meaning in an expression.
pub(crate) const METACHARACTERS: &str = "\\.[]()*+?{}^$|";

/// Returns an expression that matches `text` literally.
pub fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        if METACHARACTERS.contains(character) {
            escaped.push('\\');
        }
        escaped.push(character);
    }
    escaped
}

/// One or more compiled expressions. A name matches if any of them matches any part of it.
///
/// ldmsd may accept an expression that does not compile here, so each caller decides what that case means.
#[derive(Debug, Clone)]
pub(crate) struct Pattern(RegexSet);

impl Pattern {
    /// Returns `None` if the expression does not compile.
    pub(crate) fn new(expression: &str) -> Option<Pattern> {
        Pattern::any_of([expression])
    }

    /// Returns `None` if one of the expressions does not compile. Without expressions, nothing matches.
    pub(crate) fn any_of<S: AsRef<str>>(expressions: impl IntoIterator<Item = S>) -> Option<Pattern> {
        RegexSet::new(expressions).ok().map(Pattern)
    }

    /// Returns whether there are no expressions.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn is_match(&self, name: &str) -> bool {
        self.0.is_match(name)
    }
}

/// Returns whether a regular expression may match one of the names. An expression that contains `${VAR}`, or does not
/// compile, counts as a match.
pub(crate) fn matches_any<S: AsRef<str>>(expression: &str, names: impl IntoIterator<Item = S>) -> bool {
    match Pattern::new(expression) {
        Some(pattern) if !expression.contains("${") => names.into_iter().any(|name| pattern.is_match(name.as_ref())),
        _ => true,
    }
}

/// Checks for syntax errors that every compiler of POSIX extended expressions rejects. ldmsd may still reject an
/// expression that passes.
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
    // A repetition operator would have nothing to repeat here.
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

/// Returns the index after the `]` that closes a bracket expression, whose content begins at `at`.
fn bracket_end(bytes: &[u8], at: usize) -> Option<usize> {
    let mut at = at + usize::from(bytes.get(at) == Some(&b'^'));
    // A leading `]` is a literal.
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
    fn expressions_that_regcomp_accepts_pass() {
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
