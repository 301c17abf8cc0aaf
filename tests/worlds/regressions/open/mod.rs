//! Scenarios that show a defect of maestro. Each is ignored, with its cause, until the defect is fixed.
//!
//! `cargo test --test worlds regressions::open -- --ignored` runs them.

mod failovers;
pub(crate) mod moves;
mod slow_replies;
mod status;
mod stops;
