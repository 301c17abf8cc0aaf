//! Finds the storage policies that have no metric sets now, and would refuse those of their group after a failover.
//!
//! A policy keeps the metrics of its first set while its aggregator is drained. The check of stored sets does not fit,
//! because it judges only the sets that an aggregator has.

use super::{Demand, Intake, Level};
use crate::controller::facts::finding::Finding;
use crate::report::catalog::storage::SpareStoreMismatch;

pub(in crate::controller) fn mismatched_spares(level: &Level<'_>, intakes: &[Intake]) -> Vec<Finding> {
    let would_refuse = |spare: &&Intake| {
        let Some(demand @ Demand::FirstSet { .. }) = level.demands.get(&(&spare.aggregator, &spare.policy)) else {
            return false;
        };
        let kinds = intakes.iter().filter(|intake| intake.policy == spare.policy).flat_map(|intake| &intake.kinds);
        kinds.filter(|kind| !kind.acceptance.is_refused()).any(|kind| {
            demand.judge(kind.shape, level.metric_names.get(&kind.shape.digest).map(Vec::as_slice)).is_refused()
        })
    };
    let finding = |spare: &Intake| {
        let policy = spare.policy.clone();
        Finding::new(move |all| SpareStoreMismatch { aggregators: all.objects, policy: policy.clone() })
            .with_objects([spare.aggregator.clone()].into_iter().collect())
    };
    intakes.iter().filter(|intake| intake.kinds.is_empty()).filter(would_refuse).map(finding).collect()
}
