//! Reads a cluster incrementally, reusing the parts of the previous result whose keys have not changed.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::LayoutError;
use super::cursor::Cursor;
use super::read::{Topology, complete, read_topology};
use crate::config::model::Cluster;
use crate::config_store::tree::{self, Tree};
use crate::util::Name;

/// The sections from which a [`Topology`] is read.
const TOPOLOGY_SECTIONS: [&str; 5] = ["aggregators", "daemons", "prdcr_listeners", "producers", "updaters"];

/// Reads successive versions of a cluster. Nearly all keys of a large cluster belong to daemons and producers. A change
/// such as a new sampling interval does not touch them, so they are reused from the previous read.
#[derive(Debug, Default)]
pub struct IncrementalReader {
    /// The previous cluster, and its daemons without a `group` key.
    last: Option<(Arc<Cluster>, Vec<Name>)>,
}

impl IncrementalReader {
    /// Reads a cluster as [`super::read()`] does. `changed` lists the sections (first key segments) that may differ
    /// from the previous tree, or is `None` if unknown.
    ///
    /// # Errors
    ///
    /// The errors of [`super::read()`].
    pub fn read(&mut self, tree: &Tree, changed: Option<&BTreeSet<String>>) -> Result<Arc<Cluster>, LayoutError> {
        let touches = |changed: &BTreeSet<String>, sections: &[&str]| sections.iter().any(|s| changed.contains(*s));
        let last = self.last.take().zip(changed.filter(|changed| !touches(changed, &TOPOLOGY_SECTIONS)));
        // If the topology is reused, skip the many keys that only the topology needs.
        let is_needed = |key: &str| last.is_none() || !["daemons/", "producers/"].iter().any(|s| key.starts_with(s));
        let node = tree::unflatten(tree.iter().filter(|(key, _)| is_needed(key)))?;
        let root = Cursor::root(&node);
        let (topology, ungrouped) = match last {
            Some(((last, ungrouped), changed)) => {
                // Only changes of these sections can move a daemon into another group.
                let may_regroup = touches(changed, &["samplers", "advertisers"]);
                let regrouped = if may_regroup { ungrouped.clone() } else { Vec::new() };
                let daemons = last.daemons.clone();
                let groups = last.groups.clone();
                (Topology { daemons, ungrouped: regrouped, groups }, ungrouped)
            }
            None => {
                let topology = read_topology(&root)?;
                let ungrouped = topology.ungrouped.clone();
                (topology, ungrouped)
            }
        };
        let cluster = Arc::new(complete(topology, &root)?);
        self.last = Some((Arc::clone(&cluster), ungrouped));
        Ok(cluster)
    }
}
