//! Sorts the errors of etcd by what has to be done about them, and gives advice where a connection fails for a reason
//! that does not explain itself.

use std::time::{Duration, UNIX_EPOCH};
use std::{fmt, io};

use etcd_client::Error;

/// The underlying cause of a [`StoreError`](crate::store::StoreError).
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
    /// A member did not respond within this time.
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
pub(super) enum Meaning {
    /// The login does not count any more: log in again, and ask the same.
    LogInAgain,
    /// There is no need to log in: etcd's authentication is off.
    LoginNeedless,
    /// The member lives and cannot do this at the moment: ask again, or ask another.
    AskLater,
    /// The member does not answer, or never does this: ask another.
    AskAnother,
    /// We may not do this, whichever member is asked.
    Denied,
    /// etcd refuses all writes for lack of space.
    NoSpace,
    /// etcd refuses all writes, because its members have different data.
    Corrupt,
    /// etcd no longer keeps the revision that was asked for.
    Compacted,
    /// This cannot be done, whichever member is asked.
    Impossible,
}

/// The texts by which etcd tells what its codes do not. Some versions send them with the code `Unknown`, and a watch that
/// is cancelled has no code at all.
const TEXTS: [(&str, Meaning); 12] = [
    ("invalid auth token", Meaning::LogInAgain),
    // With JWT, every change of any user or role outdates all logins. etcd 3.5 says it in the second way.
    ("revision of auth store is old", Meaning::LogInAgain),
    ("revision in header is old", Meaning::LogInAgain),
    // Authentication was off when we connected.
    ("user name is empty", Meaning::LogInAgain),
    ("authentication is not enabled", Meaning::LoginNeedless),
    ("authentication failed", Meaning::Denied),
    ("permission denied", Meaning::Denied),
    ("too many requests", Meaning::AskLater),
    ("not supported for learner", Meaning::AskAnother),
    ("database space exceeded", Meaning::NoSpace),
    ("corrupt cluster", Meaning::Corrupt),
    ("required revision has been compacted", Meaning::Compacted),
];

/// Sorts an error of the client library.
pub(super) fn meaning(error: &Error) -> Meaning {
    match error {
        Error::GRpcStatus(status) => of_answer(i32::from(status.code()), status.message()),
        Error::WatchError(reason) => of_cancelled_watch(reason),
        // The library reports the others before it connects.
        _ => Meaning::Impossible,
    }
}

fn of_cancelled_watch(reason: &str) -> Meaning {
    match of_text(reason) {
        // etcd 3.5.1 says so also if the login is outdated.
        Some(Meaning::Denied) => Meaning::LogInAgain,
        Some(meaning) => meaning,
        // The stream has ended before the first answer, as when a member stops. The library says it of a lease as well.
        None => Meaning::AskAnother,
    }
}

fn of_answer(code: i32, text: &str) -> Meaning {
    of_text(text).unwrap_or(match code {
        code::PERMISSION_DENIED => Meaning::Denied,
        code::UNAUTHENTICATED => Meaning::LogInAgain,
        code::INVALID_ARGUMENT
        | code::NOT_FOUND
        | code::RESOURCE_EXHAUSTED
        | code::FAILED_PRECONDITION
        | code::OUT_OF_RANGE
        | code::UNIMPLEMENTED => Meaning::Impossible,
        // Without a leader, for example. What the network or TLS has to say does not begin so.
        code::UNAVAILABLE if text.starts_with(SERVER) => Meaning::AskLater,
        _ => Meaning::AskAnother,
    })
}

fn of_text(text: &str) -> Option<Meaning> {
    TEXTS.iter().find(|(part, _)| text.contains(part)).map(|(_, meaning)| *meaning)
}

/// How etcd begins what it says itself.
const SERVER: &str = "etcdserver: ";

/// An error of etcd in its words, for an operator.
pub(super) fn reason(error: &Error) -> String {
    let text = match error {
        Error::GRpcStatus(status) => status.message(),
        Error::WatchError(reason) => reason,
        error => return error.to_string(),
    };
    text.rsplit(SERVER).next().unwrap_or(text).to_owned()
}

/// The codes of gRPC. The client library uses them, but does not export them.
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
    /// In the clear.
    Off,
    /// With TLS, without a certificate of our own.
    Anonymous,
    /// With TLS and a certificate of our own.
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

/// The reason in plain words where the certificate of a member has ended. The TLS library counts the seconds since then.
pub(super) fn ended(reason: &str) -> Option<String> {
    let (_, end) = reason.split_once("not valid after ")?;
    let seconds = end.split(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok()?;
    let date = humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_secs(seconds));
    Some(format!("the etcd server certificate expired at {date}. Renew the certificate"))
}

/// Advice on a failure whose reason is in the words of the TLS or HTTP library; `None` if the reason says enough, as
/// `connection refused` does. The keys in the advice are those of etcd.yaml.
pub(super) fn advice_on(tls: Tls, reason: &str) -> Option<&'static str> {
    let contains = |texts: &[&str]| texts.iter().any(|text| reason.contains(text));
    // A server that does not understand its client closes the connection. Which of these errors follows is a matter of
    // chance.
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

    /// As etcd 3.4.23, 3.5.1 and the sources of later versions have them.
    #[test]
    fn each_answer_of_etcd_has_its_meaning() {
        for (code, text, expected) in [
            (16, "etcdserver: invalid auth token", Meaning::LogInAgain),
            (3, "etcdserver: revision of auth store is old", Meaning::LogInAgain),
            (2, "auth: revision in header is old", Meaning::LogInAgain),
            (3, "etcdserver: user name is empty", Meaning::LogInAgain),
            (9, "etcdserver: authentication is not enabled", Meaning::LoginNeedless),
            (3, "etcdserver: authentication failed, invalid user ID or password", Meaning::Denied),
            (7, "etcdserver: permission denied", Meaning::Denied),
            (8, "etcdserver: too many requests", Meaning::AskLater),
            (14, "etcdserver: no leader", Meaning::AskLater),
            (14, "etcdserver: leader changed", Meaning::AskLater),
            (14, "etcdserver: request timed out, possibly due to previous leader failure", Meaning::AskLater),
            (14, "tcp connect error", Meaning::AskAnother),
            (9, "etcdserver: rpc not supported for learner", Meaning::AskAnother),
            (15, "etcdserver: corrupt cluster", Meaning::Corrupt),
            (8, "etcdserver: mvcc: database space exceeded", Meaning::NoSpace),
            (11, "etcdserver: mvcc: required revision has been compacted", Meaning::Compacted),
            (3, "etcdserver: request is too large", Meaning::Impossible),
            (5, "etcdserver: requested lease not found", Meaning::Impossible),
        ] {
            assert_eq!(of_answer(code, text), expected, "{text}");
        }
    }

    #[test]
    fn a_watch_that_is_refused_may_need_a_new_login() {
        for reason in [
            "rpc error: code = InvalidArgument desc = etcdserver: revision of auth store is old",
            "rpc error: code = PermissionDenied desc = etcdserver: permission denied",
        ] {
            assert_eq!(of_cancelled_watch(reason), Meaning::LogInAgain, "{reason}");
        }
        let error = Error::WatchError("rpc error: code = PermissionDenied desc = etcdserver: permission denied".into());
        assert_eq!(reason(&error), "permission denied");
    }

    #[test]
    fn the_certificate_of_a_member_that_has_ended_is_called_so() {
        let reason = "invalid peer certificate: certificate expired: verification time 1798056076 (UNIX), but certificate is \
                      not valid after 1798052325 (3751 seconds ago)";
        assert!(ended(reason).unwrap().contains("2026-12-23T18:58:45Z"));
        assert_eq!(ended("connection refused"), None);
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
    fn a_reason_that_tells_enough_gets_no_advice() {
        for tls in [Tls::Off, Tls::Anonymous, Tls::WithIdentity] {
            for reason in ["connection refused", "no response within 2 s", "no leader"] {
                assert_eq!(advice_on(tls, reason), None, "{reason}");
            }
        }
    }
}
