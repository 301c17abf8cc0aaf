//! Finds the expressions that may match a name, without trying each of them.

use std::collections::BTreeSet;

use foldhash::HashMap;

use super::METACHARACTERS;
use super::lists::listed_names;

/// Numbered items with expressions, by the text with which their matches begin. A file can have an item for each node.
#[derive(Debug, Default)]
pub(crate) struct PrefixIndex {
    items: HashMap<String, Vec<usize>>,
    /// The lengths of the keys of `items`.
    lengths: BTreeSet<usize>,
}

impl PrefixIndex {
    /// Adds an item that can only match the names that one of its expressions matches, or that begin with such a name.
    pub(crate) fn add(&mut self, item: usize, expressions: &[String]) {
        for prefix in expressions.iter().flat_map(|expression| prefixes(expression)) {
            self.lengths.insert(prefix.len());
            self.items.entry(prefix).or_default().push(item);
        }
    }

    /// Returns the items that may match a name, in ascending order.
    pub(crate) fn candidates(&self, name: &str) -> Vec<usize> {
        let prefixes = self.lengths.range(..=name.len()).filter_map(|length| name.get(..*length));
        let mut found: Vec<usize> = prefixes.filter_map(|prefix| self.items.get(prefix)).flatten().copied().collect();
        found.sort_unstable();
        found.dedup();
        found
    }
}

/// Returns texts with one of which each match begins. The empty text is always right.
pub(crate) fn prefixes(expression: &str) -> Vec<String> {
    listed_names(expression).unwrap_or_else(|| {
        let anchored = expression.strip_prefix('^').filter(|rest| !rest.contains('|')).unwrap_or_default();
        let (literal, rest) =
            anchored.split_at(anchored.find(|c| METACHARACTERS.contains(c)).unwrap_or(anchored.len()));
        let mut prefix = literal.to_owned();
        // A repetition can make the last character optional.
        if rest.starts_with(['*', '?', '{', '+']) {
            prefix.pop();
        }
        vec![prefix]
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::simulation::PosixRegex;

    #[test]
    fn only_items_with_a_common_beginning_are_candidates() {
        let mut index = PrefixIndex::default();
        for (item, expression) in ["^r1n[0-9]+$", "^r2n[0-9]+$", "^(r1n1|r2n1)$", "n1"].into_iter().enumerate() {
            index.add(item, &[expression.to_owned()]);
        }
        assert_eq!(index.candidates("r1n1"), [0, 2, 3]);
        assert_eq!(index.candidates("r2n7"), [1, 3]);
    }

    proptest! {
        #[test]
        fn expression_that_matches_is_a_candidate(
            expression in r"\^?([ab]{1,2}|[*+?.|$]|\{0\}|\(a\|b\)|\[ab\]){0,4}",
            name in "[ab]{0,4}",
        ) {
            let mut index = PrefixIndex::default();
            index.add(0, std::slice::from_ref(&expression));
            if PosixRegex::new(&expression).is_ok_and(|regex| regex.is_match(&name)) {
                prop_assert_eq!(index.candidates(&name), [0]);
            }
        }
    }
}
