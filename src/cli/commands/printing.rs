//! Prints command output that may be piped to a reader that exits early, and shows a progress bar at a terminal.

use std::io;
use std::io::Write;
use std::time::Duration;

use anyhow::Context;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use serde::Serialize;

use crate::cli::output::errln;
use crate::config_store::Progress;
use crate::util::secrets;

/// Prints text to standard output, with colors if that is a terminal and `NO_COLOR` is not set. Returns `false` if the
/// reader has closed the pipe.
///
/// # Errors
/// Standard output cannot be written. A closed pipe, as in `maestro_ctrl history | head`, is not an error.
pub(super) fn print(text: &str) -> anyhow::Result<bool> {
    let mut output = anstream::stdout().lock();
    match output.write_all(text.as_bytes()).and_then(|()| output.flush()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(false),
        printed => printed.map(|()| true).context("cannot write to standard output"),
    }
}

/// Formats a value for `--json`.
pub(super) fn json(value: &impl Serialize) -> serde_json::Result<String> {
    serde_json::to_string_pretty(value).map(|text| text + "\n")
}

/// Warns if a YAML text contains passwords.
pub(super) fn warn_if_has_secrets(yaml: &str) {
    if secrets::appear_in(yaml) {
        errln!("warning: this YAML contains passwords. Store it in a file that only you can read");
    }
}

/// How long an operation runs before the progress bar appears.
const SHOW_DELAY: Duration = Duration::from_millis(500);

/// How often the progress bar is redrawn, so that the elapsed time advances even while etcd is not responding.
const TICK: Duration = Duration::from_millis(100);

/// The template of the progress bar while the total is unknown.
const SPINNER_TEMPLATE: &str = "{spinner} {msg} ({elapsed})";

/// The template of the progress bar once the total is known.
const BAR_TEMPLATE: &str = "{spinner} {msg} [{bar:30}] {percent}% ({elapsed}, {eta} left)";

/// A progress bar with the current step and the elapsed time. It is drawn on standard error, if that is a terminal.
pub(super) struct Bar(ProgressBar);

impl Bar {
    pub(super) fn new() -> Bar {
        let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::hidden());
        bar.set_message("waiting for etcd");
        Bar(bar.with_style(style(SPINNER_TEMPLATE)))
    }

    /// Runs `work`, and shows the bar if that takes longer than [`SHOW_DELAY`].
    pub(super) async fn show_if_slow<T>(&self, work: impl Future<Output = T>) -> T {
        let appear = async {
            tokio::time::sleep(SHOW_DELAY).await;
            self.0.set_draw_target(ProgressDrawTarget::stderr());
            self.0.enable_steady_tick(TICK);
            std::future::pending::<T>().await
        };
        let result = tokio::select! {
            result = work => result,
            result = appear => result,
        };
        self.0.finish_and_clear();
        result
    }

    pub(super) fn show(&self, progress: &Progress) {
        let (message, part) = describe(progress);
        self.show_step(message, part);
    }

    /// `part` is the completed and the total amount of work, if they are known.
    pub(super) fn show_step(&self, message: String, part: Option<(u64, u64)>) {
        self.0.set_message(message);
        let Some((done, total)) = part else { return };
        if self.0.length() != Some(total) {
            self.0.set_style(style(BAR_TEMPLATE));
            self.0.set_length(total);
        }
        self.0.set_position(done);
    }
}

/// Returns the message of the bar and, if known, the completed and the total number of etcd keys.
fn describe(progress: &Progress) -> (String, Option<(u64, u64)>) {
    match progress {
        Progress::Waiting { owner } => (format!("waiting for another maestro_ctrl ({owner})"), None),
        Progress::Reading { keys } => (format!("reading from etcd ({keys} keys so far)"), None),
        Progress::Writing { done, total } => {
            (format!("writing {done} of {total} keys"), Some((*done as u64, *total as u64)))
        }
    }
}

fn style(template: &str) -> ProgressStyle {
    ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar())
}

/// Returns the number of columns if standard output is a terminal.
pub(super) fn terminal_width() -> Option<usize> {
    terminal_size::terminal_size_of(std::io::stdout()).map(|(width, _)| usize::from(width.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_shows_the_step_and_the_position() {
        let waiting = Progress::Waiting { owner: "process 4711 on node-9".to_owned() };
        let reading = Progress::Reading { keys: 20_000 };
        let writing = Progress::Writing { done: 128, total: 512 };
        for (progress, detail, expected) in
            [(waiting, "process 4711 on node-9", None), (reading, "20000", None), (writing, "128", Some((128, 512)))]
        {
            let (text, part) = describe(&progress);
            assert!(text.contains(detail), "{text}");
            assert_eq!(part, expected);
        }
    }

    #[test]
    fn progress_templates_are_valid() {
        let bar = Bar::new();
        bar.show(&Progress::Writing { done: 128, total: 512 });
        assert_eq!((bar.0.position(), bar.0.length()), (128, Some(512)));
        for template in [SPINNER_TEMPLATE, BAR_TEMPLATE] {
            assert!(ProgressStyle::with_template(template).is_ok(), "{template}");
        }
    }
}
