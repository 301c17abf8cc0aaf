//! Captures the log of one test, while other tests run in the same process.

use std::sync::LazyLock;

use tracing::level_filters::LevelFilter;
use tracing::{Dispatch, Subscriber};
use tracing_subscriber::prelude::*;

/// While only one subscriber exists, tracing lets the first thread that reaches a log statement decide for all threads
/// whether it is enabled. With this second one, tracing asks every subscriber.
static SILENT_SUBSCRIBER: LazyLock<Dispatch> =
    LazyLock::new(|| Dispatch::new(tracing_subscriber::registry().with(LevelFilter::OFF)));

/// Sends the log of the current thread to `subscriber` while `run` runs.
pub fn with_subscriber<T>(subscriber: impl Subscriber + Send + Sync, run: impl FnOnce() -> T) -> T {
    LazyLock::force(&SILENT_SUBSCRIBER);
    tracing::subscriber::with_default(subscriber, run)
}
