//! Explains why a daemon is down.

use humantime::format_duration;

use crate::report::{DownCause, DownReason, Rejection, StatusReason};

const NO_HANDSHAKE: &str = "ldmsd accepts connections but is not responding";
const NO_RESPONSE: &str = "no response within";

impl DownReason {
    /// Returns the reason as a short phrase in lower case, such as `connection refused`.
    pub(crate) fn explain(&self) -> String {
        match self.cause() {
            DownCause::ConnectFailed { error } | DownCause::Broken { error } => shorten_os_error(error),
            DownCause::ResolveFailed { .. } => "host name lookup failed".to_owned(),
            DownCause::ResolveTimeout { within } => {
                format!("host name lookup timed out after {}", format_duration(*within))
            }
            DownCause::ConnectTimeout { within } => format!("connection timed out after {}", format_duration(*within)),
            DownCause::HandshakeTimeout => NO_HANDSHAKE.to_owned(),
            DownCause::NoAnswer { within, .. } => format!("{NO_RESPONSE} {}", format_duration(*within)),
            DownCause::NoAnswerOrSamples => format!("{NO_RESPONSE} 1s"),
            DownCause::Closed => "connection closed".to_owned(),
            DownCause::WrongSecret { .. } => {
                "authentication failed because the daemon has a different secret".to_owned()
            }
            DownCause::Rejected(rejection) => explain_rejection(rejection),
            DownCause::Other(text) if matches!(self, DownReason::ConnectionLost(_)) => {
                format!("connection lost, {text}")
            }
            DownCause::Other(text) => text.clone(),
        }
    }
}

impl StatusReason {
    /// Returns whether the daemon is running, and expects other authentication.
    pub(super) fn is_auth_mismatch(&self) -> bool {
        let StatusReason::Typed(reason) = self else { return false };
        matches!(reason.cause(), DownCause::Rejected(rejection) if rejection.reason.starts_with("Auth mismatch"))
    }

    /// Returns whether the daemon has accepted the connection, and is silent on it.
    pub(crate) fn may_be_busy(&self) -> bool {
        // The status publishes some reasons only in words.
        let words = self.explain();
        words.starts_with(NO_HANDSHAKE) || words.starts_with(NO_RESPONSE)
    }

    /// Returns whether nothing has come back from the daemon's host, so that the daemon may still be running.
    pub(crate) fn may_be_running(&self) -> bool {
        let words = self.explain();
        self.may_be_busy() || ["timed out", "no route", "unreachable"].iter().any(|part| words.contains(part))
    }

    /// Like [`DownReason::explain`].
    pub(crate) fn explain(&self) -> String {
        match self {
            StatusReason::Typed(reason) => reason.explain(),
            StatusReason::Explained(phrase) => phrase.clone(),
        }
    }
}

fn explain_rejection(Rejection { reason, domain, plugin }: &Rejection) -> String {
    if reason.starts_with("Auth mismatch") && plugin == "none" {
        "ldmsd requires authentication, but its endpoint in the YAML file has no `auth`".to_owned()
    } else if reason.starts_with("Auth mismatch") {
        format!("authentication failed because ldmsd was not started with the configured method, `-a {plugin}`")
    } else {
        format!("ldmsd refused the connection for authentication domain {domain}: {reason}")
    }
}

/// Turns `Connection refused (os error 111)` into `connection refused`.
fn shorten_os_error(error: &str) -> String {
    error.split_once(" (os error").map_or(error, |(description, _)| description).to_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_silence_leaves_open_whether_a_daemon_is_running() {
        for words in ["connection timed out after 5s", "no route to host", "no response within 1s"] {
            assert!(StatusReason::from(words).may_be_running(), "{words}");
        }
        for words in ["connection refused", "connection closed"] {
            assert!(!StatusReason::from(words).may_be_running(), "{words}");
        }
    }

    #[test]
    fn published_reasons_are_translated_once() {
        for (published, expected) in [
            ("cannot be reached: cannot connect: Connection refused (os error 111)", "connection refused"),
            ("connection lost: the daemon closed the connection", "connection closed"),
            ("connection lost: the connection broke: Broken pipe (os error 32)", "broken pipe"),
            ("connection lost: bad frame", "connection lost, bad frame"),
            ("does not answer: no answer to daemon_status within 1s 500ms", "no response within 1s 500ms"),
            (
                "does not answer: no answer within 1s, and the level above gets no samples of it",
                "no response within 1s",
            ),
            (
                "cannot be reached: not connected within 5s while waiting for the host to answer",
                "connection timed out after 5s",
            ),
            (
                "cannot be reached: the daemon refused the connection: Auth mismatch (authentication domain site, plugin munge)",
                "authentication failed because ldmsd was not started with the configured method, `-a munge`",
            ),
            (
                "cannot be reached: the daemon refused the connection: Auth mismatch (authentication domain DEFAULT, plugin none)",
                "ldmsd requires authentication, but its endpoint in the YAML file has no `auth`",
            ),
            ("cannot be reached: munged is not running", "munged is not running"),
        ] {
            assert_eq!(StatusReason::from(published).explain(), expected);
            assert_eq!(StatusReason::from(expected).explain(), expected);
        }
    }
}
