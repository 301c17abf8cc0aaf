//! When a group is planned, and with which input.
//!
//! | Module | Job |
//! |---|---|
//! | [`scheduler`] | Queues the groups to plan and the daemons to reconcile |
//! | [`plan_context`] | Gathers what a planner must know about the other levels |
//! | [`set_weights`] | Decides whose metric sets are weighed |
//! | [`producer_splits`] | Splits a sampler that is too heavy for one aggregator |

pub(super) mod plan_context;
pub(super) mod producer_splits;
pub(super) mod scheduler;
pub(super) mod set_weights;
