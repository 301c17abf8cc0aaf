//! The test site: a simulated cluster on a private loopback network, and the programs that run against it.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use maestro::config_store::{EtcdOptions, EtcdStore};
use maestro::http::{self, QueryError};
use maestro::ldmsd::auth::{Auth, AuthMethod};
use maestro::ldmsd::client::{Client, ClientError, ConnectOptions};
use maestro::ldmsd::{self, Verb};
use maestro::report::status::{Status, Verdict};
use maestro::report::{Condition, LoggedEvent};
pub(crate) use maestro::simulation::testbed::TIMEOUT;
use maestro::simulation::testbed::{
    Etcd, Finished, FreePort, LoopbackNetwork, Process, Workspace, eventually, example,
};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

pub(crate) const AGGREGATORS: [&str; 3] = ["agg-1", "agg-2", "agg-3"];

pub(crate) const WITH_FILE: [&str; 2] = ["--ldms_config", "cluster.yaml"];
pub(crate) const WITH_ETCD: [&str; 2] = ["--cluster", "etcd.yaml"];

/// The samplers that each aggregator collects: with all aggregators up, and with `agg-2` down.
pub(crate) const DEFAULT_PLACEMENT: [&[usize]; 3] = [&[1, 2, 3], &[4, 5, 6], &[7, 8]];
pub(crate) const WITHOUT_SECOND: [&[usize]; 3] = [&[1, 2, 3, 4], &[], &[5, 6, 7, 8]];

/// The PID and configuration counter of each daemon that is up. Equal values mean that it has not changed.
pub(crate) type Counters = BTreeMap<String, (Option<u32>, Option<u64>)>;

/// An edit of `cluster.yaml`: the meminfo plugin samples every 500 ms instead of 200 ms.
pub(crate) const SLOWER: (&str, &str) = ("name: meminfo, interval: 200ms", "name: meminfo, interval: 500ms");

/// A typo in `cluster.yaml` that removes seven of the eight samplers.
pub(crate) const MISTYPED: [(&str, &str); 2] = [("sampler-[1-8]", "sampler-[1]"), ("NETWORK.[1-8]", "NETWORK.[1]")];

/// A temporary directory with a cluster configuration, and optionally the simulated daemons of that cluster.
pub(crate) struct Site {
    network: LoopbackNetwork,
    directory: Workspace,
    simulation: Option<Process>,
}

/// The state of one daemon, as the simulator reports it.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Report {
    name: String,
    /// The number of configured producers.
    pub(crate) producers: usize,
    /// The producers that it collects from.
    pub(crate) collects: Vec<String>,
    /// The number of metric sets that it has from those producers.
    pub(crate) ready_sets: usize,
    /// The number of metric sets that it samples.
    pub(crate) own_sets: usize,
    /// The samples that it has collected since the simulation began.
    pub(crate) samples: u64,
}

/// The simulator's sample loss statistics for one metric set on one aggregator level.
#[derive(Debug, Deserialize)]
pub(crate) struct Gaps {
    pub(crate) sampler: String,
    level: usize,
    pub(crate) samples: usize,
    /// The number of samples that no aggregator collected.
    pub(crate) missed: usize,
    pub(crate) collectors: Vec<String>,
}

pub(crate) type Reports = BTreeMap<String, Report>;

impl Site {
    /// Starts the cluster with all daemons up but unconfigured.
    pub(crate) async fn start() -> Site {
        Site::of(&[]).await
    }

    /// Like [`Site::start`], with text replacements in `cluster.yaml`.
    pub(crate) async fn of(replacements: &[(&str, &str)]) -> Site {
        let mut site = Site::without_daemons();
        site.write("cluster.yaml", replacements);
        site.simulate().await;
        site
    }

    /// Starts the cluster and a maestro that watches `cluster.yaml`, and waits until the cluster is healthy.
    pub(crate) async fn with_maestro() -> (Site, Maestro) {
        let site = Site::start().await;
        let mut maestro = site.maestro(&WITH_FILE);
        maestro.until_healthy().await;
        (site, maestro)
    }

    /// Creates only the directory with `cluster.yaml`.
    pub(crate) fn without_daemons() -> Site {
        let site = Site { network: LoopbackNetwork::reserve(), directory: Workspace::create(), simulation: None };
        site.write("cluster.yaml", &[]);
        site
    }

    /// Starts the daemons.
    pub(crate) async fn simulate(&mut self) {
        let mut command = self.command(example("ldmsd_sim"));
        command.args(["up", "--dir", "sim", "--version", "main", "--ldms_config", "cluster.yaml"]);
        command.stdout(Stdio::null());
        self.simulation = Some(Process::start(&mut command, "build it with `cargo build --example ldmsd_sim`"));
        let ready = self.path("sim/ready");
        eventually("the simulation is ready", TIMEOUT, async || ready.exists().then_some(())).await;
    }

    /// The first three octets of the daemons' addresses.
    pub(crate) fn network(&self) -> String {
        self.network.prefix()
    }

    pub(crate) fn path(&self, file: &str) -> PathBuf {
        self.directory.path(file)
    }

    /// Returns the cluster configuration with text replacements applied.
    pub(crate) fn yaml(&self, replacements: &[(&str, &str)]) -> String {
        let mut text = include_str!("../fixtures/programs/cluster.yaml").to_owned();
        for (old, new) in replacements {
            assert!(text.contains(old), "there is no {old:?} to replace");
            text = text.replace(old, new);
        }
        text.replace("NETWORK", &self.network())
    }

    /// Atomically writes the cluster configuration with text replacements applied.
    pub(crate) fn write(&self, file: &str, replacements: &[(&str, &str)]) {
        self.write_text(file, &self.yaml(replacements));
    }

    pub(crate) fn write_text(&self, file: &str, text: &str) {
        let new = self.path(&format!("{file}.new"));
        std::fs::write(&new, text).unwrap();
        std::fs::rename(new, self.path(file)).unwrap();
    }

    /// Writes an etcd.yaml with these members, followed by the lines in `more`.
    pub(crate) fn write_etcd_yaml(&self, file: &str, members: &[String], more: &str) {
        self.write_text(file, &format!("members: [ {} ]\n{more}", list(members)));
    }

    /// Starts an etcd and writes `etcd.yaml` for it.
    pub(crate) async fn start_etcd(&self) -> Etcd {
        let etcd = Etcd::start().await;
        self.write_etcd_yaml("etcd.yaml", &[etcd.endpoint()], "");
        etcd
    }

    /// A program to be run in the directory of the site.
    pub(crate) fn command(&self, program: impl AsRef<Path>) -> Command {
        self.directory.command(program.as_ref())
    }

    /// Runs `maestro_ctrl` to completion.
    pub(crate) fn maestro_ctrl(&self, arguments: &[&str]) -> Finished {
        self.command(env!("CARGO_BIN_EXE_maestro_ctrl")).args(arguments).output().unwrap().into()
    }

    /// `maestro_ctrl` with the words of a line. As in a shell, leading `MAESTRO_NAME=value` words set variables.
    pub(crate) fn ctrl_command(&self, line: &str) -> Command {
        let mut command = self.command(env!("CARGO_BIN_EXE_maestro_ctrl"));
        for word in line.split_whitespace() {
            match word.split_once('=') {
                Some((variable, value)) if variable.starts_with("MAESTRO_") => command.env(variable, value),
                _ => command.arg(word),
            };
        }
        command
    }

    /// Runs [`Site::ctrl_command`] to completion.
    pub(crate) fn ctrl(&self, line: &str) -> Finished {
        self.ctrl_command(line).output().unwrap().into()
    }

    /// Runs [`Site::ctrl_command`], which must succeed, and returns its standard output.
    #[track_caller]
    pub(crate) fn ctrl_ok(&self, line: &str) -> String {
        let finished = self.ctrl(line);
        assert_eq!(finished.code, Some(0), "{line}: {finished:?}");
        finished.stdout
    }

    /// Runs [`Site::ctrl_command`], which must succeed, and parses its standard output.
    #[track_caller]
    pub(crate) fn ctrl_json(&self, line: &str) -> Value {
        serde_json::from_str(&self.ctrl_ok(line)).unwrap()
    }

    /// The only file with this extension that a maestro without etcd keeps in its state directory.
    pub(crate) fn state_file(&self, extension: &str) -> PathBuf {
        let files = std::fs::read_dir(self.path("state/maestro/files")).unwrap().map(|entry| entry.unwrap().path());
        let found: Vec<PathBuf> = files.filter(|path| path.extension().is_some_and(|own| own == extension)).collect();
        assert_eq!(found.len(), 1, "{found:?}");
        found[0].clone()
    }

    /// Starts `maestro`, and waits until it has its configuration.
    pub(crate) async fn configured_maestro(&self, arguments: &[&str]) -> Maestro {
        let mut maestro = self.maestro(arguments);
        maestro.until("it has its configuration", |status| status.configuration.daemons > 0).await;
        maestro
    }

    /// Loads `cluster.yaml` into etcd.
    pub(crate) fn load(&self) {
        let loaded = self.maestro_ctrl(&[&WITH_ETCD[..], &WITH_FILE].concat());
        assert_eq!(loaded.code, Some(0), "{}", loaded.stderr);
    }

    /// Saves the edited cluster configuration directly to etcd, bypassing the checks of `maestro_ctrl`.
    pub(crate) async fn save_unchecked(&self, etcd: &Etcd, replacements: &[(&str, &str)]) {
        let (cluster, _) = maestro::config::parse::read_cluster("cluster.yaml", &self.yaml(replacements));
        let tree = maestro::config_store::layout::write(&cluster.unwrap());
        store(etcd).save("cluster", &tree, |_| {}).await.unwrap();
    }

    /// Starts `maestro` with a short probe interval and return delay.
    pub(crate) fn maestro(&self, arguments: &[&str]) -> Maestro {
        self.spawn_maestro(self.command(env!("CARGO_BIN_EXE_maestro")), arguments)
    }

    /// Starts `maestro` from a shell, after a setup command such as `ulimit` or `mount`.
    pub(crate) fn maestro_with_setup(&self, mut shell: Command, change: &str, arguments: &[&str]) -> Maestro {
        shell.args(["-c", &format!("{change} && exec \"$0\" \"$@\""), env!("CARGO_BIN_EXE_maestro")]);
        self.spawn_maestro(shell, arguments)
    }

    pub(crate) fn spawn_maestro(&self, mut command: Command, arguments: &[&str]) -> Maestro {
        // Each process gets its own log file, even if the previous process has exited.
        let log = (1..).map(|n| self.path(&format!("maestro-{n}.log"))).find(|path| !path.exists()).unwrap();
        let file = File::create(&log).unwrap();
        command.args(["--probe-interval", "100ms", "--return-delay", "500ms"]).args(arguments);
        // `--member` sets the listen address too.
        let address_option = arguments.iter().position(|argument| ["--member", "--listen"].contains(argument));
        let port = FreePort::reserve();
        let address = address_option.map_or_else(|| port.endpoint(), |option| arguments[option + 1].to_owned());
        if address_option.is_none() {
            command.args(["--listen", &address]);
        }
        command.stdout(file.try_clone().unwrap()).stderr(file);
        Maestro { process: Process::start(&mut command, "cargo builds it for this test"), log, address, _port: port }
    }

    /// Runs an `ldmsd_sim` subcommand, and returns its standard output.
    pub(crate) fn sim_command(&self, subcommand: &str, arguments: &[&str]) -> String {
        let output =
            self.command(example("ldmsd_sim")).args([subcommand, "--dir", "sim"]).args(arguments).output().unwrap();
        assert!(output.status.success(), "{subcommand} {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    /// The reports on all daemons.
    pub(crate) fn reports(&self) -> Reports {
        let reports: Vec<Report> = serde_json::from_str(&self.sim_command("status", &["--json"])).unwrap();
        reports.into_iter().map(|report| (report.name.clone(), report)).collect()
    }

    /// Returns the sample loss on the first aggregator level since a given time. Samples from the last second are
    /// excluded because they may still be in transit.
    pub(crate) fn gaps_since(&self, since: SystemTime) -> Vec<Gaps> {
        let since_s = since.duration_since(UNIX_EPOCH).unwrap().as_secs_f64();
        let gaps = self.sim_command("gaps", &["--since", &since_s.to_string(), "--margin", "1s", "--json"]);
        let mut gaps: Vec<Gaps> = serde_json::from_str(&gaps).unwrap();
        gaps.retain(|set| set.level == 1);
        assert!(gaps.iter().all(|set| set.samples > 0), "{gaps:?}");
        gaps
    }

    /// Polls the simulator until its reports satisfy `wanted`.
    pub(crate) async fn until(&self, what: &str, wanted: impl Fn(&Reports) -> bool) {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let reports = self.reports();
            if wanted(&reports) {
                return;
            }
            assert!(
                Instant::now() < deadline,
                "timed out after {TIMEOUT:?} waiting until {what}; reports: {reports:#?}"
            );
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// Waits until each aggregator collects the samplers with these numbers, and `top` has all their metric sets.
    pub(crate) async fn until_placed(&self, wanted: [&[usize]; 3]) {
        let sets: usize = wanted.iter().map(|samplers| 2 * samplers.len()).sum();
        self.until(&format!("the samplers are collected as {wanted:?}"), |reports| {
            let names = |samplers: &[usize]| samplers.iter().map(|n| format!("sampler-{n}-ep")).collect::<Vec<_>>();
            AGGREGATORS.iter().zip(wanted).all(|(name, samplers)| reports[*name].collects == names(samplers))
                && reports["top"].ready_sets == sets
        })
        .await;
    }

    /// Waits until `top` has collected `more` additional samples.
    pub(crate) async fn until_samples(&self, more: u64) {
        let enough = self.reports()["top"].samples + more;
        self.until(&format!("{more} samples have come"), |reports| reports["top"].samples >= enough).await;
    }

    async fn connect(&self, daemon: &str) -> Result<Client, ClientError> {
        let (host, port) = match daemon.split_once('-') {
            Some(("sampler", number)) => (number.parse().unwrap(), 10001),
            Some(("agg", number)) => (20 + number.parse::<u8>().unwrap(), 10101),
            _ => (31, 10201),
        };
        let auth = Auth { domain: "test".into(), method: AuthMethod::None };
        Client::connect(ConnectOptions::new(self.network.address(host), port, auth)).await
    }

    /// Sends a request to a daemon, and parses the JSON response.
    pub(crate) async fn query<T: DeserializeOwned>(&self, daemon: &str, verb: Verb) -> T {
        let response = self.connect(daemon).await.unwrap().request(ldmsd::Command::new(verb)).await.unwrap();
        assert!(response.is_ok(), "{daemon}: {verb:?} {} {}", response.code, response.text());
        response.json().unwrap()
    }

    pub(crate) async fn counters(&self) -> Counters {
        let mut counters = Counters::new();
        for daemon in self.reports().into_keys() {
            let Ok(mut client) = self.connect(&daemon).await else { continue };
            let response = client.request(ldmsd::Command::new(Verb::CfgCntr)).await.unwrap();
            counters.insert(daemon, (client.peer_pid(), response.config_counter()));
        }
        counters
    }

    /// Waits until no daemon has been reconfigured or restarted for 1.5 s, and returns the counters.
    pub(crate) async fn until_stable(&self) -> Counters {
        let (mut before, mut since) = (self.counters().await, Instant::now());
        eventually("no daemon is changed any more", TIMEOUT, async || {
            let now = self.counters().await;
            if now != before {
                (before, since) = (now, Instant::now());
            }
            (since.elapsed() > Duration::from_millis(1500)).then(|| before.clone())
        })
        .await
    }

    /// Waits until all samplers sample a schema at this interval, according to the update hints of their sets.
    pub(crate) async fn until_sampled_every(&self, schema: &str, interval_ms: u64) {
        eventually(&format!("{schema} is sampled every {interval_ms} ms"), TIMEOUT, async || {
            for sampler in 1..=8 {
                let mut client = self.connect(&format!("sampler-{sampler}")).await.unwrap();
                let directory = client.directory(TIMEOUT).await.unwrap();
                let set = directory.iter().find(|set| set.schema == schema)?;
                set.update_hint.filter(|hint| hint.interval_us == 1000 * interval_ms)?;
            }
            Some(())
        })
        .await;
    }
}

/// Runs the calling test again in a network namespace of its own, where the default addresses are free and discovery
/// finds only the test's own processes. Returns whether that has happened; inside the namespace, returns `false`.
pub(crate) fn ran_in_own_network() -> bool {
    const INSIDE: &str = "MAESTRO_TEST_OWN_NETWORK";
    if std::env::var_os(INSIDE).is_some() {
        return false;
    }
    let mut command = Command::new("unshare");
    // In a user namespace, root could not start processes as other users.
    if !nix::unistd::geteuid().is_root() {
        command.arg("--map-root-user");
    }
    command.args(["--net", "sh", "-c", "ip link set lo up && exec \"$0\" --include-ignored --exact \"$1\""]);
    command.arg(std::env::current_exe().unwrap()).arg(std::thread::current().name().unwrap()).env(INSIDE, "yes");
    let Finished { stdout, stderr, .. } = command.output().unwrap().into();
    assert!(stdout.contains("test result: ok. 1 passed"), "{stdout}{stderr}");
    true
}

/// Formats `HOST:PORT` addresses as a member list for etcd.yaml.
pub(crate) fn list(members: &[String]) -> String {
    let member = |member: &String| {
        let (host, port) = member.split_once(':').unwrap();
        format!("{{ host: {host}, port: {port} }}")
    };
    members.iter().map(member).collect::<Vec<_>>().join(", ")
}

pub(crate) fn store(etcd: &Etcd) -> EtcdStore {
    EtcdStore::new(&EtcdOptions { endpoints: vec![etcd.endpoint()], ..EtcdOptions::default() }).unwrap()
}

/// Returns the most severe current condition with this code.
pub(crate) fn condition<'s>(status: &'s Status, code: &str) -> Option<&'s Condition> {
    status.assessment.matters.iter().find(|condition| condition.code.as_str() == code)
}

/// Returns whether one line of a text contains all of these names, paths or options.
pub(crate) fn has_line_with(text: &str, parts: &[&str]) -> bool {
    text.lines().any(|line| parts.iter().all(|part| line.contains(part)))
}

/// Returns the whole numbers in a message, in order.
pub(crate) fn numbers_in(message: &str) -> Vec<u64> {
    message.split(|character: char| !character.is_ascii_digit()).filter_map(|digits| digits.parse().ok()).collect()
}

/// A running `maestro`.
pub(crate) struct Maestro {
    pub(crate) process: Process,
    log: PathBuf,
    /// The address at which it listens.
    pub(crate) address: String,
    _port: FreePort,
}

impl Maestro {
    /// Returns the standard output and standard error so far.
    pub(crate) fn log(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap()
    }

    /// Returns the number of log lines with this code, excluding resolutions.
    pub(crate) fn count_in_log(&self, code: &str) -> usize {
        self.log().matches(&format!(" [{code}]\n")).count()
    }

    pub(crate) async fn status(&self) -> Result<Status, QueryError> {
        http::get_json(&self.address, "/status", None, TIMEOUT).await
    }

    /// Polls the status until it satisfies `wanted`. Panics if maestro exits or the wait times out.
    pub(crate) async fn until(&mut self, what: &str, wanted: impl Fn(&Status) -> bool) -> Status {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let status = self.status().await;
            if let Some(status) = status.as_ref().ok().filter(|status| wanted(status)) {
                return status.clone();
            }
            let waits = self.process.is_running() && Instant::now() < deadline;
            assert!(waits, "gave up waiting until {what}; status: {status:#?}; log:\n{}", self.log());
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// Waits until the status is OK, all producers are assigned, and no handover is in progress.
    pub(crate) async fn until_healthy(&mut self) -> Status {
        let is_healthy = |status: &Status| {
            let is_settled = status.groups.iter().all(|group| group.is_placed && group.moving.is_empty());
            is_settled && status.verdict(0) == Verdict::Ok && status.configuration.trouble.is_none()
        };
        self.until("all is well", is_healthy).await
    }

    /// Waits until the status has a condition with this code, and returns the condition.
    pub(crate) async fn until_condition(&mut self, code: &str) -> Condition {
        let status = self.until(code, |status| condition(status, code).is_some()).await;
        condition(&status, code).unwrap().clone()
    }

    /// Waits until the status has no condition with this code.
    pub(crate) async fn until_cleared(&mut self, code: &str) {
        self.until(&format!("{code} has cleared"), |status| condition(status, code).is_none()).await;
    }

    /// Waits for an event with this code that is not a resolution, and returns the event.
    pub(crate) async fn until_event(&self, code: &str) -> LoggedEvent {
        self.until_event_matching(code, |event| !event.is_resolved).await
    }

    /// Waits for an event with this code about one daemon that is not a resolution, and returns the event.
    pub(crate) async fn until_event_of(&self, code: &str, daemon: &str) -> LoggedEvent {
        self.until_event_matching(code, |event| !event.is_resolved && event.daemons.folded() == daemon).await
    }

    /// Waits for the event that resolves the problem with this code.
    pub(crate) async fn until_resolved(&self, code: &str) {
        self.until_event_matching(code, |event| event.is_resolved).await;
    }

    async fn until_event_matching(&self, code: &str, wanted: impl Fn(&LoggedEvent) -> bool) -> LoggedEvent {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let events: Vec<LoggedEvent> =
                http::get_json(&self.address, "/events", None, TIMEOUT).await.unwrap_or_default();
            if let Some(event) = events.into_iter().find(|event| event.code.as_str() == code && wanted(event)) {
                return event;
            }
            assert!(Instant::now() < deadline, "no matching {code} event; the log has\n{}", self.log());
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// Waits until this instance reports that it is waiting for another instance to exit.
    pub(crate) async fn until_waiting(&self) {
        let waits = async || matches!(self.status().await, Err(QueryError::Waiting { .. })).then_some(());
        eventually("it waits for the end of another maestro", TIMEOUT, waits).await;
    }

    /// Sends a signal, waits for maestro to exit, and returns the exit code.
    pub(crate) async fn end(mut self, signal: &str) -> Option<i32> {
        self.process.signal(signal);
        self.process.exit_code_within(TIMEOUT).await
    }
}
