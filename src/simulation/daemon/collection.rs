//! What comes in over the connections to producers, and the daemon's copies of their metric sets.

use std::collections::BTreeSet;

use super::producers::{ProducerSet, ProducerState, SetState};
use super::request::Reply;
use super::sets::MetricSet;
use super::updaters::Updater;
use super::{Action, Daemon, Imitation};

/// A directory, or news of one, from a producer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Listing {
    /// The whole directory, as the answer to the [`Action::ReadDirectory`] with this ticket.
    Whole { ticket: u64, sets: Vec<MetricSet> },
    /// Sets that are new or have changed.
    News(Vec<MetricSet>),
}

impl Daemon {
    /// The connection to a producer is made and authenticated.
    pub fn connected(&mut self, name: &str) {
        let Some(producer) = self.producers.get_mut(name) else { return };
        match producer.state {
            ProducerState::Connecting => {
                producer.state = ProducerState::Connected;
                if producer.is_collected() {
                    self.read_directory(name);
                }
            }
            ProducerState::Stopping if producer.awaits_host() => {
                producer.state = ProducerState::Stopped;
                self.running.stop(name);
                self.actions.push(Action::Disconnect { producer: name.to_owned() });
            }
            _ => {}
        }
    }

    /// The connection to a producer could not be made, or has broken.
    pub fn disconnected(&mut self, name: &str) {
        self.drop_sets(name);
        let Some(producer) = self.producers.get_mut(name) else { return };
        match producer.state {
            ProducerState::Standby => {
                producer.state = ProducerState::Stopped;
                self.running.stop(name);
            }
            ProducerState::Stopping if producer.awaits_host() => {
                producer.state = ProducerState::Stopped;
                self.running.stop(name);
            }
            ProducerState::Connecting | ProducerState::Connected => producer.state = ProducerState::Disconnected,
            ProducerState::Stopped | ProducerState::Disconnected | ProducerState::Stopping => {}
        }
    }

    /// A producer in STANDBY is started: its connection exists, so that it is read at once.
    pub(super) fn leave_standby(&mut self, name: &str) -> Reply {
        if let Some(producer) = self.producers.get_mut(name) {
            producer.state = ProducerState::Connected;
            self.read_directory(name);
        }
        Reply::ok()
    }

    /// Asks a producer for its directory; gives the ticket of the answer.
    pub(super) fn read_directory(&mut self, producer: &str) -> u64 {
        let ticket = self.next_ticket;
        self.next_ticket += 1;
        self.actions.push(Action::ReadDirectory { producer: producer.to_owned(), ticket });
        ticket
    }

    /// A producer has told its directory or news of it.
    ///
    /// A whole directory completes the lookups and updates that waited for it: this stands for the transfer of the
    /// sets' contents, which a simulation has no use for.
    pub fn listing(&mut self, producer_name: &str, listing: Listing, now_us: u64) {
        let Some(producer) = self.producers.get(producer_name) else { return };
        if producer.state != ProducerState::Connected {
            return;
        }
        let (answered, mut sets) = match listing {
            Listing::Whole { ticket, sets } => (ticket, sets),
            Listing::News(sets) => (0, sets),
        };
        sets.retain(|set| !self.conditions.is_other_user || set.perm & 0o004 != 0);
        let is_known =
            |set: &MetricSet| producer.sets.get(&set.instance).is_some_and(|kept| kept.source_hint == set.hint);
        if !sets.iter().all(is_known) && self.updaters.values().any(Updater::goes_by_hints) {
            // A new hint may be a new schedule.
            self.next_tick_us = self.next_tick_us.min(now_us);
        }
        if answered > 0 {
            let listed: BTreeSet<&str> = sets.iter().map(|set| set.instance.as_str()).collect();
            let gone: Vec<String> =
                producer.sets.keys().filter(|name| !listed.contains(name.as_str())).cloned().collect();
            for instance in gone {
                self.set_deleted(producer_name, &instance);
            }
        }
        for set in sets {
            self.set_listed(producer_name, set, answered, now_us);
        }
    }

    fn set_listed(&mut self, producer_name: &str, listed: MetricSet, answered: u64, now_us: u64) {
        let Some(producer) = self.producers.get_mut(producer_name) else { return };
        let Some(set) = producer.sets.get_mut(&listed.instance) else {
            let hint = listed.hint.clone();
            let set = ProducerSet { state: SetState::Start, source_hint: hint, copy: listed, is_second: false };
            self.offered.insert((set.copy.instance.clone(), producer_name.to_owned()));
            producer.sets.insert(set.copy.instance.clone(), set);
            return;
        };
        set.source_hint.clone_from(&listed.hint);
        match &set.state {
            SetState::Start => set.copy = listed,
            SetState::Lookup { ticket, .. } if *ticket <= answered => {
                // A lookup fetches what the set is like, not its values.
                set.copy = MetricSet { sampled_us: 0, in_transaction: false, ..listed };
                set.state = SetState::Ready { since_us: now_us };
                self.actions.push(Action::Announce { kind: 2, set: set.copy.to_json('R') });
            }
            SetState::Updating { ticket, since_us, hint, .. } if *ticket <= answered => {
                // A sample that ends has the time at which it began, or a later one.
                let is_newer = listed.sampled_us > set.copy.sampled_us || set.copy.in_transaction;
                let is_new = is_newer && !listed.in_transaction;
                // The copy passes on when it is updated here, which is what the level above goes by (measured).
                let hint_changed = set.copy.hint.as_deref() != Some(hint.as_str());
                set.copy = MetricSet { hint: Some(hint.clone()), ..listed };
                set.state = SetState::Ready { since_us: *since_us };
                if hint_changed {
                    self.actions.push(Action::Announce { kind: 3, set: set.copy.to_json('R') });
                }
                if is_new {
                    let copy = set.copy.clone();
                    self.store_sample(producer_name, &copy, now_us);
                    let MetricSet { instance, sampled_us, .. } = copy;
                    self.actions.push(Action::Collected { producer: producer_name.to_owned(), instance, sampled_us });
                }
            }
            _ => {}
        }
    }

    pub(crate) fn set_deleted(&mut self, producer: &str, instance: &str) {
        let set = self.producers.get_mut(producer).and_then(|producer| producer.sets.remove(instance));
        let Some(set) = set else { return };
        self.offered.remove(&(instance.to_owned(), producer.to_owned()));
        if set.state != SetState::Start {
            self.looked_up.remove(instance);
        } else if self.imitation == Imitation::V44 {
            self.hang_copy(instance);
        } else if set.is_second {
            self.hang_copy(instance);
            self.keep_name(instance);
        }
        if set.state.is_exported() {
            self.actions.push(Action::Withdraw { instance: instance.to_owned() });
        }
    }

    /// The good copy of a set stands still, for good, when another producer drops a set of the same name: on the 4.4 line
    /// always (seen, also where nothing had failed), and a stop and a start of its own producer help; on the others if both
    /// were looked up at the same time, and nothing helps.
    fn hang_copy(&mut self, instance: &str) {
        let owner = self.looked_up.get(instance).and_then(|owner| self.producers.get_mut(owner));
        let Some(set) = owner.and_then(|owner| owner.sets.get_mut(instance)) else { return };
        if let SetState::Ready { since_us } | SetState::Updating { since_us, .. } = set.state {
            let (updater, hint) = (String::new(), String::new());
            set.state = SetState::Updating { since_us, ticket: u64::MAX, updater, hint };
        }
    }

    /// Drops the copies of all sets of a producer.
    pub(super) fn drop_sets(&mut self, name: &str) {
        let Some(producer) = self.producers.get_mut(name) else { return };
        for (instance, set) in std::mem::take(&mut producer.sets) {
            self.offered.remove(&(instance.clone(), name.to_owned()));
            if set.state != SetState::Start {
                self.looked_up.remove(&instance);
            }
            if set.state.is_exported() {
                self.actions.push(Action::Withdraw { instance });
            }
        }
    }

    /// Whether a copy of a producer's set fits in the memory. One that does not stays in START until there is room.
    pub(super) fn has_room_for_copy(&self, producer: &str, instance: &str) -> bool {
        let listed = self.producers.get(producer).and_then(|producer| producer.sets.get(instance));
        listed.is_none_or(|set| self.has_room_for(&set.copy))
    }

    /// Whether a set of that name is in the daemon, its own or a copy. A name exists once: who looked it up first keeps it.
    pub(super) fn holds_set(&self, instance: &str) -> bool {
        let own = self.plugins.values().filter_map(|plugin| plugin.set.as_ref()).any(|set| set.instance == instance);
        own || self.looked_up.contains_key(instance) || self.kept_names.contains(instance)
    }

    /// Has the daemon keep the name of a metric set that it loses, as one of the development line may do when a producer is
    /// handed over on two levels at once.
    pub(in crate::simulation) fn keep_name(&mut self, instance: &str) {
        self.kept_names.insert(instance.to_owned());
    }

    /// The elements of the daemon's directory: its own sets and its copies of others'.
    pub fn directory(&self, now_us: u64) -> Vec<String> {
        let own = self.own_current_sets(now_us).map(|set| set.to_json('L'));
        own.chain(self.copied_sets().map(|set| set.to_json('R'))).collect()
    }

    /// The same as values, for a reader in the same process.
    pub fn directory_sets(&self, now_us: u64) -> Vec<MetricSet> {
        self.own_current_sets(now_us).chain(self.copied_sets().cloned()).collect()
    }

    fn own_current_sets(&self, now_us: u64) -> impl Iterator<Item = MetricSet> {
        self.plugins.values().filter_map(move |plugin| plugin.current_set(now_us))
    }

    fn copied_sets(&self) -> impl Iterator<Item = &MetricSet> {
        let sets = self.running_producers().flat_map(|(_, producer)| producer.sets.values());
        sets.filter(|set| set.state.is_exported()).map(|set| &set.copy)
    }
}
