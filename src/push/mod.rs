//! Pushes the status to those who do not ask for it: the log, the record of gaps, systemd, and the operator's `--notify` program.

mod gap_writer;
mod notify_command;
mod status_log;
mod systemd;

pub use notify_command::Notify;
use tokio::task::JoinSet;

use crate::http::HttpServer;
use crate::report::EventRecorder;

/// Starts the tasks, which get the status as the routes of `server` do. Dropping the set aborts them.
#[must_use]
pub fn start(server: &HttpServer, recorder: &EventRecorder, notify: Option<Notify>) -> JoinSet<()> {
    let mut tasks = JoinSet::new();
    if systemd::is_enabled() {
        let (control_loop, bind_attempted) = (server.control_loop(), server.bind_attempted());
        tasks.spawn(async move {
            bind_attempted.await;
            systemd::run(control_loop).await;
        });
    }
    tasks.spawn(status_log::run(server.control_loop(), recorder.clone(), server.gap_record()));
    tasks.spawn(gap_writer::run(server.gap_record()));
    if let Some(notify) = notify {
        tasks.spawn(notify_command::run(notify, server.control_loop(), recorder.clone()));
    }
    tasks
}

/// Ends the tasks, and stores what they have not stored yet.
pub async fn stop(mut tasks: JoinSet<()>, server: &HttpServer) {
    tasks.shutdown().await;
    gap_writer::finish(&server.gap_record()).await;
}
