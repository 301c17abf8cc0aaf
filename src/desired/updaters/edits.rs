//! Says what becomes of the permanent updaters of a daemon.

use std::collections::BTreeSet;

use super::matching::{differences, may_list, producer_matcher};
use super::ownership::{implemented_by, obsolete};
use crate::desired::{DaemonConfig, Difference, Edit, LastApplied, Subject, UpdaterWanted};
use crate::ldmsd::Observation;
use crate::ldmsd::observation::{ObservedProducer, ObservedUpdater};
use crate::util::{Name, NameSet};

/// A removed updater has its name on the daemon. Any other has its configured name, which all aggregators share.
pub(crate) fn edits(config: &DaemonConfig, observed: &Observation, last_applied: &LastApplied) -> Vec<(Subject, Edit)> {
    let mut edits: Vec<(&Name, Edit)> =
        obsolete(config, observed, last_applied).map(|name| (name, Edit::Remove)).collect();
    let configured: BTreeSet<&Name> = config.updaters.iter().map(|wanted| &wanted.name).collect();
    for name in configured {
        let parts: Vec<&UpdaterWanted> = config.updaters.iter().filter(|wanted| wanted.name == *name).collect();
        let pieces =
            observed.updaters.values().filter(|found| implemented_by(&found.name, config, last_applied) == Some(name));
        let pieces: Vec<&ObservedUpdater> = pieces.collect();
        if pieces.is_empty() {
            edits.push((name, Edit::Add));
            continue;
        }
        let fewest_differences = |found| parts.iter().map(|part| differences(config, part, found)).min_by_key(Vec::len);
        let mut differences =
            pieces.iter().copied().filter_map(fewest_differences).max_by_key(Vec::len).unwrap_or_default();
        differences.extend(producer_difference(config, observed, &parts, &pieces));
        edits.extend(Edit::of_existing(differences, pieces.iter().any(|found| found.running)).map(|edit| (name, edit)));
    }
    edits.into_iter().map(|(name, edit)| (Subject::Updater(name.clone()), edit)).collect()
}

fn producer_difference(
    config: &DaemonConfig,
    observed: &Observation,
    parts: &[&UpdaterWanted],
    pieces: &[&ObservedUpdater],
) -> Option<Difference> {
    let is_for = producer_matcher(config, parts.first()?);
    let found: NameSet = pieces.iter().flat_map(|found| &found.producers).cloned().collect();
    // The daemon of a former peer can return through a listener. Its producer shows what the updaters select so far.
    let may_advertise = |found: &&ObservedProducer| !config.listeners.is_empty() && !found.is_advertised();
    let former_peers = observed.producers.values().filter(may_advertise).map(|found| &found.name);
    let added = config.producers.keys().chain(&config.left_out).chain(former_peers);
    let added = added.filter(|name| is_for(name) == Some(true));
    let wanted = found.iter().chain(added).filter(|name| parts.iter().any(|part| may_list(part, &is_for, name)));
    let wanted: NameSet = wanted.cloned().collect();
    let folded = |names: &NameSet| (!names.is_empty()).then(|| names.folded());
    (wanted != found).then(|| Difference { option: "producers", found: folded(&found), wanted: folded(&wanted) })
}
