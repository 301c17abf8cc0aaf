//! Creates and removes the permanent updaters of the configuration. [`boosts`] handles the temporary ones.
//!
//! A running updater cannot be changed, and does not pick up producers that are added later. An outdated updater is
//! therefore replaced: a new one is started under another name, and once it is observed running, the old one is stopped
//! and deleted. The overlap neither loses nor duplicates a sample ([`crate::ldmsd::operations::updaters`]).
//!
//! The new updater first ticks after the next multiple of its interval. If it is started between a multiple and its
//! offset, it misses that tick. The old updater must therefore keep running until the new one has ticked. The
//! controller delays the removal until then, because this module has no clock.
//!
//! A *share* is a subset of a producer's metric sets. On a daemon, it is an ordinary producer that lists the whole
//! directory of its sampler. A share therefore has its own updaters, which fetch only its sets. An updater without a
//! list of sets must not include a share, because it would fetch all sets.

mod boosts;
mod edits;
pub(super) mod ownership;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

pub(super) use edits::edits;

use self::ownership::{free_names, implemented_by};
use super::change::{AppliedEntry, Change, Step};
use super::comparison::Difference;
use super::config::{Assignment, DaemonConfig, UpdaterWanted};
use super::last_applied::LastApplied;
use super::subject::Subject;
use super::write_only::WriteOnlyAttributes;
use crate::config::model::{
    AggregatorGroup, Coverage, MatchField, ProducerCoverage, SetMatch, Share, Updater, UpdaterMode,
};
use crate::ldmsd::observation::ObservedUpdater;
use crate::ldmsd::{Attribute, Command, Observation, Verb};
use crate::util::alternation::alternations;
use crate::util::{Interval, Name};

const ALL: &str = ".*";
/// An expression that matches no set, since no set has an empty name.
const NO_SET: &str = "^$";

pub(super) fn changes(
    config: &DaemonConfig,
    observed: &Observation,
    last_applied: &LastApplied,
    to_delete: &BTreeSet<&Name>,
    changes: &mut Vec<Change>,
) {
    // Temporary updaters come first: after an aggregator failure, each millisecond counts.
    let boosts = boosts::wanted(config, observed, to_delete);
    boosts::start(&boosts, observed, changes);
    let mut parts_by_name: BTreeMap<&Name, Vec<&UpdaterWanted>> = BTreeMap::new();
    for wanted in &config.updaters {
        parts_by_name.entry(&wanted.name).or_default().push(wanted);
    }
    for (name, parts) in &parts_by_name {
        reconcile_updater(name, parts, (config, observed, last_applied), to_delete, changes);
    }
    for name in ownership::obsolete(config, observed, last_applied) {
        changes.push(Change::visible(Subject::Updater(name.clone()), remove(name).into()));
    }
    boosts::remove_unwanted(&boosts, observed, changes);
}

/// Brings one configured updater up to date. The updater has one of its `parts` for the whole producers, and one for
/// each share (a subset of a producer's metric sets) that the aggregator collects.
///
/// A part may run as one updater on the daemon or as several pieces. The part is complete if the pieces together list
/// all of its producers. While producers are being handed over, new producers get an updater that names only them, and
/// the running updaters are not touched. Once no producer is moving, one updater replaces all pieces.
fn reconcile_updater(
    name: &Name,
    parts: &[&UpdaterWanted],
    (config, observed, last_applied): (&DaemonConfig, &Observation, &LastApplied),
    to_delete: &BTreeSet<&Name>,
    changes: &mut Vec<Change>,
) {
    let mut ours: BTreeMap<&Name, &ObservedUpdater> = observed
        .updaters
        .iter()
        .filter(|(on_daemon, _)| implemented_by(on_daemon, config, last_applied) == Some(name))
        .collect();
    let mut missing: Vec<Cow<'_, UpdaterWanted>> = Vec::new();
    let mut has_stopped_piece = false;
    for wanted in parts {
        let given = WriteOnlyAttributes::of_updater(wanted);
        let is_for = producer_matcher(config, wanted);
        let may_list = |name: &Name| may_list(wanted, &is_for, name) && !to_delete.contains(name);
        let was_given = |name: &Name| !last_applied.contradicts(&AppliedEntry::of_updater(name, given));
        let matching: Vec<(&Name, &ObservedUpdater)> = ours
            .iter()
            .map(|(name, found)| (*name, *found))
            .filter(|(name, found)| was_given(name) && found.producers.iter().all(may_list))
            .filter(|(_, found)| differences(config, wanted, found).is_empty())
            .collect();
        let missing_producers = |pieces: &[(&Name, &ObservedUpdater)]| {
            missing_producers(wanted, &is_for, pieces, (config, observed), to_delete)
        };
        // Another piece may also pull producers that the configuration does not have.
        let includes_others = |(name, found): &(&Name, &ObservedUpdater)| {
            matching.iter().all(|(other, piece)| other == name || piece.producers.is_subset(&found.producers))
        };
        let whole = matching.iter().find(|piece| missing_producers(&[**piece]).is_empty() && includes_others(piece));
        let pieces = match whole {
            Some(whole) => vec![*whole],
            None if matching.is_empty() || config.is_settled => {
                missing.push(Cow::Borrowed(*wanted));
                continue;
            }
            None => {
                let newcomers = missing_producers(&matching);
                if !newcomers.is_empty() {
                    let only_producers = Some(newcomers.into_iter().cloned().collect());
                    missing.push(Cow::Owned(UpdaterWanted { only_producers, ..(*wanted).clone() }));
                }
                matching
            }
        };
        for (piece, found) in pieces {
            ours.remove(piece);
            if !found.running {
                has_stopped_piece = true;
                changes.push(Change::visible(Subject::Updater(part_label(wanted, parts)), start(piece, found, wanted)));
            }
        }
    }
    let mut names = free_names(name, observed);
    for wanted in missing {
        let without = to_delete.iter().copied().filter(|name| observed.producers.contains_key(*name));
        let Some(on_daemon) = names.next() else { continue };
        let mut steps = add(&on_daemon, &wanted, without);
        // The replaced updaters keep running until the new one runs: either one, or several with disjoint producers
        // that the new one merges. All others are removed immediately, since they would accumulate.
        let replaced = |found: &ObservedUpdater| match &wanted.only_producers {
            Some(producers) if parts.len() > 1 => !producers.is_disjoint(&found.producers),
            _ => true,
        };
        let mut replaced: Vec<(&Name, &ObservedUpdater)> = ours.extract_if(.., |_, found| replaced(found)).collect();
        // An updater that fetches nothing must not be kept instead of one that does.
        replaced.sort_by_key(|(_, found)| (!found.running, found.producers.is_empty()));
        let mut kept_running: Vec<&ObservedUpdater> = Vec::new();
        for (name, found) in replaced {
            let is_disjoint_piece = |other: &&ObservedUpdater| {
                !other.producers.is_empty()
                    && !found.producers.is_empty()
                    && other.producers.is_disjoint(&found.producers)
            };
            if kept_running.iter().all(is_disjoint_piece) {
                kept_running.push(found);
            } else {
                steps.extend(remove(name));
            }
        }
        let remember = Some(AppliedEntry::of_updater(&on_daemon, WriteOnlyAttributes::of_updater(&wanted)));
        changes.push(Change { subject: Subject::Updater(part_label(&wanted, parts)), steps, remember });
    }
    // The outdated updaters fetch until their successors are observed running.
    if has_stopped_piece {
        return;
    }
    for name in ours.keys() {
        changes.push(Change::visible(Subject::Updater((*name).clone()), remove(name).into()));
    }
}

/// Names one of several parts of an updater by its first producer.
fn part_label(wanted: &UpdaterWanted, parts: &[&UpdaterWanted]) -> Name {
    match wanted.only_producers.as_ref().and_then(BTreeSet::first) {
        Some(first) if parts.len() > 1 => Name::from(format!("{} for {first}", wanted.name)),
        _ => wanted.name.clone(),
    }
}

/// Returns whether the expressions of an updater match a producer name; `None` if maestro cannot compile them.
type ProducerMatcher<'a> = &'a dyn Fn(&Name) -> Option<bool>;

fn producer_matcher(config: &DaemonConfig, wanted: &Updater) -> impl Fn(&Name) -> Option<bool> {
    let coverage = LazyCell::new(|| ProducerCoverage::of(&config.values_of(&wanted.producers)?));
    move |name| match &*wanted.producers {
        [all] if all == ALL => Some(true),
        _ => coverage.as_ref().map(|coverage| coverage.has(name)),
    }
}

/// Returns the producers that an updater covers but none of its `pieces` (the updaters that implement it on the daemon)
/// lists. If the expressions cannot be compiled, no producer counts as missing.
fn missing_producers<'a>(
    wanted: &'a UpdaterWanted,
    is_for: ProducerMatcher<'_>,
    pieces: &[(&Name, &ObservedUpdater)],
    (config, observed): (&'a DaemonConfig, &Observation),
    to_delete: &BTreeSet<&Name>,
) -> Vec<&'a Name> {
    // A producer that the daemon refuses to add must not cause its updaters to be replaced again and again.
    let is_missing = |name: &&Name| {
        observed.producers.contains_key(*name)
            && !to_delete.contains(*name)
            && !pieces.iter().any(|(_, found)| found.producers.contains(*name))
    };
    let mut missing: Vec<&Name> = match &wanted.only_producers {
        None => config.producers.keys().chain(&config.unfetched).filter(is_missing).collect(),
        Some(only) => only.iter().filter(is_missing).collect(),
    };
    missing.retain(|name| is_for(name) == Some(true));
    missing
}

/// Returns whether an updater may list a producer.
fn may_list(wanted: &UpdaterWanted, is_for: ProducerMatcher<'_>, producer: &Name) -> bool {
    match &wanted.only_producers {
        Some(only) => only.contains(producer),
        None => is_for(producer) != Some(false),
    }
}

/// Compares the mode, the schedule and the match list of an updater. If `environment` does not define a variable in the
/// list, [`WriteOnlyAttributes`] detects a change instead.
fn differences(config: &DaemonConfig, wanted: &UpdaterWanted, found: &ObservedUpdater) -> Vec<Difference> {
    let wanted_sets = normalize_matches(config, set_matches(wanted).iter().map(|set| (set.field.word(), &set.regex)));
    let found_sets = normalize_matches(config, found.matches.iter().map(|(field, regex)| (field.as_str(), regex)));
    config
        .compare()
        .value("mode", wanted.mode.word(), found.mode.word())
        .time("interval", &wanted.interval, Some(found.interval_us))
        .time("offset", wanted.offset.as_ref().unwrap_or(&Interval::from_us(0)), found.offset_us)
        .list("sets", &wanted_sets, &found_sets)
        .differences
}

/// Returns the match list of an updater.
fn set_matches(wanted: &UpdaterWanted) -> Cow<'_, [SetMatch]> {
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

/// Normalizes a match list for comparison: an entry that matches every set is equivalent to an empty list.
fn normalize_matches<'a>(
    config: &DaemonConfig,
    matches: impl Iterator<Item = (&'a str, &'a String)> + Clone,
) -> Vec<String> {
    if matches.clone().any(|(_, regex)| config.value_of(regex).as_deref() == Some(ALL)) {
        return Vec::new();
    }
    matches.map(|(field, regex)| format!("{field}={regex}")).collect()
}

/// Returns the steps that start a stopped updater. ldmsd does not report the producer expressions, so an updater that
/// lists no producer may lack them, and would then miss the samplers that advertise themselves later.
fn start(name: &Name, found: &ObservedUpdater, wanted: &UpdaterWanted) -> Vec<Step> {
    let producers = if found.producers.is_empty() { add_producers(name, wanted) } else { Vec::new() };
    let start = Command::new(Verb::UpdtrStart).with(Attribute::Name, name);
    producers.into_iter().chain([start]).map(Step::from).collect()
}

fn add_producers(name: &Name, wanted: &UpdaterWanted) -> Vec<Command> {
    let add = |regex| Command::new(Verb::UpdtrPrdcrAdd).with(Attribute::Name, name).with(Attribute::Regex, regex);
    producer_expressions(wanted).into_iter().map(add).collect()
}

/// Returns the steps that add and start an updater. A producer can be deleted only when no updater lists it
/// ([`crate::ldmsd::operations::producers`]), so the producers in `to_delete` are removed from the updater again.
fn add<'a>(name: &Name, wanted: &UpdaterWanted, to_delete: impl Iterator<Item = &'a Name>) -> Vec<Step> {
    let add = Command::new(Verb::UpdtrAdd)
        .with(Attribute::Name, name)
        .with(Attribute::Interval, &wanted.interval)
        .with_some(Attribute::Offset, nonzero_offset(wanted))
        .with_some(Attribute::AutoInterval, (wanted.mode == UpdaterMode::Auto).then_some(true))
        .with_some(Attribute::Push, wanted.mode.push())
        .with_some(Attribute::Perm, wanted.perm);
    let producers = add_producers(name, wanted);
    let without = alternations(to_delete.map(Name::as_str))
        .into_iter()
        .map(|regex| Command::new(Verb::UpdtrPrdcrDel).with(Attribute::Name, name).with(Attribute::Regex, regex));
    let sets = set_matches(wanted);
    let matches = sets.iter().map(|set| match_add(name, set));
    let start = Command::new(Verb::UpdtrStart).with(Attribute::Name, name);
    std::iter::once(add).chain(producers).chain(without).chain(matches).chain([start]).map(Step::from).collect()
}

fn match_add(updater: &Name, set: &SetMatch) -> Command {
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

fn remove(name: &Name) -> [Step; 2] {
    let stop = Command::new(Verb::UpdtrStop).with(Attribute::Name, name);
    let delete = Command::new(Verb::UpdtrDel).with(Attribute::Name, name);
    [stop.into(), delete.into()]
}

/// Returns the updaters of an aggregator: those of its group, plus a copy of each for every share (a subset of a
/// producer's metric sets) that it collects.
pub(super) fn updaters_of(group: &AggregatorGroup, assignment: &Assignment) -> Vec<UpdaterWanted> {
    let Assignment { started, kept, names_producers, .. } = assignment;
    if !names_producers {
        return group.updaters.iter().cloned().map(UpdaterWanted::from).collect();
    }
    let share_of = |name: &Name| group.producers.get(name).and_then(|producer| producer.share.as_ref());
    let (shares, whole): (BTreeSet<&Name>, BTreeSet<&Name>) =
        started.iter().chain(kept).partition(|name| share_of(name).is_some());
    let whole: BTreeSet<Name> = whole.into_iter().cloned().collect();
    let of_updater = |updater: &Updater| {
        // If an expression cannot be compiled here, every set passes, since the daemon may understand the expression.
        let coverage = Coverage::of(updater);
        let may_fetch = |instance: &str, schema: &str| coverage.as_ref().is_none_or(|c| c.may_fetch(instance, schema));
        let sets_of = |share: &Share| {
            let fetched = share.sets.iter().filter(|(instance, schema)| may_fetch(instance, schema));
            fetched.map(|(instance, _)| instance.clone()).collect()
        };
        let for_whole = UpdaterWanted { only_producers: Some(whole.clone()), ..updater.clone().into() };
        let for_shares: Vec<UpdaterWanted> = shares
            .iter()
            .filter_map(|name| Some((*name, share_of(name)?)))
            .map(|(name, share)| UpdaterWanted {
                updater: updater.clone(),
                only_producers: Some([name.clone()].into()),
                only_sets: Some(sets_of(share)),
            })
            .collect();
        std::iter::once(for_whole).chain(for_shares)
    };
    group.updaters.iter().flat_map(of_updater).collect()
}
