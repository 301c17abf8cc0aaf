//! The switch that pauses the tasks of a daemon.

use tokio::sync::watch;

#[derive(Debug, Clone)]
pub(super) struct Pause(watch::Receiver<bool>);

impl Pause {
    /// Returns the switch, initially off, and the receiver that the tasks watch.
    pub(super) fn new() -> (watch::Sender<bool>, Pause) {
        let (switch, state) = watch::channel(false);
        (switch, Pause(state))
    }

    /// Waits until the daemon is paused. Never returns if the daemon has exited.
    pub(super) async fn begins(&mut self) {
        if self.0.wait_for(|paused| *paused).await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Waits until the daemon is not paused. Returns `false` if the daemon was dropped while paused.
    pub(super) async fn ends(&mut self) -> bool {
        self.0.wait_for(|paused| !paused).await.is_ok()
    }
}
