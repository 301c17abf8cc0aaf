//! Producers and metric sets are distributed over the aggregators of a group.

pub(crate) mod by_sets;
pub(crate) mod placement;
pub(crate) mod set_memory;
