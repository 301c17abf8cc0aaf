//! Leader election and sharding among several maestro instances. This module performs no I/O: the caller passes in the
//! membership from etcd. These peers are unrelated to the YAML key `peers`.
//!
//! *All aggregators of a tree belong to one instance, and the samplers are distributed among all instances.* One
//! instance thus makes all decisions for a tree, based on its own observations. Each instance computes its daemons from
//! the list of members and from which of them are alive. An instance may see a change in etcd slightly later than
//! another, so a daemon may briefly have two owners or none. Both cases are harmless, because an instance derives its
//! commands from the state that the daemon reports.

mod bulletins;
mod claim;
mod coordinator;
mod identity;
mod reachability;
mod role;
mod shard;
mod status;

pub(crate) use bulletins::{decode, encode};
pub use bulletins::{decode_bulletin, encode_bulletin};
pub(crate) use claim::{Claim, ClaimState, NO_RESPONSE};
pub use coordinator::{Arrivals, Coordinator, CoordinatorActions, JOIN_DELAY, Liveness, MemberRecord, PROBE_INTERVAL};
pub(crate) use identity::find_self;
pub use role::{Role, majority, role};
pub use shard::daemons_of;
