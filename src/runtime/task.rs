//! A background task with a result.

use tokio::task::JoinSet;

/// A background task that is aborted when this handle is dropped.
#[derive(Debug, Default)]
pub(super) struct Task<T>(JoinSet<T>);

impl<T: Default + Send + 'static> Task<T> {
    pub(super) fn start(work: impl Future<Output = T> + Send + 'static) -> Task<T> {
        Task([work].into_iter().collect())
    }

    pub(super) fn is_running(&self) -> bool {
        !self.0.is_empty()
    }

    /// Waits for the result of the task. Never resolves if there is no task, or if its result was already returned.
    pub(super) async fn result(&mut self) -> T {
        match self.0.join_next().await {
            Some(result) => result.unwrap_or_default(),
            None => std::future::pending().await,
        }
    }
}

/// Awaits `future`. Never resolves if it is `None`.
pub(super) async fn result_of<F: Future>(future: Option<F>) -> F::Output {
    match future {
        Some(future) => future.await,
        None => std::future::pending().await,
    }
}
