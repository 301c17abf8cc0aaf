//! What a node's data lacks. The status finds that, and the record of gaps keeps it.

use serde::{Deserialize, Serialize};

use super::Code;

/// The extent of a node's missing data, and the code of the cause.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Lack {
    pub extent: Extent,
    pub code: Code,
}

/// Where gaps overlap, the first of these counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Extent {
    NoData,
    /// Some metric sets, some samples or some stores are affected.
    Partial,
    Unknown,
}
