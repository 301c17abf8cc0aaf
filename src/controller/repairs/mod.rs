//! Works around faults of ldmsd that involve several daemons.
//!
//! | Module | Job |
//! |---|---|
//! | [`connection_repair`] | Restarts dead connections between daemons |
//! | [`spot_checks`] | Looks for such connections between the surveys of a large cluster |
//! | [`advertisements`] | Finds the advertisers that an aggregator has rejected |
//! | [`subscriptions`] | Finds the connections that were made before a stream or message service was enabled |
//! | [`disconnections`] | Disconnects aggregators before a deletion of metric sets that would harm them |
//! | [`boost_guard`] | Holds a deletion of metric sets that a boost is fetching into a store |
//! | [`crash_loops`] | Withholds the configuration, or the storage policy, that keeps crashing a daemon |

pub(super) mod advertisements;
pub(super) mod boost_guard;
pub(super) mod connection_repair;
pub(super) mod crash_loops;
pub(super) mod disconnections;
pub(super) mod spot_checks;
pub(super) mod subscriptions;
