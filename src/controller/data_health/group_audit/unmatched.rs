//! Finds the storage policies and updaters that match no metric set, and suggests the name that was probably intended.

use std::collections::BTreeSet;

use super::schemas::Schemas;
use crate::config::model::{AggregatorGroup, Coverage, MatchField, SetMatch, StoragePolicy, Updater, schema_matcher};
use crate::config::yaml::diagnostic::nearest;
use crate::controller::facts::finding::Finding;
use crate::report::catalog::metric_sets::{BlindSpot, MatchedField, Mismatch, UpdaterMatchesNothing};
use crate::report::catalog::storage::StoragePolicyMatchesNothing;
use crate::util::HasVariable;
use crate::util::regex::{self, Pattern, matches_any};
use crate::util::{Name, NameSet};

/// The maximum number of names that are searched for a similar one.
const MAX_CANDIDATES: usize = 1_000;

pub(super) struct OfferedSet<'a> {
    pub(super) name: &'a str,
    pub(super) schema: &'a str,
    pub(super) producer: &'a Name,
}

/// The metric sets that a group is offered now, and those that it may be offered later.
pub(super) struct Supply<'a> {
    pub(super) group: &'a AggregatorGroup,
    pub(super) offered: Vec<OfferedSet<'a>>,
    /// Takes the name of a set, and returns its sampler if the set has reached the group.
    pub(super) sampler_of: &'a dyn Fn(&str) -> Option<Name>,
    /// Visits all daemons, so it is called only if the offered sets leave a doubt.
    pub(super) schemas: &'a dyn Fn() -> &'a Schemas<'a>,
    /// Takes an expression, and returns whether a producer that it matches may still advertise itself.
    pub(super) may_advertise: &'a dyn Fn(&str) -> bool,
}

impl Supply<'_> {
    /// Returns a finding for each storage policy and updater that matches nothing, or that cannot be checked.
    pub(super) fn findings(&self) -> Vec<Finding> {
        let mut schemas = BTreeSet::new();
        schemas.extend(self.offered.iter().map(|set| set.schema));
        let policies = self.group.stores.values().filter_map(|policy| self.check_policy(policy, &schemas));
        policies.chain(self.group.updaters.iter().filter_map(|updater| self.check_updater(updater, &schemas))).collect()
    }

    fn check_policy(&self, policy: &StoragePolicy, offered: &BTreeSet<&str>) -> Option<Finding> {
        let selector = policy.schema.as_deref().or(policy.regex.as_deref())?;
        let subject = || format!("storage policy {}", policy.name);
        if selector.has_variable() || (policy.schema.is_none() && Pattern::new(selector).is_none()) {
            return Some(Finding::unverified(subject(), BlindSpot::Expression, NameSet::default()));
        }
        let matches = schema_matcher(policy);
        if let Some(mismatch) = self.missing_producers(policy) {
            return Some(self.unmatched_policy(policy, mismatch, Some(&matches)));
        }
        if offered.iter().any(|schema| matches(schema)) {
            return None;
        }
        let schemas = (self.schemas)();
        if schemas.known.iter().any(|schema| matches(schema)) {
            return None;
        }
        let sources = schemas.possible_sources(selector);
        if !sources.is_empty() {
            return Some(Finding::unverified(subject(), BlindSpot::NoSetsYet, sources));
        }
        let mismatch = mismatch(MatchedField::Schema, selector, schemas.known.union(offered).copied());
        Some(match mismatch.suggestion.clone() {
            Some(suggestion) => self.unmatched_policy(policy, mismatch, Some(&|schema| schema == suggestion)),
            None => self.unmatched_policy(policy, mismatch, None),
        })
    }

    /// Describes a policy that matches nothing, with the samplers whose sets no policy stores. `is_intended` selects
    /// the schemas that the policy was probably written for, if that can be told.
    fn unmatched_policy(
        &self,
        policy: &StoragePolicy,
        mismatch: Mismatch,
        is_intended: Option<&dyn Fn(&str) -> bool>,
    ) -> Finding {
        let others = self.group.stores.values().filter(|other| other.name != policy.name);
        let others: Vec<_> = others.map(schema_matcher).collect();
        let unstored = self.offered.iter().filter(|set| {
            is_intended.is_none_or(|is_intended| is_intended(set.schema))
                && !others.iter().any(|stores| stores(set.schema))
        });
        let samplers: Vec<Name> = unstored.filter_map(|set| (self.sampler_of)(set.name)).collect();
        let policy = policy.name.clone();
        let finding = Finding::new(move |all| StoragePolicyMatchesNothing {
            groups: all.places,
            policy: policy.clone(),
            mismatch: mismatch.clone(),
            unstored_sets: all.unstored_sets,
            samplers: all.objects,
        });
        finding
            .with_unstored_sets(if is_intended.is_some() { samplers.len() } else { 0 })
            .with_objects(samplers.into_iter().collect())
    }

    /// Returns a mismatch if a storage policy is restricted to producers that its group cannot have. An expression that
    /// ldmsd misreads is not waiting for an advertisement.
    fn missing_producers(&self, policy: &StoragePolicy) -> Option<Mismatch> {
        let first_pattern = policy.producers.first()?;
        let names = self.group.producers.keys();
        let may_match = |pattern: &String| {
            matches_any(pattern, names.clone())
                || (regex::warnings(pattern).is_empty() && (self.may_advertise)(pattern))
        };
        if policy.producers.iter().any(may_match) {
            return None;
        }
        Some(mismatch(MatchedField::Producer, first_pattern, names.map(Name::as_str)))
    }

    fn check_updater(&self, updater: &Updater, offered: &BTreeSet<&str>) -> Option<Finding> {
        let name = updater.name.clone();
        let Some(coverage) = Coverage::of(updater) else {
            return Some(Finding::unverified(format!("updater {name}"), BlindSpot::Expression, NameSet::default()));
        };
        let mismatch = self.why_nothing_is_fetched(updater, &coverage, offered)?;
        Some(Finding::new(move |all| UpdaterMatchesNothing {
            groups: all.places,
            updater: name.clone(),
            mismatch: mismatch.clone(),
        }))
    }

    /// Returns `None` if an updater matches a metric set, or may match one later.
    fn why_nothing_is_fetched(
        &self,
        updater: &Updater,
        coverage: &Coverage,
        offered: &BTreeSet<&str>,
    ) -> Option<Mismatch> {
        let candidates = || self.offered.iter().filter(|set| coverage.has(set.producer));
        if candidates().any(|set| coverage.may_fetch(set.name, set.schema)) {
            return None;
        }
        if candidates().next().is_none() {
            // The updater's producers may be down, or may not have advertised themselves yet.
            let names = self.group.producers.keys();
            if names.clone().any(|name| coverage.has(name))
                || updater.producers.iter().any(|pattern| (self.may_advertise)(pattern))
            {
                return None;
            }
            return Some(mismatch(MatchedField::Producer, updater.producers.first()?, names.map(Name::as_str)));
        }
        let schemas = (self.schemas)();
        let may_appear = |wanted: &SetMatch| match wanted.field {
            MatchField::Instance => schemas.awaits_sets,
            MatchField::Schema => {
                schemas.known.iter().any(|schema| coverage.may_fetch("", schema))
                    || !schemas.possible_sources(&wanted.regex).is_empty()
            }
        };
        let wanted = updater.sets.first().filter(|_| !updater.sets.iter().any(may_appear))?;
        Some(match wanted.field {
            MatchField::Schema => mismatch(MatchedField::Schema, &wanted.regex, offered.iter().copied()),
            MatchField::Instance => mismatch(MatchedField::Instance, &wanted.regex, candidates().map(|set| set.name)),
        })
    }
}

/// Describes a pattern that matches nothing, with the name that was probably intended, or otherwise the existing names.
fn mismatch<'a>(field: MatchedField, pattern: &str, existing: impl Iterator<Item = &'a str>) -> Mismatch {
    let existing: Vec<&str> = existing.take(MAX_CANDIDATES).collect();
    let literal = pattern.trim_start_matches('^').trim_end_matches('$').replace(".*", "").replace('\\', "");
    let completion = existing.iter().copied().find(|name| !literal.is_empty() && name.starts_with(&literal));
    let suggestion = completion.or_else(|| nearest(&literal, existing.iter().copied())).map(str::to_owned);
    let existing =
        if suggestion.is_some() { NameSet::default() } else { existing.into_iter().map(Name::from).collect() };
    Mismatch { field, pattern: pattern.to_owned(), suggestion, existing }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::controller::facts::finding::FindingTotals;
    use crate::controller::fakes::cluster;

    /// Changes a group whose aggregator collects meminfo and loadavg, and returns its findings of type `T`.
    fn findings_after<T: Clone + 'static>(change: impl FnOnce(&mut AggregatorGroup)) -> Vec<T> {
        let mut group = cluster(3, 1).groups.values().next().unwrap().clone();
        change(&mut group);
        let (producer, schemas) = (Name::from("s-1-ep"), Schemas::default());
        let offered =
            ["meminfo", "loadavg"].map(|schema| OfferedSet { name: schema, schema, producer: &producer }).into();
        let supply =
            Supply { group: &group, offered, sampler_of: &|_| None, schemas: &|| &schemas, may_advertise: &|_| false };
        let details = |finding: &Finding| finding.condition(FindingTotals::default()).details.get::<T>().cloned();
        supply.findings().iter().filter_map(details).collect()
    }

    fn storing(schema: Option<&str>, regex: Option<&str>) -> Vec<Mismatch> {
        let findings: Vec<StoragePolicyMatchesNothing> = findings_after(|group| {
            let policy = StoragePolicy {
                name: "load".into(),
                plugin: "csv".into(),
                schema: schema.map(str::to_owned),
                regex: regex.map(str::to_owned),
                ..StoragePolicy::default()
            };
            group.stores.insert("load".into(), policy);
        });
        findings.into_iter().map(|finding| finding.mismatch).collect()
    }

    fn updating(producers: &str, field: MatchField, regex: &str) -> Vec<Mismatch> {
        let findings: Vec<UpdaterMatchesNothing> = findings_after(|group| {
            group.updaters[0].producers = vec![producers.to_owned()];
            group.updaters[0].sets = vec![SetMatch { regex: regex.into(), field }];
        });
        findings.into_iter().map(|finding| finding.mismatch).collect()
    }

    fn mistyped(field: MatchedField, pattern: &str, suggestion: &str) -> Mismatch {
        Mismatch { field, pattern: pattern.into(), suggestion: Some(suggestion.into()), existing: NameSet::default() }
    }

    #[test]
    fn policy_for_a_missing_schema_gets_a_suggestion() {
        assert_eq!(storing(Some("laodavg"), None), [mistyped(MatchedField::Schema, "laodavg", "loadavg")]);
        let existing = ["loadavg", "meminfo"].map(Name::from).into_iter().collect();
        let unknown = Mismatch { field: MatchedField::Schema, pattern: "vmstat".into(), suggestion: None, existing };
        assert_eq!(storing(Some("vmstat"), None), [unknown]);
        assert_eq!(storing(None, Some("^memnfo.*")), [mistyped(MatchedField::Schema, "^memnfo.*", "meminfo")]);
        assert_eq!(storing(Some("loadavg"), None), []);
        assert_eq!(storing(None, Some("avg$")), []);
        assert_eq!(storing(Some("${S}"), None), []);
    }

    #[test]
    fn updater_that_matches_nothing_gets_a_suggestion() {
        assert_eq!(updating(".*", MatchField::Schema, "load"), []);
        let schema = mistyped(MatchedField::Schema, "laodavg", "loadavg");
        assert_eq!(updating(".*", MatchField::Schema, "laodavg"), [schema]);
        let producer = mistyped(MatchedField::Producer, "^t-1-ep$", "s-1-ep");
        assert_eq!(updating("^t-1-ep$", MatchField::Instance, ".*"), [producer]);
        assert_eq!(updating("^s-2-ep$", MatchField::Schema, "x"), [], "that producer may be down");
    }
}
