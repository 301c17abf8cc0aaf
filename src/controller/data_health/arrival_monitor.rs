//! Periodically surveys the metric sets of all aggregators, and reports the sets that do not arrive.
//!
//! A survey asks every aggregator to list its sets. Once those that respond have done so, each level is compared with
//! its upstream level by the rules in [`crate::controller::data_health`].

mod alerts;
mod comparison;
mod derived_containers;
mod evaluation;
mod evidence;
mod file_columns;
mod hidden_sets;
mod missed_fetches;
mod policy_facts;
mod responses;
mod stalled_sets;
mod stalled_updaters;
mod undelivered_sets;
mod unfetched_sets;
mod unreported_sets;
mod unstored_samples;
mod unwritten_rows;

pub(crate) use comparison::{ArrivedSets, surveyed_copies};
pub(crate) use evaluation::Evaluation;
pub(crate) use policy_facts::Inquiry;
use responses::Responses;
pub(crate) use unwritten_rows::Writing;

use std::collections::BTreeMap;
use std::time::Duration;

use self::alerts::Alert;
use self::evaluation::Suspects;
use self::evidence::with_unproven_plugins;
use self::file_columns::FileColumns;
use self::hidden_sets::HiddenSets;
use self::missed_fetches::MissedFetches;
use self::policy_facts::PolicyFacts;
use self::stalled_sets::StalledSets;
use self::stalled_updaters::StalledUpdaters;
use self::undelivered_sets::UndeliveredSets;
use self::unfetched_sets::UnfetchedSets;
use self::unstored_samples::UnstoredSamples;
use self::unwritten_rows::UnwrittenRows;
use crate::config::model::{MAX_AWAITED_INTERVAL, MessagingService};
use crate::controller::daemon::Reconciler;
use crate::controller::data_health::MissingSets;
use crate::controller::facts::subscriptions::services_to_query;
use crate::controller::facts::view::{MAX_SETS_FOR_STORE_QUERY, offered_sets};
use crate::controller::state::ClusterState;
use crate::ldmsd::Observation;
use crate::ldmsd::codec::{Counter, MetricList};
use crate::ldmsd::status::FetchStats;
use crate::report::status::Evidence;
use crate::report::{ClusterEvent, ConditionId};
use crate::util::time::{earlier, times};
use crate::util::{MonoTime, Name, NameSet, Now};

/// The time between two surveys (listings of all sets), for each metric set in the cluster. Listing 3,000 sets takes an
/// aggregator 5 ms.
const INTERVAL_PER_SET: Duration = Duration::from_millis(2);
const MIN_INTERVAL: Duration = Duration::from_secs(5);
/// Replaces [`MIN_INTERVAL`] at startup, and while a set is missing or suspected to be.
const URGENT_INTERVAL: Duration = Duration::from_secs(2);
const MAX_INTERVAL: Duration = Duration::from_mins(1);
/// Replaces [`INTERVAL_PER_SET`] before a survey that has been requested.
const REQUESTED_INTERVAL_PER_SET: Duration = Duration::from_micros(100);
/// The number of initial surveys that run at [`URGENT_INTERVAL`].
const STARTUP_SURVEYS: u32 = 5;
/// After a new configuration or a takeover, surveys are as frequent as requested ones for this time and four intervals.
const HURRY_TIME: Duration = Duration::from_mins(1);
/// The time between two queries of an aggregator's store statistics, for each of its sets. A query takes 0.1 ms per
/// set.
const STORE_QUERY_INTERVAL_PER_SET: Duration = Duration::from_millis(100);

/// Schedules surveys (listings of all metric sets on all aggregators), and keeps an alert for each cause of missing
/// metric sets.
#[derive(Debug, Default)]
pub(crate) struct ArrivalMonitor {
    /// When [`Self::poll`] next checks whether a survey is due.
    next_check: MonoTime,
    /// The start of the last survey or, before the first survey, the time of the first poll.
    last_survey_at: Option<MonoTime>,
    /// The start of the latest survey that has been evaluated.
    evaluated_survey_at: Option<MonoTime>,
    hurries_until: MonoTime,
    /// The daemons that have been seen to work, by the time of [`Evidence`].
    evidence: BTreeMap<u64, NameSet>,
    /// When a survey is wanted, if the regular one is later.
    requested_at: Option<MonoTime>,
    surveys_started: u32,
    responses: Responses,
    /// When each aggregator was last queried for its store statistics.
    stores_queried_at: BTreeMap<Name, MonoTime>,
    last_evaluated_at: MonoTime,
    /// Whether this maestro instance has taken over running daemons since the last survey.
    has_adopted: bool,
    /// A problem that is first seen by this time may have begun before this instance watched the daemons.
    unseen_until: MonoTime,
    /// The sets that the last survey found missing for a cause that a second survey has to confirm.
    suspects: Suspects,
    policy_facts: PolicyFacts,
    file_columns: FileColumns,
    hidden_sets: HiddenSets,
    missed_fetches: MissedFetches,
    stalled_sets: StalledSets,
    stalled_updaters: StalledUpdaters,
    undelivered_sets: UndeliveredSets,
    unfetched_sets: UnfetchedSets,
    unstored_samples: UnstoredSamples,
    unwritten_rows: UnwrittenRows,
    /// The active alerts, by the ID of their condition.
    alerts: BTreeMap<ConditionId, Alert>,
    /// How many producers each aggregator has memory for, if that is fewer than its group has.
    producer_limits: BTreeMap<Name, u32>,
}

/// What [`ArrivalMonitor::poll`] has started or finished.
#[derive(Debug)]
pub(crate) enum Survey {
    /// The caller must send these requests, and call [`ArrivalMonitor::on_response`] for each response.
    Started(Vec<SurveyRequest>),
    /// No further aggregator will respond, so the survey has been evaluated.
    Finished(Box<Evaluation>),
}

/// A request to an aggregator to list all its metric sets.
#[derive(Debug)]
pub(crate) struct SurveyRequest {
    pub(crate) aggregator: Name,
    pub(crate) session: u64,
    pub(crate) include_stores: bool,
    pub(crate) include_fetches: bool,
    pub(crate) senders: Vec<Name>,
    pub(crate) services: Vec<MessagingService>,
}

impl ArrivalMonitor {
    /// Evaluates the current survey if no response is worth waiting for, or starts the next one if that is due.
    #[must_use]
    pub(crate) fn poll(&mut self, state: &ClusterState, now: Now) -> Option<Survey> {
        if self.responses.try_close(state, now.mono) {
            return Some(Survey::Finished(Box::new(self.evaluate(state, now))));
        }
        if now.mono < self.next_check {
            return None;
        }
        let aggregators: Vec<(&Name, &Reconciler)> = state
            .daemons
            .iter()
            .filter(|(name, daemon)| {
                daemon.is_up() && daemon.view().source.is_configured && state.planner_of(name).is_some()
            })
            .collect();
        // The first survey also waits for one interval, because a starting cluster has more urgent work.
        let last_survey_at = *self.last_survey_at.get_or_insert(now.mono);
        let sets = aggregators.iter().map(|(_, daemon)| daemon.view().offered_sets()).sum();
        let earliest = last_survey_at + times(REQUESTED_INTERVAL_PER_SET, sets).max(MIN_INTERVAL);
        let regular = last_survey_at + self.survey_interval(&aggregators, sets);
        let regular = if earliest < self.hurries_until { regular.min(earliest) } else { regular };
        self.next_check = self.requested_at.map_or(regular, |time| regular.min(time.max(earliest)));
        if now.mono < self.next_check {
            return None;
        }

        self.last_survey_at = Some(now.mono);
        self.requested_at.take_if(|time| *time <= now.mono);
        self.surveys_started = self.surveys_started.saturating_add(1);
        self.next_check = now.mono + URGENT_INTERVAL;
        self.responses.on_asked(aggregators.iter().map(|(name, _)| *name), now.mono);
        if aggregators.is_empty() && self.responses.try_close(state, now.mono) {
            return Some(Survey::Finished(Box::new(self.evaluate(state, now))));
        }
        let is_awaited = self.stalled_updaters.next_reading_at().is_some_and(|time| time <= now.mono);
        let include_fetches = self.missed_fetches.start_reading(state, &aggregators, is_awaited, now.mono);
        let requests = aggregators.into_iter().map(|(name, daemon)| SurveyRequest {
            aggregator: name.clone(),
            session: daemon.session(),
            include_stores: self.start_store_query(name, daemon.observed(), now.mono),
            // The counters of LDMS 4.4 can prove only a stall.
            include_fetches: include_fetches && (!daemon.view().is_v44 || self.stalled_updaters.suspects(name)),
            senders: daemon.reporting_senders(),
            services: state
                .site
                .group_of(name)
                .map_or_default(|group| services_to_query(&group.subscriptions, daemon.observed())),
        });
        Some(Survey::Started(requests.collect()))
    }

    pub(crate) fn next_deadline(&self, state: &ClusterState) -> Option<MonoTime> {
        state.daemons.manages_any().then_some(self.next_check)
    }

    /// Records that an aggregator has listed all its sets. Returns the evaluation if the aggregator was the last of the
    /// survey to respond.
    #[must_use]
    pub(crate) fn on_response(&mut self, state: &ClusterState, aggregator: &Name, now: Now) -> Option<Evaluation> {
        self.responses.on_listed(aggregator);
        if self.responses.try_close(state, now.mono) { Some(self.evaluate(state, now)) } else { None }
    }

    pub(crate) fn on_fetches_read(&mut self, aggregator: &Name, stats: FetchStats, now: MonoTime) {
        self.missed_fetches.record(aggregator, stats, now);
    }

    pub(crate) fn on_metrics_read(&mut self, list: MetricList, now: MonoTime) {
        self.policy_facts.on_metrics_read(list);
        self.request_survey(now);
    }

    /// Returns the event for the lost samples if the reading shows that the store has ceased to write.
    #[must_use]
    pub(crate) fn on_written_read(
        &mut self,
        state: &ClusterState,
        store: &Name,
        written: Counter,
        now: Now,
    ) -> Option<ClusterEvent> {
        self.unwritten_rows.on_reading(state, store, written, now)
    }

    /// Returns `None` for an aggregator whose writes are not measured.
    pub(crate) fn writing_of(&self, store: &Name) -> Option<Writing> {
        self.unwritten_rows.of(store)
    }

    /// Returns the names of the metrics that have been read, by digest.
    pub(crate) fn metric_names(&self) -> &BTreeMap<u64, Vec<String>> {
        &self.policy_facts.metric_names
    }

    /// Brings the next survey forward to `time`, or to as soon after it as the number of sets allows.
    pub(crate) fn request_survey(&mut self, time: MonoTime) {
        self.requested_at = earlier(self.requested_at, Some(time));
        self.next_check = self.next_check.min(time);
    }

    /// Makes the next surveys early and thorough, because a `load --wait` may be waiting for them.
    pub(crate) fn hurry(&mut self, state: &ClusterState, now: MonoTime) {
        let interval = state.planners.keys().map(|group| state.schedule.all_ticked_after(group)).max();
        self.hurries_until = now + HURRY_TIME + 4 * interval.unwrap_or_default().min(MAX_AWAITED_INTERVAL);
        self.next_check = self.next_check.min(now + MIN_INTERVAL);
    }

    /// Returns since when the daemons have been seen to work. `doubted` are those with other unfinished checks.
    pub(crate) fn evidence(&self, state: &ClusterState, mut doubted: NameSet) -> Vec<Evidence> {
        doubted.extend(with_unproven_plugins(state, self.alerts().flat_map(|alert| &alert.sets)).cloned());
        let mut by_time = self.evidence.clone();
        if !doubted.is_empty() {
            by_time.entry(0).or_default().append(&mut doubted);
        }
        by_time.into_iter().map(|(after_ms, daemons)| Evidence { after_ms, daemons }).collect()
    }

    /// Returns the active alerts about missing metric sets.
    pub(crate) fn alerts(&self) -> impl Iterator<Item = &MissingSets> {
        self.alerts.values().map(|alert| &alert.problem).chain(self.missed_fetches.alerts())
    }

    /// Records that this maestro instance has connected to a daemon that an earlier one had configured.
    pub(crate) fn on_adopted(&mut self) {
        self.has_adopted = true;
    }

    /// Keeps the alerts about `set` from counting the samples lost so far, because a takeover that is waiting for the
    /// set counts them.
    pub(crate) fn skip_loss_count(&mut self, set: &str, now: MonoTime) {
        for alert in self.alerts.values_mut() {
            if alert.problem.sets.iter().any(|missing| *missing.set == *set) {
                alert.loss_counted_until = now;
            }
        }
    }

    /// Returns how many producers each aggregator has memory for, if that is fewer than its group has.
    pub(crate) fn producer_limits(&self) -> &BTreeMap<Name, u32> {
        &self.producer_limits
    }

    pub(crate) fn retain(&mut self, state: &ClusterState) {
        self.stores_queried_at.retain(|aggregator, _| state.planner_of(aggregator).is_some());
        self.producer_limits.retain(|aggregator, _| state.planner_of(aggregator).is_some());
        self.unwritten_rows.retain(state);
    }

    /// Discards all state. Returns whether there were active alerts.
    #[must_use]
    pub(crate) fn reset(&mut self) -> bool {
        let has_adopted = self.has_adopted || self.surveys_started > 0;
        std::mem::replace(self, ArrivalMonitor { has_adopted, ..ArrivalMonitor::default() }).alerts().next().is_some()
    }

    fn survey_interval(&self, aggregators: &[(&Name, &Reconciler)], sets: usize) -> Duration {
        let is_urgent = self.surveys_started < STARTUP_SURVEYS
            || !self.suspects.is_empty()
            || !self.alerts.is_empty()
            || self.undelivered_sets.has_suspects()
            || self.unfetched_sets.has_suspects()
            || self.unstored_samples.is_counting()
            || aggregators.iter().any(|(_, daemon)| daemon.copies().has_suspect_stores());
        let min_interval = if is_urgent { URGENT_INTERVAL } else { MIN_INTERVAL };
        times(INTERVAL_PER_SET, sets).clamp(min_interval, MAX_INTERVAL)
    }

    /// Returns whether an aggregator's store statistics are due, and if so records that they are being queried.
    fn start_store_query(&mut self, aggregator: &Name, observed: &Observation, now: MonoTime) -> bool {
        let sets = offered_sets(observed);
        let is_by_set = observed.build.has_store_statistics_by_set();
        if observed.policies.is_empty() || sets == 0 || (is_by_set && sets > MAX_SETS_FOR_STORE_QUERY) {
            return false;
        }
        let last_query = self.stores_queried_at.entry(aggregator.clone()).or_insert(MonoTime::ORIGIN);
        let interval = times(STORE_QUERY_INTERVAL_PER_SET, sets);
        let interval = if is_by_set { interval } else { interval.min(MAX_INTERVAL) };
        let is_due = now >= *last_query + interval || now < self.hurries_until;
        if is_due {
            *last_query = now;
        }
        is_due
    }

    /// Returns the aggregators that lastingly skip fetches.
    pub(crate) fn skipping_aggregators(&self) -> impl Iterator<Item = &Name> {
        self.missed_fetches.skipping()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::{at, collecting, listing, name};
    use crate::ldmsd::status::SetState;

    /// Runs a survey, which `a-1` answers with one set in the given state.
    fn survey(monitor: &mut ArrivalMonitor, state: &mut ClusterState, set_state: SetState, second: u64) -> Evaluation {
        let Some(Survey::Started(requests)) = monitor.poll(state, at(second)) else {
            panic!("no survey at {second} s")
        };
        assert_eq!(requests.len(), 1);
        let mut response = listing(&[("s-1/meminfo", "s-1-ep")], 0);
        response.sets[0].state = set_state;
        state.daemons.get_mut(&name("a-1")).unwrap().record_collected(response, at(second));
        monitor.on_response(state, &name("a-1"), at(second)).unwrap()
    }

    #[test]
    fn missing_set_is_reported_after_two_surveys_and_resolved_when_it_arrives() {
        let mut state = collecting();
        state.daemons.get_mut(&name("a-1")).unwrap().pretend_in_sync();
        let mut monitor = ArrivalMonitor::default();
        assert!(monitor.poll(&state, at(5)).is_none(), "the first survey waits for one interval");

        survey(&mut monitor, &mut state, SetState::Unready, 10);
        survey(&mut monitor, &mut state, SetState::Unready, 15);
        assert_eq!(monitor.alerts().count(), 0, "the set is overdue, but only one survey has shown that");
        assert!(survey(&mut monitor, &mut state, SetState::Unready, 20).alerts_changed);
        assert_eq!(monitor.alerts().map(|alert| alert.condition.lost).collect::<Vec<_>>(), [Some(1)]);

        assert_eq!(survey(&mut monitor, &mut state, SetState::Ready, 25).endings.len(), 1);
        assert_eq!(monitor.alerts().count(), 0);
    }
}
