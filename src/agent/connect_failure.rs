//! Classifies the errors of connecting to a daemon, before they are turned into text for the operator.

use std::io;

use super::{FailureKind, Report};
use crate::ldmsd::auth::{AuthConfigError, AuthError, MungeError, SecretFileError};
use crate::ldmsd::client::ConnectPhase;
use crate::ldmsd::session::SessionError;
use crate::ldmsd::{ClientError, CloseReason};
use crate::report::DownReason;
use crate::report::{DownCause, Rejection};

/// Why an attempt to connect to a daemon has failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum ConnectFailure {
    /// The authentication could not be set up, so the daemon was not contacted.
    #[error(transparent)]
    AuthConfig(#[from] AuthConfigError),
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error("host name lookup failed, and an unknown ldmsd waits at the last address")]
    UnknownProcess,
}

impl ConnectFailure {
    /// Returns the errno if maestro's own host is short of file descriptors, socket memory or local ports. Such a
    /// failure says nothing about the daemon.
    pub(super) fn local_shortage(&self) -> Option<i32> {
        let (Self::Client(ClientError::Connect { source, .. } | ClientError::Resolve { source, .. })
        | Self::AuthConfig(AuthConfigError::Secret(SecretFileError::Read { source, .. }))) = self
        else {
            return None;
        };
        source.raw_os_error().filter(|&errno| {
            matches!(errno, libc::EMFILE | libc::ENFILE | libc::ENOBUFS | libc::ENOMEM | libc::EADDRNOTAVAIL)
        })
    }

    /// Returns the [`Report::Down`] for this failure.
    pub(super) fn to_report(&self) -> Report {
        Report::Down { reason: self.reason(), kind: self.kind() }
    }

    fn kind(&self) -> FailureKind {
        match self {
            Self::AuthConfig(AuthConfigError::Munge(error)) if is_munge_unavailable(error) => FailureKind::LocalFault,
            Self::AuthConfig(AuthConfigError::Secret(_)) => FailureKind::LocalFault,
            Self::AuthConfig(_) | Self::UnknownProcess => FailureKind::Other,
            Self::Client(error) => classify(error),
        }
    }

    /// Returns the reason without the daemon's address, because daemons that are down for equal reasons are reported
    /// together.
    fn reason(&self) -> DownReason {
        match self {
            Self::Client(error @ ClientError::Connect { source, .. })
                if source.kind() == io::ErrorKind::ConnectionRefused =>
            {
                DownReason::Refused(down_cause(error))
            }
            Self::Client(error) => DownReason::Unreachable(down_cause(error)),
            Self::AuthConfig(_) | Self::UnknownProcess => DownReason::Unreachable(DownCause::Other(self.to_string())),
        }
    }
}

pub(super) fn down_cause(error: &ClientError) -> DownCause {
    match error {
        ClientError::Connect { source, .. } => DownCause::ConnectFailed { error: source.to_string() },
        ClientError::Resolve { source, .. } => DownCause::ResolveFailed { error: source.to_string() },
        &ClientError::ConnectTimeout { phase, within } => match phase {
            ConnectPhase::Resolving => DownCause::ResolveTimeout { within },
            ConnectPhase::Connecting => DownCause::ConnectTimeout { within },
            ConnectPhase::Authenticating => DownCause::HandshakeTimeout,
        },
        ClientError::Closed(CloseReason::Network(kind)) => DownCause::Broken { error: kind.to_string() },
        ClientError::Handshake(error) | ClientError::Closed(CloseReason::Session(error)) => match error {
            SessionError::Closed => DownCause::Closed,
            SessionError::Auth { domain, source: AuthError::WrongSecret } => {
                DownCause::WrongSecret { domain: domain.to_string() }
            }
            SessionError::Rejected { reason, domain, plugin } => DownCause::Rejected(Box::new(Rejection {
                reason: reason.to_string(),
                domain: domain.to_string(),
                plugin: plugin.to_string(),
            })),
            other => DownCause::Other(other.to_string()),
        },
        other => DownCause::Other(other.to_string()),
    }
}

/// Returns the kind of failure that a client error stands for.
pub(super) fn classify(error: &ClientError) -> FailureKind {
    let (ClientError::Handshake(error) | ClientError::Closed(CloseReason::Session(error))) = error else {
        return FailureKind::Other;
    };
    match error {
        SessionError::Auth { source: AuthError::Munge(error), .. } if is_munge_unavailable(error) => {
            FailureKind::LocalFaultInHandshake
        }
        SessionError::Auth { .. } | SessionError::Rejected { .. } => FailureKind::Rejected,
        _ => FailureKind::Other,
    }
}

/// Returns whether libmunge or munged is missing on maestro's own host.
fn is_munge_unavailable(error: &MungeError) -> bool {
    match error {
        MungeError::Library(_) | MungeError::Service(_) => true,
        MungeError::Credential(_) | MungeError::Malformed | MungeError::Socket => false,
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::time::Duration;

    use super::*;

    fn connect_error(errno: i32) -> ConnectFailure {
        let source = io::Error::from_raw_os_error(errno);
        ClientError::Connect { address: ([127, 0, 0, 1], 411).into(), source }.into()
    }

    fn handshake_error(error: SessionError) -> ConnectFailure {
        ClientError::Handshake(error).into()
    }

    fn auth_error(source: impl Into<AuthError>) -> ConnectFailure {
        handshake_error(SessionError::Auth { domain: "cluster".into(), source: source.into() })
    }

    fn unreadable_secret(errno: i32) -> ConnectFailure {
        let source = io::Error::from_raw_os_error(errno);
        AuthConfigError::Secret(SecretFileError::Read { path: "/secret".into(), source }).into()
    }

    fn timeout_while(phase: ConnectPhase) -> ConnectFailure {
        ClientError::ConnectTimeout { phase, within: Duration::from_secs(2) }.into()
    }

    #[test]
    fn missing_libmunge_is_a_local_fault_and_no_rejection() {
        let kind = ConnectFailure::from(AuthConfigError::Munge(MungeError::Library("not found".into()))).kind();
        assert!(kind.is_local_fault() && !kind.is_rejection(), "{kind:?}");
    }

    #[test]
    fn munge_outage_during_the_handshake_is_both_a_local_fault_and_a_rejection() {
        for error in [MungeError::Service("no socket".into()), MungeError::Library("not found".into())] {
            let kind = auth_error(error).kind();
            assert!(kind.is_local_fault() && kind.is_rejection(), "{kind:?}");
        }
    }

    #[test]
    fn refused_handshake_and_failed_authentication_are_rejections() {
        let refusal =
            SessionError::Rejected { reason: "Auth mismatch".into(), domain: "cluster".into(), plugin: "ovis" };
        for failure in [
            handshake_error(refusal.clone()),
            ClientError::Closed(refusal.into()).into(),
            auth_error(AuthError::WrongSecret),
            auth_error(AuthError::Malformed { plugin: "ovis" }),
            auth_error(MungeError::Credential("expired".into())),
            auth_error(MungeError::Malformed),
            auth_error(MungeError::Socket),
        ] {
            let kind = failure.kind();
            assert!(kind.is_rejection() && !kind.is_local_fault(), "{failure}: {kind:?}");
        }
    }

    #[test]
    fn missing_secret_is_a_local_fault() {
        assert!(unreadable_secret(libc::ENOENT).kind().is_local_fault());
    }

    #[test]
    fn remaining_failures_are_neither_local_faults_nor_rejections() {
        for failure in [
            connect_error(libc::ECONNREFUSED),
            timeout_while(ConnectPhase::Authenticating),
            handshake_error(SessionError::ClosedBeforeAccepted),
            handshake_error(SessionError::ClosedDuringAuthentication { domain: "cluster".into(), plugin: "ovis" }),
            handshake_error(SessionError::OutOfTurn),
            ClientError::Closed(CloseReason::Network(io::ErrorKind::ConnectionReset)).into(),
            AuthConfigError::Plugin("kerberos".into()).into(),
            AuthConfigError::Munge(MungeError::Socket).into(),
        ] {
            let kind = failure.kind();
            assert!(!kind.is_rejection() && !kind.is_local_fault(), "{failure}: {kind:?}");
        }
    }

    #[test]
    fn reason_distinguishes_a_closed_port_a_silent_host_and_a_hung_daemon() {
        assert_matches!(connect_error(libc::ECONNREFUSED).reason(), DownReason::Refused(_));
        let no_route = connect_error(libc::EHOSTUNREACH).reason();
        assert_matches!(&no_route, DownReason::Unreachable(text) if !text.to_string().contains("127.0.0.1"), "{no_route}");
        let hangs = DownReason::Unreachable(DownCause::HandshakeTimeout);
        assert_eq!(timeout_while(ConnectPhase::Authenticating).reason(), hangs);
        assert_ne!(timeout_while(ConnectPhase::Connecting).reason(), hangs);
    }

    #[test]
    fn local_shortage_is_distinguished_from_a_daemon_that_is_down() {
        assert_eq!(connect_error(libc::EMFILE).local_shortage(), Some(libc::EMFILE));
        assert_eq!(unreadable_secret(libc::EMFILE).local_shortage(), Some(libc::EMFILE));
        assert_eq!(connect_error(libc::ECONNREFUSED).local_shortage(), None);
        assert_eq!(auth_error(AuthError::WrongSecret).local_shortage(), None);
    }
}
