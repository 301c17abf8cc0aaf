//! Finds the storage policies and updaters that match no metric set, and suggests the name that was probably intended.

use std::collections::BTreeSet;

use crate::config::model::{AggregatorGroup, Coverage, MatchField, StoragePolicy, Updater, schema_matcher};
use crate::config::yaml::diagnostic::nearest;
use crate::controller::finding::Finding;
use crate::ldmsd::Observation;
use crate::ldmsd::observation::{ObservedProducer, ObservedProducerSet};
use crate::report::catalog::metric_sets::{MatchedField, Mismatch, UpdaterMatchesNothing};
use crate::report::catalog::storage::StoragePolicyMatchesNothing;
use crate::util::regex::{self, Pattern, matches_any};
use crate::util::{Name, NameSet};

/// The maximum number of names that are searched for a similar one.
const MAX_CANDIDATES: usize = 1_000;

/// Returns a finding for each storage policy and updater of a group that matches nothing.
///
/// `observed` is the state of the group's aggregators that are up. `known_schemas` are all schemas seen in the cluster,
/// or `None` if there may be more. Nothing is found while the schema of a collected set is unknown.
pub(super) fn find(
    group: &AggregatorGroup,
    observed: &[&Observation],
    known_schemas: Option<BTreeSet<&str>>,
) -> Vec<Finding> {
    let producers: Vec<(&Name, &ObservedProducer)> = observed
        .iter()
        .flat_map(|observed| &observed.producers)
        .filter(|(_, producer)| !producer.sets.is_empty())
        .collect();
    let sets = || producers.iter().flat_map(|(_, producer)| &producer.sets);
    let schemas: BTreeSet<&str> = sets().map(|set| &*set.schema).collect();
    if schemas.is_empty() || schemas.contains("") {
        return Vec::new();
    }
    let known_schemas: Option<BTreeSet<&str>> = known_schemas.map(|known| known.union(&schemas).copied().collect());

    let mut findings = Vec::new();
    for policy in group.stores.values() {
        let mismatch = missing_producers(policy, group).or_else(|| missing_schema(policy, known_schemas.as_ref()?));
        let Some(mismatch) = mismatch else { continue };
        let unstored_sets = match (mismatch.field, mismatch.suggestion.as_deref()) {
            (MatchedField::Schema, Some(schema))
                if !group.stores.values().any(|other| schema_matcher(other)(schema)) =>
            {
                sets().filter(|set| *set.schema == *schema).count()
            }
            _ => 0,
        };
        let policy = policy.name.clone();
        let finding = Finding::new(move |all| StoragePolicyMatchesNothing {
            groups: all.places,
            policy: policy.clone(),
            mismatch: mismatch.clone(),
            unstored_sets: all.unstored_sets,
        });
        findings.push(finding.with_unstored_sets(unstored_sets));
    }
    for updater in &group.updaters {
        let Some(mismatch) = why_nothing_is_fetched(updater, group, &producers, &schemas) else { continue };
        let updater = updater.name.clone();
        findings.push(Finding::new(move |all| UpdaterMatchesNothing {
            groups: all.places,
            updater: updater.clone(),
            mismatch: mismatch.clone(),
        }));
    }
    findings
}

/// Returns a mismatch if a storage policy is restricted to producers that its group cannot have.
///
/// A producer of any name may still advertise itself. But an expression that ldmsd misreads, and that matches no current
/// producer, is not waiting for one.
fn missing_producers(policy: &StoragePolicy, group: &AggregatorGroup) -> Option<Mismatch> {
    let first_pattern = policy.producers.first()?;
    let names = group.producers.keys();
    let may_match = |pattern: &String| {
        (!group.listeners.is_empty() && regex::warnings(pattern).is_empty()) || matches_any(pattern, names.clone())
    };
    if policy.producers.iter().any(may_match) {
        return None;
    }
    Some(mismatch(MatchedField::Producer, first_pattern, names.map(Name::as_str)))
}

/// Returns a mismatch if a storage policy matches none of the schemas.
fn missing_schema(policy: &StoragePolicy, schemas: &BTreeSet<&str>) -> Option<Mismatch> {
    let explain = |wanted: &str| mismatch(MatchedField::Schema, wanted, schemas.iter().copied());
    if let Some(schema) = policy.schema.as_deref().filter(|schema| !has_variable(schema)) {
        return (!schemas.contains(schema)).then(|| explain(schema));
    }
    let pattern = policy.regex.as_deref().filter(|pattern| !has_variable(pattern))?;
    let regex = Pattern::new(pattern)?;
    (!schemas.iter().any(|schema| regex.is_match(schema))).then(|| explain(pattern))
}

/// Only the daemon knows the value of a variable.
fn has_variable(text: &str) -> bool {
    text.contains("${")
}

/// Returns `None` if an updater matches a metric set, or may match one later.
fn why_nothing_is_fetched(
    updater: &Updater,
    group: &AggregatorGroup,
    producers: &[(&Name, &ObservedProducer)],
    schemas: &BTreeSet<&str>,
) -> Option<Mismatch> {
    let coverage = Coverage::of(updater)?;
    let mut candidates: Vec<&ObservedProducerSet> = Vec::new();
    for (_, producer) in producers.iter().filter(|(name, _)| coverage.has(name)) {
        if producer.sets.iter().any(|set| coverage.fetches(set)) {
            return None;
        }
        candidates.extend(producer.sets.iter().take(MAX_CANDIDATES.saturating_sub(candidates.len())));
    }
    if candidates.is_empty() {
        // The updater's producers may be down, or may not have advertised themselves yet.
        if !group.listeners.is_empty() || group.producers.keys().any(|name| coverage.has(name)) {
            return None;
        }
        let names = group.producers.keys().map(Name::as_str);
        return Some(mismatch(MatchedField::Producer, updater.producers.first()?, names));
    }
    let wanted = updater.sets.first()?;
    let (field, names) = match wanted.field {
        MatchField::Schema => (MatchedField::Schema, schemas.clone()),
        MatchField::Instance => (MatchedField::Instance, candidates.iter().map(|set| set.instance.as_str()).collect()),
    };
    Some(mismatch(field, &wanted.regex, names.into_iter()))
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
    use std::collections::BTreeMap;

    use super::*;
    use crate::config::model::SetMatch;
    use crate::controller::fakes::{cluster, producer};
    use crate::controller::finding::FindingTotals;
    use crate::ldmsd::observation::SetState;

    /// Changes a group whose aggregator collects meminfo and loadavg, and returns its findings of type `T`.
    fn findings_after<T: Clone + 'static>(change: impl FnOnce(&mut AggregatorGroup)) -> Vec<T> {
        let mut group = cluster(3, 1).groups.values().next().unwrap().clone();
        change(&mut group);
        let set = |schema: &str| ObservedProducerSet {
            instance: format!("s/{schema}"),
            schema: schema.into(),
            state: SetState::Ready,
        };
        let collected = ObservedProducer { sets: vec![set("meminfo"), set("loadavg")], ..producer(true, 0, 0) };
        let producers = BTreeMap::from([("s-1-ep".into(), collected)]);
        let observed = Observation { producers, ..Observation::default() };
        let details =
            |finding: &Finding| finding.condition(FindingTotals::default()).details.get::<T>().unwrap().clone();
        find(&group, &[&observed], Some(BTreeSet::new())).iter().map(details).collect()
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
