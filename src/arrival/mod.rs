//! Whether the metric sets of a cluster arrive, level by level.
//!
//! maestro looks at what aggregators have of their producers, and compares that with the level below. All time stamps
//! of a set come from the clock of its sampler, so no clocks are compared. The first place where a set is lost is told.
//! [`crate::ldmsd::operations::arrival`] says how each cause shows.

mod copies;
mod loss_estimate;
mod memory;
mod rule;
mod sampling;
mod stores;
#[cfg(test)]
mod tests;
mod words;

pub use copies::{Copies, Copy, Shown};
pub use memory::{most_producers, shortage};
pub use rule::{Arrived, Cause, Level, Missing, StoreFault, is_late};
pub use sampling::{Amiss, Habits, Sampling};
pub use stores::{judge, schemas_of};
pub use words::{Lack, lacks};

pub use loss_estimate::{GapEstimate, newest_arrived};
