//! Finds a steady loss of samples from ldmsd's own counters of each metric set's fetches.
//!
//! The other checks look for a set that stands still, and so pass one that gets every second sample. This one judges
//! only the sets that those find healthy, so no sample is counted twice. A loss is reported on the level where it begins.
//!
//! [`selection`] chooses the sets, [`ledger`] turns the counters of each into lost samples, and [`trend`] decides whether
//! the losses are lasting.

mod ledger;
mod selection;
mod trend;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use self::ledger::{Gap, Ledger, Misses};
use self::selection::{JudgedSet, judged_sets};
use self::trend::Trend;
use super::comparison::ArrivedSets;
use crate::config::model::{AutoFault, UpdaterMode};
use crate::controller::cluster::views::DaemonViews;
use crate::controller::daemon::Reconciler;
use crate::controller::data_health::MissingSets;
use crate::controller::facts::update_schedule::{TICK_MARGIN, interval_of};
use crate::controller::state::ClusterState;
use crate::ldmsd::status::{CountedSet, FetchStats};
use crate::report::catalog::metric_sets::{MissedFetch, SamplesMissed};
use crate::report::{self, ClusterEvent, Condition, ConditionId, Endings};
use crate::util::time::times;
use crate::util::{MonoTime, Name, NameSet, Now};

/// The smallest reported loss, as a share of an aggregator's samples.
const SHARE_OF_AGGREGATOR: f64 = 0.01;
/// The smallest reported loss, as a share of one producer's samples.
const SHARE_OF_PRODUCER: f64 = 0.1;
/// The time between two readings of the counters, for each set of an aggregator.
const PERIOD_PER_SET: Duration = Duration::from_millis(50);
/// A reading costs an aggregator about a third of a tick, so this many intervals between two readings are always enough.
const MAX_INTERVALS_PER_PERIOD: u32 = 5;
/// Slightly less than the usual time between two surveys.
const MIN_PERIOD: Duration = Duration::from_millis(4_500);
/// A producer's losses are forgotten after this number of its intervals and readings without another.
const MEMORY: u32 = 20;

#[derive(Debug, Default)]
pub(super) struct MissedFetches {
    /// When a survey last asked for the counters. All aggregators are asked together, so that their levels compare.
    asked_at: Option<MonoTime>,
    /// The responses that have not been evaluated, each with its time.
    readings: BTreeMap<Name, (FetchStats, MonoTime)>,
    aggregators: BTreeMap<Name, Account>,
}

/// What is known about the fetches of one aggregator.
#[derive(Debug, Default)]
struct Account {
    read_at: MonoTime,
    /// The time between the last two readings.
    period: Duration,
    /// The length of the aggregator's recurring silences at the last reading without misses. Only longer ones explain a miss.
    harmless_silence: Option<Duration>,
    sets: HashMap<Arc<str>, Ledger>,
    all: Trend,
    /// Only the producers that have recently missed a fetch.
    producers: BTreeMap<Name, Trend>,
    loss: Option<Loss>,
    /// The sampler of each set that has been judged during a loss of the whole aggregator.
    exposed: HashMap<Arc<str>, Name>,
}

/// A reported loss.
#[derive(Debug)]
struct Loss {
    alert: MissingSets,
    gap: report::Gap,
    began_unseen: bool,
    cause: MissedFetch,
}

impl MissedFetches {
    /// Returns whether the survey that starts now asks for the counters. It does so early if a reading `is_awaited`.
    pub(super) fn start_reading(
        &mut self,
        state: &ClusterState,
        aggregators: &[(&Name, &Reconciler)],
        is_awaited: bool,
        now: MonoTime,
    ) -> bool {
        let period_of = |(name, daemon): &(&Name, &Reconciler)| {
            let interval = state.site.group_of(name)?.updaters.iter().filter_map(interval_of).min()?;
            Some(
                times(PERIOD_PER_SET, daemon.view().offered_sets())
                    .min(interval.saturating_mul(MAX_INTERVALS_PER_PERIOD)),
            )
        };
        let period = aggregators.iter().filter_map(period_of).filter(|_| !is_awaited).fold(MIN_PERIOD, Duration::max);
        let is_due = self.asked_at.is_none_or(|asked_at| now >= asked_at + period);
        if is_due {
            self.asked_at = Some(now);
        }
        is_due
    }

    pub(super) fn record(&mut self, aggregator: &Name, stats: FetchStats, now: MonoTime) {
        self.readings.insert(aggregator.clone(), (stats, now));
    }

    /// Returns the counters from the current survey, and when they were read.
    pub(super) fn reading(&self, aggregator: &Name) -> Option<&(FetchStats, MonoTime)> {
        self.readings.get(aggregator)
    }

    pub(super) fn alerts(&self) -> impl Iterator<Item = &MissingSets> {
        self.aggregators.values().filter_map(|account| Some(&account.loss.as_ref()?.alert))
    }

    pub(super) fn skipping(&self) -> impl Iterator<Item = &Name> {
        let skips = |account: &Account| account.loss.as_ref().is_some_and(|loss| loss.cause == MissedFetch::Skipped);
        self.aggregators.iter().filter(move |(_, account)| skips(account)).map(|(name, _)| name)
    }

    /// Takes in a survey, and returns how the losses have ended. One from before `unseen_until` may be older than it seems.
    /// `missing` has the sets whose loss another check is counting.
    pub(super) fn update(
        &mut self,
        state: &ClusterState,
        arrived: &BTreeMap<&Name, ArrivedSets>,
        missing: &HashSet<&str>,
        unseen_until: MonoTime,
        now: Now,
    ) -> Endings {
        let mut names: Vec<Name> = self.readings.keys().chain(self.aggregators.keys()).cloned().collect();
        let group_of = |name: &Name| state.site.relations.group_of(name);
        names.sort_by_cached_key(|name| {
            (group_of(name).map(|group| state.site.relations.level_of(group)), name.clone())
        });
        names.dedup();
        let mut endings = Endings::new();
        for name in names {
            let mut account = self.aggregators.remove(&name).unwrap_or_default();
            let reading =
                self.readings.remove(&name).filter(|_| !state.daemons.of(&name).is_some_and(|view| view.is_v44));
            let Some(group) = group_of(&name).filter(|group| arrived.contains_key(group)) else {
                endings.extend(account.loss.map(Loss::end));
                continue;
            };
            // Such an outage can begin and end between two readings.
            let is_down = |producer: &Name| {
                let source = state.site.cluster.daemon_behind(group, producer);
                source.and_then(|source| state.daemons.report(source)).is_some_and(|report| !report.is_up())
            };
            account.sets.retain(|set, ledger| !missing.contains(&**set) && !is_down(&ledger.producer));
            if let Some((stats, read_at)) = reading {
                let sets = judged_sets(state, &name, arrived, &stats, account.read_at, now);
                let upstream =
                    |producer: &Name| self.aggregators.get(state.site.cluster.daemon_behind(group, producer)?);
                let since = account.read_at;
                let silence = recurring_silence_of_store(state, group, &name, since);
                let is_slow = silence > account.harmless_silence.map(|harmless| harmless + TICK_MARGIN);
                let is_blocked = |producer: &Name| is_slow && !has_been_silent(state, group, producer, since);
                account.record(&sets, upstream, read_at, is_blocked, now);
                if account.all.is_lasting() {
                    account.exposed.extend(sets.iter().map(|set| (Arc::clone(set.name), set.sampler.clone())));
                } else {
                    account.exposed = HashMap::new();
                }
                if account.all.was_clean_at(now.mono) {
                    account.harmless_silence = silence;
                }
            }
            account.exposed.retain(|set, sampler| {
                let is_held = state.daemons.get(&name).is_some_and(|daemon| daemon.copies().newest(set).is_some());
                // A reconnection drops the copies, and an overloaded aggregator takes long to get them back.
                let is_awaited = !arrived[group].contains_key(set)
                    && state.daemons.report(sampler).is_some_and(|report| report.is_up() && report.set(set).is_some());
                (is_held || is_awaited) && !state.is_drained_sampler(sampler)
            });
            account.forget_idle(now.mono);
            let is_prompt = |member: &Name| {
                *member != name
                    && state.daemons.up(member).is_some_and(|view| !view.is_silent())
                    && !state.drains.is_drained(member)
                    && self.skipping().all(|skipping| skipping != member)
            };
            let has_prompt_partner = state
                .group(group)
                .is_some_and(|group| !group.stores.is_empty() && group.aggregators.iter().any(is_prompt));
            endings.extend(account.review(state, group, &name, has_prompt_partner, unseen_until, now).map(Loss::end));
            self.aggregators.insert(name, account);
        }
        endings
    }
}

impl Account {
    /// Takes in a reading. `upstream` returns the account of the aggregator behind a producer. If the aggregator
    /// `is_blocked`, readings are rare and its silences show the recurrence, so the skips of one reading are enough.
    fn record<'a>(
        &mut self,
        sets: &[JudgedSet<'_>],
        upstream: impl Fn(&Name) -> Option<&'a Account>,
        read_at: MonoTime,
        is_blocked: impl Fn(&Name) -> bool,
        now: Now,
    ) {
        let mut previous = std::mem::take(&mut self.sets);
        let elapsed = read_at - std::mem::replace(&mut self.read_at, read_at);
        if !previous.is_empty() {
            self.period = elapsed;
        }

        let mut by_producer: BTreeMap<&Name, (u64, u64, Duration)> = BTreeMap::new();
        let mut of_blocked_ticks = Vec::new();
        for set in sets {
            let CountedSet { producer, counts, .. } = set.counted;
            let is_comparable = |known: &Ledger| {
                known.producer == *producer
                    && known.interval == set.interval
                    && !set.was_disturbed
                    && !(set.follows_boost && known.has_early_fetches(*counts))
            };
            let known = previous
                .remove(set.name)
                .filter(is_comparable)
                .map(|ledger| ledger.expecting_each_tick(set.has_each_tick));
            let recorded = known.and_then(|mut ledger| Some((ledger.record(*counts, elapsed, now.mono)?, ledger)));
            let Some((entry, mut ledger)) = recorded else {
                self.sets.insert(Arc::clone(set.name), Ledger::new(producer.clone(), set.interval, *counts, now.mono));
                continue;
            };
            if is_blocked(producer)
                && let Some(gap) = ledger.take_skips().filter(|gap| begins_here(gap, set, upstream(producer)))
            {
                of_blocked_ticks.push((gap, set));
            }
            self.sets.insert(Arc::clone(set.name), ledger);
            let (due, suspected, interval) = by_producer.entry(producer).or_insert((0, 0, set.interval));
            *interval = set.interval.min(*interval);
            *due += entry.due;
            *suspected += entry.suspected;
            if let Some(gap) = entry.confirmed.filter(|gap| begins_here(gap, set, upstream(producer))) {
                self.confirm(&gap, set, now);
            }
        }
        let (due, suspected) = by_producer.values().fold((0, 0), |sum, own| (sum.0 + own.0, sum.1 + own.1));
        self.all.add(due, suspected, SHARE_OF_AGGREGATOR, now.mono);
        for (producer, (due, suspected, interval)) in by_producer {
            if suspected > 0 || self.producers.contains_key(producer) {
                let trend = self.producers.entry(producer.clone()).or_default();
                trend.interval = interval;
                trend.add(due, suspected, SHARE_OF_PRODUCER, now.mono);
            }
        }
        for (gap, set) in &of_blocked_ticks {
            self.confirm(gap, set, now);
        }
        self.all.interval = sets.iter().map(|set| set.interval).min().unwrap_or(self.all.interval);
        let was_lasting = self.all.is_lasting();
        if !of_blocked_ticks.is_empty() {
            self.all.assume_recurrence();
        }
        self.all.review(SHARE_OF_AGGREGATOR, now.mono);
        if was_lasting && !self.all.is_lasting() {
            // With its fewer samples, each producer would take longer to show the same end.
            self.producers.clear();
        }
        self.producers.values_mut().for_each(|trend| trend.review(SHARE_OF_PRODUCER, now.mono));
    }

    fn confirm(&mut self, gap: &Gap, set: &JudgedSet<'_>, now: Now) {
        self.all.confirm(gap, set.sampler);
        if let Some(trend) = self.producers.get_mut(&set.counted.producer) {
            trend.confirm(gap, set.sampler);
        }
        if let Some(Loss { gap: total, .. }) = &mut self.loss {
            total.samples += gap.misses.total();
            total.until_ms = total.until_ms.max(now.wall_at(gap.seen_at).as_millis());
            total.samplers.insert(set.sampler.clone());
        }
    }

    /// Forgets the trends whose sets have left, or are no longer judged, and those of the producers that have recovered.
    fn forget_idle(&mut self, now: MonoTime) {
        let step = |trend: &Trend| trend.interval.max(self.period).max(MIN_PERIOD);
        let is_judged = |trend: &Trend| now <= trend.due_at + step(trend) * 4;
        if !is_judged(&self.all) {
            self.all = Trend::default();
        }
        let is_recent = |trend: &Trend| trend.suspected_at().is_some_and(|time| now <= time + step(trend) * MEMORY);
        self.producers.retain(|_, trend| is_judged(trend) && (trend.is_lasting() || is_recent(trend)));
    }

    /// Returns the samplers of the exposed sets whose counters show nothing any more, as during a repair. The aggregator's
    /// overload still reaches them.
    fn unproven_samplers(&self) -> impl Iterator<Item = &Name> {
        let unproven = self.exposed.iter().filter(|(set, _)| !self.sets.get(*set).is_some_and(Ledger::has_advanced));
        unproven.map(|(_, sampler)| sampler)
    }

    /// Starts or updates the alert. Returns the loss if it has ended.
    fn review(
        &mut self,
        state: &ClusterState,
        group: &Name,
        aggregator: &Name,
        has_prompt_partner: bool,
        unseen_until: MonoTime,
        now: Now,
    ) -> Option<Loss> {
        let lasting = self.producers.iter().filter(|(_, trend)| trend.is_lasting());
        let (producers, trends): (NameSet, Vec<&Trend>) = if self.all.is_lasting() {
            (NameSet::default(), vec![&self.all])
        } else {
            (lasting.clone().map(|(name, _)| name.clone()).collect(), lasting.map(|(_, trend)| trend).collect())
        };
        let occasions = || trends.iter().flat_map(|trend| trend.recent());
        let Some(since) = occasions().map(|occasion| occasion.after).min() else {
            // Its samples are counted, and must not begin another loss.
            return self.loss.take().inspect(|_| (self.all, self.producers) = Default::default());
        };
        let mut lost = Misses::default();
        occasions().for_each(|occasion| lost += occasion.lost);
        let mut samplers: NameSet = occasions().flat_map(|occasion| occasion.samplers.iter().cloned()).collect();
        let (gap, began_unseen) = match self.loss.take() {
            Some(Loss { gap, began_unseen, .. }) => (gap, began_unseen),
            None => {
                let (from_ms, until_ms) = (now.wall_at(since).as_millis(), now.wall.as_millis());
                (
                    report::Gap {
                        samples: lost.total(),
                        from_ms,
                        until_ms,
                        samplers: samplers.clone(),
                        each: BTreeMap::new(),
                    },
                    since <= unseen_until,
                )
            }
        };
        let cause = main_cause(state, group, aggregator, &producers, lost);
        if producers.is_empty() && cause == MissedFetch::Skipped {
            samplers.extend(self.unproven_samplers().cloned());
        }
        let missed = SamplesMissed {
            group: group.clone(),
            aggregator: aggregator.clone(),
            producers,
            samplers,
            share: trends.iter().map(|trend| trend.share()).fold(1.0, f64::min),
            cause: cause.clone(),
            is_drain_advised: has_prompt_partner && cause == MissedFetch::Skipped,
        };
        let condition = Condition { since_ms: Some(gap.from_ms), ..missed.into() };
        self.loss = Some(Loss { alert: MissingSets { condition, sets: Vec::new() }, gap, began_unseen, cause });
        None
    }
}

impl Loss {
    fn end(self) -> (ConditionId, ClusterEvent) {
        let condition = self.alert.condition;
        (condition.id(), condition.resolved().with_loss(Some(self.gap), self.began_unseen))
    }
}

/// Returns the length of a storing aggregator's latest silence, if that has ended after `since` and the tick before it had
/// one too.
fn recurring_silence_of_store(
    state: &ClusterState,
    group: &Name,
    aggregator: &Name,
    since: MonoTime,
) -> Option<Duration> {
    let responsiveness = &state.daemons.of(aggregator)?.responsiveness;
    let is_recurring = !state.group(group)?.stores.is_empty()
        && responsiveness.recovered_at > Some(since)
        && responsiveness.between_silences? < state.schedule.intervals(group).first_loss_after();
    is_recurring.then_some(responsiveness.last_silence)
}

/// Returns whether the aggregator behind a producer has been silent after `since`, which also explains skipped fetches.
fn has_been_silent(state: &ClusterState, group: &Name, producer: &Name, since: MonoTime) -> bool {
    let source = state.site.cluster.daemon_behind(group, producer).and_then(|source| state.daemons.of(source));
    source.is_some_and(|view| view.contact.silence().is_some() || view.responsiveness.recovered_at > Some(since))
}

/// Explains most of an aggregator's misses from `producers`, or from all its producers if that is empty.
fn main_cause(state: &ClusterState, group: &Name, aggregator: &Name, producers: &NameSet, lost: Misses) -> MissedFetch {
    if lost.skipped >= lost.early.max(lost.omitted) {
        return MissedFetch::Skipped;
    }
    if lost.omitted > lost.early {
        let losses = state.site.cluster.auto_losses(&state.site.relations);
        let overruns = losses.iter().any(|loss| loss.group == group && loss.fault == AutoFault::Overrun);
        return if overruns { MissedFetch::Overrun } else { MissedFetch::Omitted };
    }
    let is_affected = |producer: &&Name| {
        (producers.is_empty() || producers.contains(producer)) && state.daemons.running(aggregator, producer).is_some()
    };
    let upstream = state.site.aggregators_below(group).into_iter().flatten().filter(is_affected);
    let mut updaters = state.group(group).into_iter().flat_map(|group| &group.updaters);
    MissedFetch::Early {
        upstream: upstream.filter_map(|producer| state.site.cluster.daemon_behind(group, producer)).cloned().collect(),
        has_written_offset: updaters.any(|updater| updater.mode == UpdaterMode::Pull && !updater.has_default_offset),
    }
}

/// Returns whether the source had each sample that a gap has missed, and was not in trouble itself.
fn begins_here(gap: &Gap, set: &JudgedSet<'_>, upstream: Option<&Account>) -> bool {
    // An overloaded aggregator is also late with the sets of which it misses nothing.
    let is_losing = |account: &Account| {
        account.all.share() >= SHARE_OF_AGGREGATOR
            && account.all.suspected_at().is_some_and(|time| time + set.interval >= gap.after)
    };
    let was_complete = upstream.and_then(|account| account.sets.get(set.name)?.was_complete_during(gap));
    // If nothing else is known, the source has shown its samples by never offering one twice.
    !upstream.is_some_and(is_losing) && was_complete.unwrap_or(set.is_periodic || gap.misses.early == 0)
}
