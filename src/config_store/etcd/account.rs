//! Keeps logins rare, because each costs etcd about 0.1 s of CPU time, even with a wrong password.
//!
//! A token belongs to the connection that has logged in, so the sessions share that connection.

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use super::Login;
use super::connection::Connection;
use super::errors::Cause;
use super::fault::Fault;
use crate::config_store::StoreError;
use crate::util::ExponentialBackoff;

/// The pause after a login that etcd has denied, or has not finished in time.
const LOGIN_BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_millis(500), max: Duration::from_secs(15) };

/// The sessions that share an [`Account`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Lane {
    Common,
    /// The renewals of a lease, which must not wait behind any other request.
    Lease,
}

/// The access of one lane to one etcd member, with a password.
pub(super) struct Account {
    login: Login,
    connection: std::sync::Mutex<Option<Arc<Connection>>>,
    /// Locked during a login.
    pause: Arc<Mutex<Option<Pause>>>,
}

struct Pause {
    failures: u32,
    until: Instant,
    /// The reason that etcd has given; `None` after a timeout.
    denial: Option<String>,
}

impl Account {
    pub(super) fn new(login: Login) -> Account {
        Account { login, connection: std::sync::Mutex::default(), pause: Arc::default() }
    }

    pub(super) fn connection(&self) -> Option<Arc<Connection>> {
        self.connection.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Offers a new connection to all sessions. Returns another one if that was offered first.
    pub(super) fn share(&self, connection: Arc<Connection>) -> Arc<Connection> {
        Arc::clone(self.connection.lock().unwrap_or_else(PoisonError::into_inner).get_or_insert(connection))
    }

    /// Stops offering a connection that does not respond.
    pub(super) fn discard(&self, broken: &Arc<Connection>) {
        self.connection.lock().unwrap_or_else(PoisonError::into_inner).take_if(|shared| Arc::ptr_eq(shared, broken));
    }

    /// Logs in, unless the connection has done so after `outdated_at`. The login continues if the caller gives up,
    /// because etcd would finish its computation anyway.
    pub(super) async fn log_in(
        &self,
        connection: &Arc<Connection>,
        outdated_at: Option<Instant>,
        endpoint: &str,
        limit: Duration,
        classify: impl FnOnce(etcd_client::Error) -> Fault + Send + 'static,
    ) -> Result<(), Fault> {
        let is_logged_in = || connection.logged_in_at() > outdated_at;
        if is_logged_in() {
            return Ok(());
        }
        let timed_out = move || Fault::Unresponsive(Cause::Timeout(limit));
        let mut pause = timeout(limit, Arc::clone(&self.pause).lock_owned()).await.map_err(|_| timed_out())?;
        if is_logged_in() {
            return Ok(());
        }
        if let Some(pause) = pause.as_ref().filter(|pause| Instant::now() < pause.until) {
            return Err(pause.fault(endpoint));
        }
        let (connection, login) = (Arc::clone(connection), self.login.clone());
        let attempt = tokio::spawn(async move {
            let Ok(result) = timeout(limit, connection.log_in(login)).await else {
                *pause = Some(Pause::after(pause.as_ref(), None));
                return Err(timed_out());
            };
            let result = result.map_err(classify);
            match &result {
                Ok(()) => *pause = None,
                Err(Fault::Refused(StoreError::Denied { cause, .. })) => {
                    *pause = Some(Pause::after(pause.as_ref(), Some(cause.to_string())));
                }
                // etcd has not looked at the password, for example because it has no leader.
                Err(_) => {}
            }
            result
        });
        attempt.await.unwrap_or_else(|error| Err(Fault::Unresponsive(Cause::Io(error.into()))))
    }
}

impl Pause {
    fn after(previous: Option<&Pause>, denial: Option<String>) -> Pause {
        let failures = previous.map_or(0, |pause| pause.failures).saturating_add(1);
        Pause { failures, until: Instant::now() + LOGIN_BACKOFF.delay(failures), denial }
    }

    /// Returns the result of the requests during the pause.
    fn fault(&self, endpoint: &str) -> Fault {
        match self.denial.clone() {
            Some(reason) => {
                Fault::Refused(StoreError::Denied { member: endpoint.to_owned(), cause: Cause::Message(reason) })
            }
            None => Fault::Busy(Cause::Message("the login has timed out".to_owned())),
        }
    }
}
