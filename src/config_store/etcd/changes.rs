//! Wraps an etcd watch on a key prefix.

use std::sync::Arc;

use etcd_client::{Client, Error, WatchOptions, WatchResponse, WatchStream};
use tokio::sync::watch;

use super::errors::Cause;
use super::members::Members;
use super::session::{MAX_RESPONSE_BYTES, Session};
use crate::config_store::StoreError;

/// A stream of key changes from one etcd member.
pub(super) struct KeyWatch {
    stream: WatchStream,
    members: Arc<Members>,
    member: usize,
    /// The members that etcd.yaml lists now.
    listed: watch::Receiver<Arc<Members>>,
    /// etcd cancelled the watch, for example after a compaction. The caller must read the keys again.
    pub(super) is_cancelled: bool,
}

impl KeyWatch {
    /// Watches the keys with the prefix `root`, starting at `revision` (inclusive).
    pub(super) async fn of(session: &Session, root: &str, revision: i64) -> Result<KeyWatch, StoreError> {
        let watch = |client: Client| async move {
            let mut client = client.watch_client().max_decoding_message_size(MAX_RESPONSE_BYTES);
            let options = WatchOptions::new().with_prefix().with_start_revision(revision);
            let mut stream = client.watch(root, Some(options)).await?;
            // The first response contains no changes. It shows whether etcd accepts the login.
            match stream.message().await? {
                Some(response) if !response.canceled() => Ok(stream),
                Some(response) => Err(Error::WatchError(response.cancel_reason().to_owned())),
                None => Err(Error::WatchError("etcd closed the watch".to_owned())),
            }
        };
        let (stream, members, member) = session.call_any(watch).await?;
        Ok(KeyWatch { stream, members, member, listed: session.members(), is_cancelled: false })
    }

    /// Waits for the next changes.
    ///
    /// # Errors
    ///
    /// Fails when the watch ends. The watch also ends when another member becomes the preferred one, because the
    /// watched member may be hanging, and when etcd.yaml no longer lists the member.
    pub(super) async fn next(&mut self) -> Result<WatchResponse, StoreError> {
        let mut preferred = self.members.preferred.subscribe();
        let endpoint = &self.members.endpoints[self.member];
        let cause = tokio::select! {
            change = self.stream.message() => match change {
                Ok(Some(change)) if !change.canceled() => return Ok(change),
                Ok(_) => {
                    self.is_cancelled = true;
                    Cause::Message("the watch was cancelled".to_owned())
                }
                Err(error) => Cause::Etcd(Box::new(error)),
            },
            _ = preferred.wait_for(|member| *member != self.member) => {
                Cause::Message("the watch is moving to another etcd member that responded faster".to_owned())
            }
            Ok(_) = self.listed.wait_for(|listed| !listed.endpoints.contains(endpoint)) => {
                Cause::Message("etcd.yaml no longer lists this member".to_owned())
            }
        };
        Err(StoreError::Failed { member: endpoint.clone(), cause })
    }
}
