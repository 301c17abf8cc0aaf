//! Reads one response to a query. What maestro cannot read is an error, and never an empty result.

use serde::de::DeserializeOwned;

use crate::ldmsd::status::StatusError;
use crate::ldmsd::{ClientError, Response, Verb};
use crate::util::excerpt;

/// A response that has an unknown shape, or refuses a query.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("maestro cannot read the response to `{query}` ({problem})")]
pub struct Unreadable {
    /// The verb, or `dir` for the directory of metric sets.
    pub query: &'static str,
    pub problem: String,
}

impl Unreadable {
    /// Returns `None` unless an error concerns the contents of the directory.
    pub fn directory(error: &ClientError) -> Option<Unreadable> {
        let problem = match error {
            ClientError::Directory(code) => format!("error {code}"),
            ClientError::DirectoryText(error) => error.problem(),
            _ => return None,
        };
        Some(Unreadable { query: "dir", problem })
    }
}

pub(super) fn json<T: DeserializeOwned>(verb: Verb, response: &Response) -> Result<T, Unreadable> {
    with(verb, response, Response::json)
}

pub(super) fn with<T>(
    verb: Verb,
    response: &Response,
    parse: impl FnOnce(&Response) -> Result<T, StatusError>,
) -> Result<T, Unreadable> {
    let unreadable = |problem| Unreadable { query: verb.word(), problem };
    if response.is_too_large() {
        return Err(unreadable("it exceeds the limit on a response".to_owned()));
    }
    if !response.is_ok() {
        return Err(unreadable(format!("error {}: {}", response.code, excerpt(&response.text()))));
    }
    parse(response).map_err(|error| {
        tracing::debug!("{verb}: {error}");
        unreadable(error.problem())
    })
}

/// The responses to a batch of queries, in their order.
pub(super) struct Responses<'r>(pub(super) std::slice::Iter<'r, Response>);

impl<'r> Responses<'r> {
    /// Returns `None` if there is no further response, or if the daemon was too busy to look at the query.
    pub(super) fn take(&mut self) -> Option<&'r Response> {
        self.0.next().filter(|response| !response.is_daemon_busy())
    }

    pub(super) fn json<T: DeserializeOwned>(&mut self, verb: Verb) -> Result<Option<T>, Unreadable> {
        self.take().map(|response| json(verb, response)).transpose()
    }
}
