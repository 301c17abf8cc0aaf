//! Checks that metric sets are sampled, reach each level of aggregators, and are stored.
//!
//! maestro polls the sets that each aggregator holds ([`SetCopies`]) and compares them with the sets upstream
//! ([`find_missing_sets`]). All timestamps of a set come from its sampler's clock, so clocks of different hosts are
//! never compared. A missing set is reported only at the first place where it is lost ([`group_by_cause`]). On
//! samplers, [`SamplingTracker`] detects plugins that have stopped or hang.
//!
//! [`crate::ldmsd::operations::arrival`] describes the symptoms of each [`Cause`].

mod cause;
mod collection;
mod columns;
mod conditions;
mod copies;
mod level;
mod loss_estimate;
mod memory;
mod plugin_stats;
mod policy_filter;
mod sampling;
mod sender_progress;
mod storage;
mod store_progress;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

pub use cause::{Cause, SamplingFault, StoreFault};
pub use collection::is_late;
pub use columns::current_columns;
pub use conditions::{MissingSets, group_by_cause};
pub use copies::{ProducerProgress, SetCopies, SetCopy};
pub use level::{Arrived, Columns, Level, Missing};
pub use loss_estimate::{GapEstimate, newest_arrived};
pub use memory::{memory_warning, producer_limits};
pub use plugin_stats::{NewSample, PluginStats};
pub use policy_filter::schemas_of;
pub use sampling::{OverduePlugin, Restart, SamplingTracker};

/// Returns the metric sets that a group does not collect or does not store, and the sets that have reached it, by name.
pub fn find_missing_sets(level: &Level<'_>) -> (Vec<Missing>, BTreeMap<Arc<str>, Arrived>) {
    let (mut missing, arrived) = collection::check_collection(level);
    missing.extend(storage::find_unstored_sets(level, &arrived));
    (missing, arrived)
}
