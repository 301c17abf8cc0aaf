//! Handles events on the connections to producers, and maintains the daemon's copies of their metric sets.

use std::collections::BTreeSet;

use super::producers::{ProducerSet, ProducerState, SetState};
use super::request::Reply;
use super::sets::MetricSet;
use super::updaters::Updater;
use super::{Action, Daemon, LdmsVersion};
use crate::ldmsd::status::{FetchCounts, SET_GROUP_SCHEMA};

/// A set directory or a directory update from a producer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Listing {
    /// The whole directory, in response to the [`Action::ReadDirectory`] with this ticket.
    Whole { ticket: u64, sets: Vec<MetricSet> },
    /// Sets that are new or have changed.
    Update(Vec<MetricSet>),
}

impl Daemon {
    /// Handles a connection to a producer that has been established and authenticated.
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

    /// Handles a connection to a producer that failed or was lost.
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

    /// Starts a producer in STANDBY. Its connection already exists, so its directory is read immediately.
    pub(super) fn leave_standby(&mut self, name: &str) -> Reply {
        let is_resolved = name.rsplit_once(':').is_none_or(|(host, _)| !self.conditions.unknown_hosts.contains(host));
        if is_resolved && let Some(producer) = self.producers.get_mut(name) {
            producer.state = ProducerState::Connected;
            self.read_directory(name);
        }
        Reply::ok()
    }

    /// Requests a producer's directory. Returns the ticket that identifies the response.
    pub(super) fn read_directory(&mut self, producer: &str) -> u64 {
        let ticket = self.next_ticket;
        self.next_ticket += 1;
        self.actions.push(Action::ReadDirectory { producer: producer.to_owned(), ticket });
        ticket
    }

    /// Handles a directory or a directory update from a producer.
    ///
    /// A whole directory completes the pending lookups and updates. It replaces the transfer of set contents, which are
    /// not simulated.
    pub fn listing(&mut self, producer_name: &str, listing: Listing, now_us: u64) {
        let Some(producer) = self.producers.get(producer_name) else { return };
        if producer.state != ProducerState::Connected {
            return;
        }
        let (answered, mut sets) = match listing {
            Listing::Whole { ticket, sets } => (ticket, sets),
            Listing::Update(sets) => (0, sets),
        };
        sets.retain(|set| !self.conditions.is_other_user || set.perm & 0o004 != 0);
        let is_known =
            |set: &MetricSet| producer.sets.get(&set.instance).is_some_and(|kept| kept.source_hint == set.hint);
        if !sets.iter().all(is_known) && self.updaters.values().any(Updater::follows_hints) {
            // A set with a new update hint may add a schedule to an updater.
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
            self.on_set_listed(producer_name, set, answered, now_us);
        }
    }

    fn on_set_listed(&mut self, producer_name: &str, listed: MetricSet, answered: u64, now_us: u64) {
        let Some(producer) = self.producers.get_mut(producer_name) else { return };
        let Some(set) = producer.sets.get_mut(&listed.instance) else {
            let hint = listed.hint.clone();
            let set = ProducerSet {
                state: SetState::Start,
                source_hint: hint,
                copy: listed,
                lost_lookup_race: false,
                is_pushed: false,
                counts: FetchCounts::default(),
            };
            self.offered.insert((set.copy.instance.clone(), producer_name.to_owned()));
            producer.sets.insert(set.copy.instance.clone(), set);
            return;
        };
        set.source_hint.clone_from(&listed.hint);
        match &set.state {
            SetState::Start => set.copy = listed,
            SetState::Lookup { ticket, .. } if *ticket <= answered => {
                // A lookup fetches the set's metadata, not its values.
                set.copy = MetricSet { sampled_us: 0, in_transaction: false, ..listed };
                set.state = SetState::Ready { since_us: now_us };
                self.policies.values_mut().for_each(|policy| policy.attach(producer_name, &set.copy));
                self.actions.push(Action::Announce { kind: 2, set: set.copy.to_json('R') });
            }
            SetState::Updating { ticket, since_us, hint, .. } if *ticket <= answered => {
                // The timestamp of a finished sample is equal to or later than the time at which it began.
                let is_newer = listed.sampled_us > set.copy.sampled_us || set.copy.in_transaction;
                let is_new = is_newer && !listed.in_transaction;
                set.counts.completed += 1;
                set.counts.oversampled += u32::from(!is_newer && !listed.in_transaction && listed.sampled_us > 0);
                // The copy's hint is this daemon's update schedule, which the downstream aggregator follows (measured).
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
        } else if self.imitation == LdmsVersion::V44 {
            self.hang_copy(instance);
        } else if set.lost_lookup_race && self.imitation == LdmsVersion::Main {
            self.hang_copy(instance);
            self.leak_set_name(instance);
        }
        if self.conditions.looks_leftovers_up_early
            && self.imitation == LdmsVersion::V45
            && self.looked_up.contains_key(instance)
        {
            self.ignored_copies.insert((producer.to_owned(), instance.to_owned()));
        }
        if set.state.is_exported() {
            self.leak_if_set_group(&set.copy);
            self.actions.push(Action::Withdraw { instance: instance.to_owned() });
        }
    }

    /// Returns whether a producer offers a metric set whose name the copy of another producer holds.
    pub fn has_contested_set(&self, producer: &str) -> bool {
        let mut sets = self.producers.get(producer).into_iter().flat_map(|producer| &producer.sets);
        sets.any(|(name, set)| {
            set.state == SetState::Start && (set.lost_lookup_race || self.looked_up.contains_key(name))
        })
    }

    /// Returns whether a copy of one of a producer's sets waits for an update that will never end.
    pub fn has_hung_copy(&self, producer: &str) -> bool {
        let mut sets = self.producers.get(producer).into_iter().flat_map(|producer| producer.sets.values());
        sets.any(|set| matches!(set.state, SetState::Updating { ticket: u64::MAX, .. }))
    }

    /// Permanently stops the updates of this daemon's valid copy of a metric set, which happens when another producer
    /// drops a set of the same name.
    ///
    /// On 4.4 this always happens (observed even without a prior failure), and restarting the copy's own producer fixes
    /// it. On the development branch it happens if both sets were looked up at the same time, and there is no fix.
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
        self.ignored_copies.retain(|(producer, _)| producer != name);
        let Some(producer) = self.producers.get_mut(name) else { return };
        for (instance, set) in std::mem::take(&mut producer.sets) {
            self.offered.remove(&(instance.clone(), name.to_owned()));
            if set.state != SetState::Start {
                self.looked_up.remove(&instance);
            }
            if set.state.is_exported() {
                self.leak_if_set_group(&set.copy);
                self.actions.push(Action::Withdraw { instance });
            }
        }
    }

    /// Returns whether a copy of a producer's set fits in set memory. If not, the set stays in START until it does.
    pub(super) fn has_room_for_copy(&self, producer: &str, instance: &str) -> bool {
        let listed = self.producers.get(producer).and_then(|producer| producer.sets.get(instance));
        listed.is_none_or(|set| self.has_room_for(&set.copy))
    }

    /// Returns whether the daemon has a set of this name, either its own or a copy. Names are unique, and the first
    /// lookup wins.
    pub(super) fn holds_set(&self, instance: &str) -> bool {
        let own = self.plugins.values().flat_map(|plugin| plugin.sets()).any(|set| set.instance == instance);
        own || self.looked_up.contains_key(instance) || self.leaked_names.contains(instance)
    }

    /// Leaks the name of a metric set, so that it stays in use after the set is gone. The development branch can do
    /// this when a producer is handed over on two levels at once.
    pub(crate) fn leak_set_name(&mut self, instance: &str) {
        self.leaked_names.insert(instance.to_owned());
    }

    /// An aggregator never releases its copy of the set of a set group (measured).
    fn leak_if_set_group(&mut self, copy: &MetricSet) {
        if copy.schema == SET_GROUP_SCHEMA {
            self.leak_set_name(&copy.instance);
        }
    }

    /// Returns the daemon's directory entries as JSON: its own sets and its copies.
    pub fn directory(&self, now_us: u64) -> Vec<String> {
        let own = self.own_current_sets(now_us).map(|set| set.to_json('L'));
        own.chain(self.copied_sets().map(|set| set.to_json('R'))).collect()
    }

    /// Returns the entries of [`Daemon::directory`] as values, for a reader in the same process.
    pub fn directory_sets(&self, now_us: u64) -> Vec<MetricSet> {
        self.own_current_sets(now_us).chain(self.copied_sets().cloned()).collect()
    }

    fn own_current_sets(&self, now_us: u64) -> impl Iterator<Item = MetricSet> {
        let sets = move || self.plugins.values().flat_map(move |plugin| plugin.current_sets(now_us));
        let group = self.conditions.set_group.clone().and_then(|instance| {
            Some(MetricSet {
                instance,
                schema: SET_GROUP_SCHEMA.to_owned(),
                hint: None,
                sampled_us: 0,
                ..sets().next()?
            })
        });
        sets().chain(group)
    }

    fn copied_sets(&self) -> impl Iterator<Item = &MetricSet> {
        let sets = self.running_producers().flat_map(|(_, producer)| producer.sets.values());
        sets.filter(|set| set.state.is_exported()).map(|set| &set.copy)
    }
}
