//! Checks that a recovered cluster survives one more failover. A fault can leave an aggregator unable to take over,
//! and nothing shows that while its producers are elsewhere.
//!
//! The check compares the flow of samples before and after, so it also applies to a configuration with mistakes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use maestro::config::model::{AggregatorGroup, MatchField, Producer, SetMatch, Updater};
use maestro::report::status::{DaemonState, Verdict};
use maestro::simulation::PosixRegex;
use maestro::simulation::daemon::MetricSet;
use maestro::util::Name;

use super::bystanders::is_bystander;
use super::faults::FaultKind;
use super::judgement::Rule;
use super::routes::takes_all_of;
use super::world::{SECOND_US, World};

/// A failover is judged no earlier than this, which is longer than any failure costs by the manual.
pub(crate) const FAILOVER_US: u64 = 10 * SECOND_US;
/// A failover that has not settled after this time, plus a few intervals, has failed.
pub(crate) const DEADLINE_US: u64 = 100 * SECOND_US;

/// What the simulated daemons have done with the latest samples.
pub(crate) struct Flow {
    /// Each group with each metric set that it fetches.
    pub(crate) collected: BTreeSet<(Name, String)>,
    /// Each storage policy with each metric set that it stores.
    pub(crate) stored: BTreeSet<(String, String)>,
    /// The metric sets with a sample that one group has fetched twice, or stored twice under one policy.
    pub(crate) doubled: BTreeSet<String>,
    /// The metric sets of the live samplers, with their samplers.
    pub(crate) sets: BTreeMap<String, (Name, MetricSet)>,
}

impl World {
    /// Returns a period in which every working level has fetched a sample of each set.
    pub(crate) fn flow_period_us(&self) -> u64 {
        2 * self.slowest_us() + 3 * SECOND_US
    }

    pub(crate) fn flow(&self) -> Flow {
        let since_us = self.now_us() - self.flow_period_us();
        let (mut collected, mut stored, mut doubled) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        for (name, group) in &self.topology.groups {
            let hosts: Vec<&String> = group.aggregators.iter().filter_map(|each| self.hosts.get(each)).collect();
            let mut samples = BTreeSet::new();
            for ((_, set), times) in self.history.series.iter().filter(|((host, _), _)| hosts.contains(&host)) {
                for time_us in times.iter().rev().take_while(|time_us| **time_us > since_us) {
                    collected.insert((name.clone(), set.clone()));
                    if !samples.insert((set, time_us)) {
                        doubled.insert(set.clone());
                    }
                }
            }
        }
        for (set, rows) in &self.history.rows {
            for (policy, times) in rows {
                let fresh: Vec<u64> = times.iter().copied().filter(|time_us| *time_us > since_us).collect();
                let groups =
                    self.cluster.groups.values().filter(|group| group.stores.contains_key(&policy.as_str().into()));
                let samples = fresh.iter().collect::<BTreeSet<_>>().len();
                if samples > 0 {
                    stored.insert((policy.clone(), set.clone()));
                }
                if fresh.len() > samples * groups.count().max(1) {
                    doubled.insert(set.clone());
                }
            }
        }
        let mut sets = BTreeMap::new();
        for (sampler, host) in self.hosts.iter().filter(|(name, _)| self.group_of(name).is_none()) {
            let own = self.network.daemon(host).into_iter().flat_map(|daemon| daemon.directory_sets(self.now_us()));
            sets.extend(own.map(|set| (set.instance.clone(), (sampler.clone(), set))));
        }
        // The period is too short for a slow plugin, whose routes judge its samples.
        collected.retain(|(_, set)| !is_bystander(set));
        stored.retain(|(_, set)| !is_bystander(set));
        doubled.retain(|set| !is_bystander(set));
        sets.retain(|set, _| !is_bystander(set));
        Flow { collected, stored, doubled, sets }
    }

    /// Checks the metric sets that the configuration selects. None may arrive twice, and the status may be OK only if
    /// all are collected and stored.
    pub(crate) fn check_flow(&mut self) {
        let (flow, cluster) = (self.flow(), Arc::clone(&self.resolved));
        let (mut missing, mut doubled) = (BTreeSet::new(), BTreeSet::new());
        let sampled = flow.sets.iter().filter(|(_, (_, set))| set.sampled_us > self.now_us() - self.flow_period_us());
        for (instance, (sampler, set)) in sampled {
            let is_collected = |group: &Name| flow.collected.contains(&(group.clone(), instance.clone()));
            for (name, group) in &cluster.groups {
                let offers = |producer: &Producer| {
                    producer.daemon == *sampler
                        || self.group_of(&producer.daemon).is_some_and(|(of, _)| is_collected(&of))
                };
                if !collected_producers(group).any(offers) || !self.selects(group, sampler, set) {
                    continue;
                }
                let mut policies = group.stores.values().filter(|policy| takes_all_of(policy, &set.schema));
                let is_stored =
                    policies.all(|policy| flow.stored.contains(&(policy.name.to_string(), instance.clone())));
                if !is_collected(name) || !is_stored {
                    missing.insert(instance);
                }
                doubled.extend(flow.doubled.get(instance));
            }
        }
        if !missing.is_empty() && self.verdict().0 == Verdict::Ok {
            self.violation(Rule::RowsStayMissing, format!("{missing:?} do not arrive, and the status is OK"));
        }
        self.violations(Rule::RowsStayDoubled, doubled.iter().map(|set| format!("{set} arrives twice")));
        self.check_advertised_producers();
    }

    /// Checks that the updaters of each aggregator list the advertised producers that they select, including those that
    /// run elsewhere. With standbys or shares, updaters name their producers, and a failover adds to these names.
    pub(crate) fn check_advertised_producers(&mut self) {
        let cluster = Arc::clone(&self.resolved);
        for group in cluster.groups.values() {
            if self.settings.standby || self.is_balanced_by_sets(group) || is_bystander(&group.aggregators[0]) {
                continue;
            }
            for aggregator in &group.aggregators {
                let (present, updaters) = (self.producers_on(aggregator), self.updaters_on(aggregator));
                let advertised = collected_producers(group).filter(|producer| producer.is_advertised());
                for producer in advertised.map(|producer| &producer.name).filter(|name| present.contains_key(*name)) {
                    for wanted in group.updaters.iter().filter(|updater| takes_producer(updater, producer)) {
                        let mut own =
                            updaters.values().filter(|found| found.name.split('.').next() == Some(&wanted.name));
                        if own.clone().next().is_some() && !own.any(|found| found.producers.contains(producer)) {
                            let text = format!("{} on {aggregator} lacks {producer}", wanted.name);
                            self.violation(Rule::UpdaterLacksProducer, text);
                        }
                    }
                }
            }
        }
    }

    /// Crashes the busiest aggregator of each group that has another working one, one group at a time.
    pub(crate) fn fail_over_in_each_group(&mut self) {
        for (name, group) in &Arc::clone(&self.topology).groups {
            let is_managed = |aggregator: &&Name| self.is_healthy(aggregator) && self.agent_of(aggregator).is_some();
            if group.aggregators.iter().filter(is_managed).count() > 1 && !is_bystander(name) {
                let busiest = self.busiest(name);
                self.fail_over(&busiest, FaultKind::Dead);
            }
        }
    }

    /// Lets an aggregator fail. Checks that the same samples arrive once afterwards, that the status is true, and that
    /// commands cease.
    pub(crate) fn fail_over(&mut self, aggregator: &Name, fault: FaultKind) {
        let (mut before, alarms, begin_us) = (self.flow(), self.reported_losses(), self.now_us());
        let stranded = self.stranded_samplers(aggregator);
        before.sets.retain(|_, (sampler, _)| !stranded.contains(sampler));
        // Rows are due as long as one remaining member would store them.
        let members = self.group_of(aggregator).into_iter().flat_map(|(_, group)| group.aggregators);
        let others: Vec<_> = members
            .filter(|member| member != aggregator)
            .filter_map(|member| self.network.daemon(&self.hosts[&member]))
            .collect();
        before.stored.retain(|(policy, set)| {
            before.sets.get(set).is_none_or(|(_, set)| others.iter().any(|other| !other.refuses(policy, set)))
        });
        self.begin_fault(aggregator, fault);
        self.run_for(FAILOVER_US + 2 * self.slowest_us());
        let deadline_us = begin_us + DEADLINE_US + 5 * self.slowest_us();
        let mut failures = self.failures_after_failover(aggregator, &before, &alarms);
        while !failures.is_empty() && self.now_us() < deadline_us {
            self.run_for(2 * SECOND_US);
            failures = self.failures_after_failover(aggregator, &before, &alarms);
        }
        for (rule, text) in failures {
            self.violation(rule, format!("without {aggregator}, {text}"));
        }
    }

    fn failures_after_failover(
        &mut self,
        failed: &Name,
        before: &Flow,
        alarms: &BTreeSet<String>,
    ) -> Vec<(Rule, String)> {
        let (after, since_us) = (self.flow(), self.now_us() - self.flow_period_us());
        let cluster = Arc::clone(&self.resolved);
        let group = cluster.groups.values().find(|group| group.aggregators.contains(failed)).unwrap();
        // An updater or a policy of another client ends with its aggregator.
        let is_due = |set: &String| {
            let found = after.sets.get(set).filter(|_| before.sets.contains_key(set));
            found.is_some_and(|(sampler, set)| set.sampled_us > since_us && self.selects(group, sampler, set))
        };
        let is_configured =
            |policy: &String| cluster.groups.values().any(|one| one.stores.contains_key(&policy.as_str().into()));
        let uncollected = before.collected.difference(&after.collected).map(|(_, set)| set);
        // If sets with other metrics share its schema, each store takes only the kind that it happens to get first.
        let has_rival = |set: &String| {
            let Some((_, own)) = after.sets.get(set) else { return false };
            after.sets.values().any(|(_, other)| other.schema == own.schema && other.metrics != own.metrics)
        };
        let unstored = before.stored.difference(&after.stored);
        let unstored = unstored.filter(|(policy, set)| is_configured(policy) && !has_rival(set));
        let missing: BTreeSet<_> = uncollected.chain(unstored.map(|(_, set)| set)).filter(|set| is_due(set)).collect();

        let mut failures = Vec::new();
        if !missing.is_empty() {
            failures.push((Rule::RowsStayMissing, format!("{missing:?} do not arrive")));
        }
        if !after.doubled.is_subset(&before.doubled) {
            failures.push((Rule::RowsStayDoubled, format!("{:?} arrive twice", after.doubled)));
        }
        if let Some(command) = self.sent_since(self.now_us() - 3 * SECOND_US - self.slowest_us()).first() {
            failures.push((Rule::NoRest, format!("commands go on: {command}")));
        }
        let (verdict, sentence) = self.verdict();
        let is_unchanged = before.collected == after.collected && before.stored == after.stored;
        let is_complete = after.sets.keys().all(|set| after.collected.iter().any(|(_, collected)| collected == set));
        let is_false_alarm = is_unchanged && is_complete && alarms.is_empty() && !self.reported_losses().is_empty();
        let mut aggregators = self.joined_status().groups.into_iter().flat_map(|group| group.aggregators);
        if is_false_alarm || aggregators.any(|each| each.name == *failed && each.state == DaemonState::Up) {
            failures.push((Rule::StatusStaysWrong, format!("the status is {verdict}: {sentence}")));
        }
        failures
    }

    /// Returns the codes of the conditions by which the status says that samples are lost.
    fn reported_losses(&mut self) -> BTreeSet<String> {
        let conditions = self.conditions_beside_bystanders().into_iter();
        conditions.filter(|condition| condition.lost.is_some()).map(|condition| condition.code.to_string()).collect()
    }

    /// Returns whether an updater of the configuration selects a set on a producer that can carry it.
    fn selects(&self, group: &AggregatorGroup, sampler: &Name, set: &MetricSet) -> bool {
        let takes_set = |one: &SetMatch| {
            matches(&one.regex, if one.field == MatchField::Schema { &set.schema } else { &set.instance })
        };
        let takes = |updater: &Updater, producer: &Producer| {
            takes_producer(updater, &producer.name) && (updater.sets.is_empty() || updater.sets.iter().any(takes_set))
        };
        let carries = |producer: &&Producer| producer.daemon == *sampler || self.group_of(&producer.daemon).is_some();
        collected_producers(group).filter(carries).any(|producer| group.updaters.iter().any(|one| takes(one, producer)))
    }
}

/// Returns the producers of a group, without the advertisements that it does not accept or does not need.
fn collected_producers(group: &AggregatorGroup) -> impl Iterator<Item = &Producer> {
    let is_peer = |daemon: &Name| group.producers.values().any(|one| one.daemon == *daemon && !one.is_advertised());
    let producers = group.producers.values();
    producers.filter(move |one| !one.is_advertised() || (!group.listeners.is_empty() && !is_peer(&one.daemon)))
}

/// The updater must be from [`World::resolved`].
pub(super) fn takes_producer(updater: &Updater, producer: &str) -> bool {
    updater.producers.iter().any(|regex| matches(regex, producer))
}

fn matches(regex: &str, text: &str) -> bool {
    PosixRegex::new(regex).is_ok_and(|regex| regex.is_match(text))
}
