//! The save lock: only one program at a time saves a cluster.

use std::time::Duration;

use etcd_client::{Client, Compare, CompareOp, PutOptions, Txn, TxnOp};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::holder::Holder;
use super::pages::entries_by_operation;
use super::session::Session;
use crate::config_store::StoreError;
use crate::config_store::etcd_keys::ClusterKeys;

/// How long a lock outlives a program that died holding it, in seconds.
const LEASE_SECONDS: i64 = 10;

/// The time between lease renewals.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(3);

/// The renewals end this long after the last write, so that a stuck program, such as one whose terminal is stopped, gives
/// the lock up.
const MAX_IDLE_TIME: Duration = Duration::from_mins(5);

/// How long a save waits for the lock: slightly longer than the lock of a dead program lasts.
const ACQUIRE_TIMEOUT: Duration = Duration::from_secs(LEASE_SECONDS as u64 + 5);

/// The timeout for releasing the lock. It is short because the operator is waiting for the program to exit.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(2);

/// How often a waiting save tries to take the lock.
const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// The progress of saving a configuration to etcd.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Progress {
    /// This save is waiting for another save of the same cluster to finish.
    Waiting {
        /// The process that holds the save lock, as it described itself in the lock.
        owner: String,
    },
    Reading {
        keys: usize,
    },
    Writing {
        /// The number of keys written or deleted so far.
        done: usize,
        total: usize,
    },
}

/// The exclusive lock on a cluster's configuration. It is bound to a lease, so it expires soon after the program dies.
pub(super) struct SaveLock {
    key: String,
    lease: i64,
    /// Renews the lease until the lock is dropped. On a runtime with a worker thread, no computation delays that.
    renewal: JoinSet<()>,
    used_at: watch::Sender<Instant>,
}

impl SaveLock {
    /// Waits for the lock, and reports the current holder to `on_progress`.
    ///
    /// # Errors
    ///
    /// [`StoreError::AnotherSave`] if another program does not release the lock in time.
    pub(super) async fn acquire(
        session: &Session,
        keys: &ClusterKeys,
        on_progress: &mut (impl FnMut(Progress) + Send),
    ) -> Result<SaveLock, StoreError> {
        let deadline = Instant::now() + ACQUIRE_TIMEOUT;
        let lease =
            session.call(|mut client: Client| async move { client.lease_grant(LEASE_SECONDS, None).await }).await?.id();
        let used_at = watch::Sender::new(Instant::now());
        let mut lock = SaveLock { key: keys.save_lock_key(), lease, renewal: JoinSet::new(), used_at };
        loop {
            match lock.try_acquire(session).await {
                Ok(None) => {
                    lock.renewal.spawn(keep_alive(session.clone(), lease, lock.used_at.subscribe()));
                    return Ok(lock);
                }
                Ok(Some(owner)) if Instant::now() < deadline => {
                    on_progress(Progress::Waiting { owner });
                    sleep(POLL_INTERVAL).await;
                }
                outcome => {
                    lock.release(session).await;
                    let owner = outcome?.unwrap_or_default();
                    return Err(StoreError::AnotherSave { prefix: keys.prefix(), owner });
                }
            }
            if !session.call(|client: Client| renew(client, lease)).await? {
                return Err(StoreError::LockLost { prefix: keys.prefix() });
            }
        }
    }

    /// Tries to take the lock. Returns `None` on success, or the description of the program that holds it.
    async fn try_acquire(&self, session: &Session) -> Result<Option<String>, StoreError> {
        let take = Txn::new()
            .when([Compare::version(&*self.key, CompareOp::Equal, 0)])
            .and_then([TxnOp::put(
                &*self.key,
                Holder::this().to_string(),
                Some(PutOptions::new().with_lease(self.lease)),
            )])
            .or_else([TxnOp::get(&*self.key, None)]);
        let response = session.transact(&take).await?;
        if response.succeeded() {
            return Ok(None);
        }
        let holder = entries_by_operation(&response).flatten().next();
        Ok(match holder {
            // An earlier attempt succeeded, but its response was lost.
            Some(holder) if holder.lease() == self.lease => None,
            Some(holder) => Some(String::from_utf8_lossy(holder.value()).into_owned()),
            None => Some(String::new()),
        })
    }

    /// Returns the transaction condition that this lock is still held, and counts as a use of the lock.
    pub(super) fn is_held(&self) -> Compare {
        self.used_at.send_replace(Instant::now());
        Compare::lease(&*self.key, CompareOp::Equal, self.lease)
    }

    /// Releases the lock. If that fails, the lock expires with its lease.
    pub(super) async fn release(self, session: &Session) {
        let lease = self.lease;
        let revoked = session.call(|mut client: Client| async move { client.lease_revoke(lease).await });
        match timeout(RELEASE_TIMEOUT, revoked).await {
            Ok(Ok(_)) => {}
            Ok(Err(error)) => {
                tracing::debug!(key = self.key, %error, "cannot release the save lock, which will expire instead");
            }
            Err(_) => tracing::debug!(
                key = self.key,
                "etcd is not responding, so the save lock will be released when it expires"
            ),
        }
    }
}

/// Renews a lease that is in use. Errors need no report, because each write checks that the lock is held.
async fn keep_alive(session: Session, lease: i64, used_at: watch::Receiver<Instant>) {
    while used_at.borrow().elapsed() < MAX_IDLE_TIME {
        sleep(RENEWAL_INTERVAL).await;
        if let Ok(false) = session.call(|client: Client| renew(client, lease)).await {
            return;
        }
    }
}

/// Renews a lease, and returns whether it still exists.
pub(super) async fn renew(mut client: Client, lease: i64) -> Result<bool, etcd_client::Error> {
    match client.lease_keep_alive(lease).await {
        Ok(_) => Ok(true),
        Err(etcd_client::Error::LeaseKeepAliveError(_)) => Ok(false),
        Err(error) => Err(error),
    }
}
