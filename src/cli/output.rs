//! Prints messages to standard output and standard error without ever panicking.
//!
//! `println!` panics when the reader of a pipe has exited, which would abort a command between two writes to etcd. The
//! macros here let the command finish. They also escape control characters, because messages quote text from files,
//! daemons and other users.

use std::fmt;
use std::io::{self, Write};
use std::sync::OnceLock;

use crate::util::printable::printable_lines;

/// The first failure to write to standard output, other than a closed pipe.
static STDOUT_FAILURE: OnceLock<io::Error> = OnceLock::new();

/// Prints a message and a line break to standard output.
macro_rules! outln {
    ($($argument:tt)*) => { $crate::cli::output::line_to_stdout(format_args!($($argument)*)) };
}

/// Prints a message and a line break to standard error.
macro_rules! errln {
    ($($argument:tt)*) => { $crate::cli::output::line_to_stderr(format_args!($($argument)*)) };
}

pub(crate) use {errln, outln};

pub(crate) fn line_to_stdout(message: fmt::Arguments<'_>) {
    if let Err(error) = write_line(io::stdout(), message)
        && error.kind() != io::ErrorKind::BrokenPipe
    {
        STDOUT_FAILURE.get_or_init(|| error);
    }
}

pub(crate) fn line_to_stderr(message: fmt::Arguments<'_>) {
    // A failure of standard error cannot be reported anywhere.
    let _ = write_line(io::stderr(), message);
}

/// Returns the first error in writing to standard output, such as a full disk. A closed pipe is not an error.
pub(crate) fn stdout_failure() -> Option<&'static io::Error> {
    STDOUT_FAILURE.get()
}

/// Writes with one system call, so that the lines of concurrent commands do not mix.
fn write_line(mut stream: impl Write, message: fmt::Arguments<'_>) -> io::Result<()> {
    stream.write_all(format!("{}\n", printable_lines(&message.to_string())).as_bytes())
}
