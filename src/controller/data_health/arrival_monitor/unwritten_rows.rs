//! Finds the CSV stores that receive samples, but write almost nothing ([`crate::ldmsd::operations::stores`]).
//!
//! Each sample that reaches a CSV policy without a decomposition *owes* a digit and a comma for each of its values. After
//! each listing of a store's sets, maestro reads from `dstat` how many bytes the ldmsd has written. The newest listings
//! that owe several buffers for each file form a *window*, and the store fails if it wrote less than a quarter of that.
//!
//! The rule proves only a fault: the ldmsd's other files and its log can hide one.

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use super::comparison::ArrivedSets;
use super::policy_facts::Inquiry;
use crate::config::model::PolicyFilter;
use crate::controller::daemon::Reconciler;
use crate::controller::data_health::{Cause, GapEstimate, Missing, StoreFault};
use crate::controller::facts::copies::SetCopy;
use crate::controller::facts::sampler_report::SetReport;
use crate::controller::facts::update_schedule::Due;
use crate::controller::state::ClusterState;
use crate::desired::write_meter::is_plain_csv;
use crate::ldmsd::codec::{Arrays, Counter};
use crate::ldmsd::observation::ObservedPolicy;
use crate::report::catalog::events::daemons::WritesCeased;
use crate::report::{ClusterEvent, Gap};
use crate::util::time::micros;
use crate::util::{MonoTime, Name, NameSet, Now, WallTime};

const BYTES_PER_VALUE: u64 = 2;
/// The debt of a window, for each file. The C library buffers up to 8 kB.
const WINDOW_BYTES_PER_FILE: u64 = 16_000;
/// A store fails if it writes less than its debt divided by this. A healthy one writes about three times its debt.
const SHORTFALL: u64 = 4;

/// The account of each store that has a `dstat`.
#[derive(Debug, Default)]
pub(super) struct UnwrittenRows(BTreeMap<Name, Account>);

/// Whether a store wrote enough bytes in its latest window.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Writing {
    /// No window has failed since this time.
    NoFaultSince(MonoTime),
    /// The store receives samples, and the window that began at this time has failed.
    Fails { since: MonoTime },
    /// The store was failing until this time, when it became idle or its ledger began again.
    Untried { since: MonoTime },
}

#[derive(Debug)]
struct Account {
    writing: Writing,
    /// When the first of the current failed windows closed.
    failed_at: MonoTime,
    ledger: Ledger,
}

/// The debt and the writes of one process, during one stretch without a silence.
#[derive(Debug, Default)]
struct Ledger {
    /// The connection, and when the process last ended a silence.
    stretch: (u64, Option<MonoTime>),
    listed_at: MonoTime,
    /// The newest sample of each stored set at the last listing.
    samples: HashMap<Arc<str>, WallTime>,
    /// The stored sets of that listing with their samplers, once for each policy, as the alert counts them.
    stored: Vec<(Arc<str>, Name)>,
    /// The policies that have owed anything. Each has one file.
    files: NameSet,
    /// The sum up to the last listing.
    owed: u64,
    /// The most that one listing has owed.
    largest_debt: u64,
    /// The start of the latest window, if the store has passed it.
    judged_from: Option<MonoTime>,
    /// The latest reading, and the debt that was listed before it.
    reading: Option<(Counter, u64)>,
    /// The possible starts of a window, the oldest first.
    starts: VecDeque<Start>,
}

/// A listing, and a reading from before it.
#[derive(Debug, Clone, Copy)]
struct Start {
    listed_at: MonoTime,
    owed: u64,
    written: u64,
}

/// The result of checking the CSV stores of a group: their lost sets, and the next queries.
#[derive(Default)]
pub(super) struct Audit {
    pub(super) missing: Vec<Missing>,
    pub(super) inquiries: Vec<(Name, Inquiry)>,
}

/// The inputs of an audit: the results of one survey of a group.
pub(super) struct Listing<'a> {
    pub(super) state: &'a ClusterState,
    pub(super) group: &'a Name,
    pub(super) arrived: &'a ArrivedSets,
    /// The sets that are lost for another cause.
    pub(super) missing: &'a [Missing],
    /// By digest.
    pub(super) arrays: &'a BTreeMap<u64, Arrays>,
}

/// A metric set that one policy stores.
struct Stored<'a> {
    policy: &'a ObservedPolicy,
    set: &'a Arc<str>,
    copy: &'a SetCopy,
    sampler: &'a Name,
}

impl UnwrittenRows {
    pub(super) fn audit(&mut self, listing: &Listing<'_>, now: Now) -> Audit {
        let Listing { state, group, .. } = *listing;
        let mut audit = Audit::default();
        for store in state.members(group) {
            let Some(daemon) = state.daemons.get(store).filter(|daemon| daemon.is_up()) else { continue };
            let Some(set) = readable_dstat(state, store, daemon) else {
                self.0.remove(store);
                continue;
            };
            let stored = listing.stored_on(daemon);
            let account = self.0.entry(store.clone()).or_insert_with(Account::new);
            // A store that hangs keeps its samples waiting, and then skips them. The old debt of one that has failed must
            // not spoil its trial.
            if account.ledger.stretch != stretch_of(daemon) || (stored.is_empty() && account.is_failing()) {
                account.begin_again(daemon, now.mono);
            }
            account.ledger.add_listing(listing, daemon, &stored);
            if stored.is_empty() {
                account.ledger.largest_debt = 0;
                continue;
            }
            audit.inquiries.push((store.clone(), Inquiry::ReadWritten { set: set.clone() }));
            if stored.iter().any(|each| each.policy.metrics.is_empty()) {
                audit.inquiries.push((store.clone(), Inquiry::PollPolicies));
            }
            if account.is_failing() {
                audit.missing.extend(stored.iter().map(|each| listing.missing(store, each, account.failed_at)));
            }
        }
        audit
    }

    /// Returns the event that counts the samples of a store's first failed window. It cannot wait for the next listing,
    /// because a drain may have taken the sets by then. The alert counts the samples that follow.
    pub(super) fn on_reading(
        &mut self,
        state: &ClusterState,
        store: &Name,
        written: Counter,
        now: Now,
    ) -> Option<ClusterEvent> {
        let daemon = state.daemons.get(store)?;
        let account = self.0.get_mut(store).filter(|it| it.ledger.stretch == stretch_of(daemon))?;
        let (since, is_enough) = account.ledger.add_reading(written)?;
        let begins_to_fail = !is_enough && !account.is_failing();
        account.ledger.judged_from = is_enough.then_some(since);
        account.writing = match (account.writing, is_enough) {
            (unchanged @ Writing::NoFaultSince(_), true) => unchanged,
            (_, true) => Writing::NoFaultSince(now.mono),
            (_, false) => Writing::Fails { since },
        };
        begins_to_fail.then(|| {
            account.failed_at = now.mono;
            let lost = account.ledger.lost_samples(state, store, now.wall_at(since)..now.wall);
            ClusterEvent::from(WritesCeased { aggregator: store.clone(), duration: now.mono - since }).with(lost)
        })
    }

    pub(super) fn of(&self, store: &Name) -> Option<Writing> {
        Some(self.0.get(store)?.writing)
    }

    /// Returns since when each store has been seen to write. Omits those with so few rows that a window takes long.
    pub(super) fn times(&self) -> impl Iterator<Item = (&Name, Option<MonoTime>)> {
        let busy = self.0.iter().filter(|(_, account)| account.ledger.largest_debt >= account.ledger.window_bytes());
        busy.map(|(store, account)| (store, account.ledger.judged_from))
    }

    pub(super) fn retain(&mut self, state: &ClusterState) {
        self.0.retain(|store, _| state.planner_of(store).is_some());
    }
}

impl Account {
    fn new() -> Account {
        let writing = Writing::NoFaultSince(MonoTime::ORIGIN);
        Account { writing, failed_at: MonoTime::ORIGIN, ledger: Ledger::default() }
    }

    fn is_failing(&self) -> bool {
        matches!(self.writing, Writing::Fails { .. })
    }

    fn begin_again(&mut self, daemon: &Reconciler, now: MonoTime) {
        self.ledger = Ledger { stretch: stretch_of(daemon), ..Ledger::default() };
        if self.is_failing() {
            self.writing = Writing::Untried { since: now };
        }
    }
}

impl Ledger {
    fn add_listing(&mut self, listing: &Listing<'_>, daemon: &Reconciler, stored: &[Stored<'_>]) {
        let Some(listed_at) = daemon.copies().polled_at.filter(|time| *time > self.listed_at) else { return };
        let (elapsed, mut owed) = (listed_at - self.listed_at, 0);
        for each in stored {
            if let Some((before, after)) = self.samples.get(each.set).zip(each.copy.sampled_at)
                && *before < after
            {
                owed += listing.samples(each, after - *before, elapsed) * listing.values(each) * BYTES_PER_VALUE;
                self.files.insert(each.policy.name.clone());
            }
        }
        self.samples = stored.iter().filter_map(|each| Some((Arc::clone(each.set), each.copy.sampled_at?))).collect();
        self.stored = stored.iter().map(|each| (Arc::clone(each.set), each.sampler.clone())).collect();
        self.add_debt(owed, listed_at);
    }

    /// Returns the samples that the sets of the last listing have lost in a window.
    fn lost_samples(&self, state: &ClusterState, store: &Name, window: Range<WallTime>) -> Option<Gap> {
        let (group, daemon) = state.site.relations.group_of(store).zip(state.daemons.get(store))?;
        let mut lost = GapEstimate::default();
        for (set, sampler) in &self.stored {
            if let Some(copy) = daemon.copies().newest(set)
                && let Some(interval) = state.sampling_interval(sampler, set, &copy.schema).filter(|it| !it.is_zero())
                && let Some(due) = state.due(group, set, copy)
            {
                // The estimate takes the last sample before the end for the first one that is stored again.
                let until = window.end + interval.max(due.ticks.interval());
                lost.add(sampler, copy.ticks(interval), due.ticks, window.start..until);
            }
        }
        lost.gap()
    }

    fn window_bytes(&self) -> u64 {
        WINDOW_BYTES_PER_FILE * self.files.len().max(1) as u64
    }

    fn add_debt(&mut self, bytes: u64, listed_at: MonoTime) {
        (self.owed, self.listed_at) = (self.owed + bytes, listed_at);
        self.largest_debt = self.largest_debt.max(bytes);
        let Some((reading, _)) = self.reading else { return };
        self.starts.pop_back_if(|last| last.owed == self.owed);
        self.starts.push_back(Start { listed_at, owed: self.owed, written: reading.value });
    }

    /// Returns the start of the window that a reading closes, and whether the store has written enough in it.
    ///
    /// The plugin samples at its own pace. Only a sample that is newer than the previous reading is known to include the
    /// writes for the listing before that.
    fn add_reading(&mut self, written: Counter) -> Option<(MonoTime, bool)> {
        let closed = self.reading.replace((written, self.owed));
        let window_bytes = self.window_bytes();
        let owed = closed.map_or(0, |(_, owed)| owed);
        let is_far_enough = |start: &Start| start.owed + window_bytes <= owed;
        while self.starts.get(1).is_some_and(is_far_enough) {
            self.starts.pop_front();
        }
        closed.filter(|(previous, _)| previous.sampled_us != written.sampled_us)?;
        let start = self.starts.front().filter(|start| is_far_enough(start))?;
        Some((start.listed_at, written.value.checked_sub(start.written)? * SHORTFALL >= owed - start.owed))
    }
}

impl<'a> Listing<'a> {
    fn stored_on(&self, daemon: &'a Reconciler) -> Vec<Stored<'a>> {
        let lost: HashSet<&Arc<str>> = self.missing.iter().map(|each| &each.set).collect();
        let mut stored = Vec::new();
        for policy in daemon.observed().policies.values() {
            if !policy.running || !is_plain_csv(&policy.plugin, policy.decomposition.as_deref()) {
                continue;
            }
            let filter = PolicyFilter::new(policy.schema.as_deref(), None, &policy.producers);
            for (set, copy) in daemon.copies().ready_matching(&filter) {
                let is_taken = daemon.bindings().is_none_or(|own| own.is_meant_for(&policy.name, set));
                let arrived = self.arrived.get(set).filter(|_| is_taken && !lost.contains(set));
                stored.extend(arrived.map(|arrived| Stored { policy, set, copy, sampler: &arrived.sampler }));
            }
        }
        // ldmsd discards the fetch of an unfinished sample.
        stored.retain(|each| self.report(each).is_none_or(|report| !report.is_too_slow));
        stored
    }

    fn report(&self, stored: &Stored<'_>) -> Option<&'a SetReport> {
        self.state.set_on(stored.sampler, stored.set, &stored.copy.schema)
    }

    /// Returns how many samples a set has received that has advanced by some time between two listings. Only one is
    /// certain if it has no timer, or has not kept pace with it.
    fn samples(&self, Stored { set, copy, sampler, .. }: &Stored<'_>, advance: Duration, elapsed: Duration) -> u64 {
        let timing = self.state.sampling_interval(sampler, set, &copy.schema).and_then(|sampled| {
            let fetched = self.state.due(self.group, set, copy).and_then(Due::fetch_interval)?;
            let on_the_way = self.state.timing(self.group, set, copy).map_or_default(|timing| timing.interval);
            Some(sampled.max(fetched).max(on_the_way))
        });
        let count = timing
            .filter(|interval| advance.abs_diff(elapsed) <= *interval * 2)
            .and_then(|interval| micros(advance.min(elapsed) + interval / 2).checked_div(micros(interval)));
        count.unwrap_or(1).max(1)
    }

    /// Returns the number of values in a row. Arrays count in proportion to the size of the set that has been read.
    fn values(&self, stored: &Stored<'_>) -> u64 {
        let metrics = &stored.policy.metrics;
        let further = self.report(stored).and_then(|report| {
            let (arrays, row_bytes) = self.arrays.get(&report.metrics?).zip(report.row_bytes)?;
            let selected = arrays.lengths.iter().filter(|(name, _)| metrics.contains(name));
            let elements: u64 = selected.map(|(_, length)| length.saturating_sub(1) as u64).sum();
            (elements * row_bytes.min(arrays.row_bytes)).checked_div(arrays.row_bytes)
        });
        metrics.len() as u64 + further.unwrap_or(0)
    }

    fn missing(&self, store: &Name, Stored { policy, set, copy, sampler }: &Stored<'_>, since: MonoTime) -> Missing {
        let by = policy.plugin.as_str().into();
        let cause = Cause::NotStored { aggregator: store.clone(), by, fault: StoreFault::Unwritten };
        let interval = self.state.sampling_interval(sampler, set, &copy.schema);
        Missing {
            policy: Some(self.state.site.configured_policy(store, &policy.name)),
            due: self.state.due(self.group, set, copy),
            since,
            ..Missing::of(cause, set, copy, (*sampler).clone(), interval)
        }
    }
}

/// Returns the set of a store's `dstat`, unless a lookup is unsafe, or maestro sees the fault of the disk itself.
fn readable_dstat<'d>(state: &ClusterState, store: &Name, daemon: &'d Reconciler) -> Option<&'d String> {
    let observed = daemon.observed();
    let is_readable = !observed.build.line.lookup_can_leak_set() && !state.full_disks.contains(store);
    observed.dstat.as_ref()?.set.as_ref().filter(|_| is_readable)
}

fn stretch_of(daemon: &Reconciler) -> (u64, Option<MonoTime>) {
    (daemon.session(), daemon.view().responsiveness.recovered_at)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::at;

    /// Plays a listing with its debt, and then a reading with its time and its total, every 5 s. Returns the verdicts.
    fn verdicts(steps: &[(u64, u64, u64)]) -> Vec<Option<bool>> {
        let mut ledger = Ledger::default();
        let play = |(&(debt, sampled_us, value), second): (&(u64, u64, u64), u64)| {
            ledger.add_debt(debt, at(second).mono);
            ledger.add_reading(Counter { sampled_us, value }).map(|(_, is_enough)| is_enough)
        };
        steps.iter().zip((0..).step_by(5)).map(play).collect()
    }

    #[test]
    fn window_fails_below_a_quarter_of_its_debt() {
        let last = |written| verdicts(&[(0, 1, 0), (0, 2, 0), (16_000, 3, 0), (0, 4, written)]);
        assert_eq!(last(3_999), [None, None, None, Some(false)]);
        assert_eq!(last(4_000), [None, None, None, Some(true)]);
    }

    #[test]
    fn less_than_several_buffers_is_never_judged() {
        assert_eq!(verdicts(&[(0, 1, 0), (0, 2, 0), (15_999, 3, 0), (0, 4, 0), (0, 5, 0)]), [None; 5]);
    }

    #[test]
    fn burst_waits_for_a_sample_of_the_meter_that_follows_it() {
        let steps = [(0, 1, 0), (0, 1, 0), (50_000, 1, 0), (0, 1, 0), (0, 2, 140_000)];
        assert_eq!(verdicts(&steps), [None, None, None, None, Some(true)]);
    }

    #[test]
    fn burst_that_was_written_before_its_listing_counts() {
        let steps = [(0, 1, 0), (0, 2, 140_000), (50_000, 3, 140_000), (0, 4, 140_000), (0, 5, 140_000)];
        assert_eq!(verdicts(&steps), [None, None, None, Some(true), Some(true)]);
    }
}
