//! A cursor for reading a key tree. It tracks its key for error messages.

use std::borrow::Cow;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;

use super::LayoutError;
use crate::config::yaml::diagnostic::{Position, Report};
use crate::config::yaml::fields::Fields;
use crate::config::yaml::node::{Entry, Node, Value};
use crate::config::yaml::record::Record;
use crate::config_store::tree;
use crate::util::hostlist::{Hostlist, MAX_BYTES};
use crate::util::{Name, boolean};

#[derive(Clone)]
pub(super) struct Cursor<'t> {
    key: String,
    /// `None` if the tree has no node at this key.
    node: Option<&'t tree::Node<'t>>,
    /// The memory that the expanded hostlists of the tree use so far, including the objects built from them.
    expanded_bytes: Rc<Cell<usize>>,
}

impl<'t> Cursor<'t> {
    pub(super) fn root(node: &'t tree::Node<'t>) -> Cursor<'t> {
        Cursor { key: String::new(), node: Some(node), expanded_bytes: Rc::default() }
    }

    /// Returns a cursor for the child `segment`.
    pub(super) fn at(&self, segment: &str) -> Cursor<'t> {
        let node = self.node_at(segment);
        let key = if self.key.is_empty() { segment.to_owned() } else { format!("{}/{segment}", self.key) };
        Cursor { key, node, expanded_bytes: Rc::clone(&self.expanded_bytes) }
    }

    fn node_at(&self, segment: &str) -> Option<&'t tree::Node<'t>> {
        self.node?.branch()?.get(segment)
    }

    /// Returns the value of the child `segment` without building its key, which only error messages need.
    fn leaf_at(&self, segment: &str) -> Option<&'t str> {
        self.node_at(segment)?.leaf()
    }

    /// Returns the segment and cursor of each child, sorted by segment.
    pub(super) fn children(&self) -> impl Iterator<Item = (&'t str, Cursor<'t>)> {
        let below = self.node.and_then(tree::Node::branch);
        below.into_iter().flat_map(|below| below.keys()).map(|segment| (&**segment, self.at(segment)))
    }

    pub(super) fn named(&self) -> impl Iterator<Item = (Name, Cursor<'t>)> {
        self.children().map(|(segment, cursor)| (Name::from(segment), cursor))
    }

    /// Reads each child with `read`, in segment order.
    pub(super) fn each<T, C: FromIterator<T>>(
        &self,
        mut read: impl FnMut(&Cursor<'t>, Name) -> Result<T, LayoutError>,
    ) -> Result<C, LayoutError> {
        self.named().map(|(name, cursor)| read(&cursor, name)).collect()
    }

    pub(super) fn exists(&self) -> bool {
        self.node.is_some()
    }

    /// Returns the value, if this node is a leaf.
    pub(super) fn leaf(&self) -> Option<&'t str> {
        self.node?.leaf()
    }

    pub(super) fn text(&self, segment: &str) -> Option<String> {
        self.leaf_at(segment).map(str::to_owned)
    }

    pub(super) fn required(&self, segment: &str) -> Result<String, LayoutError> {
        self.text(segment).ok_or_else(|| LayoutError::Missing { key: self.at(segment).key })
    }

    pub(super) fn boolean(&self, segment: &str) -> Result<Option<bool>, LayoutError> {
        self.parse(segment, |text| if text == "None" { Ok(false) } else { boolean::parse(text) })
    }

    pub(super) fn port(&self, segment: &str) -> Result<u16, LayoutError> {
        let port =
            self.parse(segment, |text| text.parse().map_err(|_| format!("`{text}` is not a valid port number")))?;
        port.ok_or_else(|| LayoutError::Missing { key: self.at(segment).key })
    }

    /// Expands the hostlist in the child `segment`, or returns no names if it is missing. `bytes_each` is the size of
    /// the object that the caller builds per name, which counts toward the memory limit.
    pub(super) fn names(&self, segment: &str, bytes_each: usize) -> Result<Vec<Name>, LayoutError> {
        let Some(hostlist) = self.hostlist(segment) else { return Ok(Vec::new()) };
        let names = self.expand(&hostlist, bytes_each).map_err(|message| self.at(segment).invalid(message))?;
        Ok(names.into_iter().map(Name::from).collect())
    }

    /// Returns the text that [`tree::WriteCursor::put_hostlist`] has written.
    pub(super) fn hostlist(&self, segment: &str) -> Option<String> {
        self.text(segment).or_else(|| {
            let parts = self.at(&format!("{segment}{}", tree::PARTS_SUFFIX));
            parts.exists().then(|| parts.children().filter_map(|(_, part)| part.leaf()).collect())
        })
    }

    /// Expands the name of a group as a hostlist. The cursor must point to that group.
    pub(super) fn members(&self, group: &Name) -> Result<Vec<Name>, LayoutError> {
        let names = self.expand(group, 0).map_err(|message| self.invalid(message))?;
        Ok(names.into_iter().map(Name::from).collect())
    }

    fn expand(&self, text: &str, bytes_each: usize) -> Result<Vec<String>, String> {
        let list = Hostlist::parse(text).map_err(|error| format!("{error} in `{text}`"))?;
        let bytes = list.bytes().saturating_add(list.count().saturating_mul(bytes_each));
        let expanded = self.expanded_bytes.get().saturating_add(bytes);
        if expanded > MAX_BYTES {
            return Err(format!(
                "the cluster's hostlists exceed the size limit when `{text}` is expanded. Check their ranges"
            ));
        }
        self.expanded_bytes.set(expanded);
        Ok(list.expand())
    }

    /// Reads the declared keys of a record, with the same parser as for a YAML file.
    pub(super) fn record<R: Record>(&self) -> Result<R, LayoutError> {
        let report = Report::for_etcd();
        let document = document(self.node, &mut 0);
        let record = Fields::of(&document, R::WHAT, &report).and_then(|fields| R::of(&fields));
        let Some(error) = report.into_diagnostics().into_iter().next() else {
            return record.ok_or_else(|| self.invalid("required subkeys are missing"));
        };
        let key = self.key_of_line(&mut { error.position.line }).unwrap_or_default();
        // Strip the last key segment from the message, because the error shows the full key.
        let segment = format!("`{}`: ", key.rsplit('/').next().unwrap_or_default());
        let message = error.message.trim_prefix(&segment).to_owned();
        Err(LayoutError::Invalid { key, message })
    }

    /// Returns the key to which [`document`] assigned the number `line`.
    fn key_of_line(&self, line: &mut usize) -> Option<String> {
        *line -= 1;
        if *line == 0 { Some(self.key.clone()) } else { self.children().find_map(|(_, below)| below.key_of_line(line)) }
    }

    /// Returns the values of all leaf children except those in `except`.
    pub(super) fn map_except(&self, except: &[&str]) -> BTreeMap<String, String> {
        let values = self.children().filter(|(segment, _)| !except.contains(segment));
        values.filter_map(|(segment, cursor)| Some((segment.to_owned(), cursor.leaf()?.to_owned()))).collect()
    }

    pub(super) fn invalid(&self, message: impl Into<String>) -> LayoutError {
        LayoutError::Invalid { key: self.key.clone(), message: message.into() }
    }

    fn parse<T>(&self, segment: &str, parse: impl Fn(&str) -> Result<T, String>) -> Result<Option<T>, LayoutError> {
        self.leaf_at(segment).map(parse).transpose().map_err(|message| self.at(segment).invalid(message))
    }
}

/// Converts a subtree to a YAML document in which each node has its own line number.
fn document(node: Option<&tree::Node<'_>>, lines: &mut usize) -> Node {
    *lines += 1;
    let position = Position { line: *lines, column: 1 };
    let value = match node {
        None => Value::Absent,
        Some(tree::Node::Leaf(text)) => Value::Text((*text).to_owned()),
        Some(tree::Node::Branch(below)) if below.keys().next().is_some_and(|segment| tree::is_index(segment)) => {
            Value::List(below.values().map(|item| document(Some(item), lines)).collect())
        }
        Some(tree::Node::Branch(below)) => {
            let entry = |(segment, node): (&Cow<'_, str>, &tree::Node<'_>)| {
                let value = document(Some(node), lines);
                Entry { key: (&**segment).into(), key_position: value.position, value }
            };
            Value::Map(below.iter().map(entry).collect())
        }
    };
    Node::new(position, value)
}
