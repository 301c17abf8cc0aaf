//! The invariants of every world. Some are checked at each step, and the rest after all faults have ended.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use maestro::config::model::{AggregatorGroup, ProducerKind, parse_share_name};
use maestro::desired::{Change, Subject};
use maestro::ldmsd::observation::{ObservedProducer, ProducerState};
use maestro::ldmsd::{Numbering, Verb};
use maestro::report::catalog::events::balancing::HandoverStarted;
use maestro::report::catalog::events::daemons::CommandAccepted;
use maestro::report::catalog::{daemon_settings, daemons, metric_sets, plugins, storage};
use maestro::report::{ClusterEvent, Code, Condition};
use maestro::util::Name;
use regex::Regex;

use super::agents::PROBE_DEADLINE_US;
use super::history::FaultCategory;
use super::world::{MS_US, SECOND_US, SimEvent, World};

/// In groups of up to this size, every aggregator has all producers.
pub(crate) const HAS_ALL_UP_TO: usize = 3;
/// The time from detecting a failure to sending the start commands to the remaining aggregators. [`ARRIVAL_US`] is
/// added for their delivery.
const TAKEOVER_US: u64 = 50 * MS_US;
const ARRIVAL_US: u64 = 5 * MS_US;
/// A reported loss requires that samples were missing within this period.
const LOST_LATELY_US: u64 = 30 * SECOND_US;
/// The producers of a hung aggregator must be collected elsewhere within this time after the probe deadline.
const AFTER_DEADLINE_US: u64 = 2 * SECOND_US;
/// For this long after a host returns, maestro may make its peers reconnect.
const DEAD_CONNECTIONS_END_US: u64 = 15 * SECOND_US;
/// For this long after its return, an aggregator may have looked up the same sets on two daemons.
const LOOKED_UP_TWICE_US: u64 = 30 * SECOND_US;
/// The longest wait between two attempts of TCP to connect.
const TCP_BACKOFF_US: u64 = 64 * SECOND_US;
/// The longest time that a recovered aggregator may have to wait before it is trusted again.
const LONGEST_TRUST_DELAY_US: u64 = 310 * SECOND_US;

/// The conditions that report an error in the configuration or on a daemon. No injected fault may cause one.
pub(crate) const FINDINGS: [Code; 20] = [
    daemon_settings::ClustersMixed::CODE,
    daemon_settings::CommandIneffective::CODE,
    daemon_settings::ConflictingWriter::CODE,
    daemon_settings::DuplicateProducers::CODE,
    daemon_settings::DuplicateUpdaters::CODE,
    daemon_settings::OptionNeedsRestart::CODE,
    daemon_settings::PluginChangeDeferred::CODE,
    daemon_settings::SetDeletionDeferred::CODE,
    daemon_settings::SetNamesWillChange::CODE,
    daemons::ClockSkew::CODE,
    metric_sets::SetsNotPermitted::CODE,
    metric_sets::UpdaterMatchesNothing::CODE,
    metric_sets::UpdaterOffsetConflict::CODE,
    plugins::PluginTooSlow::CODE,
    storage::StoreChangeBlocked::CODE,
    storage::StoreColumnsChanged::CODE,
    storage::StoreNeedsRestart::CODE,
    storage::StoreNotSending::CODE,
    storage::StoragePolicyCrashes::CODE,
    storage::StoragePolicyMatchesNothing::CODE,
];

/// The conditions that report data loss in a store. They can be valid even while all samples arrive.
const STORAGE_LOSSES: [Code; 11] = [
    metric_sets::SetsNotDelivered::CODE,
    metric_sets::SetsNotPulled::CODE,
    storage::DecompositionNoRows::CODE,
    storage::DecompositionRequired::CODE,
    storage::SchemaMismatch::CODE,
    storage::StoragePolicyMatchesNothing::CODE,
    storage::StoreColumnsChanged::CODE,
    storage::StoreMetricMissing::CODE,
    storage::StoreNotSending::CODE,
    storage::StoreNotWriting::CODE,
    storage::StoreStalled::CODE,
];

/// Returns the label of the violation for one of the [`FINDINGS`].
pub(crate) fn unexpected_finding(code: &Code) -> String {
    format!("unexpected {code}:")
}

/// Invariants that are checked while faults are active.
impl World {
    /// Checks that a producer is stopped only if it delivers nothing or another aggregator already collects it. On its
    /// preferred aggregator, if that stayed up, a producer may be stopped only to be re-created.
    pub(crate) fn check_stops(&mut self, aggregator: &Name, changes: &[Change]) {
        let stops: Vec<&Name> = changes
            .iter()
            .filter_map(|change| match &change.subject {
                Subject::ProducerStopped(producer) => Some(producer),
                _ => None,
            })
            .collect();
        if stops.is_empty() {
            return;
        }
        let Some((_, group)) = self.group_of(aggregator) else { return };
        let is_storing = self.query(aggregator, Verb::StrgpStatus).is_some_and(|policies| policies.contains("RUNNING"));
        if is_storing && !self.refusing.contains_key(aggregator) {
            self.check_stops_during_boosts(aggregator, &group, &stops);
        }
        if self.is_balanced_by_sets(&group) {
            // Moves that result from a split or a weight change are checked through their samples.
            return;
        }
        // A subscription takes effect when its producer connects. The producer may have connected too early if the
        // subscription is new or another instance manages the sampler.
        let started_us = if self.etcd.is_some() { self.history.maestro_started_us } else { 0 };
        let began_us = self.history.configured_us.max(started_us);
        if !group.subscriptions.is_empty() && self.now_us() < began_us + DEAD_CONNECTIONS_END_US {
            return;
        }
        let homes = self.homes(&group);
        let collected = self.collected_on(aggregator);
        let stuck = self.stuck_on(aggregator);
        if stops.iter().any(|producer| stuck.contains(*producer)) {
            // Stopping a stuck producer loses samples of its other sets, so it counts as a failure.
            self.history.record_momentary_fault(self.network.now_us, Some(aggregator), FaultCategory::Hangs);
        }
        for producer in stops.into_iter().filter(|producer| !stuck.contains(*producer)) {
            // The producer may just have been removed by a configuration that this instance has not received yet.
            let Some(home) = homes.get(producer).filter(|_| group.producers.contains_key(producer)) else { continue };
            let only_stands_by = self.settings.standby && !collected.contains(producer);
            if only_stands_by || self.has_other_attributes(aggregator, producer, &group) {
                continue;
            }
            let now_us = self.now_us();
            let source = group.producers[producer].daemon.clone();
            // Any setting that a daemon does not report may have changed.
            if self
                .routes_changed_within(5 * SECOND_US)
                .any(|route| route.has_new_connection && route.sampler == source)
            {
                continue;
            }
            let is_silent = self.is_hung(&source) || self.network.is_silent(self.host(&source));
            // A connection to a host that is silent, or has just come back, may be dead.
            if is_silent || !self.history.undisturbed_since(&source, now_us - DEAD_CONNECTIONS_END_US) {
                continue;
            }
            // After an outage, TCP can delay the advertisement to one aggregator, and another one stands in meanwhile.
            let is_advertised = group.producers[producer].is_advertised();
            if is_advertised && !self.history.undisturbed_since(&source, now_us.saturating_sub(TCP_BACKOFF_US)) {
                continue;
            }
            // A producer without a connection delivers nothing. It is restarted, or re-created to refresh its address.
            let state = self.producers_on(aggregator).get(producer).map(|found| found.state);
            if state == Some(ProducerState::Disconnected)
                || self.network.is_connect_blocked(self.host(aggregator), producer, self.host(&source))
            {
                continue;
            }
            // Neither does an aggregator that has no metric sets.
            if self.group_of(&source).is_some() && self.sets_on(&source).is_empty() {
                continue;
            }
            // Only a disconnection keeps such a set from being lost for good.
            if self.network.daemon(self.host(aggregator)).is_some_and(|daemon| daemon.has_lost_lookup_race(producer)) {
                continue;
            }
            if self.may_look_up_twice(aggregator, &source) || self.has_unexplained_rival(aggregator, producer) {
                continue;
            }
            // On the development branch, maestro renews the connections to a daemon that several groups collect from.
            let collecting = self
                .topology
                .groups
                .values()
                .filter(|group| group.producers.values().any(|producer| producer.daemon == source));
            if self.is_development_branch() && collecting.count() > 1 {
                continue;
            }
            if home == aggregator
                && !self.cluster.daemons[home].drained
                && self.history.undisturbed_since(home, now_us.saturating_sub(LONGEST_TRUST_DELAY_US))
            {
                self.violation(format!("{producer} is stopped at home on {aggregator}, which stayed up"));
            }
            if !self.is_up(&source) || !self.collects(aggregator, producer) {
                continue;
            }
            let others: Vec<Name> = group.aggregators.iter().filter(|other| *other != aggregator).cloned().collect();
            let just_lost = now_us.saturating_sub(PROBE_DEADLINE_US + 2 * SECOND_US);
            let is_covered = others.iter().any(|other| {
                self.collects(other, producer)
                    || self.will_fetch_next_sample(other, producer, &group)
                    || !self.history.undisturbed_since(other, just_lost)
            });
            // An aggregator that has just returned may have looked up the same sets on two daemons. Its connections
            // must be closed before either daemon deletes those sets.
            let may_lose_sets = !self.history.undisturbed_since(aggregator, now_us - LOOKED_UP_TWICE_US);
            if !is_covered && !may_lose_sets {
                self.violation(format!("{producer} is stopped on {aggregator} while nobody else collects it"));
            }
        }
    }

    /// Returns whether an aggregator has looked up a producer's sets, and its next tick is late enough to fetch them.
    fn will_fetch_next_sample(&mut self, aggregator: &Name, producer: &Name, group: &AggregatorGroup) -> bool {
        group.updaters.iter().all(|updater| updater.interval.duration() >= Some(Duration::from_secs(2)))
            && self.collected_on(aggregator).contains(producer)
            && self.producers_on(aggregator).get(producer).is_some_and(|found| found.ready_sets().next().is_some())
    }

    /// Checks that a storing aggregator stops no working producer while it runs a temporary updater.
    fn check_stops_during_boosts(&mut self, aggregator: &Name, group: &AggregatorGroup, stops: &[&Name]) {
        let stuck = self.stuck_on(aggregator);
        let producers = self.producers_on(aggregator);
        let calm_since_us = self.now_us().saturating_sub(DEAD_CONNECTIONS_END_US);
        let is_working = |source: &Name| {
            !self.is_hung(source)
                && !self.network.is_silent(self.host(source))
                && self.history.undisturbed_since(source, calm_since_us)
        };
        let is_delivering = |producer: &&Name| {
            producers.get(*producer).is_some_and(ObservedProducer::is_ready)
                && !stuck.contains(*producer)
                && group.producers.get(*producer).is_some_and(|configured| is_working(&configured.daemon))
        };
        let ready: Vec<&Name> = stops.iter().copied().filter(is_delivering).collect();
        if ready.is_empty() {
            return;
        }
        let updaters = self.updaters_on(aggregator);
        // A producer keeps its ready sets after it has left its last updater, but nothing fetches them.
        let is_fetched = |producer: &&Name| updaters.values().any(|found| found.producers.contains(*producer));
        let Some(producer) = ready.into_iter().find(is_fetched) else { return };
        if updaters.values().any(|found| found.running && found.name.starts_with("boost-")) {
            self.violation(format!("{producer} is stopped on {aggregator} while a temporary updater is running"));
        }
    }

    /// Returns whether `upstream`, or the level before it, is giving up producers so soon after a start of one that
    /// `downstream` may have looked their sets up on both owners. maestro then disconnects the two for the handover.
    fn may_look_up_twice(&self, downstream: &Name, upstream: &Name) -> bool {
        let sources =
            self.group_of(upstream).into_iter().flat_map(|(_, group)| group.producers.into_inner().into_values());
        let path: Vec<Name> = sources.map(|producer| producer.daemon).chain([upstream.clone()]).collect();
        let mut recent = self.history.commands_since(self.now_us() - self.slowest_us() - DEAD_CONNECTIONS_END_US);
        let has_started = recent.any(|sent| {
            sent.command.verb == Verb::PrdcrStartRegex && (sent.daemon == *downstream || path.contains(&sent.daemon))
        });
        has_started
            && self.status().groups.iter().flat_map(|group| &group.moving).any(|moving| path.contains(&moving.from))
    }

    /// Returns whether a new instance finds that another producer holds the name of one of this producer's sets.
    /// ldmsd does not show whether the two lookups have raced, so the instance must assume that.
    fn has_unexplained_rival(&mut self, aggregator: &Name, producer: &Name) -> bool {
        let held = self.sets_on(aggregator);
        let sets = self.producers_on(aggregator).remove(producer).map(|found| found.sets).unwrap_or_default();
        self.now_us() < self.history.maestro_started_us + DEAD_CONNECTIONS_END_US
            && sets.iter().any(|set| !set.state.is_ready() && held.contains(&set.instance))
    }

    /// Returns whether samples of `producer` have recently reached `aggregator`.
    fn collects(&mut self, aggregator: &Name, producer: &Name) -> bool {
        let found = self.producers_on(aggregator).remove(producer);
        if self.is_hung(aggregator) || found.is_none_or(|found| found.ready_sets().next().is_none()) {
            return false;
        }
        let now_us = self.now_us();
        let host = self.host(aggregator);
        let last_us = self.history.collected_us.get(&(host.to_owned(), producer.to_string()));
        last_us.is_some_and(|last_us| now_us - last_us < 5 * SECOND_US / 2 + self.slowest_us())
    }

    /// Schedules the check that the new owners start collecting immediately after `lost` has failed.
    pub(crate) fn expect_takeover(&mut self, lost: &Name, before: &BTreeMap<(Name, Name), Name>) {
        let taken: Vec<(Name, Name, Name)> = self
            .owners()
            .into_iter()
            .filter(|(key, owner)| before.get(key) == Some(lost) && owner != lost)
            .map(|((group, producer), owner)| (group, producer, owner))
            .collect();
        if !taken.is_empty() {
            let at_us = self.now_us() + TAKEOVER_US + ARRIVAL_US;
            self.at(at_us, SimEvent::TakeoverDue { taken });
        }
    }

    pub(crate) fn check_takeover(&mut self, taken: &[(Name, Name, Name)]) {
        let owners = self.owners();
        let recently_us = self.now_us() - 5 * SECOND_US;
        for (group, producer, to) in taken {
            let owner = owners.get(&(group.clone(), producer.clone()));
            let still = owner == Some(to);
            // The sets of a share are collected with its whole producer until that stops.
            let whole = parse_share_name(producer).map(|(whole, _)| whole);
            // A producer that is connecting to an unresponsive host cannot be restarted.
            let wholes = || [producer].into_iter().chain(whole.as_ref());
            let configured = wholes().find_map(|name| self.topology.groups.get(group)?.producers.get(name));
            let source = configured.map(|configured| &configured.daemon);
            // maestro keeps the producer of a replaced aggregator stopped until it has seen that one return.
            let has_settled =
                |source: &Name| self.history.undisturbed_since(source, recently_us) || self.group_of(source).is_none();
            // A producer whose settings have just changed is re-created first.
            let is_changing = self
                .routes_changed_within(5 * SECOND_US)
                .any(|route| route.has_new_connection && source == Some(&route.sampler));
            // LDMS 4.4 cannot have a passive producer.
            let is_withheld =
                self.numbering() == Numbering::V44 && configured.is_some_and(|it| it.kind == ProducerKind::Passive);
            let updaters = self.topology.groups.get(group).into_iter().flat_map(|group| &group.updaters);
            let selects =
                |regex: &String| Regex::new(regex).is_ok_and(|regex| wholes().any(|name| regex.is_match(name)));
            let is_selected = updaters.flat_map(|updater| &updater.producers).any(selects);
            let could = still
                && is_selected
                && !is_changing
                && !is_withheld
                && self.is_healthy(to)
                && source.is_none_or(|source| self.is_healthy(source) && has_settled(source))
                && !self.slow.contains_key(to)
                && self.history.undisturbed_since(to, recently_us);
            let is_collected = |there: &BTreeSet<Name>| {
                there.contains(producer) || whole.as_ref().is_some_and(|whole| there.contains(whole))
            };
            if could && !is_collected(&self.collected_on(to)) {
                self.violation(format!("{producer} is not collected on {to} within 50 ms of the loss"));
            }
        }
    }

    /// Schedules the check that the producers of a hung aggregator soon run on other aggregators.
    pub(crate) fn expect_replacement(&mut self, hung: &Name) {
        let Some((group, config)) = self.group_of(hung) else { return };
        let settled_us = self.now_us() - 20 * SECOND_US;
        let uses_long_timeout = self.agent_of(hung).is_none_or(|agent| agent.has_long_timeout());
        let others = config.aggregators.iter().filter(|other| *other != hung);
        let ready = others.into_iter().any(|other| self.is_healthy(other));
        if ready && self.history.maestro_started_us < settled_us && !uses_long_timeout && self.is_healthy(hung) {
            let at_us = self.now_us() + PROBE_DEADLINE_US + AFTER_DEADLINE_US;
            let hung_us = self.now_us();
            self.at(at_us, SimEvent::ReplacementDue { group, hung: hung.clone(), hung_us });
        }
    }

    pub(crate) fn check_replacement(&mut self, group: &Name, hung: &Name, hung_us: u64) {
        let Some(config) = self.topology.groups.get(group).cloned() else { return };
        let quiet_us = hung_us - 20 * SECOND_US;
        let others: Vec<Name> = config.aggregators.iter().filter(|other| *other != hung).cloned().collect();
        let undisturbed =
            |other: &Name| self.history.undisturbed_since(other, quiet_us) && !self.slow.contains_key(other);
        // With long intervals, the verdict also needs a working aggregator downstream.
        let applies = self.history.maestro_started_us < hung_us
            && self.is_maestro_up()
            && self.history.disturbed_us.get(hung) == Some(&hung_us)
            && self.history.configured_us < quiet_us
            && others.iter().all(undisturbed)
            && (self.slowest_us() <= 2 * SECOND_US
                || self.history.disturbed_us.values().all(|at_us| *at_us <= hung_us));
        if !applies {
            return;
        }
        let mut running = BTreeSet::new();
        for other in &others {
            let collected = self.collected_on(other);
            running.extend(collected.into_iter().map(|name| parse_share_name(&name).map_or(name, |(whole, _)| whole)));
        }
        let has_been_healthy =
            |daemon: &Name| self.is_healthy(daemon) && self.history.undisturbed_since(daemon, hung_us);
        let could_run = config.producers.values().filter(|producer| has_been_healthy(&producer.daemon));
        let missing: Vec<&Name> =
            could_run.map(|producer| &producer.name).filter(|name| !running.contains(*name)).collect();
        if !missing.is_empty() {
            self.violation(format!("{hung} hangs, and {missing:?} do not run elsewhere"));
        }
    }

    /// Checks that a new condition is justified: it reports neither a loss while all samples arrive nor an operator
    /// error.
    pub(crate) fn check_condition(&mut self, condition: &Condition) {
        if self.history.expected_findings.contains(&condition.code) {
            return;
        }
        // Right after a change, no sample is overdue yet, but none has arrived either.
        let is_too_early = self
            .routes_changed_within(LOST_LATELY_US)
            .any(|route| self.arrivals(route).all(|at_us| at_us < route.since_us));
        if condition.lost.is_some()
            && !is_too_early
            && !STORAGE_LOSSES.contains(&condition.code)
            && self.samples_missing(self.now_us().saturating_sub(LOST_LATELY_US)).is_empty()
        {
            self.violation(format!("said to be lost while everything arrives: {}", condition.line()));
        }
        if FINDINGS.contains(&condition.code) {
            self.violation(format!("{} {}", unexpected_finding(&condition.code), condition.line()));
        }
    }

    /// Checks that an instance reports each rejection only once, and tracks which daemons are reported as down.
    pub(crate) fn check_event(&mut self, event: &ClusterEvent) {
        let Some(daemon) = event.daemons.first().cloned() else { return };
        if let Some(rejected) = event.details.get::<daemon_settings::CommandRejected>() {
            let error = format!("{:?} by {}", rejected.reply.code(), self.instance);
            if self.history.refused.insert((daemon, rejected.subject.clone()), error.clone()) == Some(error) {
                self.violation(format!("told again: {}", event.line()));
            }
        } else if let Some(accepted) = event.details.get::<CommandAccepted>() {
            self.history.refused.remove(&(daemon, accepted.subject.clone()));
        } else if let Some(handover) = event.details.get::<HandoverStarted>() {
            // A new handover sends a new stop command, whose rejection may be reported again.
            let from = &handover.moving.from;
            self.history.refused.retain(|(daemon, subject), _| daemon != from || !subject.starts_with("stop "));
        } else if [daemons::SamplerDown::CODE, daemons::AggregatorDown::CODE].contains(&event.code) {
            if event.is_resolved {
                self.history.down.remove(&daemon);
            } else {
                self.history.down.insert(daemon);
            }
        }
    }
}

/// Invariants that are checked after all faults have ended.
impl World {
    /// Returns all deviations from the configuration. Expects all daemons to be up.
    pub(crate) fn faults_of_state(&mut self) -> Vec<String> {
        // With several instances, another instance may have reported the recovery.
        let is_alone = self.etcd.is_none();
        let is_there = |daemon: &&Name| is_alone && self.cluster.daemons.contains_key(*daemon);
        let down = self.history.down.iter().filter(is_there);
        let mut faults: Vec<String> = down.map(|daemon| format!("{daemon} is up, and nobody was told")).collect();
        for group in self.topology.groups.clone().values() {
            self.check_placement(group, &mut faults);
        }
        let site = self.site();
        for daemon in site.cluster.daemons.keys().filter(|daemon| self.is_up(daemon)).collect::<Vec<_>>() {
            let wrong = self.faults_of(&site, daemon).into_iter();
            faults.extend(wrong.map(|(object, what)| format!("{daemon}: {object} {what}")));
        }
        faults
    }

    fn check_placement(&mut self, group: &AggregatorGroup, faults: &mut Vec<String>) {
        if self.is_balanced_by_sets(group) {
            self.check_sets(group, faults);
            return;
        }
        let homes = self.homes(group);
        if self.keeps_standbys(group) {
            self.check_standbys(group, faults);
        }
        let mut loads = Vec::new();
        let fetches_all = group.updaters.iter().all(|updater| updater.sets.is_empty());
        let has_all = group.aggregators.len() <= HAS_ALL_UP_TO;
        for aggregator in &group.aggregators {
            let producers = self.producers_on(aggregator);
            for (producer, found) in &producers {
                let at_home = homes.get(producer) == Some(aggregator);
                if !at_home && self.keeps_standbys(group) && !found.is_advertised() {
                    continue;
                }
                if found.state.is_started() != at_home {
                    let state = found.state;
                    faults.push(format!("{producer} on {aggregator} is {state:?}, at home {at_home}"));
                } else if at_home && fetches_all && !found.is_ready() {
                    faults.push(format!("{producer} on {aggregator} is not ready: {found:?}"));
                }
            }
            let is_missing = |producer: &&Name| {
                !producers.contains_key(*producer) && (has_all || homes.get(*producer) == Some(aggregator))
            };
            for producer in group.producers.keys().filter(is_missing) {
                faults.push(format!("{producer} is not on {aggregator}"));
            }
            loads.push(homes.values().filter(|home| *home == aggregator).count());
        }
        if homes.len() != group.producers.len()
            || loads.iter().max() > loads.iter().min().map(|least| least + 1).as_ref()
        {
            faults.push(format!("{} of {} producers belong somewhere: {loads:?}", homes.len(), group.producers.len()));
        }
    }

    pub(crate) fn slowest_us(&self) -> u64 {
        let updaters = self.topology.groups.values().flat_map(|group| &group.updaters);
        let plugins = self.cluster.plugins.values().filter_map(|plugin| plugin.interval.as_ref());
        let intervals = updaters.map(|updater| &updater.interval).chain(plugins);
        intervals.filter_map(|interval| interval.us()).filter_map(|us| u64::try_from(us).ok()).max().unwrap_or_default()
    }
}
