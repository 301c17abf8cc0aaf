//! Basic types that do not depend on the rest of maestro.
//!
//! Most parse and format one kind of value in an LDMS configuration: names, hostlists, intervals, permissions, weights,
//! regular expressions, addresses and updater modes. `secrets` identifies options that must not be printed, `time` has
//! the types for points in time, and `backoff` computes retry delays.

pub mod address;
pub(crate) mod alternation;
pub mod backoff;
pub(crate) mod boolean;
pub(crate) mod encoding;
pub mod hostlist;
pub mod input;
pub mod interval;
pub(crate) mod multimap;
pub mod name;
pub(crate) mod name_set;
pub(crate) mod parallel;
mod parse_error;
pub mod permission;
pub(crate) mod printable;
pub mod regex;
pub(crate) mod relative_weight;
pub mod secrets;
pub(crate) mod serde_hostlist;
pub mod shared;
pub mod size;
pub(crate) mod sorted_lookup;
pub(crate) mod spread;
pub mod time;
pub(crate) mod typography;
pub(crate) mod updater_mode;
pub(crate) mod variable;
pub mod words;

pub(crate) use backoff::ExponentialBackoff;
pub use interval::Interval;
pub use name::Name;
pub use name_set::NameSet;
pub use parse_error::ParseError;
pub use permission::Permission;
pub(crate) use printable::{excerpt, printable};
pub use relative_weight::RelativeWeight;
pub use shared::Shared;
pub(crate) use time::WallTime;
pub use time::{MonoTime, Now};
pub use updater_mode::UpdaterMode;
pub(crate) use variable::HasVariable;
