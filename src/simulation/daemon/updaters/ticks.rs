//! Runs the ticks of updaters, which look up and update sets.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::{Schedule, Updater};
use crate::ldmsd::status::SET_GROUP_SCHEMA;
use crate::simulation::daemon::producers::{ProducerSet, ProducerState, SetState};
use crate::simulation::daemon::{Action, Daemon, LdmsVersion, SECOND_US, SetCosts};

/// A set is not updated during the first second after its lookup (measured: a constant on all versions).
const SETTLING_US: u64 = SECOND_US;

impl Daemon {
    /// Returns the sets that an updater selects on its connected producers, as (producer, instance, set).
    fn selected_sets<'a>(&'a self, updater: &'a Updater) -> impl Iterator<Item = (&'a str, &'a str, &'a ProducerSet)> {
        self.running_producers()
            .filter(|(name, producer)| {
                producer.state == ProducerState::Connected && updater.producers.contains(name.as_str())
            })
            .flat_map(move |(name, producer)| {
                let is_selected = |instance: &str, set: &ProducerSet| updater.selects(instance, &set.copy.schema);
                let groups = producer.sets.iter().filter(|(_, set)| set.copy.schema == SET_GROUP_SCHEMA);
                let groups = groups.filter(|(instance, set)| set.state.is_exported() && is_selected(instance, set));
                let members: Vec<&str> = groups.map(|(instance, _)| stem(instance)).collect();
                let sets = producer.sets.iter();
                sets.filter(move |(instance, set)| is_selected(instance, set) || members.contains(&stem(instance)))
                    .map(move |(instance, set)| (name.as_str(), instance.as_str(), set))
            })
    }

    /// Returns an updater's schedules: its own first, then those of the update hints that it follows.
    pub(super) fn schedules(&self, updater: &Updater) -> Vec<Schedule> {
        let mut schedules = vec![updater.schedule];
        if updater.follows_hints() {
            let of_hints: BTreeSet<Schedule> =
                self.selected_sets(updater).map(|(_, _, set)| updater.schedule_for_set(set)).collect();
            schedules.extend(of_hints.into_iter().filter(|schedule| *schedule != updater.schedule));
        }
        schedules
    }

    pub(in crate::simulation::daemon) fn next_tick_of(&self, updater: &Updater) -> Option<u64> {
        let schedules = if updater.running { self.schedules(updater) } else { Vec::new() };
        schedules.iter().map(|schedule| schedule.next_us(updater.ticked_us)).min()
    }

    /// Runs the due ticks: looks up sets in START and updates READY ones, with one directory request per producer.
    ///
    /// Stops after the first updater whose match list takes time, and returns that time. The others then stay due.
    pub(crate) fn tick_updaters(&mut self, now_us: u64, costs: SetCosts) -> u64 {
        let mut running: Vec<(&String, &Updater)> = self.updaters.iter().filter(|(_, each)| each.running).collect();
        if costs.match_ns > 0 {
            // ldmsd has no fixed order for simultaneous ticks. This one delays them most.
            running.sort_by_cached_key(|(_, updater)| (self.next_tick_of(updater), Reverse(updater.matches.len())));
        }
        let names: Vec<String> = running.into_iter().map(|(name, _)| name.clone()).collect();
        let mut tickets = BTreeMap::new();
        for name in names {
            let Some(updater) = self.updaters.get(&name) else { continue };
            let due: Vec<Schedule> = self
                .schedules(updater)
                .into_iter()
                .filter(|schedule| schedule.next_us(updater.ticked_us) <= now_us)
                .collect();
            if due.is_empty() {
                continue;
            }
            let work: Vec<(String, String, Task)> = self
                .selected_sets(updater)
                .filter_map(|(producer, instance, set)| {
                    Some((producer.to_owned(), instance.to_owned(), updater.task_for(set, &due, now_us)?))
                })
                .collect();
            let listed = self.running_producers().filter(|(name, _)| updater.producers.contains(name.as_str()));
            let matches = listed.map(|(_, producer)| producer.sets.len()).sum::<usize>() * updater.matches.len();
            let pushed = updater.mode.push().is_some();
            for (producer, instance, task) in work {
                let set = self.producers.get_mut(&producer).and_then(|producer| producer.sets.get_mut(&instance));
                match (task, set) {
                    (Task::Fetch(update), _) => {
                        self.fetch(&name, PendingFetch { producer, instance, update }, pushed, &mut tickets);
                    }
                    (Task::Skip, Some(set)) => set.counts.skipped += 1,
                    (Task::AskForPushes, Some(set)) => set.is_pushed = true,
                    (_, None) => {}
                }
            }
            if let Some(updater) = self.updaters.get_mut(&name) {
                updater.ticked_us = now_us;
            }
            let matching_us = matches as u64 * costs.match_ns / 1_000;
            if matching_us > 0 {
                return matching_us;
            }
        }
        0
    }

    /// Begins a lookup or an update of one set.
    fn fetch(&mut self, updater: &str, work: PendingFetch, pushed: bool, tickets: &mut BTreeMap<String, u64>) {
        if work.update.is_none() && self.holds_set(&work.instance) {
            // Another producer's copy has this name. The lookup fails and is retried at the next tick.
            self.record_lookup_race(&work);
            return;
        }
        if work.update.is_none() && !self.has_room_for_copy(&work.producer, &work.instance) {
            return;
        }
        if pushed && work.update.is_some() && self.imitation == LdmsVersion::Main {
            self.actions
                .push(Action::Exit { reason: "the development line dies of the first set that is pushed to it" });
            return;
        }
        let ticket = match tickets.get(&work.producer) {
            Some(ticket) => *ticket,
            None => self.read_directory(&work.producer),
        };
        tickets.insert(work.producer.clone(), ticket);
        let Some(set) = self.producers.get_mut(&work.producer).and_then(|p| p.sets.get_mut(&work.instance)) else {
            return;
        };
        let updater = updater.to_owned();
        set.state = match (work.update, &set.state) {
            (Some(hint), SetState::Ready { since_us }) => {
                SetState::Updating { since_us: *since_us, ticket, updater, hint }
            }
            _ => {
                self.looked_up.insert(work.instance, work.producer);
                SetState::Lookup { ticket, updater }
            }
        };
    }

    /// Marks a set whose lookup collides with an outstanding lookup of another producer's set of the same name.
    fn record_lookup_race(&mut self, work: &PendingFetch) {
        let first =
            self.looked_up.get(&work.instance).and_then(|first| self.producers.get(first)?.sets.get(&work.instance));
        let lost_lookup_race = first.is_some_and(|first| matches!(first.state, SetState::Lookup { .. }));
        let set = self.producers.get_mut(&work.producer).and_then(|producer| producer.sets.get_mut(&work.instance));
        set.into_iter().for_each(|set| set.lost_lookup_race |= lost_lookup_race);
    }
}

/// The action of an updater's tick on one metric set.
enum Task {
    /// As in [`PendingFetch::update`].
    Fetch(Option<String>),
    /// The previous update is outstanding.
    Skip,
    AskForPushes,
}

impl Updater {
    /// A push is simulated as an update on the schedule of the set's hint.
    fn task_for(&self, set: &ProducerSet, due: &[Schedule], now_us: u64) -> Option<Task> {
        let schedule = self.schedule_for_set(set);
        let (is_own_tick, pushes) = (due.contains(&self.schedule), self.mode.push().is_some());
        match set.state {
            SetState::Start if self.follows_hints() && schedule.interval_us > self.schedule.interval_us => {
                due.contains(&schedule).then_some(Task::Fetch(None))
            }
            SetState::Start => is_own_tick.then_some(Task::Fetch(None)),
            _ if set.copy.schema == SET_GROUP_SCHEMA => None,
            SetState::Ready { since_us } if !is_settled(since_us, now_us) => None,
            SetState::Ready { .. } if pushes && !set.is_pushed => is_own_tick.then_some(Task::AskForPushes),
            SetState::Ready { .. } => due.contains(&schedule).then(|| Task::Fetch(Some(schedule.hint()))),
            SetState::Updating { .. } => (due.contains(&schedule) && !pushes).then_some(Task::Skip),
            SetState::Lookup { .. } => None,
        }
    }
}

fn stem(instance: &str) -> &str {
    instance.split('/').next().unwrap_or(instance)
}

/// The lookup or update of one metric set that is due at an updater's tick.
struct PendingFetch {
    producer: String,
    instance: String,
    /// For an update, the update hint that the aggregator's copy of the set gets. `None` for a lookup.
    update: Option<String>,
}

fn is_settled(since_us: u64, now_us: u64) -> bool {
    // On a real daemon, the tick after exactly one second is slightly too early, because a lookup takes time.
    now_us > since_us + SETTLING_US
}
