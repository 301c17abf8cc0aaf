//! Reads an aggregator's message counts on a connection of their own.
//!
//! ldmsd responds under the lock of each stream, which it also holds while a writer handles a message. On the agent's
//! connection, a stalled writer would make a working aggregator look hung.

use std::sync::Arc;

use tokio::sync::Mutex;
use tokio::task::JoinSet;

use super::query::message_counts::{self, MessageCounts};
use crate::config::model::MessagingService;
use crate::ldmsd::{Answer, Client, ClientError, ConnectOptions};

/// Dropping the counter closes its connection.
#[derive(Debug, Default)]
pub(super) struct MessageCounter {
    /// Locked while a request is open. That has no timeout, because each further request would block another thread of
    /// the ldmsd.
    connection: Arc<Mutex<Option<Client>>>,
    tasks: JoinSet<()>,
}

impl MessageCounter {
    /// Passes the counts to `report`. There are none if the request fails, or if the previous one is still open.
    pub(super) fn count<F: Future<Output = ()> + Send>(
        &mut self,
        services: Vec<MessagingService>,
        options: ConnectOptions,
        report: impl FnOnce(MessageCounts) -> F + Send + 'static,
    ) {
        while self.tasks.try_join_next().is_some() {}
        let connection = Arc::clone(&self.connection).try_lock_owned();
        self.tasks.spawn(async move {
            let counts = match connection {
                Ok(mut connection) => query(&mut connection, &services, options).await.unwrap_or_default(),
                Err(_) => MessageCounts::new(),
            };
            report(counts).await;
        });
    }
}

/// Leaves `connection` empty after an error.
async fn query(
    connection: &mut Option<Client>,
    services: &[MessagingService],
    options: ConnectOptions,
) -> Result<MessageCounts, ClientError> {
    let mut client = match connection.take() {
        Some(client) => client,
        None => Client::connect(options).await?,
    };
    let mut counts = MessageCounts::new();
    for &service in services {
        client.send(&[message_counts::command(service)], false)?;
        if let Answer::Response(response) = client.next().await? {
            counts.extend(message_counts::parse(service, &response).map(|received| (service, received)));
        }
    }
    *connection = Some(client);
    Ok(counts)
}
