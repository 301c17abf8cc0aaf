//! Test fixtures: a machine with a script standing in for ldmsd, and the process that supervises its daemons.

use std::collections::BTreeMap;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};
use std::{env, fs};

use maestro::report::{ClusterEvent, Code};
use maestro::simulation::testbed::{Process, TIMEOUT, Workspace, eventually};
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;

const MAESTRO_CTRL: &str = env!("CARGO_BIN_EXE_maestro_ctrl");
const MAESTRO: &str = env!("CARGO_BIN_EXE_maestro");

const MEMORY: &str = "env LDMSD_MEM_SZ=1G\n";

const FROM_FILE: [&str; 2] = ["--ldms_config", "cluster.yaml"];

/// Two daemons have loopback addresses, so they are local on any machine. The other two are never local.
const YAML: &str = r#"
daemons:
  - names: agg
    hosts: 127.0.0.2
    default_auth: none
    environment: { LABEL: "of-the-YAML" }
    endpoints:
      - { names: agg-e, ports: "[10001]", xprt: sock, maestro_comm: True }
  - names: sampler-1
    hosts: localhost
    default_auth: none
    environment: { LABEL: "of-the-YAML" }
    endpoints:
      - { names: sampler-1-e, ports: "[10002]", xprt: sock, maestro_comm: True }
  - names: "far-[1-2]"
    hosts: "198.51.100.[4-5]"
    endpoints:
      - { names: "far-[1-2]-e", ports: "[10001]", xprt: sock, maestro_comm: True }
"#;

/// A mock ldmsd that records its arguments, sources `behaviour-NAME`, and runs until SIGTERM. Its usage text is
/// the file `usage`.
const LDMSD: &str = r#"#!/bin/sh
site=$(dirname "$(dirname "$0")")
[ "$1" != -h ] || exec cat "$site/usage"
while [ "$1" ] && [ "$1" != -l ]; do words="$words$1 "; shift; done
name=$(basename "$2" .log)
words="$words$*"
trap 'exit 0' TERM
trap 'touch "$site/interrupted"' INT
echo "$$ $words" >> "$site/starts-$name"
[ -f "$site/behaviour-$name" ] && . "$site/behaviour-$name"
echo "up, with ${HOSTNAME:+HOSTNAME and }LABEL=$LABEL"
while :; do sleep 0.05; done
"#;

pub(crate) struct Machine {
    directory: Workspace,
}

impl Machine {
    pub(crate) fn new() -> Machine {
        let directory = Workspace::create();
        directory.write("cluster.yaml", YAML);
        directory.write_executable("sbin/ldmsd", LDMSD);
        let machine = Machine { directory };
        machine.set_ldmsd_options(&["-x"]);
        machine
    }

    /// Sets the options that the mock ldmsd lists in its usage text. Only LDMS 4.4 lists `-F`.
    pub(crate) fn set_ldmsd_options(&self, options: &[&str]) {
        fs::write(self.path("usage"), options.join("\n")).unwrap();
    }

    pub(crate) fn path(&self, file: &str) -> PathBuf {
        self.directory.path(file)
    }

    /// Makes the daemon's mock ldmsd run these shell commands at startup.
    pub(crate) fn set_startup_script(&self, daemon: &str, commands: &str) {
        fs::write(self.path(&format!("behaviour-{daemon}")), commands).unwrap();
    }

    /// Replaces text in `cluster.yaml`.
    pub(crate) fn replace(&self, old: &str, new: &str) {
        let yaml = fs::read_to_string(self.path("cluster.yaml")).unwrap();
        assert!(yaml.contains(old), "there is no {old:?} to replace");
        fs::write(self.path("cluster.yaml"), yaml.replace(old, new)).unwrap();
    }

    /// Appends text to `cluster.yaml`.
    pub(crate) fn append(&self, yaml: &str) {
        let before = fs::read_to_string(self.path("cluster.yaml")).unwrap();
        fs::write(self.path("cluster.yaml"), before + yaml).unwrap();
    }

    /// Runs `maestro_ctrl` to completion.
    pub(crate) fn maestro_ctrl(&self, arguments: &[&str]) -> Output {
        self.directory.command(MAESTRO_CTRL).args(arguments).output().unwrap()
    }

    /// The output of `maestro_ctrl --daemon_name` without the `LDMSD_MEM_SZ` line. The supervisor passes that setting
    /// in the environment instead.
    pub(crate) fn generated(&self, daemon: &str) -> String {
        let output = self.maestro_ctrl(&["--ldms_config", "cluster.yaml", "--daemon_name", daemon]);
        let text = String::from_utf8(output.stdout).unwrap();
        assert!(text.contains(MEMORY), "{text}");
        text.replace(MEMORY, "")
    }

    /// Starts the supervisor with these additional environment variables.
    pub(crate) fn supervise(&self, environment: &[(&str, &str)]) -> Supervisor {
        self.start(self.directory.command(MAESTRO_CTRL), &FROM_FILE, environment)
    }

    /// Starts the supervisor with a soft limit of 256 open files.
    pub(crate) fn supervise_with_few_open_files(&self, environment: &[(&str, &str)]) -> Supervisor {
        let mut command = self.directory.command("prlimit");
        command.args(["--nofile=256:", MAESTRO_CTRL]);
        self.start(command, &FROM_FILE, environment)
    }

    /// Starts the supervisor for the only cluster in etcd.
    pub(crate) fn supervise_from_etcd(&self, etcd: &str) -> Supervisor {
        self.start(self.directory.command(MAESTRO_CTRL), &["--cluster", etcd], &[])
    }

    pub(crate) fn supervise_on_a_terminal(&self) -> Supervisor {
        // The tests themselves may run under nohup, which is inherited.
        let mut command = self.directory.command("env");
        command.args(["--default-signal=HUP", MAESTRO_CTRL]);
        self.start(command, &FROM_FILE, &[])
    }

    pub(crate) fn supervise_under_nohup(&self) -> Supervisor {
        let mut command = self.directory.command("nohup");
        command.arg(MAESTRO_CTRL);
        self.start(command, &FROM_FILE, &[])
    }

    /// Runs maestro, which starts the aggregators of this machine.
    pub(crate) fn maestro_that_starts_aggregators(&self) -> Supervisor {
        self.run(self.directory.command(MAESTRO), "--start-aggregators", &FROM_FILE, &[])
    }

    fn start(&self, command: Command, source: &[&str], environment: &[(&str, &str)]) -> Supervisor {
        self.run(command, "--local", source, environment)
    }

    fn run(&self, mut command: Command, action: &str, source: &[&str], environment: &[(&str, &str)]) -> Supervisor {
        let log = tempfile::NamedTempFile::new_in(self.path("")).unwrap();
        let path = env::join_paths([self.path("sbin"), "/usr/bin".into(), "/bin".into()]).unwrap();
        command.args([action, "--local_path", "files"]).args(source);
        command.env("PATH", path).env_remove("HOSTNAME").envs(environment.iter().copied());
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log.reopen().unwrap()).process_group(0);
        Supervisor { process: Process::start(&mut command, "cargo builds it"), log: log.keep().unwrap().1 }
    }

    /// Waits until all of these daemons have logged that they are up, and returns their PIDs.
    pub(crate) async fn until_up(&self, daemons: &[&str]) -> BTreeMap<String, u32> {
        eventually("the daemons are up", TIMEOUT, async || {
            let pids = daemons.iter().map(|daemon| Some(((*daemon).to_owned(), self.pid_of(daemon)?)));
            pids.collect::<Option<BTreeMap<_, _>>>()
        })
        .await
    }

    /// The PID of a daemon, if the daemon is up and its PID file matches its latest start.
    fn pid_of(&self, daemon: &str) -> Option<u32> {
        let pid = fs::read_to_string(self.path(&format!("files/{daemon}.pid"))).ok()?.trim().parse().ok()?;
        let (last, _) = self.starts(daemon).pop()?;
        let log = fs::read_to_string(self.path(&format!("files/{daemon}.log"))).ok()?;
        (pid == last && is_alive(pid) && log.contains("up, with")).then_some(pid)
    }

    pub(crate) async fn until_it_logs(&self, daemon: &str, text: &str) {
        let log = self.path(&format!("files/{daemon}.log"));
        let poll = async || fs::read_to_string(&log).ok()?.contains(text).then_some(());
        eventually(text, TIMEOUT, poll).await;
    }

    /// The pid and the arguments of each start of a daemon.
    pub(crate) fn starts(&self, daemon: &str) -> Vec<(u32, String)> {
        let starts = fs::read_to_string(self.path(&format!("starts-{daemon}"))).unwrap_or_default();
        let start = |line: &str| line.split_once(' ').map(|(pid, words)| (pid.parse().unwrap(), words.to_owned()));
        starts.lines().filter_map(start).collect()
    }

    pub(crate) fn files(&self) -> Vec<String> {
        let entries = fs::read_dir(self.path("files")).unwrap();
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
    }
}

/// Kills any remaining daemons, even if the test failed.
impl Drop for Machine {
    fn drop(&mut self) {
        for daemon in ["agg", "sampler-1"] {
            for (pid, _) in self.starts(daemon).into_iter().filter(|(pid, _)| is_alive(*pid)) {
                // The daemon may have just exited.
                let _ = kill(process(pid), Signal::SIGKILL);
            }
        }
    }
}

/// The process that supervises the daemons.
pub(crate) struct Supervisor {
    process: Process,
    log: PathBuf,
}

impl Supervisor {
    pub(crate) fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap()
    }

    /// The log lines of events with this code that contain all of these names and numbers, except resolved events.
    pub(crate) fn events(&self, code: &Code, words: &[&str]) -> Vec<String> {
        let suffix = format!(" [{code}]");
        let matches = |line: &&str| line.ends_with(&suffix) && has_words(line, words);
        self.log().lines().filter(matches).map(str::to_owned).collect()
    }

    /// Waits until [`Supervisor::events`] finds a line.
    pub(crate) async fn until_event(&self, code: &Code, words: &[&str]) {
        let poll = async || self.events(code, words).pop();
        eventually(&format!("{code} with {words:?}"), TIMEOUT, poll).await;
    }

    /// Waits until this catalog entry is logged. This distinguishes entries that have the same code and names.
    pub(crate) async fn until_entry(&self, entry: impl Into<ClusterEvent>) {
        let event: ClusterEvent = entry.into();
        let suffix = format!(" [{}{}]", event.code, if event.is_resolved { " resolved" } else { "" });
        let matches = |line: &str| line.ends_with(&suffix) && line.contains(&event.what);
        let poll = async || self.log().lines().any(matches).then_some(());
        eventually(&format!("{}{suffix}", event.what), TIMEOUT, poll).await;
    }

    pub(crate) fn signal(&self, name: &str) {
        self.process.signal(name);
    }

    /// Sends SIGINT to the supervisor's process group, as a terminal does for Ctrl-C.
    pub(crate) fn interrupt_its_group(&self) {
        killpg(process(self.process.id()), Signal::SIGINT).unwrap();
    }

    pub(crate) async fn exit_code(&mut self) -> Option<i32> {
        self.process.exit_code_within(TIMEOUT).await
    }
}

/// Whether each of `words` is a whole word of `text`, apart from surrounding punctuation.
pub(crate) fn has_words(text: &str, words: &[&str]) -> bool {
    let bare = text.split_whitespace().map(|word| word.trim_matches(['(', ')', '`', ',', '.', ':', ';']));
    words.iter().all(|word| bare.clone().any(|found| found == *word))
}

/// Sends SIGKILL.
pub(crate) fn kill_daemon(pid: u32) {
    kill(process(pid), Signal::SIGKILL).unwrap();
}

fn process(pid: u32) -> Pid {
    Pid::from_raw(pid.try_into().unwrap())
}

/// Whether the process is running. A zombie does not count.
pub(crate) fn is_alive(pid: u32) -> bool {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    stat.rsplit_once(") ").is_some_and(|(_, rest)| !rest.starts_with('Z'))
}
