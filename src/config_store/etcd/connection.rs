//! A connection to one etcd member, and the state of its login.

use std::sync::{Mutex, PoisonError};

use etcd_client::{Client, Error};
use tokio::time::Instant;

use super::Login;
use super::errors::{ErrorClass, classify};

/// A request to etcd. It must be idempotent, because it may reach etcd more than once.
pub(super) trait Request<T>: Fn(Client) -> Self::Response + Sync {
    type Response: Future<Output = Result<T, Error>> + Send;
}

impl<T, F: Fn(Client) -> A + Sync, A: Future<Output = Result<T, Error>> + Send> Request<T> for F {
    type Response = A;
}

pub(super) struct Connection {
    client: Client,
    last_login: Mutex<Option<LastLogin>>,
}

#[derive(Clone, Copy)]
struct LastLogin {
    at: Instant,
    /// etcd gives no token while its authentication is off.
    has_token: bool,
}

impl Connection {
    pub(super) fn new(client: Client) -> Connection {
        Connection { client, last_login: Mutex::default() }
    }

    /// Waits for a response that shows that the member is up. The library connects only on the first request.
    pub(super) async fn probe(&self) -> Result<(), Error> {
        match self.client.clone().status().await {
            // Some etcd versions restrict `Status` to administrators.
            Err(error) if !matches!(classify(&error), ErrorClass::Denied | ErrorClass::LogInAgain) => Err(error),
            _ => Ok(()),
        }
    }

    pub(super) async fn send<T>(&self, request: &impl Request<T>) -> Result<T, Error> {
        request(self.client.clone()).await
    }

    pub(super) async fn log_in(&self, Login { user, password }: Login) -> Result<(), Error> {
        let mut client = self.client.clone();
        let has_token = match client.update_user(Some((user, password))).await {
            Ok(()) => true,
            // Like other etcd clients, ignore the credentials if authentication is disabled.
            Err(error) if classify(&error) == ErrorClass::AuthDisabled => {
                client.update_user(None).await?;
                false
            }
            Err(error) => return Err(error),
        };
        let login = LastLogin { at: Instant::now(), has_token };
        *self.last_login.lock().unwrap_or_else(PoisonError::into_inner) = Some(login);
        Ok(())
    }

    pub(super) fn logged_in_at(&self) -> Option<Instant> {
        self.last_login().map(|login| login.at)
    }

    /// Returns whether a new login may cure the error of a request that was sent at `sent_at`.
    pub(super) fn needs_login(&self, error: &Error, sent_at: Instant) -> bool {
        match classify(error) {
            ErrorClass::LogInAgain => true,
            // Without a token, etcd takes the name in the client certificate for the user.
            ErrorClass::Denied => self.last_login().is_none_or(|login| !login.has_token || login.at > sent_at),
            _ => false,
        }
    }

    fn last_login(&self) -> Option<LastLogin> {
        *self.last_login.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
