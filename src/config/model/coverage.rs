//! Evaluates the regular expressions of an updater to determine which producers and metric sets it covers.

use super::{MatchField, Updater, parse_share_name};
use crate::ldmsd::observation::{ObservedProducerSet, ObservedUpdater};
use crate::util::Name;
use crate::util::regex::Pattern;

/// The compiled producer and set expressions of an updater.
#[derive(Debug)]
pub(crate) struct Coverage {
    producers: ProducerCoverage,
    sets: SetCoverage,
}

impl Coverage {
    /// Returns `None` if an expression cannot be compiled.
    pub(crate) fn of(updater: &Updater) -> Option<Coverage> {
        let sets = updater.sets.iter().map(|set| (set.field.word(), set.regex.as_str()));
        Some(Coverage { producers: ProducerCoverage::of(&updater.producers)?, sets: SetCoverage::of(sets)? })
    }

    /// Returns whether the updater covers a producer.
    pub(crate) fn has(&self, producer: &Name) -> bool {
        self.producers.has(producer)
    }

    /// Returns whether the updater fetches a set, provided that it covers the set's producer.
    pub(crate) fn fetches(&self, set: &ObservedProducerSet) -> bool {
        self.sets.has(&set.instance, &set.schema)
    }

    /// Returns whether the updater may fetch a set of this schema, whatever its name.
    pub(crate) fn may_fetch_schema(&self, schema: &str) -> bool {
        !self.sets.instances.is_empty() || self.may_fetch("", schema)
    }

    /// Returns whether the updater may fetch a set. An unknown (empty) schema matches any schema expression.
    pub(crate) fn may_fetch(&self, instance: &str, schema: &str) -> bool {
        self.sets.has(instance, schema) || (schema.is_empty() && !self.sets.schemas.is_empty())
    }
}

#[derive(Debug)]
pub(crate) struct ProducerCoverage(Pattern);

impl ProducerCoverage {
    /// Returns `None` if an expression cannot be compiled.
    pub(crate) fn of(expressions: &[String]) -> Option<ProducerCoverage> {
        Pattern::any_of(expressions).map(ProducerCoverage)
    }

    /// Returns whether a producer is covered. An expression that matches a whole producer also covers its shares
    /// (producers that each collect a subset of its metric sets).
    pub(crate) fn has(&self, producer: &Name) -> bool {
        self.0.is_match(producer) || parse_share_name(producer).is_some_and(|(whole, _)| self.0.is_match(&whole))
    }
}

#[derive(Debug)]
pub(crate) struct SetCoverage {
    instances: Pattern,
    schemas: Pattern,
    has_all: bool,
}

impl SetCoverage {
    /// Returns the set coverage of an updater that exists on a daemon.
    pub(crate) fn of_observed(updater: &ObservedUpdater) -> Option<SetCoverage> {
        SetCoverage::of(updater.matches.iter().map(|(field, regex)| (field.as_str(), regex.as_str())))
    }

    /// Compiles a match list of (field, regular expression) pairs. An empty list covers all sets.
    fn of<'a>(matches: impl Iterator<Item = (&'a str, &'a str)>) -> Option<SetCoverage> {
        let (schemas, instances): (Vec<_>, Vec<_>) =
            matches.partition(|(field, _)| *field == MatchField::Schema.word());
        let compiled = |list: &[(&str, &str)]| Pattern::any_of(list.iter().map(|(_, regex)| *regex));
        Some(SetCoverage {
            has_all: schemas.is_empty() && instances.is_empty(),
            instances: compiled(&instances)?,
            schemas: compiled(&schemas)?,
        })
    }

    pub(crate) fn has(&self, instance: &str, schema: &str) -> bool {
        self.has_all || self.instances.is_match(instance) || self.schemas.is_match(schema)
    }
}
