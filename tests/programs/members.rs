//! Tests three maestro instances with a three-member etcd cluster while processes and connections fail.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use etcd_client::{GetOptions, KeyValue};
use maestro::http::get_json;
use maestro::report::status::Status;
use maestro::simulation::testbed::{Etcd, FreePort, Proxy, eventually};
use serde_json::Value;

use crate::http::get;
use crate::notifying::RECORDING_SCRIPT;
use crate::site::{
    Counters, DEFAULT_PLACEMENT, Maestro, REACTION_TIME, SLOW_INTERVALS, Site, TIMEOUT, WITHOUT_SECOND, list,
    numbers_in,
};

/// The lease is longer than any timeout in a test.
const NOTIFYING: &[&str] = &["--member-lease", "5m", "--notify", "./notify.sh", "--notify-after", "1s"];

/// Three maestro instances and three etcd members. The first instance, the initial leader, reaches etcd through
/// proxies.
struct Members {
    site: Site,
    etcd: [Etcd; 3],
    proxies: Vec<Proxy>,
    ports: [FreePort; 3],
    /// The running instances, by index.
    maestros: BTreeMap<usize, Maestro>,
    arguments: &'static [&'static str],
}

impl Members {
    /// Starts all instances with these extra arguments, and waits until the producers are assigned.
    async fn start_all(yaml: &[(&str, &str)], arguments: &'static [&'static str]) -> Members {
        let site = Site::of(yaml).await;
        let etcd = Etcd::start_cluster().await;
        let mut proxies = Vec::new();
        for member in &etcd {
            proxies.push(Proxy::to(member.endpoint()).await);
        }
        let mut ports = [(); 3].map(|()| FreePort::reserve());
        // The instances are ranked by address, regardless of their order in the list.
        ports.sort_by_key(FreePort::number);
        let listed: Vec<String> = ports.iter().rev().map(FreePort::endpoint).collect();
        let maestros = format!("maestro_members: [ {} ]\n", list(&listed));
        site.write_etcd_yaml("etcd.yaml", &etcd.each_ref().map(Etcd::endpoint), &maestros);
        let by_proxies: Vec<String> = proxies.iter().map(Proxy::endpoint).collect();
        site.write_etcd_yaml("by-proxies.yaml", &by_proxies, &maestros);
        site.load();
        site.write_command(RECORDING_SCRIPT);
        let mut members = Members { site, etcd, proxies, ports, maestros: BTreeMap::new(), arguments };
        members.start(0);
        // The longest-running instance is the leader.
        let first = members.ports[0].endpoint();
        let is_alive = |status: &Status| status.maestros.iter().any(|one| *one.name == *first && one.is_alive);
        members.maestros.get_mut(&0).unwrap().until("the first is alive", is_alive).await;
        members.start(1);
        members.until_leader(0).await;
        members.start(2);
        members.until_leader(0).await;
        members.site.until_placed(DEFAULT_PLACEMENT).await;
        members
    }

    fn start(&mut self, index: usize) {
        let (file, member) = (["by-proxies.yaml", "etcd.yaml", "etcd.yaml"][index], self.ports[index].endpoint());
        let arguments = [&["--cluster", file, "--member", &member], self.arguments].concat();
        self.maestros.insert(index, self.site.maestro(&arguments));
    }

    async fn stop(&mut self, index: usize) {
        assert_eq!(self.maestros.remove(&index).unwrap().end("TERM").await, Some(0));
    }

    /// Sets the latency between the first instance and etcd, in each direction.
    fn delay_etcd(&self, delay: Duration) {
        for proxy in &self.proxies {
            proxy.delay_each_way(delay);
        }
    }

    /// Waits until all running instances report this instance as the only leader.
    async fn until_leader(&mut self, index: usize) {
        let (leader, running) = (self.ports[index].endpoint(), self.maestros.len());
        let agree = |status: &Status| {
            let mut leaders = status.maestros.iter().filter(|maestro| maestro.leads);
            leaders.next().is_some_and(|found| *found.name == *leader)
                && leaders.next().is_none()
                && status.maestros.iter().filter(|maestro| maestro.is_alive).count() == running
        };
        for maestro in self.maestros.values_mut() {
            maestro.until(&format!("{leader} leads"), agree).await;
        }
    }

    /// Waits until an instance is suspended, and returns the reason.
    async fn until_suspended(&mut self, index: usize) -> String {
        let name = self.ports[index].endpoint();
        let reason = |status: &Status| status.maestros.iter().find(|one| *one.name == *name)?.suspended.clone();
        let maestro = self.maestros.get_mut(&index).unwrap();
        reason(&maestro.until("it is suspended", |status| reason(status).is_some()).await).unwrap()
    }

    /// Checks failover and failback of an aggregator. Returns the counters once they are stable.
    async fn lose_and_restart_aggregator(&self) -> Counters {
        self.site.sim_command("kill", &["agg-2"]);
        self.site.until_placed(WITHOUT_SECOND).await;
        self.site.sim_command("start", &["agg-2"]);
        self.site.until_placed(DEFAULT_PLACEMENT).await;
        self.site.until_stable().await
    }
}

#[tokio::test]
async fn killed_leader_is_replaced_without_sample_loss() {
    let mut members = Members::start_all(&SLOW_INTERVALS, &[]).await;
    members.site.until_samples(16).await;
    let before = SystemTime::now();
    members.maestros.remove(&0);
    members.until_leader(1).await;
    members.site.until_samples(48).await;
    for set in members.site.gaps_since(before) {
        assert!(set.samples > 2 && set.missed == 0 && set.collectors.len() == 1, "{set:?}");
    }
    members.lose_and_restart_aggregator().await;
    members.start(0);
    members.until_leader(1).await;
}

#[tokio::test]
async fn suspended_leader_changes_nothing_on_resume() {
    let mut members = Members::start_all(&[], &[]).await;
    let sleeping = members.maestros.remove(&0).unwrap();
    sleeping.process.signal("STOP");
    // After it resumes, a stale leader would fail this aggregator over.
    let counters = members.lose_and_restart_aggregator().await;
    members.until_leader(1).await;
    sleeping.process.signal("CONT");
    members.maestros.insert(0, sleeping);
    members.until_leader(1).await;
    assert_eq!(members.site.until_stable().await, counters);
}

#[tokio::test]
async fn leader_that_is_cut_off_from_etcd_is_replaced() {
    let mut members = Members::start_all(&[], &[]).await;
    for proxy in &mut members.proxies {
        proxy.cut().await;
    }
    members.until_suspended(0).await;
    let cut_off = members.maestros.remove(&0).unwrap();
    members.until_leader(1).await;
    let counters = members.lose_and_restart_aggregator().await;
    for proxy in &mut members.proxies {
        proxy.restore().await;
    }
    members.maestros.insert(0, cut_off);
    members.until_leader(1).await;
    assert_eq!(members.site.until_stable().await, counters);
}

#[tokio::test]
async fn nothing_changes_without_etcd_quorum() {
    let mut members = Members::start_all(&[], &[]).await;
    let mut counters = members.site.until_stable().await;
    members.etcd[0].stop();
    members.etcd[1].stop();
    for index in 0..3 {
        members.until_suspended(index).await;
    }
    members.site.sim_command("kill", &["agg-2"]);
    counters.remove("agg-2");
    tokio::time::sleep(REACTION_TIME).await;
    assert_eq!(members.site.counters().await, counters);
    members.etcd[0].restart().await;
    members.site.until_placed(WITHOUT_SECOND).await;
}

#[tokio::test]
async fn members_report_shared_status_and_release_lease_on_exit() {
    let mut members = Members::start_all(&[], NOTIFYING).await;
    for maestro in members.maestros.values_mut() {
        // The last instance may still be connecting to its samplers when all data arrives.
        let is_complete = |status: &Status| status.groups.len() == 2 && status.samplers.up.len() == 8;
        maestro.until("it knows all groups and samplers", is_complete).await;
        maestro.until_healthy().await;
    }
    let follower = members.ports[1].endpoint();
    let reports_ok =
        async || get(&follower, "/", "").1.starts_with("OK: All 8 producers are collected\n").then_some(());
    eventually("a follower reports the whole cluster as OK", TIMEOUT, reports_ok).await;

    // Only the leader sends notifications, and its successor knows which ones have been sent.
    members.maestros[&0].until_event("NOTIFICATIONS_ENABLED").await;
    members.site.sim_command("kill", &["agg-2"]);
    members.site.until_loss_notified(&["begins"]).await;
    members.stop(0).await;
    members.until_leader(1).await;
    members.maestros[&1].until_event("NOTIFICATIONS_ENABLED").await;
    members.site.sim_command("start", &["agg-2"]);
    members.site.until_loss_notified(&["begins", "ends"]).await;
    members.stop(2).await;
    let reason = members.until_suspended(1).await;
    assert_eq!(numbers_in(&reason), [1, 3, 2], "instances that are up, configured and required: {reason}");
}

#[tokio::test]
async fn stopping_leader_records_its_notifications_in_a_slow_etcd() {
    let mut members = Members::start_all(&[], NOTIFYING).await;
    members.maestros[&0].until_event("NOTIFICATIONS_ENABLED").await;
    // The write of the failure's event is still under way at the stop.
    members.delay_etcd(Duration::from_secs(3));
    members.site.sim_command("kill", &["agg-2"]);
    members.site.until_loss_notified(&["begins"]).await;
    members.delay_etcd(Duration::ZERO);
    members.stop(0).await;

    members.maestros[&1].until_event("NOTIFICATIONS_ENABLED").await;
    members.site.sim_command("start", &["agg-2"]);
    members.site.until_loss_notified(&["begins", "ends"]).await;
}

#[tokio::test]
async fn new_leader_reads_the_sent_notifications_from_a_slow_etcd() {
    let mut members = Members::start_all(&[], NOTIFYING).await;
    // These restarts make the instance behind the proxies the next leader.
    for index in [0, 2] {
        members.stop(index).await;
        members.start(index);
        members.until_leader(1).await;
    }
    members.maestros[&1].until_event("NOTIFICATIONS_ENABLED").await;
    members.site.sim_command("kill", &["agg-2"]);
    members.site.until_loss_notified(&["begins"]).await;
    members.delay_etcd(Duration::from_millis(600));
    members.stop(1).await;
    members.until_leader(0).await;
    members.maestros[&0].until_event("NOTIFICATIONS_ENABLED").await;
    members.delay_etcd(Duration::ZERO);

    members.site.sim_command("start", &["agg-2"]);
    members.site.until_loss_notified(&["begins", "ends"]).await;
}

#[tokio::test]
async fn leader_is_replaced_after_an_etcd_member_was() {
    let mut members = Members::start_all(&[], &[]).await;
    let [first, second, _] = &mut members.etcd;
    first.replace(second).await;
    members.until_leader(0).await;
    members.maestros.remove(&0);
    members.until_leader(1).await;
    members.lose_and_restart_aggregator().await;
    assert_eq!(members.maestros[&1].count_in_log("ETCD_WENT_BACK"), 0);
}

#[tokio::test]
async fn crash_without_a_quorum_is_blamed_on_the_quorum() {
    let mut members = Members::start_all(&[], &[]).await;
    for index in [1, 2] {
        members.maestros.remove(&index).unwrap().end("TERM").await;
    }
    members.until_suspended(0).await;
    let killed_ms = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis() as u64;
    members.site.sim_command("kill", &["agg-2"]);
    let maestro = members.maestros.get_mut(&0).unwrap();
    let down = maestro.until_condition("AGGREGATOR_DOWN").await;
    let uncollected = maestro.until_condition("PRODUCERS_NOT_COLLECTED").await;
    for condition in [down, uncollected] {
        assert!(condition.advice.contains("no quorum") && condition.since_ms >= Some(killed_ms - 100), "{condition:?}");
    }
    let samplers = maestro.status().await.unwrap().samplers;
    assert_eq!(samplers.up.len() + samplers.unknown.len(), 8);
}

#[tokio::test]
async fn query_for_the_own_status_may_have_further_parameters() {
    let members = Members::start_all(&[], &[]).await;
    let address = &members.maestros[&1].address;
    let groups = async |path| get_json::<Status>(address, path, None, TIMEOUT).await.unwrap().groups.len();
    let own = groups("/status?own").await;
    assert!(own < groups("/status").await);
    assert_eq!(groups("/status?later=1&own").await, own);
}

#[tokio::test]
#[ignore = "replaces a fixture of the previous release"]
async fn record_stored_state_of_peers() {
    let members = Members::start_all(&[], &["--rebalance", "sets"]).await;
    members.site.sim_command("kill", &["sampler-8"]);
    // An option that needs a restart is a finding of each daemon.
    members.site.write("cluster.yaml", &[("    endpoints:\n", "    worker_threads: 7\n    endpoints:\n")]);
    members.site.load();
    let root = "/instances/";
    let messages = eventually("each kind of message is published", TIMEOUT, async || {
        let all = members.etcd[0].client().await.get("/", Some(GetOptions::new().with_prefix())).await.ok()?;
        let parse = |entry: &KeyValue| {
            Some((entry.key_str().ok()?.split_once(root)?.1.to_owned(), serde_json::from_slice(entry.value()).ok()?))
        };
        let mut messages: BTreeMap<String, Value> = all.kvs().iter().filter_map(parse).collect();
        let kinds = ["itself/", "samplers/", "cohorts/", "findings/", "plugins/"];
        messages.retain(|key, _| kinds.iter().any(|kind| key.starts_with(kind)));
        let status: Value = get_json(&members.maestros[&0].address, "/status?own", None, TIMEOUT).await.ok()?;
        let is_complete = kinds.iter().all(|kind| messages.keys().any(|key| key.starts_with(kind)))
            && !status["findings"].as_array()?.is_empty();
        messages.insert("status".to_owned(), status);
        is_complete.then_some(messages)
    });
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/releases/peers.json");
    std::fs::write(path, serde_json::to_string_pretty(&messages.await).unwrap() + "\n").unwrap();
}
