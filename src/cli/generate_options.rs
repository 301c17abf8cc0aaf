//! The options of `maestro_ctrl` for generated configuration files, including those of LDMS's `ldmsd_yaml_parser`.
//!
//! `ldmsd -y FILE -n NAME` runs `ldmsd_yaml_parser --ldms_config FILE --daemon_name NAME` from `PATH`, and reads its
//! configuration from the output. A link of that name to `maestro_ctrl` replaces the Python program.

use std::env;
use std::fs::OpenOptions;
use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{ArgGroup, Args, ValueEnum};
use nix::unistd::dup2_stderr;

use super::LogLevel;
use super::commands::FileOptions;
use crate::ldmsd::Numbering;

/// The name under which `ldmsd -y` runs its parser.
const PARSER_NAME: &str = "ldmsd_yaml_parser";

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("generate").multiple(true).args(["generate_config_path", "daemon_name"]))]
pub(super) struct GenerateOptions {
    /// Write an ldmsd v4 configuration file for each daemon to DIR/DAEMON.conf. With these files, ldmsd runs without
    /// maestro. The option is also accepted as --output_path
    #[arg(short = 'p', long, alias = "output_path", value_name = "DIR")]
    pub(super) generate_config_path: Option<PathBuf>,

    /// Print the v4 configuration file of this daemon. With --generate-config-path, write only the file of this daemon
    #[arg(short = 'n', long = "daemon_name", value_name = "NAME")]
    pub(super) daemon_name: Option<String>,

    /// The LDMS version to generate files for. Use 4.5 for later versions too [default: the version of the ldmsd that
    /// runs this program through `ldmsd -y`, otherwise 4.5]
    #[arg(long, value_name = "VERSION", requires = "generate", value_parser = ldms_version())]
    ldms_version: Option<Numbering>,

    /// When generating files, the level of the messages to print: debug, info, warning, error or critical [default:
    /// warning, or error if this program is run as ldmsd_yaml_parser]
    #[arg(short = 'l', long = "log_level", value_name = "LEVEL", requires = "generate", value_parser = parse_level)]
    log_level: Option<LogLevel>,

    /// When generating files, append messages to this file instead of printing them
    #[arg(short = 'L', long = "log_file", value_name = "FILE", requires = "generate")]
    log_file: Option<PathBuf>,
}

impl GenerateOptions {
    pub(super) fn is_requested(&self) -> bool {
        self.generate_config_path.is_some() || self.daemon_name.is_some()
    }

    /// Returns the log level. The parser runs on every node at each start, so it reports only errors by default.
    pub(super) fn log_level(&self) -> LogLevel {
        let is_parser = env::args_os().next().is_some_and(|program| Path::new(&program).ends_with(PARSER_NAME));
        self.log_level.unwrap_or(if is_parser { LogLevel::Error } else { LogLevel::Warning })
    }

    pub(super) fn file_options(&self) -> FileOptions {
        FileOptions { version: self.ldms_version, shows_warnings: self.log_level() != LogLevel::Error }
    }

    /// Redirects standard error to the log file, if one is given.
    ///
    /// # Errors
    /// The file cannot be opened.
    pub(super) fn open_log_file(&self) -> anyhow::Result<()> {
        let Some(path) = &self.log_file else { return Ok(()) };
        let opened = OpenOptions::new().append(true).create(true).open(path);
        let redirected = opened.and_then(|file| Ok(dup2_stderr(file)?));
        redirected.with_context(|| format!("cannot open the log file {}", path.display()))
    }
}

fn parse_level(text: &str) -> Result<LogLevel, &'static str> {
    LogLevel::from_str(text, true).map_err(|_| "write debug, info, warning, error or critical")
}

fn ldms_version() -> impl TypedValueParser<Value = Numbering> {
    PossibleValuesParser::new(["4.4", "4.5"]).map(|text| if text == "4.4" { Numbering::V44 } else { Numbering::V45 })
}
