//! Answers how complete the data of a period is, for `maestro_ctrl report`.
//!
//! The leader looks at the status every few seconds, and each instance counts the losses that it has seen. A [`Journal`]
//! turns both into the pages of a [`record`], from which [`Completeness::of`] computes the answer. Nothing here detects a
//! loss, so the answer has the blind spots of the status.

mod journal;
mod losses;
pub mod record;
mod summary;
#[cfg(test)]
mod tests;
mod text;

pub use journal::{Journal, Look};
pub use record::Pages;
pub use summary::{Cause, Completeness, Row, WorstNode};

/// The length of a period whose start is not given: a week.
pub const DEFAULT_PERIOD: std::time::Duration = std::time::Duration::from_hours(7 * 24);
