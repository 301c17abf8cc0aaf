//! What follows when an aggregator can no longer do its job. [`super::group`] gives its producers new owners.
//!
//! | Module | Job |
//! |---|---|
//! | [`patience`] | Decides how long a silent aggregator may only be busy |
//! | [`failovers`] | Holds one record for each failover, until its samples arrive again |
//! | [`last_delivery`] | Estimates the samples that a failover has lost |
//! | [`takeover_arrival`] | Watches for the first samples on the last level |
//! | [`replaced`] | Tracks the failed aggregators from which the next level must disconnect |
//! | [`store_failover`] | Drains aggregators that cannot store |
//! | [`rests`] | Decides for how long a store is drained whose recovery only a trial can show |

pub(super) mod failovers;
pub(super) mod last_delivery;
pub(super) mod patience;
pub(super) mod replaced;
mod rests;
pub(super) mod store_failover;
pub(super) mod takeover_arrival;
