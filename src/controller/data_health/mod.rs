//! Checks that metric sets are sampled, reach each level of aggregators, and are stored.
//!
//! maestro polls the sets that each aggregator holds ([`SetCopies`]) and compares them with the sets upstream
//! ([`find_missing_sets`]). All timestamps of a set come from its sampler's clock, so clocks of different hosts are
//! never compared. A missing set is reported only at the first place where it is lost ([`group_by_cause`]). On
//! samplers, [`SamplingTracker`] detects plugins that have stopped or hang.
//!
//! [`crate::ldmsd::operations::arrival`] describes the symptoms of each [`Cause`]. [`arrival_monitor`] runs the
//! surveys, [`group_audit`] finds the policies and updaters that match nothing, and [`sample_flow`] tells the failure
//! detector whether samples still flow.
//!
//! [`SetCopies`]: super::facts::copies::SetCopies
//! [`SamplingTracker`]: super::sampling::SamplingTracker

mod acceptance;
pub(super) mod arrival_monitor;
mod cause;
mod collection;
mod columns;
mod conditions;
pub(super) mod group_audit;
mod intake;
mod level;
mod loss_estimate;
mod memory;
pub(super) mod sample_flow;
mod spare_stores;
mod storage;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

pub(crate) use acceptance::{Acceptance, Demand, ListOrigin};
pub(crate) use cause::Cause;
pub(crate) use cause::StoreFault;
pub(crate) use columns::current_columns;
pub(crate) use conditions::{MissingSets, group_by_cause, sampling_fault};
pub(crate) use intake::Intake;
pub(crate) use level::Level;
pub(crate) use level::{Arrived, Missing};
pub(crate) use loss_estimate::{GapEstimate, lost_period, newest_arrived};
pub(crate) use memory::{memory_warning, producer_limits};
pub(crate) use spare_stores::mismatched_spares;

/// Returns the metric sets that a group does not collect or does not store, the sets that have reached it by name,
/// and what arrives for each storage policy.
pub(crate) fn find_missing_sets(level: &Level<'_>) -> (Vec<Missing>, BTreeMap<Arc<str>, Arrived>, Vec<Intake>) {
    let (mut missing, arrived) = collection::check_collection(level);
    let (unstored, intakes) = storage::find_unstored_sets(level, &arrived);
    missing.extend(unstored);
    (missing, arrived, intakes)
}
