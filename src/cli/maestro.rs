//! The command line of `maestro`, and its startup from etcd or from a YAML file.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use crate::agent::AgentSettings;
use crate::cli::commands::{LocalCluster, LocalSource};
use crate::cli::output::errln;
use crate::cli::time::TimeError;
use crate::cli::{LogFormat, LogLevel, Logging};
use crate::config::model::DEFAULT_MAX_REMOVED_PERCENT;
use crate::config_store::{EtcdStore, LocalCopies};
use crate::http::{DEFAULT_ADDRESS, parse_allowed_host};
use crate::placement::Tolerance;
use crate::push::Notify;
use crate::report::catalog::events::service::{MaestroStarting, MaestroStopping};
use crate::report::{ClusterEvent, EventRecorder};
use crate::runtime::{EtcdSource, EtcdStart, EventLogWriter, FileStart, Outputs, RunOptions};
use crate::supervisor::{ThisHost, find_ldmsd, supervise_aggregators};
use crate::util::Name;
use crate::util::address::host_and_port;
use crate::util::address::host_for_messages;
use crate::{cli, controller, runtime};
use anyhow::Context;
use clap::{CommandFactory, Parser, ValueEnum};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;

const EXAMPLES: &str = "\
Examples:
  maestro --ldms_config site.yaml               # run from a file, without etcd
  maestro --cluster etcd.yaml --prefix site     # run the cluster `site` from etcd
  maestro_ctrl status                           # show the health of the cluster";

/// Configure the daemons of an LDMS cluster, and balance its producers across the aggregators.
///
/// When an aggregator fails, maestro moves its producers to the rest of its group. When the aggregator recovers, it
/// gets them back. Collection continues while maestro is stopped.
#[derive(Debug, Parser)]
#[command(name = "maestro", version, after_help = EXAMPLES)]
struct Arguments {
    /// Run without etcd: read the cluster configuration from this YAML file, and watch the file for changes
    #[arg(long = "ldms_config", value_name = "FILE")]
    #[arg(help_heading = "Configuration")]
    ldms_config: Option<PathBuf>,

    /// The etcd.yaml file that lists the etcd members [default: etcd at 127.0.0.1:2379]
    #[arg(long, value_name = "FILE", conflicts_with = "ldms_config")]
    #[arg(help_heading = "Configuration")]
    cluster: Option<PathBuf>,

    /// The name of the LDMS cluster in etcd [default: the only cluster in etcd]
    #[arg(long, value_name = "NAME", conflicts_with = "ldms_config")]
    #[arg(help_heading = "Configuration")]
    prefix: Option<String>,

    /// The directory for a copy of the configuration. Without etcd, it also holds drains, pauses and the record of sent
    /// settings [default: $STATE_DIRECTORY, $XDG_STATE_HOME/maestro or ~/.local/state/maestro]
    #[arg(long, value_name = "DIR")]
    #[arg(help_heading = "Configuration")]
    state_dir: Option<PathBuf>,

    /// Hold back a new configuration that removes more than this percentage of the producers, daemons, plugins or
    /// storage policies, until you confirm it
    #[arg(long, value_name = "PERCENT", default_value_t = DEFAULT_MAX_REMOVED_PERCENT)]
    #[arg(value_parser = clap::value_parser!(u8).range(0..=100))]
    #[arg(help_heading = "Configuration")]
    max_removed: u8,

    /// Serve status, metrics and the web UI over HTTP at HOST:PORT; `off` disables HTTP [default: 127.0.0.1:4411, or
    /// the entry of this instance in `maestro_members`]
    #[arg(long, value_name = "ADDRESS", value_parser = address)]
    #[arg(help_heading = "Status and alerts")]
    listen: Option<String>,

    /// Also accept HTTP requests for this host name, such as that of a Kubernetes Service or a reverse proxy. Repeat
    /// the option, or separate names with commas
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = parse_allowed_host)]
    #[arg(help_heading = "Status and alerts")]
    allow_host: Vec<String>,

    /// Run this program when a problem starts, changes or clears. The notification is passed as JSON on standard input
    #[arg(long, value_name = "COMMAND")]
    #[arg(help_heading = "Status and alerts")]
    notify: Option<PathBuf>,

    /// With --notify, how long a problem must last before it is reported, and stay clear before it is reported as
    /// resolved (1s to 1day)
    #[arg(long, value_name = "TIME", default_value = "30s", requires = "notify")]
    #[arg(value_parser = duration_between("1s", "1day"))]
    #[arg(help_heading = "Status and alerts")]
    notify_after: Duration,

    /// What to balance across the first-level aggregators
    #[arg(long, value_name = "WHAT", default_value = "producers")]
    #[arg(help_heading = "Balancing")]
    rebalance: Rebalance,

    /// With `--rebalance sets`, move producers only if the load of the busiest aggregator exceeds the best achievable
    /// load by more than this percentage
    #[arg(long, value_name = "PERCENT", default_value = "10", value_parser = clap::value_parser!(u64).range(0..=1000))]
    #[arg(help_heading = "Balancing")]
    band: u64,

    /// Keep each producer connected to the aggregator that would take it over. A failover then loses fewer samples, but
    /// each sampler has a second connection
    #[arg(long)]
    #[arg(help_heading = "Balancing")]
    standby: bool,

    /// Time between health probes of an aggregator (100ms to 1h). A longer interval also slows the routine
    /// queries of samplers, which come at five times this interval
    #[arg(long, value_name = "TIME", default_value = "1s", value_parser = duration_between("100ms", "1h"))]
    #[arg(help_heading = "Failure detection")]
    probe_interval: Duration,

    /// Mark a daemon as down after this long without a response (100ms to 1h), or later if it may only be busy.
    /// Connecting and configuring use --timeout instead
    #[arg(long, value_name = "TIME", default_value = "3s", value_parser = duration_between("100ms", "1h"))]
    #[arg(help_heading = "Failure detection")]
    probe_deadline: Duration,

    /// Timeout for connecting to a daemon, and for each command that configures a plugin or store
    #[arg(long, value_name = "SECONDS", default_value = "15", value_parser = seconds)]
    #[arg(help_heading = "Failure detection")]
    timeout: Duration,

    /// How long a recovered aggregator must stay up before it gets its producers back (0s to 1day). The delay grows if
    /// the aggregator flaps
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = duration_between("0s", "1day"))]
    #[arg(help_heading = "Failure detection")]
    return_delay: Duration,

    /// The entry of `maestro_members` that identifies this instance [default: the entry for this host]
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "ldms_config")]
    #[arg(help_heading = "Several instances")]
    member: Option<String>,

    /// Time without a heartbeat from this instance before another instance takes over (2s to 10m)
    #[arg(long, value_name = "TIME", default_value = "3s", value_parser = duration_between("2s", "10m"))]
    #[arg(help_heading = "Several instances")]
    member_lease: Duration,

    /// Start the aggregators that are configured for this host, and restart them if they exit. maestro does not stop
    /// them when it exits
    #[arg(long)]
    #[arg(help_heading = "Local aggregators")]
    start_aggregators: bool,

    /// With --start-aggregators, the directory for their log and PID files [default: the home directory]
    #[arg(long = "local_path", value_name = "DIR", requires = "start_aggregators")]
    #[arg(help_heading = "Local aggregators")]
    local_path: Option<PathBuf>,

    /// With --start-aggregators, the ldmsd program to run [default: the first ldmsd in PATH]
    #[arg(long, value_name = "FILE", requires = "start_aggregators")]
    #[arg(help_heading = "Local aggregators")]
    ldmsd: Option<PathBuf>,

    /// The lowest severity to log
    #[arg(long, value_name = "LEVEL", default_value = "info", ignore_case = true)]
    #[arg(help_heading = "Logging")]
    log_level: LogLevel,

    /// The format of the log [default: `journal` if the systemd journal receives the log, otherwise `text`]
    #[arg(long, value_name = "FORMAT", ignore_case = true)]
    #[arg(help_heading = "Logging")]
    log_format: Option<LogFormat>,

    /// Short for `--log-level debug`
    #[arg(long)]
    #[arg(help_heading = "Logging")]
    debug: bool,

    /// Append the log to this file instead of standard error
    #[arg(short = 'l', long = "log_file", value_name = "FILE")]
    #[arg(help_heading = "Logging")]
    log_file: Option<PathBuf>,

    /// The polling period of the Python maestro. As a probe interval, it would slow every failover.
    #[arg(long = "loop_timeout", hide = true)]
    loop_timeout: Option<String>,

    /// The file for the timings of the Python maestro.
    #[arg(long, hide = true)]
    benchmark: Option<PathBuf>,
}

/// The DNS timeout when `maestro_ctrl` determines where a local instance listens.
const MEMBER_LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// The value of `--listen` that disables HTTP.
const LISTEN_OFF: &str = "off";

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Rebalance {
    /// Give each aggregator about the same number of producers
    Producers,
    /// Give each aggregator about the same data rate, and split a sampler that is too large for one aggregator
    Sets,
}

fn seconds(text: &str) -> Result<Duration, String> {
    match text.parse::<f64>() {
        Ok(seconds) if (0.1..=86_400.0).contains(&seconds) => Ok(Duration::from_secs_f64(seconds)),
        _ => Err("expected a number of seconds between 0.1 and 86400, such as 15 or 2.5".into()),
    }
}

/// Returns a parser for a duration between `least` and `most`, which are given in command-line syntax.
fn duration_between(least: &'static str, most: &'static str) -> impl Fn(&str) -> Result<Duration, String> + Clone {
    move |text| {
        let read = cli::time::parse_duration;
        match (read(text), read(least), read(most)) {
            (Ok(time), Ok(least), Ok(most)) if (least..=most).contains(&time) => Ok(time),
            (Err(error @ (TimeError::AmbiguousUnit | TimeError::AmbiguousFields)), ..) => Err(error.to_string()),
            _ => Err(format!("expected a time between {least} and {most}, such as 3s")),
        }
    }
}

/// Parses `HOST:PORT` or `off`.
fn address(text: &str) -> Result<String, String> {
    if host_and_port(text).is_some() || text == LISTEN_OFF {
        Ok(text.to_owned())
    } else {
        Err("expected an address such as 127.0.0.1:4411, maestro-1:4411 or [::1]:4411, or `off`".into())
    }
}

/// Returns the clap definition of `maestro`.
pub fn maestro_definition() -> clap::Command {
    Arguments::command()
}

/// Runs the program `maestro`. `--version` prints `version`.
pub fn maestro(version: &'static str) -> ExitCode {
    let arguments: Arguments = cli::arguments(version);
    if let Some(Err(error)) = arguments.log_file.as_deref().map(cli::log::redirect_to_file) {
        errln!("maestro: {error:#}");
        return ExitCode::FAILURE;
    }
    let level = if arguments.debug { LogLevel::Debug } else { arguments.log_level };
    let logging = Logging { level, format: arguments.log_format.unwrap_or_else(LogFormat::for_stderr) };
    let recorder = EventRecorder::of_new_process();
    cli::run_daemon(logging, Some(recorder.clone()), || {
        ClusterEvent::from(MaestroStarting { version }).log_only();
        if arguments.loop_timeout.is_some() || arguments.benchmark.is_some() {
            tracing::info!(
                "--loop_timeout and --benchmark are ignored; see --probe-interval, and the metrics at /metrics"
            );
        }
        start(arguments, recorder).context("maestro")
    })
}

/// Derives the cluster and the listen address of a maestro process from its arguments and its working directory.
pub(super) async fn cluster_of_process(words: Vec<OsString>, directory: &Path) -> Option<LocalCluster> {
    let Arguments { ldms_config, cluster, prefix, listen, member, .. } = cli::parse_arguments_of_process(words)?;
    let etcd_file = cluster.map(|path| directory.join(path));
    let mut me = member.as_deref().map(Name::from);
    // Without permission to read the etcd file, the address is known only from the arguments.
    if listen.is_none()
        && let Ok((_, members)) = cli::etcd_file(etcd_file.as_deref())
    {
        let own_member =
            tokio::time::timeout(MEMBER_LOOKUP_TIMEOUT, cli::own_member(&members, member.as_deref())).await;
        me = own_member.ok().and_then(Result::ok).flatten().or(me);
    }
    let source = match ldms_config {
        Some(path) => LocalSource::File(directory.join(path)),
        None => LocalSource::Etcd { etcd_file, prefix },
    };
    Some(LocalCluster { source, addresses: listen_address(listen, me.as_ref()).into_iter().collect() })
}

fn start(arguments: Arguments, recorder: EventRecorder) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().context("cannot start")?;
    let outcome = runtime.block_on(serve(arguments, recorder));
    // The daemons need no orderly shutdown from maestro, so requests in flight are abandoned.
    runtime.shutdown_background();
    outcome
}

async fn serve(arguments: Arguments, recorder: EventRecorder) -> anyhow::Result<()> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    // Install the handler early, because SIGHUP terminates the process by default.
    let hangups = signal(SignalKind::hangup())?;
    let mut stop = Box::pin(async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
        ClusterEvent::from(MaestroStopping { host: host_for_messages() }).log();
    });
    let job = run_options(&arguments, recorder)?;
    let notify = arguments.notify.clone().map(|command| Notify { command, after: arguments.notify_after });
    let Some(path) = arguments.ldms_config else {
        return serve_from_etcd(arguments, notify, &job, hangups, &mut stop).await;
    };
    cli::warn_if_secrets_exposed(&path);
    let copies = cli::state_directory(arguments.state_dir);
    // maestro_ctrl gets this path from maestro, and runs in another directory.
    let copies = copies.map(std::path::absolute).transpose()?.map(LocalCopies::of_files);
    let outputs = Outputs { address: listen_address(arguments.listen, None), hosts: arguments.allow_host, notify };
    runtime::serve_from_file(job, FileStart { path, copies, hangups }, &outputs, &mut stop).await
}

/// Returns the listen address of the member `me` or of a single instance, or `None` with `--listen off`.
fn listen_address(listen: Option<String>, me: Option<&Name>) -> Option<String> {
    let address = listen.unwrap_or_else(|| me.map_or(DEFAULT_ADDRESS, Name::as_str).to_owned());
    Some(address).filter(|address| address != LISTEN_OFF)
}

async fn serve_from_etcd(
    arguments: Arguments,
    notify: Option<Notify>,
    job: &RunOptions,
    hangups: Signal,
    stop: &mut (impl Future<Output = ()> + Unpin),
) -> anyhow::Result<()> {
    let shared_options = shared_options(&arguments);
    let (options, members) = cli::etcd_file(arguments.cluster.as_deref())?;
    let me = tokio::select! {
        () = &mut *stop => return Ok(()),
        me = cli::own_member(&members, arguments.member.as_deref()) => me?,
    };
    let address = listen_address(arguments.listen, me.as_ref());
    let store = EtcdStore::new(&options)?.listening_at(address.clone());
    let copies = cli::state_directory(arguments.state_dir);
    let copies = copies.map(|directory| LocalCopies::of_etcd(directory, &options.endpoints));
    tokio::spawn(cli::reload_etcd_file_on_hangup(
        arguments.cluster,
        members.clone(),
        store.clone(),
        copies.clone(),
        hangups,
    ));
    tokio::spawn(runtime::report_expiring_certificates(store.clone(), job.host.clone(), job.recorder.clone()));
    let etcd = EtcdSource {
        store,
        prefix: arguments.prefix,
        max_removed: arguments.max_removed,
        copies,
        host: job.host.clone(),
        event_log: EventLogWriter::of(job.recorder.clone(), me.as_ref().map(Name::as_str)),
        running_copy: None,
    };
    let hosts = arguments.allow_host.into_iter().chain(me.as_ref().map(Name::to_string)).collect();
    let members = members.iter().map(|member| Name::from(member.to_string())).collect();
    let start = EtcdStart { etcd, me, members, shared_options, lease: arguments.member_lease };
    runtime::serve_from_etcd(job, start, &Outputs { address, hosts, notify }, stop).await
}

/// Builds the settings that do not depend on whether the configuration comes from etcd or from a file.
fn run_options(arguments: &Arguments, recorder: EventRecorder) -> anyhow::Result<RunOptions> {
    let (taken, mut clusters) = watch::channel(Arc::default());
    if arguments.start_aggregators {
        let ldmsd = find_ldmsd(arguments.ldmsd.as_deref(), std::env::var_os("PATH").as_deref())?;
        let directory = cli::directory_or_home(arguments.local_path.as_deref())?;
        let recorder = recorder.clone();
        tokio::spawn(async move {
            if clusters.changed().await.is_ok() {
                supervise_aggregators(clusters, directory, ldmsd, recorder).await;
            }
        });
    }
    let agents = AgentSettings {
        timeout: arguments.timeout,
        probe_deadline: arguments.probe_deadline.min(arguments.timeout),
        ..AgentSettings::with_probe_interval(arguments.probe_interval)
    };
    let controller = controller::Settings {
        agents,
        return_delay: arguments.return_delay,
        standby: arguments.standby,
        rebalance: match arguments.rebalance {
            Rebalance::Producers => controller::Rebalance::Producers,
            Rebalance::Sets => controller::Rebalance::Sets,
        },
        band: Tolerance { percent: arguments.band },
        ..controller::Settings::default()
    };
    let host = ThisHost::query().map_or_else(|_| "maestro".into(), |machine| machine.name.into());
    Ok(RunOptions { copy: None, max_removed_percent: arguments.max_removed, controller, recorder, host, taken })
}

/// Formats the options that determine the active configuration and the placement of producers. These options must be
/// identical on all maestro instances.
fn shared_options(arguments: &Arguments) -> String {
    let balanced = match arguments.rebalance {
        Rebalance::Producers => "--rebalance producers".to_owned(),
        Rebalance::Sets => format!("--rebalance sets --band {}", arguments.band),
    };
    let standby = if arguments.standby { " --standby" } else { "" };
    let max_removed = match arguments.max_removed {
        DEFAULT_MAX_REMOVED_PERCENT => String::new(),
        percent => format!(" --max-removed {percent}"),
    };
    balanced + standby + &max_removed
}
