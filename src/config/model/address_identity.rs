//! Recognizes daemons and clusters by their addresses, which survive a change of name.

use std::cell::LazyCell;
use std::collections::{BTreeMap, HashMap, HashSet};

use super::{Cluster, Daemon};
use crate::util::{Name, NameSet};

impl Cluster {
    /// Returns whether more than half of the daemons of the smaller cluster are also in the other cluster.
    pub(crate) fn is_mostly_the_same_as(&self, other: &Cluster) -> bool {
        let known: HashSet<(&str, u16)> = other.daemons.values().flat_map(addresses).collect();
        let is_shared = |daemon: &&Daemon| addresses(daemon).any(|address| known.contains(&address));
        2 * self.daemons.values().filter(is_shared).count() > self.daemons.len().min(other.daemons.len())
    }

    /// Returns the daemons that were renamed since `previous`, as a map from the previous name to the new name.
    pub(crate) fn renames_since(&self, previous: &Cluster) -> BTreeMap<Name, Name> {
        let added = self.daemons.values().filter(|daemon| !previous.daemons.contains_key(&daemon.name));
        let added: HashMap<(&str, u16), &Name> =
            added.flat_map(|daemon| addresses(daemon).map(|address| (address, &daemon.name))).collect();
        let removed = previous.daemons.values().filter(|daemon| !self.daemons.contains_key(&daemon.name));
        let renamed = |daemon: &Daemon| {
            let new_name = addresses(daemon).find_map(|address| added.get(&address).copied())?;
            Some((daemon.name.clone(), new_name.clone()))
        };
        removed.filter_map(renamed).collect()
    }

    /// Returns the daemons among `names` that are in both clusters, but whose previous address belongs to another
    /// daemon in this cluster.
    pub(crate) fn daemons_with_reassigned_address<'n>(
        &self,
        previous: &Cluster,
        names: impl Iterator<Item = &'n Name>,
    ) -> NameSet {
        let owners = LazyCell::new(|| {
            let all = self.daemons.values().flat_map(|daemon| addresses(daemon).map(|address| (address, &daemon.name)));
            all.collect::<HashMap<_, _>>()
        });
        let is_renumbered = |name: &&Name| {
            let (Some(before), Some(now)) = (previous.daemons.get(*name), self.daemons.get(*name)) else {
                return false;
            };
            !addresses(before).eq(addresses(now))
                && addresses(before).any(|address| owners.get(&address).is_some_and(|owner| owner != name))
        };
        names.filter(is_renumbered).cloned().collect()
    }
}

fn addresses(daemon: &Daemon) -> impl Iterator<Item = (&str, u16)> {
    daemon.endpoints.iter().map(|endpoint| (daemon.host_of(endpoint), endpoint.port))
}
