//! Saves a configuration by difference.
//!
//! Readers look at the revision at which `last_updated` was written, so they see what a save writes only when it is
//! complete. The key of the unfinished save is for readers that can no longer read at that revision.

use std::borrow::Cow;
use std::sync::Arc;

use etcd_client::TxnOp;

use super::lock::{Progress, SaveLock};
use super::read::{Contents, count, load, read_now};
use super::session::Session;
use super::writer::{Writer, batches};
use super::{EtcdStore, editions};
use crate::cluster::Cluster;
use crate::store::etcd_keys::ClusterKeys;
use crate::store::{Difference, Draft, StoreError, Tree, layout};

/// How many keys a save has changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SaveReport {
    pub added: usize,
    pub changed: usize,
    pub removed: usize,
    pub unchanged: usize,
    /// The revision at which `last_updated` was written, by this save or, if nothing had to be done, by an earlier one.
    pub revision: i64,
}

/// Is given the cluster that readers have, and says why a new configuration must not replace it, if it must not. What
/// cannot be read as a cluster may always be replaced.
pub type Objection<'a> = dyn Fn(&Cluster) -> Option<String> + Sync + 'a;

/// Whether a configuration may replace the one before, and what is noted of it. Without terms, it always may, and
/// nothing is.
#[derive(Clone, Copy, Default)]
pub struct SaveTerms<'a> {
    /// The check that may speak against it.
    pub objection: Option<&'a Objection<'a>>,
    /// How many percent the new configuration may remove from that of a running maestro, if the operator said so.
    /// `last_updated` is then written also if nothing differs, so that every maestro hears of it.
    pub max_removed: Option<u8>,
    /// The contents of the edition that the save makes. It is there as soon as readers see the configuration, and not
    /// before.
    pub draft: Option<&'a Draft<'a>>,
}

impl EtcdStore {
    /// Makes `tree` the configuration of the cluster `prefix` if the `terms` allow it, writing only what differs. If
    /// nothing differs, `last_updated` is not touched either, since there is nothing to tell a running maestro.
    ///
    /// A save that dies half way leaves readers with the configuration from before; saving again completes it.
    /// While another save of the same cluster is running, this one waits a little for its end.
    ///
    /// It gives up as soon as `stop` is ready, and releases the lock. Readers then have the configuration from before,
    /// and the next save need not wait.
    ///
    /// # Errors
    ///
    /// [`StoreError::Objected`] if the terms forbid it; [`StoreError::Interrupted`] if it was stopped;
    /// [`StoreError::AnotherSave`], [`StoreError::LockLost`] and [`StoreError::Overtaken`] if programs save at the same
    /// time; [`StoreError::InvalidPrefix`] and [`StoreError::InvalidKey`]; and those of a connection.
    pub async fn save_on_terms(
        &self,
        prefix: &str,
        tree: &Tree,
        terms: SaveTerms<'_>,
        mut on_progress: impl FnMut(Progress) + Send,
        stop: impl Future<Output = ()>,
    ) -> Result<SaveReport, StoreError> {
        let (session, keys) = (&self.session(), &ClusterKeys::new(prefix)?);
        tree.keys().try_for_each(|key| keys.check(key))?;
        let mut lock = None;
        let written = tokio::select! {
            biased;
            () = stop => Err(StoreError::Interrupted { prefix: keys.prefix() }),
            written = async {
                let lock = lock.insert(SaveLock::acquire(session, keys, &mut on_progress).await?);
                write_difference(session, keys, lock, tree, terms, on_progress).await
            } => written,
        };
        let Some(mut lock) = lock else { return written.map(|written| written.report) };
        // From here on, the save cannot be stopped: an operator who stops a save is told that readers do not see it.
        let outcome = match written {
            Ok(Written { mut report, replaces: Some(replaces), mut to_complete }) => {
                let mut writer = Writer { session, keys, lock: &mut lock, replaces };
                let max_removed = terms.max_removed.map(|percent| percent.to_string());
                to_complete.extend(max_removed.map(|percent| TxnOp::put(keys.max_removed(), percent, None)));
                writer.complete(to_complete).await.map(|revision| {
                    report.revision = revision;
                    report
                })
            }
            written => written.map(|written| written.report),
        };
        lock.release(session).await;
        outcome
    }
}

/// The keys that were written, before readers see them.
struct Written {
    report: SaveReport,
    /// The revision of the `last_updated` that has to be replaced (0: there is none); `None` if readers already see
    /// what they should.
    replaces: Option<i64>,
    /// The operations that make readers see it.
    to_complete: Vec<TxnOp>,
}

async fn write_difference(
    session: &Session,
    keys: &ClusterKeys,
    lock: &mut SaveLock,
    tree: &Tree,
    terms: SaveTerms<'_>,
    mut on_progress: impl FnMut(Progress) + Send,
) -> Result<Written, StoreError> {
    let present = read_now(session, keys, Some(&mut *lock), |keys| on_progress(Progress::Reading { keys })).await?;
    let seen_at = seen_at(session, keys, &present).await?;
    // An earlier save may have died half way.
    let former = match seen_at {
        Some(_) => Cow::Borrowed(&present.tree),
        None => Cow::Owned(what_readers_have(session, keys).await?),
    };
    let is_cluster_needed = terms.objection.is_some() || terms.draft.is_some();
    let before = if is_cluster_needed { layout::read(&former).ok() } else { None };
    if let Some(reason) = terms.objection.zip(before.as_ref()).and_then(|(objection, before)| objection(before)) {
        return Err(StoreError::Objected { prefix: keys.prefix(), reason });
    }
    let difference = Difference::between(&present.tree, tree);
    let mut report = SaveReport {
        added: difference.added.len(),
        changed: difference.changed.len(),
        removed: difference.removed.len(),
        unchanged: present.tree.len() - difference.changed.len() - difference.removed.len(),
        revision: 0,
    };
    if difference.is_empty()
        && terms.max_removed.is_none()
        && let Some(revision) = seen_at
    {
        report.revision = revision;
        return Ok(Written { report, replaces: None, to_complete: Vec::new() });
    }

    // Comparing millions of keys takes some seconds.
    lock.keep(session).await?;
    let replaces = present.last_updated.unwrap_or(0);
    let mut writer = Writer { session, keys, lock, replaces };
    writer.begin().await?;
    let total = difference.len();
    let mut done = 0;
    let put = difference.added.iter().copied().chain(difference.changed.iter().map(|change| (change.key, change.new)));
    let put = put.map(|(key, text)| (keys.absolute(key), Some(text)));
    let deleted = difference.removed.iter().map(|(key, _)| (keys.absolute(key), None));
    for batch in batches(put.chain(deleted), None) {
        done += batch.len();
        writer.write(batch).await?;
        on_progress(Progress::Writing { done, total });
    }
    let to_complete = match terms.draft {
        Some(draft) => {
            let change = if seen_at.is_some() { difference } else { Difference::between(&former, tree) };
            editions::prepare(&mut writer, draft, before.as_ref(), &change).await?
        }
        None => Vec::new(),
    };
    Ok(Written { report, replaces: Some(replaces), to_complete })
}

/// The configuration that readers have now, where it is not the present content. It is empty if they have none.
async fn what_readers_have(session: &Session, keys: &ClusterKeys) -> Result<Tree, StoreError> {
    match load(session, keys).await {
        Ok(seen) => Ok(seen.map(|seen| Arc::unwrap_or_clone(seen.tree)).unwrap_or_default()),
        Err(StoreError::HalfSaved { .. }) => Ok(Tree::new()),
        Err(error) => Err(error),
    }
}

/// The revision of `last_updated`, if a reader finds the present content there.
async fn seen_at(session: &Session, keys: &ClusterKeys, present: &Contents) -> Result<Option<i64>, StoreError> {
    let Some(saved) = present.last_updated.filter(|_| present.is_as_saved()) else { return Ok(None) };
    // Nothing was written since, so if the number of keys is the same, the keys are the same.
    let then = count(session, keys, saved).await?;
    let now = count(session, keys, present.revision).await?;
    Ok((then.is_none() || then == now).then_some(saved))
}
