//! Decides whether an updater with `mode: push` gets samples.
//!
//! Such an updater waits until the owner of a metric set pushes it. Aggregators do. Of the sampler plugins of LDMS,
//! only `test_sampler` does.

use super::{Cluster, Coverage, Relations, Updater, UpdaterMode};
use crate::util::Name;

/// Ordered from the best to the worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Pushing {
    /// The updater has another mode, or collects only from aggregators.
    Harmless,
    /// A plugin of the site may push, or another updater may fetch the sets.
    Unknown,
    Never,
}

impl Cluster {
    /// Judges an updater of `group` by the worst of its samplers. The updaters must be resolved for the daemons.
    pub(crate) fn pushing(&self, relations: &Relations, group: &Name, updater: &Updater) -> Pushing {
        let Some(members) = self.groups.get(group).filter(|_| updater.mode == UpdaterMode::Push) else {
            return Pushing::Harmless;
        };
        let own = Coverage::of(updater);
        let others = members.updaters.iter().filter(|other| other.mode != UpdaterMode::Push);
        let others: Vec<Option<Coverage>> = others.map(Coverage::of).collect();
        // The name of an advertised producer is not known yet.
        let may_cover = |coverage: &Option<Coverage>, producer: Option<&Name>| {
            coverage.as_ref().zip(producer).is_none_or(|(coverage, producer)| coverage.has(producer))
        };
        let never_pushes = |daemon: &Name| {
            let mut plugins = relations.plugins_of(self, daemon).filter(|plugin| plugin.makes_sets());
            plugins.any(|plugin| plugin.library().is_standard() && plugin.plugin != "test_sampler")
        };
        let peers = members.producers.values().map(|producer| (&producer.daemon, Some(&producer.name)));
        let sources = peers.chain(relations.daemons_advertising_to(group).map(|daemon| (daemon, None)));
        let samplers =
            sources.filter(|(daemon, producer)| relations.group_of(daemon).is_none() && may_cover(&own, *producer));
        let judge = |(daemon, producer)| {
            let is_fetched = others.iter().any(|other| may_cover(other, producer));
            if never_pushes(daemon) && !is_fetched { Pushing::Never } else { Pushing::Unknown }
        };
        samplers.map(judge).max().unwrap_or(Pushing::Harmless)
    }
}
