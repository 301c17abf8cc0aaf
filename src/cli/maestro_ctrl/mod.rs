//! The command line of `maestro_ctrl`, and the dispatch to the commands in [`crate::cli::commands`].

mod action_flags;
mod arguments;
mod command_line;
mod help;
mod messages;

use std::process::ExitCode;

use anyhow::{Context, bail};
use clap::CommandFactory;
use tokio::runtime::Builder;
use tokio::time::Instant;

use self::arguments::{Arguments, Command, WithFile};
use self::command_line::{Invocation, Refusal};
use super::discovery::discover;
use crate::cli::commands::DiffArguments;
use crate::cli::output::{errln, outln};
use crate::cli::{self, LogFormat, LogLevel, Logging, commands};

const COMMAND_SUGGESTIONS: &str = "\
maestro_ctrl has no such command, so nothing was changed. Use one of these instead:
  maestro_ctrl check FILE      validate a file
  maestro_ctrl load FILE       load a file into etcd
  maestro_ctrl status [NAME]   show the state of the daemons
  maestro_ctrl drain NAME      prepare a sampler or an aggregator for maintenance
  maestro_ctrl pause NAME      stop maestro from configuring a daemon";

/// Returns the clap definition of `maestro_ctrl`.
pub fn maestro_ctrl_definition() -> clap::Command {
    Arguments::command()
}

/// Runs the program `maestro_ctrl`. `--version` prints `version`.
pub fn maestro_ctrl(version: &'static str) -> ExitCode {
    let started = Instant::now();
    let (program, words) = cli::command_line(Arguments::command().version(version));
    let invocation = match command_line::parse(&help::with_grouped_commands(program), &words) {
        Ok(invocation) => invocation,
        Err(Refusal::Usage(error)) => {
            if error.use_stderr() && cli::find_subcommand_name::<Arguments>().as_deref() == Some("status") {
                return report_status_usage_error(&error);
            }
            cli::exit_with(&error)
        }
        Err(refusal) => return fail(&refusal.into()),
    };
    let Invocation { command, selection, messages, warnings, .. } = &invocation;
    if let Err(error) = messages.open_log_file() {
        return fail(&error);
    }
    for warning in warnings {
        errln!("warning: {warning}");
    }
    if let Command::Local(arguments) = command {
        let logging = Logging { level: messages.level(LogLevel::Info), format: LogFormat::for_stderr() };
        return cli::run_daemon(logging, None, || block_on(false, commands::local(selection, &arguments.options)));
    }
    cli::log_to_stderr(messages.level(LogLevel::Warning));
    let locks = matches!(command, Command::Load(_) | Command::Rollback(_) | Command::Delete(_));
    match block_on(locks, discover_and_run(invocation, started)) {
        Ok(code) => match cli::output::stdout_failure() {
            None => code,
            Some(error) => {
                errln!("the command completed, but its output could not be written: {error}");
                ExitCode::FAILURE
            }
        },
        Err(error) => fail(&error),
    }
}

fn fail(error: &anyhow::Error) -> ExitCode {
    errln!("{error:#}");
    ExitCode::FAILURE
}

/// A command that `locks` the configuration gets a worker thread, which renews the lock while the command computes.
fn block_on<T>(locks: bool, work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    let runtime = if locks { Builder::new_multi_thread() } else { Builder::new_current_thread() }
        .worker_threads(1)
        .enable_all()
        .build()
        .context("cannot start the asynchronous runtime")?;
    let outcome = runtime.block_on(work);
    // A DNS lookup may hang, so do not wait for blocking tasks.
    runtime.shutdown_background();
    outcome
}

/// Reports a usage error of `status` as monitoring systems expect: the usual exit status 2 would mean CRITICAL.
fn report_status_usage_error(error: &clap::Error) -> ExitCode {
    let message = cli::usage_message(error);
    let first_line = message.lines().next().unwrap_or_default().trim_start_matches("error: ");
    outln!("{}", commands::escape_for_nagios(format!("UNKNOWN: {first_line}")));
    errln!("{message}");
    ExitCode::from(commands::EXIT_UNKNOWN)
}

async fn discover_and_run(mut invocation: Invocation, started: Instant) -> anyhow::Result<ExitCode> {
    let Invocation { command, selection, .. } = &mut invocation;
    let is_offline = match command {
        Command::Check(_) | Command::Explain(_) | Command::Import(_) | Command::Unsupported { .. } => true,
        Command::Diff(arguments) => arguments.options.new.is_some(),
        Command::Generate(_) => selection.ldms_config.is_some(),
        _ => false,
    };
    let only_queries_maestro =
        matches!(command, Command::Status(_) | Command::Nodes(_) | Command::Plan(_) | Command::Names);
    let is_complete = selection.etcd_file.is_some() || (only_queries_maestro && selection.address.is_some());
    if !is_offline && !is_complete {
        discover(selection).await;
    }
    match run(&invocation, started).await {
        Err(error) if !is_offline => Err(commands::explain_missing_etcd(&invocation.selection, error).await),
        outcome => outcome,
    }
}

async fn run(invocation: &Invocation, started: Instant) -> anyhow::Result<ExitCode> {
    let Invocation { command, selection, previewed, .. } = invocation;
    match command {
        Command::Status(arguments) => return commands::status(selection, arguments, started).await,
        Command::Nodes(arguments) => return commands::nodes(selection, arguments).await,
        Command::Events(arguments) => return commands::events(selection, arguments).await,
        Command::Report(arguments) => commands::report(selection, arguments).await?,
        Command::Explain(arguments) => commands::explain(arguments)?,
        Command::Check(arguments) => commands::check(selection, &arguments.options)?,
        Command::Diff(WithFile { options: options @ DiffArguments { new: Some(new), .. }, .. }) => {
            return commands::diff_files(selection, new, options);
        }
        Command::Diff(arguments) if arguments.options.live => {
            return commands::diff_live(selection, &arguments.options).await;
        }
        Command::Diff(arguments) => return commands::diff(selection, &arguments.options).await,
        Command::Plan(arguments) => return commands::plan(selection, previewed.as_deref(), arguments).await,
        Command::Load(arguments) => commands::load(selection, &arguments.options).await?,
        Command::History(arguments) => return commands::history(selection, arguments).await,
        Command::Rollback(arguments) => return commands::rollback(selection, arguments).await,
        Command::Drain(arguments) => return commands::drain(selection, arguments).await,
        Command::Undrain(arguments) => return commands::undrain(selection, arguments).await,
        Command::Pause(arguments) => return commands::pause(selection, arguments).await,
        Command::Resume(arguments) => return commands::resume(selection, arguments).await,
        Command::Generate(arguments) => {
            commands::generate(selection, &arguments.options, invocation.messages.asks_for_warnings()).await?;
        }
        Command::Local(_) => unreachable!("`local` runs as a daemon"),
        Command::Import(arguments) => commands::import(arguments).await?,
        Command::Dump(arguments) => commands::dump(selection, arguments).await?,
        Command::Delete(arguments) => return commands::delete(selection, arguments).await,
        Command::Names => commands::names(selection).await?,
        Command::Unsupported { .. } => bail!("{COMMAND_SUGGESTIONS}"),
    }
    Ok(ExitCode::SUCCESS)
}
