//! The use of an aggregator's memory for metric sets.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::ldmsd::status::SetMemory;

/// How much of its memory for metric sets an aggregator uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemoryUse {
    pub used_bytes: u64,
    pub total_bytes: u64,
}

impl From<SetMemory> for MemoryUse {
    fn from(memory: SetMemory) -> MemoryUse {
        MemoryUse { used_bytes: (memory.used_kb * 1024.0) as u64, total_bytes: (memory.total_kb * 1024.0) as u64 }
    }
}

/// `100 of 160 kB (62%)`. As in ldmsd, a kB has 1,024 bytes.
impl fmt::Display for MemoryUse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (unit, bytes) = if self.total_bytes < 100 << 20 { ("kB", 1 << 10) } else { ("MB", 1 << 20) };
        let percent = 100 * self.used_bytes / self.total_bytes.max(1);
        write!(f, "{} of {} {unit} ({percent}%)", self.used_bytes.div_ceil(bytes), self.total_bytes.div_ceil(bytes))
    }
}
