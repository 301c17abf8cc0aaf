//! Recognizes text whose value only an ldmsd knows.

pub(crate) trait HasVariable {
    /// Returns whether the text refers to an environment variable, as in `${NAME}`.
    fn has_variable(&self) -> bool;
}

impl HasVariable for str {
    fn has_variable(&self) -> bool {
        self.contains("${")
    }
}

/// Returns whether the text has a `$` that does not begin `${NAME}`, the only form that ldmsd expands.
pub(crate) fn has_stray_dollar(text: &str) -> bool {
    let is_name = |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    let begins_variable = |rest: &str| {
        rest.strip_prefix('{').and_then(|rest| rest.split_once('}')).is_some_and(|(name, _)| is_name(name))
    };
    !text.split('$').skip(1).all(begins_variable)
}
