//! Builds the document tree from the events of `saphyr_parser`, resolving aliases and merge keys within the limits.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::rc::Rc;

use saphyr_parser::{Event, Parser, ScalarStyle, Span};

use super::limits::{MAX_BYTES, MAX_MERGED_ENTRIES, MAX_NODES, check_tokens, too_large};
use crate::config::yaml::diagnostic::Position;
use crate::config::yaml::node::{Entry, Node, Value};
use crate::config::yaml::syntax::{MAX_DEPTH, SyntaxError, explain, too_deep};

/// Builds the tree from the parser's events, using an explicit stack instead of recursion.
#[derive(Default)]
pub(super) struct Builder {
    open: Vec<Collection>,
    anchors: BTreeMap<usize, Node>,
    /// The interned keys of the document.
    keys: HashSet<Rc<str>>,
    /// The number of entries that YAML merge keys (`<<`) have examined so far.
    merged: usize,
    /// The number of keys and values read so far.
    nodes: u32,
    root: Option<Node>,
}

/// A YAML list or mapping whose end has not been read.
struct Collection {
    position: Position,
    anchor: usize,
    content: Content,
}

enum Content {
    List(Vec<Node>),
    Map { entries: Vec<Entry>, merges: Vec<Node>, key: Option<Key> },
}

/// A key whose value has not been read yet.
struct Key {
    text: Rc<str>,
    position: Position,
    merges: bool,
}

impl Builder {
    pub(super) fn build(mut self, text: &str, may_hold_secrets: impl Fn() -> bool) -> Result<Node, SyntaxError> {
        check_tokens(text)?;
        let mut parser = Parser::new_from_str(text);
        let mut end = Position { line: 1, column: 1 };
        while let Some(next) = parser.next_event() {
            let (event, span) = next.map_err(|error| explain(&error, text, may_hold_secrets()))?;
            end = start_of(span);
            self.on_event(event, end)?;
        }
        Ok(self.root.unwrap_or_else(|| Node::new(end, Value::Absent)))
    }

    fn on_event(&mut self, event: Event<'_>, position: Position) -> Result<(), SyntaxError> {
        match event {
            Event::Nothing | Event::StreamStart | Event::StreamEnd | Event::DocumentEnd => Ok(()),
            Event::DocumentStart(_) if self.root.is_some() => Err(SyntaxError::new(
                position,
                "the file contains more than one YAML document",
                "remove this `---`, and merge the two documents",
            )),
            Event::DocumentStart(_) => Ok(()),
            Event::Alias(anchor) => {
                let value = self.anchors.get(&anchor).map(|node| Rc::clone(&node.value)).ok_or_else(|| {
                    SyntaxError::new(
                        position,
                        "this alias refers to a value that contains it",
                        "replace the alias with a value",
                    )
                })?;
                self.add_value(Node { position, value }, false)
            }
            Event::Scalar(text, style, anchor, _) => {
                let plain = style == ScalarStyle::Plain;
                let value = match text.as_ref() {
                    "" | "~" | "null" | "Null" | "NULL" if plain => Value::Absent,
                    text => Value::Text(text.to_owned()),
                };
                self.close(Node::new(position, value), anchor, plain && text == "<<")
            }
            Event::SequenceStart(anchor, _) => self.open(position, anchor, Content::List(Vec::new())),
            Event::MappingStart(anchor, _) => {
                let content = Content::Map { entries: Vec::new(), merges: Vec::new(), key: None };
                self.open(position, anchor, content)
            }
            Event::SequenceEnd | Event::MappingEnd => {
                // The parser sends an end only after its start.
                let Some(collection) = self.open.pop() else { return Ok(()) };
                let value = match collection.content {
                    Content::List(mut items) => {
                        items.shrink_to_fit();
                        Value::List(items)
                    }
                    Content::Map { entries, merges, .. } => {
                        let mut entries = self.merge(entries, &merges)?;
                        entries.shrink_to_fit();
                        Value::Map(entries)
                    }
                };
                self.close(Node::new(collection.position, value), collection.anchor, false)
            }
        }
    }

    fn open(&mut self, position: Position, anchor: usize, content: Content) -> Result<(), SyntaxError> {
        if self.open.len() >= MAX_DEPTH {
            return Err(too_deep(position));
        }
        self.open.push(Collection { position, anchor, content });
        Ok(())
    }

    /// Adds a finished value to the tree, and records its anchor. Anchor 0 means that the value has none.
    fn close(&mut self, node: Node, anchor: usize, is_merge_key: bool) -> Result<(), SyntaxError> {
        if anchor != 0 {
            self.anchors.insert(anchor, node.clone());
        }
        self.add_value(node, is_merge_key)
    }

    fn add_value(&mut self, node: Node, is_merge_key: bool) -> Result<(), SyntaxError> {
        let open = self.open.len();
        if node.value.depth as usize + open > MAX_DEPTH {
            return Err(too_deep(node.position));
        }
        self.nodes += 1;
        // An open collection is not measured yet. It has at most one key for each value.
        if self.nodes > 2 * MAX_NODES || node.value.nodes > MAX_NODES || node.value.bytes > MAX_BYTES {
            return Err(too_large(node.position));
        }
        let Some(collection) = self.open.last_mut() else {
            self.root = Some(node);
            return Ok(());
        };
        match &mut collection.content {
            Content::List(items) => items.push(node),
            Content::Map { entries, merges, key } => match key.take() {
                None => {
                    let text = match node.value() {
                        Value::Text(text) => text.as_str(),
                        Value::Absent => "",
                        Value::List(_) | Value::Map(_) => {
                            return Err(SyntaxError::new(
                                node.position,
                                "a key cannot be a list or a mapping",
                                "write `key: value`",
                            ));
                        }
                    };
                    let known = self.keys.get(text).cloned();
                    let text = known.unwrap_or_else(|| Rc::from(text));
                    self.keys.insert(Rc::clone(&text));
                    *key = Some(Key { text, position: node.position, merges: is_merge_key });
                }
                Some(key) if key.merges => merges.push(node),
                Some(key) => entries.push(Entry { key: key.text, key_position: key.position, value: node }),
            },
        }
        Ok(())
    }

    /// Adds the entries of the merged mappings, except those with keys that the mapping already has.
    fn merge(&mut self, mut entries: Vec<Entry>, merges: &[Node]) -> Result<Vec<Entry>, SyntaxError> {
        if merges.is_empty() {
            return Ok(entries);
        }
        let mut named: BTreeSet<Rc<str>> = entries.iter().map(|entry| Rc::clone(&entry.key)).collect();
        for node in merges {
            let sources = match node.value() {
                Value::List(items) => items.as_slice(),
                _ => std::slice::from_ref(node),
            };
            for source in sources {
                let Value::Map(merged) = source.value() else {
                    return Err(SyntaxError::new(
                        source.position,
                        "only mappings can be merged with `<<`",
                        "write the alias of a mapping, such as `<<: *defaults`",
                    ));
                };
                self.merged += merged.len();
                if self.merged > MAX_MERGED_ENTRIES {
                    let message = format!("merge keys (`<<`) copy more than the limit of {MAX_MERGED_ENTRIES} entries");
                    return Err(SyntaxError::new(
                        source.position,
                        message,
                        "merge smaller mappings, or use fewer merge keys",
                    ));
                }
                let fresh: Vec<Entry> = merged.iter().filter(|entry| !named.contains(&entry.key)).cloned().collect();
                named.extend(fresh.iter().map(|entry| Rc::clone(&entry.key)));
                entries.extend(fresh);
            }
        }
        Ok(entries)
    }
}

fn start_of(span: Span) -> Position {
    Position { line: span.start.line(), column: span.start.col() + 1 }
}
