//! Parses and formats the small notations of LDMS configurations: names, hostlists, intervals, permissions, weights,
//! regular expressions, addresses and updater modes.
//!
//! These modules do not depend on the rest of maestro. Some are general utilities: `secrets` identifies options that
//! must not be printed, `time` has the types for points in time, and `backoff` computes retry delays.

pub mod address;
pub mod alternation;
pub mod backoff;
pub mod boolean;
pub mod hostlist;
pub mod input;
pub mod interval;
pub mod name;
pub mod name_set;
mod parse_error;
pub mod permission;
pub mod printable;
pub mod regex;
pub mod relative_weight;
pub mod secrets;
pub mod serde_hostlist;
pub mod shared;
pub mod shell;
pub mod size;
pub mod spread;
pub mod time;
pub mod typography;
pub mod updater_mode;
pub mod words;

pub use backoff::ExponentialBackoff;
pub use interval::Interval;
pub use name::Name;
pub use name_set::NameSet;
pub use parse_error::ParseError;
pub use permission::Permission;
pub use printable::{excerpt, printable};
pub use relative_weight::RelativeWeight;
pub use shared::Shared;
pub use time::{MonoTime, Now, WallTime};
pub use updater_mode::UpdaterMode;
