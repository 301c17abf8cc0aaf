//! Waits for a condition in a test, with a timeout.

use std::time::{Duration, Instant};

/// The deadline for anything that must happen. Only a failing test waits this long, so it allows for a very busy machine.
pub const TIMEOUT: Duration = Duration::from_mins(3);

/// Polls until `poll` returns a value. Panics if that takes longer than `deadline`.
pub async fn eventually<T>(what: &str, deadline: Duration, mut poll: impl AsyncFnMut() -> Option<T>) -> T {
    let give_up = Instant::now() + deadline;
    loop {
        if let Some(found) = poll().await {
            return found;
        }
        assert!(Instant::now() < give_up, "not within {deadline:?}: {what}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}
