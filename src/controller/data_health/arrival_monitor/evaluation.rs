//! Evaluates a finished survey: runs each check, confirms what is missing, and replaces the alerts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use super::alerts::Alert;
use super::comparison::{compare_with_upstream, group_problems, stuck_connections, unsampled_sets};
use super::evidence::{Surveyed, by_time, lower};
use super::unwritten_rows::Listing;
use super::{ArrivalMonitor, ArrivedSets, Inquiry, derived_containers, policy_facts, surveyed_copies, unreported_sets};
use crate::config::model::Routes;
use crate::controller::daemon::UnreportedSet;
use crate::controller::data_health::{Cause, Missing, group_by_cause, producer_limits};
use crate::controller::facts::copies::Columns;
use crate::controller::facts::finding::Finding;
use crate::controller::facts::refusing_policies::RefusedSets;
use crate::controller::state::{ClusterState, Connection};
use crate::report::{ClusterEvent, DerivedContainer, Endings};
use crate::util::{MonoTime, Name, NameSet, Now};

/// How long after its first survey a new leader may take to notice a problem that was there before.
const ADOPTION_PERIOD: Duration = Duration::from_secs(8);

pub(super) type Suspects = BTreeMap<(Cause, Arc<str>), Suspicion>;

#[derive(Debug, Clone, Copy)]
pub(super) struct Suspicion {
    /// As in [`Missing::since`].
    since: MonoTime,
    /// When a survey first showed the cause.
    raised_at: MonoTime,
}

/// The result of a completed survey.
#[derive(Debug)]
pub(crate) struct Evaluation {
    /// Whether [`ArrivalMonitor::alerts`] may have changed.
    pub(crate) alerts_changed: bool,
    pub(crate) endings: Endings,
    pub(crate) events: Vec<ClusterEvent>,
    pub(crate) inquiries: Vec<(Name, Inquiry)>,
    /// The storage policies that cannot be checked or would fail after a failover, by group.
    pub(crate) findings: BTreeMap<Name, Vec<Finding>>,
    /// The metric sets that have reached each group.
    pub(crate) arrived: BTreeMap<Name, ArrivedSets>,
    /// The connections on which the fetch of a metric set never completes.
    pub(crate) stuck: BTreeSet<Connection>,
    /// Whether the updaters of each aggregator have stalled, if the survey shows that.
    pub(crate) stalled: Vec<(Name, bool)>,
    /// The groups in which the producer limit of an aggregator has changed.
    pub(crate) groups_to_replan: BTreeSet<Name>,
    /// The columns to record for each aggregator that has begun or ceased to write to a table.
    pub(crate) changed_columns: Vec<(Name, Columns)>,
    pub(crate) unreported: Vec<(Name, Vec<UnreportedSet>)>,
    /// The derived containers of each storing aggregator.
    pub(crate) containers: Vec<(Name, Vec<DerivedContainer>)>,
    /// The storage policies of each aggregator that refuse all current metrics.
    pub(crate) refusing_policies: Vec<(Name, BTreeMap<Name, RefusedSets>)>,
}

impl ArrivalMonitor {
    /// Compares each level with its upstream level, starting at the samplers, and updates the alerts and producer
    /// limits.
    pub(super) fn evaluate(&mut self, state: &ClusterState, now: Now) -> Evaluation {
        if std::mem::take(&mut self.has_adopted) {
            self.unseen_until = now.mono + ADOPTION_PERIOD;
            self.hurry(state, now.mono);
        }
        let mut planners: Vec<_> = state.planners.iter().collect();
        planners.sort_by_key(|(group, _)| state.site.relations.level_of(group));

        let previous_suspects = std::mem::take(&mut self.suspects);
        let routes = Routes::of(&state.site.cluster, &state.site.relations);
        let unchecked = self.responses.unchecked(state);
        let is_unchecked = |aggregator: &Name| unchecked.has(aggregator);
        let mut arrived = BTreeMap::new();
        let (mut intakes, mut findings) = (Vec::new(), BTreeMap::new());
        let mut missing_by_group = Vec::new();
        // The samplers and aggregators about which the next survey may have news.
        let mut doubted = NameSet::default();
        let (mut changed_columns, mut refusing_policies) = (Vec::new(), Vec::new());
        let mut inquiries = Vec::new();
        for (group, planner) in planners {
            let mut here =
                compare_with_upstream(state, &routes, &self.policy_facts.metric_names, group, &arrived, &is_unchecked);
            here.findings.extend(unchecked.finding(state, group, &here.arrived));
            here.findings.extend(policy_facts::unverified(state, &here.intakes, &here.arrived));
            let (stalled, unverified) = self.stalled_sets.find(state, group, &here.arrived, now.mono);
            here.missing.extend(stalled);
            here.findings.extend(unverified);
            here.findings
                .extend(state.group(group).into_iter().flat_map(|own| derived_containers::bypassed(state, own)));
            findings.insert(group.clone(), here.findings);
            let arrays = &self.policy_facts.arrays;
            let listing = Listing { state, group, arrived: &here.arrived, missing: &here.missing, arrays };
            let audit = self.unwritten_rows.audit(&listing, now);
            here.missing.extend(audit.missing);
            inquiries.extend(audit.inquiries);
            intakes.extend(here.intakes);
            arrived.insert(group, here.arrived);
            changed_columns.extend(here.changed_columns);
            refusing_policies.extend(here.refusing_policies);
            let (hidden, possibly_hidden) = self.hidden_sets.find(state, group, now.mono);
            here.missing.extend(hidden);
            doubted.extend(possibly_hidden.into_iter().map(|set| set.sampler));
            missing_by_group.push((group, planner, here.missing));
        }
        let explained = missing_by_group.iter().flat_map(|(.., missing)| missing).map(|each| Arc::clone(&each.set));
        let mut undelivered = self.undelivered_sets.find(state, &routes, &arrived, &explained.collect(), now.mono);

        let mut stuck = BTreeSet::new();
        let mut limits = BTreeMap::new();
        let mut alerts = Vec::new();
        for (group, planner, mut missing) in missing_by_group {
            missing.extend(undelivered.extract_if(.., |(collecting, _)| *collecting == group).map(|(_, set)| set));
            missing.retain_mut(|set| {
                let is_confirmed =
                    !unchecked.concerns(state, group, set) && self.confirm(set, &previous_suspects, now.mono);
                doubted.extend((!is_confirmed).then(|| set.sampler.clone()));
                is_confirmed
            });
            stuck.extend(stuck_connections(state, &missing));

            let reported = self.alerts.values().filter(|alert| alert.group.as_ref() == Some(group));
            let kept =
                reported.flat_map(|alert| &alert.problem.sets).filter(|set| unchecked.concerns(state, group, set));
            for set in kept {
                let suspect = (set.cause.clone(), Arc::clone(&set.set));
                self.suspects.extend(previous_suspects.get(&suspect).map(|suspicion| (suspect, *suspicion)));
                missing.push(set.clone());
            }
            let copies = surveyed_copies(state, group);
            limits.extend(producer_limits(&copies, planner.owners().len()));
            alerts.extend(
                group_problems(state, group, missing, &copies).into_iter().map(|found| Alert::new(found, Some(group))),
            );
        }
        let unsampled = group_by_cause(&Name::from("samplers"), unsampled_sets(state), &[]);
        alerts.extend(unsampled.into_iter().map(|found| Alert::new(found, None)));

        let stalled = self.stalled_updaters.update(state, |name| self.missed_fetches.reading(name), now.mono);
        if let Some(time) = self.stalled_updaters.next_reading_at() {
            self.request_survey(time);
        }

        let had_alerts = self.alerts().next().is_some();
        let (mut endings, mut events) = self.replace_alerts(state, alerts, &arrived, now);
        let missing = self.alerts.values().flat_map(|alert| &alert.problem.sets).map(|each| &*each.set).collect();
        endings.extend(self.missed_fetches.update(state, &arrived, &missing, self.unseen_until, now));
        let alerts_changed = had_alerts || self.alerts().next().is_some();
        let recovered_at = self.last_evaluated_at.midpoint(now.mono);
        events.extend(self.file_columns.update(state, &intakes));
        let of_policies = self.policy_facts.inquiries(state, &intakes, now.mono);
        let brings_news =
            |inquiry: &Inquiry| matches!(inquiry, Inquiry::LookUp { .. } | Inquiry::RecordFirstDigest { .. });
        doubted.extend(of_policies.iter().filter(|(_, inquiry)| brings_news(inquiry)).map(|(store, _)| store.clone()));
        inquiries.extend(of_policies);
        self.record_evidence(state, &routes, &arrived, &doubted, now);
        events.extend(self.unfetched_sets.update(state, &arrived, recovered_at, self.unseen_until, now));
        events.extend(self.unstored_samples.update(state, &arrived, recovered_at, self.unseen_until, now));
        let groups_to_replan = self.replace_limits(state, limits);
        self.last_evaluated_at = now.mono;
        let unreported = unreported_sets::find(state, &arrived);
        let containers = derived_containers::find(state, &arrived, &mut events);
        let arrived = arrived.into_iter().map(|(group, sets)| (group.clone(), sets)).collect();
        Evaluation {
            alerts_changed,
            endings,
            events,
            inquiries,
            findings,
            arrived,
            stuck,
            stalled,
            groups_to_replan,
            changed_columns,
            unreported,
            containers,
            refusing_policies,
        }
    }

    fn record_evidence(
        &mut self,
        state: &ClusterState,
        routes: &Routes<'_>,
        arrived: &BTreeMap<&Name, ArrivedSets>,
        doubted: &NameSet,
        now: Now,
    ) {
        let previous_survey_at = std::mem::replace(&mut self.evaluated_survey_at, self.last_survey_at);
        let read_now = self.stores_queried_at.iter().filter(|(_, time)| Some(**time) >= self.last_survey_at);
        let stores = read_now.filter_map(|(store, _)| state.daemons.get(store));
        let unstored = stores.flat_map(|store| store.copies().maybe_unstored());
        let surveyed = Surveyed {
            state,
            routes,
            arrived,
            reported: self.alerts().flat_map(|alert| &alert.sets).map(|missing| &*missing.set).collect(),
            doubted: unstored.chain(self.undelivered_sets.suspects()).map(|set| &**set).collect(),
        };
        let mut times = surveyed.times_of_samplers();
        let aggregators = state.planners.keys().flat_map(|group| state.members(group));
        let others = aggregators.map(|aggregator| (aggregator, previous_survey_at)).chain(self.unwritten_rows.times());
        for (daemon, time) in others.chain(doubted.iter().map(|daemon| (daemon, None))) {
            lower(&mut times, daemon, time);
        }
        self.evidence = if previous_survey_at.is_some() { by_time(times, now) } else { BTreeMap::new() };
    }

    /// Returns whether a set is certainly missing, and records it as a suspect for the next survey if necessary.
    ///
    /// Most causes also occur briefly while a producer moves between aggregators, so two consecutive surveys must
    /// agree. A set is stale only if it has had a fetch meanwhile.
    fn confirm(&mut self, missing: &mut Missing, previous_suspects: &Suspects, now: MonoTime) -> bool {
        if missing.cause == Cause::SameName {
            return true;
        }
        let suspect = (missing.cause.clone(), Arc::clone(&missing.set));
        let previous = previous_suspects.get(&suspect).copied();
        let Suspicion { since, raised_at } = previous.unwrap_or(Suspicion { since: missing.since, raised_at: now });
        self.suspects.insert(suspect, Suspicion { since, raised_at });
        match missing.cause {
            Cause::NotStored { .. } => missing.since = since,
            Cause::NotFresh { .. } if missing.due.and_then(|due| due.within) > Some(now - raised_at) => return false,
            _ => {}
        }
        previous.is_some()
    }

    /// Replaces the producer limits. Returns the groups in which a limit has changed.
    fn replace_limits(&mut self, state: &ClusterState, limits: BTreeMap<Name, u32>) -> BTreeSet<Name> {
        let previous = std::mem::replace(&mut self.producer_limits, limits);
        previous
            .keys()
            .chain(self.producer_limits.keys())
            .filter(|aggregator| previous.get(*aggregator) != self.producer_limits.get(*aggregator))
            .filter_map(|aggregator| state.site.relations.group_of(aggregator))
            .cloned()
            .collect()
    }
}
