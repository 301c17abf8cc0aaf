//! The test site: a simulated cluster on a private loopback network, and the programs that run against it.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use maestro::config_store::{EtcdOptions, EtcdStore};
use maestro::http::{self, QueryError};
use maestro::ldmsd::auth::{Auth, AuthMethod};
use maestro::ldmsd::client::{Client, ClientError, ConnectOptions};
use maestro::ldmsd::{self, Verb};
use maestro::report::status::{Status, Verdict};
use maestro::report::{Condition, LoggedEvent};
use maestro::simulation::site::{Etcd, FreePort, LoopbackNetwork, Process, eventually, example};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tempfile::TempDir;

/// Long enough for any step on a busy machine; a step that takes it has failed.
pub(crate) const PATIENCE: Duration = Duration::from_secs(40);

pub(crate) const AGGREGATORS: [&str; 3] = ["agg-1", "agg-2", "agg-3"];

pub(crate) const WITH_FILE: [&str; 2] = ["--ldms_config", "cluster.yaml"];
pub(crate) const WITH_ETCD: [&str; 2] = ["--cluster", "etcd.yaml"];

/// The samplers that each aggregator collects where all are up, and where `agg-2` is down.
pub(crate) const HOME: [&[usize]; 3] = [&[1, 2, 3], &[4, 5, 6], &[7, 8]];
pub(crate) const WITHOUT_SECOND: [&[usize]; 3] = [&[1, 2, 3, 4], &[], &[5, 6, 7, 8]];

/// For each daemon that is up: its process, and the number of its changes. It is as it was as long as these are equal.
pub(crate) type Counters = BTreeMap<String, (Option<u32>, Option<u64>)>;

/// A change of `cluster.yaml`: the plugin meminfo samples every 500 ms in place of 200 ms.
pub(crate) const SLOWER: (&str, &str) = ("name: meminfo, interval: 200ms", "name: meminfo, interval: 500ms");

/// A mistake in `cluster.yaml` that removes seven of the eight samplers.
pub(crate) const MISTYPED: [(&str, &str); 2] = [("sampler-[1-8]", "sampler-[1]"), ("NETWORK.[1-8]", "NETWORK.[1]")];

/// A directory with the configuration of a cluster, whose simulated daemons run.
pub(crate) struct Site {
    network: LoopbackNetwork,
    directory: TempDir,
    simulation: Option<Process>,
}

/// The report of the simulation on a daemon.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Report {
    name: String,
    /// The producers that it knows.
    pub(crate) producers: usize,
    /// The producers that it collects from.
    pub(crate) collects: Vec<String>,
    /// The metric sets that it has of them.
    pub(crate) ready_sets: usize,
    /// The metric sets that it samples.
    pub(crate) own_sets: usize,
    /// The samples that it has collected since the simulation began.
    pub(crate) samples: u64,
}

/// The fate of the samples of a metric set on one level of aggregators, as the simulation knows it.
#[derive(Debug, Deserialize)]
pub(crate) struct Gaps {
    pub(crate) sampler: String,
    level: usize,
    pub(crate) samples: usize,
    /// The number of those that nobody collected.
    pub(crate) missed: usize,
    pub(crate) collectors: Vec<String>,
}

pub(crate) type Reports = BTreeMap<String, Report>;

impl Site {
    /// The cluster with all daemons up and without configuration.
    pub(crate) async fn start() -> Site {
        Site::of(&[]).await
    }

    /// The same with some texts of `cluster.yaml` replaced.
    pub(crate) async fn of(replacements: &[(&str, &str)]) -> Site {
        let mut site = Site::without_daemons();
        site.write("cluster.yaml", replacements);
        site.simulate().await;
        site
    }

    /// The cluster with a maestro that follows the file, and has made all as it should be.
    pub(crate) async fn at_work() -> (Site, Maestro) {
        let site = Site::start().await;
        let mut maestro = site.maestro(&WITH_FILE);
        maestro.until_well().await;
        (site, maestro)
    }

    /// The directory alone, with `cluster.yaml`.
    pub(crate) fn without_daemons() -> Site {
        let site =
            Site { network: LoopbackNetwork::reserve(), directory: tempfile::tempdir().unwrap(), simulation: None };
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
        eventually("the simulation is ready", PATIENCE, async || ready.exists().then_some(())).await;
    }

    /// The first three numbers of the addresses.
    pub(crate) fn network(&self) -> String {
        self.network.prefix()
    }

    pub(crate) fn path(&self, file: &str) -> PathBuf {
        self.directory.path().join(file)
    }

    /// The YAML of the cluster with some texts replaced.
    pub(crate) fn yaml(&self, replacements: &[(&str, &str)]) -> String {
        let mut text = include_str!("../fixtures/programs/cluster.yaml").to_owned();
        for (old, new) in replacements {
            assert!(text.contains(old), "there is no {old:?} to replace");
            text = text.replace(old, new);
        }
        text.replace("NETWORK", &self.network())
    }

    /// Writes the YAML of the cluster with some texts replaced, in one step as editors do.
    pub(crate) fn write(&self, file: &str, replacements: &[(&str, &str)]) {
        self.write_text(file, &self.yaml(replacements));
    }

    pub(crate) fn write_text(&self, file: &str, text: &str) {
        let new = self.path(&format!("{file}.new"));
        std::fs::write(&new, text).unwrap();
        std::fs::rename(new, self.path(file)).unwrap();
    }

    /// Writes an etcd.yaml with these members, and with further lines.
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
        let mut command = Command::new(program.as_ref());
        command.current_dir(self.directory.path());
        // The notes for the next run stay in the site.
        command.env_remove("STATE_DIRECTORY").env("XDG_STATE_HOME", self.path("state"));
        command.env_remove("MAESTRO_ADDRESS").env_remove("MAESTRO_CLUSTER").env_remove("MAESTRO_PREFIX");
        command
    }

    /// Runs `maestro_ctrl` to its end.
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

    /// Runs [`Site::ctrl_command`] to its end.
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

    /// Writes the cluster with some texts replaced to etcd, as a program does that checks nothing.
    pub(crate) async fn save_unchecked(&self, etcd: &Etcd, replacements: &[(&str, &str)]) {
        let (cluster, _) = maestro::config::parse::read_cluster("cluster.yaml", &self.yaml(replacements));
        let tree = maestro::config_store::layout::write(&cluster.unwrap());
        store(etcd).save("cluster", &tree, |_| {}).await.unwrap();
    }

    /// Starts `maestro`, with a quick hand.
    pub(crate) fn maestro(&self, arguments: &[&str]) -> Maestro {
        self.maestro_by(self.command(env!("CARGO_BIN_EXE_maestro")), arguments)
    }

    /// Starts `maestro` behind a command of the shell that changes what it finds.
    pub(crate) fn maestro_behind(&self, mut shell: Command, change: &str, arguments: &[&str]) -> Maestro {
        shell.args(["-c", &format!("{change} && exec \"$0\" \"$@\""), env!("CARGO_BIN_EXE_maestro")]);
        self.maestro_by(shell, arguments)
    }

    fn maestro_by(&self, mut command: Command, arguments: &[&str]) -> Maestro {
        // Each has a log of its own, also when the former one has ended.
        let log = (1..).map(|n| self.path(&format!("maestro-{n}.log"))).find(|path| !path.exists()).unwrap();
        let file = File::create(&log).unwrap();
        command.args(["--probe-interval", "100ms", "--return-delay", "500ms"]).args(arguments);
        // A member listens where its name says.
        let told = arguments.iter().position(|argument| ["--member", "--listen"].contains(argument));
        let port = FreePort::reserve();
        let address = told.map_or_else(|| port.endpoint(), |option| arguments[option + 1].to_owned());
        if told.is_none() {
            command.args(["--listen", &address]);
        }
        command.stdout(file.try_clone().unwrap()).stderr(file);
        Maestro { process: Process::start(&mut command, "cargo builds it for this test"), log, address, _port: port }
    }

    /// Gives the simulation an order.
    pub(crate) fn order(&self, order: &str, arguments: &[&str]) -> String {
        let output = self.command(example("ldmsd_sim")).args([order, "--dir", "sim"]).args(arguments).output().unwrap();
        assert!(output.status.success(), "{order} {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    /// The reports on all daemons.
    pub(crate) fn reports(&self) -> Reports {
        let reports: Vec<Report> = serde_json::from_str(&self.order("status", &["--json"])).unwrap();
        reports.into_iter().map(|report| (report.name.clone(), report)).collect()
    }

    /// The fate of the samples that were taken since then, on the first level of aggregators, but for the youngest: they are
    /// on their way.
    pub(crate) fn gaps_since(&self, since: SystemTime) -> Vec<Gaps> {
        let since_s = since.duration_since(UNIX_EPOCH).unwrap().as_secs_f64();
        let gaps = self.order("gaps", &["--since", &since_s.to_string(), "--margin", "1s", "--json"]);
        let mut gaps: Vec<Gaps> = serde_json::from_str(&gaps).unwrap();
        gaps.retain(|set| set.level == 1);
        assert!(gaps.iter().all(|set| set.samples > 0), "{gaps:?}");
        gaps
    }

    /// Waits until the reports are as wanted.
    pub(crate) async fn until(&self, what: &str, wanted: impl Fn(&Reports) -> bool) {
        let give_up = Instant::now() + PATIENCE;
        loop {
            let reports = self.reports();
            if wanted(&reports) {
                return;
            }
            assert!(Instant::now() < give_up, "not within {PATIENCE:?}: {what}; but {reports:#?}");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// Waits until each aggregator collects the given samplers, by their numbers, and the second level has all their sets.
    pub(crate) async fn until_placed(&self, wanted: [&[usize]; 3]) {
        let sets: usize = wanted.iter().map(|samplers| 2 * samplers.len()).sum();
        self.until(&format!("the samplers are collected as {wanted:?}"), |reports| {
            let names = |samplers: &[usize]| samplers.iter().map(|n| format!("sampler-{n}-ep")).collect::<Vec<_>>();
            AGGREGATORS.iter().zip(wanted).all(|(name, samplers)| reports[*name].collects == names(samplers))
                && reports["top"].ready_sets == sets
        })
        .await;
    }

    /// Waits until the second level has collected so many samples more.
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

    /// The answer of a daemon to a question.
    pub(crate) async fn ask<T: DeserializeOwned>(&self, daemon: &str, verb: Verb) -> T {
        let answer = self.connect(daemon).await.unwrap().request(ldmsd::Command::new(verb)).await.unwrap();
        assert!(answer.is_ok(), "{daemon}: {verb:?} {} {}", answer.code, answer.text());
        answer.json().unwrap()
    }

    pub(crate) async fn counters(&self) -> Counters {
        let mut counters = Counters::new();
        for daemon in self.reports().into_keys() {
            let Ok(mut client) = self.connect(&daemon).await else { continue };
            let answer = client.request(ldmsd::Command::new(Verb::CfgCntr)).await.unwrap();
            counters.insert(daemon, (client.peer_pid(), answer.config_counter()));
        }
        counters
    }

    /// Waits until nobody changes a daemon any more, and gives the counters.
    pub(crate) async fn at_rest(&self) -> Counters {
        let (mut before, mut since) = (self.counters().await, Instant::now());
        eventually("no daemon is changed any more", PATIENCE, async || {
            let now = self.counters().await;
            if now != before {
                (before, since) = (now, Instant::now());
            }
            (since.elapsed() > Duration::from_millis(1500)).then(|| before.clone())
        })
        .await
    }

    /// Waits until all samplers sample a schema in an interval, by the hints that the metric sets carry.
    pub(crate) async fn until_sampled_every(&self, schema: &str, interval_ms: u64) {
        eventually(&format!("{schema} is sampled every {interval_ms} ms"), PATIENCE, async || {
            for sampler in 1..=8 {
                let mut client = self.connect(&format!("sampler-{sampler}")).await.unwrap();
                let directory = client.directory(PATIENCE).await.unwrap();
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
    command.args(["--map-root-user", "--net", "sh", "-c", "ip link set lo up && exec \"$0\" --exact \"$1\""]);
    command.arg(std::env::current_exe().unwrap()).arg(std::thread::current().name().unwrap()).env(INSIDE, "yes");
    let Finished { stdout, stderr, .. } = command.output().unwrap().into();
    assert!(stdout.contains("test result: ok. 1 passed"), "{stdout}{stderr}");
    true
}

/// These addresses, `HOST:PORT`, as the members in an etcd.yaml.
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

/// A program that has ended.
#[derive(Debug)]
pub(crate) struct Finished {
    pub(crate) code: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl From<Output> for Finished {
    fn from(output: Output) -> Finished {
        let text = |bytes| String::from_utf8(bytes).unwrap();
        Finished { code: output.status.code(), stdout: text(output.stdout), stderr: text(output.stderr) }
    }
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
    /// All that it has written so far.
    pub(crate) fn log(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap()
    }

    /// Returns the number of log lines with this code, excluding resolutions.
    pub(crate) fn count_in_log(&self, code: &str) -> usize {
        self.log().matches(&format!(" [{code}]\n")).count()
    }

    pub(crate) async fn status(&self) -> Result<Status, QueryError> {
        http::get_json(&self.address, "/status", None, PATIENCE).await
    }

    /// Waits until its status is as wanted.
    pub(crate) async fn until(&mut self, what: &str, wanted: impl Fn(&Status) -> bool) -> Status {
        let give_up = Instant::now() + PATIENCE;
        loop {
            let status = self.status().await;
            if let Some(status) = status.as_ref().ok().filter(|status| wanted(status)) {
                return status.clone();
            }
            let waits = self.process.is_running() && Instant::now() < give_up;
            assert!(waits, "not so: {what}; but {status:#?}, and the log has\n{}", self.log());
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// Waits until all is as it should be.
    pub(crate) async fn until_well(&mut self) -> Status {
        let is_well = |status: &Status| {
            let is_calm = status.groups.iter().all(|group| group.is_placed && group.moving.is_empty());
            is_calm && status.verdict(0) == Verdict::Ok && status.configuration.trouble.is_none()
        };
        self.until("all is well", is_well).await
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
        let give_up = Instant::now() + PATIENCE;
        loop {
            let events: Vec<LoggedEvent> =
                http::get_json(&self.address, "/events", None, PATIENCE).await.unwrap_or_default();
            if let Some(event) = events.into_iter().find(|event| event.code.as_str() == code && wanted(event)) {
                return event;
            }
            assert!(Instant::now() < give_up, "no matching {code} event; the log has\n{}", self.log());
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// Waits until it only waits for the end of another maestro.
    pub(crate) async fn until_waiting(&self) {
        let waits = async || matches!(self.status().await, Err(QueryError::Waiting { .. })).then_some(());
        eventually("it waits for the end of another maestro", PATIENCE, waits).await;
    }

    /// Sends a signal and gives the exit code.
    pub(crate) async fn end(mut self, signal: &str) -> Option<i32> {
        self.process.signal(signal);
        self.process.exit_code_within(PATIENCE).await
    }
}
