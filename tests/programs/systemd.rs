//! Tests the status and watchdog notifications that maestro sends to systemd. A socket stands in for systemd.

use std::os::unix::net::UnixDatagram as Blocking;
use std::time::{Duration, Instant};

use maestro::ha::JOIN_DELAY;
use maestro::simulation::testbed::{FreePort, Process, eventually};
use tokio::net::UnixDatagram;

use crate::http::get;
use crate::site::{DEFAULT_PLACEMENT, Site, TIMEOUT, WITH_ETCD, WITH_FILE, WITHOUT_SECOND, list, patient_timing};

/// A simulated systemd: the receiving end of `NOTIFY_SOCKET`.
struct Systemd(UnixDatagram);

impl Systemd {
    /// Starts `maestro` with the environment of a unit that has a watchdog timeout of 2 s.
    fn start(site: &Site, arguments: &[&str]) -> (Systemd, Process) {
        let socket = UnixDatagram::bind(site.path("notify")).unwrap();
        let mut command = site.command(env!("CARGO_BIN_EXE_maestro"));
        command.env("NOTIFY_SOCKET", site.path("notify")).env("WATCHDOG_USEC", "2000000");
        // With one worker thread, any blocking call stalls all of maestro.
        command.env("TOKIO_WORKER_THREADS", "1");
        command.args(patient_timing(arguments)).args(arguments);
        if !arguments.iter().any(|argument| ["--listen", "--member"].contains(argument)) {
            command.args(["--listen", "off"]);
        }
        (Systemd(socket), Process::start(&mut command, "cargo builds it for this test"))
    }

    /// Waits for a message that contains `wanted`, and returns the messages received before it.
    async fn until_received(&self, wanted: &str) -> Vec<String> {
        let mut before = Vec::new();
        let received = tokio::time::timeout(TIMEOUT, async {
            loop {
                let mut message = [0; 1000];
                let length = self.0.recv(&mut message).await.unwrap();
                let message = String::from_utf8_lossy(&message[..length]).trim_end().to_owned();
                if message.contains(wanted) {
                    return;
                }
                before.push(message);
            }
        });
        let received = received.await.is_ok();
        assert!(received, "no {wanted:?} in {before:?}");
        before
    }
}

#[tokio::test]
async fn systemd_receives_cluster_status_and_watchdog_pings() {
    let site = Site::start().await;
    let mut etcd = site.start_etcd().await;
    site.load();
    etcd.stop();
    let (systemd, maestro) = Systemd::start(&site, &WITH_ETCD);
    // maestro has finished its start while it waits for etcd.
    for message in ["READY=1", &etcd.endpoint(), "WATCHDOG=1"] {
        systemd.until_received(message).await;
    }
    etcd.restart().await;
    systemd.until_received("STATUS=All 8 producers are collected").await;
    site.sim_command("kill", &["agg-2"]);
    systemd.until_received("1 aggregator is down").await;
    systemd.until_received("WATCHDOG=1").await;

    // Apart from messages in flight, a hung maestro sends nothing for a whole watchdog timeout.
    maestro.signal("STOP");
    let next = async || tokio::time::timeout(Duration::from_secs(2), systemd.0.recv(&mut [0; 1000])).await;
    eventually("the watchdog bites", TIMEOUT, async || next().await.err()).await;
    maestro.signal("CONT");
    systemd.until_received("WATCHDOG=1").await;
}

#[tokio::test]
async fn first_of_several_instances_is_ready_without_a_quorum() {
    let site = Site::start().await;
    let etcd = site.start_etcd().await;
    let ports = [(); 3].map(|()| FreePort::reserve());
    let members = ports.each_ref().map(FreePort::endpoint);
    site.write_etcd_yaml("etcd.yaml", &[etcd.endpoint()], &format!("maestro_members: [ {} ]\n", list(&members)));
    site.load();
    let (systemd, _maestro) = Systemd::start(&site, &[&WITH_ETCD[..], &["--member", &members[0]]].concat());
    // maestro reports the missing quorum only after its start, and so with a `READY=1` in the same round.
    let before = systemd.until_received("STATUS=suspended: 1 of 3").await;
    assert!(before.iter().any(|message| message == "READY=1"), "{before:?}");
    assert!(get(&members[0], "/readyz", "").0.starts_with("HTTP/1.0 503 "));
    systemd.until_received("WATCHDOG=1").await;
}

#[tokio::test]
async fn joining_instance_is_not_ready_before_it_has_its_daemons() {
    let site = Site::start().await;
    let etcd = site.start_etcd().await;
    let ports = [(); 3].map(|()| FreePort::reserve());
    let members = ports.each_ref().map(FreePort::endpoint);
    site.write_etcd_yaml("etcd.yaml", &[etcd.endpoint()], &format!("maestro_members: [ {} ]\n", list(&members)));
    site.load();
    let mut first = site.maestro(&[&WITH_ETCD[..], &["--member", &members[0]]].concat());
    first.until("the first is alive", |status| status.maestros.iter().any(|one| one.is_alive)).await;
    let started = Instant::now();
    let (systemd, _second) = Systemd::start(&site, &[&WITH_ETCD[..], &["--member", &members[1]]].concat());
    systemd.until_received("READY=1").await;
    assert!(started.elapsed() >= JOIN_DELAY);
}

#[tokio::test]
async fn producers_are_assigned_and_port_is_open_when_the_start_is_over() {
    let site = Site::start().await;
    let port = FreePort::reserve();
    let (systemd, _maestro) = Systemd::start(&site, &[&WITH_FILE[..], &["--listen", &port.endpoint()]].concat());
    systemd.until_received("READY=1").await;
    let (head, body) = get(&port.endpoint(), "/readyz", "");
    assert!(head.starts_with("HTTP/1.0 200 "), "{body}");
}

#[tokio::test]
async fn invalid_configuration_fails_the_start() {
    let site = Site::without_daemons();
    site.write_text("invalid.yaml", "daemons: 3\n");
    let (systemd, mut maestro) = Systemd::start(&site, &["--ldms_config", "invalid.yaml"]);
    assert_eq!(maestro.exit_code_within(TIMEOUT).await, Some(1));
    let socket = systemd.0.into_std().unwrap();
    assert!(socket.recv(&mut [0; 1000]).is_err(), "systemd must receive nothing");
}

#[tokio::test]
async fn blocked_systemd_socket_does_not_stall_maestro() {
    let site = Site::start().await;
    let (_systemd, _maestro) = Systemd::start(&site, &WITH_FILE);
    let other = Blocking::unbound().unwrap();
    other.set_nonblocking(true).unwrap();
    while other.send_to(b"no room is left", site.path("notify")).is_ok() {}
    site.until_placed(DEFAULT_PLACEMENT).await;
    site.sim_command("kill", &["agg-2"]);
    site.until_placed(WITHOUT_SECOND).await;
}

/// The systemd of Red Hat 8.6 sets no `STATE_DIRECTORY`, and the unit hides the home directory of root.
#[test]
fn unit_gives_root_the_state_directory_of_the_default_user() {
    let home = include_str!("../../config/sysusers.conf").split_whitespace().last().unwrap();
    let setting = format!("Environment=XDG_STATE_HOME={home}/.local/state");
    assert!(include_str!("../../config/maestro.service").lines().any(|line| line == setting), "{setting}");
}
