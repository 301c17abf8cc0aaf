//! The test site: a simulated cluster on a private loopback network, and the programs that run against it.

mod daemons;
mod instance;

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use maestro::config_store::{EtcdOptions, EtcdStore};
pub(crate) use maestro::simulation::testbed::TIMEOUT;
use maestro::simulation::testbed::{Etcd, Finished, LoopbackNetwork, Process, Workspace, eventually, example};
use serde_json::Value;

pub(crate) use daemons::{Counters, Reports};
pub(crate) use instance::{MEMBER_LEASE, Maestro, condition, patient_timing};

pub(crate) const AGGREGATORS: [&str; 3] = ["agg-1", "agg-2", "agg-3"];

pub(crate) const WITH_FILE: [&str; 2] = ["--ldms_config", "cluster.yaml"];
pub(crate) const WITH_ETCD: [&str; 2] = ["--cluster", "etcd.yaml"];

/// The samplers that each aggregator collects: with all aggregators up, and with `agg-2` down.
pub(crate) const DEFAULT_PLACEMENT: [&[usize]; 3] = [&[1, 2, 3], &[4, 5, 6], &[7, 8]];
pub(crate) const WITHOUT_SECOND: [&[usize]; 3] = [&[1, 2, 3, 4], &[], &[5, 6, 7, 8]];

/// How long a test watches to show that nothing happens: one query of the samplers, and one tick. A failover takes 2 s.
pub(crate) const REACTION_TIME: Duration = Duration::from_secs(6);

/// More frequent polls would take the processor from the cluster that they wait for.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// An edit of `cluster.yaml`: the meminfo plugin samples every 2 s instead of every second.
pub(crate) const SLOWER: (&str, &str) = ("name: meminfo, interval: 1s", "name: meminfo, interval: 2s");

/// Edits of `cluster.yaml` for a test that permits no lost sample: each is on offer for five fetches.
pub(crate) const SLOW_INTERVALS: [(&str, &str); 2] = [
    ("name: meminfo, interval: 1s", "name: meminfo, interval: 5s"),
    ("name: loadavg, interval: 1s", "name: loadavg, interval: 5s"),
];
/// An edit on top of [`SLOW_INTERVALS`].
pub(crate) const SLOWER_LOADAVG: (&str, &str) = ("name: loadavg, interval: 5s", "name: loadavg, interval: 6s");

/// A typo in `cluster.yaml` that removes seven of the eight samplers.
pub(crate) const MISTYPED: [(&str, &str); 2] = [("sampler-[1-8]", "sampler-[1]"), ("NETWORK.[1-8]", "NETWORK.[1]")];

/// A temporary directory with a cluster configuration, and optionally the simulated daemons of that cluster.
pub(crate) struct Site {
    network: LoopbackNetwork,
    directory: Workspace,
    simulation: Option<Process>,
}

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
        // A busy host misses samples at the interval that the unit tests need.
        let mut text = include_str!("../../fixtures/programs/cluster.yaml").replace("interval: 200ms", "interval: 1s");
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
        let new = format!("{file}.new");
        self.directory.write(&new, text);
        std::fs::rename(self.path(&new), self.path(file)).unwrap();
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

    /// A shell for [`Site::maestro_with_setup`] that may mount file systems.
    pub(crate) fn shell_with_own_mounts(&self) -> Command {
        assert_name_shows_namespace();
        let mut shell = self.command("unshare");
        shell.args(["--map-root-user", "--mount", "sh"]);
        shell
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
}

/// Runs the calling test again in a network namespace of its own, where the default addresses are free and discovery
/// finds only the test's own processes. Returns whether that has happened; inside the namespace, returns `false`.
pub(crate) fn ran_in_own_network() -> bool {
    const INSIDE: &str = "MAESTRO_TEST_OWN_NETWORK";
    if std::env::var_os(INSIDE).is_some() {
        return false;
    }
    assert_name_shows_namespace();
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

/// On a host without user namespaces, `tests/run.sh` skips tests by their names.
fn assert_name_shows_namespace() {
    let is_marked = std::thread::current().name().unwrap().contains("::in_namespace_");
    assert!(is_marked, "begin the name of this test with `in_namespace_`");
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
    EtcdStore::for_command(&EtcdOptions { endpoints: vec![etcd.endpoint()], ..EtcdOptions::default() }).unwrap()
}

/// Returns whether one line of a text contains all of these names, paths or options.
pub(crate) fn has_line_with(text: &str, parts: &[&str]) -> bool {
    text.lines().any(|line| parts.iter().all(|part| line.contains(part)))
}

/// Returns the whole numbers in a message, in order.
pub(crate) fn numbers_in(message: &str) -> Vec<u64> {
    message.split(|character: char| !character.is_ascii_digit()).filter_map(|digits| digits.parse().ok()).collect()
}
