//! Keeps the editions of a cluster's configuration.
//!
//! ```text
//! /maestro/PREFIX/editions/NUMBER     what there is to say of an edition
//! /maestro/PREFIX/yaml/NUMBER/PART    the text of its YAML
//! ```
//!
//! The first key is written in the transaction that completes the save. So there is an edition of each configuration
//! that readers have had, and none of a save that did not end. It also tells which edition is the present one: the
//! newest, if its key has the same revision as `last_updated`.

use etcd_client::{GetOptions, KeyValue, Txn, TxnOp};

use super::EtcdStore;
use super::pages::{found, get};
use super::session::Session;
use super::writer::{Writer, batches, delete_range};
use crate::cluster::{Cluster, changes};
use crate::spec;
use crate::store::edition::oldest_kept;
use crate::store::etcd_keys::{ClusterKeys, behind};
use crate::store::{Difference, Draft, Edition, Origin, StoreError};

/// The most bytes of a part of a YAML.
const PART_BYTES: usize = 1 << 20;

/// The editions that etcd has, the newest first.
///
/// Another program may have saved the configuration that readers have. Then that comes first, under the number that it
/// gets with the next save.
pub(super) async fn read(session: &Session, keys: &ClusterKeys) -> Result<Vec<Edition>, StoreError> {
    let all = TxnOp::get(keys.editions(), Some(GetOptions::new().with_prefix()));
    let answer = session.transact(&Txn::new().and_then([TxnOp::get(keys.last_updated(), None), all])).await?;
    let mut found = found(&answer);
    let last_updated = found.next().and_then(|mut found| found.pop());
    let entries = found.next().unwrap_or_default();
    let edition = |entry: &KeyValue| {
        let number = entry.key_str().ok()?.rsplit('/').next()?.parse().ok()?;
        // An edition that a later version of maestro has written may be unreadable, but its key tells its number.
        let known: Edition = serde_json::from_slice(entry.value()).unwrap_or_default();
        Some(Edition { number, ..known })
    };
    let mut editions: Vec<Edition> = entries.iter().rev().filter_map(edition).collect();
    let Some(last_updated) = last_updated else { return Ok(editions) };
    let newest = entries.last().filter(|entry| entry.mod_revision() == last_updated.mod_revision());
    if let Some(present) = editions.first_mut().filter(|_| newest.is_some()) {
        present.is_present = true;
    } else {
        let seconds = last_updated.value_str().ok().and_then(|text| text.parse::<f64>().ok()).unwrap_or_default();
        let origin = Origin { at_ms: (seconds * 1e3) as u64, ..Origin::default() };
        editions.insert(0, Edition { number: after(&editions), is_present: true, origin, ..Edition::default() });
    }
    Ok(editions)
}

fn after(editions: &[Edition]) -> u32 {
    editions.first().map_or(1, |newest| newest.number + 1)
}

impl EtcdStore {
    /// The YAML of an edition of the cluster `prefix`; `None` if etcd does not have it.
    ///
    /// # Errors
    ///
    /// [`StoreError::InvalidPrefix`], [`StoreError::NotText`], and those of a connection.
    pub async fn yaml(&self, prefix: &str, edition: u32) -> Result<Option<String>, StoreError> {
        let root = ClusterKeys::new(prefix)?.yaml(edition);
        let found = get(&self.session(), root.as_bytes(), &GetOptions::new().with_prefix()).await?;
        let parts = found.iter().flat_map(|found| found.kvs()).flat_map(|part| part.value());
        let text = String::from_utf8(parts.copied().collect()).map_err(|_| StoreError::NotText { key: root })?;
        Ok(Some(text).filter(|text| !text.is_empty()))
    }
}

/// Writes the YAML of the edition that a save makes. Returns what has to be written when the save is completed, so that
/// the edition is there. `before` is the cluster that readers have until then, if it can be read, and `change` what the
/// save changes for them.
///
/// If another program has saved the configuration from before, that becomes an edition as well, with a YAML made from
/// its keys.
pub(super) async fn prepare(
    writer: &mut Writer<'_>,
    draft: &Draft<'_>,
    before: Option<&Cluster>,
    change: &Difference<'_>,
) -> Result<Vec<TxnOp>, StoreError> {
    let keys = writer.keys;
    let mut earlier = read(writer.session, keys).await?;
    let is_of_another_program = |newest: &Edition| newest.is_present && newest.yaml_bytes == 0;
    let foreign = earlier.first().is_some_and(is_of_another_program).then(|| earlier.remove(0));
    if change.is_empty()
        && let Some(present) = earlier.first().filter(|newest| newest.is_present)
    {
        // It stays the present one if it is written together with `last_updated`.
        return Ok(vec![put(keys, present)]);
    }
    let mut made = Vec::new();
    if let Some(foreign) = foreign.filter(|_| !change.is_empty()) {
        let yaml = before.map(spec::write).unwrap_or_default();
        made.push((Edition { yaml_bytes: yaml.len(), ..foreign }, yaml));
    }
    let number = made.first().map_or(after(&earlier), |(foreign, _)| foreign.number + 1);
    made.push((Edition { number, ..drafted(draft, before, change) }, draft.yaml.to_owned()));
    write_yaml(writer, &made).await?;

    let made: Vec<Edition> = made.into_iter().map(|(edition, _)| edition).collect();
    let oldest = oldest_kept(made.iter().rev().chain(&earlier));
    let too_old = [(keys.edition(0), keys.edition(oldest)), (keys.yaml(0), keys.yaml(oldest))];
    let too_old = too_old.map(|(start, end)| delete_range(start, end));
    Ok(made.iter().map(|edition| put(keys, edition)).chain(too_old).collect())
}

/// Writes the YAML of new editions, the oldest first.
async fn write_yaml(writer: &mut Writer<'_>, editions: &[(Edition, String)]) -> Result<(), StoreError> {
    let keys = writer.keys;
    if let Some((first, _)) = editions.first() {
        // A save that did not end may have left parts.
        writer.write(vec![delete_range(keys.yaml(first.number), behind(&keys.yamls()))]).await?;
    }
    let parts = editions.iter().flat_map(|(edition, yaml)| {
        let parts = yaml.as_bytes().chunks(PART_BYTES).enumerate();
        parts.map(|(part, text)| (format!("{}{part:03}", keys.yaml(edition.number)), Some(text)))
    });
    for batch in batches(parts, None) {
        writer.write(batch).await?;
    }
    Ok(())
}

/// The edition that a load makes, without its number.
fn drafted(draft: &Draft<'_>, before: Option<&Cluster>, change: &Difference<'_>) -> Edition {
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
    TxnOp::put(keys.edition(edition.number), serde_json::to_string(edition).unwrap_or_default(), None)
}
