//! Logs to standard error. A daemon logs through a bounded queue, so that a stalled reader cannot block a failover.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::fs::OpenOptions;
use std::io::{IsTerminal, Write};
use std::mem::take;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::OnceLock;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::{Duration, Instant, SystemTime};
use std::{fmt, io, thread};

use anyhow::Context;
use clap::ValueEnum;
use humantime::format_rfc3339_micros;
use nix::unistd::dup2_stderr;
use serde::Serialize;
use tracing::field::{Field, Visit};
use tracing::level_filters::LevelFilter;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::field::RecordFields;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields, MakeWriter};
use tracing_subscriber::prelude::*;
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::{Layer, Registry};

use super::output::errln;
use crate::report::catalog::events::service::{LogOverflowed, LogWriteFailed};
use crate::report::{ClusterEvent, EventLogLayer, EventRecorder};
use crate::util::printable::printable_lines;

/// How much is logged. The names are those of the Python program.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "lower")]
pub enum LogLevel {
    /// Also log every command that is sent to a daemon, and what changes and handovers wait for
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

/// The format and the queue of a daemon.
static DAEMON_LOG: OnceLock<(LogFormat, Queue)> = OnceLock::new();

/// The log level of a short-lived command.
static COMMAND_LEVEL: OnceLock<LevelFilter> = OnceLock::new();

#[derive(Debug, Clone, Copy)]
pub struct Logging {
    pub level: LogLevel,
    pub format: LogFormat,
}

/// Appends standard error to a file from now on.
///
/// # Errors
/// The file cannot be opened.
pub(super) fn redirect_to_file(path: &Path) -> anyhow::Result<()> {
    let opened = OpenOptions::new().append(true).create(true).open(path);
    let redirected = opened.and_then(|file| Ok(dup2_stderr(file)?));
    redirected.with_context(|| format!("cannot open the log file {}", path.display()))
}

/// Installs a blocking logger for standard error. Intended for short-lived commands.
pub(crate) fn log_to_stderr(level: LogLevel) {
    COMMAND_LEVEL.get_or_init(|| level.into());
    install(Logging { level, format: LogFormat::Text }, io::stderr, None);
}

/// Installs a non-blocking logger for standard error. Messages of level INFO and above are also recorded in `recorder`,
/// if given, regardless of the log level.
///
/// # Errors
/// The writer thread cannot be started.
pub(super) fn log_without_waiting(logging: Logging, recorder: Option<EventRecorder>) -> io::Result<()> {
    let (queue, receiver) = Queue::new();
    let (_, queue) = DAEMON_LOG.get_or_init(|| (logging.format, queue));
    thread::Builder::new().name("log".into()).spawn(move || queue.write_to(&receiver, io::stderr()))?;
    install(logging, move || queue, recorder);
    Ok(())
}

/// Writes a message to standard error, in order with the queued log lines. A daemon writes it at every log level,
/// because its event log does not get the message.
pub(super) fn print_message(level: Level, message: impl Display) {
    match DAEMON_LOG.get() {
        Some((format, queue)) => {
            let fields = Fields { message: message.to_string(), ..Fields::default() };
            queue.add(format.render(level, &fields).as_bytes());
        }
        None if COMMAND_LEVEL.get().is_some_and(|shown| level > *shown) => {}
        None => errln!("{message}"),
    }
}

/// Flushes the queue before the program exits. Gives up if the reader of standard error has stalled.
pub(super) fn finish() {
    let deadline = Instant::now() + FLUSH_TIMEOUT;
    while DAEMON_LOG.get().is_some_and(|(_, queue)| queue.unwritten.load(Relaxed) > 0) && Instant::now() < deadline {
        thread::sleep(FLUSH_TIMEOUT / 1_000);
    }
}

fn install(
    logging: Logging,
    writer: impl for<'w> MakeWriter<'w> + Send + Sync + 'static,
    recorder: Option<EventRecorder>,
) {
    // Only maestro's own lines are logged: the debug lines of libraries are of no use to an operator. Lost lines are
    // reported at every level.
    let level = LevelFilter::from(logging.level);
    let filter = Targets::new().with_target("maestro", level).with_target(TARGET, level.max(LevelFilter::WARN));
    let lines = lines(logging.format, writer, io::stderr().is_terminal());
    let recorded_targets = Targets::new().with_target("maestro", LevelFilter::INFO);
    let event_log = recorder.map(|recorder| EventLogLayer(recorder).with_filter(recorded_targets));
    tracing_subscriber::registry().with(lines.with_filter(filter)).with(event_log).init();
}

/// Returns the layer that writes the log lines.
fn lines(
    format: LogFormat,
    writer: impl for<'w> MakeWriter<'w> + Send + Sync + 'static,
    has_colors: bool,
) -> Box<dyn Layer<Registry> + Send + Sync> {
    let layer = tracing_subscriber::fmt::layer().log_internal_errors(false).with_writer(writer).with_target(false);
    match format {
        LogFormat::Text => layer.with_ansi(has_colors).fmt_fields(TextFields).boxed(),
        format => layer.with_ansi(false).event_format(EventFormatter(format)).boxed(),
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "lower")]
pub enum LogFormat {
    /// Time, level, message and code as plain text
    Text,
    /// One JSON object per line, with `timestamp`, `level`, `message` and, where they apply, `code`, `daemons`, `group`
    /// and `resolved`
    Json,
    /// The message and code, with a priority prefix for the systemd journal
    Journal,
}

impl LogFormat {
    /// Returns `Journal` if standard error is connected to the systemd journal, and `Text` otherwise.
    pub(crate) fn for_stderr() -> LogFormat {
        if is_stderr_journal() { LogFormat::Journal } else { LogFormat::Text }
    }

    /// Formats a message, including its final line break.
    fn render(self, level: Level, fields: &Fields) -> String {
        match self {
            LogFormat::Text => fields.text() + "\n",
            LogFormat::Json => {
                let timestamp = format_rfc3339_micros(SystemTime::now()).to_string();
                let line = JsonLine { timestamp, level: level.as_str(), fields };
                serde_json::to_string(&line).unwrap_or_default() + "\n"
            }
            LogFormat::Journal => {
                // These are syslog priorities. The journal stores each line as a separate entry.
                let number = match level {
                    Level::ERROR => 3,
                    Level::WARN => 4,
                    Level::INFO => 6,
                    _ => 7,
                };
                fields.text().lines().map(|line| format!("<{number}>{line}\n")).collect()
            }
        }
    }
}

/// Returns whether standard error is the journal's socket. The presence of `JOURNAL_STREAM` is not enough, because a
/// process with a redirected standard error may have inherited the variable.
fn is_stderr_journal() -> bool {
    let Ok(stderr) = std::fs::metadata("/proc/self/fd/2") else { return false };
    std::env::var("JOURNAL_STREAM").is_ok_and(|journal| journal == format!("{}:{}", stderr.dev(), stderr.ino()))
}

/// The fields of a log message. The JSON has only those that apply.
#[derive(Debug, Default, Serialize)]
struct Fields {
    message: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    code: String,
    /// The daemons that the message is about, as a hostlist.
    #[serde(skip_serializing_if = "String::is_empty")]
    daemons: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    group: String,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    resolved: bool,
    /// Further fields, which only debug messages have.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    details: BTreeMap<&'static str, String>,
}

#[derive(Serialize)]
struct JsonLine<'a> {
    timestamp: String,
    level: &'a str,
    #[serde(flatten)]
    fields: &'a Fields,
}

impl Fields {
    fn of(recorded: impl RecordFields) -> Fields {
        let mut fields = Fields::default();
        recorded.record(&mut fields);
        fields
    }

    /// Returns the message with its event code at the end of its first line.
    fn text(&self) -> String {
        let mut suffix: String = self.details.iter().map(|(name, value)| format!(" {name}={value}")).collect();
        if !self.code.is_empty() {
            suffix += &format!(" [{}{}]", self.code, if self.resolved { " resolved" } else { "" });
        }
        let mut text = self.message.clone();
        text.insert_str(text.find('\n').unwrap_or(text.len()), &suffix);
        text
    }
}

impl Visit for Fields {
    fn record_str(&mut self, field: &Field, value: &str) {
        let value = printable_lines(value);
        match field.name() {
            "message" => self.message = value,
            "code" => self.code = value,
            "daemons" => self.daemons = value,
            "group" => self.group = value,
            "resolved" => self.resolved = value == "true",
            name => drop(self.details.insert(name, value)),
        }
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.record_str(field, &format!("{value:?}"));
    }
}

/// Writes the part of a text line that follows the time and the level.
struct TextFields;

impl<'w> FormatFields<'w> for TextFields {
    fn format_fields<R: RecordFields>(&self, mut to: Writer<'w>, fields: R) -> fmt::Result {
        to.write_str(&Fields::of(fields).text())
    }
}

/// Formats tracing events in the same way as the messages of [`print_message`].
pub(super) struct EventFormatter(pub(super) LogFormat);

impl<S, N> FormatEvent<S, N> for EventFormatter
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'w> FormatFields<'w> + 'static,
{
    fn format_event(&self, _: &FmtContext<'_, S, N>, mut to: Writer<'_>, event: &Event<'_>) -> fmt::Result {
        to.write_str(&self.0.render(*event.metadata().level(), &Fields::of(event)))
    }
}

/// The number of messages in a full queue.
const QUEUE_CAPACITY: usize = 30_000;

/// How long an exiting program waits for the queue to be written.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// The tracing target of this module's own messages.
pub(super) const TARGET: &str = module_path!();

/// A bounded queue of log lines. Adding a line never waits for the reader.
struct Queue {
    sender: SyncSender<Box<[u8]>>,
    /// The number of messages that are queued, or are being written.
    unwritten: AtomicUsize,
    lost_lines: AtomicUsize,
}

impl Queue {
    fn new() -> (Queue, Receiver<Box<[u8]>>) {
        let (sender, receiver) = sync_channel(QUEUE_CAPACITY);
        (Queue { sender, unwritten: AtomicUsize::new(0), lost_lines: AtomicUsize::new(0) }, receiver)
    }

    /// Appends complete lines, or counts them as lost if the queue is full.
    fn add(&self, lines: &[u8]) {
        self.unwritten.fetch_add(1, Relaxed);
        if self.sender.try_send(lines.into()).is_err() {
            self.unwritten.fetch_sub(1, Relaxed);
            self.lost_lines.fetch_add(lines.split_inclusive(|byte| *byte == b'\n').count(), Relaxed);
        }
    }

    /// Writes queued lines to `output`. Never returns.
    fn write_to(&self, receiver: &Receiver<Box<[u8]>>, mut output: impl Write) {
        let mut failed_lines = 0;
        for lines in receiver {
            for line in lines.split_inclusive(|byte| *byte == b'\n') {
                match output.write_all(line) {
                    Ok(()) if failed_lines > 0 => report_lost_lines(LogWriteFailed { lines: take(&mut failed_lines) }),
                    Ok(()) => {}
                    Err(_) => failed_lines += 1,
                }
            }
            // The warning waits until it cannot be dropped itself.
            if self.unwritten.load(Relaxed) == 1 && self.lost_lines.load(Relaxed) > 0 {
                report_lost_lines(LogOverflowed { lines: self.lost_lines.swap(0, Relaxed) });
            }
            self.unwritten.fetch_sub(1, Relaxed);
        }
    }
}

/// Logs under [`TARGET`], which passes the filter at every log level.
fn report_lost_lines(event: impl Into<ClusterEvent>) {
    let event = event.into();
    tracing::warn!(code = event.code.as_str(), "{}", event.line());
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
    use std::io::Read;
    use std::sync::Mutex;

    use serde_json::{Value, json};

    use super::*;
    use crate::simulation::testbed::with_subscriber;
    use crate::util::Name;

    /// Returns what is written in a format while `log` runs.
    fn logged(format: LogFormat, log: impl FnOnce()) -> String {
        let (mut reader, writer) = io::pipe().unwrap();
        with_subscriber(tracing_subscriber::registry().with(lines(format, Mutex::new(writer), false)), log);
        let mut text = String::new();
        reader.read_to_string(&mut text).unwrap();
        text
    }

    fn log_start_and_end() {
        let daemons = ["agg-1", "agg-2"].map(Name::from);
        let start = ClusterEvent {
            code: "SOME_CODE".to_owned().into(),
            is_warning: true,
            what: "down".into(),
            quoted: vec!["quoted".into()],
            ..ClusterEvent::default()
        };
        start.clone().of(&daemons).in_group(&"level-1".into()).log();
        ClusterEvent { is_warning: false, is_resolved: true, what: "up".into(), quoted: Vec::new(), ..start }.log();
    }

    #[test]
    fn journal_lines_have_a_level_each_and_the_code_once() {
        let expected = "<4>down [SOME_CODE]\n<4>    quoted\n<6>up [SOME_CODE resolved]\n";
        assert_eq!(logged(LogFormat::Journal, log_start_and_end), expected);
    }

    #[test]
    fn text_lines_have_the_code_at_the_end_of_the_first_line() {
        let text = logged(LogFormat::Text, log_start_and_end);
        let lines: Vec<&str> = text.lines().collect();
        assert!(lines[0].ends_with(" WARN down [SOME_CODE]"), "{text}");
        assert_eq!(lines[1], "    quoted");
        assert!(lines[2].ends_with(" INFO up [SOME_CODE resolved]"), "{text}");
    }

    #[test]
    fn json_lines_have_the_fields_apart_from_the_message() {
        let without_time = |line: &str| {
            let mut object: Value = serde_json::from_str(line).unwrap();
            assert!(object.as_object_mut().unwrap().remove("timestamp").unwrap().is_string());
            object
        };
        let lines: Vec<Value> = logged(LogFormat::Json, log_start_and_end).lines().map(without_time).collect();
        let start = json!({
            "level": "WARN", "message": "down\n    quoted", "code": "SOME_CODE",
            "daemons": "agg-[1-2]", "group": "level-1"
        });
        assert_eq!(lines, [start, json!({ "level": "INFO", "message": "up", "code": "SOME_CODE", "resolved": true })]);
    }

    #[test]
    fn debug_lines_keep_their_fields_and_escape_terminal_controls() {
        let text = logged(LogFormat::Journal, || tracing::debug!(failures = 2, "retrying \x1b[31m"));
        assert_eq!(text, "<7>retrying \\u{1b}[31m failures=2\n");
    }

    #[test]
    fn queue_overflow_reports_the_number_of_lost_lines() {
        let (queue, receiver) = Queue::new();
        let queue: &Queue = Box::leak(Box::new(queue));
        (0..QUEUE_CAPACITY + 3).for_each(|_| queue.add(b"x\n"));
        let (reader, writer) = io::pipe().unwrap();
        std::thread::spawn(move || {
            let logged = tracing_subscriber::fmt().with_writer(move || queue).finish();
            with_subscriber(logged, || queue.write_to(&receiver, writer));
        });
        let mut lines = io::BufRead::lines(io::BufReader::new(reader)).map(Result::unwrap);
        assert!(lines.by_ref().take(QUEUE_CAPACITY).all(|line| line == "x"));
        let warning = lines.next().unwrap();
        assert!(warning.contains(LogOverflowed::CODE.as_str()) && warning.contains(" 3 "), "{warning}");
    }
}
