//! Temporary fast updaters of one daemon. They shorten the gap in the data after a producer has moved.
//!
//! A daemon looks a set up only at an updater's tick, and does not update it during its first second
//! ([`crate::ldmsd::operations::ticks`]). A temporary updater for just the moved sets, with an interval of a tenth of a
//! second, shortens the gap from several seconds to little more than one. A producer connects within a second, its sets
//! are looked up at the next tick, and they are updated a second later. By then the boost has done what it can, and
//! ends. The daemon need not be asked whether that is so.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::cluster::Updater;
use crate::controller::update_schedule::slowest_interval;
use crate::controller::view::ASSUMED_SETS_PER_PRODUCER;
use crate::desired::{BoostConfig, Coverage, JUST_MORE_THAN_A_SECOND_US, boost_interval_us, sets_by_name};
use crate::ldmsd::Observation;
use crate::notation::Name;
use crate::notation::time::{MonoTime, Now, micros};

/// How long a temporary updater runs, and how many ticks it has at least.
const LASTS: Duration = Duration::from_millis(3_500);
const LEAST_TICKS: u32 = 4;
/// How long a daemon may take to start a temporary updater. A busy daemon takes seconds, and a daemon that refuses must
/// not be asked for ever.
const TO_START: Duration = Duration::from_secs(15);
/// With more sets than this, the updater takes all that the lasting ones take of its producers: a long regular
/// expression costs a daemon more than some unnecessary updates ([`crate::ldmsd::operations::updaters`]).
const MOST_SETS: usize = 500;
/// So many new producers of an aggregator are fetched twice a second at first, and not ten times: a set is looked up at
/// one tick, and updated at the second tick after it.
const MANY_NEW: usize = 100;
const MANY_NEW_EACH: Duration = Duration::from_micros(JUST_MORE_THAN_A_SECOND_US / 2);

#[derive(Debug, Default)]
pub(super) struct Boosts {
    active: Vec<Boost>,
    made: u64,
}

#[derive(Debug)]
struct Boost {
    config: BoostConfig,
    ends_at: MonoTime,
    has_started: bool,
    /// It is for many new producers, which may take longer to connect: it goes on while more and more of them have metric sets.
    is_for_many: bool,
    /// How many had some when its time was last over.
    ready: Option<usize>,
}

/// A lasting updater with what it is for, which is `None` if only the daemon can tell.
type Lasting<'a> = (&'a Updater, Option<Coverage>);

impl Boosts {
    /// Has what `updaters` fetch of some producers fetched quickly for a while: of the sets in `sets`, or of all if there
    /// are none in it. `offered` is how many sets the producers have; `None` for new ones, which nobody has collected yet.
    pub(super) fn add(
        &mut self,
        updaters: &[Updater],
        producers: BTreeSet<Name>,
        sets: &BTreeMap<String, String>,
        offered: Option<usize>,
        now: Now,
    ) {
        let lasting: Vec<Lasting<'_>> = updaters.iter().map(|updater| (updater, Coverage::of(updater))).collect();
        let mut alike: BTreeMap<Vec<usize>, BTreeSet<Name>> = BTreeMap::new();
        for producer in producers {
            let is_for = |(_, coverage): &Lasting<'_>| coverage.as_ref().is_none_or(|coverage| coverage.has(&producer));
            let theirs = (0..lasting.len()).filter(|index| is_for(&lasting[*index])).collect();
            alike.entry(theirs).or_default().insert(producer);
        }
        for (theirs, producers) in alike {
            let theirs: Vec<&Lasting<'_>> = theirs.into_iter().map(|index| &lasting[index]).collect();
            let is_fetched = |(instance, schema): &(&String, &String)| {
                let may_fetch = |coverage: &Coverage| coverage.may_fetch(instance, schema);
                theirs.iter().any(|(_, coverage)| coverage.as_ref().is_none_or(may_fetch))
            };
            let named: BTreeSet<String> =
                sets.iter().filter(is_fetched).map(|(instance, _)| instance.clone()).collect();
            if named.is_empty() && !sets.is_empty() {
                continue;
            }
            let named = if named.len() > MOST_SETS { BTreeSet::new() } else { named };
            let expected = offered.unwrap_or(producers.len() * ASSUMED_SETS_PER_PRODUCER);
            let quick = Duration::from_micros(boost_interval_us(named.len(), expected.max(named.len())).unsigned_abs());
            // New producers have no gap to be shortened, and when a large cluster starts, all hosts have more to do.
            let is_urgent = offered.is_some() || producers.len() < MANY_NEW;
            let interval = if is_urgent { quick } else { quick.max(MANY_NEW_EACH) };
            // A temporary updater that is hardly faster than the usual ones would cost time and gain nothing.
            let usual_interval = slowest_interval(theirs.iter().map(|(updater, _)| *updater));
            if usual_interval <= 2 * interval {
                continue;
            }
            let sets = if !named.is_empty() {
                sets_by_name(&named)
            } else if theirs.iter().any(|(updater, _)| updater.sets.is_empty()) {
                // One of the updaters fetches everything.
                Vec::new()
            } else {
                theirs.iter().flat_map(|(updater, _)| updater.sets.iter().cloned()).collect()
            };
            self.made += 1;
            // The time makes the name differ from what an earlier maestro may have left behind.
            let name = Name::from(format!("{}{}-{}", BoostConfig::PREFIX, now.wall.as_millis(), self.made));
            let config = BoostConfig { name, producers, sets, interval_us: micros(interval).cast_signed() };
            self.active.push(Boost {
                config,
                ends_at: now.mono + TO_START,
                has_started: false,
                is_for_many: !is_urgent,
                ready: None,
            });
        }
    }

    /// The boosts that the daemon should have now. The time of a boost begins when the daemon is seen to run it.
    pub(super) fn at(&mut self, observed: &Observation, now: Now) -> Vec<BoostConfig> {
        for boost in self.active.iter_mut().filter(|boost| !boost.has_started) {
            if observed.updaters.get(&boost.config.name).is_some_and(|updater| updater.running) {
                boost.has_started = true;
                boost.ends_at =
                    now.mono + LASTS.max(LEAST_TICKS * Duration::from_micros(boost.config.interval_us.unsigned_abs()));
            }
        }
        for boost in self.active.iter_mut().filter(|boost| boost.is_for_many && boost.ends_at <= now.mono) {
            let found = boost.config.producers.iter().filter_map(|producer| observed.producers.get(producer));
            let ready = found.filter(|found| found.ready_sets().next().is_some()).count();
            if boost.ready.replace(ready) < Some(ready) && ready < boost.config.producers.len() {
                boost.ends_at = now.mono + LASTS;
            }
        }
        self.active.retain(|boost| boost.ends_at > now.mono);
        self.active.iter().map(|boost| boost.config.clone()).collect()
    }

    pub(super) fn next_deadline(&self) -> Option<MonoTime> {
        self.active.iter().map(|boost| boost.ends_at).min()
    }

    pub(super) fn clear(&mut self) {
        self.active.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::{MatchField, SetMatch, UpdaterMode};
    use crate::ldmsd::observation::ObservedUpdater;
    use crate::notation::Interval;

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

    /// The producers and the sets of each boost, for three producers.
    fn boosted(updaters: &[Updater], sets: &[(&str, &str)]) -> Vec<String> {
        let sets = sets.iter().map(|(instance, schema)| ((*instance).to_owned(), (*schema).to_owned())).collect();
        let mut boosts = Boosts::default();
        boosts.add(updaters, ["gateway", "s-1", "s-2"].map(Name::from).into(), &sets, Some(4), at(SECOND_US));
        let text = |boost: BoostConfig| {
            let sets: Vec<&str> = boost.sets.iter().map(|set| set.regex.as_str()).collect();
            format!("{}: {}", boost.producers.iter().map(Name::as_str).collect::<Vec<_>>().join(" "), sets.join(" "))
        };
        boosts.at(&Observation::default(), at(SECOND_US)).into_iter().map(text).collect()
    }

    #[test]
    fn only_what_the_lasting_updaters_fetch_is_fetched_quickly() {
        let mem = updater("^s-", 10 * SECOND_US, &["mem"]);
        assert_eq!(boosted(std::slice::from_ref(&mem), &[]), ["s-1 s-2: ^mem$"]);
        let sets = [("s-1/a", "mem"), ("s-1/b", "net")];
        assert_eq!(boosted(std::slice::from_ref(&mem), &sets), ["s-1 s-2: ^s-1/a$"]);
        assert_eq!(boosted(std::slice::from_ref(&mem), &sets[1..]), [""; 0]);
        let all = [mem, updater("way$", 10 * SECOND_US, &[])];
        assert_eq!(boosted(&all, &[]), ["s-1 s-2: ^mem$", "gateway: "]);
    }

    /// The interval of a boost for so many sets of some producers, where there is one.
    fn interval_us(producers: usize, offered: Option<usize>, usual_interval_us: u64) -> Option<i64> {
        let mut boosts = Boosts::default();
        let updaters = [updater(".*", usual_interval_us, &[])];
        let producers = (0..producers).map(|number| Name::from(format!("s-{number}"))).collect();
        boosts.add(&updaters, producers, &BTreeMap::new(), offered, at(SECOND_US));
        boosts.at(&Observation::default(), at(SECOND_US)).first().map(|boost| boost.interval_us)
    }

    #[test]
    fn what_could_not_be_fetched_faster_than_usual_is_left_to_the_usual_updaters() {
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

    /// Whether a boost that was asked for at 0 is still wanted at `at_us`, if the daemon runs it since `since_us` or
    /// never starts it.
    fn is_wanted(at_us: u64, since_us: Option<u64>) -> bool {
        let mut boosts = Boosts::default();
        boosts.add(&[updater(".*", SECOND_US, &[])], ["s-1".into()].into(), &BTreeMap::new(), Some(1), at(0));
        let wanted = boosts.at(&Observation::default(), at(0));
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
        let Some(since_us) = since_us else { return !boosts.at(&Observation::default(), at(at_us)).is_empty() };
        boosts.at(&running, at(since_us));
        !boosts.at(&running, at(at_us)).is_empty()
    }

    #[test]
    fn a_boost_ends_some_seconds_after_the_daemon_started_it() {
        assert!(is_wanted(3 * SECOND_US, Some(0)) && !is_wanted(4 * SECOND_US, Some(0)));
        assert!(is_wanted(8 * SECOND_US, Some(5 * SECOND_US)) && !is_wanted(9 * SECOND_US, Some(5 * SECOND_US)));
        assert!(!is_wanted(20 * SECOND_US, None), "a daemon that never starts it is not asked for ever");
    }
}
