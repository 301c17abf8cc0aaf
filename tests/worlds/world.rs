//! A world for the controller: a virtual clock, simulated daemons, the agents' connections to them, and faults.
//!
//! All chance comes from one seed, and everything happens in one order: a world that fails does so again.

mod control;
mod disturbances;
mod exchanges;

mod wanted;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use maestro::agent::Batch;
use maestro::cluster::{Cluster, Exemptions};
use maestro::controller::{CheckpointEntries, Controller, Event, Now, Settings};
use maestro::desired::Inventory;
use maestro::facts::{Condition, ConditionId};
use maestro::ldmsd::{Command, Numbering, Verb};
use maestro::notation::Name;
use maestro::simulation::VirtualCluster;
use maestro::simulation::daemon::{Imitation, Reply};
use maestro::status::Status;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::agent::Agent;
use super::digest::Digest;
use super::faults::Fault;
use super::history::History;
use super::peers::board::{Board, Call};
use super::peers::instance::Message;

pub(crate) const MS_US: u64 = 1_000;
pub(crate) const SECOND_US: u64 = 1_000_000;
/// The wall clock when a world begins.
const BEGIN_US: u64 = 1_795_328_000 * SECOND_US;
/// How long a message takes between maestro and a daemon, one way.
const LATENCY_US: Range<u64> = 100..2_500;
/// The refusal of a daemon that is told to refuse.
pub(crate) const REFUSAL: i32 = 22;
/// More events than this at one moment, and the controller does not come to rest.
const MOST_AT_ONCE: usize = 10_000;

pub(crate) struct World {
    random: StdRng,
    imitation: Imitation,
    pub(crate) network: VirtualCluster,
    pub(crate) cluster: Arc<Cluster>,
    /// The cluster with all its samplers, of which the configuration may lack some.
    pub(crate) full_cluster: Cluster,
    /// The host of each daemon, which is what the virtual cluster knows it by.
    hosts: BTreeMap<Name, String>,
    /// Counts the processes of each daemon, whose number stands for the process id.
    processes: BTreeMap<Name, u32>,
    pub(crate) settings: Settings,
    /// The instance whose turn it is; its controller and agents are those here, the others' are away.
    pub(crate) instance: usize,
    pub(crate) away: BTreeMap<usize, Instance>,
    /// Where several instances meet.
    pub(crate) board: Option<Board>,
    controller: Option<Controller>,
    /// What maestro has noted, which outlives it.
    pub(crate) entries: CheckpointEntries,
    facts: BTreeMap<ConditionId, Condition>,
    /// What the daemons may have of former configurations, as far as the present maestro can know.
    former: BTreeMap<Name, Inventory>,
    /// The commands that the present run of each daemon has carried out, whoever sent them.
    pub(crate) carried_out: BTreeMap<Name, Vec<Command>>,
    pub(crate) agents: BTreeMap<Name, Agent>,
    /// What will happen, and to which instance.
    queue: BTreeMap<(u64, u64), (usize, Happening)>,
    numbers: u64,
    /// Daemons that maestro cannot reach, and whether attempts are refused rather than unanswered.
    cut: BTreeMap<Name, bool>,
    /// What reached a daemon that hangs.
    held: BTreeMap<Name, Vec<Exchange>>,
    pub(crate) refusing: BTreeMap<Name, Verb>,
    breaking: BTreeSet<Name>,
    /// What operators have said of daemons.
    exemptions: Exemptions,
    /// Daemons that take so long for the answers to a batch.
    pub(crate) slow: BTreeMap<Name, u64>,
    at_this_moment: (u64, usize),
    pub(crate) has_ended: bool,
    pub(crate) history: History,
    digest: Option<Digest>,
}

/// Something that will happen.
#[derive(Debug)]
pub(crate) enum Happening {
    AgentConnects {
        daemon: Name,
        connection: u64,
    },
    AgentGivesUp {
        daemon: Name,
        connection: u64,
    },
    AgentTimer {
        daemon: Name,
        connection: u64,
    },
    Arrival(Exchange),
    Answer(Answer),
    Broken {
        daemon: Name,
        connection: u64,
    },
    /// By now the producers run on their new owners: group, producer, owner.
    TakeoverDue {
        taken: Vec<(Name, Name, Name)>,
    },
    /// By now the producers of an aggregator that hangs run elsewhere.
    ReplacementDue {
        group: Name,
        hung: Name,
        hung_us: u64,
    },
    Fault(Fault),
    /// Something reaches the board from an instance.
    Call(Call),
    /// Something reaches an instance from the board, or by its own clock.
    Message(Message),
}

/// An instance of maestro.
#[derive(Debug, Default)]
pub(crate) struct Instance {
    controller: Option<Controller>,
    facts: BTreeMap<ConditionId, Condition>,
    agents: BTreeMap<Name, Agent>,
}

/// Commands on their way to a daemon.
#[derive(Debug)]
pub(crate) struct Exchange {
    pub(crate) instance: usize,
    pub(crate) daemon: Name,
    pub(crate) connection: u64,
    pub(crate) process: u32,
    pub(crate) batch: Batch,
    sent_us: u64,
}

/// What a daemon says to commands, on its way back.
#[derive(Debug)]
pub(crate) struct Answer {
    daemon: Name,
    connection: u64,
    process: u32,
    replies: Vec<Reply>,
    directory: Option<String>,
    sent_us: u64,
}

impl World {
    /// A world of empty daemons without a maestro.
    pub(crate) fn new(seed: u64, imitation: Imitation, cluster: Cluster) -> World {
        let mut random = StdRng::seed_from_u64(seed);
        let begin_us = BEGIN_US + random.random_range(0..SECOND_US);
        let host = |name: &Name| cluster.daemons[name].host.clone();
        let hosts: BTreeMap<Name, String> = cluster.daemons.keys().map(|name| (name.clone(), host(name))).collect();
        let names: Vec<&str> = hosts.values().map(String::as_str).collect();
        World {
            random,
            imitation,
            network: VirtualCluster::new(imitation, &names, begin_us),
            processes: hosts.keys().map(|name| (name.clone(), 1)).collect(),
            full_cluster: cluster.clone(),
            cluster: Arc::new(cluster),
            hosts,
            settings: Settings::default(),
            instance: 0,
            away: BTreeMap::new(),
            board: None,
            controller: None,
            facts: BTreeMap::new(),
            entries: CheckpointEntries::default(),
            former: BTreeMap::new(),
            carried_out: BTreeMap::new(),
            agents: BTreeMap::new(),
            queue: BTreeMap::new(),
            numbers: 0,
            cut: BTreeMap::new(),
            held: BTreeMap::new(),
            refusing: BTreeMap::new(),
            breaking: BTreeSet::new(),
            exemptions: Exemptions::default(),
            slow: BTreeMap::new(),
            at_this_moment: (0, 0),
            has_ended: false,
            history: History::default(),
            digest: Digest::from_env(),
        }
    }

    pub(crate) fn now_us(&self) -> u64 {
        self.network.now_us
    }

    /// The time as a controller is told it.
    pub(crate) fn now(&self) -> Now {
        Now::from_micros(self.now_us() - BEGIN_US, self.now_us())
    }

    /// Seconds since the world began, for messages.
    pub(crate) fn seconds(&self) -> f64 {
        (self.now_us() - BEGIN_US) as f64 / 1e6
    }

    pub(crate) fn random(&mut self, range: Range<u64>) -> u64 {
        self.random.random_range(range)
    }

    pub(crate) fn numbering(&self) -> Numbering {
        self.imitation.numbering()
    }

    pub(crate) fn is_of_main_line(&self) -> bool {
        self.imitation == Imitation::Main
    }

    pub(crate) fn host(&self, daemon: &Name) -> &str {
        &self.hosts[daemon]
    }

    pub(crate) fn process(&self, daemon: &Name) -> u32 {
        self.processes[daemon]
    }

    /// The controllers that run.
    fn controllers(&self) -> impl Iterator<Item = &Controller> {
        self.away.values().filter_map(|other| other.controller.as_ref()).chain(&self.controller)
    }

    /// Whether any maestro runs.
    pub(crate) fn is_maestro_up(&self) -> bool {
        self.controllers().next().is_some()
    }

    /// The controller that decides for a group.
    pub(crate) fn controller_of(&self, group: &Name) -> Option<&Controller> {
        let having = self.controllers().filter(|controller| controller.owners(group).is_some());
        having.min_by_key(|controller| controller.shard().is_suspended)
    }

    /// The status that operators get from the instance whose turn it is. It is empty if that instance does not run.
    pub(crate) fn status(&self) -> Status {
        let now = self.now();
        let status = self.controller.as_ref().map(|controller| controller.status(now)).unwrap_or_default();
        Status { findings: self.facts.values().cloned().collect(), ..status }
    }

    /// The controller of the instance whose turn it is.
    pub(crate) fn controller_here(&self) -> Option<&Controller> {
        self.controller.as_ref()
    }

    /// An agent of any instance for a daemon.
    pub(crate) fn agent_of(&self, daemon: &Name) -> Option<&Agent> {
        self.agents.get(daemon).or_else(|| self.away.values().find_map(|instance| instance.agents.get(daemon)))
    }

    /// How much the controller remembers, as the length of its description.
    pub(crate) fn controller_size(&self) -> usize {
        format!("{:?} {:?}", self.controller, self.away).len()
    }

    fn number(&mut self) -> u64 {
        self.numbers += 1;
        self.numbers
    }

    pub(crate) fn new_connection(&mut self) -> u64 {
        self.number()
    }

    pub(crate) fn new_session(&mut self) -> u64 {
        self.number()
    }

    pub(crate) fn at(&mut self, at_us: u64, happening: Happening) {
        let number = self.number();
        self.queue.insert((at_us, number), (self.instance, happening));
    }

    fn latency_us(&mut self) -> u64 {
        self.random.random_range(LATENCY_US)
    }

    /// Gives the turn to an instance.
    pub(crate) fn switch_to(&mut self, instance: usize) {
        if instance != self.instance {
            let there = self.away.remove(&instance).unwrap_or_default();
            let controller = std::mem::replace(&mut self.controller, there.controller);
            let agents = std::mem::replace(&mut self.agents, there.agents);
            let facts = std::mem::replace(&mut self.facts, there.facts);
            self.away.insert(self.instance, Instance { controller, facts, agents });
            self.instance = instance;
        }
    }

    /// All instances that there have been.
    pub(crate) fn instances(&self) -> Vec<usize> {
        self.away.keys().copied().chain([self.instance]).collect()
    }

    /// When a controller wants to be woken, and whose it is.
    fn next_wake(&self) -> Option<(u64, usize)> {
        let others = self.away.iter().map(|(instance, other)| (*instance, &other.controller));
        let running = others.chain([(self.instance, &self.controller)]);
        let running = running.filter(|(instance, _)| !self.is_paused(*instance));
        running
            .filter_map(|(instance, controller)| {
                Some((controller.as_ref()?.next_wake()?.as_micros() + BEGIN_US, instance))
            })
            .min()
    }
}

/// Time.
impl World {
    pub(crate) fn run_for(&mut self, us: u64) {
        self.run_until(self.now_us() + us);
    }

    /// Lets everything happen that does so up to this time.
    pub(crate) fn run_until(&mut self, end_us: u64) {
        loop {
            let by_queue = self.queue.keys().next().map(|(at_us, _)| *at_us);
            let by_controller = self.next_wake();
            let by_network = self.network.next_event_us();
            let next_us = by_queue.into_iter().chain(by_controller.map(|(at_us, _)| at_us)).chain(by_network).min();
            let Some(next_us) = next_us.filter(|next_us| *next_us <= end_us) else { break };
            let next_us = next_us.max(self.now_us());
            self.network.run_for(next_us - self.now_us());
            self.history.collected(self.network.samples.drain(..));
            self.count_moment();
            if by_queue.is_some_and(|at_us| at_us <= next_us) {
                if let Some((_, (instance, happening))) = self.queue.pop_first() {
                    self.switch_to(instance);
                    self.happen(happening);
                }
            } else if let Some((_, instance)) = by_controller.filter(|(at_us, _)| *at_us <= next_us) {
                self.switch_to(instance);
                self.conduct(Event::Wake);
            }
        }
        self.network.run_for(end_us - self.now_us());
        assert!(self.network.ended.is_empty(), "daemons have died: {:?}", self.network.ended);
    }

    fn count_moment(&mut self) {
        let now_us = self.now_us();
        let count = if self.at_this_moment.0 == now_us { self.at_this_moment.1 + 1 } else { 0 };
        self.at_this_moment = (now_us, count);
        assert!(count < MOST_AT_ONCE, "time stands still at {}", self.seconds());
    }

    fn happen(&mut self, happening: Happening) {
        let Some(happening) = self.unless_paused(happening) else { return };
        match happening {
            Happening::AgentConnects { daemon, connection } if self.is_current(&daemon, connection) => {
                self.agent_connects(&daemon);
            }
            Happening::AgentGivesUp { daemon, connection } if self.is_current(&daemon, connection) => {
                self.agent_gives_up(&daemon);
            }
            Happening::AgentTimer { daemon, connection } if self.is_current(&daemon, connection) => {
                self.agent_wakes(&daemon);
            }
            Happening::Answer(answer) if self.is_current(&answer.daemon, answer.connection) => self.take_answer(answer),
            Happening::Broken { daemon, connection } if self.is_current(&daemon, connection) => {
                self.agent_loses_connection(&daemon);
            }
            Happening::AgentConnects { .. }
            | Happening::AgentGivesUp { .. }
            | Happening::AgentTimer { .. }
            | Happening::Answer(_)
            | Happening::Broken { .. } => {}
            Happening::TakeoverDue { taken } => self.check_takeover(&taken),
            Happening::ReplacementDue { group, hung, hung_us } => self.check_replacement(&group, &hung, hung_us),
            Happening::Fault(fault) => self.suffer(fault),
            Happening::Call(call) => self.take_call(call),
            Happening::Message(message) => self.take_message(message),
            Happening::Arrival(exchange) => self.arrive(exchange),
        }
    }

    pub(crate) fn is_current(&self, daemon: &Name, connection: u64) -> bool {
        self.agents.get(daemon).is_some_and(|agent| agent.connection == connection)
    }
}
