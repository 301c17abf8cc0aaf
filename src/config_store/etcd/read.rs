//! Reads a configuration as it was when `last_updated` was written.

use std::sync::Arc;

use etcd_client::{Client, GetOptions, KeyValue};

use super::EtcdStore;
use super::pages::{MAX_ATTEMPTS, Page, Pages, get, response_revision};
use super::session::Session;
use crate::config_store::etcd_keys::{ClusterKeys, first_segment, prefix_end};
use crate::config_store::{Snapshot, StoreError, Tree};

pub(super) async fn load(session: &Session, keys: &ClusterKeys) -> Result<Option<Snapshot>, StoreError> {
    for _ in 0..MAX_ATTEMPTS {
        let Some(revision) = read_save_revisions(session, keys).await?.last_save else {
            let is_empty = count_keys(session, keys, 0).await? == Some(0);
            return if is_empty { Ok(None) } else { Err(half_saved(keys)) };
        };
        if let Some(contents) = read_at(session, keys, revision, |_| {}).await? {
            return Ok(Some(Snapshot { tree: Arc::new(contents.tree), revision }));
        }
        // etcd has compacted that revision, but the current contents may still be the same.
        let contents = read_current(session, keys, |_| {}).await?;
        let Some(revision) = contents.last_updated else { continue };
        return if contents.is_unmodified() {
            Ok(Some(Snapshot { tree: Arc::new(contents.tree), revision }))
        } else {
            Err(half_saved(keys))
        };
    }
    Err(half_saved(keys))
}

impl EtcdStore {
    /// Loads the configuration that the cluster `prefix` had at `revision`. Returns `None` if etcd has compacted it.
    ///
    /// # Errors
    ///
    /// [`StoreError::InvalidPrefix`], [`StoreError::NotText`], and connection errors.
    pub(crate) async fn load_at_revision(&self, prefix: &str, revision: i64) -> Result<Option<Tree>, StoreError> {
        let contents = read_at(&self.session(), &ClusterKeys::new(prefix)?, revision, |_| {}).await?;
        Ok(contents.map(|contents| contents.tree))
    }

    /// Returns the percentage of the previous configuration that the one saved at `revision` may remove, if the
    /// operator set [`SaveOptions::max_removed`](super::SaveOptions::max_removed).
    ///
    /// # Errors
    ///
    /// [`StoreError::InvalidPrefix`], and connection errors.
    pub(crate) async fn max_removed(&self, prefix: &str, revision: i64) -> Result<Option<u8>, StoreError> {
        let key = ClusterKeys::new(prefix)?.max_removed_key();
        let response = get(&self.session(), key.as_bytes(), &GetOptions::new()).await?;
        let entry = response.as_ref().and_then(|response| response.kvs().first());
        // The permission for a large removal applies only to the configuration that it was saved with.
        let entry = entry.filter(|entry| entry.mod_revision() == revision);
        Ok(entry.and_then(|entry| entry.value_str().ok()?.parse().ok()))
    }

    /// Returns the sorted names of the clusters that have a configuration in etcd.
    ///
    /// # Errors
    ///
    /// Connection errors.
    pub async fn clusters(&self) -> Result<Vec<String>, StoreError> {
        // Skip from prefix to prefix, so that each cluster takes only a few requests regardless of its size.
        let session = &self.session();
        let mut prefixes = Vec::new();
        let mut start = b"/".to_vec();
        // All keys that begin with a slash, and no others: `0` follows `/`.
        let options = GetOptions::new().with_range("0").with_limit(1).with_keys_only();
        while let Some(found) = get(session, &start, &options).await?
            && let Some(first) = found.kvs().first()
        {
            let Some(prefix) = first_segment(first.key()) else {
                start = [first.key(), b"\0"].concat();
                continue;
            };
            if let Ok(keys) = ClusterKeys::new(prefix)
                && read_save_revisions(session, &keys).await?.last_save.is_some()
            {
                prefixes.push(prefix.to_owned());
            }
            start = prefix_end(&format!("/{prefix}/")).into_bytes();
        }
        prefixes.sort();
        Ok(prefixes)
    }
}

/// The etcd revision of the last completed save, and etcd's current revision.
pub(super) struct SaveRevisions {
    /// The revision at which `last_updated` was written; `None` if there is no such key.
    pub(super) last_save: Option<i64>,
    /// etcd's revision when this was read.
    pub(super) current: i64,
}

pub(super) async fn read_save_revisions(session: &Session, keys: &ClusterKeys) -> Result<SaveRevisions, StoreError> {
    let get = |mut client: Client| async move {
        client.get(keys.last_updated_key(), Some(GetOptions::new().with_keys_only())).await
    };
    let sent = session.timeline().position();
    let response = session.call(get).await?;
    session.timeline().observe(sent, &response);
    Ok(SaveRevisions {
        last_save: response.kvs().first().map(etcd_client::KeyValue::mod_revision),
        current: response_revision(&response),
    })
}

/// Everything under a cluster's prefix at one revision.
pub(super) struct Contents {
    /// The configuration, which may be incomplete.
    pub(super) tree: Tree,
    /// The revision at which `last_updated` was written.
    pub(super) last_updated: Option<i64>,
    /// The newest revision of any other key.
    max_mod_revision: i64,
    /// Whether a save had started but not completed.
    pub(super) has_unfinished_save: bool,
    /// The revision that this content belongs to.
    pub(super) revision: i64,
}

impl Contents {
    /// Returns whether no key was written after `last_updated`. Manually deleted keys are not detected.
    pub(super) fn is_unmodified(&self) -> bool {
        !self.has_unfinished_save && self.last_updated.is_some_and(|saved| self.max_mod_revision <= saved)
    }

    fn add_page(
        &mut self,
        page: Vec<KeyValue>,
        keys: &ClusterKeys,
        texts: &mut Vec<(String, String)>,
    ) -> Result<(), StoreError> {
        for entry in page {
            let written = entry.mod_revision();
            let (key, text) = entry.into_key_value();
            if key == keys.last_updated_key().as_bytes() {
                self.last_updated = Some(written);
                continue;
            }
            let Some(relative) = keys.relative_key(&key) else { continue };
            match (String::from_utf8(relative.to_vec()), String::from_utf8(text)) {
                (Ok(relative), Ok(text)) => texts.push((relative, text)),
                _ => return Err(StoreError::NotText { key: String::from_utf8_lossy_owned(key) }),
            };
            self.max_mod_revision = self.max_mod_revision.max(written);
        }
        Ok(())
    }
}

/// Reads the current contents. `on_page` receives the number of keys read so far.
pub(super) async fn read_current(
    session: &Session,
    keys: &ClusterKeys,
    mut on_page: impl FnMut(usize),
) -> Result<Contents, StoreError> {
    for _ in 0..MAX_ATTEMPTS {
        let now = read_save_revisions(session, keys).await?.current;
        if let Some(contents) = read_at(session, keys, now, &mut on_page).await? {
            return Ok(contents);
        }
    }
    Err(half_saved(keys))
}

/// Counts the keys at `revision`, where 0 means the current one. Returns `None` if etcd has compacted the revision.
pub(super) async fn count_keys(
    session: &Session,
    keys: &ClusterKeys,
    revision: i64,
) -> Result<Option<i64>, StoreError> {
    let Some((first, end)) = keys.configuration_range() else {
        let contents = read_at(session, keys, revision, |_| {}).await?;
        return Ok(contents.map(|contents| contents.tree.len().try_into().unwrap_or(i64::MAX)));
    };
    let options = GetOptions::new().with_range(end).with_revision(revision).with_count_only();
    Ok(get(session, first.as_bytes(), &options).await?.map(|response| response.count()))
}

/// Reads the contents at `revision`. Returns `None` if etcd has compacted it.
async fn read_at(
    session: &Session,
    keys: &ClusterKeys,
    revision: i64,
    mut on_page: impl FnMut(usize),
) -> Result<Option<Contents>, StoreError> {
    let options = GetOptions::new().with_revision(revision).with_count_only();
    let Some(marker) = get(session, keys.unfinished_save_key().as_bytes(), &options).await? else { return Ok(None) };
    let mut contents = Contents {
        tree: Tree::new(),
        last_updated: None,
        max_mod_revision: 0,
        has_unfinished_save: marker.count() > 0,
        revision,
    };
    let mut pages = Pages::of(keys.root(), revision);
    let mut texts = Vec::new();
    let mut next = pages.next(session).await?;
    loop {
        let page = match next {
            Page::Of(page) => page,
            Page::End => break,
            Page::Compacted => return Ok(None),
        };
        // Fetch the next page while processing this one.
        let (following, added) = tokio::join!(pages.next(session), async { contents.add_page(page, keys, &mut texts) });
        added?;
        next = following?;
        on_page(texts.len());
    }
    contents.tree = texts.into_iter().collect();
    Ok(Some(contents))
}

fn half_saved(keys: &ClusterKeys) -> StoreError {
    StoreError::HalfSaved { prefix: keys.prefix() }
}
