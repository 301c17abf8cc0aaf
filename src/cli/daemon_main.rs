//! Sets up logging and panic handling for a long-running process.

use std::panic::PanicHookInfo;
use std::process::ExitCode;
use std::{panic, process};

use anyhow::Context;
use tracing::Level;

use super::log;
use super::log::Logging;
use crate::report::catalog::events::service::Panicked;
use crate::report::{ClusterEvent, EventRecorder};

/// The standard exit status of a Rust program after a panic.
const EXIT_PANICKED: i32 = 101;

/// Runs `daemon` until it returns, and returns the exit status. Logging never blocks, and a panic in any task exits the
/// process. Log messages are also recorded in `recorder`, if given.
pub fn run_daemon(
    logging: Logging,
    recorder: Option<EventRecorder>,
    daemon: impl FnOnce() -> anyhow::Result<()>,
) -> ExitCode {
    let outcome = log::log_without_waiting(logging, recorder).context("cannot start").and_then(|()| {
        panic::set_hook(Box::new(exit_on_panic));
        daemon()
    });
    if let Err(error) = &outcome {
        log::print_message(Level::ERROR, format_args!("{error:#}"));
    }
    log::finish();
    if outcome.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Exits immediately, so that a supervisor restarts the process. Otherwise the other tasks would keep running without
/// the task that panicked.
fn exit_on_panic(panic: &PanicHookInfo<'_>) {
    let location = panic.location().map_or_default(ToString::to_string);
    let message = panic.payload_as_str().unwrap_or("no message").to_owned();
    let event = ClusterEvent::from(Panicked { location, message });
    // `ClusterEvent::log` has no level above warning.
    tracing::error!(code = event.code.as_str(), "{}", event.line());
    log::finish();
    process::exit(EXIT_PANICKED);
}
