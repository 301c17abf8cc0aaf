//! Reduces the memory of large values: copy-on-write sharing, and collections without spare capacity.

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use litemap::LiteMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A copy-on-write value. Clones share the value until one of them is modified.
///
/// maestro holds several versions of a cluster with tens of thousands of daemons, which differ only in a few intervals
/// and expressions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Shared<T>(Arc<T>);

impl<T: Clone> Shared<T> {
    pub fn into_inner(self) -> T {
        Arc::unwrap_or_clone(self.0)
    }
}

impl<T> From<T> for Shared<T> {
    fn from(value: T) -> Shared<T> {
        Shared(Arc::new(value))
    }
}

impl<T> Deref for Shared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T: Clone> DerefMut for Shared<T> {
    fn deref_mut(&mut self) -> &mut T {
        Arc::make_mut(&mut self.0)
    }
}

impl<'s, T> IntoIterator for &'s Shared<T>
where
    &'s T: IntoIterator,
{
    type Item = <&'s T as IntoIterator>::Item;
    type IntoIter = <&'s T as IntoIterator>::IntoIter;

    fn into_iter(self) -> Self::IntoIter {
        (&*self.0).into_iter()
    }
}

impl<T: FromIterator<I>, I> FromIterator<I> for Shared<T> {
    fn from_iter<It: IntoIterator<Item = I>>(items: It) -> Shared<T> {
        T::from_iter(items).into()
    }
}

impl<T: Serialize> Serialize for Shared<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.serialize(serializer)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Shared<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Shared<T>, D::Error> {
        T::deserialize(deserializer).map(Shared::from)
    }
}

/// A collection that can release its spare capacity. A growing `Vec` allocates at least four elements, and a `BTreeMap`
/// that is filled in key order stays nearly half empty.
pub(crate) trait ShrinkToFit {
    /// Returns the collection without spare capacity.
    fn dense(self) -> Self;
}

impl<K: Ord, V> ShrinkToFit for BTreeMap<K, V> {
    fn dense(self) -> BTreeMap<K, V> {
        self.into_iter().collect()
    }
}

impl<K: Ord, V> ShrinkToFit for LiteMap<K, V> {
    fn dense(self) -> LiteMap<K, V> {
        LiteMap::from_sorted_store_unchecked(self.into_tuple_vec().dense())
    }
}

impl<T> ShrinkToFit for Vec<T> {
    fn dense(self) -> Vec<T> {
        // After `shrink_to_fit`, an allocator may keep up to half of the allocation, so the elements are moved instead.
        let mut dense = Vec::with_capacity(self.len());
        dense.extend(self);
        dense
    }
}
