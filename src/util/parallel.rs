//! Runs two computations at once.

use std::{panic, thread};

/// Returns both results. `first` runs on a thread of its own.
pub(crate) fn join<A: Send, B>(first: impl FnOnce() -> A + Send, second: impl FnOnce() -> B) -> (A, B) {
    thread::scope(|scope| {
        let (first, second) = (scope.spawn(first), second());
        (first.join().unwrap_or_else(|payload| panic::resume_unwind(payload)), second)
    })
}
