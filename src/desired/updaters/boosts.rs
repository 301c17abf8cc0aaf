//! Creates and removes boosts: temporary updaters that fetch from some producers at a short interval. The controller
//! decides when.

use std::collections::BTreeSet;

use super::{match_add, remove};
use crate::desired::change::{Change, Step};
use crate::desired::config::{BoostConfig, DaemonConfig};
use crate::desired::subject::Subject;
use crate::ldmsd::observation::ProducerState;
use crate::ldmsd::timing::{FETCH_TIME, SETTLING_TIME};
use crate::ldmsd::{Attribute, Command, Observation, Verb};
use crate::util::Name;
use crate::util::alternation::{MAX_NAMES_PER_ALTERNATION, alternations};
use crate::util::time::micros;

/// Returns the boosts that should run now. A boost pauses while one of its producers is re-created, because a daemon
/// does not delete a producer that an updater lists.
pub(super) fn wanted<'a>(
    config: &'a DaemonConfig,
    observed: &Observation,
    to_delete: &BTreeSet<&Name>,
) -> Vec<&'a BoostConfig> {
    let is_being_recreated = |producer: &Name| {
        to_delete.contains(producer)
            && config.producers.contains_key(producer)
            && observed.producers.get(producer).is_some_and(|found| found.state == ProducerState::Stopped)
    };
    config.boosts.iter().filter(|boost| !boost.producers.iter().any(is_being_recreated)).collect()
}

pub(super) fn start(wanted: &[&BoostConfig], observed: &Observation, changes: &mut Vec<Change>) {
    for boost in wanted {
        let steps: Vec<Step> = match observed.updaters.get(&boost.name) {
            None => add_and_start_steps(boost),
            Some(found) if !found.running => {
                vec![Command::new(Verb::UpdtrStart).with(Attribute::Name, &boost.name).into()]
            }
            Some(_) => continue,
        };
        changes.push(Change::visible(Subject::Boost(boost.name.clone()), steps));
    }
}

/// Removes the temporary updaters that are not desired. A maestro instance that crashed may have left some behind.
pub(super) fn remove_unwanted(wanted: &[&BoostConfig], observed: &Observation, changes: &mut Vec<Change>) {
    for name in observed.updaters.keys().filter(|name| name.starts_with(BoostConfig::PREFIX)) {
        if !wanted.iter().any(|boost| boost.name == *name) {
            changes.push(Change::visible(Subject::Boost(name.clone()), remove(name).into()));
        }
    }
}

fn add_and_start_steps(boost: &BoostConfig) -> Vec<Step> {
    let add =
        Command::new(Verb::UpdtrAdd).with(Attribute::Name, &boost.name).with(Attribute::Interval, boost.interval_us);
    let producers = alternations(boost.producers.iter().map(Name::as_str)).into_iter().map(|regex| {
        Command::new(Verb::UpdtrPrdcrAdd).with(Attribute::Name, &boost.name).with(Attribute::Regex, regex)
    });
    let sets = boost.sets.iter().map(|set| match_add(&boost.name, set));
    let start = Command::new(Verb::UpdtrStart).with(Attribute::Name, &boost.name);
    std::iter::once(add).chain(producers).chain(sets).chain([start]).map(Step::from).collect()
}

/// The shortest interval of a temporary updater.
///
/// A set is first updated at the first tick that is at least a second after the tick that looked it up. Ten intervals
/// of 105 ms are just more than a second; ten of 100 ms would be just less.
const MIN_INTERVAL_US: u64 = JUST_MORE_THAN_A_SECOND_US / 10;
/// Every interval of a temporary updater is an integer fraction or a multiple of this time, so that a tick falls just
/// after the one-second delay between the lookup of a set and its first update.
pub(crate) const JUST_MORE_THAN_A_SECOND_US: u64 = micros(SETTLING_TIME.saturating_add(FETCH_TIME));
/// The time that a daemon takes to fetch a set, and to match a set against an alternation of a few hundred names. Both
/// are at least twice the measured times (4 µs and 0.3 µs at 2,000 sets per second, on the development branch).
const FETCH_US: u64 = 10;
const MATCH_US: u64 = 1;
/// A temporary updater may keep a daemon busy for at most 1/N of the time.
const BUSY_DIVISOR: u64 = 2;

/// Returns the interval of a temporary updater, in microseconds. Its producers offer `offered` sets, and its match list
/// names `named` of them. 0 means that there is no match list, so that all sets are fetched.
///
/// The updater ticks almost ten times per second, unless the daemon would then be busy more than half of the time. An
/// updater of 50,000 sets that ticks faster than they can be fetched gains nothing, and starves the daemon's other
/// work.
pub(crate) fn boost_interval_us(named: usize, offered: usize) -> i64 {
    let count = |sets: usize| u64::try_from(sets).unwrap_or(u64::MAX);
    let fetched = if named == 0 { offered } else { named };
    let tried = count(named.div_ceil(MAX_NAMES_PER_ALTERNATION)).saturating_mul(count(offered));
    let busy_us = count(fetched).saturating_mul(FETCH_US).saturating_add(tried.saturating_mul(MATCH_US));
    let at_least_us = busy_us.saturating_mul(BUSY_DIVISOR);
    let interval_us = match JUST_MORE_THAN_A_SECOND_US / at_least_us.max(MIN_INTERVAL_US) {
        0 => at_least_us.div_ceil(JUST_MORE_THAN_A_SECOND_US).saturating_mul(JUST_MORE_THAN_A_SECOND_US),
        ticks => JUST_MORE_THAN_A_SECOND_US / ticks,
    };
    i64::try_from(interval_us).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thousands_of_sets_are_fetched_ten_times_per_second() {
        let intervals =
            [(0, 0), (1, 1), (500, 20_000), (0, 5_000)].map(|(named, offered)| boost_interval_us(named, offered));
        assert_eq!(intervals, [105_000; 4]);
    }

    #[test]
    fn more_sets_are_fetched_less_often() {
        assert_eq!(boost_interval_us(0, 10_000), 210_000);
        assert_eq!(boost_interval_us(0, 50_000), 1_050_000);
        assert_eq!(boost_interval_us(0, 1_000_000), 21_000_000);
    }

    #[test]
    fn matching_names_against_many_sets_lengthens_the_interval() {
        assert_eq!(boost_interval_us(500, 100_000), 525_000);
        assert_eq!(boost_interval_us(5_000, 10_000), 525_000);
        assert_eq!(boost_interval_us(20_000, 20_000), 4_200_000);
    }
}
