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
//! | Removes an updater that names its producers, some of which are waiting to be stopped | These stops |
//!
//! On the development branch, a storing aggregator crashes if a set is deleted while it is fetching that set
//! ([`crate::ldmsd::operations::deadly`]). That is why deletions wait until no fetch is under way. A stuck
//! producer is the exception: its fetch hangs, so none of its samples is on the way to a store, and every moment
//! of waiting loses samples.

use std::collections::HashMap;
use std::time::Duration;

use super::drift::stops_something;
use super::{Activity, ReconcileOutcome, Reconciler};
use crate::controller::facts::update_schedule::{
    ASSUMED_SETS_PER_PRODUCER, TICK_MARGIN, UpdateSchedule, until_current_tick_done, until_deletion_is_safe,
};
use crate::controller::facts::view::{CollectionState, ProducerView};
use crate::desired::{Change, DaemonConfig, IndexedCluster, LastApplied, Step, Subject, implemented_by};
use crate::ldmsd::{Attribute, Verb};
use crate::util::{Name, Now};

/// How long a producer may take to offer its first metric sets.
const FIRST_SETS_TIMEOUT: Duration = Duration::from_secs(5);

/// The changes to send now, and why others are waiting.
#[derive(Default)]
pub(super) struct DueChanges {
    pub(super) changes: Vec<Change>,
    /// The changes revert those of another writer.
    pub(super) reverts_drift: bool,
    /// Other changes may wait for long, because the daemon refused them or another writer reverts them.
    pub(super) is_backing_off: bool,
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
        site: &IndexedCluster,
        schedule: &UpdateSchedule,
        outcome: &mut ReconcileOutcome,
        now: Now,
    ) -> DueChanges {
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
            needed.into_iter().map(|change| (self.tick_delay(&change, config, &delays, now), change)).collect();
        let stop_delays: HashMap<Name, Duration> =
            timed.iter().filter_map(|(delay, change)| Some((stopped_producer(change)?.clone(), *delay))).collect();
        for (delay, change) in timed {
            let tick_delay = delay.max(self.until_unused(&change, config, &stop_delays));
            if let Some(retry_at) = self.retries.postponed_until(&change, now.mono) {
                due.is_backing_off = true;
                outcome.requeue_by(retry_at);
            } else if !tick_delay.is_zero() {
                due.awaits_tick = true;
                outcome.requeue_by(now.mono + tick_delay);
            } else {
                due.changes.push(change);
            }
        }
        if let Some(backoff_end) = self.conflicts.postpone_stops(&due.changes, now.mono) {
            due.changes.retain(|change| !stops_something(change));
            due.is_backing_off = true;
            outcome.requeue_by(backoff_end);
        }
        due
    }

    /// Returns how long a change must wait because of updater ticks.
    fn tick_delay(&self, change: &Change, config: &DaemonConfig, delays: &DeletionDelays, now: Now) -> Duration {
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
            updater_removal_delay(change, config, &self.last_applied, now)
        }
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

    /// Returns the number of metric sets that changes delete. Errs on the high side for sets that are not reported yet.
    pub(in crate::controller) fn sets_deleted_by(&self, changes: &[Change], now: Now) -> usize {
        let counts = changes.iter().filter(|change| deletes_sets(change)).map(|change| match &change.subject {
            Subject::Plugin(plugin) => self.observed.plugins.get(plugin).map_or(0, |observed| observed.sets.len()),
            Subject::ProducerStopped(name) if self.may_have_unreported_sets(name, now) => ASSUMED_SETS_PER_PRODUCER,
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

/// Returns how long the removal of an updater must wait, so that it still fetches at the tick that its replacement
/// misses. Returns zero for any other change.
fn updater_removal_delay(change: &Change, config: &DaemonConfig, last_applied: &LastApplied, now: Now) -> Duration {
    let Some(removed) = change.steps.first().and_then(stopped_updater) else { return Duration::ZERO };
    let configured = implemented_by(&removed, config, last_applied);
    let successors = config.updaters.iter().filter(|wanted| Some(&wanted.name) == configured);
    successors.map(|successor| until_current_tick_done(successor, now.wall)).max().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::model::{Updater, UpdaterMode};
    use crate::controller::fakes::{bring_up, name, two_levels};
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
        let mut outcome = ReconcileOutcome::default();
        let due = reconciler.select_due(needed, &config, &state.site, &state.schedule, &mut outcome, now);
        due.changes.contains(removal)
    }

    #[test]
    fn updater_stays_until_its_producers_are_stopped() {
        let (at_tick_us, between_ticks_us) = (2_000_000, 2_600_000);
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
        let applied = LastApplied::default();
        assert_eq!(updater_removal_delay(&removal("updtr_0.1"), &config, &applied, now), Duration::from_millis(300));
        assert_eq!(
            updater_removal_delay(&removal("updtr_1"), &config, &applied, now),
            Duration::ZERO,
            "nothing takes its place"
        );
        assert_eq!(updater_removal_delay(&removal("boost-1"), &config, &applied, now), Duration::ZERO);
        let start = Change::visible(Subject::Updater("updtr_0".into()), vec![command(Verb::UpdtrStart, "updtr_0")]);
        assert_eq!(updater_removal_delay(&start, &config, &applied, now), Duration::ZERO);
    }
}
