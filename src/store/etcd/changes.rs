//! Has etcd tell the changes of a range of keys.

use std::sync::Arc;

use etcd_client::{Client, Error, WatchOptions, WatchResponse, WatchStream};

use super::errors::Cause;
use super::members::Members;
use super::session::{ANSWER_SIZE_LIMIT_BYTES, Session};
use crate::store::StoreError;

/// The changes of some keys, as one member tells them.
pub(super) struct Changes {
    stream: WatchStream,
    members: Arc<Members>,
    member: usize,
    /// etcd cannot tell them, perhaps because it no longer knows what has happened: the keys have to be read again.
    pub(super) is_cancelled: bool,
}

impl Changes {
    /// Follows the keys that begin with `root`, from what was written at `revision`.
    pub(super) async fn of(session: &Session, root: &str, revision: i64) -> Result<Changes, StoreError> {
        let watch = |client: Client| async move {
            let mut client = client.watch_client().max_decoding_message_size(ANSWER_SIZE_LIMIT_BYTES);
            let options = WatchOptions::new().with_prefix().with_start_revision(revision);
            let mut stream = client.watch(root, Some(options)).await?;
            // The first answer has no changes. It tells whether etcd accepts the login.
            match stream.message().await? {
                Some(answer) if !answer.canceled() => Ok(stream),
                Some(answer) => Err(Error::WatchError(answer.cancel_reason().to_owned())),
                None => Err(Error::WatchError("etcd closed the watch".to_owned())),
            }
        };
        let (stream, members, member) = session.call_any(watch).await?;
        Ok(Changes { stream, members, member, is_cancelled: false })
    }

    /// Waits for the next changes.
    ///
    /// # Errors
    ///
    /// The watch has ended. It ends, too, when another member has answered a request in place of this one, which may hang.
    pub(super) async fn next(&mut self) -> Result<WatchResponse, StoreError> {
        let mut preferred = self.members.preferred.subscribe();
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
        };
        Err(StoreError::Failed { member: self.members.endpoints[self.member].clone(), cause })
    }
}
