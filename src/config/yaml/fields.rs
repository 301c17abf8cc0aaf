//! Reads the keys of a YAML mapping by name, and reports those that are missing, unknown or misspelled.
//!
//! An invalid value is reported and reads as `None`, so that the caller continues and finds the other errors too.

use std::cell::RefCell;

use super::diagnostic::{Position, Report, nearest};
use super::field::{Field, list_of, text_of};
use super::names::{Names, names_of, warn_about_invalid_hosts};
use super::nesting;
use super::node::{Entry, Node, Value};
use crate::util::{ParseError, Permission};

pub(crate) struct Fields<'d> {
    pub(crate) position: Position,
    /// The name of the mapping in messages, such as `an updater`.
    what: &'static str,
    entries: Vec<&'d Entry>,
    queried: RefCell<Vec<&'static str>>,
    /// Keys that are not reported as unknown, because they were accepted or already reported as misspelled.
    handled: RefCell<Vec<&'d str>>,
    pub(crate) report: &'d Report,
}

#[cfg(test)]
thread_local! {
    /// The keys that readers have queried, each with its mapping. The guide must list all of them.
    pub(crate) static QUERIED_KEYS: RefCell<std::collections::BTreeSet<(&'static str, &'static str)>> =
        RefCell::default();
}

impl<'d> Fields<'d> {
    /// Returns the fields of `node`. Reports duplicate keys, and a node that is not a mapping.
    pub(crate) fn of(node: &'d Node, what: &'static str, report: &'d Report) -> Option<Fields<'d>> {
        let Value::Map(map) = node.value() else {
            report.error(node.position, format!("{what} must be a mapping"), "write lines of the form `key: value`");
            return None;
        };
        let mut entries: Vec<&Entry> = Vec::with_capacity(map.len());
        let mut sorted: Vec<&Entry> = map.iter().collect();
        // The sort is stable: the first of equal keys stays first.
        sorted.sort_by(|a, b| a.key.cmp(&b.key));
        for group in sorted.chunk_by(|a, b| a.key == b.key) {
            for duplicate in &group[1..] {
                report.error(
                    duplicate.key_position,
                    format!("duplicate key `{}` (first used on line {})", duplicate.key, group[0].key_position.line),
                    "remove one of the two keys",
                );
            }
            entries.push(group[0]);
        }
        Some(Fields {
            position: node.position,
            what,
            entries,
            queried: RefCell::default(),
            handled: RefCell::default(),
            report,
        })
    }

    /// Returns the value of a key, or `None` if the key is missing or empty.
    pub(crate) fn get(&self, key: &'static str) -> Option<&'d Node> {
        if !self.queried.borrow().contains(&key) {
            self.queried.borrow_mut().push(key);
        }
        #[cfg(test)]
        QUERIED_KEYS.with_borrow_mut(|queried| queried.insert((self.what, key)));
        let index = self.entries.binary_search_by(|entry| (*entry.key).cmp(key)).ok()?;
        Some(&self.entries[index].value).filter(|node| node.value() != &Value::Absent)
    }

    /// Returns the value of a key or of a misspelling of that key. A misspelling is reported, but its value is used, so
    /// that it causes no further errors in the rest of the file.
    pub(crate) fn get_or_misspelled(&self, key: &'static str) -> Option<&'d Node> {
        let value = self.get(key);
        if value.is_some() || self.has(key) {
            return value;
        }
        if let Some(entry) = self.entries.iter().find(|entry| self.report_if_joined(entry, key)) {
            self.handled.borrow_mut().push(&entry.key);
            return None;
        }
        let typo = self.entries.iter().find(|entry| nearest(&entry.key, [key]).is_some())?;
        self.report_typo(typo, key);
        self.handled.borrow_mut().push(&typo.key);
        Some(&typo.value).filter(|node| node.value() != &Value::Absent)
    }

    /// Returns the position of a key's value, or that of the mapping if there is no value.
    pub(crate) fn value_position(&self, key: &'static str) -> Position {
        self.get(key).map_or(self.position, |node| node.position)
    }

    pub(crate) fn require(&self, key: &'static str) -> Option<&'d Node> {
        let value = self.get_or_misspelled(key);
        let is_typo = |typo: &&str| typo.starts_with(key) || nearest(typo, [key]).is_some();
        if value.is_some() || self.handled.borrow().iter().any(is_typo) {
            return value;
        }
        if let Some(blank) = self.entries.iter().find(|entry| &*entry.key == key) {
            self.report.error(
                blank.key_position,
                format!("`{key}` has no value"),
                format!("write a value after `{key}:`"),
            );
        } else {
            self.report.error(
                self.position,
                format!("missing key `{key}` in {}", self.what),
                format!("add `{key}: …`"),
            );
        }
        value
    }

    pub(crate) fn text_or_alias(&self, key: &'static str, alias: &'static str) -> Option<&'d str> {
        self.text(key).or(self.text(alias))
    }

    pub(crate) fn text(&self, key: &'static str) -> Option<&'d str> {
        text_of(self.get(key)?, key, self.report)
    }

    pub(crate) fn owned_text(&self, key: &'static str) -> Option<String> {
        self.text(key).map(str::to_owned)
    }

    pub(crate) fn field(&self, key: &'static str) -> Option<Field<'d>> {
        Some(Field { node: self.get(key)?, key, report: self.report })
    }

    pub(crate) fn parsed<T>(&self, key: &'static str, parse: fn(&str) -> Result<T, ParseError>) -> Option<T> {
        self.field(key)?.parsed(parse)
    }

    pub(crate) fn permission(&self, key: &'static str) -> Option<Permission> {
        self.parsed(key, Permission::parse)
    }

    pub(crate) fn boolean(&self, key: &'static str) -> Option<bool> {
        self.field(key)?.boolean()
    }

    /// Reads a hostlist or a sequence of hostlists.
    pub(crate) fn names(&self, key: &'static str) -> Option<Names> {
        names_of(self.get(key)?, key, self.report)
    }

    pub(crate) fn required_names(&self, key: &'static str) -> Option<Names> {
        names_of(self.require(key)?, key, self.report)
    }

    /// Reads `hosts` as a hostlist or a sequence of hostlists, and warns about invalid characters.
    pub(crate) fn hosts(&self) -> Option<Names> {
        let hosts = self.names("hosts")?;
        warn_about_invalid_hosts(&hosts, self.report);
        Some(hosts)
    }

    pub(crate) fn required_hosts(&self) -> Option<Names> {
        self.require("hosts")?;
        self.hosts()
    }

    /// Returns the items of a value that is a sequence or a single item. A missing key has no items.
    pub(crate) fn items(&self, key: &'static str) -> &'d [Node] {
        self.get(key).and_then(|node| list_of(node, key, self.report)).unwrap_or_default()
    }

    /// Reads each item of a value, which may be a sequence or a single item, with `read`.
    pub(crate) fn each<T, I: IntoIterator<Item = T>>(
        &self,
        key: &'static str,
        read: impl Fn(&Node, &Report) -> I,
    ) -> Vec<T> {
        self.items(key).iter().flat_map(|item| read(item, self.report)).collect()
    }

    /// Returns the entries of the mapping whose keys no reader has asked for yet.
    pub(crate) fn others(&self) -> impl Iterator<Item = &'d Entry> {
        let known = |key: &str| self.queried.borrow().contains(&key) || self.handled.borrow().contains(&key);
        self.entries.iter().copied().filter(move |entry| !known(&entry.key))
    }

    /// Prevents an entry that is never read from being reported as unknown.
    pub(crate) fn accept(&self, entry: &'d Entry) {
        self.handled.borrow_mut().push(&entry.key);
    }

    /// Reports the keys that have not been queried: a probable typo as an error, any other key as a warning.
    pub(crate) fn report_unknown_keys(&self) {
        // The Python maestro stores additional keys in etcd.
        if self.report.is_from_etcd {
            return;
        }
        for entry in self.others() {
            if !self.report_if_typo(entry, usize::MAX) {
                let known = self.queried.borrow().join(", ");
                let message = format!("unknown key `{}` in {} is ignored", entry.key, self.what);
                self.report.warning(
                    entry.key_position,
                    message,
                    nesting::help(self.what, &entry.key)
                        .unwrap_or_else(|| format!("remove the key, or use one of these keys: {known}")),
                );
            }
        }
    }

    /// Reports an error if the key of `entry` resembles a known key that is missing. The lengths of the two keys may
    /// differ by at most `limit`. Returns whether the entry was reported.
    pub(crate) fn report_if_typo(&self, entry: &Entry, limit: usize) -> bool {
        let queried = self.queried.borrow();
        if queried.iter().any(|key| self.report_if_joined(entry, key)) {
            return true;
        }
        let near = nearest(&entry.key, queried.iter().copied())
            .filter(|near| entry.key.len().abs_diff(near.len()) <= limit && !self.has(near));
        if let Some(near) = near {
            self.report_typo(entry, near);
        }
        near.is_some()
    }

    /// Reports `interval:1s` and `interval 1s`, which YAML reads as a key without a value. Returns whether `entry` was
    /// reported.
    fn report_if_joined(&self, entry: &Entry, key: &str) -> bool {
        let Some(rest) = entry.key.strip_prefix(key) else { return false };
        if entry.value.value() != &Value::Absent || self.has(key) {
            return false;
        }
        let message = match rest.chars().next() {
            Some(':') => format!("missing space after `{key}:`"),
            Some(' ') => format!("missing colon after `{key}`"),
            _ => return false,
        };
        self.report.new_error(entry.key_position, message, format!("write `{key}: …`"));
        true
    }

    fn report_typo(&self, entry: &Entry, near: &str) {
        let message = format!("unknown key `{}` in {}", entry.key, self.what);
        self.report.error(entry.key_position, message, format!("did you mean `{near}`?"));
    }

    fn has(&self, key: &str) -> bool {
        self.entries.iter().any(|entry| &*entry.key == key)
    }
}

/// Returns the entries of a section, which is either a mapping from names to entries or a list of entries that contain
/// their names.
pub(crate) fn named_entries<'n>(
    section: &'n Node,
    what: &'static str,
    report: &'n Report,
) -> Vec<(Option<&'n str>, &'n Node)> {
    match section.value() {
        Value::List(items) => items.iter().map(|item| (None, item)).collect(),
        _ => match Fields::of(section, what, report) {
            Some(fields) => fields.others().map(|entry| (Some(&*entry.key), &entry.value)).collect(),
            None => Vec::new(),
        },
    }
}
