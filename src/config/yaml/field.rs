//! Reads one YAML value as a text, a list, a duration or another type, and reports a value that is invalid.

use super::diagnostic::Report;
use super::node::{Entry, Node, Value};
use super::suggestions::suggestion;
use crate::util::words::pluralize;
use crate::util::{Interval, ParseError, boolean, regex, size};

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

/// Reports a parse error where the text is defined, so that its aliases cause no further errors.
pub(super) fn report_within(node: &Node, text: &str, error: ParseError, whole: &str, report: &Report) {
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

pub(crate) fn parse_port(text: &str) -> Option<u16> {
    text.trim().parse().ok().filter(|port| *port > 0)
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
