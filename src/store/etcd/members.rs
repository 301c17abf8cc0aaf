//! The members of etcd: how each is reached, which one is asked first, and what it means when one fails.

use std::error::Error as _;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use etcd_client::{Client, ConnectOptions, Error};
use tokio::sync::{Notify, watch};
use tokio::time::sleep;

use super::certificates::Certificates;
use super::connection::Connection;
use super::errors::{Cause, Meaning, Tls, advice_on, ended, meaning, reason, root_cause};
use super::{EtcdOptions, Login};
use crate::store::StoreError;

/// How long a member may take to accept a connection and to report its state.
pub(super) const CONNECT_DEADLINE: Duration = Duration::from_secs(2);
/// After this much silence, a ping goes out on a connection that waits for an answer, as a watch always does. etcd
/// disconnects clients that ping more often than every five seconds.
const PING_INTERVAL: Duration = Duration::from_secs(8);
/// A member that does not answer a ping within this time is given up.
const PING_DEADLINE: Duration = Duration::from_secs(4);
/// How often the files for TLS are looked at while no connection needs them.
const LOOK_INTERVAL: Duration = Duration::from_hours(1);

/// The part of a store that all its sessions share.
pub(super) struct Etcd {
    /// They are replaced when etcd.yaml has changed.
    pub(super) members: watch::Sender<Arc<Members>>,
    /// Notified when etcd has refused a write for lack of space.
    pub(super) out_of_space: Notify,
}

/// The members of etcd, each known by its place in the list of endpoints.
pub(super) struct Members {
    pub(super) endpoints: Vec<String>,
    certificates: Option<Certificates>,
    login: Option<Login>,
    /// The member that is asked first: the last one that has answered in place of another.
    pub(super) preferred: watch::Sender<usize>,
}

/// Why a request got no result.
pub(super) enum Fault {
    /// The member does not answer: another one may.
    Silent(Cause),
    /// The member lives and cannot at the moment: it may soon, and another one may at once.
    Busy(Cause),
    /// An answer that would be the same from every member.
    Refused(StoreError),
}

impl fmt::Debug for Etcd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.members().endpoints.fmt(f)
    }
}

impl Etcd {
    pub(super) fn members(&self) -> Arc<Members> {
        self.members.borrow().clone()
    }

    /// Looks at the files for TLS for ever, and warns of what is wrong with them before a connection needs them.
    pub(super) async fn look_after_certificates(&self) {
        loop {
            if let Some(certificates) = &self.members().certificates {
                certificates.look().await;
            }
            sleep(LOOK_INTERVAL).await;
        }
    }
}

impl Members {
    pub(super) fn new(options: &EtcdOptions) -> Result<Arc<Members>, StoreError> {
        let EtcdOptions { endpoints, tls, login } = options.clone();
        if endpoints.is_empty() {
            return Err(StoreError::NoMember);
        }
        let certificates = tls.as_ref().map(Certificates::new).transpose()?;
        Ok(Arc::new(Members { endpoints, certificates, login, preferred: watch::Sender::new(0) }))
    }

    /// Connects to one member, and waits for its first answer.
    pub(super) async fn connect(&self, member: usize) -> Result<Connection, Error> {
        let mut options = ConnectOptions::new()
            .with_connect_timeout(CONNECT_DEADLINE)
            .with_keep_alive(PING_INTERVAL, PING_DEADLINE)
            // A member that has lost its leader says so instead of letting a watch wait for ever.
            .with_require_leader(true);
        let mut scheme = "http";
        if let Some(certificates) = &self.certificates {
            (scheme, options) = ("https", options.with_tls(certificates.options().await));
        }
        let url = format!("{scheme}://{}", self.endpoints[member]);
        Connection::new(Client::connect([url], Some(options)).await?, self.login.clone()).await
    }

    /// No member answers, each for a reason of its own.
    pub(super) fn unreachable(&self, failures: Vec<(usize, Cause)>) -> StoreError {
        let failures = failures.into_iter().map(|(member, cause)| (self.endpoints[member].clone(), cause)).collect();
        StoreError::Unreachable { members: self.endpoints.join(", "), cause: Cause::PerMember(failures) }
    }

    /// The meaning of an error that a member has answered with.
    pub(super) fn fault(&self, member: usize, error: Error) -> Fault {
        let member = self.endpoints[member].clone();
        let error = Box::new(error);
        let identity = self.certificates.as_ref().and_then(|certificates| certificates.files.identity.as_ref());
        Fault::Refused(match meaning(&error) {
            // A new login did not last either: users are being changed.
            Meaning::LogInAgain if self.login.is_some() => return Fault::Busy(Cause::Etcd(error)),
            Meaning::AskLater => return Fault::Busy(Cause::Etcd(error)),
            Meaning::AskAnother => return Fault::Silent(Cause::Diagnosed { diagnosis: self.diagnose(&error), error }),
            Meaning::LogInAgain | Meaning::Denied => StoreError::Denied { member, cause: Cause::Etcd(error) },
            Meaning::NoSpace => StoreError::NoSpace { member },
            Meaning::Corrupt => StoreError::Corrupt { member },
            Meaning::LoginNeedless | Meaning::Compacted | Meaning::Impossible => match (&*error, identity) {
                // For example if a certificate and a key do not belong together.
                (Error::TransportError(_), Some((path, _))) => {
                    StoreError::TlsFile { path: path.clone(), cause: Cause::Tls(error) }
                }
                _ => StoreError::Failed { member, cause: Cause::Etcd(error) },
            },
        })
    }

    /// Explains why a member does not respond, with advice if the TLS settings may be the cause.
    fn diagnose(&self, error: &Error) -> String {
        let reason = match error {
            Error::GRpcStatus(status) => status.source().map_or_else(|| reason(error), root_cause),
            _ => reason(error),
        };
        let certificates = self.certificates.as_ref();
        let tls = match certificates {
            None => Tls::Off,
            Some(certificates) if certificates.files.identity.is_none() => Tls::Anonymous,
            Some(_) => Tls::WithIdentity,
        };
        match advice_on(tls, &reason) {
            Some(advice) => certificates.and_then(Certificates::ended).unwrap_or(format!("{reason} ({advice})")),
            None => ended(&reason).unwrap_or(reason),
        }
    }
}
