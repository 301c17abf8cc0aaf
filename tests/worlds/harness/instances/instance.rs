//! Simulates one of several maestro instances: its lease, and the real coordinator, which decides what the instance may
//! do and which daemons it manages.

use std::collections::BTreeSet;

use maestro::config_store::{Absence, LiveMember, Topic};
use maestro::controller::{Bulletin, Event};
use maestro::ha::{
    Arrivals, Coordinator, CoordinatorActions, Liveness, PROBE_INTERVAL, Role, decode_bulletin, encode_bulletin,
};
use maestro::report::EventRecorder;
use maestro::util::Name;

use super::fake_etcd::{Call, FakeEtcd, LEASE_US};
use crate::harness::judgement::Rule;
use crate::harness::world::{MS_US, SECOND_US, SimEvent, World};

/// An instance stops sending changes this long before its lease can expire.
const MARGIN_US: u64 = LEASE_US / 6;
const RENEW_EVERY_US: u64 = LEASE_US / 6;
/// For this long after a daemon changes instances, commands from the previous and the new instance may overlap.
const OVERLAP_US: u64 = SECOND_US;

/// The coordination state of an instance.
#[derive(Debug)]
pub(crate) struct Member {
    process: u64,
    coordinator: Coordinator,
    /// The etcd revision at which the instance's lease was granted, or 0 without a lease.
    pub(crate) since_revision: i64,
    live: Vec<LiveMember>,
    /// No other instance can have taken over before this time.
    valid_until_us: u64,
    is_probing: bool,
    /// When the current read of the checkpoint ends.
    read_ends_us: u64,
}

/// A message to an instance, from etcd or from one of its own timers.
#[derive(Debug, Clone)]
pub(crate) enum Message {
    /// The next lease renewal is due.
    Renew { process: u64 },
    /// etcd confirms the lease and lists the live members.
    Alive { process: u64, since_revision: i64, live: Vec<LiveMember>, sent_us: u64 },
    /// etcd reports that the lease has expired.
    LeaseExpired { process: u64 },
    /// An instance has joined or left.
    MembersChanged,
    /// An instance has written a topic, or the topic was deleted.
    Published { publisher: usize, topic: Topic, text: Option<String> },
    /// The read of the checkpoint entries of newly assigned daemons ends.
    CheckpointRead { process: u64, daemons: BTreeSet<Name>, at_us: u64 },
    /// The next probe of the daemons that the instance gave up as unreachable is due.
    Probe { process: u64 },
    /// The instance's lease may have expired.
    Review,
}

impl Member {
    fn liveness(&self, now_us: u64) -> Liveness {
        let is_valid = self.since_revision > 0 && now_us < self.valid_until_us;
        let doubt = (!is_valid).then(|| Absence::Unknown("the board was not reached in time".to_owned()));
        Liveness { since_revision: self.since_revision, live: self.live.clone(), doubt }
    }
}

impl World {
    /// Starts `count` instances that share a new fake etcd.
    pub(crate) fn start_instances(&mut self, count: usize) {
        self.etcd = Some(FakeEtcd::new(count));
        for instance in 1..=count {
            self.start_instance(instance);
        }
    }

    pub(crate) fn start_instance(&mut self, instance: usize) {
        self.switch_to(instance);
        if self.controller_here().is_some() {
            return;
        }
        let (process, now_us) = (self.new_session(), self.now_us());
        let names = self.etcd().names.clone();
        let me = names[instance - 1].clone();
        let member = Member {
            process,
            coordinator: Coordinator::new(names, me, String::new(), EventRecorder::default()),
            since_revision: 0,
            live: Vec::new(),
            valid_until_us: 0,
            is_probing: false,
            read_ends_us: 0,
        };
        self.etcd().members.insert(instance, member);
        self.start_maestro();
        self.send_all_published(instance);
        self.at(now_us, SimEvent::Message(Message::Renew { process }));
    }

    /// Stops an instance. If `resigns` is set, the instance shuts down cleanly and revokes its lease.
    pub(crate) fn stop_instance(&mut self, instance: usize, resigns: bool) {
        self.switch_to(instance);
        if self.controller_here().is_none() {
            return;
        }
        self.stop_maestro();
        self.etcd().members.remove(&instance);
        self.etcd().paused.remove(&instance);
        self.record_management();
        if resigns && self.etcd().reaches(instance) {
            self.end_lease(instance);
        }
    }

    pub(crate) fn pause(&mut self, instance: usize) {
        self.etcd().paused.entry(instance).or_default();
    }

    /// Resumes a paused instance and delivers its queued events.
    pub(crate) fn wake(&mut self, instance: usize) {
        self.switch_to(instance);
        for sim_event in self.etcd().paused.remove(&instance).unwrap_or_default() {
            self.at(self.now_us(), sim_event);
        }
    }

    pub(crate) fn is_paused(&self, instance: usize) -> bool {
        self.etcd.as_ref().is_some_and(|etcd| etcd.paused.contains_key(&instance))
    }

    /// Queues the event if the current instance is paused and would have to handle it. Otherwise returns the event.
    pub(crate) fn unless_paused(&mut self, sim_event: SimEvent) -> Option<SimEvent> {
        let instance = self.instance;
        let is_its_own = matches!(
            sim_event,
            SimEvent::AgentConnects { .. }
                | SimEvent::AgentTimer { .. }
                | SimEvent::Answer(_)
                | SimEvent::BatchDue
                | SimEvent::Broken { .. }
                | SimEvent::Message(_)
        );
        if !is_its_own || !self.is_paused(instance) {
            return Some(sim_event);
        }
        self.etcd().paused.entry(instance).or_default().push(sim_event);
        None
    }

    fn member(&mut self) -> Option<&mut Member> {
        let instance = self.instance;
        self.etcd.as_mut()?.members.get_mut(&instance)
    }

    /// Returns the current instance's state, unless `process` has stopped or been replaced.
    fn member_of(&mut self, process: u64) -> Option<&mut Member> {
        self.member().filter(|member| member.process == process)
    }

    /// Handles a message to the current instance.
    pub(crate) fn take_message(&mut self, message: Message) {
        let now_us = self.now_us();
        match message {
            Message::Renew { process } => {
                let Some(member) = self.member_of(process) else { return };
                let since_revision = member.since_revision;
                self.call(Call::Renew { process, since_revision, sent_us: now_us });
                self.at(now_us + RENEW_EVERY_US, SimEvent::Message(Message::Renew { process }));
            }
            Message::MembersChanged => {
                let Some(member) = self.member() else { return };
                let (process, since_revision) = (member.process, member.since_revision);
                self.call(Call::Renew { process, since_revision, sent_us: now_us });
            }
            Message::Alive { process, since_revision, live, sent_us } => {
                let Some(member) = self.member_of(process) else { return };
                let valid_until_us = sent_us + LEASE_US - MARGIN_US;
                (member.since_revision, member.live) = (since_revision, live);
                member.valid_until_us = member.valid_until_us.max(valid_until_us);
                self.at(valid_until_us, SimEvent::Message(Message::Review));
            }
            Message::LeaseExpired { process } => {
                let Some(member) = self.member_of(process) else { return };
                (member.since_revision, member.valid_until_us) = (0, 0);
            }
            Message::Published { publisher, topic, text } => self.on_published(publisher, topic, text),
            Message::CheckpointRead { process, daemons, at_us } => {
                let mut entries = self.entries.clone();
                entries.daemons.retain(|daemon, _| daemons.contains(daemon));
                let Some(member) = self.member_of(process).filter(|member| member.read_ends_us == at_us) else {
                    return;
                };
                for event in member.coordinator.adopt_checkpoint(entries) {
                    self.deliver_event(event);
                }
            }
            Message::Probe { process } => self.probe_daemons(process),
            Message::Review => {}
        }
        self.review_peers();
    }

    fn on_published(&mut self, publisher: usize, topic: Topic, text: Option<String>) {
        let name = self.etcd().names[publisher - 1].clone();
        let Some(member) = self.member() else { return };
        let value = text.map(|text| serde_json::from_str::<serde_json::Value>(&text).unwrap());
        if topic == Topic::Itself {
            member.coordinator.on_member_record(&name, value.map(|value| serde_json::from_value(value).unwrap()));
        } else if let Some(bulletin) = decode_bulletin(&name, topic, value) {
            self.deliver_event(Event::Published { member: name, bulletin });
        }
    }

    /// Passes the initial shard to a new controller, which must first learn that it may not act yet.
    pub(crate) fn send_initial_shard(&mut self) {
        if let Some(standing) = self.member().map(|member| member.coordinator.shard_event()) {
            self.handle(standing);
        }
    }

    /// Passes the configuration to the coordinator. The controller has already received it.
    pub(crate) fn configure_peers(&mut self) {
        let cluster = self.described_cluster();
        if let Some(member) = self.member() {
            member.coordinator.configure(&cluster);
            self.review_peers();
        }
    }

    /// Updates the coordinator before the controller receives `events`, so that the controller gets any shard change
    /// first.
    pub(crate) fn update_coordinator<'e>(&mut self, events: impl IntoIterator<Item = &'e Event>) {
        if let Some(member) = self.member() {
            for event in events {
                member.coordinator.on_event(event);
            }
            self.review_peers();
        }
    }

    /// Runs the coordinator and executes its actions: controller events, etcd writes, checkpoint reads and probes.
    fn review_peers(&mut self) {
        let now_us = self.now_us();
        let Some(member) = self.member() else { return };
        let process = member.process;
        let CoordinatorActions { events, statement, arrivals } = member.coordinator.review(&member.liveness(now_us));
        let since_revision = member.coordinator.since_revision();
        if !member.coordinator.probe_targets().is_empty() && !std::mem::replace(&mut member.is_probing, true) {
            let at_us = now_us + u64::try_from(PROBE_INTERVAL.as_micros()).unwrap();
            self.at(at_us, SimEvent::Message(Message::Probe { process }));
        }
        if let Some(statement) = statement {
            let text = serde_json::to_string(&statement).unwrap();
            self.call(Call::Publish { since_revision, topic: Topic::Itself, text: Some(text) });
        }
        if let Some(Arrivals { daemons, delay }) = arrivals {
            let at_us = now_us + u64::try_from(delay.as_micros()).unwrap() + self.jitter(MS_US..60 * MS_US);
            self.member().unwrap().read_ends_us = at_us;
            self.at(at_us, SimEvent::Message(Message::CheckpointRead { process, daemons, at_us }));
        }
        for event in events {
            self.history.log(now_us, || format!("*** {}: {}", self.instance, self.current_role()));
            self.handle(event);
        }
    }

    fn current_role(&self) -> String {
        let member = self.etcd.as_ref().and_then(|etcd| etcd.members.get(&self.instance));
        member.map_or_default(|member| member.coordinator.role().to_string())
    }

    /// Probes the daemons for an instance that could reach none of them. The next review acts on the result.
    fn probe_daemons(&mut self, process: u64) {
        let instance = self.instance;
        let sees = !self.etcd().blind.contains(&instance);
        let Some(member) = self.member_of(process) else { return };
        member.is_probing = false;
        let hosts = member.coordinator.probe_targets();
        let is_reached = sees && hosts.iter().any(|(host, _)| !self.network.is_silent(host));
        if let Some(member) = self.member_of(process).filter(|_| !hosts.is_empty()) {
            member.coordinator.on_probe_result(is_reached);
        }
    }

    /// Publishes a bulletin for the other instances.
    pub(crate) fn publish_bulletin(&mut self, bulletin: Bulletin) {
        let Some(member) = self.member() else { return };
        let since_revision = member.coordinator.since_revision();
        let (topic, mut value) = encode_bulletin(bulletin);
        if self.etcd().drops_packed_reports {
            value.as_mut().and_then(|value| value.as_object_mut()?.remove("packed"));
        }
        self.call(Call::Publish { since_revision, topic, text: value.map(|value| value.to_string()) });
    }

    /// Checks that a controller requests changes only while it is not suspended, and only for its own daemons or those
    /// removed from the configuration. [`World::check_sending`] checks separately whether the changes may still be
    /// sent.
    pub(crate) fn check_order(&mut self, daemon: &Name) {
        let Some(shard) = self.controller_here().map(|controller| controller.shard().clone()) else { return };
        let (instance, is_configured) = (self.instance, self.cluster.daemons.contains_key(daemon));
        if shard.is_suspended {
            self.violation(
                Rule::UnauthorizedCommand,
                format!("{instance} orders something for {daemon} while it is suspended"),
            );
        } else if is_configured && !shard.has(daemon) {
            self.violation(
                Rule::UnauthorizedCommand,
                format!("{instance} orders something for {daemon}, which is not its own"),
            );
        }
    }

    /// Returns whether the current instance believes that it may send changes.
    pub(crate) fn may_send(&mut self) -> bool {
        let now_us = self.now_us();
        let is_alone = self.etcd.is_none();
        self.member().map_or(is_alone, |member| {
            now_us < member.valid_until_us && member.coordinator.active_revision() == Some(member.since_revision)
        })
    }

    /// Checks that the current instance may send changes to `daemon`: it has a lease and quorum, and no other instance
    /// is sending to that daemon.
    pub(crate) fn check_sending(&mut self, daemon: &Name) {
        let (instance, now_us, started_us) = (self.instance, self.now_us(), self.history.maestro_started_us);
        let Some(since_revision) = self.member().map(|member| member.since_revision) else { return };
        // An edit of the samplers also moves some to another instance.
        let configured_us = self.history.configured_us;
        let etcd = self.etcd();
        let is_long = |since_us: Option<u64>| since_us.is_some_and(|since_us| now_us > since_us + LEASE_US);
        let has_quorum = !is_long(etcd.few_since_us) && !is_long(etcd.down_since_us);
        let holds_lease = etcd.has_lease(instance, since_revision);
        let changed_us = etcd.shared_us.max(started_us).max(configured_us);
        let before = etcd.commanders.insert(daemon.clone(), (instance, now_us));
        if !holds_lease {
            self.violation(Rule::UnauthorizedCommand, format!("{instance} sends to {daemon} without a lease"));
        }
        if !has_quorum {
            self.violation(Rule::UnauthorizedCommand, format!("{instance} sends to {daemon} without quorum"));
        }
        if let Some((other, last_us)) = before
            && other != instance
            && (now_us < last_us + OVERLAP_US && last_us > changed_us + OVERLAP_US)
        {
            self.violation(Rule::UnauthorizedCommand, format!("{instance} sends to {daemon}, and so does {other}"));
        }
    }

    /// Returns why a running instance reports itself as inactive, if it does.
    pub(crate) fn inactivity_of(&mut self, instance: usize) -> Option<String> {
        let now_us = self.now_us();
        let member = &self.etcd().members[&instance];
        let (me, all) = member.coordinator.maestros(&member.liveness(now_us));
        all.into_iter().find(|each| each.name == me)?.suspended
    }

    /// Returns the role of `instance`, or `None` if it is not running.
    pub(crate) fn role_of(&mut self, instance: usize) -> Option<Role> {
        Some(self.etcd().members.get(&instance)?.coordinator.role())
    }
}
