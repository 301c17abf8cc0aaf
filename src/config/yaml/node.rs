//! Defines the document tree, whose nodes record their position and their size with aliases resolved.

use std::rc::Rc;

use super::position::Position;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Node {
    /// The position of the value, including its anchor. For an alias, this is the position of the alias.
    pub(crate) position: Position,
    /// Shared by all aliases of one anchor.
    pub(super) value: Rc<MeasuredValue>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Value {
    /// An empty value, `~` or `null`.
    Absent,
    /// A scalar, unquoted and otherwise as written.
    Text(String),
    List(Vec<Node>),
    /// A mapping in file order. Duplicate keys are kept.
    Map(Vec<Entry>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Entry {
    /// Shared by all equal keys.
    pub(crate) key: Rc<str>,
    pub(crate) key_position: Position,
    pub(crate) value: Node,
}

/// A value with its size, including all of its descendants.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct MeasuredValue {
    value: Value,
    /// The position at which the value is defined.
    origin: Position,
    pub(super) nodes: u32,
    pub(super) bytes: u32,
    pub(super) depth: u32,
}

impl Node {
    pub(crate) fn value(&self) -> &Value {
        &self.value.value
    }

    /// Returns the position at which the value is defined, including its anchor. An alias returns that of its anchor.
    pub(crate) fn origin(&self) -> Position {
        self.value.origin
    }

    /// Returns the bytes of text in the value, with its aliases resolved.
    pub(crate) fn bytes(&self) -> usize {
        self.value.bytes as usize
    }

    /// Returns this node and all of its descendants, breadth first.
    pub(crate) fn all(&self) -> Vec<&Node> {
        let mut all = vec![self];
        let mut next = 0;
        while let Some(node) = all.get(next).copied() {
            next += 1;
            match node.value() {
                Value::List(items) => all.extend(items),
                Value::Map(entries) => all.extend(entries.iter().map(|entry| &entry.value)),
                Value::Absent | Value::Text(_) => {}
            }
        }
        all
    }

    pub(crate) fn new(position: Position, value: Value) -> Node {
        let own = MeasuredValue { nodes: 1, bytes: 0, depth: 1, origin: position, value: Value::Absent };
        let saturated = |bytes: usize| u32::try_from(bytes).unwrap_or(u32::MAX);
        let with = |sum: MeasuredValue, child: &Node, key_bytes: usize| MeasuredValue {
            nodes: sum.nodes.saturating_add(child.value.nodes),
            bytes: sum.bytes.saturating_add(child.value.bytes).saturating_add(saturated(key_bytes)),
            depth: sum.depth.max(child.value.depth + 1),
            ..sum
        };
        let sum = match &value {
            Value::Absent => own,
            Value::Text(text) => MeasuredValue { bytes: saturated(text.len()), ..own },
            Value::List(items) => items.iter().fold(own, |sum, item| with(sum, item, 0)),
            Value::Map(entries) => entries.iter().fold(own, |sum, entry| with(sum, &entry.value, entry.key.len())),
        };
        Node { position, value: Rc::new(MeasuredValue { value, ..sum }) }
    }
}
