//! The reason why a daemon is down.
//!
//! Checkpoints and bulletins have it as `{"STAGE": "CAUSE"}`. The text of a cause is therefore a stored format, which is
//! parsed where it is read. The words for operators are in the catalog.

use std::fmt;
use std::time::Duration;

use humantime::{format_duration, parse_duration};
use serde::{Deserialize, Serialize};

const HANDSHAKE_TIMEOUT: &str = "its ldmsd takes connections and answers nothing. Restart its service";
const NO_ANSWER_OR_SAMPLES: &str = "no answer within 1s, and the level above gets no samples of it";
const CLOSED: &str = "the daemon closed the connection";
const RESOLVING: &str = " while looking up the addresses of the host";
const CONNECTING: &str = " while waiting for the host to answer";
const WRONG_SECRET: &str = ": the daemon did not prove that it knows the secret";

/// Why a daemon is down: at which stage the connection has failed, and how.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DownReason {
    /// No connection could be established, and the daemon may or may not be running.
    Unreachable(DownCause),
    /// Nothing listens at the daemon's address.
    Refused(DownCause),
    ConnectionLost(DownCause),
    /// The daemon is connected but does not respond.
    Silent(DownCause),
}

/// Why maestro has no working connection to a daemon. An `error` is from the operating system.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum DownCause {
    ConnectFailed {
        error: String,
    },
    ResolveFailed {
        error: String,
    },
    ResolveTimeout {
        within: Duration,
    },
    ConnectTimeout {
        within: Duration,
    },
    /// The host accepts connections, but its ldmsd does not.
    HandshakeTimeout,
    NoAnswer {
        command: Option<String>,
        within: Duration,
    },
    /// The response is a second late, and no samples arrive downstream either.
    NoAnswerOrSamples,
    Closed,
    Broken {
        error: String,
    },
    WrongSecret {
        domain: String,
    },
    Rejected(Box<Rejection>),
    /// Any other message.
    Other(String),
}

/// The daemon has refused the handshake, and `reason` is its own text.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rejection {
    pub reason: String,
    pub domain: String,
    pub plugin: String,
}

impl DownReason {
    pub(crate) fn no_answer_within(within: Duration) -> DownReason {
        DownReason::Silent(DownCause::NoAnswer { command: None, within })
    }

    /// Returns whether the daemon merely fails to respond, so that it may still be running out of maestro's reach.
    pub(crate) fn may_be_alive(&self) -> bool {
        matches!(self, DownReason::Unreachable(_) | DownReason::Silent(_))
    }

    /// Returns whether an attempt to connect has failed although the host's name resolves.
    pub(crate) fn has_address(&self) -> bool {
        matches!(self.cause(), DownCause::ConnectFailed { .. } | DownCause::ConnectTimeout { .. })
    }

    pub(crate) fn cause(&self) -> &DownCause {
        let (Self::Unreachable(cause) | Self::Refused(cause) | Self::ConnectionLost(cause) | Self::Silent(cause)) =
            self;
        cause
    }
}

impl Rejection {
    pub(crate) fn is_auth_mismatch(&self) -> bool {
        self.reason.starts_with("Auth mismatch")
    }
}

impl DownCause {
    /// Returns whether the host has accepted the connection, and the daemon has not responded on it.
    pub(crate) fn is_unanswered(&self) -> bool {
        matches!(self, DownCause::HandshakeTimeout | DownCause::NoAnswer { .. })
    }
}

impl fmt::Display for DownReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let stage = match self {
            DownReason::Unreachable(_) | DownReason::Refused(_) => "cannot be reached",
            DownReason::ConnectionLost(_) => "connection lost",
            DownReason::Silent(_) => "does not answer",
        };
        write!(f, "{stage}: {}", self.cause())
    }
}

impl fmt::Display for DownCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DownCause::ConnectFailed { error } => write!(f, "cannot connect: {error}"),
            DownCause::ResolveFailed { error } => write!(f, "cannot resolve the host: {error}"),
            DownCause::ResolveTimeout { within } => {
                write!(f, "not connected within {}{RESOLVING}", format_duration(*within))
            }
            DownCause::ConnectTimeout { within } => {
                write!(f, "not connected within {}{CONNECTING}", format_duration(*within))
            }
            DownCause::HandshakeTimeout => f.write_str(HANDSHAKE_TIMEOUT),
            DownCause::NoAnswer { command: Some(command), within } => {
                write!(f, "no answer to {command} within {}", format_duration(*within))
            }
            DownCause::NoAnswer { command: None, within } => write!(f, "no answer within {}", format_duration(*within)),
            DownCause::NoAnswerOrSamples => f.write_str(NO_ANSWER_OR_SAMPLES),
            DownCause::Closed => f.write_str(CLOSED),
            DownCause::Broken { error } => write!(f, "the connection broke: {error}"),
            DownCause::WrongSecret { domain } => write!(f, "authentication domain {domain}{WRONG_SECRET}"),
            DownCause::Rejected(rejection) => {
                let Rejection { reason, domain, plugin } = &**rejection;
                write!(
                    f,
                    "the daemon refused the connection: {reason} (authentication domain {domain}, plugin {plugin})"
                )
            }
            DownCause::Other(text) => f.write_str(text),
        }
    }
}

impl From<DownCause> for String {
    fn from(cause: DownCause) -> String {
        cause.to_string()
    }
}

impl From<String> for DownCause {
    fn from(published: String) -> DownCause {
        read_known(&published).unwrap_or(DownCause::Other(published))
    }
}

fn read_known(cause: &str) -> Option<DownCause> {
    let after = |prefix: &str| cause.strip_prefix(prefix);
    let duration = |text: &str| parse_duration(text).ok();
    Some(if cause == HANDSHAKE_TIMEOUT {
        DownCause::HandshakeTimeout
    } else if cause == NO_ANSWER_OR_SAMPLES {
        DownCause::NoAnswerOrSamples
    } else if cause == CLOSED {
        DownCause::Closed
    } else if let Some(error) = after("cannot connect: ") {
        DownCause::ConnectFailed { error: error.into() }
    } else if let Some(error) = after("cannot resolve the host: ") {
        DownCause::ResolveFailed { error: error.into() }
    } else if let Some(error) = after("the connection broke: ") {
        DownCause::Broken { error: error.into() }
    } else if let Some(rest) = after("not connected within ") {
        match rest.strip_suffix(RESOLVING) {
            Some(within) => DownCause::ResolveTimeout { within: duration(within)? },
            None => DownCause::ConnectTimeout { within: duration(rest.strip_suffix(CONNECTING)?)? },
        }
    } else if let Some(within) = after("no answer within ") {
        DownCause::NoAnswer { command: None, within: duration(within)? }
    } else if let Some(rest) = after("no answer to ") {
        let (command, within) = rest.split_once(" within ")?;
        DownCause::NoAnswer { command: Some(command.into()), within: duration(within)? }
    } else if let Some(rest) = after("authentication domain ") {
        DownCause::WrongSecret { domain: rest.strip_suffix(WRONG_SECRET)?.into() }
    } else {
        let (reason, rest) = after("the daemon refused the connection: ")?.split_once(" (authentication domain ")?;
        let (domain, plugin) = rest.strip_suffix(')')?.split_once(", plugin ")?;
        DownCause::Rejected(Box::new(Rejection { reason: reason.into(), domain: domain.into(), plugin: plugin.into() }))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn published_causes_are_read_back() {
        let within = Duration::from_millis(1_500);
        let rejection = Rejection { reason: "Auth mismatch".into(), domain: "site".into(), plugin: "munge".into() };
        for cause in [
            DownCause::ConnectFailed { error: "Connection refused (os error 111)".into() },
            DownCause::ResolveFailed { error: "no such name".into() },
            DownCause::ResolveTimeout { within },
            DownCause::ConnectTimeout { within },
            DownCause::HandshakeTimeout,
            DownCause::NoAnswer { command: Some("daemon_status".into()), within },
            DownCause::NoAnswer { command: None, within },
            DownCause::NoAnswerOrSamples,
            DownCause::Closed,
            DownCause::Broken { error: "broken pipe".into() },
            DownCause::WrongSecret { domain: "site".into() },
            DownCause::Rejected(Box::new(rejection)),
            DownCause::Other("munged is not running".into()),
        ] {
            assert_eq!(DownCause::from(cause.to_string()), cause);
        }
    }

    #[test]
    fn reason_keeps_its_form_in_etcd() {
        let stored = r#"{"silent":"no answer within 3s"}"#;
        let reason = DownReason::no_answer_within(Duration::from_secs(3));
        assert_eq!(serde_json::to_string(&reason).unwrap(), stored);
        assert_eq!(serde_json::from_str::<DownReason>(stored).unwrap(), reason);
    }
}
