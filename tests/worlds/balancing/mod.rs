//! Producers and metric sets are distributed over the aggregators of a group.

mod by_sets;
mod placement;
mod set_memory;
