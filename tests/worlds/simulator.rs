//! Tests the simulated daemons without maestro. They must behave as real daemons did when a peer stopped responding.

use std::collections::BTreeMap;

use maestro::ldmsd::Command;
use maestro::simulation::VirtualCluster;
use maestro::simulation::daemon::{Conditions, LdmsVersion};

use super::harness::world::{MS_US, SECOND_US};

const BEGIN_US: u64 = 1_795_328_000 * SECOND_US;
const ALL_VERSIONS: [LdmsVersion; 3] = [LdmsVersion::Main, LdmsVersion::V45, LdmsVersion::V44];
const SET: &str = "s/meminfo";

/// A sampler `s`, aggregators `a` and `b`, and a downstream aggregator `top` that writes to a store. Initially, only
/// `a` collects from `s`.
struct Tree(VirtualCluster);

impl Tree {
    fn new(imitation: LdmsVersion) -> Tree {
        let mut tree = Tree(VirtualCluster::new(imitation, &["s", "a", "b", "top"], BEGIN_US));
        tree.configure("s");
        for aggregator in ["a", "b", "top"] {
            tree.configure(aggregator);
        }
        tree.send("a", "prdcr_start_regex regex=.*");
        tree.send("top", "prdcr_start_regex regex=.*");
        tree.0.run_for(10 * SECOND_US);
        tree
    }

    /// Hangs the daemon if `hangs` is set, and otherwise disconnects its host from the network.
    fn fall_silent(&mut self, name: &str, hangs: bool) {
        if hangs { self.0.hang(name) } else { self.0.cut_off(name) }
    }

    fn come_back(&mut self, name: &str, hung: bool) {
        if hung { self.0.resume(name) } else { self.0.rejoin(name) }
    }

    /// Configures an unconfigured daemon for its role, but leaves its producers stopped.
    fn configure(&mut self, name: &str) {
        let lines: &[&str] = match name {
            "s" => &[
                "load name=meminfo",
                "config name=meminfo producer=s instance=s/meminfo",
                "start name=meminfo interval=1000000",
            ],
            "top" => &[
                "load name=store_csv",
                "config name=store_csv path=/tmp",
                "strgp_add name=p plugin=store_csv container=c schema=meminfo",
                "strgp_start name=p",
                "prdcr_add name=a type=active xprt=sock host=a port=1 reconnect=1s",
                "prdcr_add name=b type=active xprt=sock host=b port=1 reconnect=1s",
            ],
            _ => &["prdcr_add name=s type=active xprt=sock host=s port=1 reconnect=1s"],
        };
        let offset_us = if name == "top" { 200_000 } else { 100_000 };
        let updater = [
            format!("updtr_add name=u interval=1000000 offset={offset_us}"),
            "updtr_prdcr_add name=u regex=.*".to_owned(),
            "updtr_start name=u".to_owned(),
        ];
        let updater = updater.iter().filter(|_| name != "s").map(String::as_str);
        for line in lines.iter().copied().chain(updater) {
            self.send(name, line);
        }
    }

    #[track_caller]
    fn send(&mut self, daemon: &str, line: &str) -> String {
        let command = Command::from_words(line.split(' ')).unwrap();
        let reply = self.0.request(daemon, &command).unwrap();
        // LDMS 4.4 returns 1 for a successful `prdcr_start_regex`.
        assert!(reply.code == 0 || line.starts_with("prdcr_start_regex"), "{daemon}: {line}: {reply:?}");
        reply.text.unwrap_or_default()
    }

    fn state(&mut self, daemon: &str, producer: &str) -> String {
        let text = self.send(daemon, &format!("prdcr_status name={producer}"));
        let found: serde_json::Value = serde_json::from_str(&text).unwrap();
        found[0]["state"].as_str().unwrap().to_owned()
    }

    /// Returns the state and timestamp of each copy of the set on `top`, by producer.
    fn copies(&mut self) -> BTreeMap<String, (String, String)> {
        let text = self.send("top", &format!("prdcr_set_status instance={SET}"));
        let found: Vec<BTreeMap<String, String>> = serde_json::from_str(&text).unwrap();
        let copy = |set: BTreeMap<String, String>| {
            (set["producer"].clone(), (set["state"].clone(), set["timestamp.sec"].clone()))
        };
        found.into_iter().map(copy).collect()
    }

    /// Returns the whole seconds since a sample last reached `collector`.
    fn silent_s(&self, collector: &str) -> u64 {
        let last = self.0.samples.iter().rev().find(|sample| sample.collector == collector);
        (self.0.now_us - last.unwrap().collected_us) / SECOND_US
    }

    /// Runs until samples reach `collector` again, and returns how many seconds that took.
    fn seconds_until_samples_resume(&mut self, collector: &str) -> u64 {
        (0..200)
            .find(|_| {
                self.0.run_for(SECOND_US);
                self.silent_s(collector) < 1
            })
            .unwrap()
    }
}

#[test]
fn connection_resumes_at_the_next_tcp_retransmission() {
    // TCP retransmits 0.2, 0.6, 1.4, 3, 6.2, 12.6, 25.4, 51 and 102 s after the first transmission.
    for (away_s, least_s, most_s) in [(2, 0, 2), (11, 1, 3), (20, 5, 9), (30, 20, 25), (60, 41, 46)] {
        let mut tree = Tree::new(LdmsVersion::Main);
        tree.0.cut_off("s");
        tree.0.run_for(away_s * SECOND_US);
        assert_eq!(tree.state("a", "s"), "CONNECTED", "the aggregator must not notice the outage");
        tree.0.rejoin("s");
        let after_s = tree.seconds_until_samples_resume("a");
        assert!((least_s..=most_s).contains(&after_s), "after {away_s} s: {after_s} s");
    }
}

#[test]
fn power_cycled_daemon_is_empty_and_its_peers_notice_late() {
    let mut tree = Tree::new(LdmsVersion::Main);
    tree.0.power_off("a");
    tree.0.run_for(20 * SECOND_US);
    assert!(tree.0.daemon("a").is_none());
    tree.0.power_on("a");
    assert_eq!(tree.send("a", "prdcr_status"), "[]");
    tree.0.run_for(4 * SECOND_US);
    assert_eq!(tree.state("top", "a"), "CONNECTED");
    assert_eq!(tree.copies()["a"].0, "UPDATING");
    tree.0.run_for(5 * SECOND_US);
    assert_eq!(tree.copies(), BTreeMap::new(), "its connection was reset");
}

#[test]
fn idle_connection_times_out_after_14_s() {
    let mut tree = Tree::new(LdmsVersion::Main);
    // The connection to `b` is idle, because `b` has no sets.
    tree.0.cut_off("b");
    tree.0.run_for(13 * SECOND_US);
    assert_eq!(tree.state("top", "b"), "CONNECTED");
    tree.0.run_for(2 * SECOND_US);
    assert_ne!(tree.state("top", "b"), "CONNECTED");
}

#[test]
fn producer_connecting_to_a_silent_host_cannot_be_stopped_or_started() {
    for imitation in ALL_VERSIONS {
        for hangs in [true, false] {
            let mut tree = Tree::new(imitation);
            tree.fall_silent("a", hangs);
            tree.send("top", "prdcr_stop name=a");
            tree.0.run_for(100 * MS_US);
            assert_eq!(tree.state("top", "a"), "STOPPED", "a connected producer stops at once");
            tree.send("top", "prdcr_start_regex regex=^a$");
            tree.0.run_for(5 * SECOND_US);
            assert_eq!(tree.state("top", "a"), "CONNECTING");
            tree.send("top", "prdcr_stop name=a");
            tree.0.run_for(10 * SECOND_US);
            let stops_at_once = imitation == LdmsVersion::V44;
            assert_eq!(tree.state("top", "a"), if stops_at_once { "STOPPED" } else { "STOPPING" });
            tree.send("top", "prdcr_start_regex regex=^a$");
            tree.come_back("a", hangs);
            tree.0.run_for(40 * SECOND_US);
            assert_eq!(tree.state("top", "a"), if stops_at_once { "CONNECTED" } else { "STOPPED" }, "{imitation:?}");
        }
    }
}

#[test]
fn unanswered_connection_attempt_times_out_after_127_s() {
    let mut tree = Tree::new(LdmsVersion::Main);
    tree.0.power_off("a");
    tree.send("top", "prdcr_stop name=a");
    tree.send("top", "prdcr_start_regex regex=^a$");
    tree.0.run_for(SECOND_US / 2);
    tree.send("top", "prdcr_start_regex regex=^a$");
    tree.0.run_for(3 * SECOND_US);
    tree.send("top", "prdcr_stop name=a");
    tree.0.run_for(120 * SECOND_US);
    assert_eq!(tree.state("top", "a"), "STOPPING");
    tree.0.run_for(10 * SECOND_US);
    assert_eq!(tree.state("top", "a"), "STOPPED");
}

#[test]
fn set_copies_of_a_silent_producer_block_new_owners_until_it_is_stopped() {
    for imitation in ALL_VERSIONS {
        for hangs in [true, false] {
            let mut tree = Tree::new(imitation);
            tree.fall_silent("a", hangs);
            tree.0.run_for(2 * SECOND_US);
            tree.send("b", "prdcr_start_regex regex=.*");
            tree.0.run_for(5 * SECOND_US);
            let first = tree.copies();
            assert_eq!((first["a"].0.as_str(), first["b"].0.as_str()), ("UPDATING", "START"));
            tree.0.run_for(60 * SECOND_US);
            assert_eq!(tree.copies(), first, "the copies must stay blocked");
            assert!(tree.silent_s("b") < 2 && tree.silent_s("top") > 60);
            tree.send("top", "prdcr_stop name=a");
            tree.0.run_for(4 * SECOND_US);
            assert_eq!(tree.copies().keys().collect::<Vec<_>>(), ["b"]);
            assert!(tree.silent_s("top") < 2);
            assert!(tree.0.ended.is_empty());
        }
    }
}

#[test]
fn set_copy_hangs_on_4_4_when_another_producer_drops_a_set_of_its_name() {
    for imitation in ALL_VERSIONS {
        let mut tree = Tree::new(imitation);
        tree.0.hang("a");
        tree.send("b", "prdcr_start_regex regex=.*");
        tree.send("top", "prdcr_stop name=a");
        tree.0.run_for(SECOND_US);
        tree.send("top", "prdcr_start_regex regex=^a$");
        tree.0.run_for(10 * SECOND_US);
        tree.0.resume("a");
        tree.0.run_for(3 * SECOND_US);
        assert!(tree.silent_s("top") < 2);
        // `a` stops its old producer while `top` has a working copy of the same set from `b`.
        tree.send("a", "prdcr_stop_regex regex=.*");
        tree.0.run_for(20 * SECOND_US);
        let hangs = imitation == LdmsVersion::V44;
        assert_eq!(tree.silent_s("top") > 18, hangs, "{imitation:?}");
        assert_eq!(tree.copies()["b"].0, if hangs { "UPDATING" } else { "READY" });
        tree.send("top", "prdcr_stop name=b");
        tree.0.run_for(SECOND_US);
        tree.send("top", "prdcr_start_regex regex=^b$");
        tree.0.run_for(5 * SECOND_US);
        assert!(tree.silent_s("top") < 2);
    }
}

#[test]
fn daemon_inherits_the_conditions_of_its_host() {
    for imitation in ALL_VERSIONS {
        let mut tree = Tree::new(imitation);
        let refusing = Conditions { refusing_plugins: ["vmstat".to_owned()].into(), ..Conditions::default() };
        tree.0.set_conditions("s", refusing);
        tree.send("s", "load name=vmstat");
        let config = Command::from_words("config name=vmstat producer=s instance=s/vmstat".split(' ')).unwrap();
        let refused = tree.0.request("s", &config).unwrap();
        let text = refused.text.unwrap();
        assert_eq!(refused.code, 22);
        assert!(text.starts_with(if imitation == LdmsVersion::V44 { "Plugin 'vmstat' conf" } else { "Error 22 conf" }));
        // Enough set memory for meminfo, but not for vmstat as well.
        let little = Conditions { set_memory_bytes: Some(12_000), ..Conditions::default() };
        tree.0.set_conditions("s", little.clone());
        assert_eq!(tree.0.request("s", &config).unwrap().code, 12);
        tree.0.set_conditions("s", Conditions::default());
        assert_eq!(tree.0.request("s", &config).unwrap().code, 0);
        tree.0.set_conditions("a", little);
        tree.0.run_for(5 * SECOND_US);
        let ready = |tree: &mut Tree| tree.send("a", "prdcr_set_status").matches("READY").count();
        assert_eq!(ready(&mut tree), 1);
        tree.0.set_conditions("a", Conditions::default());
        tree.0.run_for(5 * SECOND_US);
        assert_eq!(ready(&mut tree), 2, "the set must appear once memory is available");

        let quota = Conditions { default_quota_bytes: Some(1_000_000), ..Conditions::default() };
        tree.0.set_conditions("b", quota);
        tree.0.kill("b");
        tree.0.start("b");
        tree.configure("b");
        assert_eq!(tree.send("b", "prdcr_status").contains(r#""quota":"1000000""#), imitation != LdmsVersion::V44);
    }
}
