//! An in-memory copy of the etcd keys of one cluster, updated from watch events. A large cluster has hundreds of
//! thousands of keys, and rereading them would dominate the time that a change takes.

use std::collections::BTreeSet;
use std::sync::Arc;

use etcd_client::EventType;

use super::read::Contents;
use crate::config_store::etcd_keys::ClusterKeys;
use crate::config_store::packed::PackedTree;
use crate::config_store::{Snapshot, Tree};

/// All keys and values of a cluster at one revision, which may be in the middle of a save.
#[derive(Debug)]
pub(super) struct Mirror {
    /// The keys and values. Empty while they are compressed in `packed`.
    tree: Arc<Tree>,
    packed: Option<PackedTree>,
    revision: i64,
    /// The sections (first key segments) that were written since the last configuration that the watch delivered.
    /// `None` if the mirror was not created from that configuration.
    written_sections: Option<BTreeSet<String>>,
    /// Whether nothing has been written or deleted since the last save.
    is_saved: bool,
}

/// A new configuration, and where it differs from the previous one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ConfigUpdate {
    pub(super) snapshot: Snapshot,
    /// The sections (first key segments) that may differ from the previous configuration, or `None` if unknown.
    pub(super) sections: Option<BTreeSet<String>>,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct KeyEvent<'e> {
    revision: i64,
    key: &'e [u8],
    /// The text that was written; `None` if the key was deleted.
    text: Option<&'e [u8]>,
}

impl<'e> KeyEvent<'e> {
    pub(super) fn of(event: &'e etcd_client::Event) -> Option<KeyEvent<'e>> {
        let entry = event.kv()?;
        let text = (event.event_type() == EventType::Put).then(|| entry.value());
        Some(KeyEvent { revision: entry.mod_revision(), key: entry.key(), text })
    }
}

/// How much of a configuration etcd has lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lost {
    All,
    Part,
}

/// A key or value is not valid UTF-8, so the mirror cannot store it.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct NotText;

impl Mirror {
    /// Creates an in-memory copy of the last configuration that the watch delivered.
    pub(super) fn of_snapshot(snapshot: &Snapshot) -> Mirror {
        let tree = Arc::clone(&snapshot.tree);
        Mirror {
            tree,
            packed: None,
            revision: snapshot.revision,
            written_sections: Some(BTreeSet::new()),
            is_saved: true,
        }
    }

    /// Creates a mirror of `contents`, at the revision of the read.
    pub(super) fn of_contents(contents: Contents) -> Mirror {
        let is_saved = contents.last_updated.is_some();
        Mirror {
            tree: Arc::new(contents.tree),
            packed: None,
            revision: contents.revision,
            written_sections: None,
            is_saved,
        }
    }

    /// Packs the tree to save memory until the next event, unless a save is in progress.
    pub(super) fn pack(&mut self) {
        if self.is_saved && self.packed.is_none() {
            self.packed = Some(PackedTree::from(&*std::mem::take(&mut self.tree)));
        }
    }

    fn unpack(&mut self) {
        if let Some(packed) = self.packed.take() {
            self.tree = Arc::new(packed.unpack());
        }
    }

    /// Returns how much of the configuration is lost, or `None` if etcd holds exactly what the last save wrote.
    pub(super) fn lost(&self) -> Option<Lost> {
        let how_much = if self.tree.is_empty() { Lost::All } else { Lost::Part };
        (!self.is_saved).then_some(how_much)
    }

    /// The revision up to which the mirror has all changes.
    pub(super) fn revision(&self) -> i64 {
        self.revision
    }

    /// Applies watch events, which must be all events of one or more revisions, in order. Events that the mirror
    /// already contains are ignored. Returns the configuration as of the last save that the events complete, without
    /// later writes.
    ///
    /// # Errors
    ///
    /// [`NotText`], after which the mirror is unusable.
    pub(super) fn apply<'e>(
        &mut self,
        keys: &ClusterKeys,
        events: impl IntoIterator<Item = KeyEvent<'e>>,
    ) -> Result<Option<ConfigUpdate>, NotText> {
        self.unpack();
        let known = self.revision;
        let mut saved = None;
        let mut update: Option<ConfigUpdate> = None;
        for KeyEvent { revision, key, text } in events.into_iter().filter(|event| event.revision > known) {
            if let Some(saved) = saved.take_if(|saved| *saved < revision) {
                update = Some(self.make_update(saved, update));
            }
            self.revision = self.revision.max(revision);
            if key == keys.last_updated_key().as_bytes() {
                // Deleting `last_updated` does not complete a save.
                saved = text.map(|_| revision).or(saved);
                self.is_saved = text.is_some();
                continue;
            }
            let Some(relative) = keys.relative_key(key) else { continue };
            let relative = str::from_utf8(relative).map_err(|_| NotText)?;
            self.is_saved = saved == Some(revision);
            let section = relative.split('/').next().unwrap_or(relative);
            if let Some(written_sections) =
                self.written_sections.as_mut().filter(|written_sections| !written_sections.contains(section))
            {
                written_sections.insert(section.to_owned());
            }
            let tree = Arc::make_mut(&mut self.tree);
            match text {
                Some(text) => tree.insert(relative.to_owned(), str::from_utf8(text).map_err(|_| NotText)?.to_owned()),
                None => tree.remove(relative),
            };
        }
        Ok(match saved {
            Some(saved) => Some(self.make_update(saved, update)),
            None => update,
        })
    }

    /// Returns the current contents as an update. `undelivered` is a superseded update, whose changed sections
    /// are merged in.
    fn make_update(&mut self, revision: i64, undelivered: Option<ConfigUpdate>) -> ConfigUpdate {
        let mut sections = self.written_sections.replace(BTreeSet::new());
        if let Some(undelivered) = undelivered {
            sections = sections.zip(undelivered.sections).map(|(later, before)| &later | &before);
        }
        ConfigUpdate { snapshot: Snapshot { tree: Arc::clone(&self.tree), revision }, sections }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// The operations of one transaction on a few keys; `None` deletes. Some complete a save.
    type Transaction = (Vec<(String, Option<String>)>, bool);

    fn transactions() -> impl Strategy<Value = Vec<Transaction>> {
        let operation = ("[a-c]/[a-c]", proptest::option::weighted(0.7, "[xyz]"));
        let operations = proptest::collection::btree_map(operation.0, operation.1, 0..4);
        let transaction = (operations.prop_map(|operations| operations.into_iter().collect()), any::<bool>());
        proptest::collection::vec(transaction, 0..20)
    }

    fn keys() -> ClusterKeys {
        ClusterKeys::new("orion").unwrap()
    }

    /// An event as owned values: revision, key, text.
    type Owned = (i64, String, Option<String>);

    fn borrowed(event: &Owned) -> KeyEvent<'_> {
        KeyEvent { revision: event.0, key: event.1.as_bytes(), text: event.2.as_deref().map(str::as_bytes) }
    }

    fn events_of(revision: i64, (operations, saves): &Transaction) -> Vec<Owned> {
        let keys = keys();
        let mut events: Vec<Owned> =
            operations.iter().map(|(key, text)| (revision, keys.absolute_key(key), text.clone())).collect();
        if *saves {
            // Not necessarily the last of its transaction.
            events.insert(events.len() / 2, (revision, keys.last_updated_key(), Some("1.0".to_owned())));
        }
        events
    }

    proptest! {
        /// However etcd batches the events, each batch yields the contents as of its last completed save.
        #[test]
        fn update_matches_the_contents_at_the_last_save(
            transactions in transactions(),
            batch_sizes in proptest::collection::vec(1usize..6, 20),
        ) {
            let start = Snapshot { tree: Arc::new([("a/a".to_owned(), "x".to_owned())].into()), revision: 10 };
            let mut mirror = Mirror::of_snapshot(&start);
            let mut truth = (*start.tree).clone();
            let mut delivered = truth.clone();
            let mut revision = start.revision;
            let mut rest = transactions.as_slice();
            for size in batch_sizes {
                let (batch, later) = rest.split_at(size.min(rest.len()));
                rest = later;
                let mut events = Vec::new();
                let mut expected = None;
                for transaction in batch {
                    revision += 1;
                    events.extend(events_of(revision, transaction));
                    for (key, text) in &transaction.0 {
                        match text {
                            Some(text) => truth.insert(key.clone(), text.clone()),
                            None => truth.remove(key),
                        };
                    }
                    if transaction.1 {
                        expected = Some(Snapshot { tree: Arc::new(truth.clone()), revision });
                    }
                }
                let update = mirror.apply(&keys(), events.iter().map(borrowed)).unwrap();
                mirror.pack();
                prop_assert_eq!(update.as_ref().map(|update| &update.snapshot), expected.as_ref());
                if let Some(update) = update {
                    let sections = update.sections.unwrap();
                    let missed = differing(&delivered, &update.snapshot.tree).find(|section| !sections.contains(*section));
                    prop_assert_eq!(missed, None);
                    delivered = (*update.snapshot.tree).clone();
                }
            }
            mirror.unpack();
            prop_assert_eq!(&*mirror.tree, &truth);
        }
    }

    /// Returns the sections that differ.
    fn differing<'t>(before: &'t Tree, after: &'t Tree) -> impl Iterator<Item = &'t str> {
        let keys = before.keys().chain(after.keys());
        keys.filter(|key| before.get(*key) != after.get(*key)).filter_map(|key| key.split('/').next())
    }

    #[test]
    fn only_sections_that_were_written_to_count_as_changed() {
        let start = Snapshot { tree: Arc::default(), revision: 1 };
        let mut mirror = Mirror::of_snapshot(&start);
        let written_sections: &[(i64, &[u8])] =
            &[(2, b"/orion/plugins/a"), (3, b"/orion/last_updated"), (4, b"/orion/daemons/b/c")];
        let events =
            written_sections.iter().map(|(revision, key)| KeyEvent { revision: *revision, key, text: Some(b"1") });
        let update = mirror.apply(&keys(), events).unwrap().unwrap();
        assert_eq!(update.sections, Some(["plugins".to_owned()].into()));
        let saved = KeyEvent { revision: 5, key: b"/orion/last_updated", text: Some(b"2") };
        let update = mirror.apply(&keys(), [saved]).unwrap().unwrap();
        assert_eq!(update.sections, Some(["daemons".to_owned()].into()));
    }

    /// After a full read, the mirror may differ from the last delivered configuration.
    #[test]
    fn first_update_after_a_full_read_has_unknown_sections() {
        let mut mirror =
            Mirror { written_sections: None, ..Mirror::of_snapshot(&Snapshot { tree: Arc::default(), revision: 1 }) };
        for (revision, sections) in [(2, None), (3, Some(BTreeSet::new()))] {
            let saved = KeyEvent { revision, key: b"/orion/last_updated", text: Some(b"1") };
            assert_eq!(mirror.apply(&keys(), [saved]).unwrap().unwrap().sections, sections);
        }
    }

    #[test]
    fn invalid_utf8_is_rejected() {
        let start = Snapshot { tree: Arc::default(), revision: 1 };
        for (key, text) in [(&b"/orion/\xff"[..], &b"x"[..]), (b"/orion/a", b"\xff")] {
            let event = KeyEvent { revision: 2, key, text: Some(text) };
            assert_eq!(Mirror::of_snapshot(&start).apply(&keys(), [event]), Err(NotText));
        }
    }
}
