//! Shares the work among several instances of maestro. There is no I/O here: what etcd says of the others is passed in.
//!
//! *The aggregators of a tree belong to one instance; the samplers are shared among all instances.* So one instance
//! decides for a tree, and acts on what it sees itself. Each instance computes its daemons from the list of members and
//! from which of them are alive. All instances see the same in etcd, but one may see a change a moment later than
//! another. Then two instances have the same daemon for a moment, or none has it. Both are harmless, because an
//! instance computes what it sends from what the daemon says of itself.

mod claim;
mod coordinator;
mod identity;
mod reachability;
mod role;
mod shard;
mod status;

pub use claim::{Claim, NO_ANSWER, Standing};
pub use coordinator::{Coordinator, Liveness, Statement, Steps, TRY_INTERVAL};
pub use identity::find_self;
pub use role::{Role, majority, role};
pub use shard::daemons_of;
