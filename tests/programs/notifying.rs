//! Tests the notifications that maestro passes to the operator's `--notify` command.

use std::fs::{File, Permissions, read_to_string};
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::{Duration, Instant};

use maestro::simulation::site::eventually;
use serde_json::Value;

use crate::site::{HOME, Maestro, PATIENCE, Site, WITH_FILE, numbers_in};

/// A command that writes down what it is told.
pub(crate) const NOTED: &str = "cat >> told";

/// The `key` of notifications about samplers that are down.
const SAMPLERS_DOWN: &str = "samplers";

impl Site {
    /// Writes `notify.sh`, the command.
    pub(crate) fn write_command(&self, script: &str) {
        self.write_text("new.sh", &format!("#!/bin/sh\n{script}\n"));
        std::fs::set_permissions(self.path("new.sh"), Permissions::from_mode(0o755)).unwrap();
        std::fs::rename(self.path("new.sh"), self.path("notify.sh")).unwrap();
    }

    /// Waits until the command has been told this of lost aggregators, and nothing else.
    pub(crate) async fn until_told_of_loss(&self, wanted: &[&str]) -> Vec<Value> {
        self.until_notified("down agg-[1-3]", wanted).await
    }

    /// Returns all notifications that the command has recorded.
    fn notifications(&self) -> Vec<Value> {
        let told = read_to_string(self.path("told")).unwrap_or_default();
        told.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    /// Waits until the notifications with this key have exactly these values of `event`, and returns them.
    async fn until_notified(&self, key: &str, wanted: &[&str]) -> Vec<Value> {
        eventually("the command is told", PATIENCE, async || {
            let mut told = self.notifications();
            told.retain(|news| news["key"] == key);
            let events: Vec<&str> = told.iter().map(|news| news["event"].as_str().unwrap()).collect();
            assert!(wanted.starts_with(&events), "{told:?}");
            (events == wanted).then_some(told)
        })
        .await
    }

    /// A maestro that runs the command, and has found out what lasts already.
    async fn notifying(&self) -> Maestro {
        let maestro = self.maestro(&[&WITH_FILE[..], &["--notify", "./notify.sh", "--notify-after", "1s"]].concat());
        maestro.until_event("NOTIFICATIONS_ENABLED").await;
        maestro
    }
}

#[tokio::test]
async fn problem_start_and_end_are_notified_once_across_restarts() {
    let site = Site::start().await;
    // The command is still running when maestro is told to exit.
    site.write_command(&format!("{NOTED}; sleep 0.5"));
    let maestro = site.notifying().await;
    site.order("kill", &["agg-2"]);
    site.until_told_of_loss(&["begins"]).await;
    // The next one knows that it lasts.
    assert_eq!(maestro.end("TERM").await, Some(0));
    let _maestro = site.notifying().await;
    site.order("start", &["agg-2"]);
    let told = site.until_told_of_loss(&["begins", "ends"]).await;
    for news in &told {
        assert_eq!([&news["code"], &news["tone"], &news["group"]], ["AGGREGATOR_DOWN", "warning", "agg-[1-3]"]);
        assert!(news["what"].as_str().unwrap().contains("agg-2"), "{news}");
    }
    assert_eq!(told[0]["since"], told[1]["since"]);
    send_by_examples(&site, &told[1]);
}

/// The examples make a mail of the end of a loss, and a message in a chat.
fn send_by_examples(site: &Site, news: &Value) {
    site.write_text("news", &news.to_string());
    let what = news["what"].as_str().unwrap();
    let doing = news["doing"].as_str().unwrap();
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
    assert_eq!(message["text"], format!("OVER: {what} (cluster.yaml)\n{doing}\nCode: AGGREGATOR_DOWN"));
}

#[tokio::test]
async fn hung_command_is_killed_with_its_children_and_delays_nothing() {
    let site = Site::start().await;
    site.write_command("sleep 1000 & echo $! > sleeping; wait");
    let _maestro = site.notifying().await;
    site.order("kill", &["agg-2"]);
    let sleeping = eventually("the command hangs", PATIENCE, async || {
        read_to_string(site.path("sleeping")).ok().filter(|pid| pid.ends_with('\n'))
    })
    .await;
    site.order("start", &["agg-2"]);
    site.until_placed(HOME).await;
    // Without a parent, it may stay as a zombie, which has no command line.
    let hangs = || std::fs::read(format!("/proc/{}/cmdline", sleeping.trim_end())).is_ok_and(|line| !line.is_empty());
    assert!(hangs());
    eventually("it is ended", PATIENCE, async || (!hangs()).then_some(())).await;
}

#[tokio::test]
async fn missing_or_failing_command_is_reported_until_it_works() {
    let site = Site::start().await;
    let mut maestro = site.notifying().await;
    assert!(maestro.until_condition("NOTIFICATION_FAILED").await.doing.contains("./notify.sh"));
    site.write_command("exit 7");
    maestro.until_cleared("NOTIFICATION_FAILED").await;
    site.order("kill", &["agg-2"]);
    let failure = maestro.until_condition("NOTIFICATION_FAILED").await;
    assert!(failure.doing.contains("./notify.sh") && numbers_in(&failure.doing) == [7], "{failure:?}");
    site.write_command(NOTED);
    maestro.until_cleared("NOTIFICATION_FAILED").await;
    site.until_told_of_loss(&["begins"]).await;
    site.order("start", &["agg-2"]);
    site.until_told_of_loss(&["begins", "ends"]).await;
}

#[tokio::test]
async fn notification_that_fails_once_is_delivered_by_a_retry() {
    let site = Site::start().await;
    // On a busy host, the failover takes long enough to cause other notifications.
    site.write_command(
        "grep AGGREGATOR_DOWN > news || exit 0
        if [ -e rejected ]; then cat news >> told; else mv news rejected; exit 1; fi",
    );
    let mut maestro = site.notifying().await;
    let killed = Instant::now();
    site.order("kill", &["agg-2"]);
    let delivered = site.until_told_of_loss(&["begins"]).await;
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
    site.write_command(NOTED);
    let mut maestro = site.notifying().await;
    site.order("kill", &["sampler-3"]);
    site.until_notified(SAMPLERS_DOWN, &["begins"]).await;
    site.ctrl_ok(&format!("--address {} drain sampler-3", maestro.address));
    maestro.until_cleared("SAMPLER_DOWN").await;
    // Several times as long as `--notify-after`.
    tokio::time::sleep(Duration::from_secs(4)).await;
    assert_eq!(site.notifications().len(), 1, "{:?}", site.notifications());

    site.order("start", &["sampler-3"]);
    let told = site.until_notified(SAMPLERS_DOWN, &["begins", "ends"]).await;
    assert!(told.iter().all(|news| news["code"] == "SAMPLER_DOWN"), "{told:?}");
    assert_eq!(told[0]["since"], told[1]["since"]);
    assert_eq!(site.notifications(), told);
}
