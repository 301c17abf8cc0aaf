//! Limits the number of threads that run blocking calls. A name lookup in the C library takes half a minute if no name
//! server responds, and munged may hang. These calls share one thread pool with file I/O, so without a limit a few
//! hundred slow lookups would stall everything else.

use tokio::sync::Semaphore;
use tokio::task::{JoinError, spawn_blocking};

pub(super) static LOOKUPS: ThreadLimit = ThreadLimit::new(64, 160);
pub(super) static MUNGED: ThreadLimit = ThreadLimit::new(32, 64);

/// The thread limit for one kind of call. Urgent calls have a separate quota, so that they never wait for other calls.
pub(super) struct ThreadLimit {
    urgent: Semaphore,
    others: Semaphore,
}

impl ThreadLimit {
    const fn new(urgent: usize, others: usize) -> ThreadLimit {
        ThreadLimit { urgent: Semaphore::const_new(urgent), others: Semaphore::const_new(others) }
    }

    /// Runs a blocking call as soon as the limit allows.
    ///
    /// # Errors
    /// Fails if the call was cancelled because the program is shutting down.
    pub(super) async fn call<T: Send + 'static>(
        &'static self,
        is_urgent: bool,
        call: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        let free = if is_urgent { &self.urgent } else { &self.others };
        // The semaphore is never closed.
        let permit = free.acquire().await.ok();
        // The closure holds the permit, because the call occupies its thread even after the caller stops waiting.
        spawn_blocking(move || {
            let _permit = permit;
            call()
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::time::Duration;

    use tokio::time::timeout;

    use super::*;

    /// An abandoned call still blocks its thread. The next ordinary call has to wait, but an urgent call does not.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn abandoned_calls_keep_their_threads_but_do_not_delay_urgent_calls() {
        static THREADS: ThreadLimit = ThreadLimit::new(1, 2);
        let ends = mpsc::channel::<()>();
        let has_begun = mpsc::channel();
        let end = std::sync::Arc::new(std::sync::Mutex::new(ends.1));
        for _ in 0..2 {
            let (end, begun) = (std::sync::Arc::clone(&end), has_begun.0.clone());
            let call = tokio::spawn(THREADS.call(false, move || {
                begun.send(()).unwrap();
                let _ = end.lock().unwrap().recv();
            }));
            tokio::task::block_in_place(|| has_begun.1.recv().unwrap());
            call.abort();
            let _ = call.await;
        }
        assert_eq!(THREADS.others.available_permits(), 0);
        assert_eq!(THREADS.call(true, || 7).await.unwrap(), 7);

        let waits = tokio::spawn(THREADS.call(false, || 8));
        assert!(!waits.is_finished());
        drop(ends.0);
        assert_eq!(timeout(Duration::from_secs(30), waits).await.unwrap().unwrap().unwrap(), 8);
    }
}
