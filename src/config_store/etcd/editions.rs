//! Stores the editions (saved versions) of a cluster configuration in etcd.
//!
//! ```text
//! /maestro/PREFIX/editions/NUMBER     the metadata of an edition
//! /maestro/PREFIX/yaml/NUMBER/PART    its YAML file, in parts
//! ```
//!
//! The metadata is written in the transaction that completes the save. Every configuration that readers have seen
//! therefore has an edition, and an unfinished save has none. The newest edition is the current one if its key has the
//! same revision as `last_updated`.
//!
//! A configuration that another program has saved has no edition until the next save. A running maestro stores its YAML
//! file in advance, so that commands need not read the keys. That file is valid if it is newer than `last_updated`.

use std::sync::Arc;

use etcd_client::{Compare, CompareOp, GetOptions, KeyValue, Txn, TxnOp};
use tokio::task::spawn_blocking;

use super::EtcdStore;
use super::pages::{entries_by_operation, get};
use super::read::read_save_revisions;
use super::session::Session;
use super::writer::{Writer, batches, delete_range};
use crate::config::model::{Cluster, changes};
use crate::config::parse;
use crate::config_store::edition::oldest_number_to_keep;
use crate::config_store::etcd_keys::{ClusterKeys, prefix_end};
use crate::config_store::{Difference, Edition, EditionDraft, Origin, StoreError};

/// The maximum size of one part of a saved YAML file. Each part is the value of one etcd key.
const MAX_YAML_PART_BYTES: usize = 1 << 20;

/// Reads the editions (saved configuration versions), newest first.
///
/// If another program saved the current configuration, that configuration is listed first, with the number that the
/// next save will give it.
pub(super) async fn read(session: &Session, keys: &ClusterKeys) -> Result<Vec<Edition>, StoreError> {
    let all = TxnOp::get(keys.editions_root(), Some(GetOptions::new().with_prefix()));
    let response = session.transact(&Txn::new().and_then([TxnOp::get(keys.last_updated_key(), None), all])).await?;
    let mut found = entries_by_operation(&response);
    let last_updated = found.next().and_then(|mut found| found.pop());
    let entries = found.next().unwrap_or_default();
    let edition = |entry: &KeyValue| {
        let number = entry.key_str().ok()?.rsplit('/').next()?.parse().ok()?;
        // An edition written by a later maestro release may be unreadable, but its key still contains its number.
        let known: Edition = serde_json::from_slice(entry.value()).unwrap_or_default();
        Some(Edition { number, ..known })
    };
    let mut editions: Vec<Edition> = entries.iter().rev().filter_map(edition).collect();
    let Some(last_updated) = last_updated else { return Ok(editions) };
    let newest = entries.last().filter(|entry| entry.mod_revision() == last_updated.mod_revision());
    if newest.is_some()
        && let Some(present) = editions.first_mut()
    {
        present.is_present = true;
    } else {
        let seconds = last_updated.value_str().ok().and_then(|text| text.parse::<f64>().ok()).unwrap_or_default();
        let origin = Origin { at_ms: (seconds * 1e3) as u64, ..Origin::default() };
        editions.insert(0, Edition { number: next_number(&editions), is_present: true, origin, ..Edition::default() });
    }
    Ok(editions)
}

fn next_number(editions: &[Edition]) -> u32 {
    editions.first().map_or(1, |newest| newest.number + 1)
}

impl EtcdStore {
    /// Returns the YAML file of an [`Edition`] of the cluster `prefix`, or `None` if etcd does not have it.
    ///
    /// # Errors
    ///
    /// [`StoreError::InvalidPrefix`], [`StoreError::NotText`], and connection errors.
    pub async fn yaml(&self, prefix: &str, edition: u32) -> Result<Option<String>, StoreError> {
        let root = ClusterKeys::new(prefix)?.yaml_parts_root(edition);
        let found = get(&self.session(), root.as_bytes(), &GetOptions::new().with_prefix()).await?;
        let parts = found.iter().flat_map(|found| found.kvs()).flat_map(|part| part.value());
        let text = String::from_utf8(parts.copied().collect()).map_err(|_| StoreError::NotText { key: root })?;
        Ok(Some(text).filter(|text| !text.is_empty()))
    }

    /// Returns the YAML file of the configuration that readers see, or `None` if etcd does not have it.
    ///
    /// # Errors
    ///
    /// Those of [`EtcdStore::yaml`].
    pub async fn current_yaml(&self, prefix: &str) -> Result<Option<String>, StoreError> {
        let (session, keys) = (&self.session(), &ClusterKeys::new(prefix)?);
        match read(session, keys).await?.into_iter().next().filter(|newest| newest.is_present) {
            Some(present) if present.yaml_bytes > 0 => self.yaml(prefix, present.number).await,
            Some(foreign) => foreign_yaml(session, keys, foreign.number).await,
            None => Ok(None),
        }
    }

    /// Stores a YAML file for the `cluster` that was saved at `revision`, unless etcd has one or the configuration has
    /// changed since. A file of more than one part is not stored, because a reader could not tell that it is complete.
    ///
    /// # Errors
    ///
    /// [`StoreError::InvalidPrefix`], and connection errors.
    pub(crate) async fn add_missing_yaml(
        &self,
        prefix: &str,
        revision: i64,
        cluster: Arc<Cluster>,
    ) -> Result<(), StoreError> {
        let (session, keys) = (&self.session(), &ClusterKeys::new(prefix)?);
        let newest = read(session, keys).await?.into_iter().next();
        let Some(foreign) = newest.filter(|newest| newest.is_present && newest.yaml_bytes == 0) else { return Ok(()) };
        if foreign_yaml(session, keys, foreign.number).await?.is_some() {
            return Ok(());
        }
        let yaml = spawn_blocking(move || parse::write(&cluster)).await.unwrap_or_default();
        if (1..MAX_YAML_PART_BYTES).contains(&yaml.len()) {
            let is_current = Compare::mod_revision(keys.last_updated_key(), CompareOp::Equal, revision);
            let no_save_runs = Compare::version(keys.save_lock_key(), CompareOp::Equal, 0);
            let put = TxnOp::put(yaml_part_key(keys, foreign.number, 0), yaml, None);
            session.transact(&Txn::new().when([is_current, no_save_runs]).and_then([put])).await?;
        }
        Ok(())
    }
}

/// Reads the YAML file that [`EtcdStore::add_missing_yaml`] has stored for the current configuration.
async fn foreign_yaml(session: &Session, keys: &ClusterKeys, number: u32) -> Result<Option<String>, StoreError> {
    let response = get(session, yaml_part_key(keys, number, 0).as_bytes(), &GetOptions::new()).await?;
    let saved = read_save_revisions(session, keys).await?.last_save.unwrap_or(i64::MAX);
    let part = response.as_ref().and_then(|response| response.kvs().first());
    let whole = part.filter(|part| part.mod_revision() > saved && part.value().len() < MAX_YAML_PART_BYTES);
    Ok(whole.and_then(|part| part.value_str().ok()).map(str::to_owned))
}

fn yaml_part_key(keys: &ClusterKeys, edition: u32, part: usize) -> String {
    format!("{}{part:03}", keys.yaml_parts_root(edition))
}

/// Writes the YAML file of the edition that a save creates, and returns the operations that commit the edition when the
/// save completes, with that edition. `before` is the current cluster, if it is readable. `change` is the difference that readers will
/// see.
///
/// If another program saved the previous configuration, that configuration also becomes an edition, with a YAML file
/// generated from its keys.
pub(super) async fn prepare(
    writer: &mut Writer<'_>,
    draft: &EditionDraft<'_>,
    before: Option<&Cluster>,
    change: &Difference<'_>,
) -> Result<(Vec<TxnOp>, Option<Edition>), StoreError> {
    let keys = writer.keys;
    let mut earlier = read(writer.session, keys).await?;
    let is_of_another_program = |newest: &Edition| newest.is_present && newest.yaml_bytes == 0;
    let foreign = earlier.first().is_some_and(is_of_another_program).then(|| earlier.remove(0));
    if change.is_empty()
        && let Some(present) = earlier.first().filter(|newest| newest.is_present)
    {
        // Rewriting the edition together with `last_updated` keeps it current.
        return Ok((vec![put(keys, present)], None));
    }
    let mut created = Vec::new();
    if !change.is_empty()
        && let Some(foreign) = foreign
    {
        let yaml = before.map(parse::write).unwrap_or_default();
        created.push((Edition { yaml_bytes: yaml.len(), ..foreign }, yaml));
    }
    let number = created.first().map_or(next_number(&earlier), |(foreign, _)| foreign.number + 1);
    created.push((Edition { number, ..edition_from_draft(draft, before, change) }, draft.yaml.to_owned()));
    write_yaml(writer, &created).await?;

    let created: Vec<Edition> = created.into_iter().map(|(edition, _)| edition).collect();
    let oldest = oldest_number_to_keep(created.iter().rev().chain(&earlier));
    let too_old =
        [(keys.edition_key(0), keys.edition_key(oldest)), (keys.yaml_parts_root(0), keys.yaml_parts_root(oldest))];
    let too_old = too_old.map(|(start, end)| delete_range(start, end));
    let operations = created.iter().map(|edition| put(keys, edition)).chain(too_old).collect();
    Ok((operations, created.into_iter().next_back()))
}

/// Writes the YAML files of new editions (saved configuration versions), which must be sorted oldest first.
async fn write_yaml(writer: &mut Writer<'_>, editions: &[(Edition, String)]) -> Result<(), StoreError> {
    let keys = writer.keys;
    if let Some((first, _)) = editions.first() {
        // An unfinished save may have left parts of its YAML file in etcd.
        writer
            .write(vec![delete_range(keys.yaml_parts_root(first.number), prefix_end(&keys.yaml_files_root()))])
            .await?;
    }
    let parts = editions.iter().flat_map(|(edition, yaml)| {
        let parts = yaml.as_bytes().chunks(MAX_YAML_PART_BYTES).enumerate();
        parts.map(|(part, text)| (yaml_part_key(keys, edition.number, part), Some(text)))
    });
    for batch in batches(parts, None) {
        writer.write(batch).await?;
    }
    Ok(())
}

/// Builds the [`Edition`] that a load creates, without its number.
fn edition_from_draft(draft: &EditionDraft<'_>, before: Option<&Cluster>, change: &Difference<'_>) -> Edition {
    let summary = match before {
        Some(before) => changes(before, draft.cluster),
        None => "replaced an unreadable configuration".to_owned(),
    };
    Edition {
        origin: draft.origin.clone(),
        summary,
        changed: change.changed.len(),
        added: change.added.len(),
        removed: change.removed.len(),
        yaml_bytes: draft.yaml.len(),
        ..Edition::default()
    }
}

fn put(keys: &ClusterKeys, edition: &Edition) -> TxnOp {
    TxnOp::put(keys.edition_key(edition.number), serde_json::to_string(edition).unwrap_or_default(), None)
}
