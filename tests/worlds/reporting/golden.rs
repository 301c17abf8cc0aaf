//! Golden tests of the exact text that operators see at chosen moments of a simulation. Each world has a file in
//! tests/golden/worlds.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use maestro::cli::commands::format_daemon_details;
use maestro::config::model::{Cluster, Relations, Removal};
use maestro::config::parse::read_cluster;
use maestro::controller::Rebalance;
use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::report::catalog::configuration::{ConfigHeldBack, ConfigOrigin};
use maestro::report::catalog::storage::StoragePolicyMatchesNothing;
use maestro::report::status::text::overview;
use maestro::report::status::{Maestro, PeerStatus, Status, Uncollected, UncollectedReason, daemon_details};
use maestro::report::{ClusterEvent, Condition, LoggedEvent};
use maestro::runtime::unconfigured_overview;
use maestro::simulation::daemon::{Conditions, LdmsVersion};
use maestro::simulation::testbed::golden::compare;
use maestro::util::Interval;
use serde_json::Value;

use crate::harness::clusters::{TREE, fixture, uneven};
use crate::harness::invariants::FINDINGS;
use crate::harness::scenarios::name;
use crate::harness::variants::as_written;
use crate::harness::world::{SECOND_US, World};

/// Returns [`TREE`] with four samplers, after applying these replacements to its YAML.
fn cluster(edits: &[(&str, &str)]) -> Cluster {
    let yaml = edits.iter().fold(TREE.replace("-[1-6]", "-[1-4]"), |yaml, (old, new)| {
        assert!(yaml.contains(old), "{old}");
        yaml.replace(old, new)
    });
    let (cluster, diagnostics) = read_cluster("orion.yaml", &yaml);
    cluster.unwrap_or_else(|| panic!("{diagnostics:?}"))
}

/// Formats an event as the operator reads it: the severity, the code, the text and the names.
fn format_event(event: &ClusterEvent) -> String {
    let event = LoggedEvent::from(event);
    let moves = event.moves.iter().map(|one| format!("{} -> {}: {}", one.from, one.to, one.producers.folded()));
    let names = [event.daemons.folded()].into_iter().chain(moves).chain([event.uncollected.folded()]);
    let names: Vec<String> = names.filter(|names| !names.is_empty()).collect();
    let names = if names.is_empty() { String::new() } else { format!("  [{}]", names.join("; ")) };
    let severity = if event.is_warning { "WARNING" } else { "normal " };
    let resolved = if event.is_resolved { " (resolved)" } else { "" };
    format!("{severity}  {}{resolved}  {}{names}", event.code, event.text)
}

/// A world, and a transcript of the output that its operators see.
struct Scenario {
    world: World,
    begin_us: u64,
    transcript: String,
    /// The number of events that are already in the transcript or were skipped.
    recorded_events: usize,
}

impl Scenario {
    fn new(version: LdmsVersion, cluster: Cluster) -> Scenario {
        as_written("the transcript names the producers");
        let mut world = World::new(1, version, cluster);
        // Only the transcript matters, so a scenario may end in any state.
        world.skip_convergence_check();
        Scenario { begin_us: world.now_us(), world, transcript: String::new(), recorded_events: 0 }
    }

    /// Returns a scenario in which maestro has already configured the cluster. The startup events are not recorded.
    fn converged_world(cluster: Cluster) -> Scenario {
        let mut scenario = Scenario::new(LdmsVersion::Main, cluster);
        scenario.world.start_maestro();
        scenario.world.run_for(30 * SECOND_US);
        scenario.recorded_events = scenario.world.history.events.len();
        scenario
    }

    /// Runs `action`, advances the time by `seconds`, and records the new events under the heading `what`.
    fn then(&mut self, what: &str, seconds: u64, action: impl FnOnce(&mut World)) {
        let second = |at_us: u64| (at_us - self.begin_us) / SECOND_US;
        writeln!(self.transcript, "\n=== {} s: {what}", second(self.world.now_us())).unwrap();
        action(&mut self.world);
        self.world.run_for(seconds * SECOND_US);
        for (at_us, event) in
            self.world.history.events[self.recorded_events..].iter().filter(|(_, event)| !event.is_step)
        {
            writeln!(self.transcript, "{:4} s  {}", second(*at_us), format_event(event)).unwrap();
        }
        self.recorded_events = self.world.history.events.len();
    }

    /// Returns the status as reported by the cluster's only maestro instance.
    fn status(&self) -> Status {
        let maestro = Maestro { name: name("adm-1"), is_alive: true, leads: true, suspended: None, silent: None };
        Status { cluster: "orion".into(), maestros: vec![maestro], ..self.world.status() }
    }

    /// Records the output of `maestro_ctrl status`, and of `maestro_ctrl status NAME` for each of `names`.
    fn record_status(&mut self, names: &[&str]) {
        let cluster = self.world.controller_here().unwrap().cluster();
        let status = self.status().join(Vec::new(), cluster);
        writeln!(self.transcript, "\n$ maestro_ctrl status\n{}", overview(&status, None, status.verdict(0))).unwrap();
        for requested in names {
            let daemon_details = daemon_details(cluster, &Relations::of(cluster), &status, requested).unwrap();
            writeln!(
                self.transcript,
                "$ maestro_ctrl status {requested}\n{}",
                format_daemon_details(&daemon_details, &status)
            )
            .unwrap();
        }
    }

    fn compare(mut self, file: &str) {
        // The transcript has every finding.
        FINDINGS.iter().for_each(|code| self.world.history.excuse_findings(code));
        compare(&format!("worlds/{file}"), self.transcript.trim_start());
    }
}

/// Rounds `*_ms` fields down to whole seconds, because the milliseconds vary with simulated message latency.
fn round_to_seconds(json: &mut Value) {
    match json {
        Value::Array(values) => values.iter_mut().for_each(round_to_seconds),
        Value::Object(fields) => {
            for (key, value) in fields {
                match value.as_u64().filter(|_| key.ends_with("_ms")) {
                    Some(ms) => *value = (ms / 1_000 * 1_000).into(),
                    None => round_to_seconds(value),
                }
            }
        }
        _ => {}
    }
}

#[test]
fn losses() {
    let mut scenario = Scenario::new(LdmsVersion::Main, cluster(&[]));
    scenario.then("maestro starts", 0, World::start_maestro);
    scenario.record_status(&["node-1"]);
    scenario.then("a few seconds later", 20, |_| {});
    scenario.record_status(&["node-[1-2]", "agg-1"]);
    scenario.then("agg-1 is killed", 10, |world| world.kill(&name("agg-1")));
    scenario.record_status(&["agg-1", "node-1"]);
    scenario.then("agg-1 is back", 2, |world| world.restart(&name("agg-1")));
    scenario.record_status(&["agg-1"]);
    scenario.then("a moment later", 4, |_| {});
    scenario.record_status(&[]);
    scenario.then("all is as before", 20, |_| {});
    scenario.then("a sampler is killed", 30, |world| world.kill(&name("node-2")));
    scenario.record_status(&["node-2", "node-[1-4]"]);
    scenario.then("the sampler is back", 20, |world| world.restart(&name("node-2")));
    scenario.then("two aggregators are killed", 10, |world| {
        ["agg-1", "agg-2"].iter().for_each(|one| world.kill(&name(one)));
    });
    scenario.record_status(&[]);
    scenario.then("the last one is killed", 20, |world| world.kill(&name("agg-3")));
    scenario.record_status(&["node-1"]);
    scenario.then("one of them is back", 20, |world| world.restart(&name("agg-2")));
    scenario.compare("losses.txt");
}

#[test]
fn silences() {
    let mut scenario = Scenario::converged_world(cluster(&[]));
    let two = ["agg-1", "agg-2"].map(name);
    scenario
        .then("maestro is cut off from two aggregators", 2, |world| two.iter().for_each(|one| world.cut(one, false)));
    scenario.then("nobody has taken over", 20, |_| {});
    scenario.record_status(&["agg-1", "node-1"]);
    scenario.then("maestro reaches them again", 30, |world| two.iter().for_each(|one| world.heal(one)));
    scenario.then("top and two aggregators hang", 10, |world| {
        ["top", "agg-1", "agg-2"].iter().for_each(|one| world.hang(&name(one)));
    });
    scenario.record_status(&["node-[1-4]"]);
    scenario.then("nobody can tell whether they work", 30, |_| {});
    scenario.then("they go on", 60, |world| ["top", "agg-1", "agg-2"].iter().for_each(|one| world.resume(&name(one))));
    scenario.then("an aggregator hangs", 10, |world| world.hang(&name("agg-3")));
    scenario.then("agg-3 resumes", 60, |world| world.resume(&name("agg-3")));
    scenario.then("a sampler hangs", 20, |world| world.hang(&name("node-3")));
    scenario.record_status(&["node-3"]);
    scenario.compare("silences.txt");
}

#[test]
fn drains() {
    let mut scenario = Scenario::converged_world(cluster(&[]));
    scenario.then("agg-1 is drained", 1, |world| world.drain(&name("agg-1")));
    scenario.record_status(&["agg-1"]);
    scenario.then("its producers are handed over", 20, |_| {});
    scenario.record_status(&[]);
    scenario.then("it is taken out of service", 10, |world| world.kill(&name("agg-1")));
    scenario.record_status(&[]);
    scenario.then("it is back", 10, |world| world.restart(&name("agg-1")));
    scenario.then("maestro restarts", 10, World::start_maestro);
    scenario.then("the others are drained, too", 10, |world| {
        ["agg-2", "agg-3"].iter().for_each(|one| world.drain(&name(one)));
    });
    scenario.record_status(&[]);
    scenario.then("none is drained any more", 20, |world| {
        ["agg-1", "agg-2", "agg-3"].iter().for_each(|one| world.undrain(&name(one)));
    });
    scenario.then("the configuration drains agg-3", 20, |world| {
        let mut cluster = cluster(&[]);
        cluster.daemons.get_mut(&name("agg-3")).unwrap().drained = true;
        world.configure(cluster);
    });
    scenario.record_status(&[]);
    scenario.compare("drains.txt");
}

#[test]
fn refusals() {
    let mut scenario = Scenario::new(LdmsVersion::Main, cluster(&[]));
    scenario.then("node-1 refuses plugins, top refuses storage policies, node-4 is down", 40, |world| {
        world.refuse(&name("node-1"), Verb::Load);
        world.refuse(&name("top"), Verb::StrgpAdd);
        world.kill(&name("node-4"));
        world.start_maestro();
    });
    scenario.record_status(&["node-1", "top"]);
    scenario.then("they accept everything", 70, |world| {
        world.accept(&name("node-1"));
        world.accept(&name("top"));
        world.restart(&name("node-4"));
    });
    scenario.then("the others have no memory when agg-1 is killed", 30, |world| {
        let little = Conditions { set_memory_bytes: Some(1), ..Conditions::default() };
        ["agg-2", "agg-3"].iter().for_each(|one| world.set_conditions(&name(one), little.clone()));
        world.kill(&name("agg-1"));
    });
    scenario.record_status(&["node-1"]);
    scenario.then("that lasts", 40, |_| {});
    scenario.then("they have memory", 20, |world| {
        ["agg-2", "agg-3"].iter().for_each(|one| world.set_conditions(&name(one), Conditions::default()));
    });
    scenario.then("agg-1 comes back without memory", 80, |world| {
        world.set_conditions(&name("agg-1"), Conditions { set_memory_bytes: Some(1), ..Conditions::default() });
        world.restart(&name("agg-1"));
    });
    scenario.record_status(&[]);
    scenario.then("agg-2 dies whenever it is configured", 10, |world| {
        for _ in 0..5 {
            world.kill(&name("agg-2"));
            world.restart(&name("agg-2"));
            world.run_for(SECOND_US);
        }
    });
    scenario.record_status(&["agg-2"]);
    scenario.compare("refusals.txt");
}

/// Pins the JSON keys of a status that has every kind of entry, because other programs read these keys.
#[test]
fn keys() {
    let mut mistyped = cluster(&[("schema: meminfo }\n", "schema: memifno }\n")]);
    mistyped.daemons.get_mut(&name("agg-3")).unwrap().drained = true;
    let mut scenario = Scenario::new(LdmsVersion::Main, mistyped);
    scenario.world.history.expected_findings = vec![StoragePolicyMatchesNothing::CODE];
    scenario.then("maestro starts where much is wrong", 40, |world| {
        world.refuse(&name("node-1"), Verb::Load);
        world.refuse(&name("top"), Verb::UpdtrAdd);
        world.kill(&name("node-4"));
        world.start_maestro();
    });
    scenario.then("aggregators are drained and killed", 1, |world| {
        world.drain(&name("agg-2"));
        world.kill(&name("agg-1"));
    });
    let mut json = serde_json::to_value(scenario.status().join(Vec::new(), &scenario.world.cluster)).unwrap();
    round_to_seconds(&mut json);
    compare("worlds/keys.txt", &serde_json::to_string_pretty(&json).unwrap());
}

#[test]
fn configurations() {
    let mut scenario = Scenario::converged_world(cluster(&[]));
    scenario.then("plugins get another interval", 10, |world| {
        world.configure(cluster(&[("name: loadavg, interval: 1s", "name: loadavg, interval: 2s")]));
    });
    scenario.then("the same configuration again", 10, |world| world.configure((*world.cluster).clone()));
    scenario.then("an aggregator and two samplers leave", 1, |world| {
        let fewer =
            [("agg-[1-3]", "agg-[1-2]"), ("a-[1-3]", "a-[1-2]"), ("node-[1-4]", "node-[1-2]"), ("h-[1-4]", "h-[1-2]")];
        world.configure(cluster(&fewer));
    });
    scenario.record_status(&[]);
    scenario.then("a few seconds later", 20, |_| {});
    scenario.then("node-1 gets a variable, and there is no top", 20, |world| {
        let mut cluster = cluster(&[]);
        cluster.daemons.get_mut(&name("node-1")).unwrap().environment.insert("ROOM".into(), "7".into());
        cluster.groups.remove(&name("top"));
        world.configure(cluster);
    });
    scenario.then("the variable leaves, top is back", 20, |world| world.configure(cluster(&[])));
    let plugin = |verb| Command::new(verb).with(Attribute::Name, "meminfo");
    scenario.then("somebody stops a plugin", 20, |world| world.meddle(&name("node-1"), &plugin(Verb::Stop)));
    scenario.then("somebody starts it otherwise again and again", 0, |world| {
        for _ in 0..10 {
            world.meddle(&name("node-1"), &plugin(Verb::Stop));
            world.meddle(&name("node-1"), &plugin(Verb::Start).with(Attribute::Interval, "3000000"));
            world.run_for(11 * SECOND_US);
        }
    });
    scenario.record_status(&[]);
    scenario.then("the daemon dies", 10, |world| world.kill(&name("node-1")));
    scenario.compare("configurations.txt");
}

#[test]
fn replacements() {
    let push = cluster(&[("interval: 1s, offset: 400ms", "mode: push, interval: 1s")]);
    let mut scenario = Scenario::new(LdmsVersion::Main, push);
    scenario.then("maestro starts with updaters that push", 20, World::start_maestro);
    let mut early = cluster(&[]);
    early.plugins.get_mut(&name("meminfo")).unwrap().offset = Some(Interval::from_us(-100_000));
    let mut old = Scenario::new(LdmsVersion::V44, early);
    old.then("maestro starts with samplers that are early on 4.4", 20, World::start_maestro);
    let mut subscribing = Scenario::new(LdmsVersion::Main, fixture("streams-current"));
    subscribing.world.settings.standby = true;
    subscribing.then("maestro starts with standbys and subscriptions", 20, World::start_maestro);
    subscribing.record_status(&[]);
    scenario.transcript += &(old.transcript + &subscribing.transcript);
    scenario.compare("replacements.txt");
}

#[test]
fn findings() {
    let policies = "schema: memifno }\n  other: { daemons: top, plugin: csv, container: all, schema: vmstat }\n";
    let updaters = "interval: 1s, offset: 200ms }, { interval: 1s, sets: [ { regex: laodavg, field: schema } ] }, \
                    { interval: 1s, producers: [ { regex: \"^nod-1-ep$\" } ] }";
    let mistyped = [("schema: meminfo }\n", policies), ("interval: 1s, offset: 200ms }", updaters)];
    let mut scenario = Scenario::new(LdmsVersion::Main, cluster(&mistyped));
    let command = |verb, name: &str| Command::new(verb).with(Attribute::Name, name);
    scenario.then("maestro starts where somebody has loaded a plugin", 30, |world| {
        for number in 1..=4 {
            let sampler = name(&format!("node-{number}"));
            let options = format!("producer=n{number} instance=n{number}/meminfo");
            let start = command(Verb::Start, "meminfo").with(Attribute::Interval, "1000000");
            world.meddle(&sampler, &command(Verb::Load, "meminfo"));
            world.meddle(&sampler, &command(Verb::Config, "meminfo").with(Attribute::String, options));
            world.meddle(&sampler, &start.with(Attribute::Offset, "0"));
        }
        world.start_maestro();
    });
    scenario.then("somebody makes updaters and a producer", 30, |world| {
        let twin = command(Verb::PrdcrAdd, "twin").with(Attribute::Type, "active").with(Attribute::Xprt, "sock");
        let twin = twin.with(Attribute::Host, "h-1").with(Attribute::Port, 10001).with(Attribute::Interval, 1_000_000);
        world.meddle(&name("agg-3"), &twin);
        world.meddle(&name("agg-3"), &Command::new(Verb::PrdcrStartRegex).with(Attribute::Regex, "^twin$"));
        for (aggregator, updater) in [("agg-1", "mine-1"), ("agg-1", "mine-2"), ("agg-3", "other")] {
            world.meddle(&name(aggregator), &command(Verb::UpdtrAdd, updater).with(Attribute::Interval, "1000000"));
            world.meddle(&name(aggregator), &command(Verb::UpdtrPrdcrAdd, updater).with(Attribute::Regex, ".*"));
            world.meddle(&name(aggregator), &command(Verb::UpdtrStart, updater));
        }
    });
    scenario.record_status(&[]);
    scenario.then("somebody stops an updater again and again", 30, |world| {
        let updater = world.updaters_on(&name("top")).into_keys().next().unwrap();
        for _ in 0..20 {
            world.meddle(&name("top"), &command(Verb::UpdtrStop, &updater));
            world.run_for(2 * SECOND_US);
        }
    });
    scenario.compare("findings.txt");
}

#[test]
fn weights() {
    let mut scenario = Scenario::new(LdmsVersion::Main, uneven());
    scenario.world.settings.rebalance = Rebalance::Sets;
    scenario.then("maestro starts", 30, World::start_maestro);
    scenario.record_status(&["big-1"]);
    scenario.then("an aggregator is killed", 20, |world| world.kill(&name("l1-agg-2")));
    scenario.then("it is back", 40, |world| world.restart(&name("l1-agg-2")));
    scenario.compare("weights.txt");
}

/// Covers constructed statuses that the scenarios do not produce: several maestro instances, configuration source
/// problems, and the rarer reasons why producers are not collected.
#[test]
fn statuses() {
    let mut scenario = Scenario::converged_world(cluster(&[]));
    let cluster = Cluster::clone(&scenario.world.cluster);
    let status = scenario.status();
    let maestro = |number: usize, is_alive, suspended: Option<&str>| Maestro {
        name: name(&format!("adm-{number}")),
        is_alive,
        leads: number == 1,
        suspended: suspended.map(str::to_owned),
        silent: None,
    };
    let with = |maestros: Vec<Maestro>| Status { maestros, ..status.clone() };
    let mut held_back = status.clone();
    let smaller = self::cluster(&[("node-[1-4]", "node-[1-2]"), ("h-[1-4]", "h-[1-2]")]);
    let origin = ConfigOrigin::File("orion.yaml".into());
    let condition =
        Condition::from(ConfigHeldBack { origin, removal: Removal::between(&cluster, &smaller), pid: 4711 });
    held_back.configuration.problem = Some(condition.what.clone());
    held_back.configuration.condition = Some(condition);
    let silent = vec![PeerStatus { maestro: name("adm-2"), status: Err("no answer".to_owned()) }];
    let unconfigured =
        |reason| Status { at_ms: status.at_ms, ..unconfigured_overview(Some("orion"), &name("adm-1"), reason).status };
    let mut empty = with(vec![maestro(1, true, None)]);
    (empty.configuration.daemons, empty.groups) = (0, Vec::new());
    let mut samplers_only = empty.clone();
    samplers_only.configuration.daemons = 4;
    let no_groups = Cluster { groups: BTreeMap::new(), ..cluster.clone() };
    let mut without_some = with(vec![maestro(1, true, None), maestro(2, true, None)]);
    without_some.groups.remove(0);
    let (mut one, mut none) = (status.clone(), status.clone());
    one.groups[0].producers = 1;
    none.groups[0].producers = 0;
    let missing = |since_s: u64| {
        let mut status = status.clone();
        let all = [
            UncollectedReason::NotPlanned,
            UncollectedReason::NotConnected,
            UncollectedReason::NoSets,
            UncollectedReason::NotReady,
            UncollectedReason::Stale,
        ];
        let uncollected = (1..).zip(all).map(|(number, why)| Uncollected {
            why,
            cause: String::new(),
            cause_key: String::new(),
            is_drained: false,
            is_first: false,
            aggregator: Some(name("agg-1")),
            since_ms: status.at_ms - since_s * 1_000,
            producers: [name(&format!("node-{number}-ep"))].into_iter().collect(),
        });
        (status.groups[0].uncollected, status.groups[0].producers) = (uncollected.collect(), 5);
        status
    };
    for (what, status, responses, cluster) in [
        ("some are not collected since a moment", missing(2), vec![], &cluster),
        ("some are not collected since a minute", missing(60), vec![], &cluster),
        ("one instance is down", with(vec![maestro(1, true, None), maestro(2, false, None)]), vec![], &cluster),
        ("the leader is down", with(vec![maestro(1, false, None), maestro(2, true, None)]), vec![], &cluster),
        ("nobody leads", with(vec![maestro(2, true, None), maestro(3, true, None)]), vec![], &cluster),
        ("the only one is suspended", with(vec![maestro(1, true, Some("etcd does not answer"))]), vec![], &cluster),
        ("one of two cannot be asked", without_some, silent, &cluster),
        ("a configuration is held back", held_back, vec![], &cluster),
        ("there is no configuration", empty, vec![], &no_groups),
        ("nothing is known yet", unconfigured("etcd does not answer"), vec![], &no_groups),
        ("there are no aggregators", samplers_only, vec![], &no_groups),
        ("there is one producer", one, vec![], &cluster),
        ("there is no producer", none, vec![], &cluster),
    ] {
        let status = status.join(responses, cluster);
        writeln!(scenario.transcript, "\n=== {what}\n{}", overview(&status, None, status.verdict(0))).unwrap();
    }
    scenario.compare("statuses.txt");
}
