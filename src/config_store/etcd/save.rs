//! Saves a configuration by writing only the keys that differ.
//!
//! Readers read at the revision of `last_updated`, so they see a save only when it is complete. The `unfinished-save`
//! key lets them detect an incomplete save after etcd has compacted that revision.

use std::borrow::Cow;
use std::sync::Arc;

use etcd_client::TxnOp;

use super::lock::{Progress, SaveLock};
use super::read::{Contents, count_keys, load, read_current};
use super::session::Session;
use super::transactions::transactions;
use super::writer::Writer;
use super::{EtcdStore, editions};
use crate::config::model::Cluster;
use crate::config_store::etcd_keys::ClusterKeys;
use crate::config_store::{Difference, Edition, EditionDraft, StoreError, Tree, layout};

/// How many keys a save has changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SaveReport {
    pub added: usize,
    pub changed: usize,
    pub removed: usize,
    pub unchanged: usize,
    /// The revision at which `last_updated` was written, by this save or, if nothing had to be done, by an earlier one.
    pub revision: i64,
    /// The entry that the save has added to the history, if any.
    pub edition: Option<Edition>,
    /// The number of the edition that was current before the save, if the save has a draft.
    pub found: Option<u32>,
}

/// A check that receives the current cluster, and returns a reason if the new configuration must not replace it. An
/// unreadable configuration can always be replaced.
pub(crate) type SaveCheck<'a> = dyn Fn(&Cluster) -> Option<String> + Sync + 'a;

/// The preconditions and metadata of a save. By default, the save is unconditional and records no history entry.
#[derive(Clone, Copy, Default)]
pub struct SaveOptions<'a> {
    /// A check that can reject the save.
    pub objection: Option<&'a SaveCheck<'a>>,
    /// The number of the edition that must be current. Needs a `draft`.
    pub replaces: Option<u32>,
    /// The percentage of a running maestro's configuration that the new one may remove, if the operator specified it.
    /// If set, `last_updated` is written even when nothing differs, so that every instance is notified.
    pub max_removed: Option<u8>,
    /// The history entry to record for this save. It is committed atomically with the configuration.
    pub draft: Option<&'a EditionDraft<'a>>,
}

impl EtcdStore {
    /// Saves `tree` as the configuration of the cluster `prefix` if `options` allow it, writing only the keys that
    /// differ. If nothing differs, `last_updated` is not written either, so running instances are not notified.
    ///
    /// After an aborted save, readers still see the previous configuration, and saving again completes the save. If
    /// another save of the same cluster is running, this one waits for it for a limited time.
    ///
    /// When `stop` resolves, the save is aborted and the lock is released. Readers keep the previous configuration, and
    /// the next save does not have to wait.
    ///
    /// # Errors
    ///
    /// [`StoreError::Objected`] if `options.objection` rejects it; [`StoreError::Interrupted`] if it was stopped;
    /// [`StoreError::AnotherSave`], [`StoreError::LockLost`] and [`StoreError::Overtaken`] if programs save at the same
    /// time; [`StoreError::InvalidPrefix`] and [`StoreError::InvalidKey`]; and connection errors.
    pub async fn save_with_options(
        &self,
        prefix: &str,
        tree: &Tree,
        options: SaveOptions<'_>,
        mut on_progress: impl FnMut(Progress) + Send,
        stop: impl Future<Output = ()>,
    ) -> Result<SaveReport, StoreError> {
        let session = &self.session();
        let keys = &ClusterKeys::new(prefix)?;
        tree.keys().try_for_each(|key| keys.check(key))?;
        let mut lock = None;
        let staged = tokio::select! {
            biased;
            () = stop => Err(StoreError::Interrupted { prefix: keys.prefix() }),
            staged = async {
                let lock = lock.insert(SaveLock::acquire(session, keys, &mut on_progress).await?);
                write_difference(session, keys, lock, tree, options, on_progress).await
            } => staged,
        };
        let Some(lock) = lock else { return staged.map(|staged| staged.report) };
        // From here on, `stop` is ignored, because an interrupted save promises that readers do not see it.
        let outcome = match staged {
            Ok(StagedSave { mut report, replaced_revision: Some(replaced_revision), mut to_complete }) => {
                let writer = Writer { session, keys, lock: &lock, replaced_revision };
                let max_removed = options.max_removed.map(|percent| percent.to_string());
                to_complete.extend(max_removed.map(|percent| TxnOp::put(keys.max_removed_key(), percent, None)));
                writer.complete(to_complete).await.map(|revision| {
                    report.revision = revision;
                    report
                })
            }
            staged => staged.map(|staged| staged.report),
        };
        lock.release(session).await;
        if let (Ok(SaveReport { edition: None, revision, .. }), Some(draft)) = (&outcome, options.draft)
            && let Err(error) = self.verify_yaml(prefix, *revision, Arc::new(draft.cluster.clone())).await
        {
            tracing::debug!(%error, "cannot verify the YAML of the unchanged configuration");
        }
        outcome
    }
}

/// A save whose keys are written but not yet visible to readers.
struct StagedSave {
    report: SaveReport,
    /// The revision of the `last_updated` key to replace, or 0 if the key is missing. `None` if readers already see the
    /// new configuration.
    replaced_revision: Option<i64>,
    /// The operations to include in the transaction that completes the save.
    to_complete: Vec<TxnOp>,
}

async fn write_difference(
    session: &Session,
    keys: &ClusterKeys,
    lock: &SaveLock,
    tree: &Tree,
    options: SaveOptions<'_>,
    mut on_progress: impl FnMut(Progress) + Send,
) -> Result<StagedSave, StoreError> {
    let editions = if options.draft.is_some() { editions::read(session, keys).await? } else { Vec::new() };
    let found = editions.first().filter(|newest| newest.is_present).map(|current| current.number);
    if let Some(expected) = options.replaces.filter(|expected| found != Some(*expected)) {
        let reason = format!("configuration {expected} is no longer the active one");
        return Err(StoreError::Objected { prefix: keys.prefix(), reason });
    }
    let current = read_current(session, keys, |keys| on_progress(Progress::Reading { keys })).await?;
    let is_cluster_needed = options.objection.is_some() || options.draft.is_some();
    let cluster_of = |tree: &Tree| if is_cluster_needed { layout::read(tree).ok() } else { None };
    // etcd counts the keys while the cluster is built from them.
    let (visible_revision, before) =
        tokio::join!(visible_revision(session, keys, &current), async { cluster_of(&current.tree) });
    let visible_revision = visible_revision?;
    // An earlier save may have been aborted.
    let (previous, before) = if visible_revision.is_some() {
        (Cow::Borrowed(&current.tree), before)
    } else {
        let visible = load_visible(session, keys).await?;
        let before = cluster_of(&visible);
        (Cow::Owned(visible), before)
    };
    if let Some(reason) = options.objection.zip(before.as_ref()).and_then(|(objection, before)| objection(before)) {
        return Err(StoreError::Objected { prefix: keys.prefix(), reason });
    }
    let difference = Difference::between(&current.tree, tree);
    let mut report = SaveReport {
        added: difference.added.len(),
        changed: difference.changed.len(),
        removed: difference.removed.len(),
        unchanged: current.tree.len() - difference.changed.len() - difference.removed.len(),
        revision: 0,
        edition: None,
        found,
    };
    if difference.is_empty()
        && options.max_removed.is_none()
        && let Some(revision) = visible_revision
    {
        report.revision = revision;
        return Ok(StagedSave { report, replaced_revision: None, to_complete: Vec::new() });
    }

    let replaced_revision = current.last_updated.unwrap_or(0);
    let writer = Writer { session, keys, lock, replaced_revision };
    writer.begin().await?;
    let (total, mut done) = (difference.len(), 0);
    let written = writer.write_all(transactions(keys, &difference, tree), |count| {
        done += count;
        on_progress(Progress::Writing { done, total });
    });
    written.await?;
    let to_complete = match options.draft {
        Some(draft) => {
            let change = if visible_revision.is_some() { difference } else { Difference::between(&previous, tree) };
            let (operations, edition) = editions::prepare(&writer, draft, before, &change).await?;
            report.edition = edition;
            operations
        }
        None => Vec::new(),
    };
    Ok(StagedSave { report, replaced_revision: Some(replaced_revision), to_complete })
}

/// Loads the configuration that readers see, which differs from the current keys after an aborted save. Returns an
/// empty tree if readers see none.
async fn load_visible(session: &Session, keys: &ClusterKeys) -> Result<Tree, StoreError> {
    match load(session, keys).await {
        Ok(seen) => Ok(seen.map_or_default(|seen| Arc::unwrap_or_clone(seen.tree))),
        Err(StoreError::HalfSaved { .. }) => Ok(Tree::new()),
        Err(error) => Err(error),
    }
}

/// Returns the revision of `last_updated` if the contents at that revision equal `current`.
async fn visible_revision(
    session: &Session,
    keys: &ClusterKeys,
    current: &Contents,
) -> Result<Option<i64>, StoreError> {
    let saved = match current.last_updated {
        Some(saved) if current.is_unmodified() => saved,
        _ => return Ok(None),
    };
    // No key was written after `last_updated`, so if the number of keys is the same, the keys are the same.
    let (then, now) = tokio::try_join!(count_keys(session, keys, saved), count_keys(session, keys, current.revision))?;
    Ok((then.is_none() || then == now).then_some(saved))
}
