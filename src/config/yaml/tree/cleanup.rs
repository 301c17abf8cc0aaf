//! Repairs whitespace and Markdown fences that the YAML parser would reject or misread.

use std::borrow::Cow;

/// Cleans up text that was pasted from a web page: blanks a surrounding Markdown fence, and replaces non-ASCII
/// whitespace with spaces up to the first quote of each line. All positions are preserved.
pub(super) fn clean_pasted_text(text: &str) -> Cow<'_, str> {
    let is_unicode_space = |c: char| c.is_whitespace() && !c.is_ascii();
    let is_fenced = text.trim_start().starts_with("```");
    if !is_fenced && (text.is_ascii() || !text.contains(is_unicode_space)) {
        return Cow::Borrowed(text);
    }
    let line = |line: &str| {
        if is_fenced && line.trim_start().starts_with("```") {
            return "\n".to_owned();
        }
        let (plain, quoted) = line.split_at(line.find(['"', '\'']).unwrap_or(line.len()));
        plain.replace(is_unicode_space, " ") + quoted
    };
    Cow::Owned(text.split_inclusive('\n').map(line).collect())
}

/// Replaces a tab after a colon with a space, up to the first quote of each line.
pub(super) fn without_tabs_after_colons(text: &str) -> String {
    let line = |line: &str| {
        let (plain, quoted) = line.split_at(line.find(['"', '\'']).unwrap_or(line.len()));
        plain.replace(":\t", ": ") + quoted
    };
    text.split_inclusive('\n').map(line).collect()
}
