//! Message templates that describe the start and the end of a condition for any number of daemons, and time formats.

use std::time::{Duration, UNIX_EPOCH};

use humantime::format_rfc3339_seconds;
use jiff::civil::datetime;
use serde::{Deserialize, Serialize};

use crate::util::NameSet;
use crate::util::words::{MAX_RFC3339_TIME_MS, are, pluralize};

/// If a condition began for several daemons within this time, it is reported with a single start time.
pub const TOGETHER_MS: u64 = 5_000;

/// The texts for the start and the end of a condition, for any set of daemons.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageTemplate {
    /// The noun for one daemon, such as `aggregator`.
    pub thing: String,
    /// The qualifier after the noun, such as ` of agg-[1-3]`.
    pub of: String,
    /// The verb phrase for the start of the condition, such as `{are} down`.
    pub begun: String,
    /// The verb phrase for the end of the condition, such as `{are} up again`.
    pub over: String,
    /// Whether a single daemon is named instead of counted.
    pub by_name: bool,
}

impl MessageTemplate {
    /// Creates a template that has no qualifier and always counts its daemons.
    pub fn new(thing: &str, begun: &str, over: &str) -> MessageTemplate {
        let [thing, begun, over] = [thing, begun, over].map(str::to_owned);
        MessageTemplate { thing, begun, over, ..MessageTemplate::default() }
    }

    pub(crate) fn begun(&self, names: &NameSet) -> String {
        self.render(names, &self.begun)
    }

    /// Describes the condition for a number of daemons in any group.
    pub(crate) fn describe_start_without_group(&self, count: usize) -> String {
        MessageTemplate { of: String::new(), ..self.clone() }.render_count(count, &self.begun)
    }

    pub fn over(&self, names: &NameSet) -> String {
        self.render(names, &self.over)
    }

    /// Describes the end of the condition for a number of daemons, without naming them.
    pub(crate) fn describe_end_by_count(&self, count: usize) -> String {
        self.render_count(count, &self.over)
    }

    /// Returns whether the text for `names` contains the name of the only daemon.
    pub(crate) fn names_single_daemon(&self, names: &NameSet) -> bool {
        self.by_name && names.len() == 1
    }

    fn render(&self, names: &NameSet, predicate: &str) -> String {
        match names.first() {
            Some(name) if self.names_single_daemon(names) => format!("{name} {}", predicate.replace("{are}", "is")),
            _ => self.render_count(names.len(), predicate),
        }
    }

    fn render_count(&self, count: usize, predicate: &str) -> String {
        format!("{}{} {}", pluralize(count, &self.thing), self.of, predicate.replace("{are}", are(count)))
    }
}

/// Formats a time as `2026-03-01T19:54:07Z`. A time after the year 9999 is shown as the end of that year.
pub(crate) fn utc(ms: u64) -> String {
    format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(ms.min(MAX_RFC3339_TIME_MS))).to_string()
}

/// Formats a UTC time as `19:54`, or as `2026-03-01 19:54` if it is not today.
pub(crate) fn clock(ms: u64, now_ms: u64) -> String {
    let [then, now] = [ms, now_ms].map(|ms| datetime(1970, 1, 1, 0, 0, 0, 0).saturating_add(Duration::from_millis(ms)));
    then.strftime(if then.date() == now.date() { "%H:%M" } else { "%F %H:%M" }).to_string()
}
