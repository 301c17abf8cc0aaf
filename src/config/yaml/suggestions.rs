//! Matches a written word with the known words, and quotes names in messages.

use itertools::Itertools;

use super::diagnostic::nearest;

/// Returns the element of `words` that equals `word`, ignoring case and surrounding whitespace.
pub(crate) fn find_ignoring_case<'w>(word: &str, words: &[&'w str]) -> Option<&'w str> {
    words.iter().copied().find(|known| known.eq_ignore_ascii_case(word.trim()))
}

/// Formats names for a message, and abbreviates a long list.
pub(crate) fn abbreviated<S: AsRef<str>>(names: &[S]) -> String {
    let quoted = |name: &S| format!("`{}`", name.as_ref());
    match names {
        [first, second, _, .., last] if names.len() > 4 => {
            format!("{}, {}, …, {} ({} in total)", quoted(first), quoted(second), quoted(last), names.len())
        }
        _ => names.iter().map(quoted).join(", "),
    }
}

/// Returns `did you mean …?` if a candidate resembles `word`, and `otherwise` if none does.
pub(crate) fn suggestion<'c>(word: &str, candidates: impl IntoIterator<Item = &'c str>, otherwise: &str) -> String {
    nearest(word, candidates).map_or_else(|| otherwise.to_owned(), |near| format!("did you mean `{near}`?"))
}
