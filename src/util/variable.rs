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
