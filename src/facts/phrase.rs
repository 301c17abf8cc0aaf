//! How the same is told of one daemon, of many, and when it is over.

use std::time::{Duration, UNIX_EPOCH};

use humantime::format_rfc3339_seconds;
use serde::{Deserialize, Serialize};

use crate::notation::NameSet;
use crate::notation::words::{LATEST_MS, are, many};

/// Times that are closer together are told as one.
pub const TOGETHER_MS: u64 = 5_000;

/// How something is told of several names, as long as it is so and when it is over.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Phrase {
    /// `aggregator`, and ` of agg-[1-3]`.
    pub thing: String,
    pub of: String,
    /// `{are} down`, and `{are} up again`.
    pub begun: String,
    pub over: String,
    /// Of one alone, it is told by its name.
    pub by_name: bool,
}

impl Phrase {
    /// How something is told of all that are such a `thing`.
    pub fn new(thing: &str, begun: &str, over: &str) -> Phrase {
        let [thing, begun, over] = [thing, begun, over].map(str::to_owned);
        Phrase { thing, begun, over, ..Phrase::default() }
    }

    pub fn begun(&self, names: &NameSet) -> String {
        self.say(names, &self.begun)
    }

    /// Describes the condition for a number of daemons in any group.
    pub fn begun_anywhere(&self, count: usize) -> String {
        Phrase { of: String::new(), ..self.clone() }.so_many(count, &self.begun)
    }

    pub fn over(&self, names: &NameSet) -> String {
        self.say(names, &self.over)
    }

    /// The end for so many, without a name.
    pub fn over_for(&self, count: usize) -> String {
        self.so_many(count, &self.over)
    }

    /// Whether the words for these have the name of the only one.
    pub fn has_name_of(&self, names: &NameSet) -> bool {
        self.by_name && names.len() == 1
    }

    fn say(&self, names: &NameSet, predicate: &str) -> String {
        match names.first().filter(|_| self.has_name_of(names)) {
            Some(name) => format!("{name} {}", predicate.replace("{are}", "is")),
            None => self.so_many(names.len(), predicate),
        }
    }

    fn so_many(&self, count: usize, predicate: &str) -> String {
        format!("{}{} {}", many(count, &self.thing), self.of, predicate.replace("{are}", are(count)))
    }
}

/// `2026-03-01T19:54:07Z`. A time after the year 9999 is shown as the end of that year.
pub(crate) fn utc(ms: u64) -> String {
    format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(ms.min(LATEST_MS))).to_string()
}

/// `19:54`, or `2026-03-01 19:54` if that is not today.
pub(crate) fn clock(ms: u64, now_ms: u64) -> String {
    let [then, now] = [ms, now_ms].map(utc);
    let (day, time) = then.split_once('T').unwrap_or_default();
    let time = time.get(..5).unwrap_or_default();
    if now.starts_with(day) { time.to_owned() } else { format!("{day} {time}") }
}
