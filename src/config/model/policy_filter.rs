//! Decides which metric sets a storage policy matches.

use super::StoragePolicy;
use crate::util::regex::Pattern;

/// The schema and producer conditions of a storage policy. An invalid regular expression matches nothing.
pub(crate) struct PolicyFilter<'a> {
    schema: SchemaFilter<'a>,
    /// `None` if the policy accepts all producers.
    producers: Option<Vec<Pattern>>,
}

enum SchemaFilter<'a> {
    Exact(&'a str),
    Pattern(Pattern),
    Nothing,
}

impl<'a> PolicyFilter<'a> {
    /// Compiles the conditions of a policy. `schema` takes precedence over `regex`.
    pub(crate) fn new(schema: Option<&'a str>, regex: Option<&str>, producers: &[String]) -> PolicyFilter<'a> {
        let schema = match (schema, regex) {
            (Some(schema), _) => SchemaFilter::Exact(schema),
            (None, Some(regex)) => Pattern::new(regex).map_or(SchemaFilter::Nothing, SchemaFilter::Pattern),
            (None, None) => SchemaFilter::Nothing,
        };
        if producers.is_empty() {
            return PolicyFilter { schema, producers: None };
        }
        let patterns = producers.iter().filter_map(|pattern| Pattern::new(pattern)).collect();
        PolicyFilter { schema, producers: Some(patterns) }
    }

    pub(crate) fn matches(&self, schema: &str, producer: &str) -> bool {
        self.matches_schema(schema) && self.matches_producer(producer)
    }

    pub(super) fn matches_schema(&self, schema: &str) -> bool {
        match &self.schema {
            SchemaFilter::Exact(name) => *name == schema,
            SchemaFilter::Pattern(regex) => regex.is_match(schema),
            SchemaFilter::Nothing => false,
        }
    }

    pub(super) fn matches_producer(&self, producer: &str) -> bool {
        self.producers.as_ref().is_none_or(|patterns| patterns.iter().any(|regex| regex.is_match(producer)))
    }
}

/// Returns a predicate for the schemas that a storage policy matches. Variables in the policy are not expanded, because
/// only the daemon knows their values.
pub(crate) fn schema_matcher(policy: &StoragePolicy) -> impl Fn(&str) -> bool {
    let filter = PolicyFilter::new(policy.schema.as_deref(), policy.regex.as_deref(), &[]);
    move |schema| filter.matches_schema(schema)
}
