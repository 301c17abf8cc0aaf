//! Tests interrupted and blocked loads, and the terminal output of `maestro_ctrl`.

use std::path::PathBuf;

use etcd_client::{Client, GetOptions, PutOptions};
use maestro::simulation::testbed::{Etcd, Process, eventually};
use nix::sys::{ptrace, wait::waitpid};
use nix::unistd::Pid;

use crate::site::{Site, TIMEOUT, store};

const LOCK: &str = "/maestro/cluster/save-lock";

/// A cluster with enough samplers that loading it takes about 100 transactions.
const LARGE: &str = "
daemons:
  - { names: 'agg-[1-2]', hosts: 'a-[1-2]', endpoints: { names: 'agg-[1-2]-ep', ports: 411, maestro_comm: true } }
  - { names: 's-[1-800]', hosts: 'h-[1-800]', endpoints: { names: 's-[1-800]-ep', ports: 411, maestro_comm: true } }
aggregators:
  - daemons: agg-[1-2]
    peers: { endpoints: 's-[1-800]-ep', reconnect: 1s, type: active, updaters: { interval: 1s } }
";

/// A running `maestro_ctrl`, and the file that captures its output.
pub(crate) struct Running(pub(crate) Process, PathBuf);

impl Running {
    /// Starts `maestro_ctrl`. If `at_terminal` is set, runs it on a pseudo-terminal and types that answer.
    pub(crate) fn start(site: &Site, arguments: &str, at_terminal: Option<&str>) -> Running {
        let line = format!("'{}' --cluster etcd.yaml {arguments}", env!("CARGO_BIN_EXE_maestro_ctrl"));
        let output = (1..).map(|n| site.path(&format!("ctrl-{n}.log"))).find(|path| !path.exists()).unwrap();
        let file = std::fs::File::create(&output).unwrap();
        let mut command = site.command("sh");
        match at_terminal {
            None => command.args(["-c", &format!("exec {line}")]),
            Some(answer) => {
                let typing = "(sleep 1; echo \"$0\") | script --quiet --return --command \"$1\" /dev/null";
                command.args(["-c", typing, answer, &line]).env("TERM", "xterm").env("SHELL", "/bin/sh")
            }
        };
        command.stdout(file.try_clone().unwrap()).stderr(file);
        Running(Process::start(&mut command, "on Debian: apt-get install bsdutils"), output)
    }

    pub(crate) fn output(&self) -> String {
        std::fs::read_to_string(&self.1).unwrap()
    }

    pub(crate) async fn ends_with(&mut self, code: i32) -> String {
        assert_eq!(self.0.exit_code_within(TIMEOUT).await, Some(code), "{}", self.output());
        self.output()
    }
}

/// A site with an etcd that holds the small cluster, and with `large.yaml`.
async fn site_with_small_cluster() -> (Site, Etcd, Client) {
    let site = Site::without_daemons();
    let etcd = site.start_etcd().await;
    site.load();
    site.write_text("large.yaml", LARGE);
    let client = etcd.client().await;
    (site, etcd, client)
}

const LOAD: &str = "--prefix cluster --max-removed 100 --ldms_config large.yaml";

#[tokio::test]
async fn interrupted_load_is_reported_changes_nothing_and_blocks_no_other() {
    let (site, etcd, mut client) = site_with_small_cluster().await;
    let small = store(&etcd).load("cluster").await.unwrap().unwrap().tree;
    let mut revision = async || {
        let all = client.get("/", Some(GetOptions::new().with_count_only())).await.unwrap();
        all.header().unwrap().revision()
    };
    for signal in ["INT", "TERM"] {
        let begin = revision().await;
        let mut load = Running::start(&site, LOAD, None);
        eventually("it writes", TIMEOUT, async || (revision().await >= begin + 5).then_some(())).await;
        load.0.signal(signal);
        let output = load.ends_with(1).await;
        assert!(output.lines().count() == 1 && output.contains("cluster"), "{output}");
        assert_eq!(etcd.client().await.get(LOCK, None).await.unwrap().count(), 0, "the lock is released");
        assert!(store(&etcd).load("cluster").await.unwrap().unwrap().tree == small, "a mixture of two configurations");
    }
    Running::start(&site, LOAD, None).ends_with(0).await;
}

#[tokio::test]
async fn load_ends_if_etcd_restarts_while_it_writes() {
    let (site, mut etcd, mut client) = site_with_small_cluster().await;
    site.write_text("large.yaml", &LARGE.replace("800", "4000"));
    let mut revision = async || client.get("/", None).await.unwrap().header().unwrap().revision();
    let begin = revision().await;
    let mut load = Running::start(&site, LOAD, None);
    eventually("it writes", TIMEOUT, async || (revision().await >= begin + 5).then_some(())).await;
    etcd.stop();
    // The renewal of the save lock becomes due meanwhile.
    tokio::time::sleep(std::time::Duration::from_secs(3)).await;
    etcd.restart().await;
    if load.0.exit_code_within(TIMEOUT).await != Some(0) {
        assert!(load.output().contains("unreachable"), "{}", load.output());
    }
}

#[tokio::test]
#[ignore = "needs the permission to trace a child process; `tests/run.sh --all` runs it"]
async fn load_keeps_its_lock_while_its_main_thread_is_busy_for_longer_than_the_lease() {
    let (site, _etcd, mut client) = site_with_small_cluster().await;
    site.write_text("large.yaml", &LARGE.replace("800", "4000"));
    let mut revision = async || client.get("/", None).await.unwrap().header().unwrap().revision();
    let begin = revision().await;
    let mut load = Running::start(&site, LOAD, None);
    eventually("it writes", TIMEOUT, async || (revision().await >= begin + 5).then_some(())).await;

    // A thread that waits holds no mutex which the other threads need.
    let thread = Pid::from_raw(load.0.id().try_into().unwrap());
    ptrace::seize(thread, ptrace::Options::empty()).unwrap();
    eventually("the main thread is stopped while it waits", TIMEOUT, async || {
        ptrace::interrupt(thread).unwrap();
        waitpid(thread, None).unwrap();
        let call = std::fs::read_to_string(format!("/proc/{thread}/syscall")).unwrap();
        let waits = [libc::SYS_futex, libc::SYS_restart_syscall].map(|number| format!("{number} "));
        waits.iter().any(|wait| call.starts_with(wait)).ok_or_else(|| ptrace::cont(thread, None).unwrap()).ok()
    })
    .await;
    tokio::time::sleep(std::time::Duration::from_secs(12)).await;
    let locks = client.get(LOCK, None).await.unwrap().count();
    ptrace::detach(thread, None).unwrap();
    assert_eq!(locks, 1);
    load.ends_with(0).await;
}

#[tokio::test]
async fn terminal_shows_what_load_waits_for_and_prompts_before_delete() {
    let (site, etcd, mut client) = site_with_small_cluster().await;
    let lease = client.lease_grant(300, None).await.unwrap().id();
    client.put(LOCK, "process 4711 on node-9", Some(PutOptions::new().with_lease(lease))).await.unwrap();
    let (mut plain, mut watched) = (Running::start(&site, LOAD, None), Running::start(&site, LOAD, Some("")));
    eventually("the warning", TIMEOUT, async || watched.output().contains("process 4711 on node-9").then_some(()))
        .await;
    client.delete(LOCK, None).await.unwrap();
    watched.ends_with(0).await;
    // The load that gets the lock first describes the change, on indented lines.
    let output = plain.ends_with(0).await;
    assert_eq!(
        output.lines().filter(|line| !line.starts_with("  ")).count(),
        3,
        "without a terminal, no progress is shown"
    );

    for (answer, code, left) in [("n", 1, 1), ("y", 0, 0)] {
        let output = Running::start(&site, "delete", Some(answer)).ends_with(code).await;
        assert!(output.contains("[y/N]"), "{output}");
        assert_eq!(store(&etcd).clusters().await.unwrap().len(), left);
    }
}
