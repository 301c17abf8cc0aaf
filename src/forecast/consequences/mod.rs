//! Says what loading another configuration does to the running daemons: what is lost, what moves, what changes its
//! names, and what stays as it is although the configuration says otherwise. The words stand where a change is found, and
//! all daemons of which the same is said share a line.
//!
//! What daemons are asked to be comes from the functions that a running maestro asks, too, and so does the placement.
//! How many samples a change costs was measured on real daemons (`losses`).

mod aggregators;
mod daemons;
mod losses;
mod objects;
mod producers;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

pub use self::losses::Loss;
use crate::cluster::Cluster;
use crate::controller::match_renamed_groups;
use crate::desired::Site;
use crate::notation::{Name, NameSet};
use crate::placement::Situation;

/// The consequences when the configuration `after` takes the place of `before`, the worst first: a line for each, such as
/// `agg-3: new in agg-[1-2], taking 90 of its 300 producers; no sample is lost`.
///
/// `running` has the placement of the running maestro, as far as it is known, and is `None` if no maestro runs. Where
/// the placement is not known, the producers are taken to be in blocks, with all aggregators up.
pub fn consequences(
    before: Cluster,
    after: Cluster,
    running: Option<&BTreeMap<Name, Situation>>,
) -> Vec<(Loss, String)> {
    let [before, after] = &[before, after].map(|cluster| Site::of(Arc::new(cluster).in_full()));
    let groups = before.cluster.groups.iter().map(|(name, group)| (name, group.aggregators.as_slice()));
    let mut load = Load {
        before,
        after,
        formers: match_renamed_groups(&after.cluster, groups),
        renamed: NameSet::default(),
        said: BTreeMap::new(),
    };
    load.compare_daemons();
    load.compare_aggregators(running);
    load.compare_producers();
    load.compare_objects();
    load.said.into_iter().map(|((Reverse(loss), what), names)| (loss, format!("{}: {what}", names.excerpt()))).collect()
}

/// One configuration takes the place of another.
struct Load<'a> {
    before: &'a Site,
    after: &'a Site,
    /// The former group whose work each group goes on with.
    formers: BTreeMap<&'a Name, &'a Name>,
    /// The former and the new names of daemons that get another one: these neither come nor go.
    renamed: NameSet,
    /// The daemons or producers, by what is said of them.
    said: BTreeMap<(Reverse<Loss>, String), NameSet>,
}

impl Load<'_> {
    /// Says something of these daemons or producers, if there are any.
    fn say<'n>(&mut self, names: impl IntoIterator<Item = &'n Name>, loss: Loss, what: &str) {
        for name in names {
            self.said.entry((Reverse(loss), what.to_owned())).or_default().insert(name.clone());
        }
    }
}

/// The keys that have other values in one map than in the other.
fn differing<'m>(was: &'m BTreeMap<String, String>, is: &'m BTreeMap<String, String>) -> Vec<&'m str> {
    let keys = was.keys().chain(is.keys().filter(|key| !was.contains_key(*key)));
    keys.filter(|key| was.get(*key) != is.get(*key)).map(String::as_str).collect()
}
