//! Builds the commands that add, start and remove an updater.

use std::borrow::Cow;
use std::collections::BTreeSet;

use crate::config::model::{MatchField, ProducerCoverage, SetMatch, Updater, UpdaterMode};
use crate::desired::change::Step;
use crate::desired::config::UpdaterWanted;
use crate::ldmsd::{Attribute, Command, Verb};
use crate::util::alternation::alternations;
use crate::util::{Interval, Name};

/// An expression that matches no set, since no set has an empty name.
const NO_SET: &str = "^$";

/// Returns the match list of an updater.
pub(super) fn set_matches(wanted: &UpdaterWanted) -> Cow<'_, [SetMatch]> {
    match &wanted.only_sets {
        None => Cow::Borrowed(&wanted.updater.sets),
        // An empty match list would fetch every set.
        Some(sets) if sets.is_empty() => {
            Cow::Owned(vec![SetMatch { regex: NO_SET.into(), field: MatchField::Instance }])
        }
        Some(sets) => Cow::Owned(sets_by_name(sets)),
    }
}

/// Returns a match list for exactly these sets.
pub(crate) fn sets_by_name(sets: &BTreeSet<String>) -> Vec<SetMatch> {
    let regexes = alternations(sets.iter().map(String::as_str)).into_iter();
    regexes.map(|regex| SetMatch { regex, field: MatchField::Instance }).collect()
}

/// Returns the offset of an updater, or `None` for zero. A daemon treats a missing offset as zero, and the
/// configuration store keeps no zeros.
fn nonzero_offset(wanted: &Updater) -> Option<&Interval> {
    wanted.offset.as_ref().filter(|offset| offset.us() != Some(0))
}

/// Returns the steps that start a stopped updater. ldmsd does not report the producer expressions, so some may be
/// missing after an interruption. Repeating one does no harm.
pub(super) fn start<'a>(name: &Name, wanted: &UpdaterWanted, to_delete: impl Iterator<Item = &'a Name>) -> Vec<Step> {
    let start = Command::new(Verb::UpdtrStart).with(Attribute::Name, name);
    select_producers(name, wanted, to_delete).into_iter().chain([start]).map(Step::from).collect()
}

/// A producer can be deleted only when no updater lists it ([`crate::ldmsd::operations::producers`]), so the producers
/// in `to_delete` are removed from the updater again.
fn select_producers<'a>(
    name: &Name,
    wanted: &UpdaterWanted,
    to_delete: impl Iterator<Item = &'a Name>,
) -> Vec<Command> {
    let command =
        |verb| move |regex: String| Command::new(verb).with(Attribute::Name, name).with(Attribute::Regex, regex);
    let without = alternations(to_delete.map(Name::as_str)).into_iter().map(command(Verb::UpdtrPrdcrDel));
    producer_expressions(wanted).into_iter().map(command(Verb::UpdtrPrdcrAdd)).chain(without).collect()
}

/// Returns the steps that add and start an updater.
pub(super) fn add<'a>(name: &Name, wanted: &UpdaterWanted, to_delete: impl Iterator<Item = &'a Name>) -> Vec<Step> {
    let add = Command::new(Verb::UpdtrAdd)
        .with(Attribute::Name, name)
        .with(Attribute::Interval, &wanted.interval)
        .with_some(Attribute::Offset, nonzero_offset(wanted))
        .with_some(Attribute::AutoInterval, (wanted.mode == UpdaterMode::Auto).then_some(true))
        .with_some(Attribute::Push, wanted.mode.push())
        .with_some(Attribute::Perm, wanted.perm);
    let producers = select_producers(name, wanted, to_delete);
    let sets = set_matches(wanted);
    let matches = sets.iter().map(|set| match_add(name, set));
    let start = Command::new(Verb::UpdtrStart).with(Attribute::Name, name);
    std::iter::once(add).chain(producers).chain(matches).chain([start]).map(Step::from).collect()
}

pub(super) fn match_add(updater: &Name, set: &SetMatch) -> Command {
    Command::new(Verb::UpdtrMatchAdd)
        .with(Attribute::Name, updater)
        .with(Attribute::Regex, &set.regex)
        .with(Attribute::Match, set.field.word())
}

/// Returns the producer expressions of an updater: the configured ones, or an alternation of names if the updater is
/// restricted to certain producers.
fn producer_expressions(wanted: &UpdaterWanted) -> Vec<String> {
    let Some(only) = &wanted.only_producers else { return wanted.updater.producers.clone() };
    let coverage = ProducerCoverage::of(&wanted.producers);
    let matched = |name: &&Name| coverage.as_ref().is_none_or(|coverage| coverage.has(name));
    alternations(only.iter().filter(matched).map(Name::as_str))
}

pub(super) fn remove(name: &Name) -> [Step; 2] {
    let stop = Command::new(Verb::UpdtrStop).with(Attribute::Name, name);
    let delete = Command::new(Verb::UpdtrDel).with(Attribute::Name, name);
    [stop.into(), delete.into()]
}
