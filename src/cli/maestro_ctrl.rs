//! The command line of `maestro_ctrl`, and the dispatch to the commands in [`crate::cli::commands`].

use std::path::PathBuf;
use std::process::ExitCode;

use super::discovery::discover;
use super::generate_options::GenerateOptions;
use crate::cli::commands::{self, DiffOptions, Selection};
use crate::cli::output::{errln, outln};
use crate::cli::{self, LogFormat, LogLevel, Logging};
use crate::util::address::host_and_port;
use anyhow::{Context, bail};
use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{CommandFactory, Parser, Subcommand};
use tokio::time::Instant;

const EXAMPLES: &str = "\
Examples:
  maestro_ctrl --ldms_config site.yaml --check  # validate the file
  maestro_ctrl --ldms_config site.yaml --diff   # preview the effect of loading it
  maestro_ctrl --ldms_config site.yaml          # load it into etcd, where maestro reads it
  maestro_ctrl status                           # check that all data is being collected
  maestro_ctrl drain agg-1 --wait               # prepare an aggregator for maintenance";

const COMMAND_SUGGESTIONS: &str = "\
maestro_ctrl has no such command, so nothing was changed. Use one of these instead:
  maestro_ctrl --ldms_config FILE --check   validate a file
  maestro_ctrl --ldms_config FILE --diff    preview the effect of loading a file
  maestro_ctrl --ldms_config FILE           load a file into etcd
  maestro_ctrl status [NAME]                show the state of the daemons
  maestro_ctrl drain NAME                   prepare a sampler or an aggregator for maintenance
  maestro_ctrl pause NAME                   stop maestro from configuring a daemon";

/// Validate and load the configuration of an LDMS cluster, show its status, and drain or pause its daemons.
#[derive(Debug, Parser)]
#[command(name = "maestro_ctrl", version, after_help = EXAMPLES)]
#[command(subcommand_negates_reqs = true, arg_required_else_help = true)]
struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,

    /// The etcd.yaml file that lists the etcd members [default: the file of the maestro on this host, or etcd at
    /// 127.0.0.1:2379]
    #[arg(long, value_name = "FILE", global = true, env = "MAESTRO_CLUSTER", hide_env_values = true)]
    cluster: Option<PathBuf>,

    /// The YAML file with the cluster configuration. If it is omitted, --generate-config-path, --daemon_name and
    /// --local read the configuration from etcd
    #[arg(short = 'y', long = "ldms_config", value_name = "FILE")]
    #[arg(required_unless_present_any = ["generate_config_path", "daemon_name", "local"])]
    ldms_config: Option<PathBuf>,

    /// The name of the LDMS cluster in etcd [default: for a load, the name of the YAML file without its extension;
    /// otherwise the cluster of the running maestro, or the only cluster in etcd]
    #[arg(long, value_name = "NAME", global = true, env = "MAESTRO_PREFIX", hide_env_values = true)]
    prefix: Option<String>,

    /// The HTTP address of the running maestro [default: the maestro on this host, or an instance that is registered in
    /// etcd]
    #[arg(long, value_name = "HOST:PORT", global = true, env = "MAESTRO_ADDRESS", hide_env_values = true)]
    #[arg(value_parser = parse_address)]
    address: Option<String>,

    /// Print debug messages
    #[arg(long, global = true)]
    debug: bool,

    /// Refuse a load that removes more than this percentage of the producers, daemons, plugins or storage policies. A
    /// value that you give also overrides the limit of the running maestro for this load. With --diff, preview
    /// such a load [default: 25]
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u8).range(0..=100))]
    #[arg(conflicts_with_all = ["check", "generate_config_path", "daemon_name", "local"])]
    max_removed: Option<u8>,

    /// Validate the YAML file, and show each error and warning with its line and column. Nothing is loaded
    #[arg(long, conflicts_with_all = ["generate_config_path", "daemon_name"])]
    check: bool,

    /// With --check, exit with status 1 if the file has any warning. Notes are allowed
    #[arg(long, requires = "check")]
    strict: bool,

    /// Show how loading the YAML file would affect the running daemons. Nothing is loaded
    #[arg(long, alias = "dry-run", conflicts_with_all = ["check", "generate_config_path", "daemon_name", "local"])]
    diff: bool,

    /// With --diff, query the running daemons, and show what a maestro that starts now would change on them. Needs
    /// neither etcd nor a running maestro
    #[arg(long, requires = "diff", conflicts_with_all = ["verbose", "max_removed"])]
    live: bool,

    /// With --diff, also list every etcd key that would change
    #[arg(long, requires = "diff")]
    verbose: bool,

    /// With --diff, print JSON
    #[arg(long, requires = "diff")]
    json: bool,

    /// With --diff, exit with status 2 if anything would change
    #[arg(long, requires = "diff")]
    exit_code: bool,

    #[command(flatten)]
    generate: GenerateOptions,

    /// Start the daemons that are configured for this host, and restart them if they exit. SIGTERM or Ctrl-C stops them
    #[arg(long, conflicts_with_all = ["check", "generate_config_path", "daemon_name"])]
    local: bool,

    /// With --local, the directory for the configuration, log and PID files of the daemons [default: the home
    /// directory]
    #[arg(long = "local_path", value_name = "DIR", requires = "local")]
    local_path: Option<PathBuf>,

    /// With --local, the ldmsd program to run [default: the first ldmsd in PATH]
    #[arg(long, value_name = "FILE", requires = "local")]
    ldmsd: Option<PathBuf>,
}

/// The commands on what etcd holds, or with the running maestro.
#[derive(Debug, Subcommand)]
enum Command {
    /// Show the health of the cluster, its problems, and the producers of each aggregator
    ///
    /// The command works as a Nagios or Icinga check. The first line and the exit status give the result: OK (0),
    /// WARNING (1), CRITICAL (2) or UNKNOWN (3).
    Status(commands::StatusArguments),
    /// Preview which producers would move after a drain, a failure or a configuration change
    ///
    /// The command changes nothing. The exit status is 0 if no producer would move, and 2 if any would.
    Plan(commands::PlanArguments),
    /// Show recent events, their causes, and the actions of maestro
    Events(commands::EventsArguments),
    /// Explain the code of a condition or an event, and what to do about it
    ///
    /// The command prints the section of the manual. It needs neither etcd nor a running maestro.
    Explain(commands::ExplainArguments),
    /// List the samplers with their state, their aggregator and the age of their newest sample
    Nodes(commands::NodesArguments),
    /// Drain samplers or aggregators for maintenance
    ///
    /// A drained aggregator hands its producers over to the rest of its group. A drained sampler raises no alerts, but
    /// is still collected while it is up.
    Drain(commands::DrainArguments),
    /// Return drained daemons to service
    Undrain(commands::UndrainArguments),
    /// Stop maestro from configuring daemons while you change them manually
    ///
    /// A pause lasts one hour unless you give --for.
    Pause(commands::PauseArguments),
    /// End a pause. maestro then reverts any manual changes
    Resume(commands::ResumeArguments),
    /// List recent configurations, drains and pauses, with their time and author (requires etcd)
    History(commands::HistoryArguments),
    /// Restore an earlier configuration from the history (requires etcd)
    Rollback(commands::RollbackArguments),
    /// Print the configuration in etcd as YAML, including its passwords
    Dump,
    /// Delete a cluster and its history from etcd. The daemons keep running
    Delete(commands::DeleteArguments),
    /// Convert existing ldmsd configuration files into a cluster YAML file
    Import(commands::ImportArguments),
    /// Print the names of all daemons, for the completions of the shells
    #[command(hide = true)]
    Names,
    /// Commands that users of other programs type first
    #[command(name = "apply", aliases = ["check", "cordon", "disable", "get", "maintenance", "silence", "validate"], hide = true)]
    Unsupported {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        _words: Vec<String>,
    },
}

impl Arguments {
    /// Rejects a `--json`, `--live` or `--strict` that would be ignored. clap waives `requires` if there is a
    /// subcommand, or an option that conflicts with `--diff`.
    fn check_ignored_options(&self) -> Result<(), clap::Error> {
        let message = if self.command.is_some() {
            "--json must come after the command, as in `maestro_ctrl history --json`"
        } else {
            "--json requires --diff"
        };
        if self.strict && (self.command.is_some() || !self.check) {
            return Err(Arguments::command().error(ErrorKind::ArgumentConflict, "--strict requires --check"));
        }
        if self.live && (self.command.is_some() || !self.diff) {
            return Err(Arguments::command()
                .error(ErrorKind::ArgumentConflict, "--live requires --diff, or must come after `import`"));
        }
        if self.json && (self.command.is_some() || !self.diff) {
            return Err(Arguments::command().error(ErrorKind::ArgumentConflict, message));
        }
        Ok(())
    }
}

impl Command {
    fn writes(&self) -> bool {
        use Command::{Delete, Drain, Pause, Resume, Rollback, Undrain};
        matches!(self, Delete(_) | Drain(_) | Pause(_) | Resume(_) | Rollback(_) | Undrain(_))
    }
}

/// Returns the clap definition of `maestro_ctrl`.
pub fn maestro_ctrl_definition() -> clap::Command {
    Arguments::command()
}

/// Runs the program `maestro_ctrl`. `--version` prints `version`.
pub fn maestro_ctrl(version: &'static str) -> ExitCode {
    let started = Instant::now();
    let parsed = cli::try_arguments::<Arguments>(version);
    let (arguments, matches) = match parsed.and_then(|parsed| parsed.0.check_ignored_options().map(|()| parsed)) {
        Ok(parsed) => parsed,
        Err(error) if error.use_stderr() && cli::find_subcommand_name::<Arguments>().as_deref() == Some("status") => {
            return report_status_usage_error(&error);
        }
        Err(error) => cli::exit_with(&error),
    };
    let selection = Selection {
        ldms_config: arguments.ldms_config.clone(),
        etcd_file: arguments.cluster.clone(),
        prefix: arguments.prefix.clone(),
        prefix_is_from_environment: matches.value_source("prefix") == Some(ValueSource::EnvVariable),
        address: arguments.address.clone(),
        ..Selection::default()
    };
    let level = |usual| if arguments.debug { LogLevel::Debug } else { usual };
    if arguments.local {
        let logging = Logging { level: level(LogLevel::Info), format: LogFormat::for_stderr() };
        let directory = arguments.local_path.as_deref();
        let ldmsd = arguments.ldmsd.as_deref();
        return cli::run_daemon(logging, None, || block_on(commands::local(&selection, directory, ldmsd)));
    }
    cli::log_to_stderr(level(arguments.generate.log_level()));
    match block_on(discover_and_run(&arguments, selection, started)) {
        Ok(code) => match cli::output::stdout_failure() {
            None => code,
            Some(error) => {
                errln!("the command completed, but its output could not be written: {error}");
                ExitCode::FAILURE
            }
        },
        Err(error) => {
            errln!("{error:#}");
            ExitCode::FAILURE
        }
    }
}

fn block_on<T>(work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("cannot start the asynchronous runtime")?;
    let outcome = runtime.block_on(work);
    // A DNS lookup may hang, so do not wait for blocking tasks.
    runtime.shutdown_background();
    outcome
}

fn parse_address(text: &str) -> Result<String, &'static str> {
    host_and_port(text).map(|_| text.to_owned()).ok_or("write HOST:PORT, such as mgmt-1:4411")
}

/// Reports a usage error of `status` as monitoring systems expect: the usual exit status 2 would mean CRITICAL.
fn report_status_usage_error(error: &clap::Error) -> ExitCode {
    let message = cli::usage_message(error);
    let first_line = message.lines().next().unwrap_or_default().trim_start_matches("error: ");
    outln!("{}", commands::escape_for_nagios(format!("UNKNOWN: {first_line}")));
    errln!("{message}");
    ExitCode::from(commands::EXIT_UNKNOWN)
}

async fn discover_and_run(
    arguments: &Arguments,
    mut selection: Selection,
    started: Instant,
) -> anyhow::Result<ExitCode> {
    if arguments.command.as_ref().is_some_and(Command::writes) && (arguments.diff || arguments.check) {
        bail!(
            "--diff, --dry-run and --check apply only to a load, so nothing was changed. To preview a rollback, run \
             `maestro_ctrl rollback --diff`"
        );
    }
    let is_offline = match &arguments.command {
        Some(command) => matches!(command, Command::Explain(_) | Command::Import(_) | Command::Unsupported { .. }),
        None => arguments.check || arguments.live || arguments.generate.is_requested(),
    };
    let only_queries_maestro =
        matches!(arguments.command, Some(Command::Status(_) | Command::Nodes(_) | Command::Plan(_) | Command::Names));
    let is_complete = selection.etcd_file.is_some() || (only_queries_maestro && selection.address.is_some());
    if !is_offline && !is_complete {
        discover(&mut selection).await;
    }
    match run(arguments, &selection, started).await {
        Err(error) if !is_offline => Err(commands::explain_missing_etcd(&selection, error).await),
        outcome => outcome,
    }
}

async fn run(arguments: &Arguments, selection: &Selection, started: Instant) -> anyhow::Result<ExitCode> {
    let generate = &arguments.generate;
    generate.open_log_file()?;
    match &arguments.command {
        Some(Command::Status(arguments)) => return commands::status(selection, arguments, started).await,
        Some(Command::Plan(arguments)) => return commands::plan(selection, arguments).await,
        Some(Command::Events(arguments)) => return commands::events(selection, arguments).await,
        Some(Command::Nodes(arguments)) => return commands::nodes(selection, arguments).await,
        Some(Command::Pause(arguments)) => return commands::pause(selection, arguments).await,
        Some(Command::Resume(arguments)) => return commands::resume(selection, arguments).await,
        Some(Command::Drain(arguments)) => return commands::drain(selection, arguments).await,
        Some(Command::Undrain(arguments)) => return commands::undrain(selection, arguments).await,
        Some(Command::History(arguments)) => return commands::history(selection, arguments).await,
        Some(Command::Rollback(arguments)) => return commands::rollback(selection, arguments).await,
        Some(Command::Delete(arguments)) => return commands::delete(selection, arguments).await,
        Some(Command::Unsupported { .. }) => bail!("{COMMAND_SUGGESTIONS}"),
        Some(Command::Names) => commands::names(selection).await?,
        Some(Command::Explain(arguments)) => commands::explain(arguments)?,
        Some(Command::Dump) => commands::dump(selection).await?,
        Some(Command::Import(arguments)) => commands::import(arguments).await?,
        None => match (&generate.generate_config_path, generate.daemon_name.as_deref()) {
            (Some(directory), daemon) => {
                commands::generate(selection, directory, daemon, generate.file_options()).await?;
            }
            (None, Some(daemon)) => commands::print(selection, daemon, generate.file_options()).await?,
            (None, None) if arguments.check => commands::check(selection, arguments.strict)?,
            (None, None) if arguments.diff => {
                let Arguments { verbose, json, exit_code, max_removed, .. } = *arguments;
                let options = DiffOptions { verbose, json, exit_code, max_removed };
                return if arguments.live {
                    commands::diff_live(selection, options).await
                } else {
                    commands::diff(selection, options).await
                };
            }
            (None, None) => commands::load(selection, arguments.max_removed).await?,
        },
    }
    Ok(ExitCode::SUCCESS)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<(), clap::Error> {
        Arguments::try_parse_from(format!("maestro_ctrl {line}").split(' '))?.check_ignored_options()
    }

    #[test]
    fn json_is_accepted_with_diff() {
        for line in ["--ldms_config c.yaml --diff --json --exit-code --verbose", "rollback 2 --diff --json --exit-code"]
        {
            assert!(parse(line).is_ok(), "{line}");
        }
    }

    #[test]
    fn json_without_diff_or_before_a_command_is_a_usage_error() {
        for line in [
            "--ldms_config c.yaml --json",
            "--ldms_config c.yaml --json --check",
            "--ldms_config c.yaml --json --max-removed 100",
            "rollback --json",
            "rollback --exit-code",
            "--json rollback",
            "--json rollback --diff",
        ] {
            assert_eq!(parse(line).map_err(|error| error.exit_code()), Err(2), "{line}");
        }
    }
}
