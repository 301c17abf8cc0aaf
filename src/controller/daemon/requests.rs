//! Records what other components want of a daemon. These methods send nothing: the next reconciliation acts on them.

use std::sync::Arc;
use std::time::Duration;

use super::{ExitStage, Reconciler};
use crate::agent::Target;
use crate::controller::facts::boost_request::BoostRequest;
use crate::controller::facts::update_schedule::UpdateSchedule;
use crate::controller::facts::view::Reception;
use crate::desired::{Assignment, IndexedCluster, Subject};
use crate::util::{MonoTime, Name, Now, Shared, WallTime};

impl Reconciler {
    /// Sets a new assignment. It bypasses the backoffs that could delay a failover.
    pub(crate) fn assign(&mut self, assignment: Arc<Assignment>, now: MonoTime) {
        let has_same_producers =
            self.assignment.as_ref().is_some_and(|current| current.eq_ignoring_awaited(&assignment));
        if has_same_producers {
            self.gate.conflicts.arm_bypass();
        } else {
            self.gate.on_desired_state_changed();
        }
        self.assignment = Some(assignment);
        self.assigned_at = now;
        self.view.in_sync = false;
        self.view.is_outdated = true;
    }

    /// Sets the assignment that the planner has already made, without resetting any backoff.
    pub(crate) fn restore_assignment(&mut self, assignment: Option<Arc<Assignment>>) {
        self.assignment = assignment;
    }

    /// Adapts to a new configuration.
    pub(crate) fn reconfigure(&mut self, before: &IndexedCluster, after: &IndexedCluster) {
        self.on_plugins_changed();
        let previous_services = before.relations.services_of(&before.cluster, self.name());
        let services = after.relations.services_of(&after.cluster, self.name());
        self.lacks_services |= !services.is_subset(&previous_services);
        let group = after.group_of(&self.target.daemon);
        // A listener has added its producers to the updaters since they were last queried.
        let previous = before.group_of(&self.target.daemon).filter(|previous| !previous.listeners.is_empty());
        if previous.zip(group).is_some_and(|(previous, group)| previous.updaters != group.updaters) {
            self.refresh.request_selection_poll(MonoTime::ORIGIN);
        }
        let is_configured = |producer: &Name| group.is_some_and(|group| group.producers.contains_key(producer));
        self.reconnections.retain(is_configured);
        self.moved_hosts.retain(is_configured);
    }

    /// Records that the configured schedules or options of some plugins have changed.
    pub(crate) fn on_plugins_changed(&mut self) {
        self.view.is_outdated = true;
        self.gate.on_desired_state_changed();
    }

    /// Records that the checkpoint has the record that a reconciliation asked for at `requested_at`.
    pub(crate) fn on_record_saved(&mut self, requested_at: MonoTime) {
        self.gate.intents.on_saved(requested_at);
    }

    /// Replaces the connection target by one that differs only in which parts of the daemon's state are queried.
    pub(crate) fn set_target(&mut self, target: Shared<Target>) {
        self.target = target;
    }

    /// Sets whether the daemon's group is waiting for metric sets. Returns whether that has changed.
    pub(crate) fn set_awaits_sets(&mut self, awaits_sets: bool) -> bool {
        std::mem::replace(&mut self.awaits_sets, awaits_sets) != awaits_sets
    }

    /// Sets what this aggregator publishes for its advertisers. Returns the previous value if it has changed.
    pub(crate) fn replace_reception(&mut self, reception: Reception) -> Option<Reception> {
        let source = &mut self.view.source;
        let previous = Reception::in_view(source);
        if previous == reception {
            return None;
        }
        Reception {
            disconnected_advertisers: source.disconnected_advertisers,
            is_lagging: source.is_lagging,
            group_endpoints: source.group_endpoints,
            listens_as_v44: source.listens_as_v44,
        } = reception;
        Some(previous)
    }

    /// Records that the daemon responds, but keeps counting as down because it is in a crash loop.
    pub(crate) fn on_crash_backoff(&mut self) {
        if let Some(outage) = &mut self.view.outage {
            outage.is_older = true;
        }
    }

    /// Records that an aggregator has closed a dead connection from this daemon's advertiser.
    pub(crate) fn on_disconnected_by(&mut self, aggregator: &Name) {
        self.advertisers.on_closed_by(aggregator.clone());
    }

    /// Records that an aggregator has begun to accept advertisements. Returns whether the daemon needs reconciling.
    pub(crate) fn on_aggregator_listening(&mut self, site: &IndexedCluster, aggregator: &Name, now: Now) -> bool {
        self.is_up() && self.advertisers.request_slow_reconnect_poll(site, &self.target.daemon, aggregator, now.mono)
    }

    /// Keeps the delay of the next report from looking like a wrong clock or a stopped plugin.
    pub(crate) fn expect_late_report(&mut self, now: Now) {
        self.clock.forget_poll_time();
        self.sampling.extend_waits(now.mono);
    }

    /// Records that the host of a producer lost an address `age` ago.
    pub(crate) fn on_producer_host_moved(&mut self, producer: &Name, age: Duration, now: Now) {
        self.moved_hosts.insert(producer.clone(), age, now.mono);
    }

    /// Restarts a connected producer whose daemon has restarted at another address. The connection is dead, or leads
    /// to whichever daemon has the previous address now.
    pub(crate) fn leave_previous_address(&mut self, producer: &Name, now: Now) {
        if self.view.producers.get(producer).is_some_and(|view| view.is_connected && !view.is_advertised) {
            self.reconnect(producer, now);
        }
    }

    /// Requests a restart of a producer whose connection is dead.
    pub(crate) fn reconnect(&mut self, producer: &Name, now: Now) {
        self.returns.on_repair(producer, now.mono);
        self.reconnections.request_restart(producer.clone(), &self.observed);
    }

    /// Requests a check of whether a producer connected before the stream or message services were enabled.
    pub(crate) fn recheck_subscription(&mut self, producer: &Name, now: Now) {
        let is_started = self.observed.producers.get(producer).is_some_and(|observed| observed.state.is_started());
        // Producers are started by regular expression, so a start in flight may include any assigned producer.
        if is_started || (self.is_assigned(producer) && self.has_producer_start_in_flight()) {
            self.reconnections.restart_if_connected(producer.clone(), now.mono);
        }
    }

    pub(crate) fn has_order_in_flight(&self) -> bool {
        self.in_flight.is_some()
    }

    fn has_producer_start_in_flight(&self) -> bool {
        let changes = self.in_flight.as_deref().unwrap_or_default();
        changes.iter().any(|change| matches!(change.subject, Subject::ProducersStarted(_) | Subject::ProducerTimers(_)))
    }

    /// Requests a boost.
    pub(crate) fn boost(&mut self, site: &IndexedCluster, schedule: &UpdateSchedule, request: &BoostRequest, now: Now) {
        if self.is_up_or_silent()
            && let Some(name) = site.relations.group_of(self.name())
            && let Some(group) = site.cluster.groups.get(name)
        {
            for request in request.within_shares(group) {
                self.boosts.add(&group.updaters, schedule.exact(name), &request, now);
            }
        }
    }

    /// Winds the temporary updaters down, because maestro is about to exit. Returns whether the stage is new.
    pub(crate) fn set_exit(&mut self, stage: ExitStage) -> bool {
        self.boosts.set_exit(stage)
    }

    /// Ends the temporary updaters for a producer, and those that it was about to get. Returns whether there were any.
    pub(crate) fn withdraw_boosts(&mut self, producer: &Name) -> bool {
        self.returns.forget(producer);
        self.boosts.withdraw(producer)
    }

    /// Records up to when this aggregator's sets were stored before the failure that is about to be reported.
    pub(crate) fn set_served_until(&mut self, time: Option<WallTime>) {
        self.view.served_until = time;
    }

    /// Requests a poll of this sampler's metric sets, because an aggregator sees other sets than the sampler reported.
    pub(crate) fn request_set_poll(&mut self, now: Now) {
        self.refresh.request_set_poll(now.mono);
    }

    /// Requests a read of the command counter at `time`, because the daemon counts subscriptions as commands.
    pub(crate) fn request_counter_read(&mut self, time: MonoTime) {
        self.refresh.request_counter_read(time);
    }

    pub(crate) fn request_poll_of(&mut self, producer: Name) {
        self.refresh.request_poll_of(producer);
    }

    /// Marks the daemon as being in its desired state, for tests of other components.
    #[cfg(test)]
    pub(crate) fn pretend_in_sync(&mut self) {
        self.view.in_sync = true;
        self.view.source.is_configured = true;
    }
}
