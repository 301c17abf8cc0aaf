//! A connection to one etcd member that logs in again when its token becomes invalid.

use etcd_client::{Client, Error};
use tokio::sync::Mutex;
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
    login: Option<Login>,
    logged_in: Mutex<Instant>,
}

impl Connection {
    /// Logs in if credentials are configured, and waits for the first response.
    pub(super) async fn new(client: Client, login: Option<Login>) -> Result<Connection, Error> {
        let connection = Connection { client, login, logged_in: Mutex::new(Instant::now()) };
        connection.log_in().await?;
        // The library connects only on the first request. Some etcd versions restrict `Status` to administrators, but a
        // refusal also proves that the member is up.
        match connection.send(&|mut client: Client| async move { client.status().await }).await {
            Err(error) if !matches!(classify(&error), ErrorClass::Denied | ErrorClass::LogInAgain) => Err(error),
            _ => Ok(connection),
        }
    }

    /// Sends a request. If etcd requires a new login, logs in and retries once.
    pub(super) async fn send<T>(&self, request: &impl Request<T>) -> Result<T, Error> {
        let sent = Instant::now();
        match request(self.client.clone()).await {
            Err(error) if self.login.is_some() && classify(&error) == ErrorClass::LogInAgain => {}
            response => return response,
        }
        let mut logged_in = self.logged_in.lock().await;
        // A concurrent request may have logged in already.
        if *logged_in < sent {
            self.log_in().await?;
            *logged_in = Instant::now();
        }
        drop(logged_in);
        request(self.client.clone()).await
    }

    async fn log_in(&self) -> Result<(), Error> {
        let Some(Login { user, password }) = self.login.clone() else { return Ok(()) };
        match self.client.clone().update_user(Some((user, password))).await {
            // Like other etcd clients, ignore the credentials if authentication is disabled.
            Err(error) if classify(&error) == ErrorClass::AuthDisabled => Ok(()),
            logged_in => logged_in,
        }
    }
}
