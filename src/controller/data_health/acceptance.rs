//! Decides whether a storage policy accepts a metric set, from the metrics of both
//! ([`crate::ldmsd::operations::stores`]).

use std::collections::BTreeSet;

use super::StoreFault;
use crate::controller::facts::metric_lists::Shape;
use crate::ldmsd::decomposition::{Needs, Rules};
use crate::report::catalog::metric_sets::BlindSpot;
use crate::report::catalog::storage::MetricDifference;

/// The requirement that a metric set must meet for a running storage policy to store it.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Demand<'a> {
    /// Without a decomposition, a policy accepts only the digest of its first set, even if it lists `metrics`.
    FirstSet {
        metrics: &'a [String],
        origin: ListOrigin,
        digest: Option<u64>,
    },
    /// The decomposition that the policy has loaded.
    Decomposed {
        rules: &'a Rules,
        is_v44: bool,
    },
    UnknownDecomposition,
}

/// Where the metrics of a policy come from. ldmsd reports both kinds of list alike.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ListOrigin {
    Configuration,
    FirstSet,
    /// The configuration has no list, but maestro has not created the policy.
    Unknown,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Acceptance {
    Accepted,
    Unverified(BlindSpot),
    Refused(StoreFault, Option<MetricDifference>),
}

impl Acceptance {
    pub(crate) fn is_refused(&self) -> bool {
        matches!(self, Acceptance::Refused(..))
    }
}

impl Demand<'_> {
    /// `names` are the metrics of the set, if they have been read.
    pub(super) fn judge(self, shape: Shape, names: Option<&[String]>) -> Acceptance {
        match self {
            Demand::FirstSet { metrics, origin, digest } => judge_by_first_set(metrics, origin, digest, shape, names),
            Demand::Decomposed { rules, is_v44 } => judge_by_rules(rules, is_v44, shape.digest, names),
            Demand::UnknownDecomposition => Acceptance::Unverified(BlindSpot::LoadedDecomposition),
        }
    }
}

fn judge_by_first_set(
    metrics: &[String],
    origin: ListOrigin,
    digest: Option<u64>,
    shape: Shape,
    names: Option<&[String]>,
) -> Acceptance {
    let other_count = shape.count.filter(|count| !metrics.is_empty() && *count as usize != metrics.len());
    if let Some(of_sets) = other_count.filter(|_| origin == ListOrigin::FirstSet) {
        let difference = MetricDifference::Count { of_policy: metrics.len(), of_sets };
        return Acceptance::Refused(StoreFault::OtherMetrics, Some(difference));
    }
    let fault = if origin == ListOrigin::Configuration { StoreFault::NoSuchMetric } else { StoreFault::OtherMetrics };
    let by_name = has_all(metrics, names, fault);
    if by_name.is_refused() {
        return by_name;
    }
    if digest.is_some_and(|digest| digest != shape.digest) {
        return Acceptance::Refused(StoreFault::OtherMetrics, None);
    }
    match origin {
        ListOrigin::Configuration => by_name,
        // Either the policy was given a list, or its first set had other metrics.
        ListOrigin::Unknown if other_count.is_some() => Acceptance::Unverified(BlindSpot::MetricList),
        ListOrigin::Unknown | ListOrigin::FirstSet => Acceptance::Accepted,
    }
}

fn judge_by_rules(rules: &Rules, is_v44: bool, digest: u64, names: Option<&[String]>) -> Acceptance {
    let unverified = Acceptance::Unverified(BlindSpot::Decomposition);
    let judge = |needs: &Needs| match has_all(&needs.metrics, names, StoreFault::NoRows) {
        Acceptance::Accepted if needs.has_record_members || (needs.has_set_properties && is_v44) => unverified.clone(),
        acceptance => acceptance,
    };
    let is_accepted = |needs: &Needs| judge(needs) == Acceptance::Accepted;
    if let Some(needs) = rules.for_digest(digest) {
        return match judge(needs) {
            Acceptance::Accepted if !rules.matches.iter().all(is_accepted) => unverified,
            acceptance => acceptance,
        };
    }
    // Which of the other parts applies is unknown, so only their agreement counts.
    let others = || rules.matches.iter().chain(&rules.default);
    if others().all(|needs| judge(needs).is_refused()) {
        others().next().map_or(Acceptance::Refused(StoreFault::NoRows, None), judge)
    } else if rules.default.is_some() && !is_v44 && others().all(is_accepted) {
        Acceptance::Accepted
    } else {
        unverified
    }
}

fn has_all<'a>(
    needed: impl IntoIterator<Item = &'a String>,
    names: Option<&[String]>,
    fault: StoreFault,
) -> Acceptance {
    let present: BTreeSet<&String> = names.into_iter().flatten().collect();
    match needed.into_iter().find(|metric| !present.contains(metric)) {
        None => Acceptance::Accepted,
        Some(_) if names.is_none() => Acceptance::Unverified(BlindSpot::MetricNames),
        Some(metric) => Acceptance::Refused(fault, Some(MetricDifference::Lacks(metric.clone()))),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::ldmsd::decomposition::Decomposition;

    /// Judges a set with the one metric `Free` by a `flex` file that has this key.
    fn judge(key: &str, value: Value, is_v44: bool) -> Acceptance {
        let part = |source: &str| json!({ "type": "static", "rows": [{ "cols": [{ "src": source }] }] });
        let parts = json!({ "right": part("Free"), "wrong": part("Fre"), "named": part("M_schema") });
        let file = json!({ "type": "flex", "decomposition": parts, key: value });
        let rules = Decomposition::parse(&file.to_string()).rules.unwrap();
        Demand::Decomposed { rules: &rules, is_v44 }.judge(Shape::default(), Some(&["Free".to_owned()]))
    }

    #[test]
    fn set_is_refused_if_no_part_of_a_flex_file_can_give_it_rows() {
        let lacking = Acceptance::Refused(StoreFault::NoRows, Some(MetricDifference::Lacks("Fre".to_owned())));
        assert_eq!(judge("digest", json!({ "*": "wrong" }), false), lacking);
        assert_eq!(judge("default", json!(["right", "wrong"]), false), lacking);
        assert_eq!(judge("matches", json!([{ "apply": "wrong" }]), false), lacking);
        let other_digest = json!({ "00000000000000fFAB": "right" });
        assert_eq!(judge("digest", other_digest, false), Acceptance::Refused(StoreFault::NoRows, None));
    }

    #[test]
    fn parts_that_maestro_does_not_evaluate_are_unverified() {
        let unverified = Acceptance::Unverified(BlindSpot::Decomposition);
        assert_eq!(judge("matches", json!([{ "apply": "right" }]), false), unverified);
        for (key, value) in [("default", json!("right")), ("digest", json!({ "*": "named" }))] {
            assert_eq!(judge(key, value.clone(), false), Acceptance::Accepted, "{key}");
            assert_eq!(judge(key, value, true), unverified, "{key}");
        }
    }
}
