//! Passes what one daemon's report has changed on to everything that depends on that daemon.

use crate::controller::daemon::{Activity, ObserveOutcome};
use crate::controller::planning::set_weights;
use crate::controller::repairs::subscriptions;
use crate::controller::reporting::health_events;
use crate::controller::sampling::NewSample;
use crate::controller::{Action, Controller};
use crate::util::{Name, Now};

impl Controller {
    pub(super) fn apply_observation(&mut self, daemon: &Name, outcome: ObserveOutcome, now: Now) {
        self.disconnections.on_observed(daemon, &outcome);
        if let Some(samples) = &outcome.samples {
            self.record_samples(daemon, samples, now);
        }
        if !outcome.is_unchanged || outcome.samples.is_some() {
            self.update_report(daemon, outcome.order_completed, now);
        }
        if !outcome.is_unchanged {
            self.scheduler.reconcile_by(daemon, now.mono, "its state has changed");
            if self.state.is_aggregator(daemon) {
                self.state.update_outdated_ticks();
            }
        }
        self.emit_about(daemon, health_events::to_report(&self.state, daemon, outcome.health_change, outcome.events));
        self.expect_subscriptions(daemon, &outcome.connected, now);
        if let Some(started) = &outcome.started_before_services {
            self.on_services_enabled(daemon, started, now);
        }
        if outcome.has_begun_listening {
            self.on_accepting_advertisements(daemon, now);
        }
        if outcome.has_ended_boosts {
            self.on_boost_ended(daemon, now);
        }
        if outcome.has_loaded_decomposition {
            self.actions.push(Action::ReadDecompositions);
        }
        if outcome.order_interrupted {
            self.checkpoint.record_daemon(&self.state.site, &self.state.daemons, daemon, Activity::AtRest);
        }
        let group = self.state.site.relations.group_of(daemon);
        if let Some(planner) = group.and_then(|group| self.state.planners.get_mut(group)) {
            planner.on_advertised_changed(&outcome.changed_advertised);
        }
        let has_splits = group.is_some_and(|group| self.splits.has_any(group));
        if outcome.needs_replan || (outcome.set_count_changed && has_splits) {
            self.plan_group_soon(daemon, "has changed", now);
        }
        if outcome.needs_replan || outcome.set_count_changed {
            self.reweigh_samplers_of(daemon, now);
        }
        if outcome.source_changed {
            self.on_source_changed(daemon, now);
        }
        self.schedule_routine_probe(daemon);
    }

    /// Queues the group of an aggregator for a routine plan.
    pub(super) fn plan_group_soon(&mut self, daemon: &Name, what: &'static str, now: Now) {
        if let Some(group) = self.state.site.relations.group_of(daemon) {
            self.scheduler.plan_soon(&self.state, group, (daemon, what), now.mono);
        }
    }

    fn record_samples(&mut self, daemon: &Name, samples: &[NewSample], now: Now) {
        let Some(reconciler) = self.state.daemons.get(daemon) else { return };
        for sample in samples {
            self.state.plugin_stats.record_sample(sample.plugin.clone(), sample.is_on_schedule);
        }
        if reconciler.has_interrupted_plugin(&self.state.plugin_stats) {
            self.scheduler.reconcile_by(daemon, now.mono, "a plugin has stopped sampling");
        }
    }

    /// Schedules a read of the command counter on each daemon to which an aggregator has just connected.
    fn expect_subscriptions(&mut self, aggregator: &Name, connected: &[Name], now: Now) {
        let subscribed_at = now.mono + subscriptions::SUBSCRIBE_DELAY;
        for source in subscriptions::subscribed_sources(&self.state, aggregator, connected) {
            if let Some(reconciler) = self.state.daemons.get_mut(&source) {
                reconciler.request_counter_read(subscribed_at);
                self.scheduler.reconcile_by(&source, subscribed_at, (aggregator, "may have subscribed"));
            }
        }
    }

    fn reweigh_samplers_of(&mut self, aggregator: &Name, now: Now) {
        for sampler in set_weights::outdated_samplers(&self.state, aggregator) {
            if let Some(reconciler) = self.state.daemons.get_mut(&sampler) {
                reconciler.request_set_poll(now);
                self.scheduler.reconcile_by(&sampler, now.mono, (aggregator, "sees different sets"));
            }
        }
    }
}
