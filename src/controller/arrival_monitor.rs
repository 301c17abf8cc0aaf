//! Looks at all metric sets of all aggregators from time to time, and states which of them do not arrive.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

use super::Controller;
use super::daemon::{PluginFault, Reconciler};
use super::event::Action;
use super::gap_tracker::slowest;
use super::planning::{circumstances, groups_below};
use super::sample_flow::fetch_interval;
use crate::agent::Message;
use crate::arrival::{
    Arrived, Cause, GapEstimate, Level, Missing, MissingSets, SetCopies, find_missing_sets, group_by_cause,
    memory_warning, producer_limits, schemas_of,
};
use crate::facts::Fact;
use crate::ldmsd::Observation;
use crate::notation::Name;
use crate::notation::time::{MonoTime, Now, WallTime};

/// The time between two looks: so many sets a second, within these bounds. A look at 3 000 sets costs an aggregator 5 ms.
const SETS_A_SECOND: u64 = 500;
const SHORTEST: Duration = Duration::from_secs(5);
/// Where there are few sets, the first looks come sooner, and those that have to prove a suspicion or its end.
const SOON: Duration = Duration::from_secs(2);
const FIRST_LOOKS: u32 = 5;
const LONGEST: Duration = Duration::from_secs(60);
/// An aggregator is asked after so long for each of its sets what its stores have taken, because the answer takes 0.1 ms
/// of its time for each; with too many sets, never.
const STORED_PAUSE: Duration = Duration::from_millis(100);
const MOST_STORED: usize = 3_000;

#[derive(Debug, Default)]
pub(super) struct Arrivals {
    /// The copies that lost aggregators had, and until when samples had arrived from there, by the wall clock.
    pub(super) interrupted: BTreeMap<Name, (WallTime, SetCopies)>,
    /// How many producers aggregators have memory for, where that is less than their group has.
    pub(super) room: BTreeMap<Name, u32>,
    /// The aggregators whose answers are due.
    awaited: BTreeSet<Name>,
    /// When the last look began; when the first one was thought of, before that.
    polled_at: Option<MonoTime>,
    looks: u32,
    pub(super) next_deadline: MonoTime,
    evaluated_at: MonoTime,
    /// When each storing aggregator was last asked what its stores have taken.
    stores_queried_at: BTreeMap<Name, MonoTime>,
    /// The metric sets that the last look has found missing, and the causes: a second look has to prove them.
    suspected: BTreeSet<(Cause, Arc<str>)>,
    /// The facts that last, by their keys.
    stated: BTreeMap<String, Stated>,
}

#[derive(Debug)]
struct Stated {
    lack: MissingSets,
    /// The group that should get the metric sets; `None` for all that collect from their samplers.
    group: Option<Name>,
    /// The samples lost of metric sets that have arrived again.
    lost: GapEstimate,
}

impl Arrivals {
    /// Whether it is time to ask an aggregator what its stores have taken, if it has any.
    fn asks_for_stores(&mut self, aggregator: &Name, observed: &Observation, now: Now) -> bool {
        let sets = offered(observed);
        if observed.policies.is_empty() || sets == 0 || sets > MOST_STORED {
            return false;
        }
        let queried_at = self.stores_queried_at.entry(aggregator.clone()).or_default();
        let is_due = now.mono >= *queried_at + STORED_PAUSE * sets as u32;
        if is_due {
            *queried_at = now.mono;
        }
        is_due
    }

    /// Forgets everything, for an instance that has no aggregators any more. Says whether anything was missing.
    pub(super) fn forget(&mut self) -> bool {
        !std::mem::take(self).stated.is_empty()
    }

    /// The facts about missing metric sets.
    pub(super) fn lacking(&self) -> impl Iterator<Item = &Fact> {
        self.stated.values().map(|one| &one.lack.fact)
    }
}

fn offered(observed: &Observation) -> usize {
    observed.producers.values().map(|found| found.sets.len()).sum()
}

/// Whether an aggregator tells of each metric set whether it is stored.
pub(super) fn reports_rows_by_set(observed: &Observation) -> bool {
    observed.development_line && offered(observed) <= MOST_STORED
}

impl Controller {
    /// Has all aggregators asked for their metric sets, when it is time.
    pub(super) fn look_at_arrivals(&mut self, now: Now) {
        if now.mono < self.arrivals.next_deadline {
            return;
        }
        let is_up = |own: &Reconciler| own.is_up() && own.view.source.is_configured;
        let up: Vec<_> =
            self.daemons.own.iter().filter(|(name, own)| is_up(own) && self.planner_of(name).is_some()).collect();
        let sets: usize = up.iter().flat_map(|(_, own)| own.view.producers.values()).map(|found| found.offered).sum();
        let pause = Duration::from_micros(sets as u64 * (1_000_000 / SETS_A_SECOND));
        // A cluster that starts has more to do.
        let polled_at = *self.arrivals.polled_at.get_or_insert(now.mono);
        let is_any_missing = !self.arrivals.suspected.is_empty() || !self.arrivals.stated.is_empty();
        let is_any_doubtful = up.iter().any(|(_, own)| own.copies.has_suspect_rows());
        let is_urgent = self.arrivals.looks < FIRST_LOOKS || is_any_missing || is_any_doubtful;
        let shortest = if is_urgent { SOON } else { SHORTEST };
        self.arrivals.next_deadline = polled_at + pause.clamp(shortest, LONGEST);
        if now.mono < self.arrivals.next_deadline {
            return;
        }
        self.arrivals.polled_at = Some(now.mono);
        self.arrivals.looks = self.arrivals.looks.saturating_add(1);
        self.arrivals.next_deadline = now.mono + SOON;
        self.arrivals.awaited = up.iter().map(|(name, _)| (*name).clone()).collect();
        for (daemon, own) in up {
            let stores = self.arrivals.asks_for_stores(daemon, &own.observed, now);
            let message = Message::Look { session: own.session, stores };
            self.actions.push(Action::Tell { daemon: daemon.clone(), message });
        }
        if self.arrivals.awaited.is_empty() {
            self.state_arrivals(now);
        }
    }

    /// An aggregator has told all of its metric sets. After the last one, all are judged.
    pub(super) fn judge_arrivals(&mut self, aggregator: &Name, now: Now) {
        if self.arrivals.awaited.remove(aggregator) && self.arrivals.awaited.is_empty() {
            self.state_arrivals(now);
        }
    }

    /// Judges all levels, and states what is missing there.
    fn state_arrivals(&mut self, now: Now) {
        for name in self.groups.keys().cloned().collect::<Vec<_>>() {
            let group = self.site.cluster.groups.get(&name);
            let Some((mut planner, group)) = self.groups.remove(&name).zip(group) else { continue };
            planner.refresh_sources(circumstances(self, &name, group, now));
            self.groups.insert(name, planner);
        }
        let mut groups: Vec<_> = self.groups.iter().collect();
        groups.sort_by_key(|(name, _)| self.site.relations.level_of(name));
        let mut arrived: BTreeMap<&Name, BTreeMap<Arc<str>, Arrived>> = BTreeMap::new();
        let (mut suspected, mut stated) = (BTreeSet::new(), BTreeMap::new());
        let (mut stuck, mut told) = (BTreeSet::new(), Vec::new());
        let mut room = BTreeMap::new();
        for (name, planner) in groups {
            let (mut missing, here) = self.missing_in(name, &arrived);
            arrived.insert(name, here);
            missing.retain(|one| {
                // While work moves from one aggregator to another, one look proves nothing.
                let is_lasting =
                    matches!(one.cause, Cause::SameName | Cause::NotFetched { .. } | Cause::NotStored { .. });
                let suspicion = (one.cause.clone(), Arc::clone(&one.set));
                let is_sure = is_lasting || self.arrivals.suspected.contains(&suspicion);
                suspected.extend((!is_lasting).then_some(suspicion));
                is_sure
            });
            let copies = self.copies_of(name);
            stuck.extend(missing.iter().filter_map(|one| {
                let Cause::NotFresh { aggregator } = &one.cause else { return None };
                Some((aggregator.clone(), self.daemons.own.get(aggregator)?.copies.stuck_on(&one.set)?.clone()))
            }));
            room.extend(producer_limits(&copies, planner.owners().len()));
            // Sets that find no room now are told already.
            let shortage = if missing.is_empty() { memory_warning(name, &copies) } else { None };
            let over = format!("the others of {name} have room for all metric sets");
            let shortage = shortage.map(|fact| MissingSets { fact, resolved_message: over, sets: Vec::new() });
            let lacks = group_by_cause(name, missing, &copies).into_iter().chain(shortage);
            told.extend(lacks.map(|lack| (Some(name.clone()), lack)));
        }
        let all = Name::from("samplers");
        told.extend(group_by_cause(&all, self.not_sampled(), &[]).into_iter().map(|lack| (None, lack)));
        for (group, mut lack) in told {
            let key = lack.fact.key.clone();
            let known = self.arrivals.stated.get(&key);
            lack.fact.since_ms = known.map_or(Some(now.wall.as_millis()), |known| known.lack.fact.since_ms);
            stated.insert(key, Stated { lack, group, lost: GapEstimate::default() });
        }
        if !(stated.is_empty() && self.arrivals.stated.is_empty()) {
            self.findings.due_at = Some(MonoTime::ORIGIN);
        }
        let over = self.end_stated(&mut stated, now);
        self.happened(over);
        (self.arrivals.suspected, self.arrivals.stated, self.arrivals.evaluated_at) = (suspected, stated, now.mono);
        self.free_stuck_copies(stuck, now);
        self.take_room(room, now);
    }

    /// Has the groups planned in which an aggregator has memory for more or fewer producers than before.
    fn take_room(&mut self, room: BTreeMap<Name, u32>, now: Now) {
        let before = std::mem::replace(&mut self.arrivals.room, room);
        let all = before.keys().chain(self.arrivals.room.keys());
        let changed = all.filter(|name| before.get(*name) != self.arrivals.room.get(*name));
        let groups: BTreeSet<Name> = changed.filter_map(|name| self.site.relations.group_of(name)).cloned().collect();
        groups.into_iter().for_each(|group| self.plan_soon(Some(group), "an aggregator has other room", now));
    }

    /// Ends the facts that are over, and adds the samples that were lost until then.
    fn end_stated(&mut self, stated: &mut BTreeMap<String, Stated>, now: Now) -> Vec<Fact> {
        // They have arrived some time between the two looks.
        let arrived_at = self.arrivals.evaluated_at.midpoint(now.mono);
        let missing: HashSet<Arc<str>> =
            stated.values().flat_map(|one| &one.lack.sets).map(|one| Arc::clone(&one.set)).collect();
        let mut over = Vec::new();
        for (key, Stated { lack, group, mut lost }) in std::mem::take(&mut self.arrivals.stated) {
            let mut sets = lack.sets;
            let plugin_without_samples = self.plugin_without_new_samples(&sets);
            sets.retain(|one| !missing.contains(&one.set));
            let of_sampler = || Some(&self.site.relations.collected_by(&sets.first()?.sampler).first()?.0);
            let group = group.as_ref().or_else(of_sampler).and_then(|name| self.site.cluster.groups.get(name));
            let fetched = group.and_then(slowest);
            for Missing { cause, sampler, sampled, since, .. } in &sets {
                if let (Some(sampled), Some(fetched)) = (*sampled, fetched) {
                    let arrived_at = self.resumed_at(cause, sampler, *since).unwrap_or(arrived_at);
                    lost.add(sampler, sampled, fetched, now.wall_at(*since)..now.wall_at(arrived_at));
                }
            }
            match (stated.get_mut(&key), plugin_without_samples) {
                (Some(lasting), _) => lasting.lost = lost,
                (None, None) => over.push(Fact::news(lack.resolved_message).with(lost.gap())),
                (None, Some(plugin)) => {
                    let loss = |gap| Fact::news(format!("plugin {plugin} was not sampling")).with(Some(gap));
                    over.extend(lost.gap().map(loss));
                }
            }
        }
        over
    }

    /// The plugin that is the cause of these missing sets, if it has not sampled on any of their daemons since the last
    /// judgment. Its problem can also end because the daemon is down, the plugin was removed, or the diagnosis changed.
    fn plugin_without_new_samples(&self, sets: &[Missing]) -> Option<Name> {
        let Cause::Plugin { plugin, .. } = &sets.first()?.cause else { return None };
        let mut samplers = sets.iter().filter_map(|one| self.daemons.own.get(&one.sampler));
        let has_sampled = samplers.any(|own| own.sampling.has_sampled_since(plugin, self.arrivals.evaluated_at));
        (!has_sampled).then(|| plugin.clone())
    }

    /// When a plugin began to sample again that had stopped at this time.
    fn resumed_at(&self, cause: &Cause, sampler: &Name, stopped_at: MonoTime) -> Option<MonoTime> {
        let Cause::Plugin { plugin, .. } = cause else { return None };
        self.daemons.own.get(sampler)?.sampling.resumed_at(plugin, stopped_at)
    }

    /// The plugins of samplers that do not sample as they should.
    fn not_sampled(&self) -> Vec<Missing> {
        let mut missing = Vec::new();
        for (sampler, own) in &self.daemons.own {
            for PluginFault { plugin, amiss, mut sets, sampled, since } in own.faults(&self.plugin_stats) {
                if sets.is_empty() {
                    sets.push(plugin.to_string());
                }
                let cause = Cause::Plugin { plugin, amiss };
                missing.extend(sets.into_iter().map(|set| Missing {
                    cause: cause.clone(),
                    schema: own.observed.published.get(&set).map_or("", |found| &found.schema).into(),
                    set: set.into(),
                    sampler: sampler.clone(),
                    policy: None,
                    sampled,
                    since,
                }));
            }
        }
        missing
    }

    fn copies_of(&self, group: &Name) -> Vec<(&Name, &SetCopies)> {
        let aggregators = self.site.cluster.groups.get(group).into_iter().flat_map(|group| &group.aggregators);
        let known = aggregators.filter_map(|name| Some((name, &self.daemons.own.get(name)?.copies)));
        known.filter(|(_, copies)| copies.polled_at.is_some()).collect()
    }

    /// The metric sets that a group lacks, and those that it has.
    fn missing_in(
        &self,
        name: &Name,
        arrived: &BTreeMap<&Name, BTreeMap<Arc<str>, Arrived>>,
    ) -> (Vec<Missing>, BTreeMap<Arc<str>, Arrived>) {
        let (Some(planner), Some(group)) = (self.groups.get(name), self.site.cluster.groups.get(name)) else {
            return Default::default();
        };
        let below: BTreeSet<&Name> = groups_below(&self.site, name).collect();
        let below = below.into_iter().filter_map(|group| arrived.get(group)).flatten();
        let below = below.map(|(set, arrived)| (Arc::clone(set), arrived.clone())).collect();
        find_missing_sets(&Level {
            group,
            aggregators: self.copies_of(name),
            collects: &|aggregator, producer| planner.owners().get(producer).is_none_or(|owner| owner == aggregator),
            aggregators_below: self.site.aggregators_below(name).unwrap_or(const { &BTreeSet::new() }),
            below: &below,
            fetch_interval: fetch_interval(group),
            sampling_interval: &|sampler, set, schema| self.sampling_interval(sampler, set, schema),
            wanted_by: &|schema| self.wanting(name, schema),
            has_lists: &|schema| self.plugin_stats.has_lists(schema),
            metrics_of: &|sampler, set| self.daemons.own.get(sampler)?.observed.published.get(set)?.metrics,
        })
    }

    /// How often a set is sampled; `None` if its plugin waits for something. Of a sampler of another instance, only the
    /// configuration is known: that of the plugin that is named like the schema, or else of the slowest one.
    pub(super) fn sampling_interval(&self, sampler: &Name, set: &str, schema: &str) -> Option<Duration> {
        if let Some(own) = self.daemons.own.get(sampler) {
            return own
                .plugin_of_set(set)
                .filter(|(plugin, _)| !self.plugin_stats.is_event_driven(plugin))
                .map(|(_, interval)| interval);
        }
        let groups = self.site.relations.sampler_groups_of(sampler).iter();
        let groups = groups.filter_map(|group| self.site.cluster.samplers.get(group));
        let plugins = groups.flat_map(|group| &group.plugins).filter_map(|key| self.site.cluster.plugins.get(key));
        let interval =
            plugins.filter_map(|plugin| Some((plugin.plugin == schema, plugin.interval.as_ref()?.duration()?)));
        interval.max().map(|(_, interval)| interval)
    }

    /// The storage policy, of a group or of one above, that is for a schema and gets no set of it.
    fn wanting(&self, group: &Name, schema: &str) -> Option<String> {
        let level = self.site.relations.level_of(group);
        let is_here_or_above = |name: &Name| name == group || self.site.relations.level_of(name) > level;
        self.site.cluster.groups.iter().filter(|(name, _)| is_here_or_above(name)).find_map(|(name, above)| {
            // One that is for some producers only may rightly have none here.
            let mut policies = above.stores.values().filter(|policy| policy.producers.is_empty());
            let policy = policies.find(|policy| schemas_of(policy)(schema))?;
            let mut sets = self.copies_of(name).into_iter().flat_map(|(_, copies)| copies.all());
            let is_stored = sets.any(|(_, copy)| copy.is_ready && *copy.schema == *schema);
            (!is_stored).then(|| format!("policy {} of {name}", policy.name))
        })
    }
}
