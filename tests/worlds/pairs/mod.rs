//! Plays each ordinary event in a cluster that already has a lasting fault. [`oracle`] judges while that fault lasts.
//!
//! A new line in one table is tried with every line of the other. CI plays a fixed third of the pairs, each in one
//! variant. `tests/long_run.sh` plays all in each variant.

pub(crate) mod oracle;

use maestro::ldmsd::Verb;
use maestro::simulation::daemon::LdmsVersion;

use self::oracle::{WATCH_US, judge_pair};
use crate::harness::clusters::Layout;
use crate::harness::cuts::Direction::{Both, Outbound};
use crate::harness::faults::Fault::{self, *};
use crate::harness::faults::FaultKind::*;
use crate::harness::instances::faults::PeerFault;
use crate::harness::judgement::Rule;
use crate::harness::replay::{as_file, try_judging};
use crate::harness::scenarios::name;
use crate::harness::seeds::{CASE, Dice, in_parallel};
use crate::harness::shape::{SHAPE, Shape};
use crate::harness::stored;
use crate::harness::timeline::{Incident, Time, Timeline};
use crate::harness::variants::{Variant, is_exhaustive, use_variants};
use crate::harness::world::SECOND_US;

/// `agg-2` collects `node-[3-4]`. `top-1` collects `agg-[1-2]`, and `top-2` collects `agg-3`.
const SITE: Shape = Shape { tops: 2, interval_us: 5 * SECOND_US, ..SHAPE };
const NODES: &str = "node-1 node-2 node-3 node-4 node-5 node-6";
const AGGREGATORS: &str = "agg-1 agg-2 agg-3 top-1 top-2";

const fn killed(instance: usize) -> Fault {
    Peer(PeerFault::Stop { instance, resigns: false })
}

/// A name, a fault, and its daemons.
type State = (&'static str, Fault, &'static str);

const STATES: &[State] = &[
    ("healthy", Daemon(Dead), ""),
    ("agg-data", Daemon(WithoutDataNetwork), "agg-1"),
    ("store-data", Daemon(WithoutDataNetwork), "top-1"),
    ("node-data", Daemon(WithoutDataNetwork), "node-3"),
    ("no-route", DataCut(Both), "agg-3 node-3 node-4"),
    ("no-route-to-own-nodes", DataCut(Both), "agg-1 node-1 node-2"),
    ("no-route-to-stores", DataCut(Both), "agg-1 top-1 top-2"),
    ("agg-management", Daemon(OutOfReach { refuses: false }), "agg-1"),
    ("agg-firewall", Daemon(OutOfReach { refuses: true }), "agg-1"),
    ("agg-mute", ManagementCut { direction: Outbound, instance: None }, "agg-1"),
    ("node-management", Daemon(OutOfReach { refuses: false }), "node-3"),
    ("agg-dead", Daemon(Dead), "agg-1"),
    ("agg-hung", Daemon(Hanging), "agg-1"),
    ("agg-unplugged", Daemon(WithoutNetwork), "agg-1"),
    ("store-off", Daemon(WithoutPower), "top-1"),
    ("node-off", Daemon(WithoutPower), "node-3"),
    ("agg-refusing", Daemon(Refusing(Verb::PrdcrStartRegex)), "agg-1"),
    ("agg-drained", Daemon(Drained), "agg-1"),
    ("agg-paused", Paused, "agg-1"),
    ("instance-dead", killed(3), ""),
];

/// A name and its steps. Each has a fault, its daemons, and the seconds at which it begins and ends.
type Event = (&'static str, &'static [(Fault, &'static str, u64, Option<u64>)]);

const EVENTS: &[Event] = &[
    ("service", &[(Daemon(Drained), "agg-2", 0, Some(125)), (Daemon(Dead), "agg-2", 119, Some(120))]),
    ("store-drain", &[(Daemon(Drained), "top-2", 0, Some(120))]),
    ("own-drain", &[(Daemon(Drained), "agg-1", 0, Some(120))]),
    ("agg-crash", &[(Daemon(Dead), "agg-2", 0, Some(35))]),
    ("agg-hang", &[(Daemon(Hanging), "agg-2", 0, Some(35))]),
    ("agg-reboot", &[(Daemon(WithoutPower), "agg-2", 0, Some(35))]),
    ("agg-link", &[(Daemon(WithoutDataNetwork), "agg-2", 0, Some(35))]),
    ("store-crash", &[(Daemon(Dead), "top-2", 0, Some(35))]),
    ("store-link", &[(Daemon(WithoutDataNetwork), "top-2", 0, Some(35))]),
    ("node-link", &[(Daemon(WithoutDataNetwork), "node-4", 0, Some(65))]),
    ("fabric", &[(Daemon(WithoutDataNetwork), AGGREGATORS, 0, Some(35))]),
    ("nodes-restart", &[(Daemon(Dead), NODES, 0, Some(1))]),
    ("node-replaced", &[(Toggled, "node-4", 0, None), (Toggled, "node-4", 35, None)]),
    ("meddling", &[(BrokenBatch(0), "agg-2", 0, None), (Meddling(3), "agg-2", 0, None)]),
    ("maestro-restart", &[(MaestroDown, "", 0, Some(1))]),
    ("new-leader", &[(killed(1), "", 0, Some(10)), (killed(2), "", 20, Some(30)), (killed(3), "", 40, Some(50))]),
    ("etcd-outage", &[(Peer(PeerFault::EtcdDown), "", 0, Some(35))]),
];

/// The pairs that have shown a defect.
const ALWAYS_PLAYED: &[&str] = &[
    "store-data+store-link",
    "store-data+store-crash",
    "node-data+service",
    "agg-management+maestro-restart",
    "agg-management+new-leader",
];

/// The seed follows from the name, so that a new line leaves the other pairs as they are.
fn seed_of(title: &str) -> u64 {
    title.bytes().map(u64::from).sum()
}

/// Returns the name and the timeline of a pair; `None` if the two exclude each other.
fn combine(&(state, lasting, broken): &State, &(event, steps): &Event) -> Option<(String, Timeline)> {
    let names = |list: &str| Vec::from_iter(list.split_whitespace().map(name));
    let (title, broken) = (format!("{state}+{event}"), names(broken));
    let seed = seed_of(&title);
    let state_us = 60 * SECOND_US + Dice::new(seed).roll(0..SITE.interval_us);
    let time = |second: u64| Time { us: state_us + (80 + second) * SECOND_US };

    let mut timeline = Timeline::new(seed, LdmsVersion::V45, Layout::Shape(SITE));
    timeline.healed.us = time(0).us + WATCH_US;
    timeline.faults.push(Incident::once(state_us, lasting, broken.clone()));
    for &(fault, on, begin_s, end_s) in steps {
        let mut on = names(on);
        // The step must not end the lasting fault, or leave a daemon that maestro cannot reach without its configuration.
        if fault == lasting || (fault == Daemon(Dead) && matches!(lasting, Daemon(OutOfReach { .. }))) {
            on.retain(|daemon| !broken.contains(daemon));
            if on.is_empty() {
                continue;
            }
        }
        timeline.faults.push(Incident { at: time(begin_s), until: end_s.map(time), fault, on });
        timeline.healed.us = timeline.healed.us.max(time(end_s.unwrap_or(begin_s)).us + WATCH_US);
    }
    timeline.three_instances = timeline.faults.iter().any(|incident| matches!(incident.fault, Peer(_)));
    let needs_one_instance = timeline.faults.iter().any(|incident| incident.fault == MaestroDown);
    (!(timeline.three_instances && needs_one_instance)).then_some((title, timeline))
}

/// Returns whether a scenario in `regressions/open` has the cause for which a pair breaks a rule.
fn is_open(title: &str, rule: Rule) -> bool {
    let mut files =
        stored::names().into_iter().filter(|name| name.starts_with("open/")).map(|name| stored::read(&name));
    files.any(|file| {
        stored::header(&file, "pairs").contains(title) && stored::header(&file, "breaks").contains(&format!("{rule:?}"))
    })
}

#[test]
fn ordinary_event_is_harmless_beside_a_lasting_fault() {
    use_variants(&Variant::ALL);
    let chosen = std::env::var(CASE).unwrap_or_default();
    let all = STATES.iter().flat_map(|state| EVENTS.iter().filter_map(move |event| combine(state, event)));
    let is_in_part = |title: &str| seed_of(title).is_multiple_of(3) || ALWAYS_PLAYED.contains(&title);
    let is_wanted =
        |title: &str| if chosen.is_empty() { is_exhaustive() || is_in_part(title) } else { title.contains(&chosen) };
    let pairs: Vec<_> = all.filter(|(title, _)| is_wanted(title)).collect();
    assert!(!pairs.is_empty(), "no pair has `{chosen}` in its name");
    let mut failures = in_parallel(&Vec::from_iter(0..pairs.len() as u64), |index| {
        let (title, timeline) = &pairs[index as usize];
        let mut judgement = try_judging(timeline, judge_pair);
        judgement.failures.retain(|failure| !is_open(title, failure.rule));
        let lines = judgement.lines().join("\n");
        (!lines.is_empty()).then(|| format!("{CASE}={title}\n{lines}\n\n{}", as_file(timeline, "pair")))
    });
    failures.sort();
    let failures: Vec<String> = failures.into_iter().flatten().collect();
    assert!(failures.is_empty(), "{} of {} pairs fail:\n\n{}", failures.len(), pairs.len(), failures.join("\n"));
    println!("{} pairs pass", pairs.len());
}
