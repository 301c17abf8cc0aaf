//! The reference pages of the guide agree with the programs.
//!
//! `GOLDEN=write cargo test --test reference` regenerates the generated parts of the pages.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod alerts;
mod codes;
mod command_line;
#[path = "../golden/compare.rs"]
#[expect(unreachable_pub, reason = "it belongs to several test programs")]
mod compare;
mod condition_keys;
mod http_api;
mod json_types;
mod keys;
mod metrics;
mod package;
mod page;
mod samples;
mod server;
