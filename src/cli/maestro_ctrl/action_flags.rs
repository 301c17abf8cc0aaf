//! The flags that select an action without a command, as the Python `maestro_ctrl` and `ldmsd_yaml_parser` take them.
//!
//! These definitions only decide which command lines are valid. [`command_line`](super::command_line) hands the options
//! to the command that the flags stand for, so their values are never read here.

use std::path::PathBuf;

use clap::{ArgGroup, Args};

/// The ID of each flag that is an action, and its command.
pub(super) const ACTIONS: [(&str, &str); 5] = [
    ("check", "check"),
    ("diff", "diff"),
    ("generate_config_path", "generate"),
    ("daemon_name", "generate"),
    ("local", "local"),
];

/// The command of a line that has neither a command nor one of the [`ACTIONS`].
pub(super) const DEFAULT_ACTION: &str = "load";

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("generate").multiple(true).args(["generate_config_path", "daemon_name"]))]
pub(super) struct ActionFlags {
    #[arg(hide = true, long, conflicts_with_all = ["generate_config_path", "daemon_name"])]
    check: bool,
    #[arg(hide = true, long, requires = "check")]
    strict: bool,

    #[arg(hide = true, long, alias = "dry-run", conflicts_with_all = ["check", "generate_config_path", "daemon_name", "local"])]
    diff: bool,
    #[arg(hide = true, long, requires = "diff", conflicts_with_all = ["verbose", "max_removed"])]
    live: bool,
    #[arg(hide = true, long, requires = "diff")]
    verbose: bool,
    #[arg(hide = true, long, requires = "diff")]
    json: bool,
    #[arg(hide = true, long, requires = "diff")]
    exit_code: bool,

    #[arg(hide = true, long, value_name = "PERCENT", value_parser = clap::value_parser!(u8).range(0..=100))]
    #[arg(conflicts_with_all = ["check", "generate_config_path", "daemon_name", "local"])]
    max_removed: Option<u8>,

    #[arg(hide = true, short = 'p', long, alias = "output_path", value_name = "DIR")]
    generate_config_path: Option<PathBuf>,
    #[arg(hide = true, short = 'n', long = "daemon_name", value_name = "NAME")]
    daemon_name: Option<String>,
    #[arg(hide = true, long, value_name = "VERSION", requires = "generate", value_parser = ["4.4", "4.5"])]
    ldms_version: Option<String>,

    #[arg(hide = true, long, conflicts_with_all = ["check", "generate_config_path", "daemon_name"])]
    local: bool,
    #[arg(hide = true, long = "local_path", value_name = "DIR", requires = "local")]
    local_path: Option<PathBuf>,
    #[arg(hide = true, long, value_name = "FILE", requires = "local")]
    ldmsd: Option<PathBuf>,
}
