//! The predictions of `plan` and `--diff` match what then happens.

pub(crate) mod diff;
pub(crate) mod plan;
pub(crate) mod takeover;
mod unchecked;
