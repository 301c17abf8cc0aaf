//! The invariants of every world. Some are checked at each step, and the rest after all faults have ended.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use maestro::config::model::{AggregatorGroup, ProducerKind, parse_share_name};
use maestro::ldmsd::Numbering;
use maestro::report::catalog::events::balancing::HandoverStarted;
use maestro::report::catalog::events::daemons::{CommandAbandoned, CommandAccepted};
use maestro::report::catalog::{daemon_settings, daemons, events, ldms_versions, metric_sets, plugins, storage};
use maestro::report::{ClusterEvent, Code, Condition};
use maestro::util::Name;

use super::agents::PROBE_DEADLINE_US;
use super::bystanders::{is_broken, is_bystander, is_own_condition, is_slow_updater};
use super::history::FaultCategory;
use super::judgement::Rule;
use super::recovery::takes_producer;
use super::routes::Route;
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

/// The conditions that report an error in the configuration or on a daemon. No injected fault may cause one.
pub(crate) const FINDINGS: [Code; 30] = [
    daemon_settings::ClustersMixed::CODE,
    daemon_settings::CommandIneffective::CODE,
    daemon_settings::ConflictingWriter::CODE,
    daemon_settings::DuplicatePlugins::CODE,
    daemon_settings::DuplicateProducers::CODE,
    daemon_settings::DuplicateStoragePolicies::CODE,
    daemon_settings::DuplicateUpdaters::CODE,
    daemon_settings::OptionNeedsRestart::CODE,
    daemon_settings::PluginChangeDeferred::CODE,
    daemon_settings::ReloadNeedsCheckpoint::CODE,
    daemon_settings::SetDeletionAwaitsStore::CODE,
    daemon_settings::SetNamesWillChange::CODE,
    daemons::ClockInexact::CODE,
    daemons::ClockSkew::CODE,
    ldms_versions::LdmsOutdated::CODE,
    ldms_versions::LdmsUntested::CODE,
    ldms_versions::StateUnreadable::CODE,
    metric_sets::SamplesMissed::CODE,
    metric_sets::SetsNotPermitted::CODE,
    metric_sets::UpdaterMatchesNothing::CODE,
    plugins::PluginTooSlow::CODE,
    storage::DecompositionChanged::CODE,
    storage::RowsNotWritten::CODE,
    storage::SpareStoreMismatch::CODE,
    storage::StoreChangeBlocked::CODE,
    storage::StoreColumnsChanged::CODE,
    storage::StoreNeedsRestart::CODE,
    storage::StoreNotSending::CODE,
    storage::StoragePolicyCrashes::CODE,
    storage::StoragePolicyMatchesNothing::CODE,
];

/// Those of the [`FINDINGS`] that a drawn configuration can deserve.
pub(crate) const MISTAKES: [Code; 2] =
    [metric_sets::UpdaterMatchesNothing::CODE, storage::StoragePolicyMatchesNothing::CODE];

/// Those of the [`FINDINGS`] that daemons deserve for what an earlier configuration has left on them.
pub(crate) const LEFTOVERS: [Code; 5] = [
    daemon_settings::ClustersMixed::CODE,
    daemon_settings::DuplicatePlugins::CODE,
    daemon_settings::DuplicateProducers::CODE,
    daemon_settings::DuplicateStoragePolicies::CODE,
    daemon_settings::SetNamesWillChange::CODE,
];

/// The conditions that report data loss in a store. They can be valid even while all samples arrive.
const STORAGE_LOSSES: [Code; 13] = [
    events::daemons::SamplesNotStored::CODE,
    metric_sets::SetsNotDelivered::CODE,
    metric_sets::SetsNotPulled::CODE,
    storage::DecompositionNoRows::CODE,
    storage::DecompositionRequired::CODE,
    storage::SchemaMismatch::CODE,
    storage::StoragePolicyCrashes::CODE,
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
    /// Schedules the check that the new owners start collecting immediately after `lost` has failed.
    pub(crate) fn expect_takeover(&mut self, lost: &Name, before: &BTreeMap<(Name, Name), Name>) {
        let taken: Vec<(Name, Name, Name)> = self
            .owners()
            .into_iter()
            .filter(|(key, owner)| before.get(key) == Some(lost) && owner != lost)
            .map(|((group, producer), owner)| (group, producer, owner))
            .collect();
        if !taken.is_empty() && !is_broken(lost) {
            let at_us = self.now_us() + TAKEOVER_US + ARRIVAL_US;
            self.at(at_us, SimEvent::TakeoverDue { taken });
        }
    }

    pub(crate) fn check_takeover(&mut self, taken: &[(Name, Name, Name)]) {
        let owners = self.owners();
        // An updater that one `peers` entry lists selects only the producers of that entry.
        let resolved = Arc::clone(&self.resolved);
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
            let mut updaters = resolved.groups.get(group).into_iter().flat_map(|group| &group.updaters);
            let is_selected = updaters.any(|updater| wholes().any(|name| takes_producer(updater, name)));
            let configured = configured.cloned();
            let could = still
                && is_selected
                && !is_changing
                && !is_withheld
                && self.is_healthy(to)
                && source.is_none_or(|source| !self.is_data_cut_between(to, source))
                && source.is_none_or(|source| self.is_healthy(source) && has_settled(source))
                && !self.slow.contains_key(to)
                && self.history.undisturbed_since(to, recently_us);
            let source = source.cloned();
            let is_collected = |there: &BTreeSet<Name>| {
                there.contains(producer) || whole.as_ref().is_some_and(|whole| there.contains(whole))
            };
            if !could || is_collected(&self.collected_on(to)) || configured.is_some_and(|it| self.is_stranded(to, &it))
            {
                continue;
            }
            if source.is_some_and(|source| self.has_no_sets_of_its_own(&source)) {
                continue;
            }
            // The commands wait behind the work that the new owner has.
            let due_us = self.network.work_ends_at_us(&self.hosts[to]) + TAKEOVER_US + ARRIVAL_US;
            if due_us > self.now_us() {
                self.at(due_us, SimEvent::TakeoverDue { taken: vec![(group.clone(), producer.clone(), to.clone())] });
            } else {
                self.violation(
                    Rule::LateFailover,
                    format!("{producer} is not collected on {to} within 50 ms of the loss"),
                );
            }
        }
    }

    /// Returns whether a daemon is an aggregator whose partners have all its metric sets, so that no sample depends on it.
    fn has_no_sets_of_its_own(&mut self, daemon: &Name) -> bool {
        let Some((_, group)) = self.group_of(daemon) else { return false };
        let partners = group.aggregators.iter().filter(|other| *other != daemon);
        let elsewhere = partners.flat_map(|other| self.sets_on(other)).collect();
        self.sets_on(daemon).is_subset(&elsewhere)
    }

    /// Schedules the check that the producers of a hung aggregator soon run on other aggregators.
    pub(crate) fn expect_replacement(&mut self, hung: &Name) {
        let Some((group, config)) = self.group_of(hung) else { return };
        let settled_us = self.now_us() - 20 * SECOND_US;
        // A daemon that is being connected or configured has a longer timeout.
        let has_settled =
            self.history.maestro_started_us < settled_us && self.history.undisturbed_since(hung, settled_us);
        let others = config.aggregators.iter().filter(|other| *other != hung);
        let ready = others.into_iter().any(|other| self.is_healthy(other));
        if ready && has_settled && self.is_healthy(hung) {
            let at_us = self.now_us() + PROBE_DEADLINE_US.max(self.longest_patience_us(hung)) + AFTER_DEADLINE_US;
            let hung_us = self.now_us();
            self.at(at_us, SimEvent::ReplacementDue { group, hung: hung.clone(), hung_us });
        }
    }

    /// Returns for how long failover.md lets an aggregator that hangs now count as busy. The loss table limits
    /// what that may cost.
    fn longest_patience_us(&self, hung: &Name) -> u64 {
        let interval_us = self.slowest_us();
        let is_last_level =
            self.history.routes.iter().any(|route| route.level_of(hung) == Some(route.levels.len() - 1));
        let recently_us = self.now_us() - 2 * interval_us - 3 * SECOND_US;
        let has_work = self.history.commands_since(recently_us).any(|sent| sent.daemon == *hung)
            || self.history.maestro_started_us >= recently_us
            || self.network.worked_us(&self.hosts[hung]) > 0;
        // The sample of the next tick stays upstream for less than one more interval.
        let free_us =
            if is_last_level || has_work { (2 * interval_us).saturating_sub(4 * SECOND_US) } else { interval_us / 10 };
        let limit_us = if is_last_level { interval_us.max(15 * SECOND_US) } else { interval_us };
        free_us.max(if self.is_prompt(hung, self.now_us()) { 0 } else { limit_us }).min(60 * SECOND_US)
    }

    /// Returns whether nothing has delayed the responses of an aggregator in the 10 minutes before `at_us`.
    pub(super) fn is_prompt(&self, aggregator: &Name, at_us: u64) -> bool {
        self.history.silences_of(aggregator, at_us - 600 * SECOND_US..=at_us).next().is_none()
            && !self.history.reply_delays_us.contains_key(aggregator)
            && self.network.worked_us(&self.hosts[aggregator]) == 0
    }

    pub(crate) fn check_replacement(&mut self, group: &Name, hung: &Name, hung_us: u64) {
        let Some(config) = self.topology.groups.get(group).cloned() else { return };
        let quiet_us = hung_us - 20 * SECOND_US;
        let others: Vec<Name> = config.aggregators.iter().filter(|other| *other != hung).cloned().collect();
        let undisturbed =
            |other: &Name| self.history.undisturbed_since(other, quiet_us) && !self.slow.contains_key(other);
        // Several instances cannot fail over without etcd, or without a majority.
        let is_unmanaged = self.history.fault_periods.iter().any(|fault| {
            fault.category == FaultCategory::Unmanaged && fault.until_us.is_none_or(|until_us| until_us > hung_us)
        });
        // With long intervals, the verdict also needs a working aggregator downstream.
        let applies = self.history.maestro_started_us < hung_us
            && !is_unmanaged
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
        let could_run = config.producers.values().filter(|producer| {
            has_been_healthy(&producer.daemon)
                && !others.iter().all(|other| self.is_data_cut_between(other, &producer.daemon))
        });
        let missing: Vec<&Name> =
            could_run.map(|producer| &producer.name).filter(|name| !running.contains(*name)).collect();
        if !missing.is_empty() {
            self.violation(Rule::LateFailover, format!("{hung} hangs, and {missing:?} do not run elsewhere"));
        }
    }

    /// Checks that a new condition is justified: it reports neither a loss while all samples arrive nor an operator
    /// error.
    pub(crate) fn check_condition(&mut self, condition: &Condition) {
        if self.history.expected_findings.contains(&condition.code) || is_own_condition(condition) {
            return;
        }
        if condition.lost.is_some() && !STORAGE_LOSSES.contains(&condition.code) && self.is_arriving(condition) {
            self.violation(Rule::FalseAlarm, format!("said to be lost while everything arrives: {}", condition.line()));
        }
        if FINDINGS.contains(&condition.code) {
            self.violation(Rule::FalseAlarm, format!("{} {}", unexpected_finding(&condition.code), condition.line()));
        }
    }

    /// Returns whether all recent samples have arrived on the routes through the daemons that a condition names. If it
    /// names none of them, all routes count.
    fn is_arriving(&self, condition: &Condition) -> bool {
        let names = condition.daemons();
        // A sampler that no group is to collect has no route.
        if condition.code == plugins::SamplersNotListed::CODE {
            let mut series = self.history.series.iter();
            let is_of_named = |set: &str| set.split_once('/').is_some_and(|(daemon, _)| names.contains(&daemon.into()));
            let lately_us = self.now_us() - 5 * SECOND_US;
            return series.any(|((_, set), times)| is_of_named(set) && times.last() > Some(&lately_us));
        }
        let is_named = |route: &&Route| {
            names
                .iter()
                .map(|name| parse_share_name(name).map_or(name.clone(), |(whole, _)| whole))
                .any(|name| route.includes(&name) || route.producers.iter().any(|(producer, _)| *producer == name))
        };
        let mut routes: Vec<&Route> = self.history.routes.iter().filter(is_named).collect();
        if routes.is_empty() {
            routes = self.history.routes.iter().collect();
        }
        let since_us = self.now_us() - LOST_LATELY_US;
        // That a slow set has no sample yet shows no loss.
        routes.retain(|route| !is_bystander(&route.set) || self.arrivals(route).next().is_some());
        routes.into_iter().all(|route| {
            // Right after a change, no sample is overdue yet, but none has arrived either.
            let is_new = route.since_us.min(self.history.configured_us) >= since_us;
            let is_too_early = is_new && self.arrivals(route).all(|at_us| at_us < route.since_us);
            // At long intervals, a gap would show only after the period.
            let is_blind = route.transit_us() + route.step_us > LOST_LATELY_US;
            let has_stopped = is_blind && self.arrivals(route).all(|at_us| at_us + 2 * route.step_us < self.now_us());
            !is_too_early && !has_stopped && self.gaps_of(route, since_us).is_empty()
        })
    }

    /// Checks that an instance reports each rejection only once, and tracks which daemons are reported as down.
    pub(crate) fn check_event(&mut self, event: &ClusterEvent) {
        let Some(daemon) = event.daemons.first().cloned() else { return };
        if let Some(rejected) = event.details.get::<daemon_settings::CommandRejected>() {
            let error = format!("{:?} by {}", rejected.reply.code(), self.instance);
            if self.history.refused.insert((daemon, rejected.subject.clone()), error.clone()) == Some(error) {
                self.violation(Rule::RepeatedReport, format!("told again: {}", event.line()));
            }
        } else if let Some(accepted) = event.details.get::<CommandAccepted>() {
            self.history.refused.remove(&(daemon, accepted.subject.clone()));
        } else if let Some(abandoned) = event.details.get::<CommandAbandoned>() {
            self.history.refused.remove(&(daemon, abandoned.subject.clone()));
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
        for (_, group) in self.topology.groups.clone().iter().filter(|(name, _)| !is_broken(name)) {
            self.check_placement(group, &mut faults);
        }
        let site = self.site();
        for daemon in
            site.cluster.daemons.keys().filter(|daemon| self.is_up(daemon) && !is_broken(daemon)).collect::<Vec<_>>()
        {
            let wrong = self.faults_of(&site, daemon).into_iter().filter(|(object, _)| !is_broken(object));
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
        let fetches_all =
            group.updaters.iter().all(|updater| updater.sets.is_empty()) || group.updaters.iter().any(is_slow_updater);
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
                } else if at_home && fetches_all && !found.is_ready() && !self.has_only_broken_sources(producer) {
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

    /// Returns the longest interval, without those of the bystanders.
    pub(crate) fn slowest_us(&self) -> u64 {
        let groups = self.topology.groups.iter().filter(|(name, _)| !is_broken(name));
        let updaters = groups.flat_map(|(_, group)| &group.updaters).filter(|updater| !is_slow_updater(updater));
        let plugins = self.cluster.plugins.values().filter(|plugin| !is_bystander(&plugin.instance));
        let plugins = plugins.filter_map(|plugin| plugin.interval.as_ref());
        let intervals = updaters.map(|updater| &updater.interval).chain(plugins);
        intervals.filter_map(|interval| interval.us()).filter_map(|us| u64::try_from(us).ok()).max().unwrap_or_default()
    }
}
