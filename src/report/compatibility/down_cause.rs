//! The reason why a daemon is down, and its published forms: `{"STAGE": "CAUSE"}` in etcd, and `STAGE: CAUSE` in the
//! status.

use std::cmp::Ordering;
use std::fmt;
use std::time::Duration;

use humantime::{format_duration, parse_duration};
use serde::{Deserialize, Serialize};

const UNREACHABLE: &str = "cannot be reached: ";
const CONNECTION_LOST: &str = "connection lost: ";
const SILENT: &str = "does not answer: ";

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

/// The `reason` of a daemon that is down, in the status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum StatusReason {
    /// Never [`DownReason::Refused`], which the status does not tell from [`DownReason::Unreachable`].
    Typed(DownReason),
    /// The reason has been put into words for operators.
    Explained(String),
}

impl DownReason {
    pub(crate) fn no_answer_within(within: Duration) -> DownReason {
        DownReason::Silent(DownCause::NoAnswer { command: None, within })
    }

    /// Returns whether the daemon merely fails to respond, so that it may still be running out of maestro's reach.
    pub(crate) fn may_be_alive(&self) -> bool {
        matches!(self, DownReason::Unreachable(_) | DownReason::Silent(_))
    }

    pub(crate) fn cause(&self) -> &DownCause {
        let (Self::Unreachable(cause) | Self::Refused(cause) | Self::ConnectionLost(cause) | Self::Silent(cause)) =
            self;
        cause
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
            DownReason::Unreachable(_) | DownReason::Refused(_) => UNREACHABLE,
            DownReason::ConnectionLost(_) => CONNECTION_LOST,
            DownReason::Silent(_) => SILENT,
        };
        write!(f, "{stage}{}", self.cause())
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

impl From<&DownReason> for StatusReason {
    fn from(reason: &DownReason) -> StatusReason {
        StatusReason::Typed(match reason.clone() {
            DownReason::Refused(cause) => DownReason::Unreachable(cause),
            other => other,
        })
    }
}

impl From<&str> for StatusReason {
    fn from(published: &str) -> StatusReason {
        let after = |stage: &str| published.strip_prefix(stage).map(|cause| DownCause::from(cause.to_owned()));
        let reason = after(UNREACHABLE).map(DownReason::Unreachable);
        let reason = reason.or_else(|| after(CONNECTION_LOST).map(DownReason::ConnectionLost));
        let reason = reason.or_else(|| after(SILENT).map(DownReason::Silent));
        reason.map_or_else(|| StatusReason::Explained(published.to_owned()), StatusReason::Typed)
    }
}

impl From<String> for StatusReason {
    fn from(published: String) -> StatusReason {
        published.as_str().into()
    }
}

impl From<StatusReason> for String {
    fn from(reason: StatusReason) -> String {
        reason.to_string()
    }
}

impl fmt::Display for StatusReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StatusReason::Typed(reason) => reason.fmt(f),
            StatusReason::Explained(phrase) => f.write_str(phrase),
        }
    }
}

impl Default for StatusReason {
    fn default() -> StatusReason {
        StatusReason::Explained(String::new())
    }
}

/// The status lists reasons in the order of their published forms.
impl Ord for StatusReason {
    fn cmp(&self, other: &StatusReason) -> Ordering {
        if self == other { Ordering::Equal } else { self.to_string().cmp(&other.to_string()) }
    }
}

impl PartialOrd for StatusReason {
    fn partial_cmp(&self, other: &StatusReason) -> Option<Ordering> {
        Some(self.cmp(other))
    }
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
            let reason = DownReason::Unreachable(cause);
            assert_eq!(StatusReason::from(reason.to_string()), StatusReason::Typed(reason));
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
