//! Indexes the samplers' reports by schema: which lists of metrics the cluster has, and which set has which.
//!
//! Nearly every schema has one list, and then costs one entry. Its sets are indexed by name only once a store asks.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::sampler_report::{SamplerReport, SetReport};
use crate::ldmsd::status::SetInfo;
use crate::util::Name;

/// The properties of a set's metrics that a directory reports.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Shape {
    pub digest: u64,
    /// Instances of earlier releases do not publish this number, or the next.
    pub count: Option<u32>,
    /// `None` if lists make it vary.
    pub row_bytes: Option<u64>,
}

impl Shape {
    pub(crate) fn of_report(set: &SetReport) -> Option<Shape> {
        Some(Shape { digest: set.metrics?, count: set.metric_count, row_bytes: set.row_bytes })
    }

    /// Returns whether a policy that reports these metrics may have taken them from such a set. `names` are by digest.
    pub(crate) fn may_have(self, metrics: &[String], names: &BTreeMap<u64, Vec<String>>) -> bool {
        self.count.is_none_or(|count| count as usize == metrics.len())
            && names.get(&self.digest).is_none_or(|names| names == metrics)
    }

    /// Returns whether such a set crashes SOS if its schema is the first of a container.
    pub(crate) fn crashes_new_container(self) -> bool {
        self.count.is_some_and(|count| (192..=205).contains(&count))
    }

    pub(crate) fn of_entry(set: &SetInfo) -> Option<Shape> {
        let row_bytes = (set.heap_size_bytes == 0).then_some(set.data_size_bytes);
        Some(Shape { digest: set.metrics?, count: set.metric_count, row_bytes })
    }
}

#[derive(Debug, Default)]
pub(crate) struct MetricLists {
    schemas: BTreeMap<String, SchemaLists>,
    has_changed: bool,
}

/// The reported sets of one schema.
#[derive(Debug, Default)]
struct SchemaLists {
    counts: BTreeMap<Kind, usize>,
    /// The sets of the samplers that are up.
    by_name: OnceCell<HashMap<String, Shape>>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Kind {
    shape: Shape,
    plugin: Option<Name>,
}

impl MetricLists {
    /// Returns the shapes of a schema on the samplers that are up. A shape may occur more than once.
    pub(crate) fn shapes(&self, schema: &str) -> impl Iterator<Item = Shape> {
        self.kinds(schema).map(|kind| kind.shape)
    }

    /// Returns whether a schema has had sets, and none of the current ones has this shape.
    pub(crate) fn is_news(&self, schema: &str, shape: Shape) -> bool {
        self.schemas.contains_key(schema) && self.shapes(schema).all(|known| known != shape)
    }

    /// Returns the plugin instances that create the sets of a schema, each with the digest of its list.
    pub(crate) fn plugins(&self, schema: &str) -> impl Iterator<Item = (&Name, u64)> {
        self.kinds(schema).filter_map(|kind| Some((kind.plugin.as_ref()?, kind.shape.digest)))
    }

    /// Counts the sets of a schema that have a list.
    pub(crate) fn count(&self, schema: &str, digest: u64) -> usize {
        let counts = self.schemas.get(schema).into_iter().flat_map(|lists| &lists.counts);
        counts.filter(|(kind, _)| kind.shape.digest == digest).map(|(_, count)| count).sum()
    }

    fn kinds<'a>(&'a self, schema: &str) -> impl Iterator<Item = &'a Kind> + use<'a> {
        self.schemas.get(schema).into_iter().flat_map(|lists| lists.counts.keys())
    }

    /// Returns the shape of a set. `all` has the reports that are indexed.
    pub(crate) fn shape_of<'r>(
        &self,
        schema: &str,
        set: &str,
        all: impl Iterator<Item = &'r SamplerReport>,
    ) -> Option<Shape> {
        let index = || {
            let sets = all.filter(|report| report.is_up()).flat_map(SamplerReport::sets);
            let own = sets.filter(|(_, set)| set.schema == schema);
            own.filter_map(|(name, set)| Some((name, Shape::of_report(set)?))).collect()
        };
        self.schemas.get(schema)?.by_name.get_or_init(index).get(set).copied()
    }

    /// Returns whether a report has changed in a way that can matter to a store, since the last call.
    pub(crate) fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.has_changed)
    }

    /// Takes in a change of one sampler's report.
    pub(crate) fn replace(&mut self, before: Option<&SamplerReport>, after: Option<&SamplerReport>) {
        let (before, after) = (entries(before), entries(after));
        for (schema, set, kind) in before.difference(&after) {
            let Some(lists) = self.schemas.get_mut(*schema) else { continue };
            self.has_changed |= lists.remove(set.as_deref(), kind);
        }
        for (schema, set, kind) in after.difference(&before) {
            self.has_changed |= self.schemas.entry((*schema).to_owned()).or_default().add(set.as_deref(), kind);
        }
    }
}

/// Returns the schema, the name and the kind of each set of a sampler that is up. The sets of jobs have no name.
fn entries(report: Option<&SamplerReport>) -> BTreeSet<(&str, Option<String>, Kind)> {
    let Some(report) = report.filter(|report| report.is_up()) else { return BTreeSet::new() };
    let of_jobs = report.profile.job_sets.values().map(|set| (None, set));
    let sets = report.sets().map(|(name, set)| (Some(name), set)).chain(of_jobs);
    let kind = |set: &SetReport| Some(Kind { shape: Shape::of_report(set)?, plugin: set.plugin.clone() });
    sets.filter_map(|(name, set)| Some((set.schema.as_str(), name, kind(set)?))).collect()
}

impl SchemaLists {
    /// Returns whether a store may have to act.
    fn add(&mut self, set: Option<&str>, kind: &Kind) -> bool {
        let count = self.counts.entry(kind.clone()).or_default();
        *count += 1;
        let is_first = *count == 1;
        if let Some((by_name, set)) = self.by_name.get_mut().zip(set) {
            by_name.insert(set.to_owned(), kind.shape);
        }
        is_first || self.by_name.get().is_some()
    }

    /// Returns whether that was the last set of its kind.
    fn remove(&mut self, set: Option<&str>, kind: &Kind) -> bool {
        if let Some((by_name, set)) = self.by_name.get_mut().zip(set) {
            by_name.remove(set);
        }
        let Some(count) = self.counts.get_mut(kind) else { return false };
        *count -= 1;
        *count == 0 && self.counts.remove(kind).is_some()
    }
}
