//! Tests the notifications that maestro passes to the operator's `--notify` command.

use std::fs::{File, Permissions, read_to_string};
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::{Duration, Instant};

use maestro::simulation::testbed::{Proxy, eventually};
use serde_json::Value;

use crate::site::{
    DEFAULT_PLACEMENT, Maestro, REACTION_TIME, Site, TIMEOUT, WITH_ETCD, WITH_FILE, condition, numbers_in,
};

/// A notification script that appends its input to the file `told`.
pub(crate) const RECORDING_SCRIPT: &str = "cat >> told";

/// The `key` of notifications about samplers that are down.
const SAMPLERS_DOWN: &str = "SAMPLER_DOWN";

impl Site {
    /// Atomically writes the notification script `notify.sh`.
    pub(crate) fn write_command(&self, script: &str) {
        self.write_text("new.sh", &format!("#!/bin/sh\n{script}\n"));
        std::fs::set_permissions(self.path("new.sh"), Permissions::from_mode(0o755)).unwrap();
        std::fs::rename(self.path("new.sh"), self.path("notify.sh")).unwrap();
    }

    /// Waits until the notifications about down aggregators have exactly these values of `event`.
    pub(crate) async fn until_loss_notified(&self, wanted: &[&str]) -> Vec<Value> {
        self.until_notified("AGGREGATOR_DOWN agg-[1-3]", wanted).await
    }

    /// Returns all notifications that the command has recorded.
    fn notifications(&self) -> Vec<Value> {
        let received = read_to_string(self.path("told")).unwrap_or_default();
        received.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    /// Waits until the notifications with this key have exactly these values of `event`, and returns them.
    async fn until_notified(&self, key: &str, wanted: &[&str]) -> Vec<Value> {
        eventually("the command is notified", TIMEOUT, async || {
            let mut received = self.notifications();
            received.retain(|notification| notification["key"] == key);
            let events: Vec<&str> =
                received.iter().map(|notification| notification["event"].as_str().unwrap()).collect();
            assert!(wanted.starts_with(&events), "{received:?}");
            (events == wanted).then_some(received)
        })
        .await
    }

    /// Starts maestro with `--notify`, and waits until notifications are enabled.
    async fn notifying_maestro(&self) -> Maestro {
        self.notifying_maestro_with(&WITH_FILE).await
    }

    async fn notifying_maestro_with(&self, arguments: &[&str]) -> Maestro {
        let maestro = self.maestro(&[arguments, &["--notify", "./notify.sh", "--notify-after", "1s"]].concat());
        maestro.until_event("NOTIFICATIONS_ENABLED").await;
        maestro
    }
}

#[tokio::test]
async fn problem_start_and_end_are_notified_once_across_restarts() {
    let site = Site::start().await;
    // The command is still running when maestro is told to exit.
    site.write_command(&format!("{RECORDING_SCRIPT}; sleep 0.5"));
    let maestro = site.notifying_maestro().await;
    site.sim_command("kill", &["agg-2"]);
    site.until_loss_notified(&["begins"]).await;
    // The restarted maestro knows that the ongoing problem has already been notified.
    assert_eq!(maestro.end("TERM").await, Some(0));
    let _maestro = site.notifying_maestro().await;
    site.sim_command("start", &["agg-2"]);
    let received = site.until_loss_notified(&["begins", "ends"]).await;
    for notification in &received {
        assert_eq!(
            [&notification["code"], &notification["tone"], &notification["group"]],
            ["AGGREGATOR_DOWN", "warning", "agg-[1-3]"]
        );
        assert!(notification["what"].as_str().unwrap().contains("agg-2"), "{notification}");
    }
    assert_eq!(received[0]["since"], received[1]["since"]);
    check_example_scripts(&site, &received[1]);
}

#[tokio::test]
async fn spare_that_ran_from_its_copy_continues_the_notifications_of_its_predecessor() {
    let site = Site::start().await;
    let etcd = site.start_etcd().await;
    site.load();
    site.write_command(RECORDING_SCRIPT);
    let mut proxy = Proxy::to(etcd.endpoint()).await;
    site.write_etcd_yaml("by-proxy.yaml", &[proxy.endpoint()], "");
    let by_proxy = ["--cluster", "by-proxy.yaml", "--prefix", "cluster", "--state-dir", "copies"];
    let spare = site.maestro(&by_proxy);
    let copy = site.path("copies/cluster.json");
    eventually("the spare has a copy", TIMEOUT, async || copy.exists().then_some(())).await;
    assert_eq!(spare.end("TERM").await, Some(0));

    let first = site.notifying_maestro_with(&WITH_ETCD).await;
    proxy.cut().await;
    let spare = site.notifying_maestro_with(&by_proxy).await;
    proxy.restore().await;
    spare.until_waiting().await;

    site.sim_command("kill", &["agg-2"]);
    site.until_loss_notified(&["begins"]).await;
    assert_eq!(first.end("TERM").await, Some(0));
    let has_taken_over = async || (spare.count_in_log("NOTIFICATIONS_ENABLED") == 2).then_some(());
    eventually("the spare sends the notifications", TIMEOUT, has_taken_over).await;
    site.sim_command("start", &["agg-2"]);
    site.until_loss_notified(&["begins", "ends"]).await;
}

/// Checks that the example scripts turn a recovery notification into an email and a chat message.
fn check_example_scripts(site: &Site, notification: &Value) {
    site.write_text("news", &notification.to_string());
    let what = notification["what"].as_str().unwrap();
    let advice = notification["doing"].as_str().unwrap();
    let example = |name: &str| {
        let mut command = site.command(Path::new(env!("CARGO_MANIFEST_DIR")).join("config").join(name));
        command.stdin(File::open(site.path("news")).unwrap());
        command
    };
    site.write_command("cat > mail");
    let mailed = example("mail.sh").env("SENDMAIL", "./notify.sh").env("MAIL_TO", "ops").status();
    let mail = read_to_string(site.path("mail")).unwrap();
    assert!(mailed.unwrap().success() && mail.starts_with(&format!("To: ops\nSubject: OVER: {what}\n")), "{mail}");

    let chat = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/hook", chat.local_addr().unwrap());
    let mut writing = example("chat.sh").env("CHAT_URL", url).env("NO_PROXY", "127.0.0.1").spawn().unwrap();
    let (mut connection, _) = chat.accept().unwrap();
    let mut request = Vec::new();
    BufReader::new(&connection).read_until(b'}', &mut request).unwrap();
    connection.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").unwrap();
    assert!(writing.wait().unwrap().success());
    let request = String::from_utf8(request).unwrap();
    let message: Value = serde_json::from_str(request.split_once("\r\n\r\n").unwrap().1).unwrap();
    assert_eq!(message["text"], format!("OVER: {what} (cluster.yaml)\n{advice}\nCode: AGGREGATOR_DOWN"));
}

#[tokio::test]
async fn hung_command_is_killed_with_its_children_and_delays_nothing() {
    let site = Site::start().await;
    site.write_command("sleep 1000 & echo $! > sleeping; wait");
    let _maestro = site.notifying_maestro().await;
    site.sim_command("kill", &["agg-2"]);
    let sleeping = eventually("the command hangs", TIMEOUT, async || {
        read_to_string(site.path("sleeping")).ok().filter(|pid| pid.ends_with('\n'))
    })
    .await;
    site.sim_command("start", &["agg-2"]);
    site.until_placed(DEFAULT_PLACEMENT).await;
    // An orphaned process may remain as a zombie, which has an empty command line.
    let hangs = || std::fs::read(format!("/proc/{}/cmdline", sleeping.trim_end())).is_ok_and(|line| !line.is_empty());
    assert!(hangs(), "the handover did not finish while the command hung");
    eventually("it is ended", TIMEOUT, async || (!hangs()).then_some(())).await;
}

#[tokio::test]
async fn missing_or_failing_command_is_reported_until_it_works() {
    let site = Site::start().await;
    let mut maestro = site.notifying_maestro().await;
    assert!(maestro.until_condition("NOTIFICATION_FAILED").await.advice.contains("./notify.sh"));
    site.write_command("exit 7");
    // On a busy host, another notification can fail before the status shows that the command was found.
    maestro.until_resolved("NOTIFICATION_FAILED").await;
    site.sim_command("kill", &["agg-2"]);
    let names_exit_status = |advice: &str| advice.contains("./notify.sh") && numbers_in(advice) == [7];
    maestro
        .until("the exit status is reported", |status| {
            condition(status, "NOTIFICATION_FAILED").is_some_and(|failure| names_exit_status(&failure.advice))
        })
        .await;
    site.write_command(RECORDING_SCRIPT);
    maestro.until_cleared("NOTIFICATION_FAILED").await;
    site.until_loss_notified(&["begins"]).await;
    site.sim_command("start", &["agg-2"]);
    site.until_loss_notified(&["begins", "ends"]).await;
}

#[tokio::test]
async fn notification_that_fails_once_is_delivered_by_a_retry() {
    let site = Site::start().await;
    // On a busy host, the failover takes long enough to cause other notifications.
    site.write_command(
        "grep AGGREGATOR_DOWN > news || exit 0
        if [ -e rejected ]; then cat news >> told; else mv news rejected; exit 1; fi",
    );
    let mut maestro = site.notifying_maestro().await;
    let killed = Instant::now();
    site.sim_command("kill", &["agg-2"]);
    let delivered = site.until_loss_notified(&["begins"]).await;
    let rejected: Value = serde_json::from_str(&read_to_string(site.path("rejected")).unwrap()).unwrap();
    for field in ["event", "code", "key", "since"] {
        assert_eq!(delivered[0][field], rejected[field], "{rejected}");
    }
    assert!(killed.elapsed() > Duration::from_secs(5), "the retry came after {:?}", killed.elapsed());
    maestro.until_cleared("NOTIFICATION_FAILED").await;
    assert_eq!(site.notifications(), delivered);
}

#[tokio::test]
async fn sampler_drained_after_notification_stays_muted_until_up() {
    let site = Site::start().await;
    site.write_command(RECORDING_SCRIPT);
    let mut maestro = site.notifying_maestro().await;
    site.sim_command("kill", &["sampler-3"]);
    site.until_notified(SAMPLERS_DOWN, &["begins"]).await;
    site.ctrl_ok(&format!("--address {} drain sampler-3", maestro.address));
    maestro.until_cleared("SAMPLER_DOWN").await;
    // Several times as long as `--notify-after`.
    tokio::time::sleep(REACTION_TIME).await;
    assert_eq!(site.notifications().len(), 1, "{:?}", site.notifications());

    site.sim_command("start", &["sampler-3"]);
    let received = site.until_notified(SAMPLERS_DOWN, &["begins", "ends"]).await;
    assert!(received.iter().all(|notification| notification["code"] == "SAMPLER_DOWN"), "{received:?}");
    assert_eq!(received[0]["since"], received[1]["since"]);
    assert_eq!(site.notifications(), received);
}

#[tokio::test]
async fn loss_of_the_store_before_the_first_start_is_notified_with_its_nodes() {
    let site = Site::start().await;
    site.write_command(RECORDING_SCRIPT);
    site.sim_command("kill", &["top"]);
    let _maestro = site.notifying_maestro().await;
    let received = site.until_notified("AGGREGATOR_DOWN top", &["begins"]).await;
    assert_eq!(received[0]["what"], "top is down, and nothing is stored for 8 nodes");
}

#[tokio::test]
async fn hung_command_does_not_outlive_maestro() {
    let site = Site::start().await;
    site.write_command("sleep 1000 & echo $! > sleeping; wait");
    let maestro = site.notifying_maestro().await;
    site.sim_command("kill", &["agg-2"]);
    let started = async || read_to_string(site.path("sleeping")).ok().filter(|pid| pid.ends_with('\n'));
    let command_line = format!("/proc/{}/cmdline", eventually("the command hangs", TIMEOUT, started).await.trim_end());
    assert_eq!(maestro.end("TERM").await, Some(0));
    eventually("it is ended", TIMEOUT, async || {
        std::fs::read(&command_line).unwrap_or_default().is_empty().then_some(())
    })
    .await;
}
