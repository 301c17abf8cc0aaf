//! The error type of the parsers in this module.

/// A syntax error in a value, with a suggested fix.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct ParseError {
    /// The byte offset at which the error begins.
    pub offset: usize,
    pub message: String,
    pub help: String,
}

impl ParseError {
    pub fn at(offset: usize, message: impl Into<String>, help: impl Into<String>) -> ParseError {
        ParseError { offset, message: message.into(), help: help.into() }
    }
}
