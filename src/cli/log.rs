//! Logs to standard error. A daemon never waits for whoever reads it: a reader that stalls must not stop a failover.

use std::fmt::Display;
use std::io::{IsTerminal, Write};
use std::os::unix::fs::MetadataExt;
use std::sync::{Condvar, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, SystemTime};
use std::{fmt, io, thread};

use clap::ValueEnum;
use humantime::format_rfc3339_micros;
use tracing::level_filters::LevelFilter;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields, MakeWriter};
use tracing_subscriber::prelude::*;
use tracing_subscriber::registry::LookupSpan;

use super::output::errln;
use crate::facts::{Facts, Logged};

/// How much is logged. The names are those of the Python program.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "lower")]
pub enum LogLevel {
    /// Also log every command that is sent to a daemon
    Debug,
    /// Also log changes in the cluster and the actions of maestro
    Info,
    /// Also log problems
    #[value(alias = "warn")]
    Warning,
    /// Log only errors that stop maestro from working
    #[value(aliases = ["critical", "fatal"])]
    Error,
}

impl From<LogLevel> for LevelFilter {
    fn from(level: LogLevel) -> LevelFilter {
        match level {
            LogLevel::Debug => LevelFilter::DEBUG,
            LogLevel::Info => LevelFilter::INFO,
            LogLevel::Warning => LevelFilter::WARN,
            LogLevel::Error => LevelFilter::ERROR,
        }
    }
}

/// The lines that a daemon is to write to standard error.
static QUEUE: Queue = Queue::new();

static FORMAT: OnceLock<LogFormat> = OnceLock::new();

#[derive(Debug, Clone, Copy)]
pub struct Logging {
    pub level: LogLevel,
    pub format: LogFormat,
}

/// Logs to standard error from now on, and waits for its reader. For a program that does one thing and ends.
pub fn log_to_stderr(level: LogLevel) {
    install(Logging { level, format: LogFormat::Text }, io::stderr, None);
}

/// Logs to standard error from now on, and never waits for its reader. What an operator should know goes to the
/// `facts` too, if there is one, whatever the level is.
///
/// # Errors
/// The system has no thread left for it.
pub(super) fn log_without_waiting(logging: Logging, facts: Option<Facts>) -> io::Result<()> {
    thread::Builder::new().name("log".into()).spawn(|| QUEUE.write_to(io::stderr()))?;
    QUEUE.open();
    FORMAT.get_or_init(|| logging.format);
    install(logging, || &QUEUE, facts);
    Ok(())
}

/// Writes a message to standard error, in its turn with what is logged.
pub(super) fn say(level: Level, message: impl Display) {
    match FORMAT.get() {
        Some(format) => QUEUE.add(format.written(level, &message.to_string()).as_bytes()),
        None => errln!("{message}"),
    }
}

/// Lets the reader take what it has not read yet, unless it has stalled. For the end of the program.
pub(super) fn finish() {
    QUEUE.finish();
}

fn install(logging: Logging, writer: impl for<'w> MakeWriter<'w> + Send + Sync + 'static, facts: Option<Facts>) {
    // Only maestro's own lines are logged: the debug lines of libraries are of no use to an operator. Lost lines are
    // told at every level.
    let level = LevelFilter::from(logging.level);
    let filter = Targets::new().with_target("maestro", level).with_target(TARGET, level.max(LevelFilter::WARN));
    let lines = tracing_subscriber::fmt::layer()
        .log_internal_errors(false)
        .with_writer(writer)
        .with_ansi(io::stderr().is_terminal())
        .with_target(false);
    let lines = match logging.format {
        LogFormat::Text => lines.boxed(),
        format => lines.with_ansi(false).event_format(InFormat(format)).boxed(),
    };
    let told = Targets::new().with_target("maestro", LevelFilter::INFO);
    let noted = facts.map(|facts| Logged(facts).with_filter(told));
    tracing_subscriber::registry().with(lines.with_filter(filter)).with(noted).init();
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "lower")]
pub enum LogFormat {
    /// Time, level and message as plain text
    Text,
    /// One JSON object per line, with `timestamp`, `level` and `message`
    Json,
    /// The message with a priority prefix for the systemd journal
    Journal,
}

impl LogFormat {
    /// The format for whoever reads standard error.
    pub fn for_reader() -> LogFormat {
        if journal_reads_stderr() { LogFormat::Journal } else { LogFormat::Text }
    }

    /// A message of the program in this format, with its line break.
    pub(super) fn written(self, level: Level, message: &str) -> String {
        match self {
            LogFormat::Text => format!("{message}\n"),
            LogFormat::Json => {
                let timestamp = format_rfc3339_micros(SystemTime::now()).to_string();
                let level = level.as_str();
                serde_json::json!({ "timestamp": timestamp, "level": level, "message": message }).to_string() + "\n"
            }
            LogFormat::Journal => {
                // The numbers of syslog. Each line is an entry of its own there.
                let number = match level {
                    Level::ERROR => 3,
                    Level::WARN => 4,
                    Level::INFO => 6,
                    _ => 7,
                };
                message.lines().map(|line| format!("<{number}>{line}\n")).collect()
            }
        }
    }
}

/// systemd names the journal's socket in the environment, which a program may have inherited that writes elsewhere.
fn journal_reads_stderr() -> bool {
    let Ok(stderr) = std::fs::metadata("/proc/self/fd/2") else { return false };
    std::env::var("JOURNAL_STREAM").is_ok_and(|journal| journal == format!("{}:{}", stderr.dev(), stderr.ino()))
}

/// Writes what is logged as the rest of the program writes its messages.
pub(super) struct InFormat(pub(super) LogFormat);

impl<S, N> FormatEvent<S, N> for InFormat
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'w> FormatFields<'w> + 'static,
{
    fn format_event(&self, context: &FmtContext<'_, S, N>, mut to: Writer<'_>, event: &Event<'_>) -> fmt::Result {
        let mut message = String::new();
        context.format_fields(Writer::new(&mut message), event)?;
        to.write_str(&self.0.written(*event.metadata().level(), &message))
    }
}

/// No more lines are taken while so much text waits: some thirty thousand lines.
const WAITING_BYTES: usize = 4 << 20;

/// How long the end of the program waits for the reader.
const LAST_WAIT: Duration = Duration::from_secs(2);

/// Marks the log lines of this module.
pub(super) const TARGET: &str = module_path!();

/// Lines that wait for a reader. Adding a line never waits.
pub(super) struct Queue {
    waiting: Mutex<Waiting>,
    changed: Condvar,
}

struct Waiting {
    text: Vec<u8>,
    /// How many lines are missing after the text.
    lost_lines: usize,
    /// Whether lines that have left the queue are being written.
    is_writing: bool,
    is_open: bool,
}

impl Queue {
    pub(super) const fn new() -> Queue {
        let waiting = Waiting { text: Vec::new(), lost_lines: 0, is_writing: false, is_open: false };
        Queue { waiting: Mutex::new(waiting), changed: Condvar::new() }
    }

    /// Declares that somebody writes what is added.
    pub(super) fn open(&self) {
        self.lock().is_open = true;
    }

    /// Adds whole lines, or counts them as lost.
    pub(super) fn add(&self, lines: &[u8]) {
        let mut waiting = self.lock();
        if waiting.text.len() < WAITING_BYTES {
            waiting.text.extend_from_slice(lines);
        } else {
            waiting.lost_lines += lines.iter().filter(|byte| **byte == b'\n').count();
        }
        self.changed.notify_all();
    }

    /// Writes what is added, for ever.
    pub(super) fn write_to(&self, mut reader: impl Write) {
        let mut failed_lines = 0;
        loop {
            let mut waiting = self.lock();
            waiting.is_writing = false;
            self.changed.notify_all();
            let is_idle = |waiting: &mut Waiting| waiting.text.is_empty();
            waiting = self.changed.wait_while(waiting, is_idle).unwrap_or_else(PoisonError::into_inner);
            waiting.is_writing = true;
            let (text, lost_lines) = (std::mem::take(&mut waiting.text), std::mem::take(&mut waiting.lost_lines));
            drop(waiting);
            // This line is the first one after the text that is written now: just where the others are missing.
            if lost_lines > 0 {
                tracing::warn!("{lost_lines} lines of the log were lost because nobody read them in time");
            }
            for line in text.split_inclusive(|byte| *byte == b'\n') {
                match reader.write_all(line) {
                    Ok(()) if failed_lines > 0 => {
                        tracing::warn!("{failed_lines} lines of the log were lost because they could not be written");
                        failed_lines = 0;
                    }
                    Ok(()) => {}
                    Err(_) => failed_lines += 1,
                }
            }
        }
    }

    /// Waits until everything is written, but not long.
    pub(super) fn finish(&self) {
        let is_busy = |waiting: &mut Waiting| waiting.is_open && (waiting.is_writing || !waiting.text.is_empty());
        // Whether the time was enough makes no difference.
        let _ = self.changed.wait_timeout_while(self.lock(), LAST_WAIT, is_busy);
    }

    fn lock(&self) -> MutexGuard<'_, Waiting> {
        // Nothing panics halfway through a change.
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Write for &Queue {
    fn write(&mut self, lines: &[u8]) -> io::Result<usize> {
        self.add(lines);
        Ok(lines.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_journal_gets_a_level_for_each_line() {
        let written = LogFormat::Journal.written(Level::WARN, "agg-1 is down;\nothers take over");
        assert_eq!(written, "<4>agg-1 is down;\n<4>others take over\n");
    }

    #[test]
    fn who_reads_again_is_told_how_many_lines_are_missing() {
        static QUEUE: Queue = Queue::new();
        let line = [&[b'x'; WAITING_BYTES / 2][..], b"\n"].concat();
        (0..5).for_each(|_| QUEUE.add(&line));
        let (reader, writer) = io::pipe().unwrap();
        std::thread::spawn(|| {
            let logged = tracing_subscriber::fmt().with_writer(|| &QUEUE).finish();
            tracing::subscriber::with_default(logged, || QUEUE.write_to(writer));
        });
        let mut lines = io::BufRead::lines(io::BufReader::new(reader)).map(Result::unwrap);
        assert_eq!(lines.by_ref().take(2).map(|line| line.len()).sum::<usize>(), WAITING_BYTES);
        assert!(lines.next().unwrap().contains("3 lines of the log were lost"));
    }
}
