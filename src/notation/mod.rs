//! Reads and prints the small notations of LDMS configurations: names, hostlists, intervals, permissions, portions,
//! regular expressions, addresses, modes of updaters.
//!
//! Nothing here knows of LDMS daemons or of YAML; each module parses one notation and prints it back. `secrets` tells
//! which options must not be printed, `time` has the types for points in time, and `backoff` computes retry delays.

pub mod address;
pub mod alternation;
pub mod backoff;
pub mod counted;
pub mod hostlist;
pub mod input;
pub mod interval;
mod mistake;
pub mod name;
pub mod name_set;
pub mod permission;
pub mod portion;
pub mod printable;
pub mod regex;
pub mod secrets;
pub mod shared;
pub mod shell;
pub mod size;
pub mod spread;
pub mod time;
pub mod truth;
pub mod typography;
pub mod updater_mode;
pub mod words;

pub use backoff::ExponentialBackoff;
pub use interval::Interval;
pub use mistake::Mistake;
pub use name::Name;
pub use name_set::NameSet;
pub use permission::Permission;
pub use portion::Portion;
pub use printable::{excerpt, printable};
pub use shared::Shared;
pub use time::{MonoTime, Now, WallTime};
pub use updater_mode::UpdaterMode;
