//! Finds the updaters and storage policies of one group that apply to a metric set. A group can have thousands.

use foldhash::HashMap;

use super::SetIdentity;
use crate::config::model::{AggregatorGroup, Coverage, PolicyFilter, Updater};
use crate::util::Name;
use crate::util::regex::PrefixIndex;

#[derive(Default)]
pub(super) struct GroupRules<'a> {
    /// The coverage is `None` for an updater that only ldmsd can evaluate.
    updaters: Vec<(&'a Updater, Option<Coverage>)>,
    updaters_by_producer: PrefixIndex,
    /// In the order of their names.
    pub(super) policies: Vec<(&'a Name, PolicyFilter<'a>)>,
    /// The policies that have `producers`.
    policies_by_producer: PrefixIndex,
    /// The other policies. The key `None` has those with a `regex`.
    policies_by_schema: HashMap<Option<&'a str>, Vec<usize>>,
    /// The members, grouped by how downstream daemons treat them. Most groups have one such class.
    pub(super) classes: Vec<Vec<&'a Name>>,
}

impl<'a> GroupRules<'a> {
    pub(super) fn of(group: &'a AggregatorGroup) -> GroupRules<'a> {
        let mut rules = GroupRules::default();
        let everything = [".*".to_owned()];
        for (index, updater) in group.updaters.iter().enumerate() {
            let coverage = Coverage::of(updater);
            rules.updaters_by_producer.add(index, if coverage.is_some() { &updater.producers } else { &everything });
            rules.updaters.push((updater, coverage));
        }
        for (index, (name, policy)) in group.stores.iter().enumerate() {
            let schema = policy.schema.as_deref();
            if policy.producers.is_empty() {
                rules.policies_by_schema.entry(schema).or_default().push(index);
            }
            rules.policies_by_producer.add(index, &policy.producers);
            rules.policies.push((name, PolicyFilter::new(schema, policy.regex.as_deref(), &policy.producers)));
        }
        rules
    }

    /// Returns the indexes of the updaters that may cover a producer.
    fn covering(&self, producer: &Name) -> impl Iterator<Item = usize> {
        let covers = |index: &usize| self.updaters[*index].1.as_ref().is_none_or(|coverage| coverage.has(producer));
        self.updaters_by_producer.candidates(producer).into_iter().filter(covers)
    }

    /// Returns the updaters that may fetch a set from a producer. `None` is a set whose name is unknown.
    pub(super) fn selecting(
        &self,
        producer: &Name,
        set: Option<SetIdentity<'_>>,
    ) -> impl Iterator<Item = &(&'a Updater, Option<Coverage>)> {
        self.covering(producer).map(|index| &self.updaters[index]).filter(move |(_, coverage)| {
            coverage.as_ref().zip(set).is_none_or(|(coverage, set)| coverage.may_fetch(set.name, set.schema))
        })
    }

    pub(super) fn fetches(&self, producer: &Name, set: SetIdentity<'_>) -> bool {
        self.selecting(producer, Some(set)).next().is_some()
    }

    /// Returns the policies that match the sets of a schema from a producer.
    pub(super) fn storing<'s>(&'s self, producer: &'s Name, schema: &'s str) -> impl Iterator<Item = &'a Name> {
        let by_schema = [Some(schema), None].into_iter().filter_map(|key| self.policies_by_schema.get(&key));
        let candidates = by_schema.flatten().copied().chain(self.policies_by_producer.candidates(producer));
        let candidates = candidates.map(|index| &self.policies[index]);
        candidates.filter(move |(_, policy)| policy.matches(schema, producer)).map(|(name, _)| *name)
    }

    pub(super) fn stores(&self, producer: &Name, schema: &str) -> bool {
        self.storing(producer, schema).next().is_some()
    }

    /// Returns the updaters that cover a producer, and the policies that select it by `producers`.
    pub(super) fn treatment_of(&self, producer: &Name) -> (Vec<usize>, Vec<usize>) {
        let mut policies = self.policies_by_producer.candidates(producer);
        policies.retain(|index| self.policies[*index].1.matches_producer(producer));
        (self.covering(producer).collect(), policies)
    }
}
