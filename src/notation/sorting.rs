//! Fills maps and sorts lists with little machine code.
//!
//! The standard library compiles its sort anew, some 10 kB, for each comparison and for each iterator that is collected
//! into a `BTreeMap`. That is worth it only for tens of thousands of entries that stay, or are sorted often.

use std::cmp::Ordering;

pub trait Gather: Iterator + Sized {
    /// Like `collect`, one entry after the other.
    fn gather<C: Default + Extend<Self::Item>>(self) -> C {
        let mut all = C::default();
        all.extend(self);
        all
    }
}

impl<I: Iterator> Gather for I {}

/// Like `sort_by` and `sort_by_key`: equal entries stay in their order.
pub trait Arrange<T> {
    fn arrange_by(&mut self, compare: impl Fn(&T, &T) -> Ordering);

    fn arrange_by_key<K: Ord>(&mut self, key: impl Fn(&T) -> K) {
        self.arrange_by(|one, other| key(one).cmp(&key(other)));
    }
}

impl<T> Arrange<T> for [T] {
    fn arrange_by(&mut self, compare: impl Fn(&T, &T) -> Ordering) {
        for (one, other) in swaps(self.len(), &|one, other| compare(&self[one], &self[other])) {
            self.swap(one, other);
        }
    }
}

/// The swaps that sort a list, whose entries are compared by their places.
fn swaps(length: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<(usize, usize)> {
    let mut comes_from: Vec<usize> = (0..length).collect();
    comes_from.sort_by(|one, other| compare(*one, *other));
    let mut swaps = Vec::new();
    for first in 0..length {
        // The entry at `first` is swapped onward until it is in its place.
        let mut at = first;
        while let from = std::mem::replace(&mut comes_from[at], at)
            && from != first
        {
            swaps.push((at, from));
            at = from;
        }
    }
    swaps
}

#[cfg(test)]
proptest::proptest! {
    #[test]
    fn arranges_as_the_standard_library_sorts(mut list: Vec<u8>) {
        let mut arranged = list.clone();
        arranged.arrange_by_key(|number| number / 16);
        list.sort_by_key(|number| number / 16);
        assert_eq!(arranged, list);
    }
}
