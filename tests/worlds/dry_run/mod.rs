//! The predictions of `plan` and `--diff` match what then happens.

mod diff;
mod plan;
mod takeover;
