//! Groups the metric sets that an aggregator is offered for one storage policy by their lists of metrics.

use std::collections::{BTreeMap, BTreeSet};

use crate::controller::facts::metric_lists::Shape;
use crate::ldmsd::observation::ObservedProducerSet;
use crate::util::Name;

type SetsByProducer<'a> = BTreeMap<&'a Name, Vec<(&'a str, Option<Shape>)>>;

#[derive(Debug, Default)]
pub(super) struct Offers<'a> {
    /// By digest.
    pub(super) lists: BTreeMap<u64, List<'a>>,
    /// In the order in which a starting policy meets them.
    pub(super) ready: SetsByProducer<'a>,
    pub(super) unready: SetsByProducer<'a>,
}

/// The offered sets with one digest.
#[derive(Debug, Default)]
pub(super) struct List<'a> {
    pub(super) sets: Vec<&'a str>,
    pub(super) shapes: BTreeSet<Shape>,
}

impl<'a> Offers<'a> {
    pub(super) fn shapes(&self) -> Vec<Shape> {
        self.lists.values().flat_map(|list| &list.shapes).copied().collect()
    }

    /// `sets` must be in the order in which the daemon reports them.
    pub(super) fn of(
        sets: impl Iterator<Item = (&'a Name, &'a ObservedProducerSet)>,
        shape_of: impl Fn(&str) -> Option<Shape>,
    ) -> Offers<'a> {
        let mut offers = Offers::default();
        for (producer, set) in sets {
            let shape = shape_of(&set.instance);
            if let Some(shape) = shape {
                let list = offers.lists.entry(shape.digest).or_default();
                list.sets.push(&set.instance);
                list.shapes.insert(shape);
            }
            let sets = if set.state.is_ready() { &mut offers.ready } else { &mut offers.unready };
            sets.entry(producer).or_default().push((&set.instance, shape));
        }
        offers
    }

    /// Returns the ready sets whose list is unknown.
    pub(super) fn unknown(&self) -> impl Iterator<Item = &'a str> {
        self.ready.values().flatten().filter(|(_, shape)| shape.is_none()).map(|(set, _)| *set)
    }

    /// Returns the producers that have a ready set with a list, each with the first such set.
    pub(super) fn sources(&self, digest: u64) -> impl Iterator<Item = (&'a Name, &'a str)> {
        first_with(&self.ready, digest)
    }

    /// Like [`Self::sources`], for the sets that would become the first ready one if they were looked up now.
    pub(super) fn unready_sources(&self, digest: u64) -> impl Iterator<Item = (&'a Name, &'a str)> {
        first_with(&self.unready, digest).filter(|(from, set)| self.first_ready(from).is_none_or(|first| *set < first))
    }

    /// Returns the set to which a policy for this producer alone would bind now.
    pub(super) fn first_ready(&self, producer: &Name) -> Option<&'a str> {
        Some(self.ready.get(producer)?.first()?.0)
    }

    /// Returns the list to which a policy for this producer alone has bound, given the shapes that it may have taken.
    pub(super) fn bound_list(&self, producer: &Name, may_be: impl Fn(Shape) -> bool) -> Option<u64> {
        let mut ready = self.ready.get(producer)?.iter().map(|(_, shape)| *shape);
        // Sets are also looked up in this order, except for the one that a temporary updater has taken first.
        Some(ready.find(|shape| shape.is_none_or(&may_be))??.digest)
    }
}

fn first_with<'a>(sets: &SetsByProducer<'a>, digest: u64) -> impl Iterator<Item = (&'a Name, &'a str)> {
    sets.iter().filter_map(move |(producer, sets)| {
        let (set, _) = sets.iter().find(|(_, shape)| shape.is_some_and(|shape| shape.digest == digest))?;
        Some((*producer, *set))
    })
}
