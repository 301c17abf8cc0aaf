//! Follows the metric sets of a daemon through the levels of aggregators.

use std::collections::BTreeSet;

use crate::controller::cluster::views::DaemonViews;
use crate::desired::IndexedCluster;
use crate::util::Name;

/// Which aggregators of a group count as collecting a producer.
#[derive(Clone, Copy)]
pub(crate) enum Edges<'a> {
    /// All of them, because each may.
    Configured,
    /// Its owner, whether that is connected or not.
    Planned(&'a dyn Owners),
    /// Those that are up, and have started it.
    Running(&'a dyn DaemonViews),
}

/// The owners of producers, by the plans of this maestro instance.
pub(crate) trait Owners {
    fn owner_of(&self, group: &Name, producer: &Name) -> Option<&Name>;

    fn owned_by(&self, aggregator: &Name) -> Vec<&Name>;
}

/// One step downstream: `aggregator` collects from `upstream`, under the name `producer`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Hop<'a> {
    pub(crate) upstream: &'a Name,
    pub(crate) aggregator: &'a Name,
    pub(crate) producer: &'a Name,
}

impl Hop<'_> {
    /// Returns whether the hop leads to a higher level. Following such hops never leads in a circle.
    pub(crate) fn ascends(&self, site: &IndexedCluster) -> bool {
        let level = |daemon: &Name| site.relations.group_of(daemon).map(|group| site.relations.level_of(group));
        level(self.aggregator) > level(self.upstream)
    }
}

/// Returns the hops of all levels downstream of a daemon, as far as they are ones to `follow`. Each hop comes after one
/// that leads to its `upstream`.
pub(crate) fn walk<'a>(
    site: &'a IndexedCluster,
    daemon: &'a Name,
    edges: Edges<'a>,
    follow: impl Fn(&Hop<'a>) -> bool,
) -> Vec<Hop<'a>> {
    let mut found = Vec::new();
    let mut reached = BTreeSet::from([daemon]);
    let mut pending = vec![daemon];
    while let Some(upstream) = pending.pop() {
        for hop in hops_from(site, upstream, edges).filter(&follow) {
            found.push(hop);
            if reached.insert(hop.aggregator) {
                pending.push(hop.aggregator);
            }
        }
    }
    found
}

/// Returns the hops from a daemon to the next level.
pub(crate) fn hops_from<'a>(
    site: &'a IndexedCluster,
    upstream: &'a Name,
    edges: Edges<'a>,
) -> impl Iterator<Item = Hop<'a>> {
    site.relations.collected_by(upstream).iter().flat_map(move |(group, producer)| {
        let is_edge = move |aggregator: &&Name| match edges {
            Edges::Configured => true,
            Edges::Planned(owners) => owners.owner_of(group, producer) == Some(aggregator),
            Edges::Running(views) => views.running(aggregator, producer).is_some(),
        };
        let members = site.cluster.groups.get(group).into_iter().flat_map(|group| &group.aggregators);
        members.filter(is_edge).map(move |aggregator| Hop { upstream, aggregator, producer })
    })
}

/// Returns the aggregators that may collect from a daemon, each with the daemon's producer name on that aggregator.
pub(crate) fn collectors<'a>(
    site: &'a IndexedCluster,
    daemon: &Name,
) -> impl Iterator<Item = (&'a Name, &'a Name)> + use<'a> {
    site.relations.collected_by(daemon).iter().flat_map(|(group, producer)| {
        let group = site.cluster.groups.get(group).into_iter();
        group.flat_map(|group| &group.aggregators).map(move |aggregator| (aggregator, producer))
    })
}
