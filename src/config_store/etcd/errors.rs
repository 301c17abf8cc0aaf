//! Classifies etcd errors by how to handle them, and adds advice to obscure connection errors.

use std::time::{Duration, UNIX_EPOCH};
use std::{fmt, io};

use etcd_client::Error;

/// The underlying cause of a [`StoreError`](crate::config_store::StoreError).
///
/// The cause is printed as a part of the error's own message. It is not also the error's `source`, because a printed
/// error chain would then repeat it.
#[derive(Debug)]
pub enum Cause {
    /// An error from etcd or from its client library.
    Etcd(Box<Error>),
    /// The client library rejected the TLS files.
    Tls(Box<Error>),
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
            Cause::Tls(error) => match &**error {
                Error::TransportError(error) => f.write_str(&root_cause(error)),
                error => write!(f, "{error}"),
            },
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
    failures.iter().map(|(endpoint, cause)| format!("{endpoint}: {cause}")).collect::<Vec<_>>().join("; ")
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
const KNOWN_MESSAGES: [(&str, ErrorClass); 12] = [
    ("invalid auth token", ErrorClass::LogInAgain),
    // With JWT, any change to a user or role invalidates all tokens. etcd 3.5 uses the second wording.
    ("revision of auth store is old", ErrorClass::LogInAgain),
    ("revision in header is old", ErrorClass::LogInAgain),
    // Authentication was off when we connected.
    ("user name is empty", ErrorClass::LogInAgain),
    ("authentication is not enabled", ErrorClass::AuthDisabled),
    ("authentication failed", ErrorClass::Denied),
    ("permission denied", ErrorClass::Denied),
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

/// The root cause of a transport error, such as `connection refused`.
pub(super) fn root_cause(error: &(dyn std::error::Error + 'static)) -> String {
    let mut cause = error;
    while let Some(deeper) = cause.source() {
        cause = deeper;
    }
    match cause.downcast_ref::<io::Error>() {
        Some(io) if io.raw_os_error().is_some() => io.kind().to_string(),
        _ => cause.to_string(),
    }
}

/// Returns a readable message if `reason` reports an expired server certificate. The TLS library gives the expiry time
/// only in seconds.
pub(super) fn server_expiry_message(reason: &str) -> Option<String> {
    let (_, end) = reason.split_once("not valid after ")?;
    let seconds = end.split(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok()?;
    let date = humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_secs(seconds));
    Some(format!("the etcd server certificate expired at {date}. Renew the certificate"))
}

/// Returns advice on the etcd.yaml settings for an error message of the TLS or HTTP library. Returns `None` if the
/// message is self-explanatory, such as `connection refused`.
pub(super) fn tls_settings_advice(tls: Tls, reason: &str) -> Option<&'static str> {
    let contains = |texts: &[&str]| texts.iter().any(|text| reason.contains(text));
    // On a protocol mismatch, the server closes the connection. Which of these errors results depends on timing.
    let hung_up = contains(&["broken pipe", "connection closed", "connection reset", "frame with invalid size"]);
    match tls {
        Tls::Off if hung_up => Some("if etcd requires TLS, set `ca` in etcd.yaml"),
        Tls::Off => None,
        _ if contains(&["UnknownIssuer", "BadSignature"]) => {
            Some("the server certificate is not signed by any authority in the `ca` file of etcd.yaml")
        }
        _ if contains(&["NotValidForName"]) => {
            Some("set `host` in etcd.yaml to a name that the server certificate lists")
        }
        _ if contains(&["handshake eof", "InvalidContentType"]) => {
            Some("if etcd does not use TLS, remove `ca` from etcd.yaml")
        }
        Tls::Anonymous if contains(&["fatal alert"]) => {
            Some("if etcd requires a client certificate, set `cert` and `key` in etcd.yaml")
        }
        Tls::Anonymous if hung_up => Some(
            "if etcd requires a client certificate, set `cert` and `key` in etcd.yaml; if etcd does not use TLS, \
             remove `ca`",
        ),
        Tls::WithIdentity if contains(&["fatal alert"]) || hung_up => {
            Some("etcd may have rejected the client certificate; check `cert` in etcd.yaml")
        }
        Tls::Anonymous | Tls::WithIdentity => None,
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
    fn expired_server_certificate_is_reported_with_its_date() {
        let reason = "invalid peer certificate: certificate expired: verification time 1798056076 (UNIX), but certificate is \
                      not valid after 1798052325 (3751 seconds ago)";
        assert!(server_expiry_message(reason).unwrap().contains("2026-12-23T18:58:45Z"));
        assert_eq!(server_expiry_message("connection refused"), None);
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
        for tls in [Tls::Off, Tls::Anonymous, Tls::WithIdentity] {
            for reason in ["connection refused", "no response within 2 s", "no leader"] {
                assert_eq!(tls_settings_advice(tls, reason), None, "{reason}");
            }
        }
    }
}
