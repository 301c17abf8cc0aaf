//! Requests for boosts: which metric sets an aggregator should fetch, and why.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::config::model::AggregatorGroup;
use crate::util::{Name, WallTime};

/// The schemas of some metric sets, by set name.
pub(crate) type SchemasBySet = BTreeMap<String, String>;

/// A request for a boost ([`crate::controller::first_fetch`]) on one aggregator.
#[derive(Debug)]
pub(crate) struct BoostRequest {
    pub(crate) aggregator: Name,
    pub(crate) producers: BTreeSet<Name>,
    /// The sets to fetch; empty for all sets of the producers.
    pub(crate) sets: Arc<SchemasBySet>,
    pub(crate) kind: BoostKind,
    /// The time up to which the old copies of the sets have served all ticks; `None` if that is in doubt, or if there
    /// were no old copies ([`crate::controller::first_fetch::served_ticks`]).
    pub(crate) served_until: Option<WallTime>,
}

impl BoostRequest {
    /// Divides the request into one for the whole producers and one for each share of a split sampler. A share is
    /// offered all sets of its sampler, and would keep any that it has looked up, so its request names its own sets.
    pub(crate) fn within_shares(&self, group: &AggregatorGroup) -> Vec<BoostRequest> {
        let part = |producers, sets| BoostRequest { aggregator: self.aggregator.clone(), producers, sets, ..*self };
        let mut whole = BTreeSet::new();
        let mut of_shares = Vec::new();
        for producer in &self.producers {
            let Some(share) = group.producers.get(producer).and_then(|config| config.share.as_ref()) else {
                whole.insert(producer.clone());
                continue;
            };
            let mut sets = SchemasBySet::clone(&share.sets);
            sets.retain(|set, _| self.sets.is_empty() || self.sets.contains_key(set));
            if !sets.is_empty() {
                of_shares.push(part([producer.clone()].into(), Arc::new(sets)));
            }
        }
        let of_whole = (!whole.is_empty()).then(|| part(whole, Arc::clone(&self.sets)));
        of_whole.into_iter().chain(of_shares).collect()
    }
}

/// The reason for a boost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BoostKind {
    /// The sets arrive by a new path.
    Move,
    /// A new owner looks the sets up, while the previous one still delivers them.
    Overlap { doubles_messages: bool },
    /// The sets have reappeared.
    Return,
    /// The group is starting, and so are its sources.
    Start,
    /// Sets arrive by a new path, but their names are unknown.
    UnknownSets,
    /// The sets are not new, and the sample that they have missed is on offer. One tick fetches it.
    Refetch,
    /// The sets are not new. Their fetch tests a connection.
    Probe,
}

impl BoostKind {
    /// Returns whether the boost is complete once the sets that it can see have a sample.
    pub(crate) fn knows_its_sets(self) -> bool {
        matches!(self, BoostKind::Move | BoostKind::Overlap { .. } | BoostKind::Return | BoostKind::Refetch)
    }
}

/// Metric sets that have reappeared on an aggregator.
#[derive(Debug, Clone)]
pub(crate) struct ReturnedSets {
    pub(crate) sets: SchemasBySet,
    /// As in [`BoostRequest`].
    pub(crate) served_until: Option<WallTime>,
}

impl ReturnedSets {
    pub(crate) fn add_to(self, all: &mut Option<ReturnedSets>) {
        match all {
            Some(all) => {
                all.sets.extend(self.sets);
                all.served_until = all.served_until.min(self.served_until);
            }
            None => *all = Some(self),
        }
    }
}
