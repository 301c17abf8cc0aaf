//! Converts between a tree of strings and the flat keys and values of a key-value store.
//!
//! The segments of a path are joined by `/`. Within a segment, `/` is escaped as `%2F`, and `%` as `%25`. Lists are
//! branches with the segments `000000`, `000001`, ….

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use litemap::LiteMap;
use serde_yaml::Value;

use crate::config::yaml::record::{Form, Record};
use crate::config::yaml::text::plain;
use crate::util::encoding::{escape, unescape};

/// Keys and values. Keys are relative to the prefix of the cluster, without a leading slash.
pub type Tree = BTreeMap<String, String>;

/// The maximum number of segments in a key: more than any cluster needs, and few enough for recursive traversal.
const MAX_DEPTH: usize = 100;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TreeError {
    /// A key that is a value and a branch at once.
    #[error("key `{0}` has both a value and subkeys")]
    ValueAndBranch(String),
    /// A key with so many segments that maestro cannot have written it.
    #[error("key `{0}` is nested more than {MAX_DEPTH} levels deep")]
    TooDeep(String),
}

/// A tree whose paths are split into segments.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Node<'t> {
    Leaf(&'t str),
    /// The children, by unescaped path segment.
    Branch(Branch<'t>),
}

/// A compact map, because each daemon has several branches with only a few children each.
pub(crate) type Branch<'t> = LiteMap<Cow<'t, str>, Node<'t>>;

impl<'t> Node<'t> {
    pub(crate) fn leaf(&self) -> Option<&'t str> {
        match self {
            Node::Leaf(value) => Some(value),
            Node::Branch(_) => None,
        }
    }

    pub(crate) fn branch(&self) -> Option<&Branch<'t>> {
        match self {
            Node::Leaf(_) => None,
            Node::Branch(below) => Some(below),
        }
    }
}

/// Builds the nested tree from flat entries, which must be sorted by key.
pub(crate) fn unflatten<'t>(
    entries: impl IntoIterator<Item = (&'t String, &'t String)>,
) -> Result<Node<'t>, TreeError> {
    let mut root = Branch::new();
    let mut entries = entries.into_iter().peekable();
    while let Some((key, value)) = entries.next() {
        if key.matches('/').count() >= MAX_DEPTH {
            return Err(TreeError::TooDeep(key.chars().take(200).collect()));
        }
        let path = parent_path(key);
        let branch = branch_at(&mut root, path).ok_or_else(|| TreeError::ValueAndBranch(key.clone()))?;
        insert(branch, key, value)?;
        // Most keys have the same parent as the previous key.
        while let Some((key, value)) = entries.next_if(|(next, _)| parent_path(next) == path) {
            insert(branch, key, value)?;
        }
    }
    Ok(Node::Branch(root))
}

/// Returns a key without its last segment, or `None` if it has only one segment.
fn parent_path(key: &str) -> Option<&str> {
    key.rsplit_once('/').map(|(path, _)| path)
}

/// Returns the branch at `path`, creating it if necessary. Returns `None` if the path runs into a leaf.
fn branch_at<'n, 't>(root: &'n mut Branch<'t>, path: Option<&'t str>) -> Option<&'n mut Branch<'t>> {
    path.into_iter().flat_map(|path| path.split('/')).map(unescape).try_fold(root, |branch, segment| {
        if !branch.contains_key(&*segment) {
            branch.insert(segment.clone(), Node::Branch(Branch::new()));
        }
        match branch.get_mut(&*segment) {
            Some(Node::Branch(below)) => Some(below),
            _ => None,
        }
    })
}

/// Inserts the value of `key` into its parent `branch`.
fn insert<'t>(branch: &mut Branch<'t>, key: &'t str, value: &'t str) -> Result<(), TreeError> {
    let last = key.rsplit_once('/').map_or(key, |(_, last)| last);
    // Two keys can stand for the same path if one of them is not escaped as maestro does it.
    match branch.insert(unescape(last), Node::Leaf(value)) {
        None => Ok(()),
        Some(_) => Err(TreeError::ValueAndBranch(key.to_owned())),
    }
}

/// A cursor for writing to a tree.
pub(crate) struct WriteCursor<'t> {
    entries: &'t mut Vec<(String, String)>,
    path: String,
}

/// A key and its value can each have a hostlist, and etcd refuses a request of more than 1.5 MiB.
pub(super) const MAX_HOSTLIST_BYTES: usize = 750 << 10;
pub(super) const PARTS_SUFFIX: &str = "_parts";

impl WriteCursor<'_> {
    /// Returns the tree that `write` writes. A later value for a key replaces an earlier one.
    pub(crate) fn build(write: impl FnOnce(&mut WriteCursor<'_>)) -> Tree {
        // Sorting once is faster than inserting each key, and fills the nodes of the tree.
        let mut entries = Vec::new();
        write(&mut WriteCursor { entries: &mut entries, path: String::new() });
        entries.into_iter().collect()
    }

    /// Returns a cursor for the child `segment`.
    pub(crate) fn at(&mut self, segment: &str) -> WriteCursor<'_> {
        let segment = escape(segment);
        let path = if self.path.is_empty() { segment.into_owned() } else { [&self.path, "/", &segment].concat() };
        WriteCursor { entries: self.entries, path }
    }

    /// Sets the value at the cursor.
    pub(crate) fn set(self, value: impl Display) {
        self.entries.push((self.path, value.to_string()));
    }

    pub(crate) fn put(&mut self, segment: &str, value: impl Display) {
        self.at(segment).set(value);
    }

    /// Like [`WriteCursor::put`], but divides a hostlist that is too long for etcd over the list `<segment>_parts`.
    pub(crate) fn put_hostlist(&mut self, segment: &str, hostlist: &str) {
        if hostlist.len() <= MAX_HOSTLIST_BYTES {
            return self.put(segment, hostlist);
        }
        let mut rest = hostlist;
        let parts = std::iter::from_fn(|| {
            let part;
            (part, rest) = rest.split_at(rest.floor_char_boundary(MAX_HOSTLIST_BYTES));
            Some(part).filter(|part| !part.is_empty())
        });
        self.put_list(&format!("{segment}{PARTS_SUFFIX}"), parts);
    }

    pub(crate) fn put_some(&mut self, segment: &str, value: &Option<impl Display>) {
        if let Some(value) = value {
            self.put(segment, value);
        }
    }

    pub(crate) fn put_all(&mut self, entries: impl IntoIterator<Item = (impl AsRef<str>, impl Display)>) {
        entries.into_iter().for_each(|(segment, value)| self.put(segment.as_ref(), value));
    }

    /// Writes a list, calling `put` with the cursor of each item.
    pub(crate) fn put_each<T>(
        &mut self,
        segment: &str,
        items: impl IntoIterator<Item = T>,
        put: impl Fn(WriteCursor<'_>, T),
    ) {
        let mut list = self.at(segment);
        for (index, item) in items.into_iter().enumerate() {
            put(list.at(&format!("{index:06}")), item);
        }
    }

    /// Writes the declared keys of a record, which are the same as in a YAML file.
    pub(crate) fn put_record(&mut self, record: &impl Record, form: Form) {
        record.entries(form).into_iter().for_each(|(key, value)| self.at(key).set_value(value));
    }

    fn set_value(mut self, value: Value) {
        match value {
            Value::Sequence(items) => {
                (0..).zip(items).for_each(|(index, item)| self.at(&format!("{index:06}")).set_value(item));
            }
            Value::Mapping(entries) if !entries.is_empty() => {
                entries.into_iter().for_each(|(key, value)| self.at(&plain(key)).set_value(value));
            }
            value => self.set(plain(value)),
        }
    }

    pub(crate) fn put_list(&mut self, segment: &str, values: impl IntoIterator<Item = impl Display>) {
        self.put_each(segment, values, |cursor, value| cursor.set(value));
    }
}

/// Returns whether a segment is a list index.
pub(super) fn is_index(segment: &str) -> bool {
    segment.len() == 6 && segment.bytes().all(|byte| byte.is_ascii_digit())
}

/// The changes that turn one tree into another. Every list is in key order.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Difference<'a> {
    /// Keys that only the new tree has, with their texts.
    pub added: Vec<(&'a str, &'a str)>,
    pub changed: Vec<Change<'a>>,
    /// Keys that only the old tree has, with their texts.
    pub removed: Vec<(&'a str, &'a str)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Change<'a> {
    /// The key, relative to the cluster's prefix.
    pub key: &'a str,
    pub old: &'a str,
    pub new: &'a str,
}

impl<'a> Difference<'a> {
    pub(crate) fn between(old: &'a Tree, new: &'a Tree) -> Difference<'a> {
        let mut difference = Difference::default();
        let mut old = old.iter().map(|(key, text)| (key.as_str(), text.as_str())).peekable();
        for (key, new_text) in new.iter().map(|(key, text)| (key.as_str(), text.as_str())) {
            difference.removed.extend(std::iter::from_fn(|| old.next_if(|(old_key, _)| *old_key < key)));
            match old.next_if(|(old_key, _)| *old_key == key) {
                None => difference.added.push((key, new_text)),
                Some((_, old_text)) if old_text != new_text => {
                    difference.changed.push(Change { key, old: old_text, new: new_text });
                }
                Some(_) => {}
            }
        }
        difference.removed.extend(old);
        difference
    }

    /// Returns the first segments of all keys that differ.
    pub(crate) fn sections(&self) -> BTreeSet<String> {
        let keys = self.added.iter().chain(&self.removed).map(|(key, _)| *key);
        let keys = keys.chain(self.changed.iter().map(|change| change.key));
        let sections: BTreeSet<&str> = keys.filter_map(|key| key.split('/').next()).collect();
        sections.into_iter().map(str::to_owned).collect()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(crate) fn len(&self) -> usize {
        self.added.len() + self.changed.len() + self.removed.len()
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use proptest::prelude::*;

    use super::*;

    /// A node that owns its strings.
    #[derive(Debug, Clone, PartialEq)]
    enum OwnedNode {
        Leaf(String),
        Branch(BTreeMap<String, OwnedNode>),
    }

    impl From<&Node<'_>> for OwnedNode {
        fn from(node: &Node<'_>) -> OwnedNode {
            match node {
                Node::Leaf(value) => OwnedNode::Leaf((*value).to_owned()),
                Node::Branch(below) => {
                    OwnedNode::Branch(below.iter().map(|(segment, node)| (segment.to_string(), node.into())).collect())
                }
            }
        }
    }

    fn flatten(root: &BTreeMap<String, OwnedNode>) -> Tree {
        fn write(branch: &BTreeMap<String, OwnedNode>, cursor: &mut WriteCursor<'_>) {
            for (segment, node) in branch {
                match node {
                    OwnedNode::Leaf(value) => cursor.put(segment, value.as_str()),
                    OwnedNode::Branch(below) => write(below, &mut cursor.at(segment)),
                }
            }
        }
        WriteCursor::build(|cursor| write(root, cursor))
    }

    #[test]
    fn value_with_subkeys_is_an_error() {
        for keys in [["a", "a/b"], ["a/b", "a/b/c"]] {
            let tree: Tree = keys.iter().map(|key| ((*key).into(), "x".into())).collect();
            assert_eq!(unflatten(&tree), Err(TreeError::ValueAndBranch(keys[1].into())));
        }
        let between: Tree = ["a", "a-", "a/b"].iter().map(|key| ((*key).into(), "x".into())).collect();
        assert!(unflatten(&between).is_err());
    }

    #[test]
    fn deeply_nested_key_is_an_error() {
        let tree: Tree = [("a/".repeat(1_000_000), "x".into())].into();
        assert_matches!(unflatten(&tree), Err(TreeError::TooDeep(_)));
    }

    fn branch() -> impl Strategy<Value = BTreeMap<String, OwnedNode>> {
        let leaf = "[a-z/%]{0,4}".prop_map(OwnedNode::Leaf);
        let nodes = leaf.prop_recursive(4, 24, 4, |inner| {
            prop::collection::btree_map("[a-b/%25F]{1,4}", inner, 1..4).prop_map(OwnedNode::Branch)
        });
        prop::collection::btree_map("[a-b/%25F]{1,4}", nodes, 0..4)
    }

    proptest! {
        #[test]
        fn flattening_round_trips(root in branch()) {
            let tree = flatten(&root);
            prop_assert_eq!(OwnedNode::from(&unflatten(&tree).unwrap()), OwnedNode::Branch(root));
        }
    }

    /// Generates trees from few keys and values, so that two trees overlap in both.
    fn any_tree() -> impl Strategy<Value = Tree> {
        proptest::collection::btree_map("[a-d]/[a-d]", "[xyz]", 0..16)
    }

    fn apply(difference: &Difference<'_>, tree: &Tree) -> Tree {
        let mut tree = tree.clone();
        for (key, text) in &difference.added {
            assert!(tree.insert((*key).to_owned(), (*text).to_owned()).is_none(), "{key} was there already");
        }
        for change in &difference.changed {
            assert_eq!(tree.insert(change.key.to_owned(), change.new.to_owned()).as_deref(), Some(change.old));
        }
        for (key, text) in &difference.removed {
            assert_eq!(tree.remove(*key).as_deref(), Some(*text));
        }
        tree
    }

    proptest! {
        #[test]
        fn difference_turns_the_old_tree_into_the_new_one(old in any_tree(), new in any_tree()) {
            prop_assert_eq!(apply(&Difference::between(&old, &new), &old), new);
        }
    }
}
