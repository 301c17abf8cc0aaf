//! A fake etcd for worlds with several maestro instances. It holds their leases and the data that they publish.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use maestro::config_store::{LiveMember, Topic};
use maestro::util::Name;

use super::instance::{Member, Message};
use crate::harness::world::{Happening, MS_US, SECOND_US, World};

/// How long a lease is kept without a sign of life.
pub(crate) const LEASE_US: u64 = 3 * SECOND_US;
/// How long a message takes between an instance and the board, one way.
const LATENCY_US: Range<u64> = MS_US..30 * MS_US;
/// What does not reach the board is sent again after this.
const AGAIN_US: u64 = 200 * MS_US;

#[derive(Debug, Default)]
pub(crate) struct FakeEtcd {
    /// The names of the configured instances, in order; instances are numbered from 1.
    pub(crate) names: Vec<Name>,
    /// The board has lost its quorum since then.
    pub(crate) down_since_us: Option<u64>,
    /// The board has no space left: it takes no publications.
    pub(crate) is_full: bool,
    leases: BTreeMap<usize, Lease>,
    revision: i64,
    /// Fewer than a majority of the instances have been alive since then.
    pub(crate) few_since_us: Option<u64>,
    /// What instances publish, as text.
    published: BTreeMap<(usize, Topic), String>,
    /// Instances that cannot reach the board.
    pub(crate) cut: BTreeSet<usize>,
    /// Instances that sleep, and what has come for them meanwhile.
    pub(crate) paused: BTreeMap<usize, Vec<Happening>>,
    /// Instances that cannot reach any daemon.
    pub(crate) blind: BTreeSet<usize>,
    /// The instances that run.
    pub(crate) members: BTreeMap<usize, Member>,
    /// What the board has for instances that it cannot reach.
    undelivered: BTreeMap<usize, Vec<Message>>,
    /// When the last message arrives at each instance: they stay in their order.
    last_message_us: BTreeMap<usize, u64>,
    /// When something last changed by which the daemons are shared.
    pub(crate) shared_us: u64,
    /// The instance that sent the last commands to each daemon, and when.
    pub(crate) commanders: BTreeMap<Name, (usize, u64)>,
    /// The bytes that were ever published.
    pub(crate) published_bytes: usize,
}

#[derive(Debug)]
struct Lease {
    /// When the instance came to life.
    since_revision: i64,
    expires_us: u64,
}

/// What reaches the board.
#[derive(Debug, Clone)]
pub(crate) enum Call {
    /// An instance gives a sign of life and asks who is alive.
    Renew { process: u64, since_revision: i64, sent_us: u64 },
    /// An instance publishes something.
    Publish { since_revision: i64, topic: Topic, text: Option<String> },
    /// The lease of this life may end now.
    LeaseEnds { since_revision: i64 },
}

impl FakeEtcd {
    pub(crate) fn new(members: usize) -> FakeEtcd {
        let names = (1..=members).map(|number| Name::from(format!("maestro-{number}"))).collect();
        FakeEtcd { names, few_since_us: Some(0), ..FakeEtcd::default() }
    }

    /// Whether this is the life that an instance has.
    pub(crate) fn lives(&self, instance: usize, since_revision: i64) -> bool {
        self.leases.get(&instance).is_some_and(|lease| lease.since_revision == since_revision)
    }

    pub(crate) fn majority(&self) -> usize {
        self.names.len() / 2 + 1
    }

    pub(crate) fn reaches(&self, instance: usize) -> bool {
        self.down_since_us.is_none() && !self.cut.contains(&instance)
    }

    fn live(&self) -> Vec<LiveMember> {
        let live = |(instance, lease): (&usize, &Lease)| LiveMember {
            name: self.names[instance - 1].clone(),
            since_revision: lease.since_revision,
            address: None,
        };
        self.leases.iter().map(live).collect()
    }
}

impl World {
    pub(crate) fn board(&mut self) -> &mut FakeEtcd {
        self.board.as_mut().unwrap()
    }

    /// The instance whose turn it is sends something to the board.
    pub(crate) fn call(&mut self, call: Call) {
        let at_us = self.now_us() + self.random(LATENCY_US);
        self.at(at_us, Happening::Call(call));
    }

    /// Something has reached the board, from the instance whose turn it is.
    pub(crate) fn take_call(&mut self, call: Call) {
        let (instance, now_us) = (self.instance, self.now_us());
        if let Call::LeaseEnds { since_revision } = call {
            return self.end_lease_if_due(since_revision);
        }
        let is_publication = matches!(call, Call::Publish { .. });
        if !self.board().reaches(instance) || (is_publication && self.board().is_full) {
            // A sign of life is given again anyway.
            if is_publication {
                self.at(now_us + AGAIN_US, Happening::Call(call));
            }
            return;
        }
        match call {
            Call::Renew { process, since_revision, sent_us } => self.renew(process, since_revision, sent_us),
            Call::Publish { since_revision, topic, text } => {
                if self.board().lives(instance, since_revision) {
                    self.board().published_bytes += text.as_ref().map_or(0, String::len);
                    self.publish(instance, topic, text);
                }
            }
            Call::LeaseEnds { .. } => {}
        }
    }

    fn renew(&mut self, process: u64, since_revision: i64, sent_us: u64) {
        let (instance, now_us) = (self.instance, self.now_us());
        let board = self.board();
        let expires_us = now_us + LEASE_US;
        if let Some(lease) = board.leases.get_mut(&instance) {
            if lease.since_revision == since_revision {
                lease.expires_us = expires_us;
            } else {
                // Of an earlier process of this instance: it has to end first.
                return;
            }
        } else if since_revision > 0 {
            return self.send_message(instance, Message::GivenUp { process });
        } else {
            board.revision += 1;
            let since_revision = board.revision;
            board.leases.insert(instance, Lease { since_revision, expires_us });
            self.at(expires_us, Happening::Call(Call::LeaseEnds { since_revision }));
            self.members_changed();
        }
        let board = self.board();
        let (since_revision, live) = (board.leases[&instance].since_revision, board.live());
        self.send_message(instance, Message::Alive { process, since_revision, live, sent_us });
    }

    fn end_lease_if_due(&mut self, since_revision: i64) {
        let (instance, now_us) = (self.instance, self.now_us());
        let board = self.board();
        let is_down = board.down_since_us.is_some();
        let Some(lease) = board.leases.get_mut(&instance).filter(|lease| lease.since_revision == since_revision) else {
            return;
        };
        if is_down {
            // Without quorum of its own the board takes nothing away, and everybody has a whole term afterwards.
            lease.expires_us = now_us + LEASE_US;
        }
        let expires_us = lease.expires_us;
        if expires_us > now_us {
            return self.at(expires_us, Happening::Call(Call::LeaseEnds { since_revision }));
        }
        self.end_lease(instance);
    }

    /// A lease ends, and what was published under it goes.
    pub(crate) fn end_lease(&mut self, instance: usize) {
        if self.board().leases.remove(&instance).is_none() {
            return;
        }
        let topics: Vec<Topic> =
            self.board().published.keys().filter(|(of, _)| *of == instance).map(|(_, topic)| topic.clone()).collect();
        for topic in topics {
            self.publish(instance, topic, None);
        }
        self.members_changed();
    }

    fn members_changed(&mut self) {
        let now_us = self.now_us();
        let board = self.board();
        let live = board.live();
        let is_few = live.len() < board.majority();
        board.shared_us = now_us;
        board.few_since_us = is_few.then(|| board.few_since_us.unwrap_or(now_us));
        self.history.log(now_us, || format!("*** alive are {live:?}"));
        self.history.maestro_started(now_us);
        for instance in self.board().leases.keys().copied().collect::<Vec<_>>() {
            self.send_message(instance, Message::Look);
        }
    }

    fn publish(&mut self, publisher: usize, topic: Topic, text: Option<String>) {
        let now_us = self.now_us();
        let board = self.board();
        if topic == Topic::Itself {
            board.shared_us = now_us;
        }
        match &text {
            Some(text) => drop(board.published.insert((publisher, topic.clone()), text.clone())),
            None => drop(board.published.remove(&(publisher, topic.clone()))),
        }
        let hears = |instance: &usize| *instance != publisher || topic == Topic::Itself;
        for instance in self.board().members.keys().copied().filter(hears).collect::<Vec<_>>() {
            self.send_message(instance, Message::Published { publisher, topic: topic.clone(), text: text.clone() });
        }
    }

    /// An instance that has just started is told of all that is published.
    pub(crate) fn tell_everything(&mut self, instance: usize) {
        let published = self.board().published.clone();
        for ((publisher, topic), text) in published.into_iter().filter(|((publisher, _), _)| *publisher != instance) {
            self.send_message(instance, Message::Published { publisher, topic, text: Some(text) });
        }
    }

    /// What could not be delivered comes now.
    pub(crate) fn deliver_to(&mut self, instance: usize) {
        if self.board().reaches(instance) {
            for message in self.board().undelivered.remove(&instance).unwrap_or_default() {
                self.send_message(instance, message);
            }
        }
    }

    /// The board has something for an instance.
    pub(crate) fn send_message(&mut self, instance: usize, message: Message) {
        if !self.board().reaches(instance) {
            return self.board().undelivered.entry(instance).or_default().push(message);
        }
        let at_us = self.now_us() + self.random(LATENCY_US);
        let last_us = self.board().last_message_us.entry(instance).or_default();
        *last_us = at_us.max(*last_us);
        let at_us = *last_us;
        let turn = self.instance;
        self.switch_to(instance);
        self.at(at_us, Happening::Message(message));
        self.switch_to(turn);
    }
}
