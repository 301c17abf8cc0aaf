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
mod commands;
mod edits;
mod matching;
pub(super) mod ownership;
mod retiring;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

pub(crate) use boosts::boosts_in;
pub(crate) use commands::sets_by_name;
pub(super) use edits::edits;

use self::matching::{DaemonState, Match, Pieces, match_part};
use self::ownership::{free_names, implemented_by};
use self::retiring::PendingStops;
use super::change::{AppliedEntry, Change};
use super::config::{Assignment, DaemonConfig, UpdaterWanted};
use super::last_applied::LastApplied;
use super::subject::Subject;
use super::write_only::WriteOnlyAttributes;
use crate::config::model::{AggregatorGroup, Coverage, Share, Updater};
use crate::ldmsd::Observation;
use crate::util::Name;

pub(super) fn changes(
    config: &DaemonConfig,
    observed: &Observation,
    last_applied: &LastApplied,
    to_delete: &BTreeSet<&Name>,
    changes: &mut Vec<Change>,
) {
    // Temporary updaters come first: after an aggregator failure, each millisecond counts.
    let boosts = boosts::wanted(config, observed, to_delete);
    boosts::start(&boosts, config, observed, changes);
    let mut parts_by_name: BTreeMap<&Name, Vec<&UpdaterWanted>> = BTreeMap::new();
    for wanted in &config.updaters {
        parts_by_name.entry(&wanted.name).or_default().push(wanted);
    }
    for (name, parts) in &parts_by_name {
        reconcile_updater(name, parts, DaemonState { config, observed, last_applied, to_delete }, changes);
    }
    changes.extend(ownership::obsolete(config, observed, last_applied).map(|name| retiring::retire(name, Vec::new())));
    boosts::remove_unwanted(&boosts, config, observed, changes);
}

/// Brings one configured updater up to date: matches its `parts`, adds what is missing, and retires the rest.
fn reconcile_updater<'a>(name: &Name, parts: &[&'a UpdaterWanted], state: DaemonState<'a>, changes: &mut Vec<Change>) {
    let DaemonState { config, observed, last_applied, .. } = state;
    let is_ours = |(on_daemon, _): &(&Name, _)| implemented_by(on_daemon, config, last_applied) == Some(name);
    let mut unmatched: Pieces<'_> = observed.updaters.iter().filter(is_ours).collect();
    // A successor that does not name its producers keeps fetching those that are to be stopped.
    let names_producers = parts.iter().any(|wanted| wanted.only_producers.is_some());
    let stops = if names_producers { PendingStops::among(changes) } else { PendingStops::default() };

    let mut to_add = Vec::new();
    let mut has_stopped_piece = false;
    for wanted in parts {
        let Match { pieces, missing } = match_part(wanted, &unmatched, state);
        to_add.extend(missing);
        for (piece, found) in pieces {
            unmatched.remove(piece);
            if !found.running {
                has_stopped_piece = true;
                let subject = Subject::Updater(part_label(wanted, parts));
                changes.push(Change::visible(subject, commands::start(piece, wanted, state.present_to_delete())));
            }
        }
    }
    for (wanted, on_daemon) in to_add.iter().zip(free_names(name, observed)) {
        let own_producers = wanted.only_producers.as_ref().filter(|_| parts.len() > 1);
        let replaced =
            unmatched.extract_if(.., |_, found| own_producers.is_none_or(|own| !own.is_disjoint(&found.producers)));
        let subject = Subject::Updater(part_label(wanted, parts));
        changes.push(replace(subject, &on_daemon, wanted, replaced.collect(), &stops, state));
    }
    // The outdated updaters fetch until their successors are observed running.
    if !has_stopped_piece {
        changes.extend(unmatched.into_iter().map(|(name, found)| retiring::retire(name, stops.served_by(found))));
    }
}

/// Returns the change that adds an updater in place of the `replaced` ones.
fn replace(
    subject: Subject,
    on_daemon: &Name,
    wanted: &UpdaterWanted,
    replaced: Pieces<'_>,
    stops: &PendingStops,
    state: DaemonState<'_>,
) -> Change {
    let entry = AppliedEntry::of_updater(on_daemon, WriteOnlyAttributes::of_updater(wanted, state.config));
    let mut change = Change::recorded(subject, commands::add(on_daemon, wanted, state.present_to_delete()), entry);
    // A failover may depend on the new updater, so this change must not have to wait for a stop.
    let unused = retiring::surplus(replaced).into_iter().filter(|(_, found)| stops.served_by(found).is_empty());
    change.steps.extend(unused.flat_map(|(name, _)| commands::remove(name)));
    change
}

/// Names one of several parts of an updater by its first producer.
fn part_label(wanted: &UpdaterWanted, parts: &[&UpdaterWanted]) -> Name {
    match wanted.only_producers.as_ref().and_then(BTreeSet::first) {
        Some(first) if parts.len() > 1 => Name::from(format!("{} for {first}", wanted.name)),
        _ => wanted.name.clone(),
    }
}

/// Returns the updaters of an aggregator: those of its group, plus a copy of each for every share (a subset of a
/// producer's metric sets) that it collects.
pub(super) fn updaters_of(group: &AggregatorGroup, assignment: &Assignment) -> Vec<UpdaterWanted> {
    let Assignment { started, kept, restarting, names_producers, .. } = assignment;
    if !names_producers {
        return group.updaters.iter().cloned().map(UpdaterWanted::from).collect();
    }
    let share_of = |name: &Name| group.producers.get(name).and_then(|producer| producer.share.as_ref());
    let (shares, whole): (BTreeSet<&Name>, BTreeSet<&Name>) =
        started.iter().chain(kept).chain(restarting).partition(|name| share_of(name).is_some());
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
