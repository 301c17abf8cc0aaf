//! The reason why a daemon is down, as the status publishes it.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::report::{DownCause, DownReason};

/// Why a daemon is down. In JSON, the fields are those of the enclosing object.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct StatusReason {
    /// A short phrase in lower case, for operators.
    #[serde(rename = "reason")]
    pub phrase: String,
    /// The daemon has neither closed nor refused a connection.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_be_running: bool,
    /// The daemon has accepted a connection, and does not respond on it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_silent: bool,
    /// The daemon is running, and expects another method of authentication.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_other_auth: bool,
}

impl From<&DownReason> for StatusReason {
    fn from(reason: &DownReason) -> StatusReason {
        StatusReason {
            phrase: reason.explain(),
            may_be_running: reason.may_be_alive(),
            is_silent: matches!(reason, DownReason::Silent(_)) || reason.cause().is_unanswered(),
            has_other_auth: matches!(reason.cause(), DownCause::Rejected(rejection) if rejection.is_auth_mismatch()),
        }
    }
}

/// The reason of a daemon that has exited.
impl From<&str> for StatusReason {
    fn from(phrase: &str) -> StatusReason {
        StatusReason { phrase: phrase.to_owned(), ..StatusReason::default() }
    }
}

impl fmt::Display for StatusReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.phrase)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::report::status::DaemonState;

    #[test]
    fn state_of_a_daemon_says_whether_it_may_be_running() {
        let error = || "Connection timed out (os error 110)".to_owned();
        for (reason, facts) in [
            (DownReason::Unreachable(DownCause::ResolveFailed { error: error() }), json!([true, null])),
            (DownReason::Unreachable(DownCause::HandshakeTimeout), json!([true, true])),
            (DownReason::Silent(DownCause::NoAnswerOrSamples), json!([true, true])),
            (DownReason::ConnectionLost(DownCause::Broken { error: error() }), json!([null, null])),
            (DownReason::Refused(DownCause::ConnectFailed { error: "refused".into() }), json!([null, null])),
        ] {
            let state = DaemonState::Down { reason: (&reason).into() };
            let published = json!(state);
            assert_eq!(json!([published["may_be_running"], published["is_silent"]]), facts, "{reason}");
            assert_eq!(serde_json::from_value::<DaemonState>(published).unwrap(), state);
        }
    }
}
