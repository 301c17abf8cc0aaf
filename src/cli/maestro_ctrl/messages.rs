//! The options that decide which messages `maestro_ctrl` prints, and where, including those of `ldmsd_yaml_parser`.
//!
//! `ldmsd -y FILE -n NAME` runs `ldmsd_yaml_parser --ldms_config FILE --daemon_name NAME` from `PATH`, and reads its
//! configuration from the output. A link of that name to `maestro_ctrl` replaces the Python program.

use std::env;
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};

use crate::cli::LogLevel;

/// The name under which `ldmsd -y` runs its parser.
const PARSER_NAME: &str = "ldmsd_yaml_parser";

const HEADING: &str = "Messages";

#[derive(Debug, Args)]
pub(super) struct MessageOptions {
    /// Print debug messages
    #[arg(long, global = true, help_heading = HEADING)]
    pub(super) debug: bool,

    /// The lowest severity to print: debug, info, warning, error or critical [default: warning; info for `local`]
    #[arg(short = 'l', long = "log_level", value_name = "LEVEL", value_parser = parse_level)]
    #[arg(global = true, help_heading = HEADING)]
    log_level: Option<LogLevel>,

    /// Append messages to this file instead of printing them
    #[arg(short = 'L', long = "log_file", value_name = "FILE", global = true, help_heading = HEADING)]
    log_file: Option<PathBuf>,
}

impl MessageOptions {
    /// Returns the log level, which is `usual` unless an option sets it. The parser runs on every node at each start,
    /// so it reports only errors by default.
    pub(super) fn level(&self, usual: LogLevel) -> LogLevel {
        if self.debug {
            return LogLevel::Debug;
        }
        let is_parser = env::args_os().next().is_some_and(|program| Path::new(&program).ends_with(PARSER_NAME));
        self.log_level.unwrap_or(if is_parser { LogLevel::Error } else { usual })
    }

    pub(super) fn asks_for_warnings(&self) -> bool {
        self.debug || matches!(self.log_level, Some(LogLevel::Debug | LogLevel::Info | LogLevel::Warning))
    }

    /// Redirects standard error to the log file, if one is given.
    ///
    /// # Errors
    /// The file cannot be opened.
    pub(super) fn open_log_file(&self) -> anyhow::Result<()> {
        self.log_file.as_deref().map_or(Ok(()), crate::cli::log::redirect_to_file)
    }
}

fn parse_level(text: &str) -> Result<LogLevel, &'static str> {
    LogLevel::from_str(text, true).map_err(|_| "write debug, info, warning, error or critical")
}
