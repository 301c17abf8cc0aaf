//! Simulates one of several maestro instances: its lease, and the real coordinator, which decides what the instance may
//! do and which daemons it manages.

use maestro::config_store::{Absence, LiveMember, Topic};
use maestro::controller::{CheckpointEntries, Event, SourceView};
use maestro::ha::{Coordinator, CoordinatorActions, Liveness, PROBE_INTERVAL, Role};
use maestro::report::EventRecorder;
use maestro::util::Name;

use super::fake_etcd::{Call, FakeEtcd, LEASE_US};
use crate::harness::world::{Happening, MS_US, SECOND_US, World};

/// So much before a lease may end an instance stops by itself.
const MARGIN_US: u64 = LEASE_US / 6;
const RENEW_EVERY_US: u64 = LEASE_US / 6;
/// An instance that gets a daemon from another may send a command while the other's is on its way.
const OVERLAP_US: u64 = SECOND_US;

/// What an instance knows beside its controller.
#[derive(Debug)]
pub(crate) struct Member {
    process: u64,
    coordinator: Coordinator,
    /// Its life; 0 for none.
    pub(crate) since_revision: i64,
    live: Vec<LiveMember>,
    /// Until when no other can have taken its place.
    valid_until_us: u64,
    is_trying: bool,
}

/// What reaches an instance, from the board or by its own clock.
#[derive(Debug, Clone)]
pub(crate) enum Message {
    /// It gives the next sign of life.
    Renew { process: u64 },
    /// The board says that it is alive, and who else is.
    Alive { process: u64, since_revision: i64, live: Vec<LiveMember>, sent_us: u64 },
    /// The board has given it up.
    GivenUp { process: u64 },
    /// Somebody came or went.
    Look,
    /// Another instance has published something, or what it had published is gone.
    Published { publisher: usize, topic: Topic, text: Option<String> },
    /// The notes on the daemons that come to it have been read.
    Notes { process: u64, entries: Box<CheckpointEntries> },
    /// It tries to reach the daemons that it has given up.
    Try { process: u64 },
    /// Its lease may have run out.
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
    /// Starts so many instances, which know of each other.
    pub(crate) fn start_instances(&mut self, count: usize) {
        self.board = Some(FakeEtcd::new(count));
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
        let names = self.board().names.clone();
        let me = names[instance - 1].clone();
        let member = Member {
            process,
            coordinator: Coordinator::new(names, me, String::new(), EventRecorder::default()),
            since_revision: 0,
            live: Vec::new(),
            valid_until_us: 0,
            is_trying: false,
        };
        self.board().members.insert(instance, member);
        self.start_maestro();
        self.tell_everything(instance);
        self.at(now_us, Happening::Message(Message::Renew { process }));
    }

    /// An instance ends; one that does so by itself gives its lease back.
    pub(crate) fn stop_instance(&mut self, instance: usize, resigns: bool) {
        self.switch_to(instance);
        if self.controller_here().is_none() {
            return;
        }
        self.stop_maestro();
        self.board().members.remove(&instance);
        self.board().paused.remove(&instance);
        if resigns && self.board().reaches(instance) {
            self.end_lease(instance);
        }
    }

    pub(crate) fn pause(&mut self, instance: usize) {
        self.board().paused.entry(instance).or_default();
    }

    /// An instance goes on, with all that has come meanwhile.
    pub(crate) fn wake(&mut self, instance: usize) {
        self.switch_to(instance);
        for happening in self.board().paused.remove(&instance).unwrap_or_default() {
            self.at(self.now_us(), happening);
        }
    }

    pub(crate) fn is_paused(&self, instance: usize) -> bool {
        self.board.as_ref().is_some_and(|board| board.paused.contains_key(&instance))
    }

    /// What happens to an instance that sleeps happens when it goes on.
    pub(crate) fn unless_paused(&mut self, happening: Happening) -> Option<Happening> {
        let instance = self.instance;
        let is_its_own = matches!(
            happening,
            Happening::AgentConnects { .. }
                | Happening::AgentTimer { .. }
                | Happening::Answer(_)
                | Happening::Broken { .. }
                | Happening::Message(_)
        );
        if !is_its_own || !self.is_paused(instance) {
            return Some(happening);
        }
        self.board().paused.entry(instance).or_default().push(happening);
        None
    }

    fn member(&mut self) -> Option<&mut Member> {
        let instance = self.instance;
        self.board.as_mut()?.members.get_mut(&instance)
    }

    /// The member whose turn it is, if it is still this process.
    fn member_of(&mut self, process: u64) -> Option<&mut Member> {
        self.member().filter(|member| member.process == process)
    }

    /// Something has reached the instance whose turn it is.
    pub(crate) fn take_message(&mut self, message: Message) {
        let now_us = self.now_us();
        match message {
            Message::Renew { process } => {
                let Some(member) = self.member_of(process) else { return };
                let since_revision = member.since_revision;
                self.call(Call::Renew { process, since_revision, sent_us: now_us });
                self.at(now_us + RENEW_EVERY_US, Happening::Message(Message::Renew { process }));
            }
            Message::Look => {
                let Some(member) = self.member() else { return };
                let (process, since_revision) = (member.process, member.since_revision);
                self.call(Call::Renew { process, since_revision, sent_us: now_us });
            }
            Message::Alive { process, since_revision, live, sent_us } => {
                let Some(member) = self.member_of(process) else { return };
                let valid_until_us = sent_us + LEASE_US - MARGIN_US;
                (member.since_revision, member.live) = (since_revision, live);
                member.valid_until_us = member.valid_until_us.max(valid_until_us);
                self.at(valid_until_us, Happening::Message(Message::Review));
            }
            Message::GivenUp { process } => {
                let Some(member) = self.member_of(process) else { return };
                (member.since_revision, member.valid_until_us) = (0, 0);
            }
            Message::Published { publisher, topic, text } => self.hear(publisher, topic, text),
            Message::Notes { process, entries } => {
                let Some(member) = self.member_of(process) else { return };
                for event in member.coordinator.adopt_checkpoint(*entries) {
                    self.conduct(event);
                }
            }
            Message::Try { process } => self.try_daemons(process),
            Message::Review => {}
        }
        self.review_peers();
    }

    fn hear(&mut self, publisher: usize, topic: Topic, text: Option<String>) {
        let name = self.board().names[publisher - 1].clone();
        let Some(member) = self.member() else { return };
        match topic {
            Topic::Itself => {
                let statement = text.map(|text| serde_json::from_str(&text).unwrap());
                member.coordinator.on_member_record(&name, statement);
            }
            Topic::Sampler(sampler) => {
                let source = text.map(|text| serde_json::from_str(&text).unwrap());
                if let Some(event) = member.coordinator.on_sampler_report(sampler, source) {
                    self.conduct(event);
                }
            }
        }
    }

    /// A controller that has just started has to know first that it may do nothing.
    pub(crate) fn introduce_to_peers(&mut self) {
        if let Some(standing) = self.member().map(|member| member.coordinator.shard_event()) {
            self.handle(standing);
        }
    }

    /// There is another configuration, which the controller knows already.
    pub(crate) fn configure_peers(&mut self) {
        let cluster = self.cluster.clone();
        if let Some(member) = self.member() {
            member.coordinator.configure(&cluster);
            self.review_peers();
        }
    }

    /// Takes note of what the controller is about to be told, after what it has to know first.
    pub(crate) fn note_for_peers(&mut self, event: &Event) {
        if let Some(member) = self.member() {
            if let Event::Daemon { daemon, event } = event {
                member.coordinator.on_report(daemon, event);
            }
            self.review_peers();
        }
    }

    /// Has the controller, the board and the daemons hear what follows from what is known of the others.
    fn review_peers(&mut self) {
        let now_us = self.now_us();
        let Some(member) = self.member() else { return };
        let process = member.process;
        let CoordinatorActions { events, statement, arrivals } = member.coordinator.review(&member.liveness(now_us));
        let since_revision = member.coordinator.since_revision();
        if !member.coordinator.probe_targets().is_empty() && !std::mem::replace(&mut member.is_trying, true) {
            let at_us = now_us + u64::try_from(PROBE_INTERVAL.as_micros()).unwrap();
            self.at(at_us, Happening::Message(Message::Try { process }));
        }
        if let Some(statement) = statement {
            let text = serde_json::to_string(&statement).unwrap();
            self.call(Call::Publish { since_revision, topic: Topic::Itself, text: Some(text) });
        }
        if let Some(daemons) = arrivals {
            let mut entries = self.entries.clone();
            entries.daemons.retain(|daemon, _| daemons.contains(daemon));
            let at_us = now_us + self.random(MS_US..60 * MS_US);
            self.at(at_us, Happening::Message(Message::Notes { process, entries: Box::new(entries) }));
        }
        for event in events {
            self.history.log(now_us, || format!("*** {}: {}", self.instance, self.role_of_turn()));
            self.handle(event);
        }
    }

    fn role_of_turn(&self) -> String {
        let member = self.board.as_ref().and_then(|board| board.members.get(&self.instance));
        member.map(|member| member.coordinator.role().to_string()).unwrap_or_default()
    }

    /// An instance that had reached no daemon tries one. The next review has it go on, if it has to.
    fn try_daemons(&mut self, process: u64) {
        let instance = self.instance;
        let sees = !self.board().blind.contains(&instance);
        let Some(member) = self.member_of(process) else { return };
        member.is_trying = false;
        let hosts = member.coordinator.probe_targets();
        let is_reached = sees && hosts.iter().any(|(host, _)| self.network.daemon(host).is_some());
        if let Some(member) = self.member_of(process).filter(|_| !hosts.is_empty()) {
            member.coordinator.on_probe_result(is_reached);
        }
    }

    /// The controller has something to tell of a sampler.
    pub(crate) fn publish_source(&mut self, sampler: Name, source: Option<SourceView>) {
        let Some(member) = self.member() else { return };
        let since_revision = member.coordinator.since_revision();
        let text = source.map(|source| serde_json::to_string(&source).unwrap());
        self.call(Call::Publish { since_revision, topic: Topic::Sampler(sampler), text });
    }

    /// A controller orders nothing to be sent while it is suspended, and only to its own daemons and to those that leave the
    /// configuration. Whether that may still be sent when its turn comes is another question.
    pub(crate) fn check_order(&mut self, daemon: &Name) {
        let Some(shard) = self.controller_here().map(|controller| controller.shard().clone()) else { return };
        let (instance, is_configured) = (self.instance, self.cluster.daemons.contains_key(daemon));
        if shard.is_suspended {
            self.violation(format!("{instance} orders something for {daemon} while it is suspended"));
        } else if is_configured && !shard.has(daemon) {
            self.violation(format!("{instance} orders something for {daemon}, which is not its own"));
        }
    }

    /// Whether the instance whose turn it is may send changes, as far as it knows.
    pub(crate) fn holds_lease(&mut self) -> bool {
        let now_us = self.now_us();
        let is_alone = self.board.is_none();
        self.member().map_or(is_alone, |member| {
            now_us < member.valid_until_us && member.since_revision == member.coordinator.since_revision()
        })
    }

    /// The instance whose turn it is sends changes to a daemon: it has to have the right to.
    pub(crate) fn check_sending(&mut self, daemon: &Name) {
        let (instance, now_us, started_us) = (self.instance, self.now_us(), self.history.maestro_started_us);
        let Some(since_revision) = self.member().map(|member| member.since_revision) else { return };
        let board = self.board();
        let is_long = |since_us: Option<u64>| since_us.is_some_and(|since_us| now_us > since_us + LEASE_US);
        let has_quorum = !is_long(board.few_since_us) && !is_long(board.down_since_us);
        let holds_lease = board.lives(instance, since_revision);
        let changed_us = board.shared_us.max(started_us);
        let before = board.commanders.insert(daemon.clone(), (instance, now_us));
        if !holds_lease {
            self.violation(format!("{instance} sends to {daemon} without a lease"));
        }
        if !has_quorum {
            self.violation(format!("{instance} sends to {daemon} without quorum"));
        }
        if let Some((other, last_us)) = before
            && other != instance
            && (now_us < last_us + OVERLAP_US && last_us > changed_us + OVERLAP_US)
        {
            self.violation(format!("{instance} sends to {daemon}, and so does {other}"));
        }
    }

    /// What an instance does, if it runs.
    pub(crate) fn role_of(&mut self, instance: usize) -> Option<Role> {
        Some(self.board().members.get(&instance)?.coordinator.role())
    }
}
