//! Explains why a daemon is down.

use humantime::format_duration;

use crate::report::{DownCause, DownReason, Rejection};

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
            DownCause::HandshakeTimeout => "ldmsd accepts connections but is not responding".to_owned(),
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

fn explain_rejection(rejection: &Rejection) -> String {
    let Rejection { reason, domain, plugin } = rejection;
    if rejection.is_auth_mismatch() && plugin == "none" {
        "ldmsd requires authentication, but its endpoint in the YAML file has no `auth`".to_owned()
    } else if rejection.is_auth_mismatch() {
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
    fn stored_reasons_are_explained() {
        for (stage, stored, expected) in [
            ("unreachable", "cannot connect: Connection refused (os error 111)", "connection refused"),
            ("connection_lost", "the daemon closed the connection", "connection closed"),
            ("connection_lost", "the connection broke: Broken pipe (os error 32)", "broken pipe"),
            ("connection_lost", "bad frame", "connection lost, bad frame"),
            ("silent", "no answer to daemon_status within 1s 500ms", "no response within 1s 500ms"),
            ("silent", "no answer within 1s, and the level above gets no samples of it", "no response within 1s"),
            (
                "unreachable",
                "not connected within 5s while waiting for the host to answer",
                "connection timed out after 5s",
            ),
            (
                "unreachable",
                "the daemon refused the connection: Auth mismatch (authentication domain site, plugin munge)",
                "authentication failed because ldmsd was not started with the configured method, `-a munge`",
            ),
            (
                "unreachable",
                "the daemon refused the connection: Auth mismatch (authentication domain DEFAULT, plugin none)",
                "ldmsd requires authentication, but its endpoint in the YAML file has no `auth`",
            ),
            ("unreachable", "munged is not running", "munged is not running"),
        ] {
            let reason: DownReason = serde_json::from_value(serde_json::json!({ stage: stored })).unwrap();
            assert_eq!(reason.explain(), expected);
        }
    }
}
