//! The simulation harness. A world runs the controller against simulated daemons on a virtual clock, and models the
//! agents' connections and injected faults.
//!
//! The seed of a world determines only its latencies. Events run in a fixed order, so every failure is reproducible.

mod batches;
mod control;
mod disturbances;
mod exchanges;
mod files;
mod interruptions;
mod own_samplers;
mod topology;
mod wanted;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use maestro::agent::Batch;
use maestro::config::model::{Cluster, Exemptions, MessagingService};
use maestro::controller::{CheckpointEntries, CheckpointWrite, Controller, Event, Now, Rebalance, Settings};
use maestro::desired::Inventory;
use maestro::ldmsd::decomposition::Decompositions;
use maestro::ldmsd::{Command, Numbering, Verb};
use maestro::report::status::Status;
use maestro::report::{Condition, ConditionId};
use maestro::simulation::VirtualCluster;
use maestro::simulation::daemon::{LdmsVersion, Reply};
use maestro::util::Name;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use self::batches::Inbox;
pub(crate) use self::interruptions::Interruption;
pub(crate) use self::own_samplers::Samplers;
use super::agents::{Agent, HostService};
use super::bystanders::Bystander;
use super::costs::Costs;
use super::cuts::Cut;
use super::digest::Digest;
use super::history::History;
use super::variants::Variant;
use crate::harness::instances::fake_etcd::{Call, FakeEtcd};
use crate::harness::instances::instance::Message;

pub(crate) const MS_US: u64 = 1_000;
pub(crate) const SECOND_US: u64 = 1_000_000;
/// The wall-clock time at which the clock of traces and messages shows 0. A world starts within the next second.
pub(crate) const BEGIN_US: u64 = 1_795_328_000 * SECOND_US;
/// The one-way latency between maestro and a daemon.
const LATENCY_US: Range<u64> = 100..2_500;
/// The error code (EINVAL) of an injected refusal.
pub(crate) const REFUSAL: i32 = 22;
/// The limit of events at one instant. Reaching it means that the controller is in an endless loop.
const MAX_EVENTS_PER_INSTANT: usize = 10_000;

/// Rewrites the text of a successful response, given its verb, or `dir` for the directory.
pub(crate) type Rewording = Arc<dyn Fn(&str, &mut String) + Send + Sync>;

pub(crate) struct World {
    /// The generator of latencies and jitter. Its draws depend on the traffic, so no fault may come from it.
    latencies: StdRng,
    imitation: LdmsVersion,
    pub(crate) network: VirtualCluster,
    pub(crate) variant: Variant,
    samplers: Samplers,
    /// The cluster that the site runs. maestro is given [`World::described_cluster`].
    pub(crate) cluster: Arc<Cluster>,
    /// `cluster` with the producers under which its daemons advertise themselves. maestro has no part in it.
    pub(crate) topology: Arc<Cluster>,
    /// `topology` with the offsets and the producer expressions that the configuration leaves implicit.
    pub(super) resolved: Arc<Cluster>,
    /// The cluster with all its samplers, including those that are currently removed from the configuration.
    pub(crate) full_cluster: Cluster,
    /// The host of each daemon, which identifies the daemon in the virtual cluster.
    pub(super) hosts: BTreeMap<Name, String>,
    /// How often each daemon has been started. The count serves as its process ID.
    processes: BTreeMap<Name, u32>,
    pub(crate) settings: Settings,
    /// The decomposition files on maestro's host.
    pub(crate) decompositions: Decompositions,
    /// The current instance. `controller`, `conditions` and `agents` belong to it; the other instances are kept in `other_instances`.
    pub(crate) instance: usize,
    pub(crate) other_instances: BTreeMap<usize, Instance>,
    /// The fake etcd, if the world has several instances.
    pub(crate) etcd: Option<FakeEtcd>,
    controller: Option<Controller>,
    /// The checkpoint, which survives a restart of maestro.
    pub(crate) entries: CheckpointEntries,
    /// The writes that have not reached the checkpoint; `None` if each arrives at once.
    unwritten: Option<Vec<CheckpointWrite>>,
    is_checkpoint_failing: bool,
    conditions: BTreeMap<ConditionId, Condition>,
    /// The objects that daemons may still have from previous configurations, as far as the running maestro can know.
    previous_objects: BTreeMap<Name, Inventory>,
    /// The commands that each daemon's current process has executed successfully, from any client.
    pub(crate) executed: BTreeMap<Name, Vec<Command>>,
    pub(crate) agents: BTreeMap<Name, Agent>,
    /// The scheduled events and their instances, by time and sequence number.
    queue: BTreeMap<(u64, u64), (usize, SimEvent)>,
    numbers: u64,
    /// Daemons that maestro cannot reach. The value is true if connections are refused, and false if they time out.
    pub(crate) out_of_reach: BTreeMap<Name, bool>,
    pub(crate) cuts: Vec<Cut>,
    /// Batches that reached a hung daemon and are executed when it resumes.
    held: BTreeMap<Name, Vec<Exchange>>,
    pub(crate) refusing: BTreeMap<Name, Verb>,
    /// The daemons whose next batch breaks, each with the number that chooses the position.
    breaking: BTreeMap<Name, u64>,
    /// The planned interruption, and the number of changing commands before it.
    interruption: Option<(usize, Interruption)>,
    /// The drains and pauses that operators have set.
    pub(crate) exemptions: Exemptions,
    /// The additional delay of each slow daemon's reply to a batch, in microseconds.
    pub(crate) slow: BTreeMap<Name, u64>,
    /// How long the `config` of each of these plugins takes, in microseconds.
    pub(crate) slow_configs: BTreeMap<&'static str, u64>,
    /// The daemons whose build of LDMS words its responses differently.
    pub(crate) rewordings: BTreeMap<Name, Rewording>,
    pub(super) costs: Costs,
    /// The service that is missing on maestro's own host, so that no new connection succeeds.
    pub(crate) missing_service: Option<HostService>,
    /// How long the report of a sampler waits for the controller.
    pub(crate) report_delay_us: u64,
    /// The same for the reports of aggregators.
    pub(crate) aggregator_delay_us: u64,
    /// The simulator's reason for a crash that the scenario provokes, and that maestro cannot avoid.
    pub(crate) expected_crash: Option<&'static str>,
    /// How long a report waits for further ones. With 0, the controller steps after each report.
    batch_us: u64,
    /// The waiting reports, by instance.
    inboxes: BTreeMap<usize, Inbox>,
    /// How far the clock of maestro's host is ahead of those of the daemons.
    pub(crate) clock_error_us: i64,
    at_this_moment: (u64, usize),
    pub(crate) has_ended: bool,
    pub(crate) history: History,
    pub(super) digest: Option<Digest>,
}

/// A scheduled simulation event.
#[derive(Debug)]
pub(crate) enum SimEvent {
    AgentConnects {
        daemon: Name,
        connection: u64,
    },
    ConnectTimeout {
        daemon: Name,
        connection: u64,
    },
    HandshakeTimeout {
        daemon: Name,
        connection: u64,
    },
    AgentTimer {
        daemon: Name,
        connection: u64,
    },
    Arrival(Exchange),
    Answer(Answer),
    /// An agent reads the metric names of a set.
    LookUp {
        daemon: Name,
        set: String,
    },
    /// An agent reads how many bytes a store has written.
    ReadWritten {
        daemon: Name,
        set: String,
    },
    /// An agent reads the message counts.
    Count {
        daemon: Name,
        services: Vec<MessagingService>,
    },
    Broken {
        daemon: Name,
        connection: u64,
    },
    /// The deadline by which these producers must run on their new owners. Each entry is (group, producer, owner).
    TakeoverDue {
        taken: Vec<(Name, Name, Name)>,
    },
    /// The deadline by which the producers of a hung aggregator must run on other aggregators.
    ReplacementDue {
        group: Name,
        hung: Name,
        hung_us: u64,
    },
    /// The fault of a second tree begins.
    Bystander(Bystander),
    /// A report reaches a controller that is behind.
    LateReport(Event),
    /// A busy controller takes the reports that have waited.
    BatchDue,
    /// A request from an instance reaches etcd.
    Call(Call),
    /// An instance receives a message from etcd or from one of its own timers.
    Message(Message),
}

/// The state of a maestro instance other than the current one.
#[derive(Debug, Default)]
pub(crate) struct Instance {
    controller: Option<Controller>,
    conditions: BTreeMap<ConditionId, Condition>,
    agents: BTreeMap<Name, Agent>,
}

/// A batch of commands in transit to a daemon.
#[derive(Debug)]
pub(crate) struct Exchange {
    pub(crate) instance: usize,
    pub(crate) daemon: Name,
    pub(crate) connection: u64,
    pub(crate) process: u32,
    pub(crate) batch: Batch,
    sent_us: u64,
    /// The daemon has finished the work that it had when the batch arrived.
    has_waited: bool,
}

/// A daemon's replies to a batch, in transit to the agent.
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
    /// Creates a world in which the daemons are unconfigured and maestro is not running.
    pub(crate) fn new(seed: u64, imitation: LdmsVersion, cluster: Cluster) -> World {
        World::in_variant(seed, imitation, Variant::choose(seed), cluster)
    }

    pub(crate) fn in_variant(seed: u64, imitation: LdmsVersion, variant: Variant, cluster: Cluster) -> World {
        let cluster = variant.rewrite(cluster);
        let mut latencies = StdRng::seed_from_u64(seed);
        let begin_us = BEGIN_US + latencies.random_range(0..SECOND_US);
        let host = |name: &Name| cluster.daemons[name].host.clone();
        let hosts: BTreeMap<Name, String> = cluster.daemons.keys().map(|name| (name.clone(), host(name))).collect();
        let names: Vec<&str> = hosts.values().map(String::as_str).collect();
        let mut network = VirtualCluster::new(imitation, &names, begin_us);
        network.host_names = names.iter().map(|host| ((*host).to_owned(), variant.host_name(host))).collect();
        let rebalance = if variant == Variant::Sets { Rebalance::Sets } else { Rebalance::default() };
        let mut world = World {
            latencies,
            imitation,
            network,
            variant,
            samplers: Samplers::default(),
            topology: Arc::default(),
            resolved: Arc::default(),
            processes: hosts.keys().map(|name| (name.clone(), 1)).collect(),
            full_cluster: cluster.clone(),
            cluster: Arc::new(cluster),
            hosts,
            settings: Settings { rebalance, ..Settings::default() },
            decompositions: Decompositions::new(),
            instance: 0,
            other_instances: BTreeMap::new(),
            etcd: None,
            controller: None,
            conditions: BTreeMap::new(),
            entries: CheckpointEntries::default(),
            unwritten: None,
            is_checkpoint_failing: false,
            previous_objects: BTreeMap::new(),
            executed: BTreeMap::new(),
            agents: BTreeMap::new(),
            queue: BTreeMap::new(),
            numbers: 0,
            out_of_reach: BTreeMap::new(),
            cuts: Vec::new(),
            held: BTreeMap::new(),
            refusing: BTreeMap::new(),
            breaking: BTreeMap::new(),
            interruption: None,
            exemptions: Exemptions::default(),
            slow: BTreeMap::new(),
            slow_configs: BTreeMap::new(),
            rewordings: BTreeMap::new(),
            costs: Costs::new(),
            missing_service: None,
            report_delay_us: 0,
            aggregator_delay_us: 0,
            expected_crash: None,
            batch_us: 0,
            inboxes: BTreeMap::new(),
            clock_error_us: 0,
            at_this_moment: (0, 0),
            has_ended: false,
            history: History::default(),
            digest: Digest::from_env(),
        };
        world
            .history
            .log(begin_us, || format!("*** a new world: LDMS {imitation:?}, variant {variant:?}, latencies {seed}"));
        world.update_topology();
        world.record_management();
        world
    }

    pub(crate) fn now_us(&self) -> u64 {
        self.network.now_us
    }

    /// Returns the current time in the form that the controller takes.
    pub(crate) fn now(&self) -> Now {
        Now::from_micros(self.now_us() - BEGIN_US, self.now_us().saturating_add_signed(self.clock_error_us))
    }

    /// Returns the seconds since the world started, for use in messages.
    pub(crate) fn seconds(&self) -> f64 {
        World::seconds_at(self.now_us())
    }

    pub(crate) fn seconds_at(time_us: u64) -> f64 {
        (time_us - BEGIN_US) as f64 / 1e6
    }

    pub(super) fn jitter(&mut self, range: Range<u64>) -> u64 {
        self.latencies.random_range(range)
    }

    pub(crate) fn numbering(&self) -> Numbering {
        self.imitation.numbering()
    }

    pub(crate) fn is_development_branch(&self) -> bool {
        self.imitation == LdmsVersion::Main
    }

    pub(crate) fn host(&self, daemon: &Name) -> &str {
        &self.hosts[daemon]
    }

    pub(crate) fn process(&self, daemon: &Name) -> u32 {
        self.processes[daemon]
    }

    /// Returns the controllers of all running instances.
    fn controllers(&self) -> impl Iterator<Item = &Controller> {
        self.other_instances.values().filter_map(|other| other.controller.as_ref()).chain(&self.controller)
    }

    /// Returns whether any maestro instance is running.
    pub(crate) fn is_maestro_up(&self) -> bool {
        self.controllers().next().is_some()
    }

    /// Returns the controller that manages `group`, preferring one that is not suspended.
    pub(crate) fn controller_of(&self, group: &Name) -> Option<&Controller> {
        let having = self.controllers().filter(|controller| controller.owners(group).is_some());
        having.min_by_key(|controller| controller.shard().is_suspended)
    }

    /// Returns the status that the current instance reports. The status is empty if that instance is not running.
    pub(crate) fn status(&self) -> Status {
        let now = self.now();
        let status = self.controller.as_ref().map_or_default(|controller| controller.status(now));
        Status { findings: self.conditions.values().cloned().collect(), ..status }
    }

    /// Returns the controller of the current instance.
    pub(crate) fn controller_here(&self) -> Option<&Controller> {
        self.controller.as_ref()
    }

    /// Returns an agent for `daemon` from any instance.
    pub(crate) fn agent_of(&self, daemon: &Name) -> Option<&Agent> {
        self.agents
            .get(daemon)
            .or_else(|| self.other_instances.values().find_map(|instance| instance.agents.get(daemon)))
    }

    /// Estimates the memory use of all controllers as the length of their `Debug` output.
    pub(crate) fn controller_size(&self) -> usize {
        format!("{:?} {:?}", self.controller, self.other_instances).len()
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

    pub(crate) fn at(&mut self, at_us: u64, sim_event: SimEvent) {
        let number = self.number();
        self.queue.insert((at_us, number), (self.instance, sim_event));
    }

    fn latency_us(&mut self) -> u64 {
        self.jitter(LATENCY_US)
    }

    /// Makes `instance` the current instance.
    pub(crate) fn switch_to(&mut self, instance: usize) {
        if instance != self.instance {
            let there = self.other_instances.remove(&instance).unwrap_or_default();
            let controller = std::mem::replace(&mut self.controller, there.controller);
            let agents = std::mem::replace(&mut self.agents, there.agents);
            let conditions = std::mem::replace(&mut self.conditions, there.conditions);
            self.other_instances.insert(self.instance, Instance { controller, conditions, agents });
            self.instance = instance;
        }
    }

    /// Returns all instances, including stopped ones.
    pub(crate) fn instances(&self) -> Vec<usize> {
        self.other_instances.keys().copied().chain([self.instance]).collect()
    }

    /// Returns the earliest time at which a controller must be woken, and that controller's instance.
    fn next_wake(&self) -> Option<(u64, usize)> {
        let others = self.other_instances.iter().map(|(instance, other)| (*instance, &other.controller));
        let running = others.chain([(self.instance, &self.controller)]);
        let running =
            running.filter(|(instance, _)| !self.is_paused(*instance) && !self.has_waiting_reports(*instance));
        running
            .filter_map(|(instance, controller)| {
                Some((controller.as_ref()?.next_wake()?.as_micros() + BEGIN_US, instance))
            })
            .min()
    }
}

/// The event loop.
impl World {
    pub(crate) fn run_for(&mut self, us: u64) {
        self.run_until(self.now_us() + us);
    }

    /// Processes all events up to and including `end_us`.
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
            self.history.stored(&self.network.rows);
            self.judge_crashes();
            self.count_moment();
            self.digest_reports();
            if by_queue.is_some_and(|at_us| at_us <= next_us) {
                if let Some((_, (instance, sim_event))) = self.queue.pop_first() {
                    self.switch_to(instance);
                    self.dispatch(sim_event);
                }
            } else if let Some((_, instance)) = by_controller.filter(|(at_us, _)| *at_us <= next_us) {
                self.switch_to(instance);
                self.deliver_event(Event::Wake);
            }
        }
        self.network.run_for(end_us - self.now_us());
        self.judge_crashes();
    }

    fn count_moment(&mut self) {
        let now_us = self.now_us();
        let count = if self.at_this_moment.0 == now_us { self.at_this_moment.1 + 1 } else { 0 };
        self.at_this_moment = (now_us, count);
        assert!(count < MAX_EVENTS_PER_INSTANT, "time stands still at {}", self.seconds());
    }

    fn dispatch(&mut self, sim_event: SimEvent) {
        let Some(sim_event) = self.unless_paused(sim_event) else { return };
        match sim_event {
            SimEvent::AgentConnects { daemon, connection } if self.is_current(&daemon, connection) => {
                self.agent_connects(&daemon);
            }
            SimEvent::ConnectTimeout { daemon, connection } if self.is_current(&daemon, connection) => {
                self.agent_connect_times_out(&daemon);
            }
            SimEvent::HandshakeTimeout { daemon, connection } if self.is_current(&daemon, connection) => {
                self.agent_handshake_times_out(&daemon);
            }
            SimEvent::AgentTimer { daemon, connection } if self.is_current(&daemon, connection) => {
                self.agent_wakes(&daemon);
            }
            SimEvent::Answer(answer) if self.is_current(&answer.daemon, answer.connection) => self.take_answer(answer),
            SimEvent::Broken { daemon, connection } if self.is_current(&daemon, connection) => {
                self.agent_loses_connection(&daemon);
            }
            SimEvent::AgentConnects { .. }
            | SimEvent::ConnectTimeout { .. }
            | SimEvent::HandshakeTimeout { .. }
            | SimEvent::AgentTimer { .. }
            | SimEvent::Answer(_)
            | SimEvent::Broken { .. } => {}
            SimEvent::TakeoverDue { taken } => self.check_takeover(&taken),
            SimEvent::ReplacementDue { group, hung, hung_us } => self.check_replacement(&group, &hung, hung_us),
            SimEvent::Count { daemon, services } => self.count_messages(daemon, &services),
            SimEvent::LookUp { daemon, set } => self.look_up(daemon, &set),
            SimEvent::ReadWritten { daemon, set } => self.read_written(daemon, &set),
            SimEvent::LateReport(event) => self.deliver_event(event),
            SimEvent::BatchDue => self.deliver_batch(),
            SimEvent::Bystander(bystander) => self.break_second_tree(bystander),
            SimEvent::Call(call) => self.take_call(call),
            SimEvent::Message(message) => self.take_message(message),
            SimEvent::Arrival(exchange) => self.arrive(exchange),
        }
    }

    pub(crate) fn is_current(&self, daemon: &Name, connection: u64) -> bool {
        self.agents.get(daemon).is_some_and(|agent| agent.connection == connection)
    }
}
