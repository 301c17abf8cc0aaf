//! Serializes values as YAML text.
//!
//! `serde_yaml` writes no anchors, and does not quote words such as `on`, which other parsers read as booleans. It does
//! write tags, so a value that needs an anchor or quotes gets a tag, which is replaced in the finished text.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde_yaml::value::{Tag, TaggedValue};
use serde_yaml::{Mapping, Value};

use crate::util::hostlist;

/// The temporary YAML tag of a hostlist whose repetitions may be replaced by an alias.
const HOSTLIST_TAG: &str = "!names";
/// The temporary YAML tag of a word that needs quotes.
const QUOTED_TAG: &str = "!quoted";

/// A mapping that preserves insertion order.
#[derive(Default)]
pub(crate) struct Map(Mapping);

impl Map {
    pub(crate) fn put(&mut self, key: &str, value: impl Into<Value>) {
        self.0.insert(Value::from(key), value.into());
    }

    pub(crate) fn put_all<'k>(&mut self, entries: impl IntoIterator<Item = (&'k str, Value)>) {
        entries.into_iter().for_each(|(key, value)| self.put(key, value));
    }

    /// Inserts each option with its value unchanged.
    pub(crate) fn put_options<K: AsRef<str>>(&mut self, options: &BTreeMap<K, String>) {
        options.iter().for_each(|(option, value)| self.put(option.as_ref(), scalar(value)));
    }

    /// Inserts a list, unless it is empty.
    pub(crate) fn put_list(&mut self, key: &str, items: impl IntoIterator<Item = Value>) {
        let items: Vec<Value> = items.into_iter().collect();
        if !items.is_empty() {
            self.put(key, items);
        }
    }

    /// Inserts a mapping, unless it is empty.
    pub(crate) fn put_map(&mut self, key: &str, map: Map) {
        if !map.0.is_empty() {
            self.put(key, map);
        }
    }
}

impl From<Map> for Value {
    fn from(Map(mapping): Map) -> Value {
        Value::Mapping(mapping)
    }
}

pub(crate) fn mapping<'k>(entries: impl IntoIterator<Item = (&'k str, Value)>) -> Value {
    let mut map = Map::default();
    map.put_all(entries);
    map.into()
}

/// Returns a scalar. It is unquoted if every YAML parser reads it as the same text or number.
pub(crate) fn scalar(text: impl ToString) -> Value {
    let text = text.to_string();
    match text.parse::<i64>() {
        Ok(number) if number.to_string() == text => Value::from(number),
        _ if is_ambiguous_in_yaml_1_1(&text) => tagged(QUOTED_TAG, &text),
        _ => Value::from(text),
    }
}

/// Returns the text of a scalar without YAML quoting, or an empty string for any other value.
pub(crate) fn plain(value: Value) -> String {
    match value {
        Value::String(text) => text,
        Value::Number(number) => number.to_string(),
        Value::Bool(is_true) => is_true.to_string(),
        Value::Tagged(tagged) => plain(tagged.value),
        _ => String::new(),
    }
}

/// Returns a hostlist as written. Its repetitions in the document become aliases.
pub(crate) fn names(hostlist: impl AsRef<str>) -> Value {
    let hostlist = hostlist.as_ref();
    // A single name is as short as its alias.
    if hostlist.contains(['[', ',']) { tagged(HOSTLIST_TAG, hostlist) } else { scalar(hostlist) }
}

/// Folds names into a hostlist, and returns it as [`names`] does.
pub(crate) fn folded<S: AsRef<str>>(list: impl IntoIterator<Item = S>) -> Value {
    names(hostlist::fold(list))
}

/// Serializes the document, with an empty line between its sections.
pub(crate) fn print(document: Map) -> String {
    let mut document = Value::from(document);
    let mut uses = HashMap::new();
    count_names(&document, &mut uses);
    Anchors { uses, ..Anchors::default() }.assign(&mut document);
    let marked = match serde_yaml::to_string(&document) {
        Ok(text) => text,
        // The values that maestro builds always serialize.
        Err(error) => return format!("# {error}\n"),
    };
    let mut text = String::with_capacity(marked.len());
    for line in marked.lines() {
        if !text.is_empty() && line.starts_with(|first: char| first.is_ascii_alphabetic()) {
            text.push('\n');
        }
        text.push_str(&replace_tag(line).unwrap_or_else(|| line.to_owned()));
        text.push('\n');
    }
    text
}

/// Returns whether YAML 1.1 reads a word as a boolean, a time, a date or a number with underscores.
fn is_ambiguous_in_yaml_1_1(text: &str) -> bool {
    let words = ["y", "n", "yes", "no", "on", "off", "=", "<<"];
    let is_number_like = |byte: u8| byte.is_ascii_digit() || b"_:.-".contains(&byte);
    words.iter().any(|word| text.eq_ignore_ascii_case(word))
        || (text.starts_with(|first: char| first.is_ascii_digit())
            && text.bytes().all(is_number_like)
            && text.contains(['_', ':', '-']))
}

fn tagged(tag: &str, text: &str) -> Value {
    Value::Tagged(Box::new(TaggedValue { tag: Tag::new(tag), value: Value::from(text) }))
}

/// Returns the hostlist of a value that is tagged with [`HOSTLIST_TAG`].
fn tagged_hostlist(value: &Value) -> Option<&str> {
    match value {
        Value::Tagged(tagged) if tagged.tag == HOSTLIST_TAG => tagged.value.as_str(),
        _ => None,
    }
}

fn count_names(value: &Value, uses: &mut HashMap<String, usize>) {
    match value {
        Value::Sequence(items) => items.iter().for_each(|item| count_names(item, uses)),
        Value::Mapping(map) => map.values().for_each(|value| count_names(value, uses)),
        _ => {
            if let Some(names) = tagged_hostlist(value) {
                *uses.entry(names.to_owned()).or_default() += 1;
            }
        }
    }
}

/// Assigns anchors to hostlists that occur more than once.
#[derive(Default)]
struct Anchors {
    /// The number of occurrences of each hostlist.
    uses: HashMap<String, usize>,
    /// The assigned anchors, by hostlist.
    assigned: HashMap<String, String>,
    taken: BTreeSet<String>,
}

impl Anchors {
    fn assign(&mut self, value: &mut Value) {
        match value {
            Value::Sequence(items) => return items.iter_mut().for_each(|item| self.assign(item)),
            Value::Mapping(map) => return map.values_mut().for_each(|value| self.assign(value)),
            _ => {}
        }
        let Some(names) = tagged_hostlist(value).map(str::to_owned) else { return };
        *value = if let Some(anchor) = self.assigned.get(&names) {
            tagged(&format!("!*{anchor}"), "")
        } else if self.uses.get(&names).is_some_and(|uses| *uses > 1) {
            let anchor = self.reserve_anchor(&names);
            let value = tagged(&format!("!&{anchor}"), &names);
            self.assigned.insert(names, anchor);
            value
        } else {
            scalar(&names)
        };
    }

    /// Reserves an unused anchor that is based on the common part of the names: `node` for `node-[1-8]`.
    fn reserve_anchor(&mut self, names: &str) -> String {
        let mut common = String::new();
        let mut inside = false;
        for character in names.chars() {
            match character {
                '[' => inside = true,
                ']' => inside = false,
                _ if inside => {}
                ',' => break,
                character if character.is_ascii_alphanumeric() || character == '_' => common.push(character),
                _ if common.ends_with('-') => {}
                _ => common.push('-'),
            }
        }
        let common = Some(common.trim_matches('-')).filter(|common| !common.is_empty()).unwrap_or("names");
        let mut anchor = common.to_owned();
        let mut number = 1;
        while !self.taken.insert(anchor.clone()) {
            number += 1;
            anchor = format!("{common}-{number}");
        }
        anchor
    }
}

/// Replaces the tag in a line with its quotes, anchor or alias. Returns `None` if the line has no tag of this module.
fn replace_tag(line: &str) -> Option<String> {
    let (key, marked) = line.trim_start_matches(['-', ' ']).split_once('!')?;
    // A `!` marks a tag only at the start of a value. Anywhere else, it is part of a string.
    let is_key = |key: &str| !key.contains([' ', '\'', '"']);
    if !key.is_empty() && !key.strip_suffix(": ").is_some_and(is_key) {
        return None;
    }
    let before = line.strip_suffix(marked)?.strip_suffix('!')?;
    match marked.split_once(' ')? {
        ("quoted", word) => Some(format!("{before}\"{word}\"")),
        (alias, "''") if alias.starts_with('*') => Some(format!("{before}{alias}")),
        (anchor, _) if anchor.starts_with('&') => Some(format!("{before}{marked}")),
        _ => None,
    }
}
