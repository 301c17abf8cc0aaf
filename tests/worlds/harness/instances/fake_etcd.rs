//! A fake etcd for worlds with several maestro instances. It holds their leases and the data that they publish.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use maestro::config_store::{LiveMember, Topic};
use maestro::util::Name;

use super::instance::{Member, Message};
use crate::harness::world::{MS_US, SECOND_US, SimEvent, World};

/// How long a lease lasts without a renewal.
pub(crate) const LEASE_US: u64 = 3 * SECOND_US;
/// The one-way latency between an instance and etcd.
const LATENCY_US: Range<u64> = MS_US..30 * MS_US;
/// The delay before a failed write to etcd is retried.
const RETRY_US: u64 = 200 * MS_US;

#[derive(Debug, Default)]
pub(crate) struct FakeEtcd {
    /// Large reports are published without their metric sets, as if they exceeded the limit even when packed.
    pub(crate) drops_packed_reports: bool,
    /// The names of the configured instances, in order; instances are numbered from 1.
    pub(crate) names: Vec<Name>,
    /// When etcd lost its quorum, if it is currently down.
    pub(crate) down_since_us: Option<u64>,
    /// Whether etcd is out of space and rejects published data.
    pub(crate) is_full: bool,
    leases: BTreeMap<usize, Lease>,
    revision: i64,
    /// Since when fewer than a majority of the instances have held a lease.
    pub(crate) few_since_us: Option<u64>,
    /// The published JSON, by instance and topic.
    published: BTreeMap<(usize, Topic), String>,
    /// When the latest publication of each instance arrives.
    last_publication_us: BTreeMap<usize, u64>,
    /// Instances that cannot reach etcd.
    pub(crate) cut: BTreeSet<usize>,
    /// Paused instances, and the events that are queued until they resume.
    pub(crate) paused: BTreeMap<usize, Vec<SimEvent>>,
    /// Instances that cannot reach any daemon.
    pub(crate) blind: BTreeSet<usize>,
    /// The running instances.
    pub(crate) members: BTreeMap<usize, Member>,
    /// Messages that are queued for instances that etcd cannot reach.
    undelivered: BTreeMap<usize, Vec<Message>>,
    /// The arrival time of the last message to each instance, used to keep messages in order.
    last_message_us: BTreeMap<usize, u64>,
    /// When the membership or a member record last changed. Both determine which instance manages each daemon.
    pub(crate) shared_us: u64,
    /// The instance that sent the last commands to each daemon, and when.
    pub(crate) commanders: BTreeMap<Name, (usize, u64)>,
    /// The total number of bytes published so far.
    pub(crate) published_bytes: usize,
}

#[derive(Debug)]
struct Lease {
    /// The etcd revision at which the lease was granted.
    since_revision: i64,
    expires_us: u64,
}

/// A request or timer event that etcd processes.
#[derive(Debug, Clone)]
pub(crate) enum Call {
    /// An instance acquires or renews its lease, and requests the list of live members.
    Renew { process: u64, since_revision: i64, sent_us: u64 },
    /// An instance writes a topic, or deletes it if `text` is `None`.
    Publish { since_revision: i64, topic: Topic, text: Option<String> },
    /// The lease that was granted at `since_revision` expires, unless it has been renewed.
    LeaseEnds { since_revision: i64 },
}

impl FakeEtcd {
    pub(crate) fn new(members: usize) -> FakeEtcd {
        let names = (1..=members).map(|number| Name::from(format!("maestro-{number}"))).collect();
        FakeEtcd { names, few_since_us: Some(0), ..FakeEtcd::default() }
    }

    /// Returns whether `instance` still holds the lease that was granted at `since_revision`.
    pub(crate) fn has_lease(&self, instance: usize, since_revision: i64) -> bool {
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
    pub(crate) fn etcd(&mut self) -> &mut FakeEtcd {
        self.etcd.as_mut().unwrap()
    }

    /// Sends a request from the current instance to etcd.
    pub(crate) fn call(&mut self, call: Call) {
        let mut at_us = self.now_us() + self.jitter(LATENCY_US);
        // A publication never overtakes an earlier one.
        if matches!(call, Call::Publish { .. }) {
            let instance = self.instance;
            let last_us = self.etcd().last_publication_us.entry(instance).or_default();
            at_us = at_us.max(*last_us);
            *last_us = at_us;
        }
        self.at(at_us, SimEvent::Call(call));
    }

    /// Processes a request from the current instance.
    pub(crate) fn take_call(&mut self, call: Call) {
        let (instance, now_us) = (self.instance, self.now_us());
        if let Call::LeaseEnds { since_revision } = call {
            return self.end_lease_if_due(since_revision);
        }
        let is_publication = matches!(call, Call::Publish { .. });
        if !self.etcd().reaches(instance) || (is_publication && self.etcd().is_full) {
            // Renewals are periodic, so they need no retry.
            if is_publication {
                self.at(now_us + RETRY_US, SimEvent::Call(call));
            }
            return;
        }
        match call {
            Call::Renew { process, since_revision, sent_us } => self.renew(process, since_revision, sent_us),
            Call::Publish { since_revision, topic, text } => {
                if self.etcd().has_lease(instance, since_revision) {
                    self.etcd().published_bytes += text.as_ref().map_or(0, String::len);
                    self.publish(instance, topic, text);
                }
            }
            Call::LeaseEnds { .. } => {}
        }
    }

    fn renew(&mut self, process: u64, since_revision: i64, sent_us: u64) {
        let (instance, now_us) = (self.instance, self.now_us());
        let etcd = self.etcd();
        let expires_us = now_us + LEASE_US;
        if let Some(lease) = etcd.leases.get_mut(&instance) {
            if lease.since_revision == since_revision {
                lease.expires_us = expires_us;
            } else {
                // The lease belongs to a previous process of this instance and must expire first.
                return;
            }
        } else if since_revision > 0 {
            return self.send_message(instance, Message::LeaseExpired { process });
        } else {
            etcd.revision += 1;
            let since_revision = etcd.revision;
            etcd.leases.insert(instance, Lease { since_revision, expires_us });
            self.at(expires_us, SimEvent::Call(Call::LeaseEnds { since_revision }));
            self.members_changed();
        }
        let etcd = self.etcd();
        let (since_revision, live) = (etcd.leases[&instance].since_revision, etcd.live());
        self.send_message(instance, Message::Alive { process, since_revision, live, sent_us });
    }

    fn end_lease_if_due(&mut self, since_revision: i64) {
        let (instance, now_us) = (self.instance, self.now_us());
        let etcd = self.etcd();
        let is_down = etcd.down_since_us.is_some();
        let Some(lease) = etcd.leases.get_mut(&instance).filter(|lease| lease.since_revision == since_revision) else {
            return;
        };
        if is_down {
            // Without quorum, etcd expires no leases. Every lease gets a full term after etcd recovers.
            lease.expires_us = now_us + LEASE_US;
        }
        let expires_us = lease.expires_us;
        if expires_us > now_us {
            return self.at(expires_us, SimEvent::Call(Call::LeaseEnds { since_revision }));
        }
        self.end_lease(instance);
    }

    /// Revokes the lease of `instance` and deletes the data that was published under it.
    pub(crate) fn end_lease(&mut self, instance: usize) {
        if self.etcd().leases.remove(&instance).is_none() {
            return;
        }
        let topics: Vec<Topic> =
            self.etcd().published.keys().filter(|(of, _)| *of == instance).map(|(_, topic)| topic.clone()).collect();
        for topic in topics {
            self.publish(instance, topic, None);
        }
        self.members_changed();
    }

    fn members_changed(&mut self) {
        let now_us = self.now_us();
        let etcd = self.etcd();
        let live = etcd.live();
        let is_few = live.len() < etcd.majority();
        etcd.shared_us = now_us;
        etcd.few_since_us = is_few.then(|| etcd.few_since_us.unwrap_or(now_us));
        self.history.log(now_us, || format!("*** alive are {live:?}"));
        self.history.maestro_started(now_us);
        for instance in self.etcd().leases.keys().copied().collect::<Vec<_>>() {
            self.send_message(instance, Message::MembersChanged);
        }
    }

    fn publish(&mut self, publisher: usize, topic: Topic, text: Option<String>) {
        let now_us = self.now_us();
        let etcd = self.etcd();
        if topic == Topic::Itself {
            etcd.shared_us = now_us;
        }
        match &text {
            Some(text) => drop(etcd.published.insert((publisher, topic.clone()), text.clone())),
            None => drop(etcd.published.remove(&(publisher, topic.clone()))),
        }
        let is_recipient = |instance: &usize| *instance != publisher || topic == Topic::Itself;
        for instance in self.etcd().members.keys().copied().filter(is_recipient).collect::<Vec<_>>() {
            self.send_message(instance, Message::Published { publisher, topic: topic.clone(), text: text.clone() });
        }
    }

    /// Sends the data that all other instances have published to a newly started instance.
    pub(crate) fn send_all_published(&mut self, instance: usize) {
        let published = self.etcd().published.clone();
        for ((publisher, topic), text) in published.into_iter().filter(|((publisher, _), _)| *publisher != instance) {
            self.send_message(instance, Message::Published { publisher, topic, text: Some(text) });
        }
    }

    /// Delivers the queued messages of `instance` if it can reach etcd.
    pub(crate) fn deliver_to(&mut self, instance: usize) {
        if self.etcd().reaches(instance) {
            for message in self.etcd().undelivered.remove(&instance).unwrap_or_default() {
                self.send_message(instance, message);
            }
        }
    }

    /// Sends a message from etcd to `instance`, or queues the message if the instance is unreachable.
    pub(crate) fn send_message(&mut self, instance: usize, message: Message) {
        if !self.etcd().reaches(instance) {
            return self.etcd().undelivered.entry(instance).or_default().push(message);
        }
        let at_us = self.now_us() + self.jitter(LATENCY_US);
        let last_us = self.etcd().last_message_us.entry(instance).or_default();
        *last_us = at_us.max(*last_us);
        let at_us = *last_us;
        let current = self.instance;
        self.switch_to(instance);
        self.at(at_us, SimEvent::Message(message));
        self.switch_to(current);
    }
}
