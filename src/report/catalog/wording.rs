//! Small helpers for the texts of the catalog.

use crate::util::NameSet;
pub(super) use crate::util::words::plural;
use crate::util::words::{NAMES_WIDTH, compact_hostlist};

/// Returns names as a hostlist that fits into a message.
pub(super) fn list(names: &NameSet) -> String {
    compact_hostlist(names, Some(NAMES_WIDTH))
}

pub(super) const SEE_UNLOCK: &str = "See \"Unlock a SOS container\" in the manual (stores.html).";
