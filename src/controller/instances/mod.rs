//! What the maestro instances tell each other about their daemons. [`crate::ha`] divides the daemons among them.
//!
//! | Module | Job |
//! |---|---|
//! | [`bulletin`] | What one instance publishes |
//! | [`report_table`] | Holds each daemon's report, whichever instance manages the daemon |

pub(super) mod bulletin;
pub(super) mod report_table;
