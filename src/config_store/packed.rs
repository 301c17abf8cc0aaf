//! Packs a configuration that is not in use into about a third of the memory, by prefix compression of its keys.

use super::Tree;

/// A [`Tree`] packed into one string.
#[derive(Debug)]
pub(super) struct PackedTree {
    /// For each entry, the key without the prefix that it shares with the previous key, followed by the value.
    texts: Box<str>,
    /// For each entry, the lengths in bytes of the shared prefix, the rest of the key, and the value.
    entries: Box<[[u32; 3]]>,
}

impl PackedTree {
    pub(super) fn unpack(&self) -> Tree {
        let mut rest = &*self.texts;
        let mut take = |length: u32| {
            let (taken, tail) = rest.split_at(length as usize);
            rest = tail;
            taken
        };
        let mut key = String::new();
        let entry = |&[shared, own, value]: &[u32; 3]| {
            key.truncate(shared as usize);
            key += take(own);
            (key.clone(), take(value).to_owned())
        };
        self.entries.iter().map(entry).collect()
    }
}

impl From<&Tree> for PackedTree {
    fn from(tree: &Tree) -> PackedTree {
        let mut texts = String::new();
        let mut entries = Vec::with_capacity(tree.len());
        let mut before = "";
        for (key, value) in tree {
            let own = key.char_indices().zip(before.chars()).find(|((_, one), other)| one != other);
            let shared = own.map_or(before.len().min(key.len()), |((at, _), _)| at);
            texts += &key[shared..];
            texts += value;
            entries.push([shared, key.len() - shared, value.len()].map(|length| length as u32));
            before = key;
        }
        PackedTree { texts: texts.into(), entries: entries.into() }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn packing_round_trips(tree in prop::collection::btree_map("[aäb/]{0,5}", "[xü]{0,2}", 0..20)) {
            prop_assert_eq!(PackedTree::from(&tree).unpack(), tree);
        }
    }
}
