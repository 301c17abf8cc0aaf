//! The status, conditions and events match what the daemons are doing.

mod alert_state;
mod clocks;
mod completeness;
mod findings;
mod golden;
pub(crate) mod loads;
mod missing_sets;
mod nodes_without_data;
mod overload;
mod paths;
mod restarts;
mod sick_samplers;
pub(crate) mod status;
pub(crate) mod truth;
mod unseen_losses;
