//! Small helpers for the texts of the catalog.

use crate::util::NameSet;
use crate::util::words::{NAMES_WIDTH, compact_hostlist};

/// Returns names as a hostlist that fits into a message.
pub(super) fn list(names: &NameSet) -> String {
    compact_hostlist(names, Some(NAMES_WIDTH))
}

/// Chooses the singular or the plural form for a count.
pub(super) fn plural<'a>(count: usize, one: &'a str, several: &'a str) -> &'a str {
    if count == 1 { one } else { several }
}

pub(super) const SEE_UNLOCK: &str = "See \"Unlock a SOS container\" in the manual (stores.md).";
