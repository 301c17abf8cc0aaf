//! The status, conditions and events match what the daemons are doing.

pub(crate) mod alert_state;
pub(crate) mod findings;
pub(crate) mod golden;
pub(crate) mod missing_sets;
pub(crate) mod status;
