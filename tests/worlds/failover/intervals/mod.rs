//! Failover with the settings that sites use: long intervals, a long `reconnect`, advertisers, pauses and drains.

mod events;
pub(crate) mod exactly_once;
mod leftovers;
mod losses;
mod messages;
pub(crate) mod random;
mod rarer_losses;
mod recovery;
mod slow_aggregators;
mod slow_hints;
mod takeovers;
mod unhealthy_clusters;
