//! Fits lists of names to the width of the terminal.

use crate::util::NameSet;
use crate::util::words::compact_hostlist;

/// A list of names gets at least this many characters, however narrow the terminal is.
const MIN_WIDTH: usize = 16;
const ELLIPSIS: &str = "...";

/// Formats the name lists of one overview, and records whether any of them had to be truncated.
#[derive(Default)]
pub(super) struct NameLists {
    pub(super) is_any_truncated: bool,
}

impl NameLists {
    /// Returns the names as a hostlist for a narrow column beside the count. The list is cut only between ranges.
    pub(super) fn fit_ranges(&mut self, names: &NameSet, width: Option<usize>) -> String {
        let list = compact_hostlist(names, None);
        let Some(width) = width.filter(|width| list.chars().count() > *width) else { return list };
        let mut ends = list.match_indices(',').map(|(comma, _)| comma + 1);
        let Some(first) = ends.next() else { return list };
        let end = ends.take_while(|end| end + ELLIPSIS.len() <= width).last().unwrap_or(first);
        self.is_any_truncated = true;
        format!("{}{ELLIPSIS}", &list[..end])
    }
}

/// Returns the width that remains for names after `used` characters.
pub(super) fn room(width: Option<usize>, used: usize) -> Option<usize> {
    width.map(|width| width.saturating_sub(used).max(MIN_WIDTH))
}
