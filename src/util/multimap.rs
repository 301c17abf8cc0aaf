//! A read-only map from a name to several values.

use super::Name;

/// Maps names to lists of values. Unlike a map of vectors, it needs no allocation per name, which matters with one
/// entry for each of 30,000 daemons.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MultiMap<V> {
    /// The name of each value, sorted.
    names: Vec<Name>,
    values: Vec<V>,
}

impl<V> MultiMap<V> {
    /// Returns the values of a name, in the order in which they were collected.
    pub(crate) fn get(&self, name: &Name) -> &[V] {
        let start = self.names.partition_point(|other| other < name);
        let count = self.names[start..].iter().take_while(|other| *other == name).count();
        &self.values[start..start + count]
    }
}

impl<V> Default for MultiMap<V> {
    fn default() -> MultiMap<V> {
        MultiMap { names: Vec::new(), values: Vec::new() }
    }
}

impl<V> FromIterator<(Name, V)> for MultiMap<V> {
    fn from_iter<I: IntoIterator<Item = (Name, V)>>(pairs: I) -> MultiMap<V> {
        let mut pairs: Vec<(Name, V)> = pairs.into_iter().collect();
        pairs.sort_by(|(one, _), (other, _)| one.cmp(other));
        let (names, values) = pairs.into_iter().unzip();
        MultiMap { names, values }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_of_a_name_keep_their_order() {
        let pairs = [("n10", 3), ("n2", 2), ("n10", 1), ("n1", 4)];
        let map: MultiMap<u8> = pairs.into_iter().map(|(name, value)| (name.into(), value)).collect();
        let found = ["n1", "n2", "n3", "n10", "n11"].map(|name| map.get(&name.into()));
        assert_eq!(found, [&[4][..], &[2], &[], &[3, 1], &[]]);
    }
}
