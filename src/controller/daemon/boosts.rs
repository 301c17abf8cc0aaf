//! Runs temporary fast updaters (boosts), which shorten the gap in the data after a producer has moved.
//!
//! A daemon looks a set up only at an updater's tick, and does not update the set during its first second
//! ([`crate::ldmsd::operations::ticks`]). An updater for just the moved sets, with an interval of 0.1 s, shortens the
//! gap from several seconds to little more than one. A producer connects within a second, its sets are looked up at the
//! next tick, and they are updated a second later. A boost therefore ends after a fixed time, without a query.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::config::model::{Coverage, parse_share_name};
use crate::config::model::{SetMatch, Updater};
use crate::controller::update_schedule::slowest_interval;
use crate::controller::view::ASSUMED_SETS_PER_PRODUCER;
use crate::desired::{BoostConfig, JUST_MORE_THAN_A_SECOND_US, boost_interval_us, sets_by_name};
use crate::ldmsd::Observation;
use crate::ldmsd::timing::{CONNECT_TIME, SETTLING_TIME};
use crate::util::time::micros;
use crate::util::{MonoTime, Name, Now};

/// How long a boost (a temporary fast updater) runs, unless [`MIN_TICKS`] takes longer.
const BOOST_DURATION: Duration = CONNECT_TIME.saturating_add(SETTLING_TIME).saturating_add(Duration::from_millis(1500));
const MIN_TICKS: u32 = 4;
/// How long a daemon may take to start a boost (a temporary fast updater). A busy daemon takes seconds, and a refusal
/// must not be retried forever.
const BOOST_START_TIMEOUT: Duration = Duration::from_secs(15);
/// With more sets than this, a boost selects the same sets as the regular updaters. A long regular expression costs a
/// daemon more than some unnecessary updates ([`crate::ldmsd::operations::updaters`]).
const MAX_NAMED_SETS: usize = 500;
/// From this number of new producers on, a boost is a bulk start, which ticks twice a second instead of ten times. New
/// producers have no gap to shorten, and all hosts are busy when a large cluster starts.
const MIN_BULK_PRODUCERS: usize = 100;
/// The shortest interval of a bulk start (a boost for at least [`MIN_BULK_PRODUCERS`] new producers). A set is looked
/// up at one tick, and updated at the second tick after that.
const MIN_BULK_INTERVAL: Duration = Duration::from_micros(JUST_MORE_THAN_A_SECOND_US / 2);

/// The boosts (temporary fast updaters) of one daemon.
#[derive(Debug, Default)]
pub(super) struct Boosts {
    active: Vec<Boost>,
    /// The number of boosts so far, which makes their names unique.
    created: u64,
}

#[derive(Debug)]
struct Boost {
    config: BoostConfig,
    ends_at: MonoTime,
    has_started: bool,
    /// Many new producers may take longer to connect, so a bulk start is extended while more of them become ready.
    is_bulk_start: bool,
    /// The number of producers that had a ready set when the boost was last due to end.
    ready_producer_count: Option<usize>,
    /// The boost is not limited to some sets by name.
    has_all_sets: bool,
}

/// An updater from the configuration.
struct RegularUpdater<'a> {
    updater: &'a Updater,
    /// What the updater fetches; `None` if only the daemon can evaluate its expressions.
    coverage: Option<Coverage>,
}

impl RegularUpdater<'_> {
    fn may_include(&self, producer: &Name) -> bool {
        self.coverage.as_ref().is_none_or(|coverage| coverage.has(producer))
    }

    fn may_fetch(&self, instance: &str, schema: &str) -> bool {
        self.coverage.as_ref().is_none_or(|coverage| coverage.may_fetch(instance, schema))
    }
}

impl Boosts {
    /// Adds boosts for what `updaters` fetch from `producers`.
    ///
    /// `sets` limits the boosts to some sets, and gives the schema of each; if it is empty, all sets are
    /// boosted. `offered` is the number of sets of the producers, or `None` for new producers that no aggregator
    /// has collected yet.
    pub(super) fn add(
        &mut self,
        updaters: &[Updater],
        producers: BTreeSet<Name>,
        sets: &BTreeMap<String, String>,
        offered: Option<usize>,
        now: Now,
    ) {
        let regular: Vec<RegularUpdater<'_>> =
            updaters.iter().map(|updater| RegularUpdater { updater, coverage: Coverage::of(updater) }).collect();
        // Producers that have the same updaters share a boost.
        let mut by_updaters: BTreeMap<Vec<usize>, BTreeSet<Name>> = BTreeMap::new();
        for producer in producers {
            let indices = (0..regular.len()).filter(|index| regular[*index].may_include(&producer)).collect();
            by_updaters.entry(indices).or_default().insert(producer);
        }
        for (indices, producers) in by_updaters {
            let updaters: Vec<&RegularUpdater<'_>> = indices.into_iter().map(|index| &regular[index]).collect();
            self.add_one(&updaters, producers, sets, offered, now);
        }
    }

    /// Like [`Self::add`], for metric sets that have reappeared. For many sets, the interval is at least
    /// [`MIN_BULK_INTERVAL`].
    pub(super) fn add_batch(
        &mut self,
        updaters: &[Updater],
        producers: BTreeSet<Name>,
        sets: &BTreeMap<String, String>,
        offered: usize,
        now: Now,
    ) {
        if producers.is_empty() {
            return;
        }
        let first = self.active.len();
        self.add(updaters, producers, sets, Some(offered), now);
        let set_count = if sets.is_empty() { offered } else { sets.len() };
        if set_count > MAX_NAMED_SETS {
            for boost in &mut self.active[first..] {
                boost.config.interval_us = boost.config.interval_us.max(micros(MIN_BULK_INTERVAL).cast_signed());
            }
        }
    }

    /// Returns whether a temporary updater fetches all sets of a producer until a given time.
    pub(super) fn covers(&self, producer: &Name, until: MonoTime) -> bool {
        let has_producer = |boost: &&Boost| boost.has_all_sets && boost.config.producers.contains(producer);
        self.active.iter().filter(has_producer).any(|boost| boost.ends_at >= until)
    }

    /// Adds a boost for producers that have the same regular updaters, unless it would gain nothing.
    fn add_one(
        &mut self,
        updaters: &[&RegularUpdater<'_>],
        producers: BTreeSet<Name>,
        sets: &BTreeMap<String, String>,
        offered: Option<usize>,
        now: Now,
    ) {
        let mut named: BTreeSet<String> = sets
            .iter()
            .filter(|(instance, schema)| updaters.iter().any(|updater| updater.may_fetch(instance, schema)))
            .map(|(instance, _)| instance.clone())
            .collect();
        if named.is_empty() && !sets.is_empty() {
            return;
        }
        // A share (one part of a split sampler) must not fetch the sets of the other shares.
        if named.len() > MAX_NAMED_SETS && producers.iter().all(|producer| parse_share_name(producer).is_none()) {
            named.clear();
        }
        let expected_sets = offered.unwrap_or(producers.len() * ASSUMED_SETS_PER_PRODUCER).max(named.len());
        let fastest = Duration::from_micros(boost_interval_us(named.len(), expected_sets).unsigned_abs());
        let is_bulk_start = offered.is_none() && producers.len() >= MIN_BULK_PRODUCERS;
        let interval = if is_bulk_start { fastest.max(MIN_BULK_INTERVAL) } else { fastest };
        // A boost that is hardly faster than the regular updaters is not worth its cost.
        if slowest_interval(updaters.iter().map(|regular| regular.updater)) <= 2 * interval {
            return;
        }
        self.created += 1;
        // The time keeps the name apart from any boost that an earlier maestro has left behind.
        let name = Name::from(format!("{}{}-{}", BoostConfig::PREFIX, now.wall.as_millis(), self.created));
        let sets = set_matches(&named, updaters);
        self.active.push(Boost {
            config: BoostConfig { name, producers, sets, interval_us: micros(interval).cast_signed() },
            ends_at: now.mono + BOOST_START_TIMEOUT,
            has_started: false,
            is_bulk_start,
            ready_producer_count: None,
            has_all_sets: named.is_empty(),
        });
    }

    /// Ends the temporary updaters whose time is up, and returns those that the daemon should have now.
    pub(super) fn poll(&mut self, observed: &Observation, now: MonoTime) -> Vec<BoostConfig> {
        for boost in &mut self.active {
            boost.update_deadline(observed, now);
        }
        self.active.retain(|boost| boost.ends_at > now);
        self.active.iter().map(|boost| boost.config.clone()).collect()
    }

    pub(super) fn next_deadline(&self) -> Option<MonoTime> {
        self.active.iter().map(|boost| boost.ends_at).min()
    }

    pub(super) fn clear(&mut self) {
        self.active.clear();
    }
}

impl Boost {
    /// Starts the countdown when the daemon is first seen to run the temporary updater. Extends a bulk start while more
    /// of its producers become ready.
    fn update_deadline(&mut self, observed: &Observation, now: MonoTime) {
        if !self.has_started && observed.updaters.get(&self.config.name).is_some_and(|updater| updater.running) {
            let interval = Duration::from_micros(self.config.interval_us.unsigned_abs());
            self.has_started = true;
            self.ends_at = now + BOOST_DURATION.max(MIN_TICKS * interval);
        }
        if self.is_bulk_start && self.ends_at <= now {
            let producers = self.config.producers.iter().filter_map(|name| observed.producers.get(name));
            let ready = producers.filter(|producer| producer.ready_sets().next().is_some()).count();
            let has_progressed = self.ready_producer_count.is_none_or(|previous| previous < ready);
            self.ready_producer_count = Some(ready);
            if has_progressed && ready < self.config.producers.len() {
                self.ends_at = now + BOOST_DURATION;
            }
        }
    }
}

/// Returns the match list of a boost: the `named` sets, or else what the regular updaters fetch. An
/// empty list matches all.
fn set_matches(named: &BTreeSet<String>, updaters: &[&RegularUpdater<'_>]) -> Vec<SetMatch> {
    if !named.is_empty() {
        sets_by_name(named)
    } else if updaters.iter().any(|regular| regular.updater.sets.is_empty()) {
        Vec::new()
    } else {
        updaters.iter().flat_map(|regular| regular.updater.sets.iter().cloned()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::model::{MatchField, UpdaterMode};
    use crate::ldmsd::observation::ObservedUpdater;
    use crate::util::Interval;

    const SECOND_US: u64 = 1_000_000;

    fn at(us: u64) -> Now {
        Now::from_micros(us, us)
    }

    fn updater(producers: &str, interval_us: u64, schemas: &[&str]) -> Updater {
        let by_schema = |schema: &&str| SetMatch { regex: format!("^{schema}$"), field: MatchField::Schema };
        Updater {
            name: "updtr_0".into(),
            mode: UpdaterMode::Pull,
            interval: Interval::from_us(interval_us.try_into().unwrap()),
            offset: None,
            perm: None,
            producers: vec![producers.into()],
            sets: schemas.iter().map(by_schema).collect(),
        }
    }

    /// Returns the producers and the sets of each boost, for three producers.
    fn boosted(updaters: &[Updater], sets: &[(&str, &str)]) -> Vec<String> {
        let sets = sets.iter().map(|(instance, schema)| ((*instance).to_owned(), (*schema).to_owned())).collect();
        let mut boosts = Boosts::default();
        boosts.add(updaters, ["gateway", "s-1", "s-2"].map(Name::from).into(), &sets, Some(4), at(SECOND_US));
        let text = |boost: BoostConfig| {
            let sets: Vec<&str> = boost.sets.iter().map(|set| set.regex.as_str()).collect();
            format!("{}: {}", boost.producers.iter().map(Name::as_str).collect::<Vec<_>>().join(" "), sets.join(" "))
        };
        boosts.poll(&Observation::default(), at(SECOND_US).mono).into_iter().map(text).collect()
    }

    #[test]
    fn boost_covers_only_what_the_regular_updaters_fetch() {
        let mem = updater("^s-", 10 * SECOND_US, &["mem"]);
        assert_eq!(boosted(std::slice::from_ref(&mem), &[]), ["s-1 s-2: ^mem$"]);
        let sets = [("s-1/a", "mem"), ("s-1/b", "net")];
        assert_eq!(boosted(std::slice::from_ref(&mem), &sets), ["s-1 s-2: ^s-1/a$"]);
        assert_eq!(boosted(std::slice::from_ref(&mem), &sets[1..]), [""; 0]);
        let all = [mem, updater("way$", 10 * SECOND_US, &[])];
        assert_eq!(boosted(&all, &[]), ["s-1 s-2: ^mem$", "gateway: "]);
    }

    /// Returns the interval of the boost for a number of producers, if they get one.
    fn interval_us(producers: usize, offered: Option<usize>, regular_interval_us: u64) -> Option<i64> {
        let mut boosts = Boosts::default();
        let updaters = [updater(".*", regular_interval_us, &[])];
        let producers = (0..producers).map(|number| Name::from(format!("s-{number}"))).collect();
        boosts.add(&updaters, producers, &BTreeMap::new(), offered, at(SECOND_US));
        boosts.poll(&Observation::default(), at(SECOND_US).mono).first().map(|boost| boost.interval_us)
    }

    #[test]
    fn boost_is_skipped_if_it_would_hardly_be_faster() {
        assert_eq!(interval_us(1, Some(10), SECOND_US), Some(105_000));
        assert_eq!(interval_us(1, Some(9_000), 20 * SECOND_US), Some(210_000));
        assert_eq!(interval_us(1, Some(50_000), SECOND_US), None);
        assert_eq!(interval_us(1, Some(10), SECOND_US / 10), None);
    }

    #[test]
    fn many_new_producers_are_fetched_twice_a_second() {
        assert_eq!(interval_us(99, None, 10 * SECOND_US), Some(105_000));
        assert_eq!(interval_us(100, None, 10 * SECOND_US), Some(525_000));
        assert_eq!(interval_us(100, Some(200), 10 * SECOND_US), Some(105_000), "a lost aggregator had them");
    }

    /// Returns whether a boost requested at 0 is still wanted at `at_us`, if the daemon runs it since `since_us` or
    /// never starts it.
    fn is_wanted(at_us: u64, since_us: Option<u64>) -> bool {
        let mut boosts = Boosts::default();
        boosts.add(&[updater(".*", SECOND_US, &[])], ["s-1".into()].into(), &BTreeMap::new(), Some(1), at(0));
        let wanted = boosts.poll(&Observation::default(), at(0).mono);
        let updater = ObservedUpdater {
            name: "u".into(),
            interval_us: 0,
            offset_us: None,
            mode: UpdaterMode::Pull,
            running: true,
            producers: BTreeSet::new(),
            matches: Vec::new(),
        };
        let updaters = wanted.iter().map(|boost| (boost.name.clone(), updater.clone())).collect();
        let running = Observation { updaters, ..Observation::default() };
        let Some(since_us) = since_us else { return !boosts.poll(&Observation::default(), at(at_us).mono).is_empty() };
        boosts.poll(&running, at(since_us).mono);
        !boosts.poll(&running, at(at_us).mono).is_empty()
    }

    #[test]
    fn boost_ends_some_seconds_after_the_daemon_started_it() {
        assert!(is_wanted(3 * SECOND_US, Some(0)) && !is_wanted(4 * SECOND_US, Some(0)));
        assert!(is_wanted(8 * SECOND_US, Some(5 * SECOND_US)) && !is_wanted(9 * SECOND_US, Some(5 * SECOND_US)));
        assert!(!is_wanted(20 * SECOND_US, None), "a boost that never starts times out");
    }
}
