//! The members of the etcd cluster: how to connect to each, which one is tried first, and how failures are classified.

use std::collections::BTreeMap;
use std::error::Error as _;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use etcd_client::{Client, ConnectOptions, Error};
use tokio::sync::{Notify, watch};

use super::EtcdOptions;
use super::account::{Account, Lane};
use super::certificates::Certificates;
use super::connection::Connection;
use super::errors::{Cause, ErrorClass, Symptom, Tls, classify, describe, reason, root_cause, tls_error};
use super::fault::Fault;
use super::timeline::Timeline;
use super::tls_requirements::server_problem;
use crate::config_store::StoreError;

/// How long an etcd member may take to accept a connection and to report its state.
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// The idle time after which a connection with a pending request, such as a watch, is pinged. etcd disconnects clients
/// that ping more often than every five seconds.
const PING_INTERVAL: Duration = Duration::from_secs(8);
/// The connection is closed if the etcd member does not answer a ping within this time.
const PING_TIMEOUT: Duration = Duration::from_secs(4);

/// The state that all sessions of a store share.
pub(super) struct Etcd {
    /// Replaced when etcd.yaml changes.
    pub(super) members: watch::Sender<Arc<Members>>,
    /// Notified when etcd has refused a write for lack of space.
    pub(super) out_of_space: Notify,
    pub(super) timeline: Timeline,
}

/// The etcd members, each identified by its index in `endpoints`.
pub(super) struct Members {
    pub(super) endpoints: Vec<String>,
    pub(super) certificates: Option<Certificates>,
    /// By lane and member. Empty without a password.
    accounts: BTreeMap<(Lane, usize), Account>,
    pub(super) file: Option<PathBuf>,
    /// The etcd member that is tried first. It changes whenever another member responds instead.
    pub(super) preferred: watch::Sender<usize>,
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
}

impl Members {
    pub(super) fn new(options: &EtcdOptions) -> Result<Arc<Members>, StoreError> {
        let EtcdOptions { endpoints, tls, login, file } = options.clone();
        if endpoints.is_empty() {
            return Err(StoreError::NoMember);
        }
        let certificates = tls.as_ref().map(Certificates::new).transpose()?;
        let keys = (0..endpoints.len()).flat_map(|member| [(Lane::Common, member), (Lane::Lease, member)]);
        let accounts = keys.filter_map(|key| Some((key, Account::new(login.clone()?)))).collect();
        Ok(Arc::new(Members { endpoints, certificates, accounts, file, preferred: watch::Sender::new(0) }))
    }

    pub(super) fn account(&self, lane: Lane, member: usize) -> Option<&Account> {
        self.accounts.get(&(lane, member))
    }

    /// Returns a connection on which an etcd member has just responded. It may have logged in already.
    pub(super) async fn connect(&self, lane: Lane, member: usize) -> Result<Arc<Connection>, Error> {
        let Some(account) = self.account(lane, member) else { return self.open(member).await };
        if let Some(shared) = account.connection() {
            match shared.probe().await {
                Err(error) if classify(&error) == ErrorClass::TryNextMember => account.discard(&shared),
                response => return response.map(|()| shared),
            }
        }
        Ok(account.share(self.open(member).await?))
    }

    async fn open(&self, member: usize) -> Result<Arc<Connection>, Error> {
        let mut options = ConnectOptions::new()
            .with_connect_timeout(CONNECT_TIMEOUT)
            .with_keep_alive(PING_INTERVAL, PING_TIMEOUT)
            // A member without a leader then returns an error instead of letting a watch wait forever.
            .with_require_leader(true);
        let mut scheme = "http";
        if let Some(certificates) = &self.certificates {
            (scheme, options) = ("https", options.with_tls(certificates.options().await));
        }
        let url = format!("{scheme}://{}", self.endpoints[member]);
        let connection = Connection::new(Client::connect([url], Some(options)).await?);
        connection.probe().await?;
        Ok(Arc::new(connection))
    }

    /// Builds the error for a request that failed on all members, from the cause for each.
    pub(super) fn unreachable(&self, failures: Vec<(usize, Cause)>) -> StoreError {
        let failures = failures.into_iter().map(|(member, cause)| (self.endpoints[member].clone(), cause)).collect();
        StoreError::Unreachable { members: self.endpoints.join(", "), cause: Cause::PerMember(failures) }
    }

    /// Classifies an error from a request to `member`.
    pub(super) fn fault(&self, member: usize, error: Error) -> Fault {
        let member = self.endpoints[member].clone();
        let error = Box::new(error);
        Fault::Refused(match classify(&error) {
            // The new token was rejected too, so users or roles are being changed.
            ErrorClass::LogInAgain if !self.accounts.is_empty() => return Fault::Busy(Cause::Etcd(error)),
            ErrorClass::RetryLater => return Fault::Busy(Cause::Etcd(error)),
            ErrorClass::TryNextMember => {
                return Fault::Unresponsive(Cause::Diagnosed { diagnosis: self.diagnose(&error), error });
            }
            ErrorClass::LogInAgain | ErrorClass::Denied => StoreError::Denied { member, cause: Cause::Etcd(error) },
            ErrorClass::NoSpace => StoreError::NoSpace { member },
            ErrorClass::Corrupt => StoreError::Corrupt { member },
            ErrorClass::AuthDisabled | ErrorClass::Compacted | ErrorClass::Permanent => {
                StoreError::Failed { member, cause: Cause::Etcd(error) }
            }
        })
    }

    /// Explains why an etcd member does not respond, with advice if the TLS settings may be the cause.
    fn diagnose(&self, error: &Error) -> String {
        let cause = match error {
            Error::GRpcStatus(status) => status.source().map(root_cause),
            _ => None,
        };
        let tls_error = cause.and_then(tls_error);
        if let Some(problem) = tls_error.and_then(|error| server_problem(error, &self.endpoints)) {
            return problem;
        }
        let reason = cause.map_or_else(|| reason(error), describe);
        let Some(symptom) = Symptom::of(tls_error, &reason) else { return reason };
        let certificates = self.certificates.as_ref();
        let tls = match certificates {
            None => Tls::Off,
            Some(certificates) if certificates.files.identity.is_none() => Tls::Anonymous,
            Some(_) => Tls::WithIdentity,
        };
        let rejection = certificates.filter(|_| symptom != Symptom::NotTls).and_then(Certificates::client_rejection);
        rejection.unwrap_or_else(|| format!("{reason} ({})", symptom.advice(tls)))
    }
}
