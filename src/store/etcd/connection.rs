//! A connection to a member of etcd that stays logged in.

use etcd_client::{Client, Error};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::Login;
use super::errors::{Meaning, meaning};

/// A request to etcd. It may reach etcd more than once, so repeating it must do no harm.
pub(super) trait Request<T>: Fn(Client) -> Self::Answer + Sync {
    type Answer: Future<Output = Result<T, Error>> + Send;
}

impl<T, F: Fn(Client) -> A + Sync, A: Future<Output = Result<T, Error>> + Send> Request<T> for F {
    type Answer = A;
}

pub(super) struct Connection {
    client: Client,
    login: Option<Login>,
    logged_in: Mutex<Instant>,
}

impl Connection {
    /// Logs in, if etcd wants that, and waits for the first answer.
    pub(super) async fn new(client: Client, login: Option<Login>) -> Result<Connection, Error> {
        let connection = Connection { client, login, logged_in: Mutex::new(Instant::now()) };
        connection.log_in().await?;
        // The library opens the connection only with the first request. Some versions of etcd answer this one only to
        // administrators, but a member that refuses it lives.
        match connection.ask(&|mut client: Client| async move { client.status().await }).await {
            Err(error) if !matches!(meaning(&error), Meaning::Denied | Meaning::LogInAgain) => Err(error),
            _ => Ok(connection),
        }
    }

    /// Sends a request, and once more if etcd wants a new login first.
    pub(super) async fn ask<T>(&self, request: &impl Request<T>) -> Result<T, Error> {
        let sent = Instant::now();
        match request(self.client.clone()).await {
            Err(error) if self.login.is_some() && meaning(&error) == Meaning::LogInAgain => {}
            answer => return answer,
        }
        let mut logged_in = self.logged_in.lock().await;
        // Another request may have found out before.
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
            // Other clients of etcd accept that too.
            Err(error) if meaning(&error) == Meaning::LoginNeedless => Ok(()),
            logged_in => logged_in,
        }
    }
}
