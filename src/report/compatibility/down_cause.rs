//! The published form of the reason why a daemon is down: `STAGE: CAUSE`.

const HANDSHAKE_TIMEOUT: &str = "its ldmsd takes connections and answers nothing. Restart its service";
const NO_ANSWER_OR_SAMPLES: &str = "no answer within 1s, and the level above gets no samples of it";
const CLOSED: &str = "the daemon closed the connection";
const RESOLVING: &str = " while looking up the addresses of the host";
const CONNECTING: &str = " while waiting for the host to answer";
const WRONG_SECRET: &str = ": the daemon did not prove that it knows the secret";

/// Why maestro has no working connection to a daemon. An `error` is from the operating system, and `within` is a
/// duration such as `1s 500ms`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DownCause<'a> {
    ConnectFailed {
        error: &'a str,
    },
    ResolveFailed {
        error: &'a str,
    },
    ResolveTimeout {
        within: &'a str,
    },
    ConnectTimeout {
        within: &'a str,
    },
    /// The host accepts connections, but its ldmsd does not.
    HandshakeTimeout,
    NoAnswer {
        command: Option<&'a str>,
        within: &'a str,
    },
    /// The response is a second late, and no samples arrive downstream either.
    NoAnswerOrSamples,
    Closed,
    Broken {
        error: &'a str,
    },
    WrongSecret {
        domain: &'a str,
    },
    /// The daemon has refused the handshake, and `reason` is its own text.
    Rejected {
        reason: &'a str,
        domain: &'a str,
        plugin: &'a str,
    },
    /// The connection has ended with this message.
    Lost(&'a str),
    /// Any other message.
    Other(&'a str),
}

impl<'a> DownCause<'a> {
    pub(crate) const UNREACHABLE: &'static str = "cannot be reached: ";
    pub(crate) const CONNECTION_LOST: &'static str = "connection lost: ";
    pub(crate) const SILENT: &'static str = "does not answer: ";

    /// Returns the part of the published reason that follows the stage.
    pub(crate) fn publish(self) -> String {
        match self {
            DownCause::ConnectFailed { error } => format!("cannot connect: {error}"),
            DownCause::ResolveFailed { error } => format!("cannot resolve the host: {error}"),
            DownCause::ResolveTimeout { within } => format!("not connected within {within}{RESOLVING}"),
            DownCause::ConnectTimeout { within } => format!("not connected within {within}{CONNECTING}"),
            DownCause::HandshakeTimeout => HANDSHAKE_TIMEOUT.to_owned(),
            DownCause::NoAnswer { command: Some(command), within } => format!("no answer to {command} within {within}"),
            DownCause::NoAnswer { command: None, within } => format!("no answer within {within}"),
            DownCause::NoAnswerOrSamples => NO_ANSWER_OR_SAMPLES.to_owned(),
            DownCause::Closed => CLOSED.to_owned(),
            DownCause::Broken { error } => format!("the connection broke: {error}"),
            DownCause::WrongSecret { domain } => format!("authentication domain {domain}{WRONG_SECRET}"),
            DownCause::Rejected { reason, domain, plugin } => {
                format!("the daemon refused the connection: {reason} (authentication domain {domain}, plugin {plugin})")
            }
            DownCause::Lost(text) | DownCause::Other(text) => text.to_owned(),
        }
    }

    /// Reads a published reason, with its stage.
    pub(crate) fn read(published: &'a str) -> DownCause<'a> {
        if let Some(cause) = published.strip_prefix(DownCause::CONNECTION_LOST) {
            return DownCause::read_known(cause).unwrap_or(DownCause::Lost(cause));
        }
        match [DownCause::UNREACHABLE, DownCause::SILENT].iter().find_map(|stage| published.strip_prefix(stage)) {
            Some(cause) => DownCause::read_known(cause).unwrap_or(DownCause::Other(cause)),
            None => DownCause::Other(published),
        }
    }

    fn read_known(cause: &'a str) -> Option<DownCause<'a>> {
        let after = |prefix: &str| cause.strip_prefix(prefix);
        Some(if cause == HANDSHAKE_TIMEOUT {
            DownCause::HandshakeTimeout
        } else if cause == NO_ANSWER_OR_SAMPLES {
            DownCause::NoAnswerOrSamples
        } else if cause == CLOSED {
            DownCause::Closed
        } else if let Some(error) = after("cannot connect: ") {
            DownCause::ConnectFailed { error }
        } else if let Some(error) = after("cannot resolve the host: ") {
            DownCause::ResolveFailed { error }
        } else if let Some(error) = after("the connection broke: ") {
            DownCause::Broken { error }
        } else if let Some(rest) = after("not connected within ") {
            match rest.strip_suffix(RESOLVING) {
                Some(within) => DownCause::ResolveTimeout { within },
                None => DownCause::ConnectTimeout { within: rest.strip_suffix(CONNECTING)? },
            }
        } else if let Some(within) = after("no answer within ") {
            DownCause::NoAnswer { command: None, within }
        } else if let Some(rest) = after("no answer to ") {
            let (command, within) = rest.split_once(" within ")?;
            DownCause::NoAnswer { command: Some(command), within }
        } else if let Some(rest) = after("authentication domain ") {
            DownCause::WrongSecret { domain: rest.strip_suffix(WRONG_SECRET)? }
        } else {
            let (reason, rest) =
                after("the daemon refused the connection: ")?.split_once(" (authentication domain ")?;
            let (domain, plugin) = rest.strip_suffix(')')?.split_once(", plugin ")?;
            DownCause::Rejected { reason, domain, plugin }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn published_causes_are_read_back() {
        for cause in [
            DownCause::ConnectFailed { error: "Connection refused (os error 111)" },
            DownCause::ResolveFailed { error: "no such name" },
            DownCause::ResolveTimeout { within: "5s" },
            DownCause::ConnectTimeout { within: "1s 500ms" },
            DownCause::HandshakeTimeout,
            DownCause::NoAnswer { command: Some("daemon_status"), within: "2s" },
            DownCause::NoAnswer { command: None, within: "2s" },
            DownCause::NoAnswerOrSamples,
            DownCause::Closed,
            DownCause::Broken { error: "broken pipe" },
            DownCause::WrongSecret { domain: "site" },
            DownCause::Rejected { reason: "Auth mismatch", domain: "site", plugin: "munge" },
            DownCause::Other("munged is not running"),
        ] {
            assert_eq!(DownCause::read(&format!("{}{}", DownCause::UNREACHABLE, cause.publish())), cause);
        }
    }
}
