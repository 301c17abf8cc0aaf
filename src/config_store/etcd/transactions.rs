//! Divides the changes of a save into transactions. No two of them have a key in common, so their order does not matter.

use etcd_client::TxnOp;

use super::writer::{OPERATIONS_PER_TRANSACTION, batches, delete_range};
use crate::config_store::etcd_keys::ClusterKeys;
use crate::config_store::{Difference, Tree};

/// The most keys that one range deletes. etcd applies no other write meanwhile.
const MAX_KEYS_PER_RANGE: usize = 10_000;

/// Returns the transactions that turn the keys into the tree `new`, each with the number of keys that it changes.
pub(super) fn transactions<'a>(
    keys: &'a ClusterKeys,
    difference: &'a Difference<'a>,
    new: &Tree,
) -> impl Iterator<Item = (Vec<TxnOp>, usize)> + Send + use<'a> {
    let (ranges, single): (Vec<_>, Vec<_>) = difference
        .removed
        .chunk_by(|(one, _), (next, _)| directory(one) == directory(next))
        .partition(|removed| removed.len() > OPERATIONS_PER_TRANSACTION && has_vanished(removed[0].0, new));
    let mut range_deletions = Vec::new();
    for removed in ranges.into_iter().flat_map(|removed| removed.chunks(MAX_KEYS_PER_RANGE)) {
        let (first, last) = (removed[0].0, removed[removed.len() - 1].0);
        let deletion = delete_range(keys.absolute_key(first), keys.absolute_key(last) + "\0");
        range_deletions.push((vec![deletion], removed.len()));
    }
    let mut changes: Vec<(&str, Option<&str>)> = Vec::new();
    changes.extend(difference.added.iter().map(|&(key, text)| (key, Some(text))));
    changes.extend(difference.changed.iter().map(|change| (change.key, Some(change.new))));
    changes.extend(single.into_iter().flatten().map(|&(key, _)| (key, None)));
    let changes = changes.into_iter().map(|(key, text)| (keys.absolute_key(key), text));
    let counted = |batch: Vec<TxnOp>| {
        let count = batch.len();
        (batch, count)
    };
    batches(changes, None).map(counted).chain(range_deletions)
}

/// Returns the first two segments of a key with the slash that follows, such as `producers/agg-[1-8]/`.
fn directory(key: &str) -> Option<&str> {
    key.match_indices('/').nth(1).map(|(end, _)| &key[..=end])
}

/// Returns whether the tree has no key in the directory of `key`.
fn has_vanished(key: &str, tree: &Tree) -> bool {
    directory(key).is_some_and(|directory| {
        tree.range(directory.to_owned()..).next().is_none_or(|(next, _)| !next.starts_with(directory))
    })
}
