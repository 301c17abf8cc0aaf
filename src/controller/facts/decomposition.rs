//! What the decomposition files of storage policies need of a metric set.

use std::collections::{BTreeMap, BTreeSet};

/// The decomposition files that can leave a metric set without rows, by path.
pub type Decompositions = BTreeMap<String, Decomposition>;

/// The metrics without which a decomposition produces no row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decomposition {
    Static(BTreeSet<String>),
    /// A `flex` decomposition. Its digests are shortened as in [`crate::ldmsd::status::SetInfo::metrics`].
    ByDigest {
        needs: BTreeMap<u64, BTreeSet<String>>,
        has_fallback: bool,
    },
}
