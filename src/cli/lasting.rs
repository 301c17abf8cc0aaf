//! Runs a program that has to go on, whatever happens.

use std::panic::PanicHookInfo;
use std::process::ExitCode;
use std::{panic, process};

use anyhow::Context;
use tracing::Level;

use super::log;
use super::log::Logging;
use crate::facts::catalog::events::service::Panicked;
use crate::facts::{ClusterEvent, Facts};

/// The exit status after a panic, as Rust programs have it.
const PANICKED: i32 = 101;

/// Runs a daemon to its end, and gives its exit status. Its log never waits for whoever reads it, and a panic in any of
/// its tasks ends it. What it logs is also noted in the table of `facts`, if there is one.
pub fn run_daemon(logging: Logging, facts: Option<Facts>, daemon: impl FnOnce() -> anyhow::Result<()>) -> ExitCode {
    let outcome = log::log_without_waiting(logging, facts).context("cannot start").and_then(|()| {
        panic::set_hook(Box::new(end));
        daemon()
    });
    if let Err(error) = &outcome {
        log::say(Level::ERROR, format_args!("{error:#}"));
    }
    log::finish();
    if outcome.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Ends the process at once, so that a supervisor restarts it. Otherwise the other tasks would go on without the one that
/// panicked.
fn end(panic: &PanicHookInfo<'_>) {
    let location = panic.location().map(ToString::to_string).unwrap_or_default();
    let message = panic.payload_as_str().unwrap_or("no message").to_owned();
    let event = ClusterEvent::from(Panicked { location, message });
    // `ClusterEvent::log` has no level above warning.
    tracing::error!(code = event.code.as_str(), "{}", event.line());
    log::finish();
    process::exit(PANICKED);
}
