//! Stores the editions (saved versions) of a cluster configuration in etcd.
//!
//! ```text
//! /maestro/PREFIX/editions/NUMBER         the metadata of an edition
//! /maestro/PREFIX/yaml/NUMBER/PART        its YAML file, in parts
//! /maestro/PREFIX/yaml/verified/RELEASE   the number of the current edition, unless older than `last_updated`
//! ```
//!
//! The metadata is written in the transaction that completes the save. Every configuration that readers have seen
//! therefore has an edition, and an unfinished save has none. The newest edition is the current one if its key has the
//! same revision as `last_updated`.
//!
//! Commands read the YAML file instead of the keys if it is *verified*: their release reads the same cluster from both.
//! A load verifies its own file, and a running maestro those of other releases. A configuration that another program
//! has saved has no edition until the next save, so maestro stores its YAML file in advance.

use std::sync::Arc;

use etcd_client::{Compare, CompareOp, GetOptions, KeyValue, Txn, TxnOp};
use tokio::task::spawn_blocking;

use super::EtcdStore;
use super::pages::{entries_by_operation, get};
use super::session::Session;
use super::writer::{Writer, batches, delete_range};
use crate::config::model::Cluster;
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

    /// Returns the YAML file of the configuration that readers see, if it is verified for this release.
    ///
    /// # Errors
    ///
    /// Those of [`EtcdStore::yaml`].
    pub async fn current_yaml(&self, prefix: &str) -> Result<Option<String>, StoreError> {
        match verified_edition(&self.session(), &ClusterKeys::new(prefix)?).await? {
            Some(number) => self.yaml(prefix, number).await,
            None => Ok(None),
        }
    }

    /// Verifies the YAML file of the `cluster` that was saved at `revision`, unless the configuration has changed since.
    /// If another program has saved it, stores a file for it first, provided that the file fits into one part.
    ///
    /// # Errors
    ///
    /// Those of [`EtcdStore::yaml`].
    pub(crate) async fn verify_yaml(
        &self,
        prefix: &str,
        revision: i64,
        cluster: Arc<Cluster>,
    ) -> Result<(), StoreError> {
        let (session, keys) = (&self.session(), &ClusterKeys::new(prefix)?);
        if verified_edition(session, keys).await?.is_some() {
            return Ok(());
        }
        let Some(current) = read(session, keys).await?.into_iter().next() else { return Ok(()) };
        let is_foreign = current.yaml_bytes == 0;
        let stored = if is_foreign { None } else { Some(self.yaml(prefix, current.number).await?.unwrap_or_default()) };
        let verify = move || {
            let yaml = stored.unwrap_or_else(|| parse::write(&cluster));
            (parse::read_cluster("", &yaml).0.as_ref() == Some(&cluster)).then_some(yaml)
        };
        let Ok(Some(yaml)) = spawn_blocking(verify).await else { return Ok(()) };
        let mut operations = vec![put_verified(keys, current.number)];
        if is_foreign {
            if yaml.len() >= MAX_YAML_PART_BYTES {
                return Ok(());
            }
            // An unfinished save may have left further parts under this number.
            let end = prefix_end(&keys.yaml_parts_root(current.number));
            operations.push(delete_range(yaml_part_key(keys, current.number, 1), end));
            operations.push(TxnOp::put(yaml_part_key(keys, current.number, 0), yaml, None));
        }
        let is_current = Compare::mod_revision(keys.last_updated_key(), CompareOp::Equal, revision);
        let no_save_runs = Compare::version(keys.save_lock_key(), CompareOp::Equal, 0);
        session.transact(&Txn::new().when([is_current, no_save_runs]).and_then(operations)).await?;
        Ok(())
    }
}

/// Returns the number of the current edition, if its YAML file is verified for this release.
async fn verified_edition(session: &Session, keys: &ClusterKeys) -> Result<Option<u32>, StoreError> {
    let both = [keys.last_updated_key(), keys.yaml_verified_key()].map(|key| TxnOp::get(key, None));
    let response = session.transact(&Txn::new().and_then(both)).await?;
    Ok(match &entries_by_operation(&response).flatten().collect::<Vec<_>>()[..] {
        [saved, verified] if verified.mod_revision() >= saved.mod_revision() => {
            verified.value_str().ok().and_then(|number| number.parse().ok())
        }
        _ => None,
    })
}

fn put_verified(keys: &ClusterKeys, edition: u32) -> TxnOp {
    TxnOp::put(keys.yaml_verified_key(), edition.to_string(), None)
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
    writer: &Writer<'_>,
    draft: &EditionDraft<'_>,
    before: Option<Cluster>,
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
        let yaml = before.as_ref().map_or_default(parse::write);
        created.push((Edition { yaml_bytes: yaml.len(), ..foreign }, yaml));
    }
    let number = created.first().map_or(next_number(&earlier), |(foreign, _)| foreign.number + 1);
    let summary = summary_of(draft, before).await;
    created.push((Edition { number, ..edition_from_draft(draft, summary, change) }, draft.yaml.to_owned()));
    write_yaml(writer, &created).await?;

    let created: Vec<Edition> = created.into_iter().map(|(edition, _)| edition).collect();
    let oldest = oldest_number_to_keep(created.iter().rev().chain(&earlier));
    let too_old =
        [(keys.edition_key(0), keys.edition_key(oldest)), (keys.yaml_parts_root(0), keys.yaml_parts_root(oldest))];
    let too_old = too_old.map(|(start, end)| delete_range(start, end));
    let operations =
        created.iter().map(|edition| put(keys, edition)).chain(too_old).chain([put_verified(keys, number)]).collect();
    Ok((operations, created.into_iter().next_back()))
}

/// Writes the YAML files of new editions (saved configuration versions), which must be sorted oldest first.
async fn write_yaml(writer: &Writer<'_>, editions: &[(Edition, String)]) -> Result<(), StoreError> {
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

/// Describes the change that a load makes. That can take seconds, in which a signal must still end the load.
async fn summary_of(draft: &EditionDraft<'_>, before: Option<Cluster>) -> String {
    let Some(before) = before else { return "replaced an unreadable configuration".to_owned() };
    let (after, EditionDraft { is_maestro_running, summarize, .. }) = (draft.cluster.clone(), draft.clone());
    // A panic ends the process.
    spawn_blocking(move || summarize(before, after, is_maestro_running)).await.unwrap_or_default()
}

/// Builds the [`Edition`] that a load creates, without its number.
fn edition_from_draft(draft: &EditionDraft<'_>, summary: String, change: &Difference<'_>) -> Edition {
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
