//! Whether the metric sets of a cluster arrive, level by level.
//!
//! maestro looks at what aggregators have of their producers, and compares that with the level below. All time stamps
//! of a set come from the clock of its sampler, so no clocks are compared. The first place where a set is lost is told.
//! [`crate::ldmsd::operations::arrival`] says how each cause shows.

mod collection;
mod copies;
mod loss_estimate;
mod memory;
mod messages;
mod sampling;
mod storage;
#[cfg(test)]
mod tests;

pub use collection::{Arrived, Cause, Level, Missing, StoreFault, is_late};
pub use copies::{ProducerProgress, SetCopies, SetCopy};
pub use memory::{memory_warning, producer_limits};
pub use messages::{MissingSets, group_by_cause};
pub use sampling::{PluginStats, SamplingFault, SamplingTracker};
pub use storage::{find_missing_sets, schemas_of};

pub use loss_estimate::{GapEstimate, newest_arrived};
