//! Names what a preview cannot check, so that it never calls such a change lossless.

use super::{Consequence, Options, differing};
use crate::config::model::Pushing;
use crate::desired::{IndexedCluster, Subject};
use crate::ldmsd::PluginLibrary;
use crate::util::{HasVariable, Name};

/// Returns why rows may stop when the options of an object change. `knows_sets` says whether the new selection of an
/// updater or a policy has been compared with all metric sets.
pub(super) fn doubt(
    site: &IndexedCluster,
    daemon: &Name,
    object: &Subject,
    (was, is): (&Options, &Options),
    knows_sets: bool,
) -> Option<Consequence> {
    let changed = differing(was, is);
    let new_value = |option: &str| is.get(option).filter(|_| changed.contains(&option));
    let mut selections = ["sets", "producers"].into_iter().filter_map(new_value).filter(|regex| *regex != ".*");
    let is_selection_unchecked = selections.any(|regex| !knows_sets || regex.has_variable());
    match object {
        Subject::StoragePolicy(_) if new_value("decomposition").is_some() => {
            Some(Consequence::DecompositionNotVerified)
        }
        Subject::StoragePolicy(_) if new_value("metric").is_some() => Some(Consequence::MetricsNotVerified),
        Subject::StoragePolicy(_) if changed.contains(&"plugin") => Some(Consequence::OptionsNotVerified),
        Subject::StoragePolicy(_) | Subject::Updater(_) if is_selection_unchecked => {
            Some(Consequence::SelectionNotVerified)
        }
        Subject::Updater(_) if pushing(site, daemon, was, is) == Pushing::Unknown => Some(Consequence::PushNotVerified),
        // A new `path` has consequences of its own.
        Subject::Plugin(_) if PluginLibrary::named(is.get("plugin")?).stores() => {
            changed.iter().any(|option| *option != "path").then_some(Consequence::OptionsNotVerified)
        }
        Subject::Plugin(_) if ["perm", "uid", "gid"].iter().any(|option| changed.contains(option)) => {
            let is_open = is.get("perm").is_some_and(|perm| perm.ends_with(['4', '5', '6', '7']));
            (!is_open).then_some(Consequence::AccessNotVerified)
        }
        _ => None,
    }
}

/// Judges an updater of `aggregator` whose options change, if it gets `mode: push`.
pub(super) fn pushing(site: &IndexedCluster, aggregator: &Name, was: &Options, is: &Options) -> Pushing {
    // The first form is that of a command, and the second that of a running daemon.
    let pushes = |options: &Options| {
        options.get("push").is_some_and(|push| push != "onchange")
            || options.get("mode").is_some_and(|mode| mode == "push")
    };
    let Some(group) = site.relations.group_of(aggregator).filter(|_| pushes(is) && !pushes(was)) else {
        return Pushing::Harmless;
    };
    let updaters = site.cluster.groups[group].updaters.iter();
    updaters.map(|updater| site.cluster.pushing(&site.relations, group, updater)).max().unwrap_or(Pushing::Harmless)
}

/// Returns whether the configuration shows the name and the schema of every metric set.
pub(super) fn knows_all_sets(site: &IndexedCluster) -> bool {
    let IndexedCluster { cluster, relations, .. } = site;
    let is_known = |daemon: &Name| {
        let mut plugins = relations.plugins_of(cluster, daemon).filter(|plugin| plugin.makes_sets());
        !site.may_sample(daemon) && !site.has_job_sets(daemon) && plugins.all(|plugin| plugin.schema().is_some())
    };
    let mut listening = cluster.groups.iter().filter(|(_, group)| !group.listeners.is_empty());
    cluster.daemons.keys().all(is_known)
        && listening.all(|(name, _)| relations.daemons_advertising_to(name).next().is_some())
}
