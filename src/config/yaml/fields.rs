//! Reads the keys of a YAML mapping by name, and validates their values.
//!
//! An invalid value is reported and reads as `None`, so that the caller continues and finds the other errors too.

use std::cell::RefCell;

use super::diagnostic::{Position, Report, nearest};
use super::tree::{Entry, Node, Value};
use crate::util::hostlist::Hostlist;
use crate::util::typography::Artifact;
use crate::util::words::pluralize;
use crate::util::{Interval, Name, ParseError, Permission, boolean, regex, size};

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

pub(crate) struct Names {
    pub(crate) written: Name,
    pub(crate) list: Vec<Name>,
    pub(crate) position: Position,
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
                    format!("remove the key, or use one of these keys: {known}"),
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

/// Returns the items of a sequence. A scalar or a mapping counts as a single item.
pub(crate) fn items_of(node: &Node) -> &[Node] {
    match node.value() {
        Value::List(items) => items,
        Value::Absent => &[],
        Value::Text(_) | Value::Map(_) => std::slice::from_ref(node),
    }
}

/// Returns the items of a value, like [`items_of`]. Reports an error if the items are written as a mapping of names.
pub(crate) fn list_of<'n>(node: &'n Node, key: &str, report: &Report) -> Option<&'n [Node]> {
    if let Value::Map(entries) = node.value() {
        let is_mapping = |entry: &Entry| matches!(entry.value.value(), Value::Map(_));
        if let Some(first) = entries.first()
            && entries.iter().all(is_mapping)
        {
            let help = format!(
                "start each entry with `- ` before its first key, instead of nesting the entry under `{}:`",
                first.key
            );
            report.error(first.key_position, format!("`{key}` must be a list"), help);
            return None;
        }
    }
    Some(items_of(node))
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

pub(crate) fn text_of<'n>(node: &'n Node, what: &str, report: &Report) -> Option<&'n str> {
    match node.value() {
        Value::Text(text) => Some(text),
        Value::Absent => {
            report.error(node.position, format!("`{what}` is empty"), "write a value, or remove the key");
            None
        }
        Value::List(_) | Value::Map(_) => {
            report.error(
                node.position,
                format!("`{what}` must be a single value"),
                "write one word or a quoted string, not a list or a mapping",
            );
            None
        }
    }
}

/// The value of a YAML key, with the key's name and the report that receives its errors.
#[derive(Clone, Copy)]
pub(crate) struct Field<'d> {
    pub(crate) node: &'d Node,
    pub(crate) key: &'static str,
    pub(crate) report: &'d Report,
}

/// The text that the Python maestro stores for some unset values.
const PYTHON_NONE: &str = "None";

impl<'d> Field<'d> {
    pub(crate) fn text(self) -> Option<&'d str> {
        text_of(self.node, self.key, self.report)
    }

    /// Returns the items of a list. Any other value counts as a single item.
    pub(crate) fn items(self) -> Option<impl Iterator<Item = Field<'d>>> {
        Some(list_of(self.node, self.key, self.report)?.iter().map(move |node| Field { node, ..self }))
    }

    fn error(self, message: impl Into<String>, help: impl Into<String>) {
        self.report.error(self.node.position, message, help);
    }

    /// Parses the value with `parse`, and reports a failure.
    pub(crate) fn parsed<T>(self, parse: fn(&str) -> Result<T, ParseError>) -> Option<T> {
        let text = self.text().filter(|text| !(self.report.is_from_etcd && *text == PYTHON_NONE))?;
        parse(text).map_err(|error| self.error(format!("`{}`: {error}", self.key), error.help)).ok()
    }

    pub(crate) fn interval(self) -> Option<Interval> {
        let interval = self.parsed(Interval::parse)?;
        let text = self.text()?;
        if let Some(intended) = intended_duration(text, &interval, self.key) {
            let message =
                format!("`{}: {text}` means {}", self.key, pluralize(interval.us().unwrap_or_default(), "microsecond"));
            let help = format!("did you mean `{intended}`? A number without a unit is in microseconds");
            match interval.us() {
                Some(..MIN_INTERVAL_US) if self.key == "interval" => {
                    self.report.new_error(self.node.position, message, help);
                }
                _ => self.report.warning(self.node.position, message, help),
            }
        }
        Some(interval)
    }

    pub(crate) fn boolean(self) -> Option<bool> {
        let text = self.text().filter(|text| !(self.report.is_from_etcd && *text == PYTHON_NONE))?;
        let message = || format!("`{}`: `{text}` is not a boolean", self.key);
        boolean::parse(text).map_err(|_| self.error(message(), "write `true` or `false`")).ok()
    }

    /// Reads a size, and returns it as written. A value with a variable is not validated.
    pub(crate) fn size(self) -> Option<String> {
        let text = self.text()?;
        if size::parse(text).is_none() && !text.contains('$') && !self.report.is_from_etcd {
            let help = "write a number of bytes, such as `4096`, `64k` or `1.5M`; `-1` is unlimited";
            self.error(format!("`{}`: `{text}` is not a size", self.key), help);
            return None;
        }
        Some(text.to_owned())
    }

    /// Reads a regular expression, and reports syntax that ldmsd does not accept.
    pub(crate) fn regex(self) -> Option<String> {
        let text = self.text()?;
        if !self.report.is_from_etcd {
            let report_error =
                |m| report_within(self.node, text, m, &format!("regular expression `{text}`"), self.report);
            regex::check(text).map_err(report_error).ok()?;
            warn_about_regex(self.node, text, self.report);
        }
        Some(text.to_owned())
    }

    pub(crate) fn port(self) -> Option<u16> {
        let text = self.text()?;
        let port = parse_port(text);
        if port.is_none() {
            self.error(format!("`{}`: `{text}` is not a port", self.key), "write a number from 1 to 65535");
        }
        port
    }

    /// Reports a word that is not among the `known` words. Always returns `None`.
    pub(crate) fn report_unknown_word<T>(self, message: &str, known: &[&str]) -> Option<T> {
        let quoted: Vec<String> = known.iter().map(|word| format!("`{word}`")).collect();
        let alternatives = quoted.split_last().map(|(last, others)| format!("{} or {last}", others.join(", ")));
        let help = format!("write {}", alternatives.unwrap_or_default());
        self.error(message, suggestion(self.text()?, known.iter().copied(), &help));
        None
    }
}

/// The minimum interval of a sampler or an updater. A shorter interval would occupy a processor on each node.
pub(crate) const MIN_INTERVAL_US: i64 = 1_000;

/// Returns the duration that is probably intended by a bare number that is too small to be in microseconds.
fn intended_duration(text: &str, interval: &Interval, what: &str) -> Option<String> {
    const SUSPICIOUS_BELOW_US: i64 = 10_000;
    let number = interval.us().filter(|us| (1..SUSPICIOUS_BELOW_US).contains(us) && text.parse::<i64>().is_ok())?;
    Some(match number {
        _ if what == "offset" => format!("{number}ms"),
        // The operator probably counted milliseconds.
        _ if number % 1000 == 0 => format!("{}s", number / 1000),
        _ => format!("{number}s"),
    })
}

pub(crate) fn names_of(node: &Node, what: &str, report: &Report) -> Option<Names> {
    let mut written = String::new();
    let mut list = Vec::new();
    let mut is_valid = true;
    for item in items_of(node) {
        let Some(text) = text_of(item, what, report) else {
            is_valid = false;
            continue;
        };
        if report.is_exhausted() {
            return None;
        }
        if what == "ports" && matches!(node.value(), Value::List(_)) && is_bare_range(text) {
            let message = format!("`{text}` is not a port, because YAML reads unquoted brackets as a list");
            report.error(node.position, message, format!("put the range in quotes: \"[{text}]\""));
            return None;
        }
        match Hostlist::parse(text) {
            Ok(names) if report.try_reserve(1, names.bytes(), item.position) => {
                list.extend(report.hostlists.expand(text, &names));
            }
            Ok(_) => is_valid = false,
            Err(error) => {
                report_within(item, text, error, &format!("hostlist `{text}`"), report);
                is_valid = false;
            }
        }
        if !written.is_empty() {
            written.push(',');
        }
        written.push_str(text.trim());
    }
    if is_valid && list.is_empty() {
        report.error(node.position, format!("`{what}` is an empty list"), "write a hostlist, such as `node-[1-8]`");
    }
    (is_valid && !list.is_empty()).then(|| Names { written: written.into(), list, position: node.position })
}

/// Returns whether a text is two port numbers joined by a hyphen.
fn is_bare_range(text: &str) -> bool {
    text.split_once('-').is_some_and(|(first, last)| parse_port(first).is_some() && parse_port(last).is_some())
}

/// Reports a parse error where the text is defined, so that its aliases cause no further errors.
fn report_within(node: &Node, text: &str, error: ParseError, whole: &str, report: &Report) {
    let position = report.within(node.origin(), text, error.offset);
    report.error(position, format!("{error} in {whole}"), error.help);
}

/// Warns about the syntax in a regular expression that does not mean to ldmsd what it seems to mean.
pub(crate) fn warn_about_regex(node: &Node, text: &str, report: &Report) {
    for warning in regex::warnings(text) {
        let position = report.within(node.origin(), text, warning.offset);
        report.warning(position, format!("regular expression `{text}`: {warning}"), warning.help);
    }
}

/// The fix for ClusterShell's `!`, `&` and `^` in a hostlist.
pub(crate) const SET_OPERATION_HELP: &str =
    "ClusterShell set operations are not supported; list the remaining nodes, as in `node-[1-2,4]`";

/// Warns about characters that no host name contains. They indicate the list syntax of another tool, an address with
/// more than the host, or a variable.
fn warn_about_invalid_hosts(hosts: &Names, report: &Report) {
    // Typographic characters get their own warning.
    let is_invalid =
        |c: &char| !c.is_alphanumeric() && !c.is_whitespace() && !"-._:%[],".contains(*c) && Artifact::of(*c).is_none();
    let Some(odd) = hosts.written.chars().find(is_invalid) else { return };
    let help = match odd {
        '$' => "write the host name; maestro does not expand variables in `hosts`",
        '{' | '}' => "write a range as `node-[1-8]`",
        '!' | '^' => SET_OPERATION_HELP,
        ';' | '|' | '&' | '+' => "separate hosts with commas: `node-1,node-2`",
        _ => "write only the host name or IP address",
    };
    report.warning(hosts.position, format!("host `{}` contains the invalid character `{odd}`", hosts.written), help);
}

pub(crate) fn parse_port(text: &str) -> Option<u16> {
    text.trim().parse().ok().filter(|port| *port > 0)
}

/// Returns the element of `words` that equals `word`, ignoring case and surrounding whitespace.
pub(crate) fn find_ignoring_case<'w>(word: &str, words: &[&'w str]) -> Option<&'w str> {
    words.iter().copied().find(|known| known.eq_ignore_ascii_case(word.trim()))
}

/// Formats names for a message, and abbreviates a long list.
pub(crate) fn abbreviated<S: AsRef<str>>(names: &[S]) -> String {
    let quoted = |name: &S| format!("`{}`", name.as_ref());
    match names {
        [first, second, _, .., last] if names.len() > 4 => {
            format!("{}, {}, …, {} ({} in total)", quoted(first), quoted(second), quoted(last), names.len())
        }
        _ => names.iter().map(quoted).collect::<Vec<_>>().join(", "),
    }
}

/// Returns `did you mean …?` if a candidate resembles `word`, and `otherwise` if none does.
pub(crate) fn suggestion<'c>(word: &str, candidates: impl IntoIterator<Item = &'c str>, otherwise: &str) -> String {
    nearest(word, candidates).map_or_else(|| otherwise.to_owned(), |near| format!("did you mean `{near}`?"))
}
