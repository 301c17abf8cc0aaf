//! Creates and removes boosts: temporary updaters that fetch from some producers at a short interval. The controller
//! decides when.

use std::collections::BTreeSet;

use super::commands::{match_add, remove};
use crate::desired::change::{Change, Step};
use crate::desired::config::{BoostConfig, DaemonConfig};
use crate::desired::subject::Subject;
use crate::ldmsd::observation::{ObservedUpdater, ProducerState};
use crate::ldmsd::{Attribute, Command, Observation, Verb};
use crate::util::Name;
use crate::util::alternation::alternations;

/// Returns the temporary updaters that a daemon has.
pub(crate) fn boosts_in(observed: &Observation) -> impl Iterator<Item = &ObservedUpdater> {
    observed.updaters.values().filter(|updater| updater.name.starts_with(BoostConfig::PREFIX))
}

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
            // An interruption may have left it without its producers, or without the list that limits its sets.
            Some(found) if !found.running => {
                let delete = Command::new(Verb::UpdtrDel).with(Attribute::Name, &boost.name);
                [delete.into()].into_iter().chain(add_and_start_steps(boost)).collect()
            }
            Some(_) => continue,
        };
        changes.push(Change::visible(Subject::Boost(boost.name.clone()), steps));
    }
}

/// Removes the temporary updaters that are not desired. A maestro instance that crashed may have left some behind.
pub(super) fn remove_unwanted(wanted: &[&BoostConfig], observed: &Observation, changes: &mut Vec<Change>) {
    for ObservedUpdater { name, .. } in boosts_in(observed) {
        if !wanted.iter().any(|boost| boost.name == *name) {
            changes.push(Change::visible(Subject::Boost(name.clone()), remove(name).into()));
        }
    }
}

fn add_and_start_steps(boost: &BoostConfig) -> Vec<Step> {
    let add = Command::new(Verb::UpdtrAdd)
        .with(Attribute::Name, &boost.name)
        .with(Attribute::Interval, boost.interval_us)
        .with_some(Attribute::AutoInterval, boost.follows_hints.then_some(true));
    let producers = alternations(boost.producers.iter().map(Name::as_str)).into_iter().map(|regex| {
        Command::new(Verb::UpdtrPrdcrAdd).with(Attribute::Name, &boost.name).with(Attribute::Regex, regex)
    });
    let sets = boost.sets.iter().map(|set| match_add(&boost.name, set));
    let start = Command::new(Verb::UpdtrStart).with(Attribute::Name, &boost.name);
    std::iter::once(add).chain(producers).chain(sets).chain([start]).map(Step::from).collect()
}
