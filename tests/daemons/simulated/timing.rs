//! Checks that the simulation loses, duplicates and delays samples as measured on real daemons.

use std::ops::RangeInclusive;

use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::simulation::VirtualCluster;
use maestro::simulation::daemon::LdmsVersion;

const SECOND_US: u64 = 1_000_000;
const MS_US: u64 = 1_000;
const BEGIN_US: u64 = 1_795_328_000 * SECOND_US;
const SET: &str = "s1/meminfo";

/// Aggregators `a` and `b` have the sampler `s1` as a producer, and `l2` collects from both. `s1` samples every
/// `interval_us`. `a` and `b` update 50 ms after each sample, and `l2` 100 ms after it.
struct Cluster {
    virtual_cluster: VirtualCluster,
    interval_us: u64,
}

impl Cluster {
    fn new(version: LdmsVersion, interval_us: u64, phase_us: u64) -> Cluster {
        let virtual_cluster = VirtualCluster::new(version, &["s1", "a", "b", "l2"], BEGIN_US + phase_us);
        let mut cluster = Cluster { virtual_cluster, interval_us };
        cluster.send_ok("s1", named(Verb::Load, "meminfo"));
        let config = named(Verb::Config, "meminfo");
        cluster.send_ok("s1", config.with(Attribute::String, format!("producer=s1 instance={SET}")));
        let start = named(Verb::Start, "meminfo").with(Attribute::Interval, interval_us);
        cluster.send_ok("s1", start.with(Attribute::Offset, 0));
        for (aggregator, producers, offset_us) in
            [("a", &["s1"][..], 50_000), ("b", &["s1"], 50_000), ("l2", &["a", "b"], 100_000)]
        {
            for producer in producers {
                let add = named(Verb::PrdcrAdd, producer).with(Attribute::Type, "active");
                let add = add.with(Attribute::Xprt, "sock").with(Attribute::Host, producer);
                cluster.send_ok(aggregator, add.with(Attribute::Port, 1).with(Attribute::Reconnect, "2s"));
            }
            cluster.updater(aggregator, "u", interval_us, Some(offset_us));
        }
        cluster.start_producer("a");
        cluster.send_ok("l2", Command::new(Verb::PrdcrStartRegex).with(Attribute::Regex, ".*"));
        cluster.run_for(4 * interval_us + 6 * SECOND_US);
        cluster
    }

    fn send(&mut self, daemon: &str, command: Command) -> i32 {
        self.virtual_cluster.request(daemon, &command).unwrap().code
    }

    fn send_ok(&mut self, daemon: &str, command: Command) {
        let text = command.to_string();
        assert_eq!(self.send(daemon, command), 0, "{daemon}: {text}");
    }

    fn run_for(&mut self, us: u64) {
        self.virtual_cluster.run_for(us);
    }

    fn updater(&mut self, daemon: &str, name: &str, interval_us: u64, offset_us: Option<u64>) {
        let add = named(Verb::UpdtrAdd, name).with(Attribute::Interval, interval_us);
        self.send_ok(daemon, add.with_some(Attribute::Offset, offset_us));
        self.send_ok(daemon, named(Verb::UpdtrPrdcrAdd, name).with(Attribute::Regex, ".*"));
        self.send_ok(daemon, named(Verb::UpdtrStart, name));
    }

    fn start_producer(&mut self, daemon: &str) {
        self.send_ok(daemon, Command::new(Verb::PrdcrStartRegex).with(Attribute::Regex, "^s1$"));
    }

    fn status(&mut self, daemon: &str, producer: &str) -> String {
        let reply = self.virtual_cluster.request(daemon, &named(Verb::PrdcrStatus, producer)).unwrap();
        reply.text.unwrap()
    }

    fn until(&mut self, daemon: &str, producer: &str, wanted: &str) {
        let deadline_us = self.virtual_cluster.now_us + 30 * SECOND_US;
        while !self.status(daemon, producer).contains(wanted) {
            assert!(self.virtual_cluster.now_us < deadline_us, "{}", self.status(daemon, producer));
            self.run_for(MS_US);
        }
    }

    /// Advances the time to the midpoint between two ticks.
    fn until_mid_interval(&mut self) {
        let into_us = self.virtual_cluster.now_us % self.interval_us;
        self.run_for((3 * self.interval_us / 2 - into_us) % self.interval_us);
    }

    /// The numbers of missed and duplicated samples between the first and last sample that `collectors` collected.
    fn gaps(&self, collectors: &[&str]) -> (u64, u64) {
        let times = self.virtual_cluster.times(collectors, SET);
        let (first_us, last_us) = (times.keys().next().unwrap(), times.keys().last().unwrap());
        let expected = (last_us - first_us) / self.interval_us + 1;
        let duplicated = times.values().filter(|count| **count > 1).count();
        (expected - times.len() as u64, duplicated as u64)
    }
}

fn named(verb: Verb, name: &str) -> Command {
    Command::new(verb).with(Attribute::Name, name)
}

/// Runs a scenario at many clock phases, and asserts that every result is in the range measured on real daemons.
fn assert_within(range: RangeInclusive<u64>, what: &str, mut scenario: impl FnMut(u64) -> u64) {
    for phase_us in (0..SECOND_US).step_by(70_001) {
        let result = scenario(phase_us);
        assert!(range.contains(&result), "{what}: {result} at phase {phase_us}, measured {range:?}");
    }
}

#[test]
fn first_sample_follows_connect_lookup_and_one_second() {
    // Up to 1 s to connect, one tick for the lookup, a 1 s pause, and one tick for the update.
    for (interval_us, range_ms) in [(SECOND_US, 1_000..=4_000), (5 * SECOND_US, 5_000..=13_000)] {
        assert_within(range_ms, "time to the first sample in ms", |phase_us| {
            let mut cluster = Cluster::new(LdmsVersion::Main, interval_us, phase_us);
            cluster.run_for(phase_us);
            let started_us = cluster.virtual_cluster.now_us;
            cluster.start_producer("b");
            cluster.run_for(20 * SECOND_US);
            let first = cluster.virtual_cluster.samples.iter().find(|sample| sample.collector == "b").unwrap();
            (first.collected_us - started_us) / MS_US
        });
    }
}

#[test]
fn producers_connect_at_staggered_times_within_a_second() {
    let mut delays_ms = Vec::new();
    for phase_ms in (0..1_000).step_by(37) {
        let mut cluster = Cluster::new(LdmsVersion::Main, SECOND_US, 300 * MS_US);
        cluster.run_for(phase_ms * MS_US);
        cluster.start_producer("b");
        let started_us = cluster.virtual_cluster.now_us;
        cluster.until("b", "s1", r#""state":"CONNECTED""#);
        delays_ms.push((cluster.virtual_cluster.now_us - started_us) / MS_US);
    }
    assert!(delays_ms.iter().all(|delay_ms| *delay_ms <= 1_010), "{delays_ms:?}");
    let mean_ms = delays_ms.iter().sum::<u64>() / delays_ms.len() as u64;
    assert!((350..650).contains(&mean_ms), "a mean of {mean_ms} ms");
}

#[test]
fn stopping_before_starting_costs_two_or_three_samples() {
    assert_within(2..=3, "missed", |phase_us| {
        let mut cluster = Cluster::new(LdmsVersion::V45, SECOND_US, phase_us);
        cluster.run_for(phase_us);
        cluster.send_ok("a", named(Verb::PrdcrStop, "s1"));
        cluster.until("a", "s1", "STOPPED");
        cluster.start_producer("b");
        cluster.run_for(10 * SECOND_US);
        cluster.gaps(&["a", "b"]).0
    });
}

#[test]
fn handover_without_boost_leaves_gap_downstream() {
    assert_within(1..=3, "missed at level 2", |phase_us| {
        let mut cluster = Cluster::new(LdmsVersion::Main, SECOND_US, phase_us);
        cluster.start_producer("b");
        cluster.until("b", "s1", "READY");
        cluster.run_for(2 * SECOND_US + phase_us);
        cluster.until_mid_interval();
        cluster.send_ok("a", named(Verb::PrdcrStop, "s1"));
        cluster.run_for(10 * SECOND_US);
        assert_eq!(cluster.gaps(&["a", "b"]).0, 0);
        cluster.gaps(&["l2"]).0
    });
}

#[test]
fn aggregator_failure_loses_the_measured_number_of_samples() {
    assert_within(1_000..=4_200, "from the kill to the next sample above, in ms", |phase_us| {
        let mut cluster = Cluster::new(LdmsVersion::Main, SECOND_US, phase_us);
        cluster.run_for(phase_us);
        cluster.virtual_cluster.kill("a");
        let killed_us = cluster.virtual_cluster.now_us;
        cluster.start_producer("b");
        cluster.run_for(10 * SECOND_US);
        let missed = cluster.gaps(&["l2"]).0;
        assert!((1..=4).contains(&missed), "{missed} missed");
        let times = cluster.virtual_cluster.times(&["l2"], SET);
        let next_us = times.keys().find(|sampled_us| **sampled_us > killed_us).unwrap();
        (next_us - killed_us) / MS_US
    });
}

#[test]
fn updater_started_between_interval_and_offset_misses_that_tick() {
    for (phase_ms, first_ms) in [(20, 1_030), (60, 990)] {
        let mut cluster = Cluster::new(LdmsVersion::Main, SECOND_US, 0);
        cluster.send_ok("a", named(Verb::UpdtrStop, "u"));
        cluster.run_for(phase_ms * MS_US);
        cluster.send_ok("a", named(Verb::UpdtrStart, "u"));
        let started_us = cluster.virtual_cluster.now_us;
        cluster.run_for(3 * SECOND_US);
        let samples = cluster.virtual_cluster.samples.iter().filter(|sample| sample.collector == "a");
        let first = samples.map(|sample| sample.collected_us).find(|collected_us| *collected_us > started_us).unwrap();
        assert_eq!((first - started_us) / MS_US, first_ms);
    }
}

#[test]
fn duplicate_set_comes_from_first_producer_looked_up() {
    let mut cluster = Cluster::new(LdmsVersion::Main, SECOND_US, 0);
    cluster.start_producer("b");
    cluster.run_for(10 * SECOND_US);
    assert!(cluster.status("l2", "a").contains("READY"), "{}", cluster.status("l2", "a"));
    assert!(cluster.status("l2", "b").contains("START"), "{}", cluster.status("l2", "b"));
    cluster.virtual_cluster.kill("a");
    cluster.run_for(3 * SECOND_US);
    assert!(cluster.status("l2", "b").contains("READY"), "{}", cluster.status("l2", "b"));
}

#[test]
fn start_immediately_after_stop_is_rejected() {
    let mut cluster = Cluster::new(LdmsVersion::V44, SECOND_US, 0);
    cluster.send_ok("a", named(Verb::PrdcrStop, "s1"));
    assert_eq!(cluster.send("a", named(Verb::PrdcrStart, "s1")), 16);
    cluster.run_for(500);
    assert_eq!(cluster.send("a", named(Verb::PrdcrStart, "s1")), 16, "a stop takes about a millisecond");
    cluster.until("a", "s1", "STOPPED");
    cluster.send_ok("a", named(Verb::PrdcrStart, "s1"));
}

#[test]
fn restarted_sampler_reconnects_at_reconnect_interval() {
    let mut cluster = Cluster::new(LdmsVersion::Main, SECOND_US, 0);
    cluster.virtual_cluster.kill("s1");
    cluster.run_for(1_500 * MS_US);
    assert!(cluster.status("a", "s1").contains(r#""state":"DISCONNECTED","sets": []"#));
    cluster.virtual_cluster.start("s1");
    cluster.run_for(2 * SECOND_US + MS_US);
    assert!(cluster.status("a", "s1").contains(r#""state":"CONNECTED","sets": []"#));
}
