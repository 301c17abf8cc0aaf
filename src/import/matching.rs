//! Matches names against the many expressions of a file that has one for each producer, in linear time.

use std::cell::LazyCell;
use std::collections::{BTreeSet, HashSet};

use crate::util::alternation::MAX_NAMES_PER_ALTERNATION;
use crate::util::regex::{METACHARACTERS, Pattern};

/// Returns a predicate for the names that match any of the expressions. Those that are plain text are looked up, and
/// the others are compiled only if that is not enough.
pub(super) fn matcher(expressions: &[String]) -> impl Fn(&str) -> bool {
    let is_plain = |text: &&str| {
        let inner = text.trim_prefix('^');
        !inner.trim_suffix('$').contains(|c| METACHARACTERS.contains(c))
    };
    let (plain, others): (Vec<&str>, Vec<&str>) = expressions.iter().map(String::as_str).partition(is_plain);
    // The dots of a host name match themselves, whether they are escaped or not.
    let dotted =
        others.iter().map(|text| text.replace("\\.", ".")).filter(|text| is_plain(&text.replace('.', "-").as_str()));
    let texts: HashSet<String> = plain.into_iter().map(str::to_owned).chain(dotted).collect();
    let lengths: BTreeSet<usize> = texts.iter().map(String::len).collect();
    let compile = |chunk: &[&str]| match Pattern::any_of(chunk) {
        Some(pattern) => vec![pattern],
        None => chunk.iter().copied().filter_map(Pattern::new).collect(),
    };
    let compiled = LazyCell::new(move || Vec::from_iter(others.chunks(MAX_NAMES_PER_ALTERNATION).flat_map(compile)));
    move |name| {
        let anchored = format!("^{name}$");
        let parts = lengths.iter().flat_map(|length| (0..anchored.len()).map(move |start| start..start + length));
        parts.filter_map(|range| anchored.get(range)).any(|part| texts.contains(part))
            || compiled.iter().any(|pattern| pattern.is_match(name))
    }
}
