//! The regular expressions of LDMS: matching, escaping, and syntax checks.
//!
//! ldmsd compiles them with `regcomp` of the GNU C library, as POSIX extended expressions in the C locale. maestro
//! translates them for the `regex` crate, which matches thousands of alternatives in one pass, in linear time.
//!
//! - `tokens`: splits an expression as `regcomp` does.
//! - `bracket`: the bytes that a bracket expression matches.
//! - `translation`: the same expression in the syntax of the `regex` crate.
//! - `lists`: expressions that only list names.
//! - `index`: the expressions that may match a name.
//! - `perl`: syntax that has another meaning in Perl and Python.

mod bracket;
mod index;
pub(super) mod lists;
mod perl;
#[cfg(test)]
mod tests;
mod tokens;
mod translation;

use ::regex::bytes::{RegexSet, RegexSetBuilder};
use foldhash::HashSet;

use super::HasVariable;
use super::ParseError;
pub(crate) use index::{PrefixIndex, prefixes};
use lists::listed_names;
use translation::{Untranslatable, translate};

/// The characters that have a special meaning in an expression.
pub(crate) const METACHARACTERS: &str = "\\.[]()*+?{}^$|";

/// The memory limit of a [`Pattern`]. The default of the `regex` crate is too small for a list of 30,000 names.
const MAX_COMPILED_BYTES: usize = 64 << 20;

/// Compiles one of maestro's own expressions.
#[expect(clippy::expect_used, reason = "they are right, as each test shows")]
pub(crate) fn expression(text: &str) -> regex::Regex {
    regex::Regex::new(text).expect("an expression")
}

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
/// An expression does not compile if ldmsd rejects it, if it has a back-reference, or if it is huge. ldmsd may accept
/// the last two kinds, so each caller decides what that case means.
#[derive(Debug, Clone)]
pub(crate) struct Pattern {
    /// The names of the expressions that only list names. A file can have 30,000 of these, and compiling is slow.
    names: HashSet<String>,
    has_all: bool,
    others: Option<RegexSet>,
}

impl Pattern {
    /// Returns `None` if the expression does not compile.
    pub(crate) fn new(expression: &str) -> Option<Pattern> {
        Pattern::any_of([expression])
    }

    /// Returns `None` if one of the expressions does not compile. Without expressions, nothing matches.
    pub(crate) fn any_of<S: AsRef<str>>(expressions: impl IntoIterator<Item = S>) -> Option<Pattern> {
        let mut pattern = Pattern { names: HashSet::default(), has_all: false, others: None };
        let mut translated = Vec::new();
        for expression in expressions {
            let expression = expression.as_ref();
            if expression == ".*" {
                pattern.has_all = true;
            } else if let Some(names) = listed_names(expression) {
                pattern.names.extend(names);
            } else {
                translated.push(translate(expression).ok()?);
            }
        }
        if !translated.is_empty() {
            let mut builder = RegexSetBuilder::new(translated);
            builder.unicode(false).dot_matches_new_line(true).size_limit(MAX_COMPILED_BYTES);
            pattern.others = Some(builder.build().ok()?);
        }
        Some(pattern)
    }

    /// Returns whether there are no expressions.
    pub(crate) fn is_empty(&self) -> bool {
        !self.has_all && self.others.is_none() && self.names.is_empty()
    }

    pub(crate) fn is_match(&self, name: &str) -> bool {
        self.has_all
            || self.names.contains(name)
            || self.others.as_ref().is_some_and(|all| all.is_match(name.as_bytes()))
    }
}

/// Returns whether a regular expression may match one of the names. An expression that contains `${VAR}`, or does not
/// compile, counts as a match.
pub(crate) fn matches_any<S: AsRef<str>>(expression: &str, names: impl IntoIterator<Item = S>) -> bool {
    match Pattern::new(expression) {
        Some(pattern) if !expression.has_variable() => names.into_iter().any(|name| pattern.is_match(name.as_ref())),
        _ => true,
    }
}

/// Checks for the syntax errors that keep a file from loading. [`warnings`] finds the other ones.
///
/// A text with `${VAR}` is not checked, since only the daemon knows the value of the variable.
///
/// # Errors
///
/// The first [`ParseError`].
pub fn check(text: &str) -> Result<(), ParseError> {
    match translate(text) {
        Err(Untranslatable::Error(error)) if !text.has_variable() => Err(error),
        _ => Ok(()),
    }
}

/// Returns the syntax that ldmsd reads differently from Perl, and the first syntax that ldmsd rejects or that maestro
/// cannot evaluate. The help of each warning has the POSIX form.
pub fn warnings(text: &str) -> Vec<ParseError> {
    let text = without_variables(text);
    let mut warnings = perl::differences(&text);
    if let Err(Untranslatable::Error(problem) | Untranslatable::Warning(problem)) = translate(&text) {
        warnings.push(problem);
    }
    warnings
}

/// Overwrites each `${VAR}` with zeros, which are valid in most places and keep the offsets.
fn without_variables(text: &str) -> String {
    let mut text = text.to_owned();
    let mut from = 0;
    while let Some(start) = text[from..].find("${").map(|offset| from + offset) {
        from = text[start..].find('}').map_or(text.len(), |offset| start + offset + 1);
        text.replace_range(start..from, &"0".repeat(from - start));
    }
    text
}
