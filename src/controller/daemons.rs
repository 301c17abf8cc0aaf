//! Keeps the daemons of this instance, and what other instances publish of theirs.

use std::collections::{BTreeMap, BTreeSet};

use super::daemon::Reconciler;
use super::view::{DaemonView, DaemonViews, Health, SourceView};
use crate::desired::{Site, note_what_left};
use crate::ldmsd::Observation;
use crate::notation::Name;

/// All daemons that something is known of.
#[derive(Debug, Default)]
pub(super) struct Daemons {
    /// Those that this instance talks to. Boxed, since half of the room in such a map is empty.
    pub(super) own: BTreeMap<Name, Box<Reconciler>>,
    /// Samplers of other instances, as these publish them.
    reported: BTreeMap<Name, DaemonView>,
}

impl Daemons {
    /// The configuration has changed: notes for each daemon what it had and has to be pruned, and forgets what was
    /// published of others that have left it.
    pub(super) fn reconfigure(&mut self, before: &Site, after: &Site) {
        let to_prune = self.own.iter_mut().map(|(name, daemon)| (name, &mut daemon.to_prune));
        note_what_left(before, after, to_prune);
        self.own.values_mut().for_each(|daemon| daemon.reconfigure(before, after));
        self.reported.retain(|daemon, _| after.cluster.daemons.contains_key(daemon));
    }

    /// Takes over what another instance publishes of a sampler, and returns what that had published before.
    pub(super) fn report(&mut self, daemon: &Name, source: SourceView) -> Option<SourceView> {
        let health = if source.down.is_some() { Health::Down } else { Health::Up };
        let view = DaemonView { health, source, ..DaemonView::default() };
        self.reported.insert(daemon.clone(), view).map(|before| before.source)
    }

    /// The sets that an aggregator has shown of some producers, by name, each with its schema.
    pub(super) fn sets_on(&self, aggregator: &Name, producers: &BTreeSet<Name>) -> BTreeMap<String, String> {
        let found = producers.iter().filter_map(|producer| self.observed(aggregator)?.producers.get(producer));
        found.flat_map(|found| &found.sets).map(|set| (set.instance.clone(), set.schema.to_string())).collect()
    }
}

/// The aggregators that may collect from a daemon, each with the name that the daemon has there as a producer.
pub(super) fn collectors<'a>(site: &'a Site, daemon: &Name) -> impl Iterator<Item = (&'a Name, &'a Name)> + use<'a> {
    site.relations.collected_by(daemon).iter().flat_map(|(group, producer)| {
        let group = site.cluster.groups.get(group).into_iter();
        group.flat_map(|group| &group.aggregators).map(move |aggregator| (aggregator, producer))
    })
}

impl DaemonViews for Daemons {
    fn of(&self, daemon: &Name) -> Option<&DaemonView> {
        self.own.get(daemon).map(|own| &own.view).or_else(|| self.reported.get(daemon))
    }

    fn observed(&self, daemon: &Name) -> Option<&Observation> {
        self.own.get(daemon).map(|own| &own.observed)
    }

    fn is_starting(&self, aggregator: &Name, producer: &Name) -> bool {
        self.own.get(aggregator).is_some_and(|own| own.is_starting(producer))
    }
}

/// The daemons that this instance connects to and configures, and whether it may act.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Shard {
    /// The daemons; `None` for all of them, as for a single maestro.
    pub daemons: Option<BTreeSet<Name>>,
    /// Without quorum or without etcd, this instance cannot know what the others do: it observes and sends nothing.
    pub is_suspended: bool,
}

impl Shard {
    pub fn has(&self, daemon: &Name) -> bool {
        self.daemons.as_ref().is_none_or(|daemons| daemons.contains(daemon))
    }
}
