//! The strings that maestro publishes to scripts and to its other instances, which may be of other releases.
//!
//! Many of these strings read like messages, but they are fixed formats: never reword one. Only this module writes or
//! takes apart such a string. All other code works with codes, IDs and types.

mod answer;
mod down_cause;
mod keys;
pub(super) mod restarts;
pub(super) mod without_codes;

pub use answer::Answer;
pub use down_cause::{DownCause, DownReason, Rejection, StatusReason};
pub(super) use keys::{notification_key, read_obstacle, with_key};
