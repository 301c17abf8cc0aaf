//! The stored form of the record of gaps: named pages, with one line of JSON for each entry.
//!
//! An entry is a fact about a period, so pages may overlap and repeat each other. A page's name begins with the time of
//! its start. Pages with the list of samplers are separate, because the newest of them outlives the others.

use std::collections::BTreeMap;

use itertools::Itertools;
use serde::{Deserialize, Serialize};

use crate::report::{Code, Extent, Lack};
use crate::util::{NameSet, hostlist};

pub(super) const HOUR_MS: u64 = 3_600_000;
const RETAINED_HOURS: usize = 35 * 24;
/// A page has entries for an hour, and its last look may come a little later.
const PAGE_SPAN_MS: u64 = HOUR_MS + HOUR_MS / 4;
const MAX_TOTAL_BYTES: usize = 32 << 20;
/// A page ends with the line that reaches this size. A value in etcd must stay below 1 MiB.
const PAGE_BYTES: usize = 256 << 10;
/// Keeps a line below 512 KiB, even if no names fold.
const NAMES_PER_LINE: usize = 2_000;
pub(super) const LIST_SUFFIX: &str = "-nodes";

/// The text of each page, by name. A page that a report does not need may have an empty text.
pub type Pages = BTreeMap<String, String>;

/// Times are in milliseconds since the epoch, and `nodes` are hostlists.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Entry {
    /// A leader has looked at the status every `look_ms`.
    Observed { from_ms: u64, until_ms: u64, look_ms: u64 },
    /// Has the fields of a [`GapKind`]. With `serde(flatten)`, each line would be buffered twice.
    Gap {
        from_ms: u64,
        until_ms: u64,
        extent: Extent,
        code: Code,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        drain: Option<String>,
        nodes: String,
    },
    /// The entries with the same time together name all samplers from then on.
    Listed { at_ms: u64, nodes: String },
    /// A loss has ended whose size is unknown.
    Uncounted { at_ms: u64 },
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GapKind {
    pub lack: Lack,
    /// The reason of the nodes' drain, which may be empty; `None` if they were not drained.
    pub drain: Option<String>,
}

impl Entry {
    pub(super) fn gap(from_ms: u64, until_ms: u64, kind: &GapKind, nodes: String) -> Entry {
        let GapKind { lack: Lack { extent, code }, drain } = kind.clone();
        Entry::Gap { from_ms, until_ms, extent, code, drain, nodes }
    }

    pub(super) fn line(&self) -> String {
        serde_json::to_string(self).unwrap_or_default() + "\n"
    }
}

/// Returns the lines of an entry about any number of nodes.
pub(super) fn lines_about(nodes: &NameSet, entry: impl Fn(String) -> Entry) -> Vec<String> {
    nodes.iter().chunks(NAMES_PER_LINE).into_iter().map(|some| entry(hostlist::fold(some)).line()).collect()
}

/// Distributes lines over as many pages as they need.
pub(super) fn paginate<'l>(name: &str, suffix: &str, lines: impl IntoIterator<Item = &'l String>) -> Pages {
    let mut texts: Vec<String> = Vec::new();
    for line in lines {
        match texts.last_mut().filter(|text| text.len() < PAGE_BYTES) {
            Some(text) => text.push_str(line),
            None => texts.push(line.clone()),
        }
    }
    texts.into_iter().enumerate().map(|(part, text)| (format!("{name}-{part}{suffix}"), text)).collect()
}

/// Skips the lines that are damaged, or that a later release has written.
pub(super) fn entries(pages: &Pages) -> impl Iterator<Item = Entry> {
    pages.values().flat_map(|text| text.lines()).filter_map(|line| serde_json::from_str(line).ok())
}

fn start_ms(name: &str) -> u64 {
    name.split('-').next().and_then(|time| time.parse().ok()).unwrap_or(0)
}

/// Returns whether a file is a page, and not one that another program or an interrupted save has left beside them.
pub(crate) fn is_page(name: &str) -> bool {
    start_ms(name) > 0
}

/// Returns the name before which no page sorts that begins at this time or later.
pub(crate) fn first_name_at(at_ms: u64) -> String {
    format!("{at_ms:013}")
}

/// Returns whether a report needs a page if its period begins at `from_ms`. It needs all later pages, because a loss is
/// recorded when it has ended, and all lists, which know the nodes that have been removed.
pub(crate) fn is_needed(name: &str, from_ms: u64) -> bool {
    name.ends_with(LIST_SUFFIX) || start_ms(name).saturating_add(PAGE_SPAN_MS) >= from_ms
}

/// Returns when the record begins. The last list is older than that.
pub(super) fn begin_ms(pages: &Pages) -> Option<u64> {
    pages.keys().filter(|name| !name.ends_with(LIST_SUFFIX)).map(|name| start_ms(name)).min()
}

/// Returns the names of the pages that are too old, or exceed the limit of the size.
///
/// A page is old only if the record also has enough later hours. A clock that is far ahead therefore deletes no more
/// than the hours that it adds.
pub fn expired(pages: &Pages, now_ms: u64) -> Vec<String> {
    let hours = pages.keys().rev().map(|name| start_ms(name) / HOUR_MS).dedup().nth(RETAINED_HOURS);
    let oldest_hour = hours.unwrap_or(0).min((now_ms / HOUR_MS).saturating_sub(RETAINED_HOURS as u64));
    let mut bytes = 0;
    let is_kept = |(name, text): &(&String, &String)| {
        bytes += text.len();
        bytes <= MAX_TOTAL_BYTES && start_ms(name) / HOUR_MS >= oldest_hour
    };
    let old: Vec<&String> = pages.iter().rev().skip_while(is_kept).map(|(name, _)| name).collect();
    let last_list_ms = old.iter().find(|name| name.ends_with(LIST_SUFFIX)).map(|name| start_ms(name));
    let is_last_list = |name: &&String| name.ends_with(LIST_SUFFIX) && Some(start_ms(name)) == last_list_ms;
    old.into_iter().filter(|name| !is_last_list(name)).cloned().collect()
}
