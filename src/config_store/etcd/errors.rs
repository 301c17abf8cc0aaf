//! Classifies etcd errors by how to handle them, and adds advice to obscure connection errors.

use std::time::Duration;
use std::{fmt, io};

use etcd_client::Error;
use itertools::Itertools;

/// The underlying cause of a [`StoreError`](crate::config_store::StoreError).
///
/// The cause is printed as a part of the error's own message. It is not also the error's `source`, because a printed
/// error chain would then repeat it.
#[derive(Debug)]
pub enum Cause {
    /// An error from etcd or from its client library.
    Etcd(Box<Error>),
    /// A connection error, with a diagnosis that is printed instead of the library's message.
    Diagnosed {
        error: Box<Error>,
        diagnosis: String,
    },
    /// An etcd member did not respond within this time.
    Timeout(Duration),
    Io(io::Error),
    /// The endpoint and the cause for each member that failed. If all causes read the same, only one is printed.
    PerMember(Vec<(String, Cause)>),
    /// A problem that maestro detected itself, without an underlying error.
    Message(String),
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Cause::Etcd(error) => f.write_str(&reason(error)),
            Cause::Diagnosed { diagnosis: text, .. } | Cause::Message(text) => f.write_str(text),
            Cause::Timeout(timeout) => write!(f, "no response within {} s", timeout.as_secs_f32()),
            Cause::Io(error) => write!(f, "{error}"),
            Cause::PerMember(failures) => f.write_str(&summarize(failures)),
        }
    }
}

fn summarize(failures: &[(String, Cause)]) -> String {
    if let [(_, first), rest @ ..] = failures {
        let first = first.to_string();
        if rest.iter().all(|(_, cause)| cause.to_string() == first) {
            return first;
        }
    }
    failures.iter().map(|(endpoint, cause)| format!("{endpoint}: {cause}")).join("; ")
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ErrorClass {
    /// The auth token is missing or invalid. Log in again and retry.
    LogInAgain,
    /// Authentication is disabled, so no login is needed.
    AuthDisabled,
    /// The etcd member is up but temporarily unable to serve the request. Retry later or on another member.
    RetryLater,
    /// The etcd member is unresponsive or never serves this request. Retry on another member.
    TryNextMember,
    /// Access is denied, on every etcd member.
    Denied,
    /// etcd refuses all writes for lack of space.
    NoSpace,
    /// etcd refuses all writes, because its members have different data.
    Corrupt,
    /// etcd has compacted the requested revision.
    Compacted,
    /// The request fails on every etcd member.
    Permanent,
}

/// Message fragments for errors that the gRPC code does not identify. Some etcd versions send them with the code
/// `Unknown`, and a cancelled watch has no code at all.
const KNOWN_MESSAGES: [(&str, ErrorClass); 13] = [
    ("invalid auth token", ErrorClass::LogInAgain),
    // With JWT, any change to a user or role invalidates all tokens. etcd 3.5 uses the second wording.
    ("revision of auth store is old", ErrorClass::LogInAgain),
    ("revision in header is old", ErrorClass::LogInAgain),
    // Authentication was off when we connected.
    ("user name is empty", ErrorClass::LogInAgain),
    ("authentication is not enabled", ErrorClass::AuthDisabled),
    ("authentication failed", ErrorClass::Denied),
    ("permission denied", ErrorClass::Denied),
    // The name in the client certificate is no user.
    ("user name not found", ErrorClass::Denied),
    ("too many requests", ErrorClass::RetryLater),
    ("not supported for learner", ErrorClass::TryNextMember),
    ("database space exceeded", ErrorClass::NoSpace),
    ("corrupt cluster", ErrorClass::Corrupt),
    ("required revision has been compacted", ErrorClass::Compacted),
];

/// Classifies an error of the etcd client library.
pub(super) fn classify(error: &Error) -> ErrorClass {
    match error {
        Error::GRpcStatus(status) => classify_status(i32::from(status.code()), status.message()),
        Error::WatchError(reason) => classify_cancelled_watch(reason),
        // The library returns the remaining errors before it connects.
        _ => ErrorClass::Permanent,
    }
}

fn classify_cancelled_watch(reason: &str) -> ErrorClass {
    match classify_text(reason) {
        // etcd 3.5.1 also reports "permission denied" for an outdated token.
        Some(ErrorClass::Denied) => ErrorClass::LogInAgain,
        Some(class) => class,
        // The stream ended before the first response, for example because the member stopped. The library also returns
        // this error for lease streams.
        None => ErrorClass::TryNextMember,
    }
}

fn classify_status(code: i32, text: &str) -> ErrorClass {
    classify_text(text).unwrap_or(match code {
        code::PERMISSION_DENIED => ErrorClass::Denied,
        code::UNAUTHENTICATED => ErrorClass::LogInAgain,
        code::INVALID_ARGUMENT
        | code::NOT_FOUND
        | code::RESOURCE_EXHAUSTED
        | code::FAILED_PRECONDITION
        | code::OUT_OF_RANGE
        | code::UNIMPLEMENTED => ErrorClass::Permanent,
        // For example, there is no leader. Network and TLS errors do not have this prefix.
        code::UNAVAILABLE if text.starts_with(SERVER_PREFIX) => ErrorClass::RetryLater,
        _ => ErrorClass::TryNextMember,
    })
}

fn classify_text(text: &str) -> Option<ErrorClass> {
    KNOWN_MESSAGES.iter().find(|(part, _)| text.contains(part)).map(|(_, class)| *class)
}

/// The prefix of error messages that come from the etcd server itself.
const SERVER_PREFIX: &str = "etcdserver: ";

/// Returns the message of an etcd error, without technical prefixes.
pub(super) fn reason(error: &Error) -> String {
    let text = match error {
        Error::GRpcStatus(status) => status.message(),
        Error::WatchError(reason) => reason,
        error => return error.to_string(),
    };
    text.rsplit(SERVER_PREFIX).next().unwrap_or(text).to_owned()
}

/// gRPC status codes. The client library uses them, but does not export them.
mod code {
    pub(super) const INVALID_ARGUMENT: i32 = 3;
    pub(super) const NOT_FOUND: i32 = 5;
    pub(super) const PERMISSION_DENIED: i32 = 7;
    pub(super) const RESOURCE_EXHAUSTED: i32 = 8;
    pub(super) const FAILED_PRECONDITION: i32 = 9;
    pub(super) const OUT_OF_RANGE: i32 = 11;
    pub(super) const UNIMPLEMENTED: i32 = 12;
    pub(super) const UNAVAILABLE: i32 = 14;
    pub(super) const UNAUTHENTICATED: i32 = 16;
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Tls {
    /// The connection to etcd is unencrypted.
    Off,
    /// TLS without a client certificate.
    Anonymous,
    /// TLS with a client certificate.
    WithIdentity,
}

/// Returns the root cause of a transport error.
pub(super) fn root_cause<'e>(error: &'e (dyn std::error::Error + 'static)) -> &'e (dyn std::error::Error + 'static) {
    std::iter::successors(Some(error), |error| error.source()).last().unwrap_or(error)
}

/// Returns the message of a root cause, such as `connection refused`.
pub(super) fn describe(cause: &(dyn std::error::Error + 'static)) -> String {
    match cause.downcast_ref::<io::Error>() {
        Some(io) if io.raw_os_error().is_some() => io.kind().to_string(),
        _ => cause.to_string(),
    }
}

/// Returns the error of the TLS library, if it is the root cause. `io::Error::source` skips the error that it wraps.
pub(super) fn tls_error<'e>(cause: &'e (dyn std::error::Error + 'static)) -> Option<&'e rustls::Error> {
    cause.downcast_ref::<io::Error>()?.get_ref()?.downcast_ref()
}

/// How a connection to etcd has failed, if the TLS settings may be the cause.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Symptom {
    /// The server did not respond to the TLS handshake with TLS.
    NotTls,
    /// The server sent a TLS alert.
    Alert,
    /// The server closed the connection without a reason.
    HungUp,
}

impl Symptom {
    /// Returns `None` if the error is self-explanatory, such as `connection refused`.
    pub(super) fn of(tls_error: Option<&rustls::Error>, reason: &str) -> Option<Symptom> {
        // The HTTP/2 library reduces the errors of an established connection to text. Which of them results from a
        // closed connection depends on timing.
        let contains = |texts: &[&str]| texts.iter().any(|text| reason.contains(text));
        match tls_error {
            Some(rustls::Error::InvalidMessage(_)) => Some(Symptom::NotTls),
            Some(rustls::Error::AlertReceived(_)) => Some(Symptom::Alert),
            Some(_) => None,
            None if contains(&["handshake eof"]) => Some(Symptom::NotTls),
            None if contains(&["fatal alert"]) => Some(Symptom::Alert),
            None => contains(&["broken pipe", "connection closed", "connection reset", "frame with invalid size"])
                .then_some(Symptom::HungUp),
        }
    }

    /// Returns advice on the settings in etcd.yaml.
    pub(super) fn advice(self, tls: Tls) -> &'static str {
        match (tls, self) {
            (Tls::Off, _) => "if etcd requires TLS, set `ca` in etcd.yaml",
            (_, Symptom::NotTls) => "if etcd does not use TLS, remove `ca` from etcd.yaml",
            (Tls::Anonymous, Symptom::Alert) => {
                "if etcd requires a client certificate, set `cert` and `key` in etcd.yaml"
            }
            (Tls::Anonymous, Symptom::HungUp) => {
                "if etcd requires a client certificate, set `cert` and `key` in etcd.yaml; if etcd does not use TLS, \
                 remove `ca`"
            }
            (Tls::WithIdentity, _) => {
                "etcd may have rejected the client certificate; `cert` in etcd.yaml must be signed by a CA in etcd's \
                 --trusted-ca-file"
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The messages come from etcd 3.4.23, etcd 3.5.1 and the source code of later versions.
    #[test]
    fn etcd_errors_are_classified() {
        for (code, text, expected) in [
            (16, "etcdserver: invalid auth token", ErrorClass::LogInAgain),
            (3, "etcdserver: revision of auth store is old", ErrorClass::LogInAgain),
            (2, "auth: revision in header is old", ErrorClass::LogInAgain),
            (3, "etcdserver: user name is empty", ErrorClass::LogInAgain),
            (9, "etcdserver: authentication is not enabled", ErrorClass::AuthDisabled),
            (3, "etcdserver: authentication failed, invalid user ID or password", ErrorClass::Denied),
            (7, "etcdserver: permission denied", ErrorClass::Denied),
            (8, "etcdserver: too many requests", ErrorClass::RetryLater),
            (14, "etcdserver: no leader", ErrorClass::RetryLater),
            (14, "etcdserver: leader changed", ErrorClass::RetryLater),
            (14, "etcdserver: request timed out, possibly due to previous leader failure", ErrorClass::RetryLater),
            (14, "tcp connect error", ErrorClass::TryNextMember),
            (9, "etcdserver: rpc not supported for learner", ErrorClass::TryNextMember),
            (15, "etcdserver: corrupt cluster", ErrorClass::Corrupt),
            (8, "etcdserver: mvcc: database space exceeded", ErrorClass::NoSpace),
            (11, "etcdserver: mvcc: required revision has been compacted", ErrorClass::Compacted),
            (3, "etcdserver: request is too large", ErrorClass::Permanent),
            (5, "etcdserver: requested lease not found", ErrorClass::Permanent),
        ] {
            assert_eq!(classify_status(code, text), expected, "{text}");
        }
    }

    #[test]
    fn refused_watch_triggers_a_new_login() {
        for reason in [
            "rpc error: code = InvalidArgument desc = etcdserver: revision of auth store is old",
            "rpc error: code = PermissionDenied desc = etcdserver: permission denied",
        ] {
            assert_eq!(classify_cancelled_watch(reason), ErrorClass::LogInAgain, "{reason}");
        }
        let error = Error::WatchError("rpc error: code = PermissionDenied desc = etcdserver: permission denied".into());
        assert_eq!(reason(&error), "permission denied");
    }

    #[test]
    fn causes_of_several_members_are_listed_only_if_they_differ() {
        let timeout = |endpoint: &str, seconds| (endpoint.to_owned(), Cause::Timeout(Duration::from_secs(seconds)));
        let [short, long] = [2, 5].map(|seconds| Cause::Timeout(Duration::from_secs(seconds)).to_string());
        assert_eq!(Cause::PerMember(vec![timeout("a:1", 2), timeout("b:1", 2)]).to_string(), short);
        assert_eq!(
            Cause::PerMember(vec![timeout("a:1", 2), timeout("b:1", 5)]).to_string(),
            format!("a:1: {short}; b:1: {long}")
        );
    }

    #[test]
    fn self_explanatory_error_gets_no_advice() {
        for reason in ["connection refused", "no response within 2 s", "no leader"] {
            assert_eq!(Symptom::of(None, reason), None, "{reason}");
        }
    }
}
