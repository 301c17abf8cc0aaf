//! maestro's log messages about rejected or unreadable configurations, etcd outages and other maestro instances.

use std::time::{Duration, Instant};

use maestro::simulation::testbed::golden::compare;
use maestro::simulation::testbed::{FreePort, eventually};

use super::transcript::Transcript;
use crate::site::{MISTYPED, Maestro, SLOW_INTERVALS, SLOWER_LOADAVG, Site, TIMEOUT, WITH_ETCD, list};

/// The codes that maestro logs when it has placed the producers of both groups.
const BALANCED: [&str; 2] = ["GROUP_BALANCED"; 2];

/// A log counts as complete once it has not grown for two probes.
const QUIET_PERIOD: Duration = Duration::from_secs(2);

pub(super) fn slow_with<'e>(edits: &[(&'e str, &'e str)]) -> Vec<(&'e str, &'e str)> {
    [&SLOW_INTERVALS, edits].concat()
}

/// A running maestro, and the number of bytes of its log that are already in the transcript.
struct LogFollower(Maestro, usize);

impl LogFollower {
    fn start(site: &Site, arguments: &[&str]) -> LogFollower {
        LogFollower(site.maestro(arguments), 0)
    }

    /// Waits until all these codes are logged and the log is quiet, then records the new lines under `cause`. A code
    /// that is listed twice must be logged twice.
    async fn record(&mut self, transcript: &mut Transcript<'_>, cause: &str, codes: &[&str]) {
        let (mut length, mut since) = (0, Instant::now());
        let log = eventually(&format!("{codes:?} is logged"), TIMEOUT, async || {
            let log = self.0.log();
            let is_logged = |code: &&str| {
                let wanted = codes.iter().filter(|other| *other == code).count();
                log[self.1..].matches(&format!("[{code}]")).count() >= wanted
            };
            if log.len() != length || !codes.iter().all(is_logged) {
                (length, since) = (log.len(), Instant::now());
            }
            (since.elapsed() > QUIET_PERIOD).then_some(log)
        })
        .await;
        transcript.write(&format!("\n# {cause}\n{}\n", log[self.1..].trim_end()));
        self.1 = log.len();
    }
}

#[tokio::test]
async fn configuration_in_a_file() {
    let site = Site::of(&SLOW_INTERVALS).await;
    let transcript = &mut Transcript::of(&site);
    let mut maestro = LogFollower::start(&site, &["--ldms_config", "cluster.yaml"]);
    maestro.record(transcript, "a maestro starts", &BALANCED).await;
    site.write("cluster.yaml", &slow_with(&[("container: all, schema: meminfo", "contanier: all, schema: meminfo")]));
    maestro.record(transcript, "the file has a mistake", &["CONFIG_INVALID"]).await;
    site.write("cluster.yaml", &slow_with(&MISTYPED));
    maestro.record(transcript, "the file has most samplers no more", &["CONFIG_HELD_BACK"]).await;
    site.write("cluster.yaml", &SLOW_INTERVALS);
    maestro.record(transcript, "the file is whole again", &["CONFIG_HELD_BACK resolved"]).await;
    std::fs::rename(site.path("cluster.yaml"), site.path("away.yaml")).unwrap();
    maestro.record(transcript, "the file is away", &["CONFIG_UNREADABLE"]).await;
    std::fs::rename(site.path("away.yaml"), site.path("cluster.yaml")).unwrap();
    maestro.record(transcript, "the file is back", &["CONFIG_UNREADABLE resolved"]).await;
    maestro.0.process.signal("HUP");
    maestro.record(transcript, "SIGHUP", &["CONFIG_UNCHANGED"]).await;
    site.write("cluster.yaml", &slow_with(&[SLOWER_LOADAVG]));
    maestro.record(transcript, "the file has another interval", &["CONFIG_APPLIED", "CONFIG_CHANGE"]).await;
    maestro.0.process.signal("TERM");
    maestro.record(transcript, "SIGTERM", &["MAESTRO_STOPPING"]).await;
    compare("programs/configuration-in-a-file.txt", transcript.text());
}

#[tokio::test]
async fn configuration_in_etcd() {
    let site = Site::of(&SLOW_INTERVALS).await;
    let mut etcd = site.start_etcd().await;
    let transcript = &mut Transcript::of(&site);
    // Without etcd, maestro has no record of the options. The daemons respond in any order.
    transcript.replace(r"\n.* \[PLUGIN_OPTIONS_UNKNOWN\]", "");
    site.load();
    let start = || LogFollower::start(&site, &WITH_ETCD);
    let mut first = start();
    first.record(transcript, "a maestro starts", &BALANCED).await;
    site.save_unchecked(&etcd, &slow_with(&MISTYPED)).await;
    first.record(transcript, "etcd has most samplers no more", &["CONFIG_HELD_BACK"]).await;
    site.load();
    first.record(transcript, "all are loaded again", &["CONFIG_HELD_BACK resolved"]).await;
    let mut client = etcd.client().await;
    client.put("/cluster/daemons/agg-1/endpoints/agg-1-ep/port", "none", None).await.unwrap();
    client.put("/cluster/last_updated", "1", None).await.unwrap();
    first.record(transcript, "a key is damaged", &["CONFIG_INVALID"]).await;
    site.load();
    first.record(transcript, "the file is loaded again", &["CONFIG_INVALID resolved"]).await;
    site.write_text("etcd.yaml.right", &std::fs::read_to_string(site.path("etcd.yaml")).unwrap());
    site.write_text("etcd.yaml", "members:\n  - host: 127.0.0.1\n    prot: 2379\n");
    first.0.process.signal("HUP");
    first.record(transcript, "etcd.yaml has a mistake, and SIGHUP", &["ETCD_SETTINGS_NOT_RELOADED"]).await;
    std::fs::rename(site.path("etcd.yaml.right"), site.path("etcd.yaml")).unwrap();
    etcd.stop();
    first.record(transcript, "etcd stops", &["ETCD_UNREACHABLE"]).await;
    etcd.restart().await;
    first.record(transcript, "etcd is back", &["ETCD_UNREACHABLE resolved"]).await;

    let mut second = start();
    second.record(transcript, "a second maestro starts", &["CONFIG_APPLIED", "INSTANCE_WAITING"]).await;
    assert_eq!(first.0.end("TERM").await, Some(0));
    second.record(transcript, "the first one has ended", &BALANCED).await;
    assert_eq!(second.0.end("TERM").await, Some(0));
    etcd.stop();
    let mut third = start();
    third.record(transcript, "a maestro starts without etcd", &BALANCED).await;
    etcd.restart().await;
    third.record(transcript, "etcd is back", &BALANCED).await;
    compare("programs/configuration-in-etcd.txt", transcript.text());
}

#[tokio::test]
async fn several_maestros() {
    let site = Site::of(&SLOW_INTERVALS).await;
    let etcd = site.start_etcd().await;
    site.load();
    let mut ports = [(); 3].map(|()| FreePort::reserve());
    // The instances are ranked by address.
    ports.sort_by_key(FreePort::number);
    let members = ports.each_ref().map(FreePort::endpoint);
    site.write_etcd_yaml("etcd.yaml", &[etcd.endpoint()], &format!("maestro_members: [ {} ]\n", list(&members)));
    site.write_etcd_yaml("two.yaml", &[etcd.endpoint()], &format!("maestro_members: [ {} ]\n", list(&members[..2])));
    let start = |member: usize, arguments: &[&str]| {
        LogFollower::start(&site, &[&["--member", &members[member]], arguments].concat())
    };
    let transcript = &mut Transcript::of(&site);
    for (number, member) in (1..).zip(&members) {
        transcript.name(member, &format!("<maestro {number}>"));
    }
    // Instances with different member lists may both manage a daemon, and report each other's changes. The
    // daemon rejects a command that the other instance has just sent.
    transcript.replace(r"\n.* \[(?:EXTERNAL_CHANGE|COMMAND_REJECTED(?: resolved)?)\]", "");
    // The first two instances both have this sampler, and the second may configure it first.
    transcript.replace(r"\n.* sampler-7 .* \[PLUGIN_OPTIONS_UNKNOWN\]", "");
    // These lines depend on when the instance polls the others.
    transcript.replace(r"\n.* \[(?:INSTANCE_MISMATCH resolved|PRODUCERS_NOT_COLLECTED(?: resolved)?)\]", "");
    let mut first = start(0, &WITH_ETCD);
    first.record(transcript, "the first of three maestros starts", &["CONFIG_APPLIED", "INSTANCE_SUSPENDED"]).await;
    let second = start(1, &["--cluster", "two.yaml"]);
    let codes = [&BALANCED[..], &["INSTANCE_MISMATCH"]].concat();
    first.record(transcript, "the second one starts, with another list", &codes).await;
    let third = start(2, &["--cluster", "etcd.yaml", "--standby"]);
    let codes = [&BALANCED[..], &["INSTANCE_DOWN resolved", "INSTANCE_MISMATCH"]].concat();
    first.record(transcript, "the third one starts, with another option", &codes).await;
    assert_eq!(third.0.end("TERM").await, Some(0));
    first.record(transcript, "the third one ends", &[&BALANCED[..], &["INSTANCE_DOWN"]].concat()).await;
    assert_eq!(second.0.end("TERM").await, Some(0));
    first.record(transcript, "the second one ends", &["INSTANCE_SUSPENDED"]).await;
    compare("programs/members.txt", transcript.text());
}
