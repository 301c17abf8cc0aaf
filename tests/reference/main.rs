//! The reference pages of the guide agree with the programs.
//!
//! `GOLDEN=write cargo test --test reference` regenerates the generated parts of the pages.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod alerts;
mod command_line;
mod http_api;
mod json_types;
mod keys;
mod metrics;
mod package;
mod page;
mod samples;
mod server;
