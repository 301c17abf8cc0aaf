//! Answers how complete the data of a period is, for `maestro_ctrl report` and the timeline of the web UI.
//!
//! The leader looks at the status every few seconds, and each instance counts the losses that it has seen. A [`Journal`]
//! turns both into the pages of a [`record`], from whose [`Index`] both answers come. Nothing here detects a
//! loss, so the answer has the blind spots of the status.

mod incidents;
mod index;
mod journal;
mod losses;
pub mod record;
mod summary;
mod tally;
#[cfg(test)]
mod tests;
mod text;
mod timeline;

pub use incidents::{Incident, IncidentKind};
pub use index::Index;
pub use journal::{Journal, Look};
pub use record::Pages;
pub use summary::{Cause, Completeness, Row, WorstNode};
pub use tally::Times;
pub use timeline::{Bar, Timeline, TimelineRow};

/// The length of a period whose start is not given: a week.
pub const DEFAULT_PERIOD: std::time::Duration = std::time::Duration::from_hours(7 * 24);
