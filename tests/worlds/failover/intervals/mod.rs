//! Failover with the settings that sites use: long intervals, a long `reconnect`, advertisers, pauses and drains.

mod events;
mod exactly_once;
mod leftovers;
mod losses;
mod messages;
mod random;
mod recovery;
mod shape;
mod slow_aggregators;
mod takeovers;
