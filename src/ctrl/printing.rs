//! Prints texts that may be longer than their reader wants them, and shows the progress of long work at a terminal.

use std::io;
use std::io::Write;
use std::time::Duration;

use anyhow::Context;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use serde::Serialize;

use crate::cli::output::errln;
use crate::notation::secrets;
use crate::store::Progress;

/// Prints a text on standard output, with its colours if that is a terminal and `NO_COLOR` is not set. Gives whether
/// somebody still reads it.
///
/// # Errors
/// Standard output takes nothing. A program that has read enough of it is no error, as in `maestro_ctrl history |
/// head`.
pub(super) fn print(text: &str) -> anyhow::Result<bool> {
    let mut output = anstream::stdout().lock();
    match output.write_all(text.as_bytes()).and_then(|()| output.flush()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(false),
        printed => printed.map(|()| true).context("cannot write to standard output"),
    }
}

/// What `--json` prints.
pub(super) fn json(value: &impl Serialize) -> serde_json::Result<String> {
    serde_json::to_string_pretty(value).map(|text| text + "\n")
}

/// Warns whoever gets a YAML with passwords.
pub(super) fn warn_of_secrets(yaml: &str) {
    if secrets::are_in(yaml) {
        errln!("warning: this YAML contains passwords. Store it in a file that only you can read");
    }
}

/// Work that is done sooner than this needs no progress bar.
const PATIENCE: Duration = Duration::from_millis(500);

/// How often the clock of the bar is redrawn. While etcd does not answer, only the clock moves.
const TICK: Duration = Duration::from_millis(100);

/// The line while it is unknown how much there is to do.
const WITHOUT_END: &str = "{spinner} {msg} ({elapsed})";

/// The line once it is known how much there is to do.
const WITH_END: &str = "{spinner} {msg} [{bar:30}] {percent}% ({elapsed}, {eta} left)";

/// A line on standard error, if that is a terminal. It says what is being done, for how long already, and how far it
/// is.
pub(super) struct Bar(ProgressBar);

impl Bar {
    pub(super) fn new() -> Bar {
        let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::hidden());
        bar.set_message("waiting for etcd");
        Bar(bar.with_style(style(WITHOUT_END)))
    }

    /// Runs the work, and shows the bar once the work has lasted for a while.
    pub(super) async fn shown_if_it_lasts<T>(&self, work: impl Future<Output = T>) -> T {
        let appear = async {
            tokio::time::sleep(PATIENCE).await;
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
        self.0.set_message(message);
        let Some((done, total)) = part else { return };
        if self.0.length() != Some(total) {
            self.0.set_style(style(WITH_END));
            self.0.set_length(total);
        }
        self.0.set_position(done);
    }
}

/// The text of the line, and how much of the total is done, where that is known.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn says_what_is_being_done_and_how_far_it_is() {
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
    fn every_form_of_the_line_is_one_that_the_library_knows() {
        let bar = Bar::new();
        bar.show(&Progress::Writing { done: 128, total: 512 });
        assert_eq!((bar.0.position(), bar.0.length()), (128, Some(512)));
        for template in [WITHOUT_END, WITH_END] {
            assert!(ProgressStyle::with_template(template).is_ok(), "{template}");
        }
    }
}
