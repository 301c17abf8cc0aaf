//! Finds the updaters on a daemon that implement a configured one.
//!
//! A configured updater has one *part* for the whole producers, and one for each share that the aggregator collects. A
//! part may run as one updater on the daemon, or as several *pieces* that together list all its producers. While
//! producers are being handed over, new producers get a piece that names only them, and the running pieces are not
//! touched. Once no producer is moving, one updater replaces all pieces.

use std::borrow::Cow;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use super::commands::set_matches;
use crate::config::model::{ProducerCoverage, Updater, UpdaterMode};
use crate::desired::change::AppliedEntry;
use crate::desired::comparison::Difference;
use crate::desired::config::{DaemonConfig, UpdaterWanted};
use crate::desired::last_applied::LastApplied;
use crate::desired::write_only::WriteOnlyAttributes;
use crate::ldmsd::Observation;
use crate::ldmsd::observation::ObservedUpdater;
use crate::util::{Interval, Name};

const ALL: &str = ".*";

/// Updaters by their names on the daemon.
pub(super) type Pieces<'a> = BTreeMap<&'a Name, &'a ObservedUpdater>;

/// The desired, observed and recorded state of one daemon.
#[derive(Clone, Copy)]
pub(super) struct DaemonState<'a> {
    pub(super) config: &'a DaemonConfig,
    pub(super) observed: &'a Observation,
    pub(super) last_applied: &'a LastApplied,
    /// The producers that no updater may list.
    pub(super) to_delete: &'a BTreeSet<&'a Name>,
}

impl<'a> DaemonState<'a> {
    pub(super) fn present_to_delete(self) -> impl Iterator<Item = &'a Name> {
        self.to_delete.iter().copied().filter(|name| self.observed.producers.contains_key(*name))
    }
}

/// What a daemon has of one part, and what it lacks.
pub(super) struct Match<'a> {
    pub(super) pieces: Pieces<'a>,
    pub(super) missing: Option<Cow<'a, UpdaterWanted>>,
}

/// Chooses the pieces of a part among `candidates`.
pub(super) fn match_part<'a>(wanted: &'a UpdaterWanted, candidates: &Pieces<'a>, state: DaemonState<'a>) -> Match<'a> {
    let DaemonState { config, last_applied, to_delete, .. } = state;
    let given = WriteOnlyAttributes::of_updater(wanted, config);
    let is_for = producer_matcher(config, wanted);
    let mut pieces = candidates.clone();
    pieces.retain(|name, found| {
        !last_applied.contradicts(&AppliedEntry::of_updater(name, given))
            && found.producers.iter().all(|name| may_list(wanted, &is_for, name) && !to_delete.contains(name))
            && differences(config, wanted, found).is_empty()
    });
    // Another piece may also pull producers that the configuration does not have.
    let is_whole = |(name, found): &(&&Name, &&ObservedUpdater)| {
        missing_producers(wanted, &is_for, &[found], state).is_empty()
            && pieces.iter().all(|(other, piece)| other == *name || piece.producers.is_subset(&found.producers))
    };
    if let Some((name, found)) = pieces.iter().find(is_whole) {
        return Match { pieces: [(*name, *found)].into(), missing: None };
    }
    if pieces.is_empty() || config.is_settled {
        return Match { pieces: Pieces::new(), missing: Some(Cow::Borrowed(wanted)) };
    }
    let newcomers = missing_producers(wanted, &is_for, &Vec::from_iter(pieces.values().copied()), state);
    let missing = (!newcomers.is_empty()).then(|| {
        Cow::Owned(UpdaterWanted { only_producers: Some(newcomers.into_iter().cloned().collect()), ..wanted.clone() })
    });
    Match { pieces, missing }
}

/// Returns whether the expressions of an updater match a producer name; `None` if maestro cannot compile them.
type ProducerMatcher<'a> = &'a dyn Fn(&Name) -> Option<bool>;

pub(super) fn producer_matcher(config: &DaemonConfig, wanted: &Updater) -> impl Fn(&Name) -> Option<bool> {
    let coverage = LazyCell::new(|| ProducerCoverage::of(&config.values_of(&wanted.producers)?));
    move |name| match &*wanted.producers {
        [all] if all == ALL => Some(true),
        _ => coverage.as_ref().map(|coverage| coverage.has(name)),
    }
}

/// Returns the producers that an updater covers but none of its `pieces` lists. If the expressions cannot be
/// compiled, no producer counts as missing.
fn missing_producers<'a>(
    wanted: &'a UpdaterWanted,
    is_for: ProducerMatcher<'_>,
    pieces: &[&ObservedUpdater],
    DaemonState { config, observed, to_delete, .. }: DaemonState<'a>,
) -> Vec<&'a Name> {
    // A producer that the daemon refuses to add must not cause its updaters to be replaced again and again.
    let is_missing = |name: &&Name| {
        observed.producers.contains_key(*name)
            && !to_delete.contains(*name)
            && !pieces.iter().any(|found| found.producers.contains(*name))
    };
    let mut missing: Vec<&Name> = match &wanted.only_producers {
        None => config.producers.keys().chain(&config.left_out).filter(is_missing).collect(),
        Some(only) => only.iter().filter(is_missing).collect(),
    };
    missing.retain(|name| is_for(name) == Some(true));
    missing
}

/// Returns whether an updater may list a producer.
pub(super) fn may_list(wanted: &UpdaterWanted, is_for: ProducerMatcher<'_>, producer: &Name) -> bool {
    match &wanted.only_producers {
        Some(only) => only.contains(producer),
        None => is_for(producer) != Some(false),
    }
}

/// Compares the mode, the schedule and the match list of an updater. If `environment` does not define a variable in the
/// list, [`WriteOnlyAttributes`] detects a change instead.
pub(super) fn differences(config: &DaemonConfig, wanted: &UpdaterWanted, found: &ObservedUpdater) -> Vec<Difference> {
    let wanted_sets = normalize_matches(config, set_matches(wanted).iter().map(|set| (set.field.word(), &set.regex)));
    let found_sets = normalize_matches(config, found.matches.iter().map(|(field, regex)| (field.as_str(), regex)));
    // Releases up to 0.6.0 gave an `auto` updater no offset. Replacing it only for that could cost hinted sets a sample.
    let keeps_zero = wanted.mode == UpdaterMode::Auto
        && wanted.has_default_offset
        && wanted.displaced_offset.is_none()
        && found.offset_us == Some(0);
    let offset = wanted.offset.as_ref().filter(|_| !keeps_zero);
    config
        .compare()
        .value("mode", wanted.mode.word(), found.mode.word())
        .time("interval", &wanted.interval, Some(found.interval_us))
        .time("offset", offset.unwrap_or(&Interval::from_us(0)), found.offset_us)
        .list("sets", &wanted_sets, &found_sets)
        .differences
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
