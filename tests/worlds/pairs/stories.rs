//! Combines each lasting fault with each event. A *story* is such a pair, in one order and with one kind of samplers.
//!
//! A new line in one table is tried with every line of the other.

use maestro::ldmsd::Verb;
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;

use super::oracle::WATCH_US;
use crate::harness::clusters::Layout;
use crate::harness::cuts::Direction::{Both, Outbound};
use crate::harness::faults::Fault::{self, *};
use crate::harness::faults::FaultKind::*;
use crate::harness::instances::faults::PeerFault;
use crate::harness::scenarios::name;
use crate::harness::seeds::Dice;
use crate::harness::shape::{SHAPE, Shape};
use crate::harness::timeline::{Incident, Time, Timeline};
use crate::harness::variants::Variant;
use crate::harness::world::{SECOND_US, Samplers};

/// `agg-1` collects the [`RACK`], and `agg-2` collects `node-[3-4]`. `top-1` collects `agg-[1-2]`, and `top-2` collects
/// `agg-3`.
const SITE: Shape = Shape { tops: 2, interval_us: 5 * SECOND_US, ..SHAPE };
const NODES: &str = "node-1 node-2 node-3 node-4 node-5 node-6";
const RACK: &str = "node-1 node-2";
const AGGREGATORS: &str = "agg-1 agg-2 agg-3 top-1 top-2";

const fn killed(instance: usize) -> Fault {
    Peer(PeerFault::Stop { instance, resigns: false })
}

/// A name, and the faults that last, each with its daemons.
type State = (&'static str, &'static [(Fault, &'static str)]);

/// The states of the data network, which meet its [`OUTAGES`] in each [`Order`].
const DATA_STATES: &[State] = &[
    ("healthy", &[(Daemon(Dead), "")]),
    ("agg-data", &[(Daemon(WithoutDataNetwork), "agg-1")]),
    ("store-data", &[(Daemon(WithoutDataNetwork), "top-1")]),
    ("node-data", &[(Daemon(WithoutDataNetwork), "node-3")]),
    ("no-route", &[(DataCut(Both), "agg-3 node-3 node-4")]),
    ("no-route-to-own-nodes", &[(DataCut(Both), "agg-1 node-1 node-2")]),
    ("no-route-to-stores", &[(DataCut(Both), "agg-1 top-1 top-2")]),
    ("agg-to-nodes", &[(DataCut(Both), "agg-1 node-1 node-2 node-3 node-4 node-5 node-6")]),
    ("only-route", &[(DataCut(Both), "agg-2 node-1 node-2"), (DataCut(Both), "agg-3 node-1 node-2")]),
];

const OTHER_STATES: &[State] = &[
    ("agg-management", &[(Daemon(OutOfReach { refuses: false }), "agg-1")]),
    ("agg-firewall", &[(Daemon(OutOfReach { refuses: true }), "agg-1")]),
    ("agg-mute", &[(ManagementCut { direction: Outbound, instance: None }, "agg-1")]),
    ("node-management", &[(Daemon(OutOfReach { refuses: false }), "node-3")]),
    ("agg-dead", &[(Daemon(Dead), "agg-1")]),
    ("agg-hung", &[(Daemon(Hanging), "agg-1")]),
    ("agg-unplugged", &[(Daemon(WithoutNetwork), "agg-1")]),
    ("store-off", &[(Daemon(WithoutPower), "top-1")]),
    ("node-off", &[(Daemon(WithoutPower), "node-3")]),
    ("agg-refusing", &[(Daemon(Refusing(Verb::PrdcrStartRegex)), "agg-1")]),
    ("agg-drained", &[(Daemon(Drained), "agg-1")]),
    ("agg-paused", &[(Paused, "agg-1")]),
    ("instance-dead", &[(killed(3), "")]),
];

/// A fault, its daemons, and the seconds at which it begins and ends.
type Step = (Fault, &'static str, u64, Option<u64>);
type Event = (&'static str, &'static [Step]);

/// The events that interrupt the data network. All steps of one begin and end together.
const OUTAGES: &[Event] = &[
    ("agg-link", &[(Daemon(WithoutDataNetwork), "agg-2", 0, Some(35))]),
    ("store-link", &[(Daemon(WithoutDataNetwork), "top-2", 0, Some(35))]),
    ("node-link", &[(Daemon(WithoutDataNetwork), "node-4", 0, Some(65))]),
    ("fabric", &[(Daemon(WithoutDataNetwork), AGGREGATORS, 0, Some(35))]),
    ("rack-link", &[(Daemon(WithoutDataNetwork), RACK, 0, Some(80))]),
    // A shutdown closes the connections before the hosts fall silent.
    ("rack-off", &[(Daemon(Dead), RACK, 0, Some(80)), (Daemon(WithoutPower), RACK, 0, Some(80))]),
];

const OTHER_EVENTS: &[Event] = &[
    ("service", &[(Daemon(Drained), "agg-2", 0, Some(125)), (Daemon(Dead), "agg-2", 119, Some(120))]),
    ("store-drain", &[(Daemon(Drained), "top-2", 0, Some(120))]),
    ("own-drain", &[(Daemon(Drained), "agg-1", 0, Some(120))]),
    ("agg-crash", &[(Daemon(Dead), "agg-2", 0, Some(35))]),
    ("agg-hang", &[(Daemon(Hanging), "agg-2", 0, Some(35))]),
    ("agg-reboot", &[(Daemon(WithoutPower), "agg-2", 0, Some(35))]),
    ("store-crash", &[(Daemon(Dead), "top-2", 0, Some(35))]),
    ("nodes-restart", &[(Daemon(Dead), NODES, 0, Some(1))]),
    ("node-replaced", &[(Toggled, "node-4", 0, None), (Toggled, "node-4", 35, None)]),
    ("meddling", &[(BrokenBatch(0), "agg-2", 0, None), (Meddling(3), "agg-2", 0, None)]),
    ("maestro-restart", &[(MaestroDown, "", 0, Some(1))]),
    ("new-leader", &[(killed(1), "", 0, Some(10)), (killed(2), "", 20, Some(30)), (killed(3), "", 40, Some(50))]),
    ("etcd-outage", &[(Peer(PeerFault::EtcdDown), "", 0, Some(35))]),
];

/// When the lasting fault begins, relative to the event.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Order {
    /// maestro has had the time to deal with the fault.
    FaultFirst,
    /// The fault begins with an outage that outlasts maestro's search for a path.
    Together,
    /// The fault begins late in such an outage.
    During,
    /// The fault comes first, and the outage then takes half of each of three minutes.
    Repeated,
}

impl Order {
    const ALL: [Order; 4] = [Order::FaultFirst, Order::Together, Order::During, Order::Repeated];

    fn suffix(self) -> &'static str {
        match self {
            Order::FaultFirst => "",
            Order::Together => ".together",
            Order::During => ".during",
            Order::Repeated => ".repeated",
        }
    }

    /// Returns the second at which the lasting fault begins.
    fn fault_s(self) -> u64 {
        if self == Order::During { 55 } else { 0 }
    }

    /// Returns the steps of an event, with their seconds from the start of the story.
    fn schedule(self, steps: &[Step]) -> Vec<Step> {
        let during = |begin_s, end_s| steps.iter().map(move |&(fault, on, ..)| (fault, on, begin_s, Some(end_s)));
        let delayed = |&(fault, on, begin_s, end_s): &Step| (fault, on, 80 + begin_s, end_s.map(|end_s| 80 + end_s));
        match self {
            Order::FaultFirst => steps.iter().map(delayed).collect(),
            Order::Together | Order::During => during(0, 80).collect(),
            Order::Repeated => [40, 100, 160].into_iter().flat_map(|begin_s| during(begin_s, begin_s + 30)).collect(),
        }
    }
}

pub(super) struct Story {
    /// The title of the pair in its order, as `STATE+EVENT` or `STATE+EVENT.ORDER`.
    pub(super) title: String,
    /// The title with the kind of samplers, such as `agg-data+rack-link.during/unmanaged`.
    pub(super) name: String,
    pub(super) order: Order,
    pub(super) timeline: Timeline,
}

impl Story {
    /// A pattern is a title or a name. In a name, one `*` stands for any text.
    pub(super) fn matches(&self, pattern: &str) -> bool {
        match pattern.split_once('*') {
            Some((begin, end)) => self.name.starts_with(begin) && self.name.ends_with(end),
            None => pattern == self.title || pattern == self.name,
        }
    }
}

/// Returns all stories, sorted by name.
pub(super) fn all() -> Vec<Story> {
    let mut stories = Vec::new();
    for state in DATA_STATES.iter().chain(OTHER_STATES) {
        for event in OUTAGES.iter().chain(OTHER_EVENTS) {
            let mut kinds = Vec::from(Variant::ALL.map(|variant| (variant, Samplers::Managed)));
            let mut orders = &Order::ALL[..1];
            if DATA_STATES.contains(state) && OUTAGES.contains(event) {
                kinds.extend([Samplers::Unmanaged, Samplers::Undescribed].map(|samplers| (Variant::Peers, samplers)));
                orders = &Order::ALL;
            }
            for &order in orders {
                let title = format!("{}+{}{}", state.0, event.0, order.suffix());
                let Some(timeline) = combine(seed_of(&title), state, event, order) else { continue };
                for &(variant, samplers) in &kinds {
                    let kind =
                        if samplers == Samplers::Managed { format!("{variant:?}") } else { format!("{samplers:?}") };
                    let name = format!("{title}/{}", kind.to_lowercase());
                    let timeline = Timeline { variant, samplers, ..timeline.clone() };
                    stories.push(Story { title: title.clone(), name, order, timeline });
                }
            }
        }
    }
    stories.sort_by(|one, other| one.name.cmp(&other.name));
    stories
}

/// The seed follows from the title, so that a new line leaves the other pairs as they are.
pub(super) fn seed_of(title: &str) -> u64 {
    title.bytes().map(u64::from).sum()
}

fn names(list: &str) -> Vec<Name> {
    list.split_whitespace().map(name).collect()
}

/// Returns the timeline of a pair; `None` if the two exclude each other.
fn combine(seed: u64, &(_, lasting): &State, &(_, steps): &Event, order: Order) -> Option<Timeline> {
    let start_us = 60 * SECOND_US + Dice::new(seed).roll(0..SITE.interval_us);
    let time = |second: u64| Time { us: start_us + second * SECOND_US };

    let mut timeline = Timeline::new(seed, LdmsVersion::V45, Layout::Shape(SITE));
    timeline.healed.us = time(80).us + WATCH_US;
    for &(fault, on) in lasting {
        timeline.faults.push(Incident::once(time(order.fault_s()).us, fault, names(on)));
    }
    for (fault, on, begin_s, end_s) in order.schedule(steps) {
        // The step must not end a lasting fault, or leave a daemon that maestro cannot reach without its configuration.
        let clashes =
            |other: Fault| fault == other || (fault == Daemon(Dead) && matches!(other, Daemon(OutOfReach { .. })));
        let mut on = names(on);
        if let Some(&(_, broken)) = lasting.iter().find(|(other, _)| clashes(*other)) {
            on.retain(|daemon| !names(broken).contains(daemon));
            if on.is_empty() {
                continue;
            }
        }
        timeline.faults.push(Incident { at: time(begin_s), until: end_s.map(time), fault, on });
        timeline.healed.us = timeline.healed.us.max(time(end_s.unwrap_or(begin_s)).us + WATCH_US);
    }
    timeline.three_instances = timeline.faults.iter().any(|incident| matches!(incident.fault, Peer(_)));
    let needs_one_instance = timeline.faults.iter().any(|incident| incident.fault == MaestroDown);
    (!(timeline.three_instances && needs_one_instance)).then_some(timeline)
}
