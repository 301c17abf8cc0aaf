//! Queues the groups that need planning and the daemons that need reconciling.

mod delay_queue;

use std::collections::BTreeMap;
use std::time::Duration;

use tracing::debug;

pub(crate) use self::delay_queue::{DelayQueue, Reason};
use crate::controller::group::GroupPlanner;
use crate::controller::state::ClusterState;
use crate::util::Name;
use crate::util::time::{MonoTime, earlier, times};

/// The minimum time between two routine plans of a group, because each of thousands of responses may change a little.
/// [`Scheduler::plan_now`] bypasses it.
const MIN_PLAN_INTERVAL: Duration = Duration::from_millis(50);
/// Planning time grows with the number of producers, so a large group that already has a plan is planned less often.
const PLAN_INTERVAL_PER_PRODUCER: Duration = Duration::from_micros(50);
/// After a step with plans, routine plans rest for this many times its duration. Planning then takes at most a fifth
/// of the controller's time, on any machine and for any number of groups.
const REST_FACTOR: u32 = 4;
/// A step can also be long because the process was stopped.
const MAX_REST: Duration = Duration::from_secs(5);
/// The minimum delay when a reconciler asks to run again, so that no step repeats itself at the same instant.
const MIN_RECONCILE_DELAY: Duration = Duration::from_millis(1);

#[derive(Debug, Default)]
pub(crate) struct Scheduler {
    /// The groups that do not wait for `resting_until`.
    urgent_groups: DelayQueue,
    groups: DelayQueue,
    daemons: DelayQueue,
    last_plans: BTreeMap<Name, LastPlan>,
    /// When the current step began, if it has planned a group.
    planning_since: Option<MonoTime>,
    resting_until: MonoTime,
}

#[derive(Debug)]
struct LastPlan {
    at: MonoTime,
    /// When the group was queued for, at the planner's request.
    requeued_for: Option<MonoTime>,
}

impl Scheduler {
    pub(crate) fn next_deadline(&self) -> Option<MonoTime> {
        let routine = self.groups.next_deadline().map(|deadline| deadline.max(self.resting_until));
        earlier(earlier(self.urgent_groups.next_deadline(), routine), self.daemons.next_deadline())
    }

    /// Queues a group for planning without delay. Groups of other maestro instances are ignored.
    pub(crate) fn plan_now(&mut self, state: &ClusterState, group: &Name, reason: impl Into<Reason>, now: MonoTime) {
        if state.planners.contains_key(group) {
            self.urgent_groups.schedule(group, now, reason);
        }
    }

    /// Queues the group of an aggregator without delay. A failover must not wait, and an aggregator that returns must
    /// not lose the producers that it still collects.
    pub(crate) fn plan_group_now(
        &mut self,
        state: &ClusterState,
        aggregator: &Name,
        what: &'static str,
        now: MonoTime,
    ) {
        if let Some(group) = state.site.relations.group_of(aggregator) {
            self.plan_now(state, group, (aggregator, what), now);
        }
    }

    /// Queues the groups that collect from a daemon, without delay.
    pub(crate) fn plan_downstream_now(
        &mut self,
        state: &ClusterState,
        daemon: &Name,
        what: &'static str,
        now: MonoTime,
    ) {
        for group in state.site.relations.groups_above(daemon) {
            self.plan_now(state, group, (daemon, what), now);
        }
    }

    /// Queues a group for the earliest time that its rate limit allows. Groups of other maestro instances are ignored.
    pub(crate) fn plan_soon(&mut self, state: &ClusterState, group: &Name, reason: impl Into<Reason>, now: MonoTime) {
        let Some(planner) = state.planners.get(group) else { return };
        let allowed_at = self.last_plans.get(group).map_or(now, |last| last.at + plan_interval(state, group, planner));
        self.groups.schedule(group, allowed_at.max(now), reason);
    }

    /// Removes and returns all groups that are due, in the order of their deadlines.
    pub(crate) fn take_due_groups(&mut self, now: MonoTime) -> Vec<Name> {
        let is_resting = now < self.resting_until;
        let mut due = Vec::new();
        if !is_resting {
            self.groups.append(&mut self.urgent_groups);
        }
        let queue = if is_resting { &mut self.urgent_groups } else { &mut self.groups };
        while let Some((group, reason)) = queue.pop_due(now) {
            debug!("planning {group}: {reason}");
            due.push(group);
            self.planning_since = Some(now);
        }
        due
    }

    /// Starts the rest that follows a step with plans. An urgent plan during a rest extends it.
    pub(crate) fn on_step_ended(&mut self, now: MonoTime) {
        if let Some(since) = self.planning_since.take() {
            self.resting_until = (self.resting_until.max(now) + (now - since) * REST_FACTOR).min(now + MAX_REST);
        }
    }

    /// Records that a group has been planned. The planner's own deadline replaces any other.
    pub(crate) fn on_planned(&mut self, group: &Name, requeue_at: Option<MonoTime>, now: MonoTime) {
        // A plan just before a deadline must not postpone it. The gap between two ticks can be shorter than the limit.
        let pending = self.last_plans.get(group).and_then(|last| last.requeued_for).filter(|time| now < *time);
        let earliest = pending.into_iter().fold(now + MIN_PLAN_INTERVAL, MonoTime::min);
        let requeued_for = requeue_at.map(|deadline| deadline.max(earliest));
        self.last_plans.insert(group.clone(), LastPlan { at: now, requeued_for });
        self.urgent_groups.remove(group);
        self.groups.remove(group);
        if let Some(deadline) = requeued_for {
            self.groups.schedule(group, deadline, "its deadline has passed");
        }
    }

    /// Forgets the groups and daemons that this maestro instance no longer manages.
    pub(crate) fn retain(&mut self, state: &ClusterState) {
        self.last_plans.retain(|group, _| state.planners.contains_key(group));
        self.urgent_groups.retain(|group| state.planners.contains_key(group));
        self.groups.retain(|group| state.planners.contains_key(group));
        self.daemons.retain(|daemon| state.daemons.manages(daemon));
    }

    /// Queues a daemon for `deadline`, unless it is already queued for an earlier time.
    pub(crate) fn reconcile_by(&mut self, daemon: &Name, deadline: MonoTime, reason: impl Into<Reason>) {
        self.daemons.schedule(daemon, deadline, reason);
    }

    /// Queues a daemon ahead of all routine work, because data is lost until it gets its commands.
    pub(crate) fn reconcile_first(&mut self, daemon: &Name, reason: impl Into<Reason>) {
        self.daemons.schedule(daemon, MonoTime::ORIGIN, reason);
    }

    /// Removes and returns the daemon that has been due for the longest time.
    pub(crate) fn pop_due_daemon(&mut self, now: MonoTime) -> Option<(Name, Reason)> {
        self.daemons.pop_due(now)
    }

    /// Records that a daemon has been reconciled. The reconciler's own deadline replaces any other.
    pub(crate) fn on_reconciled(&mut self, daemon: &Name, requeue_at: Option<MonoTime>, now: MonoTime) {
        self.daemons.remove(daemon);
        if let Some(deadline) = requeue_at {
            self.daemons.schedule(daemon, deadline.max(now + MIN_RECONCILE_DELAY), "its deadline has passed");
        }
    }
}

fn plan_interval(state: &ClusterState, group: &Name, planner: &GroupPlanner) -> Duration {
    match state.group(group) {
        Some(group) if planner.is_placed() => {
            MIN_PLAN_INTERVAL.max(times(PLAN_INTERVAL_PER_PRODUCER, group.producers.len()))
        }
        _ => MIN_PLAN_INTERVAL,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::{at, name, two_levels};

    #[test]
    fn routine_planning_is_rate_limited_but_a_failure_is_planned_immediately() {
        let state = two_levels();
        let group = name("a-[1-2]");
        let now = at(10).mono;
        let mut scheduler = Scheduler::default();
        scheduler.on_planned(&group, None, now);

        scheduler.plan_soon(&state, &group, "a response", now);
        assert_eq!(scheduler.next_deadline(), Some(now + Duration::from_millis(50)));
        assert!(scheduler.take_due_groups(now).is_empty());

        scheduler.plan_group_now(&state, &name("a-1"), "is down", now);
        assert_eq!(scheduler.take_due_groups(now), [group]);
        assert_eq!(scheduler.next_deadline(), None);
    }

    #[test]
    fn urgent_daemon_overtakes_daemons_that_were_due_earlier() {
        let mut scheduler = Scheduler::default();
        scheduler.reconcile_by(&name("s-1"), at(1).mono, "routine");
        scheduler.reconcile_first(&name("z-1"), "failover");
        assert_eq!(scheduler.pop_due_daemon(at(2).mono).unwrap().0, name("z-1"));
    }

    #[test]
    fn slow_plans_take_a_fifth_of_the_time_and_delay_no_failover() {
        const PLAN_TIME: Duration = Duration::from_millis(200);
        let state = two_levels();
        let group = name("a-[1-2]");
        let mut scheduler = Scheduler::default();
        let (mut now, mut plans) = (at(0).mono, 0);
        while now < at(60).mono {
            scheduler.plan_soon(&state, &group, "a response", now);
            now = now.max(scheduler.next_deadline().unwrap());
            assert_eq!(scheduler.take_due_groups(now).len(), 1);
            scheduler.on_planned(&group, Some(now), now);
            now += PLAN_TIME;
            scheduler.on_step_ended(now);
            plans += 1;
        }
        assert_eq!(plans, 61);

        assert!(scheduler.take_due_groups(now).is_empty());
        scheduler.plan_group_now(&state, &name("a-1"), "is down", now);
        assert_eq!(scheduler.next_deadline(), Some(now));
        assert_eq!(scheduler.take_due_groups(now), [group]);
    }
}
