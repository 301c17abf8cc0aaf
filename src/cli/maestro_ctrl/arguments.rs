//! The commands of `maestro_ctrl`, and the options that they share.

use std::path::PathBuf;

use clap::{Arg, Args, Parser, Subcommand, value_parser};

use super::action_flags::ActionFlags;
use super::messages::MessageOptions;
use crate::cli::commands;
use crate::util::address::host_and_port;

/// The ID of `--ldms_config`, both before and after the command.
pub(super) const LDMS_CONFIG: &str = "ldms_config";

const SELECTION: &str = "Cluster selection";

const EXAMPLES: &str = "\
Examples:
  maestro_ctrl check site.yaml     # validate the file
  maestro_ctrl diff site.yaml      # preview the effect of loading it
  maestro_ctrl load site.yaml      # load it into etcd, where maestro reads it
  maestro_ctrl status              # check that all data is being collected
  maestro_ctrl drain agg-1 --wait  # prepare an aggregator for maintenance

  # The command lines of the Python maestro_ctrl work too:
  maestro_ctrl --cluster etcd.yaml --ldms_config site.yaml --prefix site
  maestro_ctrl --ldms_config site.yaml --generate-config-path DIR
  maestro_ctrl --ldms_config site.yaml --local";

const STATUS_EXAMPLES: &str = "\
Examples:
  maestro_ctrl status           # the whole cluster
  maestro_ctrl status node-12   # one daemon, and the path of its data";

const REPORT_EXAMPLES: &str = "\
Examples:
  maestro_ctrl report
  maestro_ctrl report 'r1n[1-64]' 'r2n[1-64]' --since yesterday --until 00:00";

const PLAN_EXAMPLES: &str = "\
Examples:
  maestro_ctrl plan --drain agg-1
  maestro_ctrl plan --down 'agg-[1-2]'
  maestro_ctrl plan --ldms_config new.yaml";

const GENERATE_EXAMPLES: &str = "\
Examples:
  maestro_ctrl generate site.yaml --output /etc/ldms/conf.d
  maestro_ctrl generate site.yaml --daemon_name node-12";

const DRAIN_EXAMPLES: &str = "\
Examples:
  maestro_ctrl drain agg-1 --wait --reason 'kernel update'
  maestro_ctrl drain 'node-[1-8]' --until-up";

/// Validate and load the configuration of an LDMS cluster, show its status, and drain or pause its daemons.
#[derive(Debug, Parser)]
#[command(name = "maestro_ctrl", version, after_help = EXAMPLES)]
#[command(override_usage = "maestro_ctrl COMMAND [OPTIONS]")]
#[command(subcommand_negates_reqs = true, arg_required_else_help = true)]
#[command(mut_subcommands = with_ldms_config)]
pub(super) struct Arguments {
    #[command(subcommand)]
    pub(super) command: Option<Command>,

    /// The etcd.yaml file that lists the etcd members [default: the file of the maestro on this host, or etcd at
    /// 127.0.0.1:2379. `rollback` uses that file only with --prefix, and `delete` never]
    #[arg(long, value_name = "FILE", global = true, env = "MAESTRO_CLUSTER", hide_env_values = true)]
    #[arg(help_heading = SELECTION)]
    pub(super) cluster: Option<PathBuf>,

    /// The name of the LDMS cluster in etcd [default: for a load, the name of the YAML file without its extension;
    /// otherwise the cluster of the running maestro, or the only cluster in etcd]
    #[arg(long, value_name = "NAME", global = true, env = "MAESTRO_PREFIX", hide_env_values = true)]
    #[arg(help_heading = SELECTION)]
    pub(super) prefix: Option<String>,

    /// The HTTP address of the running maestro [default: the maestro on this host, or an instance that is registered in
    /// etcd]
    #[arg(long, value_name = "HOST:PORT", global = true, env = "MAESTRO_ADDRESS", hide_env_values = true)]
    #[arg(value_parser = parse_address, help_heading = SELECTION)]
    pub(super) address: Option<String>,

    /// The cluster YAML file. Without a command, load it. For a command that takes no file, select its cluster
    #[arg(short = 'y', long = LDMS_CONFIG, value_name = "FILE", help_heading = SELECTION)]
    #[arg(required_unless_present_any = ["generate_config_path", "daemon_name", "local"])]
    pub(super) ldms_config: Option<PathBuf>,

    #[command(flatten)]
    pub(super) messages: MessageOptions,

    #[command(flatten)]
    pub(super) flags: ActionFlags,
}

/// Adds `--ldms_config` to a command. The option is not global, because `--ldms_config A plan --ldms_config B` selects
/// with A and previews B.
fn with_ldms_config(command: clap::Command) -> clap::Command {
    let option = Arg::new(LDMS_CONFIG).short('y').long(LDMS_CONFIG).value_name("FILE");
    let option = match command.get_name() {
        "plan" => option.help("Assume that this YAML file is loaded"),
        _ => option.hide(true),
    };
    command.arg(option.value_parser(value_parser!(PathBuf)))
}

fn parse_address(text: &str) -> Result<String, &'static str> {
    host_and_port(text).map(|_| text.to_owned()).ok_or("write HOST:PORT, such as mgmt-1:4411")
}

/// The first line of each description fits beside the name in a terminal of 80 columns.
#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Show the health of the cluster or of a daemon
    ///
    /// The output lists the problems, and the producers of each aggregator. The command works as a Nagios or Icinga
    /// check. The first line and the exit status give the result: OK (0), WARNING (1), CRITICAL (2) or UNKNOWN (3).
    #[command(after_help = STATUS_EXAMPLES)]
    Status(commands::StatusArguments),
    /// List the samplers with their state, aggregator and newest sample
    Nodes(commands::NodesArguments),
    /// Show recent events, their causes, and the actions of maestro
    Events(commands::EventsArguments),
    /// Show how complete the data of a period is
    ///
    /// The report gives the share of time with no known gap, with no data, with partial data, and not observed by
    /// maestro. It goes back 35 days.
    #[command(after_help = REPORT_EXAMPLES)]
    Report(commands::ReportArguments),
    /// Explain the code of a condition or an event, or list all codes
    ///
    /// The command prints the section of the manual. It needs neither etcd nor a running maestro.
    Explain(commands::ExplainArguments),
    /// Validate a YAML file
    ///
    /// The command shows each error and warning with its line and column. Nothing is loaded.
    #[command(override_usage = "maestro_ctrl check [OPTIONS] <FILE>")]
    Check(WithFile<commands::CheckArguments>),
    /// Preview how loading a YAML file would affect the running daemons
    ///
    /// Nothing is loaded. With two files, the command compares them with each other. To see only which producers would
    /// move, use `maestro_ctrl plan --ldms_config FILE`.
    #[command(override_usage = "maestro_ctrl diff [OPTIONS] <FILE> [NEW]")]
    Diff(WithFile<commands::DiffArguments>),
    /// Preview which producers a drain, a failure or a change would move
    ///
    /// The command changes nothing. The exit status is 0 if no producer would move, and 2 if any would. For the other
    /// effects of a new file, use `maestro_ctrl diff FILE`.
    #[command(after_help = PLAN_EXAMPLES)]
    Plan(commands::PlanArguments),
    /// Load a YAML file into etcd, where maestro reads it
    #[command(override_usage = "maestro_ctrl load [OPTIONS] <FILE>")]
    Load(WithFile<commands::LoadArguments>),
    /// List recent configurations, drains and pauses (requires etcd)
    History(commands::HistoryArguments),
    /// Restore an earlier configuration from the history (requires etcd)
    Rollback(commands::RollbackArguments),
    /// Drain samplers or aggregators for maintenance
    ///
    /// A drained aggregator hands its producers over to the rest of its group. A drained sampler raises no alerts, but
    /// is still collected while it is up.
    #[command(after_help = DRAIN_EXAMPLES)]
    Drain(commands::DrainArguments),
    /// Return drained daemons to service
    Undrain(commands::UndrainArguments),
    /// Stop maestro from configuring daemons while you change them manually
    ///
    /// A pause lasts one hour unless you give --for.
    Pause(commands::PauseArguments),
    /// End a pause. maestro then restores the configured objects
    Resume(commands::ResumeArguments),
    /// Generate ldmsd v4 configuration files
    ///
    /// With these files, ldmsd runs without maestro. If FILE is omitted, the configuration is read from etcd.
    #[command(after_help = GENERATE_EXAMPLES)]
    Generate(WithFile<commands::GenerateArguments>),
    /// Start the daemons of this host, and restart them if they exit
    ///
    /// SIGTERM or Ctrl-C stops the daemons. If FILE is omitted, the configuration is read from etcd.
    Local(WithFile<commands::LocalArguments>),
    /// Convert existing ldmsd configuration files into a cluster YAML file
    Import(commands::ImportArguments),
    /// Print the configuration in etcd as YAML, including its passwords
    Dump(commands::DumpArguments),
    /// Delete a cluster and its history from etcd. The daemons keep running
    Delete(commands::DeleteArguments),
    /// Print the names of all daemons, for the completions of the shells
    #[command(hide = true)]
    Names,
    /// Commands that users of other programs type first
    #[command(name = "apply", aliases = ["cordon", "disable", "get", "maintenance", "silence", "validate"], hide = true)]
    Unsupported {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        _words: Vec<String>,
    },
}

/// The arguments of a command that reads a cluster YAML file.
#[derive(Debug, Args)]
pub(super) struct WithFile<A: Args> {
    /// The YAML file with the cluster configuration
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,

    #[command(flatten)]
    pub(super) options: A,
}

impl Command {
    /// Returns the argument FILE of a command that has one.
    pub(super) fn file(&self) -> Option<&Option<PathBuf>> {
        match self {
            Command::Check(WithFile { file, .. })
            | Command::Diff(WithFile { file, .. })
            | Command::Load(WithFile { file, .. })
            | Command::Generate(WithFile { file, .. })
            | Command::Local(WithFile { file, .. }) => Some(file),
            _ => None,
        }
    }
}
