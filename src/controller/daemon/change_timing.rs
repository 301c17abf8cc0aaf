//! Decides which of a daemon's needed changes are sent now, and which wait.
//!
//! | Change | Waits for |
//! |---|---|
//! | Was refused, or had no effect | Its retry ([`super::retries`]) |
//! | Stops something during a conflict with another writer | The end of the backoff ([`super::drift`]) |
//! | Deletes metric sets (`prdcr_stop`, `term`) | A gap between updater ticks |
//! | Stops a producer whose sets are being stored | The end of all updates ([`super::stops`]) |
//! | Stops a producer that is confirmed to be stuck | No gap |
//! | Removes an updater that is being replaced | The tick that the new updater misses |
//! | Removes an updater whose offset has changed | A tick of the new updaters on all levels ([`super::rescheduling`]) |
//! | Removes an updater that names its producers, some of which are waiting to be stopped | These stops |
//!
//! On the development branch, a storing aggregator crashes if a set is deleted while it is fetching that set
//! ([`crate::ldmsd::operations::deadly`]). That is why deletions wait until no fetch is under way. A stuck
//! producer is the exception: its fetch hangs, so none of its samples is on the way to a store, and every moment
//! of waiting loses samples.

use std::collections::HashMap;
use std::time::Duration;

use super::drift::stops_something;
use super::{Activity, ReconcileContext, ReconcileOutcome, Reconciler};
use crate::controller::facts::update_schedule::{
    TICK_MARGIN, UpdateSchedule, until_current_tick_done, until_deletion_is_safe,
};
use crate::controller::facts::view::{CollectionState, ProducerView};
use crate::desired::{Change, DaemonConfig, IndexedCluster, Step, Subject, implemented_by};
use crate::ldmsd::{Attribute, Verb};
use crate::util::{MonoTime, Name, Now};

/// How long a producer may take to offer its first metric sets.
const FIRST_SETS_TIMEOUT: Duration = Duration::from_secs(5);

/// The changes to send now, and why others are waiting.
#[derive(Default)]
pub(super) struct DueChanges {
    pub(super) changes: Vec<Change>,
    /// The changes revert those of another writer.
    pub(super) reverts_drift: bool,
    /// Other changes may wait for long: the daemon refused them, another writer reverts them, or they remove an updater.
    pub(super) is_postponed: bool,
    /// Other changes are waiting for a moment between two updater ticks.
    pub(super) awaits_tick: bool,
}

/// The time until metric sets can be deleted safely.
#[derive(Default)]
struct DeletionDelays {
    any: Duration,
    /// For the sets that this daemon stores.
    while_storing: Duration,
}

impl Reconciler {
    /// Selects the changes to send now, and requeues the daemon for the others.
    pub(super) fn select_due(
        &mut self,
        needed: Vec<Change>,
        config: &DaemonConfig,
        context: &ReconcileContext<'_>,
        outcome: &mut ReconcileOutcome,
    ) -> DueChanges {
        let ReconcileContext { site, schedule, now, .. } = *context;
        self.retries.set_needed(&needed, now.mono);
        let delays = if needed.iter().any(deletes_sets) {
            DeletionDelays {
                any: self.deletion_delay(site, schedule, 0, now),
                while_storing: self.storing_stop_delay(site, schedule, now),
            }
        } else {
            DeletionDelays::default()
        };
        let reverts_drift = self.view.in_sync && self.conflicts.is_reverting(now.mono);
        let mut due = DueChanges { reverts_drift, ..DueChanges::default() };
        let timed: Vec<(Duration, Change)> =
            needed.into_iter().map(|change| (self.tick_delay(&change, &delays), change)).collect();
        let stop_delays: HashMap<Name, Duration> =
            timed.iter().filter_map(|(delay, change)| Some((stopped_producer(change)?.clone(), *delay))).collect();
        for (delay, change) in timed {
            let tick_delay = delay.max(self.until_unused(&change, config, &stop_delays));
            let retry_at = self.retries.postponed_until(&change, now.mono);
            if let Some(until) = retry_at.or_else(|| self.updater_needed_until(&change, config, context)) {
                due.is_postponed = true;
                outcome.requeue_by(until);
            } else if !tick_delay.is_zero() {
                due.awaits_tick = true;
                outcome.requeue_by(now.mono + tick_delay);
            } else {
                due.changes.push(change);
            }
        }
        if let Some(backoff_end) = self.conflicts.postpone_stops(&due.changes, now.mono) {
            due.changes.retain(|change| !stops_something(change));
            due.is_postponed = true;
            outcome.requeue_by(backoff_end);
        }
        due
    }

    /// Returns how long a change must wait because of updater ticks.
    fn tick_delay(&self, change: &Change, delays: &DeletionDelays) -> Duration {
        if self.stops_stuck_producer(change) {
            // The fetch hangs, so no sample is on its way to a store. Waiting would only lose more samples.
            Duration::ZERO
        } else if deletes_sets(change) {
            match &change.subject {
                Subject::ProducerStopped(name) | Subject::Producer(name) if self.is_storing(name) => {
                    delays.while_storing
                }
                _ => delays.any,
            }
        } else {
            Duration::ZERO
        }
    }

    /// Returns until when an updater that a change removes must still fetch, because its successor misses a tick.
    /// Returns `None` for any other change.
    fn updater_needed_until(
        &self,
        change: &Change,
        config: &DaemonConfig,
        context: &ReconcileContext<'_>,
    ) -> Option<MonoTime> {
        let now = context.now;
        let removed = change.steps.first().and_then(stopped_updater)?;
        let configured = implemented_by(&removed, config, &self.last_applied);
        let successors = config.updaters.iter().filter(|wanted| Some(&wanted.name) == configured);
        let delays = successors.map(|successor| {
            let of_offset = self.old_offset_needed_for(&removed, successor, context.other_levels, now);
            of_offset.unwrap_or_else(|| until_current_tick_done(successor, self.view.offered_sets(), now.wall))
        });
        delays.max().filter(|delay| !delay.is_zero()).map(|delay| now.mono + delay)
    }

    /// Returns how long the updaters that a change removes still have to fetch from producers that are waiting to be
    /// stopped. Until they are, the next level gets their sets only from this daemon.
    fn until_unused(&self, change: &Change, config: &DaemonConfig, stop_delays: &HashMap<Name, Duration>) -> Duration {
        // A successor that names its producers omits those that are to be stopped. Any other one keeps fetching them.
        let names_producers = |name: &Name| {
            let configured = implemented_by(name, config, &self.last_applied);
            config.updaters.iter().any(|wanted| Some(&wanted.name) == configured && wanted.only_producers.is_some())
        };
        let removed = change.steps.iter().filter_map(stopped_updater).filter(names_producers);
        let running = removed.filter_map(|name| self.observed.updaters.get(&name)).filter(|found| found.running);
        let producers = running.flat_map(|found| &found.producers);
        producers.filter_map(|producer| stop_delays.get(producer).copied()).max().unwrap_or_default()
    }

    fn stops_stuck_producer(&self, change: &Change) -> bool {
        let Subject::ProducerStopped(producer) = &change.subject else { return false };
        let state = self.view.producers.get(producer).map(ProducerView::state);
        state == Some(CollectionState::Stuck { is_confirmed: true })
    }

    /// Returns the time until the next gap between the ticks of all updaters that fetch the daemon's sets. A tick stores
    /// `sets` of them.
    pub(super) fn deletion_delay(
        &self,
        site: &IndexedCluster,
        schedule: &UpdateSchedule,
        sets: usize,
        now: Now,
    ) -> Duration {
        // A process that was suspended first serves the fetches that have queued up meanwhile.
        let catch_up = self.up_since + TICK_MARGIN - now.mono;
        let ticks = schedule.ticks_affecting(&site.relations, self.name());
        catch_up + until_deletion_is_safe(now.wall + catch_up, &ticks, sets)
    }

    /// Returns the number of metric sets that changes delete. `estimate` returns the number of a producer that has not
    /// reported its sets yet.
    pub(in crate::controller) fn sets_deleted_by(
        &self,
        changes: &[Change],
        estimate: impl Fn(&Name) -> usize,
        now: Now,
    ) -> usize {
        let counts = changes.iter().filter(|change| deletes_sets(change)).map(|change| match &change.subject {
            Subject::Plugin(plugin) => self.observed.plugins.get(plugin).map_or(0, |observed| observed.sets.len()),
            Subject::ProducerStopped(name) if self.may_have_unreported_sets(name, now) => estimate(name),
            Subject::ProducerStopped(name) | Subject::Producer(name) => {
                // A set that was never looked up is only a name.
                self.observed.producers.get(name).map_or(0, |observed| observed.ready_sets().count())
            }
            _ => 0,
        });
        counts.sum()
    }

    fn may_have_unreported_sets(&self, producer: &Name, now: Now) -> bool {
        let Some(view) = self.view.producers.get(producer) else { return false };
        let has_no_sets = match view.state() {
            // A restart is requested only on a recent report.
            CollectionState::Connecting => !self.reconnections.is_restarting(producer),
            state => state == CollectionState::NoSets,
        };
        has_no_sets && now.mono < view.unready_since + FIRST_SETS_TIMEOUT
    }
}

impl ReconcileOutcome {
    /// Removes the changes that delete metric sets from the changes to send, so that they wait.
    pub(in crate::controller) fn remove_deletions(&mut self) {
        let Some(order) = &mut self.order else { return };
        order.changes = order.changes.iter().filter(|change| !deletes_sets(change)).cloned().collect();
        if order.changes.is_empty() {
            self.order = None;
            self.checkpoint = Some(Activity::Busy);
        }
    }
}

/// Returns whether a change deletes metric sets, which is unsafe near a tick.
pub(in crate::controller) fn deletes_sets(change: &Change) -> bool {
    change.steps.iter().any(|step| matches!(step.command.verb, Verb::PrdcrStop | Verb::Term))
}

fn stopped_producer(change: &Change) -> Option<&Name> {
    let (Subject::ProducerStopped(name) | Subject::Producer(name)) = &change.subject else { return None };
    deletes_sets(change).then_some(name)
}

fn stopped_updater(step: &Step) -> Option<Name> {
    step.command.get(Attribute::Name).filter(|_| step.command.verb == Verb::UpdtrStop).map(Name::from)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::model::{Updater, UpdaterMode};
    use crate::controller::daemon::open_listeners::OpenListeners;
    use crate::controller::fakes::{bring_up, name, reconcile_context, two_levels};
    use crate::desired::UpdaterWanted;
    use crate::ldmsd::Command;
    use crate::ldmsd::observation::ObservedUpdater;
    use crate::util::Interval;

    /// Returns an updater that ticks 300 ms after the full second.
    fn updater() -> Updater {
        Updater {
            name: "updtr_0".into(),
            mode: UpdaterMode::Pull,
            interval: Interval::from_us(1_000_000),
            offset: Some(Interval::from_us(300_000)),
            perm: None,
            producers: vec![".*".into()],
            sets: Vec::new(),
        }
    }

    fn change(subject: Subject, commands: &[(Verb, &str)]) -> Change {
        let steps = commands.iter().map(|&(verb, name)| Step::from(Command::new(verb).with(Attribute::Name, name)));
        Change::visible(subject, steps.collect())
    }

    /// Returns whether `removal` is due while `s-1-ep` is to be stopped. The daemon's `updtr_0` lists `listed`, and the
    /// wanted updater names only `s-2-ep`.
    fn is_due(removal: &Change, listed: &[&str], now_us: u64) -> bool {
        let mut state = two_levels();
        bring_up(&mut state, "a-1", &["s-1-ep", "s-2-ep"], 1);
        let reconciler = state.daemons.get_mut(&name("a-1")).unwrap();
        let found = ObservedUpdater {
            name: name("updtr_0"),
            interval_us: 1_000_000,
            offset_us: Some(0),
            mode: UpdaterMode::Pull,
            running: true,
            producers: listed.iter().copied().map(name).collect(),
            matches: Vec::new(),
        };
        reconciler.observed.updaters.insert(name("updtr_0"), found);
        let wanted = UpdaterWanted {
            // Without an offset, a removal does not wait for a tick of its own.
            updater: Updater { offset: None, ..updater() },
            only_producers: Some([name("s-2-ep")].into()),
            only_sets: None,
        };
        let config = DaemonConfig { updaters: vec![wanted], ..DaemonConfig::default() };
        let stop = change(Subject::ProducerStopped(name("s-1-ep")), &[(Verb::PrdcrStop, "s-1-ep")]);
        let (needed, now) = (vec![stop, removal.clone()], Now::from_micros(now_us, now_us));
        let open_listeners = &mut OpenListeners::default();
        let context = reconcile_context(&state.site, &state.schedule, &state.plugin_stats, open_listeners, now);
        reconciler.select_due(needed, &config, &context, &mut ReconcileOutcome::default()).changes.contains(removal)
    }

    #[test]
    fn updater_stays_until_its_producers_are_stopped() {
        let (at_tick_us, between_ticks_us) = (2_001_000, 2_600_000);
        let commands = [(Verb::UpdtrAdd, "updtr_0.1"), (Verb::UpdtrStop, "updtr_0"), (Verb::UpdtrDel, "updtr_0")];
        // The change that adds an updater may also remove an outdated one.
        for commands in [&commands[1..], &commands[..]] {
            let removal = change(Subject::Updater(name("updtr_0")), commands);
            assert!(!is_due(&removal, &["s-1-ep"], at_tick_us));
            assert!(!is_due(&removal, &["s-1-ep", "s-2-ep"], at_tick_us));
            assert!(is_due(&removal, &["s-1-ep", "s-2-ep"], between_ticks_us));
            assert!(is_due(&removal, &["s-2-ep"], at_tick_us));
        }
    }

    #[test]
    fn updater_removal_waits_for_the_tick_only_with_a_successor() {
        let config = DaemonConfig { updaters: vec![updater().into()], ..DaemonConfig::default() };
        let now = Now::from_micros(0, 7_100_000);
        let command = |verb, name: &str| Command::new(verb).with(Attribute::Name, name).into();
        let removal = |name: &str| {
            Change::visible(
                Subject::Updater(name.into()),
                vec![command(Verb::UpdtrStop, name), command(Verb::UpdtrDel, name)],
            )
        };
        let (state, open_listeners) = (two_levels(), &mut OpenListeners::default());
        let context = reconcile_context(&state.site, &state.schedule, &state.plugin_stats, open_listeners, now);
        let reconciler = state.daemons.get(&name("a-1")).unwrap();
        let needed_until = |change| reconciler.updater_needed_until(&change, &config, &context);
        assert_eq!(needed_until(removal("updtr_0.1")), Some(now.mono + Duration::from_millis(300)));
        assert_eq!(needed_until(removal("updtr_1")), None, "nothing takes its place");
        assert_eq!(needed_until(removal("boost-1")), None);
        let start = Change::visible(Subject::Updater("updtr_0".into()), vec![command(Verb::UpdtrStart, "updtr_0")]);
        assert_eq!(needed_until(start), None);
    }
}
