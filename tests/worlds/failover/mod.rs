//! Aggregators and samplers fail and return. The samples that are lost stay within the documented bounds.

mod blame;
pub(crate) mod blocked_paths;
mod boots;
mod downstream_evidence;
mod failed_searches;
pub(crate) mod hangs;
pub(crate) mod intervals;
pub(crate) mod loss_estimates;
mod partitions;
mod pushes;
pub(crate) mod random_faults;
mod readiness;
pub(crate) mod restarts;
mod scouts;
mod single_faults;
mod staggered_starts;
mod stalled_updaters;
pub(crate) mod standby;
mod trials;
mod two_networks;
mod undescribed_samplers;
mod unreachable_at_start;
