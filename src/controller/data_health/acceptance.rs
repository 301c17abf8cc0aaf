//! Decides whether a storage policy accepts a metric set, from the metrics of both
//! ([`crate::ldmsd::operations::stores`]).

use std::collections::BTreeSet;

use super::StoreFault;
use crate::controller::facts::decomposition::Decomposition;
use crate::report::catalog::storage::MetricDifference;

/// The properties of a set's metrics that a sampler's directory reports.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Shape {
    pub digest: u64,
    /// Instances of earlier releases do not publish this number, or the next.
    pub count: Option<u32>,
    pub row_bytes: Option<u64>,
}

/// The requirement that a metric set must meet for a running storage policy to store it.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Demand<'a> {
    /// Without a decomposition, a policy accepts only the digest of its first set, even if it lists `metrics`.
    FirstSet {
        metrics: &'a [String],
        is_listed: bool,
        digest: Option<u64>,
    },
    Decomposed(&'a Decomposition),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Acceptance {
    Accepted,
    /// Only the names of the set's metrics can tell.
    Unverified,
    Refused(StoreFault, Option<MetricDifference>),
}

impl Demand<'_> {
    /// `names` are the metrics of the set, if they have been read.
    pub(super) fn judge(self, shape: Shape, names: Option<&[String]>) -> Acceptance {
        match self {
            Demand::Decomposed(Decomposition::Static(needed)) => has_all(needed, names, StoreFault::NoRows),
            Demand::Decomposed(Decomposition::ByDigest { needs, has_fallback }) => match needs.get(&shape.digest) {
                Some(needed) => has_all(needed, names, StoreFault::NoRows),
                None if *has_fallback => Acceptance::Accepted,
                None => Acceptance::Refused(StoreFault::NoRows, None),
            },
            Demand::FirstSet { metrics, is_listed, digest } => {
                // Another program may have given the policy a list, which rarely begins as a set does.
                let first = names.and_then(<[String]>::first).map_or("component_id", String::as_str);
                let is_whole_set = !is_listed && metrics.first().is_some_and(|metric| metric == first);
                let by_name = has_all(
                    metrics,
                    names,
                    if is_whole_set { StoreFault::OtherMetrics } else { StoreFault::NoSuchMetric },
                );
                match (shape.count, by_name) {
                    (Some(count), _) if is_whole_set && count as usize != metrics.len() => Acceptance::Refused(
                        StoreFault::OtherMetrics,
                        Some(MetricDifference::Count { of_policy: metrics.len(), of_sets: count }),
                    ),
                    (_, refused @ Acceptance::Refused(..)) => refused,
                    _ if digest.is_some_and(|digest| digest != shape.digest) => {
                        Acceptance::Refused(StoreFault::OtherMetrics, None)
                    }
                    _ if is_whole_set => Acceptance::Accepted,
                    (_, by_name) => by_name,
                }
            }
        }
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
        Some(_) if names.is_none() => Acceptance::Unverified,
        Some(metric) => Acceptance::Refused(fault, Some(MetricDifference::Lacks(metric.clone()))),
    }
}
