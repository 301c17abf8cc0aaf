//! Routes the checks of whether data arrives, and publishes the resulting conditions.

use super::effects::Urgency;
use crate::agent::query::message_counts::MessageCounts;
use crate::agent::{Collected, Message};
use crate::controller::daemon::Activity;
use crate::controller::data_health::arrival_monitor::{Evaluation, Inquiry, Survey, SurveyRequest};
use crate::controller::data_health::sample_flow;
use crate::controller::facts::subscriptions;
use crate::controller::facts::update_schedule::{tick_duration, until_next_tick};
use crate::controller::failover::last_delivery;
use crate::controller::first_fetch::{boosting, late_ticks};
use crate::controller::planning::plan_context;
use crate::controller::repairs::connection_repair;
use crate::controller::reporting::conditions::Location;
use crate::controller::{Action, Controller};
use crate::ldmsd::decomposition::Decompositions;
use crate::util::{Name, Now};

impl Controller {
    /// Handles an aggregator's response to a probe (of some metric sets) or a survey (of all): updates the `Flow` of
    /// its producers, which the failure detector and the connection repair read.
    pub(super) fn on_sets_listed(&mut self, aggregator: &Name, session: u64, mut collected: Collected, now: Now) {
        let Some(reconciler) = self.state.daemons.get_mut(aggregator) else { return };
        if reconciler.session() != session {
            return;
        }
        let queried = collected.queried_sets.clone();
        let ends_survey = queried.is_none() || !collected.readings.is_empty();
        if ends_survey && reconciler.record_readability(&collected) {
            self.scheduler.reconcile_by(aggregator, now.mono, "its findings have changed");
        }
        if let Some(stats) = collected.fetches.take() {
            self.arrival_monitor.on_fetches_read(aggregator, stats, now.mono);
        }
        let progress = reconciler.record_collected(collected, now);
        if reconciler.needs_producer_poll() {
            self.scheduler.reconcile_by(aggregator, now.mono, "a producer has lost its ready sets");
        }
        if reconciler.has_room_for_waiting_meter() {
            self.scheduler.reconcile_by(aggregator, now.mono, "it has room for the write meter");
        }
        let flows = sample_flow::flows(&self.state, aggregator, progress, now);
        if self.state.daemons.get_mut(aggregator).is_some_and(|reconciler| reconciler.update_flows(flows)) {
            self.scheduler.plan_group_now(&self.state, aggregator, "has a stuck fetch, or no longer has", now.mono);
        }
        self.repair_dead_connections(aggregator, now);
        self.fetch_again_after_stall(aggregator, now);
        self.poll_failovers(now);
        self.failovers.on_sets_listed(&self.state, aggregator, queried.as_deref(), now.mono);
        self.schedule_routine_probe(aggregator);
        if ends_survey && let Some(evaluation) = self.arrival_monitor.on_response(&self.state, aggregator, now) {
            self.apply_evaluation(evaluation, now);
        }
    }

    pub(super) fn on_messages_counted(&mut self, aggregator: &Name, counts: &MessageCounts) {
        if let Some((group, reconciler)) =
            self.state.site.group_of(aggregator).zip(self.state.daemons.get_mut(aggregator))
        {
            reconciler.set_subscriptions(subscriptions::surveyed(&group.subscriptions, counts));
        }
    }

    /// Checks the connections on both sides of an aggregator for a late tick.
    fn fetch_again_after_stall(&mut self, aggregator: &Name, now: Now) {
        for (upstream, sets) in late_ticks::queries(&self.state, aggregator, now.mono) {
            self.query_sets(&upstream, sets, Urgency::Immediately);
        }
        if late_ticks::is_shown_by_samples(&self.state, aggregator, now.mono)
            && self.state.daemons.get_mut(aggregator).is_some_and(|daemon| daemon.on_late_tick(now.mono))
        {
            self.apply_boosts(boosting::for_finished_late_tick(&self.state, aggregator), now);
        }
    }

    fn repair_dead_connections(&mut self, aggregator: &Name, now: Now) {
        if let Some(time) = connection_repair::next_survey_at(&self.state, aggregator) {
            self.arrival_monitor.request_survey(time);
        }
        let dead = connection_repair::dead_connections(&self.state, aggregator, now.mono);
        if dead.is_empty() {
            return;
        }
        let repairs = self.connection_repair.on_stuck_sets(&self.state, dead, now.mono);
        if !repairs.is_empty() {
            // The planners must see the evidence before the reconnection removes it.
            self.refresh_planners(now);
            self.apply_repairs(repairs, now);
        }
    }

    pub(crate) fn poll_arrival_monitor(&mut self, now: Now) {
        let Some(survey) = self.arrival_monitor.poll(&self.state, now) else { return };
        let sets = self.state.daemons.reports().profiles().flat_map(|profile| profile.all_sets());
        self.state
            .plugin_stats
            .set_plugins_with_sets(sets.filter_map(|set| Some((set.plugin.clone()?, set.has_earlier_options))));
        match survey {
            Survey::Started(requests) => {
                for SurveyRequest { aggregator, session, include_stores, include_fetches, senders, services } in
                    requests
                {
                    if !services.is_empty() {
                        let message = Message::CountMessages(services);
                        self.actions.push(Action::Send { daemon: aggregator.clone(), message });
                    }
                    let message =
                        Message::ListSets { session, stores: include_stores, fetches: include_fetches, senders };
                    self.actions.push(Action::Send { daemon: aggregator, message });
                }
            }
            Survey::Finished(evaluation) => self.apply_evaluation(*evaluation, now),
        }
    }

    fn apply_evaluation(&mut self, evaluation: Evaluation, now: Now) {
        for (aggregator, is_stalled) in evaluation.stalled {
            if self.state.daemons.get_mut(&aggregator).is_some_and(|daemon| daemon.set_stalled(is_stalled)) {
                self.plan_group_soon(&aggregator, "starts no fetch, or does so again", now);
            }
        }
        self.refresh_planners(now);
        if evaluation.alerts_changed {
            self.conditions.invalidate();
        }
        self.conditions.add_endings(evaluation.endings);
        self.emit(evaluation.events);
        for (aggregator, inquiry) in evaluation.inquiries {
            self.inquire(aggregator, inquiry, now);
        }
        for (group, of_policies) in evaluation.findings {
            if let Some(mut findings) = self.group_audit.audit(&self.state, &group, &evaluation.arrived) {
                findings.extend(of_policies);
                self.conditions.replace(Location::Group(group), findings, now.mono);
            }
        }
        let unlisted = self.group_audit.unlisted_samplers(&self.state);
        self.conditions.replace(Location::Cluster, Vec::from_iter(unlisted), now.mono);
        for (aggregator, columns) in evaluation.changed_columns {
            if let Some(reconciler) = self.state.daemons.get_mut(&aggregator) {
                reconciler.set_columns(columns);
                self.checkpoint.record_daemon(&self.state.site, &self.state.daemons, &aggregator, Activity::Busy);
            }
        }
        for (aggregator, sets) in evaluation.unreported {
            if self.state.daemons.get_mut(&aggregator).is_some_and(|daemon| daemon.set_unreported(sets)) {
                self.scheduler.reconcile_by(&aggregator, now.mono, "some of its metric sets have no report");
            }
        }
        for (aggregator, containers) in evaluation.containers {
            if let Some(reconciler) = self.state.daemons.get_mut(&aggregator) {
                reconciler.set_containers(containers);
            }
        }
        for (aggregator, policies) in evaluation.refusing_policies {
            if self
                .state
                .daemons
                .get_mut(&aggregator)
                .is_some_and(|daemon| daemon.set_refusing_policies(&policies, now.mono))
            {
                self.plan_group_soon(&aggregator, "refuses the current metrics, or no longer does", now);
            }
        }
        let repairs = self.connection_repair.on_stuck_sets(&self.state, evaluation.stuck, now.mono);
        self.apply_repairs(repairs, now);
        for group in &evaluation.groups_to_replan {
            self.scheduler.plan_soon(&self.state, group, "the memory of an aggregator has changed", now.mono);
        }
    }

    pub(crate) fn on_decompositions_read(&mut self, files: Decompositions, now: Now) {
        let storing = self.state.site.cluster.groups.values().filter(|group| !group.stores.is_empty());
        for aggregator in storing.flat_map(|group| &group.aggregators) {
            if self.state.daemons.get_mut(aggregator).is_some_and(|daemon| daemon.on_decompositions_read(&files)) {
                self.checkpoint.record_daemon(&self.state.site, &self.state.daemons, aggregator, Activity::Busy);
                self.scheduler.reconcile_by(aggregator, now.mono, "a decomposition file has been read");
            }
        }
        self.state.decompositions = files;
    }

    fn inquire(&mut self, aggregator: Name, inquiry: Inquiry, now: Now) {
        let Some(reconciler) = self.state.daemons.get_mut(&aggregator) else { return };
        match inquiry {
            Inquiry::LookUp { set } => self
                .actions
                .push(Action::Send { daemon: aggregator, message: Message::LookUp { set: set.to_string() } }),
            Inquiry::ReadWritten { set } => {
                self.actions.push(Action::Send { daemon: aggregator, message: Message::ReadWritten { set } });
            }
            Inquiry::PollPolicies => {
                reconciler.request_policy_poll();
                self.scheduler.reconcile_by(&aggregator, now.mono, "a storage policy has its first metric set");
            }
            Inquiry::RecordFirstDigest { policy, digest } => {
                reconciler.record_first_digest(policy, digest);
                self.checkpoint.record_daemon(&self.state.site, &self.state.daemons, &aggregator, Activity::Busy);
            }
        }
    }

    /// Lets each planner see which producers deliver, because samplers come and go without a plan. Requests a survey
    /// after the next tick of the groups that await their first samples.
    fn refresh_planners(&mut self, now: Now) {
        let mut until_fetched = None;
        let groups: Vec<Name> = self.state.planners.keys().cloned().collect();
        for group in groups {
            let Some(mut planner) = self.state.planners.remove(&group) else { continue };
            let (mut needs_plan, mut findings) = (false, Vec::new());
            if let Some(context) = plan_context::for_group(&self.state, self.plan_inputs(), &group, now) {
                planner.refresh_sources(context);
                needs_plan = planner.check_paths(context);
                findings = planner.path_findings(context);
                if planner.awaits_first_samples(context) {
                    let sets = context.up().map(|(_, view)| view.offered_sets()).max().unwrap_or(0);
                    let wait = until_next_tick(&context.group.updaters, now.wall) + tick_duration(sets);
                    until_fetched = until_fetched.max(Some(wait));
                }
            }
            let interruptions =
                planner.take_interruptions(|each| last_delivery::is_reportable(&self.state, &group, each, now));
            self.state.planners.insert(group.clone(), planner);
            self.record_blocked_paths(&group);
            self.emit(last_delivery::end_of_blockage(&self.state, &group, &interruptions, now));
            if needs_plan {
                self.scheduler.plan_soon(&self.state, &group, "a path is blocked, or no longer is", now.mono);
            }
            self.conditions.replace(Location::Paths(group), findings, now.mono);
        }
        if let Some(wait) = until_fetched {
            self.arrival_monitor.request_survey(now.mono + wait);
        }
    }

    /// Discards the results of all surveys of metric sets, which a suspended maestro instance cannot keep up to date.
    pub(crate) fn reset_data_health(&mut self) {
        self.failovers.reset();
        if self.arrival_monitor.reset() {
            self.conditions.invalidate();
        }
    }

    pub(crate) fn poll_conditions(&mut self, now: Now) {
        if let Some(conditions) = self.conditions.poll(&self.state, self.arrival_monitor.alerts(), now) {
            let events = self.conditions.log(conditions.clone());
            self.actions.push(Action::SetConditions(conditions));
            self.actions.extend(events.into_iter().map(Action::Emit));
        }
    }
}
