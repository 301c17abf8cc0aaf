//! Computes the cluster in force: the configured one, and the aggregators that have left it but still hand over.
//!
//! An aggregator that leaves the YAML while it is alive stays in its group until the others have taken over what it
//! collects. The levels above go on collecting from it until then, so its producers lose no sample. The rest of the
//! controller sees only the cluster in force.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use regex::RegexSet;

use crate::cluster::{AggregatorGroup, Cluster, Updater};
use crate::desired::Site;
use crate::notation::Name;
use crate::notation::regex::escape;

/// The cluster in force when `configured` becomes the configuration and `before` was in force, with the aggregators that
/// have left the configuration: they stay as long as `has_work` is true of them.
pub(super) fn effective(
    configured: &Arc<Cluster>,
    before: &Site,
    has_work: &dyn Fn(&Name) -> bool,
) -> (Arc<Cluster>, BTreeSet<Name>) {
    let Site { cluster: before, relations, .. } = before;
    let aggregates = |daemon: &Name| configured.groups.values().any(|group| group.aggregators.contains(daemon));
    let mut leaving: BTreeMap<&Name, &Name> = BTreeMap::new();
    for group in before.groups.values() {
        for aggregator in group.aggregators.iter().filter(|name| !aggregates(name) && has_work(name)) {
            if let Some(successor) = successor(configured, &group.aggregators) {
                leaving.insert(aggregator, successor);
            }
        }
    }
    let mut in_force = Arc::clone(configured);
    for (aggregator, successor) in &leaving {
        let cluster = Arc::make_mut(&mut in_force);
        if let Some(daemon) = before.daemons.get(*aggregator) {
            cluster.daemons.entry((*aggregator).clone()).or_insert_with(|| daemon.clone());
        }
        if let Some(group) = cluster.groups.get_mut(*successor) {
            group.aggregators.push((*aggregator).clone());
            group.aggregators.sort();
        }
        for (above, producer) in relations.collected_by(aggregator) {
            let Some(above) = before.groups.get(above) else { continue };
            let Some(name) = self::successor(configured, &above.aggregators) else { continue };
            if let (Some(group), Some(definition)) = (cluster.groups.get_mut(name), above.producers.get(producer)) {
                group.producers.entry(producer.clone()).or_insert_with(|| definition.clone());
                keep_fetching(group, above, producer);
            }
        }
    }
    (in_force, leaving.into_keys().cloned().collect())
}

/// The updaters that fetched from a producer go on, also where they name their producers and this one has left.
fn keep_fetching(group: &mut AggregatorGroup, before: &AggregatorGroup, producer: &Name) {
    let is_for = |updater: &Updater| RegexSet::new(&updater.producers).is_ok_and(|set| set.is_match(producer));
    for updater in group.updaters.iter_mut().filter(|updater| !is_for(updater)) {
        if before.updaters.iter().any(|former| former.name == updater.name && is_for(former)) {
            updater.producers.push(format!("^{}$", escape(producer)));
        }
    }
}

/// The former group whose work each group of a cluster goes on with: the one of the same name, or one that has changed
/// its name. `before` has the former groups with their aggregators.
pub fn formers<'a>(
    cluster: &'a Cluster,
    before: impl Iterator<Item = (&'a Name, &'a [Name])>,
) -> BTreeMap<&'a Name, &'a Name> {
    let (same, gone): (Vec<_>, Vec<_>) = before.partition(|(name, _)| cluster.groups.contains_key(*name));
    let renamed = gone.into_iter().filter_map(|(name, aggregators)| Some((successor(cluster, aggregators)?, name)));
    renamed.chain(same.into_iter().map(|(name, _)| (name, name))).collect()
}

/// The group of a cluster that goes on with the work of a former group: the one that has most of its aggregators. A
/// group is named after its hostlist, so its name changes when an aggregator comes or goes.
pub(super) fn successor<'c>(cluster: &'c Cluster, former: &[Name]) -> Option<&'c Name> {
    let common =
        |group: &AggregatorGroup| group.aggregators.iter().filter(|name| former.binary_search(name).is_ok()).count();
    let groups = cluster.groups.iter().map(|(name, group)| (common(group), name));
    groups.filter(|(common, _)| *common > 0).max_by_key(|(common, _)| *common).map(|(_, name)| name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::spec;

    /// Two levels of aggregators over four nodes.
    fn cluster(first_level: &str) -> Arc<Cluster> {
        let hosts = first_level.replace("a-", "h-");
        let yaml = format!(
            "daemons:
  - {{ names: 's-[1-4]', hosts: 'n-[1-4]', endpoints: [ {{ names: 's-[1-4]-ep', ports: '1', maestro_comm: true }} ] }}
  - {{ names: '{first_level}', hosts: '{hosts}', endpoints: [ {{ names: '{first_level}-ep', ports: '1', maestro_comm: true }} ] }}
  - {{ names: top, hosts: top, endpoints: [ {{ names: top-ep, ports: '1', maestro_comm: true }} ] }}
aggregators:
  - daemons: '{first_level}'
    peers: [ {{ endpoints: 's-[1-4]-ep', reconnect: 1s, updaters: [ {{ interval: 1s }} ] }} ]
  - daemons: top
    peers: [ {{ endpoints: '{first_level}-ep', reconnect: 1s, updaters: [ {{ interval: 1s }} ] }} ]
"
        );
        Arc::new(spec::read_cluster("effective.yaml", &yaml).0.unwrap())
    }

    #[test]
    fn an_aggregator_that_left_stays_until_it_has_no_work_and_so_does_the_way_up() {
        let (before, configured) = (cluster("a-[1-3]"), cluster("a-[1-2]"));
        let (busy, leaving) = effective(&configured, &Site::of(before), &|name| *name == "a-3");
        assert_eq!(leaving, ["a-3".into()].into());
        assert_eq!(busy.groups[&Name::from("a-[1-2]")].aggregators, ["a-1", "a-2", "a-3"].map(Name::from));
        assert!(busy.groups[&Name::from("top")].producers.contains_key(&Name::from("a-3-ep")));
        assert!(busy.daemons.contains_key(&Name::from("a-3")));
        let idle = effective(&configured, &Site::of(busy), &|_| false);
        assert_eq!(idle, (configured, BTreeSet::new()));
    }

    #[test]
    fn a_group_that_left_as_a_whole_hands_nothing_over() {
        let before = cluster("a-[1-3]");
        let mut without = (*before).clone();
        without.groups.remove(&Name::from("a-[1-3]"));
        let without = Arc::new(without);
        assert_eq!(effective(&without, &Site::of(before), &|_| true), (without, BTreeSet::new()));
    }
}
