//! Tests the supervision of local daemons, with a script standing in for ldmsd.

mod fallback;
mod open_daemons;
mod shipped_unit;
mod supervisor;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use maestro::desired::startup::{OptionError, StartupError};
use maestro::report::catalog::configuration::FileInvalid;
use maestro::report::catalog::etcd::EtcdUnreachable;
use maestro::report::catalog::events::supervision::{
    LdmsdAdopted, LdmsdExited, LdmsdRecovered, LdmsdStarted, SigtermIgnored, SupervisionStarted, VariablesIgnored,
};
use maestro::report::catalog::host::{AggregatorNotSupervised, AggregatorsNotStarted};
use maestro::simulation::testbed::{Etcd, Process, TIMEOUT, eventually};
use supervisor::{Machine, Supervisor, has_words, is_alive, kill_daemon};

/// Makes the first daemon an aggregator of the second.
const AGGREGATES: &str = "
aggregators:
  - daemons: agg
    peers:
      - { endpoints: sampler-1-e, reconnect: 1s, updaters: [ { interval: 1s } ] }
";

/// Waits until the supervisor has logged the exit of a daemon, and then its restart.
async fn until_restarted(machine: &Machine, supervisor: &Supervisor, daemon: &str) {
    supervisor.until_event(&LdmsdExited::CODE, &[daemon]).await;
    let pid = machine.until_up(&[daemon]).await[daemon];
    supervisor.until_entry(LdmsdStarted { daemon: daemon.into(), pid, is_restart: true }).await;
}

#[tokio::test]
async fn local_daemons_start_and_all_stop_on_ctrl_c() {
    let machine = Machine::new();
    let mut supervisor = machine.supervise(&[]);
    let pids = machine.until_up(&["agg", "sampler-1"]).await;
    let files = machine.path("files");
    for (name, pid) in &pids {
        let path = |extension: &str| files.join(format!("{name}.{extension}"));
        let arguments = format!("-c {} -l {}", path("conf").display(), path("log").display());
        assert_eq!(machine.starts(name), [(*pid, arguments)]);
        assert_eq!(fs::read_to_string(path("conf")).unwrap(), machine.generated(name));
        assert_eq!(fs::metadata(path("conf")).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(fs::read_to_string(path("log")).unwrap(), "up, with HOSTNAME and LABEL=of-the-YAML\n");
    }
    supervisor.until_entry(SupervisionStarted { local: 2, all: 4, directory: files }).await;

    supervisor.interrupt_its_group();
    assert_eq!(supervisor.exit_code().await, Some(0));
    assert!(pids.values().all(|pid| !is_alive(*pid)), "{}", supervisor.log());
    assert!(!machine.path("interrupted").exists(), "Ctrl-C has reached a daemon");
    let left: Vec<String> = machine.files().into_iter().filter(|name| name.ends_with("pid")).collect();
    assert!(left.is_empty(), "{left:?}");
}

#[tokio::test]
async fn ldms_4_4_is_kept_in_the_foreground_and_gets_its_own_commands() {
    let machine = Machine::new();
    machine.set_ldmsd_options(&["-F", "-x"]);
    machine.append("samplers: [ { daemons: sampler-1, plugins: [ mem ] } ]\n");
    machine.append("plugins: { mem: { name: meminfo, interval: 1s } }\n");
    let mut supervisor = machine.supervise(&[]);
    machine.until_up(&["agg", "sampler-1"]).await;
    assert!(machine.starts("sampler-1")[0].1.starts_with("-F -c "));
    let conf = fs::read_to_string(machine.path("files/sampler-1.conf")).unwrap();
    assert!(conf.contains("\nstart name=meminfo "), "{conf}");
    supervisor.signal("TERM");
    assert_eq!(supervisor.exit_code().await, Some(0));
}

#[tokio::test]
async fn restarted_daemon_gets_the_current_configuration_or_else_the_last_good_one() {
    let machine = Machine::new();
    let mut supervisor = machine.supervise(&[]);
    let mut pid = machine.until_up(&["agg"]).await["agg"];
    machine.replace("[10001]", "[10003]");
    let current = machine.generated("agg");
    for (starts, addition) in [(2, ""), (3, "stores: [\n")] {
        machine.append(addition);
        kill_daemon(pid);
        eventually("agg has restarted", TIMEOUT, async || (machine.starts("agg").len() == starts).then_some(())).await;
        pid = machine.until_up(&["agg"]).await["agg"];
        assert_eq!(fs::read_to_string(machine.path("files/agg.conf")).unwrap(), current);
    }
    supervisor.signal("TERM");
    assert_eq!(supervisor.exit_code().await, Some(0));
}

#[tokio::test]
async fn only_the_killed_daemon_is_restarted() {
    let machine = Machine::new();
    let mut supervisor = machine.supervise(&[]);
    let pids = machine.until_up(&["agg", "sampler-1"]).await;
    kill_daemon(pids["agg"]);
    supervisor.until_event(&LdmsdExited::CODE, &["agg", "SIGKILL"]).await;
    until_restarted(&machine, &supervisor, "agg").await;
    let now = machine.until_up(&["agg", "sampler-1"]).await;
    assert_ne!(now["agg"], pids["agg"]);
    assert_eq!(now["sampler-1"], pids["sampler-1"]);

    supervisor.signal("TERM");
    assert_eq!(supervisor.exit_code().await, Some(0));
    assert!(now.values().all(|pid| !is_alive(*pid)), "{}", supervisor.log());
}

#[tokio::test]
async fn failed_start_is_reported_with_last_output() {
    let machine = Machine::new();
    fs::create_dir(machine.path("files")).unwrap();
    fs::write(machine.path("files/agg.log"), "of last week\n").unwrap();
    machine.set_startup_script("agg", "echo 'no plugin nosuch' >&2; exit 2");
    let mut supervisor = machine.supervise(&[]);
    // The exit status, and the seconds until the restart.
    supervisor.until_event(&LdmsdExited::CODE, &["agg", "2", "1"]).await;
    let text = supervisor.log();
    assert!(text.contains(&format!("[{}]\n    no plugin nosuch\n", LdmsdExited::CODE)), "{text}");
    assert!(!text.contains("of last week"), "{text}");
    // Once the fault is removed, the daemon starts.
    machine.set_startup_script("agg", "");
    machine.until_up(&["agg", "sampler-1"]).await;
    supervisor.signal("TERM");
    assert_eq!(supervisor.exit_code().await, Some(0));
}

#[tokio::test]
async fn second_stop_does_not_wait_for_unresponsive_daemon() {
    let machine = Machine::new();
    machine.set_startup_script("agg", "trap 'echo deaf' TERM");
    let mut supervisor = machine.supervise(&[]);
    let pids = machine.until_up(&["agg", "sampler-1"]).await;
    supervisor.signal("TERM");
    machine.until_it_logs("agg", "deaf").await;
    assert!(is_alive(pids["agg"]));
    supervisor.signal("TERM");
    assert_eq!(supervisor.exit_code().await, Some(0));
    assert!(!is_alive(pids["agg"]) && !is_alive(pids["sampler-1"]));
}

#[tokio::test]
async fn unresponsive_daemon_is_killed_after_timeout() {
    let machine = Machine::new();
    machine.set_startup_script("agg", "trap 'echo deaf' TERM");
    let mut supervisor = machine.supervise(&[]);
    let pids = machine.until_up(&["agg", "sampler-1"]).await;
    supervisor.signal("TERM");
    assert_eq!(supervisor.exit_code().await, Some(0));
    supervisor.until_entry(SigtermIgnored { daemon: "agg".into(), waited: Duration::from_secs(10) }).await;
    assert!(!is_alive(pids["agg"]));
}

#[tokio::test]
async fn restart_backoff_resets_after_stable_uptime() {
    let machine = Machine::new();
    machine.set_startup_script("agg", "exit 2");
    let mut supervisor = machine.supervise(&[]);
    // The third failure in a row.
    supervisor.until_event(&LdmsdExited::CODE, &["agg", "3"]).await;
    machine.set_startup_script("agg", "");
    supervisor.until_entry(LdmsdRecovered { daemon: "agg".into() }).await;
    kill_daemon(machine.until_up(&["agg"]).await["agg"]);
    supervisor.until_event(&LdmsdExited::CODE, &["agg", "SIGKILL"]).await;
    // The restart delay is 1 s again, as after the first failure.
    assert_eq!(supervisor.events(&LdmsdExited::CODE, &["agg", "1"]).len(), 2, "{}", supervisor.log());
    supervisor.signal("TERM");
    assert_eq!(supervisor.exit_code().await, Some(0));
}

#[tokio::test]
async fn daemons_of_killed_run_are_adopted_if_up_to_date() {
    let machine = Machine::new();
    let mut first = machine.supervise(&[]);
    let pids = machine.until_up(&["agg", "sampler-1"]).await;
    first.signal("KILL");
    assert_eq!(first.exit_code().await, None);
    assert!(pids.values().all(|pid| is_alive(*pid)), "daemons must outlive a killed supervisor");

    // Change the configuration of `agg` while no supervisor runs.
    machine.replace("[10001]", "[10003]");
    let mut second = machine.supervise(&[]);
    second.until_entry(LdmsdAdopted { daemon: "sampler-1".into(), pid: pids["sampler-1"], is_outdated: false }).await;
    second.until_entry(LdmsdAdopted { daemon: "agg".into(), pid: pids["agg"], is_outdated: true }).await;
    second.until_event(&LdmsdStarted::CODE, &["agg"]).await;
    let now = machine.until_up(&["agg", "sampler-1"]).await;
    assert_eq!(now["sampler-1"], pids["sampler-1"]);
    assert!(now["agg"] != pids["agg"] && !is_alive(pids["agg"]), "{}", second.log());
    assert_eq!(fs::read_to_string(machine.path("files/agg.conf")).unwrap(), machine.generated("agg"));

    // The supervisor also detects the exit of an adopted daemon, which is not its child.
    kill_daemon(pids["sampler-1"]);
    until_restarted(&machine, &second, "sampler-1").await;
    let now = machine.until_up(&["agg", "sampler-1"]).await;
    second.signal("KILL");
    second.exit_code().await;
    let mut third = machine.supervise(&[]);
    for daemon in ["agg", "sampler-1"] {
        third.until_entry(LdmsdAdopted { daemon: daemon.into(), pid: now[daemon], is_outdated: false }).await;
    }
    third.signal("TERM");
    assert_eq!(third.exit_code().await, Some(0));
    assert!(now.values().all(|pid| !is_alive(*pid)), "adopted daemons must be stopped too");
}

#[tokio::test]
async fn daemons_get_raised_memory_and_open_file_limits() {
    let memory_limits = async |environment: &[(&str, &str)], agg_yaml: &str| {
        let machine = Machine::new();
        machine.replace("LABEL: \"of-the-YAML\" }\n    endpoints:\n      - { names: agg-e", agg_yaml);
        for daemon in ["agg", "sampler-1"] {
            machine.set_startup_script(daemon, "echo \"$LDMSD_MEM_SZ $(ulimit -n)\"");
        }
        let mut supervisor = machine.supervise_with_few_open_files(environment);
        machine.until_up(&["agg", "sampler-1"]).await;
        supervisor.signal("TERM");
        assert_eq!(supervisor.exit_code().await, Some(0));
        ["agg", "sampler-1"].map(|daemon| {
            let log = fs::read_to_string(machine.path(&format!("files/{daemon}.log"))).unwrap();
            let (memory, open_files) = log.lines().next().unwrap().split_once(' ').unwrap();
            assert!(open_files.parse::<u64>().unwrap() > 256, "{log}");
            memory.to_owned()
        })
    };
    let endpoints = "}\n    endpoints:\n      - { names: agg-e";
    assert_eq!(memory_limits(&[], &format!("A: b {endpoints}")).await, ["1G", "1G"]);
    // The YAML file takes precedence over the environment of maestro_ctrl.
    let with_memory = format!("LDMSD_MEM_SZ: 3G {endpoints}");
    assert_eq!(memory_limits(&[("LDMSD_MEM_SZ", "2G")], &with_memory).await, ["3G", "2G"]);
}

#[tokio::test]
async fn daemons_may_use_huge_pages_although_the_supervisor_does_not() {
    let machine = Machine::new();
    machine.set_startup_script("agg", "cat /proc/$PPID/status /proc/$$/status | grep THP_enabled");
    let mut supervisor = machine.supervise_with_few_open_files(&[]);
    machine.until_up(&["agg", "sampler-1"]).await;
    supervisor.signal("TERM");
    assert_eq!(supervisor.exit_code().await, Some(0));
    let log = fs::read_to_string(machine.path("files/agg.log")).unwrap();
    assert!(log.starts_with("THP_enabled:\t0\nTHP_enabled:\t1\n"), "{log}");
}

#[tokio::test]
async fn second_supervisor_of_same_daemons_is_rejected() {
    let machine = Machine::new();
    let mut first = machine.supervise(&[]);
    let pids = machine.until_up(&["agg", "sampler-1"]).await;
    let mut second = machine.supervise(&[]);
    assert_eq!(second.exit_code().await, Some(1));
    let locked = machine.path("files/agg.pid");
    assert!(has_words(&second.log(), &["agg", locked.to_str().unwrap(), "maestro_ctrl"]), "{}", second.log());
    assert_eq!(machine.until_up(&["agg", "sampler-1"]).await, pids);
    first.signal("TERM");
    assert_eq!(first.exit_code().await, Some(0));
}

#[tokio::test]
async fn pid_of_unrelated_process_is_left_alone() {
    let machine = Machine::new();
    let mut bystander = Process::start(std::process::Command::new("sleep").arg("60"), "it is everywhere");
    fs::create_dir(machine.path("files")).unwrap();
    fs::write(machine.path("files/agg.pid"), bystander.id().to_string()).unwrap();
    let mut supervisor = machine.supervise(&[]);
    machine.until_up(&["agg", "sampler-1"]).await;
    supervisor.signal("TERM");
    assert_eq!(supervisor.exit_code().await, Some(0));
    assert!(bystander.is_running());
}

#[tokio::test]
async fn symlink_instead_of_file_is_not_followed() {
    let machine = Machine::new();
    fs::create_dir(machine.path("files")).unwrap();
    let link_target = machine.path("precious");
    fs::write(&link_target, "12345\n").unwrap();
    for (file, exit_code) in [("agg.pid", 1), ("agg.log", 0)] {
        let link = machine.path("files").join(file);
        std::os::unix::fs::symlink(&link_target, &link).unwrap();
        let mut supervisor = machine.supervise(&[]);
        // A bad PID file is fatal. A bad log file only fails the daemon's start, which the supervisor retries.
        if exit_code == 0 {
            supervisor.until_event(&LdmsdExited::CODE, &["agg", link.to_str().unwrap()]).await;
            supervisor.signal("TERM");
        }
        assert_eq!(supervisor.exit_code().await, Some(exit_code), "{}", supervisor.log());
        assert!(has_words(&supervisor.log(), &[link.to_str().unwrap()]), "{}", supervisor.log());
        assert_eq!(fs::read_to_string(&link_target).unwrap(), "12345\n", "{file}");
        assert_eq!(machine.starts("agg"), []);
        fs::remove_file(link).unwrap();
    }
}

#[tokio::test]
async fn ld_preload_in_configuration_is_ignored() {
    let machine = Machine::new();
    machine.set_startup_script("agg", "echo \"preloads <$LD_PRELOAD> finds <$LD_LIBRARY_PATH>\"");
    machine.replace("{ LABEL: \"of-the-YAML\" }", "{ LD_PRELOAD: /nowhere/evil.so, LD_LIBRARY_PATH: /opt/ovis/lib }");
    let mut supervisor = machine.supervise(&[]);
    machine.until_it_logs("agg", "preloads <> finds </opt/ovis/lib>").await;
    assert_eq!(supervisor.log().matches("LD_PRELOAD").count(), 1, "{}", supervisor.log());
    assert_eq!(
        supervisor.events(&VariablesIgnored::CODE, &["LD_PRELOAD", "agg,sampler-1"]).len(),
        1,
        "{}",
        supervisor.log()
    );
    supervisor.signal("TERM");
    assert_eq!(supervisor.exit_code().await, Some(0));
}

#[tokio::test]
async fn terminal_hangup_stops_daemons_except_under_nohup() {
    let machine = Machine::new();
    let mut supervisor = machine.supervise_on_a_terminal();
    let pids = machine.until_up(&["agg", "sampler-1"]).await;
    supervisor.signal("HUP");
    assert_eq!(supervisor.exit_code().await, Some(0));
    assert!(pids.values().all(|pid| !is_alive(*pid)));

    let mut supervisor = machine.supervise_under_nohup();
    machine.until_up(&["agg", "sampler-1"]).await;
    supervisor.signal("HUP");
    let now = machine.until_up(&["agg", "sampler-1"]).await;
    kill_daemon(now["agg"]);
    until_restarted(&machine, &supervisor, "agg").await;
    supervisor.signal("TERM");
    assert_eq!(supervisor.exit_code().await, Some(0));
}

#[tokio::test]
async fn nothing_starts_without_ldmsd_or_daemons() {
    let machine = Machine::new();
    let mut supervisor = machine.supervise(&[("PATH", "/nowhere/bin:/nowhere/sbin")]);
    assert_eq!(supervisor.exit_code().await, Some(1));
    let text = supervisor.log();
    assert!(has_words(&text, &["ldmsd", "PATH", "/nowhere/bin:/nowhere/sbin"]), "{text}");

    machine.replace("127.0.0.2", "198.51.100.2");
    machine.replace("localhost", "198.51.100.3");
    let mut supervisor = machine.supervise(&[]);
    assert_eq!(supervisor.exit_code().await, Some(1));
    let text = supervisor.log();
    let host_name = fs::read_to_string("/proc/sys/kernel/hostname").unwrap();
    assert!(has_words(&text, &[host_name.trim()]), "{text}");
    assert!(text.contains("198.51.100.2, 198.51.100.3, 198.51.100.4, 198.51.100.5"), "{text}");

    assert!(!machine.path("files").exists());
    assert_eq!(machine.starts("agg"), []);
}

#[tokio::test]
async fn configuration_comes_from_etcd_or_from_its_copy() {
    let machine = Machine::new();
    let mut etcd = Etcd::start().await;
    let (endpoint, member) = (etcd.endpoint(), machine.path("etcd.yaml"));
    let (host, port) = endpoint.split_once(':').unwrap();
    fs::write(member, format!("cluster: test\nmembers:\n  - {{ host: {host}, port: {port} }}\n")).unwrap();
    let loaded = machine.maestro_ctrl(&["--cluster", "etcd.yaml", "--ldms_config", "cluster.yaml"]);
    assert!(loaded.status.success(), "{loaded:?}");
    let mut supervisor = machine.supervise_from_etcd("etcd.yaml");
    machine.until_up(&["agg", "sampler-1"]).await;
    assert_eq!(fs::read_to_string(machine.path("files/agg.conf")).unwrap(), machine.generated("agg"));
    supervisor.signal("TERM");
    assert_eq!(supervisor.exit_code().await, Some(0));

    etcd.stop();
    let supervisor = machine.supervise_from_etcd("etcd.yaml");
    supervisor.until_event(&EtcdUnreachable::CODE, &[]).await;
    machine.until_up(&["agg", "sampler-1"]).await;
}

#[tokio::test]
async fn invalid_file_is_replaced_by_its_last_good_configuration() {
    let machine = Machine::new();
    let mut supervisor = machine.supervise(&[]);
    machine.until_up(&["agg", "sampler-1"]).await;
    supervisor.signal("TERM");
    assert_eq!(supervisor.exit_code().await, Some(0));

    let expected = machine.generated("agg");
    machine.append("aggregators: [");
    let supervisor = machine.supervise(&[]);
    supervisor.until_event(&FileInvalid::CODE, &[]).await;
    machine.until_up(&["agg", "sampler-1"]).await;
    assert_eq!(fs::read_to_string(machine.path("files/agg.conf")).unwrap(), expected);
}

#[test]
fn invalid_usage_is_rejected() {
    let machine = Machine::new();
    for arguments in [
        &["--ldms_config", "cluster.yaml", "--local_path", "files"][..],
        &["--ldms_config", "cluster.yaml", "--ldmsd", "sbin/ldmsd"],
        &["--ldms_config", "cluster.yaml", "--local", "--check"],
        &["--ldms_config", "cluster.yaml", "--local", "--daemon_name", "agg"],
        &["--ldms_config", "cluster.yaml", "--local", "--generate-config-path", "files"],
    ] {
        assert_eq!(machine.maestro_ctrl(arguments).status.code(), Some(2), "{arguments:?}");
    }
}

#[tokio::test]
async fn configuration_not_expressible_as_file_starts_nothing() {
    let machine = Machine::new();
    machine.replace("hosts: localhost", "hosts: localhost\n    no_such_option: 1");
    let mut supervisor = machine.supervise(&[]);
    assert_eq!(supervisor.exit_code().await, Some(1));
    let unknown = OptionError::Unknown { option: "no_such_option".into(), meant: None };
    let error = StartupError::Option { daemon: "sampler-1".into(), error: unknown };
    assert!(supervisor.log().contains(&error.to_string()), "{}", supervisor.log());
    assert!(!machine.path("files").exists());
    assert_eq!(machine.starts("agg"), []);
}

#[tokio::test]
async fn maestro_starts_the_aggregators_of_its_machine_and_leaves_them_running() {
    let machine = Machine::new();
    machine.append(AGGREGATES);
    // An ldmsd of unknown version gets `-F`, as every ldmsd did from maestro 0.2.
    machine.set_ldmsd_options(&[]);
    let mut maestro = machine.maestro_that_starts_aggregators();
    let pids = machine.until_up(&["agg"]).await;
    let log = machine.path("files/agg.log");
    assert_eq!(machine.starts("agg")[0].1, format!("-F -l {} -x sock:10001:127.0.0.2", log.display()));
    assert!(machine.starts("sampler-1").is_empty(), "maestro must not start samplers");

    kill_daemon(pids["agg"]);
    until_restarted(&machine, &maestro, "agg").await;
    let pids = machine.until_up(&["agg"]).await;
    maestro.signal("TERM");
    assert_eq!(maestro.exit_code().await, Some(0));
    assert!(is_alive(pids["agg"]), "the aggregator must outlive maestro");

    machine.set_ldmsd_options(&["-x"]);
    let mut next = machine.maestro_that_starts_aggregators();
    next.until_entry(LdmsdAdopted { daemon: "agg".into(), pid: pids["agg"], is_outdated: false }).await;
    assert_eq!(machine.until_up(&["agg"]).await, pids);
    next.signal("TERM");
    assert_eq!(next.exit_code().await, Some(0));
}

#[tokio::test]
async fn aggregator_whose_port_was_in_use_is_started_once_the_port_has_stayed_free() {
    let machine = Machine::new();
    machine.append(AGGREGATES);
    let external_listener = std::net::TcpListener::bind("127.0.0.2:0").unwrap();
    machine.replace("[10001]", &format!("[{}]", external_listener.local_addr().unwrap().port()));
    let mut maestro = machine.maestro_that_starts_aggregators();
    maestro.until_event(&AggregatorNotSupervised::CODE, &["agg"]).await;
    drop(external_listener);
    tokio::time::sleep(Duration::from_secs(20)).await;
    assert_eq!(machine.starts("agg"), [], "the other supervisor may be restarting its ldmsd");

    machine.until_up(&["agg"]).await;
    assert!(maestro.log().contains("[AGGREGATOR_NOT_SUPERVISED resolved]"), "{}", maestro.log());
    maestro.signal("TERM");
    assert_eq!(maestro.exit_code().await, Some(0));
}

#[tokio::test]
async fn locked_pid_file_delays_only_its_own_aggregator() {
    let machine = Machine::new();
    machine.append(AGGREGATES);
    machine.append("  - { daemons: sampler-1, peers: [ { daemons: far-1, updaters: [ { interval: 1s } ] } ] }\n");
    fs::create_dir(machine.path("files")).unwrap();
    let lock = fs::File::create(machine.path("files/agg.pid")).unwrap();
    lock.lock().unwrap();
    let mut maestro = machine.maestro_that_starts_aggregators();
    maestro.until_event(&AggregatorsNotStarted::CODE, &["agg"]).await;
    machine.until_up(&["sampler-1"]).await;
    assert_eq!(machine.starts("agg"), []);

    lock.unlock().unwrap();
    machine.until_up(&["agg"]).await;
    maestro.signal("TERM");
    assert_eq!(maestro.exit_code().await, Some(0));
}
