//! Looks up many keys of a map in one pass.

use std::collections::{BTreeMap, btree_map};
use std::iter::Peekable;

/// Finds keys that are requested in ascending order. For most of a map's keys, walking through the map in step is much
/// faster than a search for each key.
pub(crate) struct SortedLookup<'m, K, V>(Peekable<btree_map::Iter<'m, K, V>>);

impl<'m, K: Ord, V> SortedLookup<'m, K, V> {
    pub(crate) fn new(map: &'m BTreeMap<K, V>) -> Self {
        SortedLookup(map.iter().peekable())
    }

    /// Returns the value of a key, which must be greater than the keys of all earlier calls.
    pub(crate) fn get(&mut self, key: &K) -> Option<&'m V> {
        while let Some((found, value)) = self.0.next_if(|(found, _)| *found <= key) {
            if found == key {
                return Some(value);
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn finds_what_a_search_finds(
            map in prop::collection::btree_map(0..20u8, any::<u8>(), 0..20),
            keys in prop::collection::btree_set(0..20u8, 0..20),
        ) {
            let mut lookup = SortedLookup::new(&map);
            for key in &keys {
                prop_assert_eq!(lookup.get(key), map.get(key));
            }
        }
    }
}
