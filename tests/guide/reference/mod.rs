//! The reference pages of the guide agree with the programs.
//!
//! `GOLDEN=write cargo test --test guide reference` regenerates the generated parts of the pages.

mod alerts;
mod codes;
mod command_line;
mod conditions;
mod http_api;
mod json_types;
mod keys;
mod metrics;
mod package;
mod page;
mod samples;
mod server;
