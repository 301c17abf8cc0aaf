//! The options and commands of `maestro_ctrl`.

use std::path::PathBuf;
use std::process::ExitCode;

use super::here;
use crate::cli::output::errln;
use crate::cli::{self, LogFormat, LogLevel, Logging};
use crate::ctrl::{self, Detail, Meant};
use anyhow::{Context, bail};
use clap::{Parser, Subcommand};

const EXAMPLES: &str = "\
Examples:
  maestro_ctrl --ldms_config site.yaml --check  # only checks the file
  maestro_ctrl --ldms_config site.yaml --diff   # shows what a load would change
  maestro_ctrl --ldms_config site.yaml          # loads it into etcd, from where maestro takes it
  maestro_ctrl status                           # is everything collected?
  maestro_ctrl drain agg-1 --wait               # before you service an aggregator";

const WHAT_TO_TYPE: &str = "\
nothing was done: there is no such command. Instead:
  maestro_ctrl --ldms_config FILE --check   checks a file
  maestro_ctrl --ldms_config FILE --diff    shows what a load would change
  maestro_ctrl --ldms_config FILE           loads it into etcd
  maestro_ctrl status [NAME]                shows the daemons
  maestro_ctrl drain NAME                   takes a node or an aggregator out of service
  maestro_ctrl pause NAME                   leaves a daemon alone";

/// Loads, checks, watches and steers an LDMS cluster.
#[derive(Debug, Parser)]
#[command(name = "maestro_ctrl", version = cli::VERSION, after_help = EXAMPLES)]
#[command(subcommand_negates_reqs = true, arg_required_else_help = true)]
struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,

    /// The YAML file that names the members of the etcd cluster [default: etcd at 127.0.0.1:2379]
    #[arg(long, value_name = "FILE", global = true, env = "MAESTRO_CLUSTER", hide_env_values = true)]
    cluster: Option<PathBuf>,

    /// The YAML file of the LDMS cluster; generating and --local can do without one, and take the cluster from etcd
    #[arg(long = "ldms_config", value_name = "FILE", required_unless_present_any = ["generate_config_path", "daemon_name", "local"])]
    ldms_config: Option<PathBuf>,

    /// The name of the LDMS cluster in etcd [default: the file's name without its extension; to take it from etcd,
    /// the only one there]
    #[arg(long, value_name = "NAME", global = true, env = "MAESTRO_PREFIX", hide_env_values = true)]
    prefix: Option<String>,

    /// With a command: where maestro listens [default: the one of this machine, or as etcd says]
    #[arg(long, value_name = "HOST:PORT", global = true, env = "MAESTRO_ADDRESS", hide_env_values = true)]
    address: Option<String>,

    /// Log everything
    #[arg(long, global = true)]
    debug: bool,

    /// Refuse to load a file that removes more than this part of the producers, daemons, plugins or storage policies
    /// in etcd [default: 25]. With a number, every running maestro takes this file, too
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u8).range(0..=100))]
    #[arg(conflicts_with_all = ["check", "diff", "generate_config_path", "daemon_name", "local"])]
    max_removed: Option<u8>,

    /// Only check the YAML: all of its mistakes are shown, each with its place
    #[arg(long, conflicts_with_all = ["generate_config_path", "daemon_name"])]
    check: bool,

    /// Only show what a load would do to the running daemons; nothing is written
    #[arg(long, alias = "dry-run", conflicts_with_all = ["check", "generate_config_path", "daemon_name", "local"])]
    diff: bool,

    /// With --diff: show every key that would change in etcd, too
    #[arg(long, requires = "diff")]
    verbose: bool,

    /// With --diff: end with the exit status 2 if something would change
    #[arg(long, requires = "diff")]
    exit_code: bool,

    /// Write a v4 configuration file for each daemon, DIR/DAEMON.conf, with which ldmsd starts without maestro
    #[arg(long, value_name = "DIR")]
    generate_config_path: Option<PathBuf>,

    /// Print the v4 configuration file of one daemon; with --generate-config-path, write only this one
    #[arg(long = "daemon_name", value_name = "NAME")]
    daemon_name: Option<String>,

    /// Start the daemons whose host is this machine, each with its v4 configuration file, and keep them running until
    /// SIGTERM or Ctrl-C
    #[arg(long, conflicts_with_all = ["check", "generate_config_path", "daemon_name"])]
    local: bool,

    /// With --local: where the configuration, log and pid files are, DIR/DAEMON.conf and so on [default: the home
    /// directory]
    #[arg(long = "local_path", value_name = "DIR", requires = "local")]
    local_path: Option<PathBuf>,

    /// With --local: the ldmsd to start [default: the first in PATH]
    #[arg(long, value_name = "FILE", requires = "local")]
    ldmsd: Option<PathBuf>,
}

/// The commands on what etcd holds, or with the running maestro.
#[derive(Debug, Subcommand)]
enum Command {
    /// Show who collects what, what is down, and what is not collected
    ///
    /// The first line and the exit status are those of a monitoring check: OK (0), WARNING (1), CRITICAL (2).
    Status(ctrl::StatusArguments),
    /// Show what would move if aggregators were drained or lost, or if another YAML file were loaded; nothing is changed
    ///
    /// The exit status is 0 if nothing would move, and 2 if something would.
    Plan(ctrl::PlanArguments),
    /// Show what has happened, why, and what maestro did about it
    Events(ctrl::EventsArguments),
    /// List the samplers: how each is, who collects it, how old its data are, and what is not stored
    Nodes(ctrl::NodesArguments),
    /// Take nodes, racks or aggregators out of service
    ///
    /// The others of its group take over from an aggregator. Nobody is told of a sampler, which is collected whenever it is
    /// up.
    Drain(ctrl::DrainArguments),
    /// Take them into service again
    Undrain(ctrl::UndrainArguments),
    /// Leave daemons alone while you work on them by hand, for an hour unless --for says more
    Pause(ctrl::PauseArguments),
    /// End a pause before its time; what was changed by hand is put right
    Resume(ctrl::ResumeArguments),
    /// Show the last configurations: when each was loaded, by whom, from which file, and what it changed
    History(ctrl::HistoryArguments),
    /// Load the configuration before the present one again, or another one of the history
    Rollback(ctrl::RollbackArguments),
    /// Print the cluster that etcd holds as YAML, with the secrets in it
    Dump,
    /// Delete a cluster from etcd, after showing what it is; its daemons are left as they are
    Delete(ctrl::DeleteArguments),
    /// Make a YAML of configuration files of ldmsds, written by hand or generated
    Import(ctrl::ImportArguments),
    /// Print the names of all daemons, for the completions of the shells
    #[command(hide = true)]
    Names,
    /// Commands that users of other programs type first
    #[command(name = "apply", aliases = ["check", "cordon", "disable", "get", "maintenance", "silence", "validate"], hide = true)]
    OfOthers {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        _words: Vec<String>,
    },
}

/// The program `maestro_ctrl`.
pub fn maestro_ctrl() -> ExitCode {
    let arguments: Arguments = cli::arguments();
    let meant = Meant {
        ldms_config: arguments.ldms_config.clone(),
        cluster: arguments.cluster.clone(),
        prefix: arguments.prefix.clone(),
        address: arguments.address.clone(),
        here: None,
    };
    let level = |usual| if arguments.debug { LogLevel::Debug } else { usual };
    if arguments.local {
        let logging = Logging { level: level(LogLevel::Info), format: LogFormat::for_reader() };
        let (directory, ldmsd) = (arguments.local_path.as_deref(), arguments.ldmsd.as_deref());
        return cli::run_daemon(logging, None, || wait_for(ctrl::local(&meant, directory, ldmsd)));
    }
    cli::log_to_stderr(level(LogLevel::Warning));
    match wait_for(run(&arguments, meant)) {
        Ok(code) => match cli::output::stdout_failure() {
            None => code,
            Some(error) => {
                errln!("the command has run, but its output cannot be written: {error}");
                ExitCode::FAILURE
            }
        },
        Err(error) => {
            errln!("{error:#}");
            ExitCode::FAILURE
        }
    }
}

fn wait_for<T>(work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().context("cannot start")?;
    let outcome = runtime.block_on(work);
    // A look-up of a host name may hang, so nobody waits for it.
    runtime.shutdown_background();
    outcome
}

/// Whether the command is one for the running maestro, so that the one of this machine may be meant.
fn asks(arguments: &Arguments) -> bool {
    use Command::{Delete, Import, OfOthers, Rollback};
    arguments
        .command
        .as_ref()
        .is_some_and(|command| !matches!(command, Delete(_) | Import(_) | OfOthers { .. } | Rollback(_)))
}

async fn run(arguments: &Arguments, meant: Meant) -> anyhow::Result<ExitCode> {
    let here = here::or_said(meant.clone()).await;
    let meant = if asks(arguments) { &here } else { &meant };
    match &arguments.command {
        Some(Command::Status(arguments)) => return ctrl::status(meant, arguments).await,
        Some(Command::Plan(arguments)) => return ctrl::plan(meant, arguments).await,
        Some(Command::Events(arguments)) => return ctrl::events(meant, arguments).await,
        Some(Command::Nodes(arguments)) => return ctrl::nodes(meant, arguments).await,
        Some(Command::Pause(arguments)) => return ctrl::pause(meant, arguments).await,
        Some(Command::Resume(arguments)) => return ctrl::resume(meant, arguments).await,
        Some(Command::Drain(arguments)) => return ctrl::drain(meant, arguments).await,
        Some(Command::Undrain(arguments)) => return ctrl::undrain(meant, arguments).await,
        Some(Command::History(arguments)) => return here.with_etcd(ctrl::history(meant, arguments)).await,
        Some(Command::Rollback(arguments)) => return here.with_etcd(ctrl::rollback(meant, arguments)).await,
        Some(Command::Delete(arguments)) => return here.with_etcd(ctrl::delete(meant, arguments)).await,
        Some(Command::OfOthers { .. }) => bail!("{WHAT_TO_TYPE}"),
        Some(Command::Names) => ctrl::names(meant).await?,
        Some(Command::Dump) => here.with_etcd(ctrl::dump(meant)).await?,
        Some(Command::Import(arguments)) => ctrl::import(arguments).await?,
        None => match (&arguments.generate_config_path, arguments.daemon_name.as_deref()) {
            (Some(directory), daemon) => ctrl::generate(meant, directory, daemon).await?,
            (None, Some(daemon)) => ctrl::print(meant, daemon).await?,
            (None, None) if arguments.check => ctrl::check(meant)?,
            (None, None) if arguments.diff => {
                let detail = if arguments.verbose { Detail::EveryKey } else { Detail::Consequences };
                if here.with_etcd(ctrl::diff(meant, detail)).await? && arguments.exit_code {
                    return Ok(ExitCode::from(2));
                }
            }
            (None, None) => here.with_etcd(ctrl::load(meant, arguments.max_removed)).await?,
        },
    }
    Ok(ExitCode::SUCCESS)
}
