//! `stores`: writes storage policies.

use std::collections::BTreeSet;

use super::plugins;
use crate::config::model::Cluster;
use crate::config::yaml::record::{Form, Record};
use crate::config::yaml::text::{Map, names, scalar};

/// Writes the `stores` section as a mapping of names. A second policy with the same name, in another group, gets a
/// distinct key.
pub(super) fn section(cluster: &Cluster) -> Map {
    let mut section = Map::default();
    let mut taken = BTreeSet::new();
    for (group, store) in cluster.groups.iter().flat_map(|(name, group)| group.stores.values().map(move |s| (name, s)))
    {
        let mut map = Map::default();
        let mut key = store.name.to_string();
        if !taken.insert(key.clone()) {
            map.put("name", scalar(&store.name));
            while !taken.insert(key.clone()) {
                key = format!("{key}, {group}");
            }
        }
        map.put("daemons", names(group));
        map.put("plugin", plugins::usage(&store.plugin, &cluster.plugins));
        map.put_all(store.entries(Form::Yaml));
        section.put(&key, map);
    }
    section
}
