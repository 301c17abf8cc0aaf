//! Predicts the effects of loading a new configuration on the running daemons: which data is lost, which producers
//! move, what is renamed, and which settings stay active despite the new configuration. Daemons that are affected in
//! the same way share one [`Change`].
//!
//! The desired state and the placement come from the same functions that a running maestro uses. The number of lost
//! samples is based on measurements with real daemons (`losses`).

mod aggregators;
mod change;
mod daemons;
mod edits;
mod losses;
mod objects;
mod offsets;
mod options;
mod plugins;
mod producers;
mod skips;
mod stores;
mod summary;
mod takeover;
#[cfg(test)]
mod tests;
mod unchecked;
mod updaters;
mod values;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

pub use self::change::{Change, ChangeKind, Consequence, Object, ObjectKind, OptionChange, OptionValues};
pub use self::losses::Loss;
pub use self::summary::summarize;
pub use self::takeover::{Remark, RemarkKind, Takeover, predict_takeover};
use crate::config::model::Cluster;
use crate::controller::match_renamed_groups;
use crate::desired::{IndexedCluster, Subject};
use crate::placement::PlacementInput;
use crate::util::{Name, NameSet, parallel};

/// Returns the changes on the daemons when the configuration `after` replaces `before`, the greatest loss first.
///
/// `running` holds the known placement of the running maestro, and is `None` if maestro is not running. Where the
/// placement is unknown, the producers are assumed to be in contiguous blocks, with all aggregators up.
pub fn predict_changes(
    before: Cluster,
    after: Cluster,
    running: Option<&BTreeMap<Name, PlacementInput>>,
) -> Vec<Change> {
    let selecting = [&before, &after].map(|cluster| {
        let updaters = cluster.groups.values().flat_map(|group| &group.updaters);
        updaters.filter(|updater| updater.producers != [".*"]).map(|updater| updater.name.clone()).collect()
    });
    let index = |cluster: Cluster| IndexedCluster::of(Arc::new(cluster).resolved_for_daemons());
    let (before, after) = &parallel::join(|| index(before), || index(after));
    let groups = before.cluster.groups.iter().map(|(name, group)| (name, group.aggregators.as_slice()));
    let mut comparison = Comparison {
        before,
        after,
        predecessors: match_renamed_groups(&after.cluster, groups),
        renamed: NameSet::default(),
        selecting,
        changes: Changes::default(),
    };
    comparison.compare_daemons();
    comparison.compare_aggregators(running);
    comparison.compare_producers();
    comparison.compare_objects();
    comparison.compare_displaced_offsets();
    let changes = std::mem::take(&mut comparison.changes).into_list();
    changes.into_iter().map(|change| comparison.with_values(change)).collect()
}

/// Returns the loss and the line of text for each change of [`predict_changes`].
pub fn consequences(
    before: Cluster,
    after: Cluster,
    running: Option<&BTreeMap<Name, PlacementInput>>,
) -> Vec<(Loss, String)> {
    predict_changes(before, after, running).iter().map(|change| (change.loss, change.to_string())).collect()
}

/// The options of an object, taken from its commands. The values of a repeated option are joined by commas.
type Options = BTreeMap<String, String>;
type Objects = BTreeMap<Subject, Options>;

/// A comparison of two configurations, with the changes found so far.
struct Comparison<'a> {
    before: &'a IndexedCluster,
    after: &'a IndexedCluster,
    /// Maps each group in `after` to the group in `before` that it succeeds.
    predecessors: BTreeMap<&'a Name, &'a Name>,
    /// The old and new names of renamed daemons, which count as neither added nor removed.
    renamed: NameSet,
    /// The updaters for which the files give `producers`, before and after the change.
    selecting: [NameSet; 2],
    changes: Changes,
}

/// Merges the changes with the same loss and text.
#[derive(Default)]
struct Changes(BTreeMap<(Reverse<Loss>, String), Change>);

impl Changes {
    /// Returns the changes, the greatest loss first.
    fn into_list(self) -> Vec<Change> {
        self.0.into_values().collect()
    }

    /// Records a change for these daemons, if there are any.
    fn record<'n>(&mut self, daemons: impl IntoIterator<Item = &'n Name>, change: Change) {
        let mut daemons = daemons.into_iter().cloned().peekable();
        if daemons.peek().is_some() {
            self.get_or_insert(change).daemons.extend(daemons);
        }
    }

    /// Records a change for these producers, if there are any.
    fn record_for_producers<'n>(&mut self, producers: impl IntoIterator<Item = &'n Name>, change: Change) {
        let mut producers = producers.into_iter().cloned().peekable();
        if producers.peek().is_some() {
            self.get_or_insert(change).producers.extend(producers);
        }
    }

    fn get_or_insert(&mut self, change: Change) -> &mut Change {
        self.0.entry((Reverse(change.loss), change.text.clone())).or_insert(change)
    }
}

/// Returns the keys whose values differ between two maps.
fn differing<'m>(was: &'m BTreeMap<String, String>, is: &'m BTreeMap<String, String>) -> Vec<&'m str> {
    let keys = was.keys().chain(is.keys().filter(|key| !was.contains_key(*key)));
    keys.filter(|key| was.get(*key) != is.get(*key)).map(String::as_str).collect()
}
