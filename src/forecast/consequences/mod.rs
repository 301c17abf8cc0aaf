//! Says what loading another configuration does to the running daemons: what is lost, what moves, what changes its
//! names, and what stays as it is although the configuration says otherwise. Daemons that are affected in the same way
//! share one [`Change`].
//!
//! What daemons are asked to be comes from the functions that a running maestro asks, too, and so does the placement.
//! How many samples a change costs was measured on real daemons (`losses`).

mod aggregators;
mod change;
mod daemons;
mod losses;
mod objects;
mod producers;
mod stores;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

pub use self::change::{Change, ChangeKind, Consequence, Object, ObjectKind, OptionChange, OptionValues};
pub use self::losses::Loss;
use crate::cluster::Cluster;
use crate::controller::match_renamed_groups;
use crate::desired::Site;
use crate::notation::{Name, NameSet};
use crate::placement::Situation;

/// The changes on the daemons when the configuration `after` replaces `before`, the greatest loss first.
///
/// `running` has the placement of the running maestro, as far as it is known, and is `None` if no maestro runs. Where
/// the placement is not known, the producers are taken to be in blocks, with all aggregators up.
pub fn predict_changes(before: Cluster, after: Cluster, running: Option<&BTreeMap<Name, Situation>>) -> Vec<Change> {
    let [before, after] = &[before, after].map(|cluster| Site::of(Arc::new(cluster).in_full()));
    let groups = before.cluster.groups.iter().map(|(name, group)| (name, group.aggregators.as_slice()));
    let mut load = Load {
        before,
        after,
        formers: match_renamed_groups(&after.cluster, groups),
        renamed: NameSet::default(),
        changes: BTreeMap::new(),
    };
    load.compare_daemons();
    load.compare_aggregators(running);
    load.compare_producers();
    load.compare_objects();
    load.changes.into_values().collect()
}

/// The loss and the line of text for each change of [`predict_changes`].
pub fn consequences(
    before: Cluster,
    after: Cluster,
    running: Option<&BTreeMap<Name, Situation>>,
) -> Vec<(Loss, String)> {
    predict_changes(before, after, running).iter().map(|change| (change.loss, change.to_string())).collect()
}

/// One configuration takes the place of another.
struct Load<'a> {
    before: &'a Site,
    after: &'a Site,
    /// The former group whose work each group goes on with.
    formers: BTreeMap<&'a Name, &'a Name>,
    /// The former and the new names of daemons that get another one: these neither come nor go.
    renamed: NameSet,
    /// Changes with the same loss and text are merged.
    changes: BTreeMap<(Reverse<Loss>, String), Change>,
}

impl Load<'_> {
    /// Records a change for these daemons, if there are any.
    fn record<'n>(&mut self, daemons: impl IntoIterator<Item = &'n Name>, change: Change) {
        let mut daemons = daemons.into_iter().cloned().peekable();
        if daemons.peek().is_some() {
            self.merged(change).daemons.extend(daemons);
        }
    }

    /// Records a change for these producers, if there are any.
    fn record_for_producers<'n>(&mut self, producers: impl IntoIterator<Item = &'n Name>, change: Change) {
        let mut producers = producers.into_iter().cloned().peekable();
        if producers.peek().is_some() {
            self.merged(change).producers.extend(producers);
        }
    }

    fn merged(&mut self, change: Change) -> &mut Change {
        self.changes.entry((Reverse(change.loss), change.text.clone())).or_insert(change)
    }
}

/// The keys that have other values in one map than in the other.
fn differing<'m>(was: &'m BTreeMap<String, String>, is: &'m BTreeMap<String, String>) -> Vec<&'m str> {
    let keys = was.keys().chain(is.keys().filter(|key| !was.contains_key(*key)));
    keys.filter(|key| was.get(*key) != is.get(*key)).map(String::as_str).collect()
}
