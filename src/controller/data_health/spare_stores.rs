//! Finds the storage policies that would refuse the metric sets of their group after a move.
//!
//! A policy keeps the metrics of its first set while its aggregator is drained. The check of stored sets does not fit,
//! because it judges only the sets that an aggregator has.

use super::intake::SetKind;
use super::{Demand, Intake, Level};
use crate::controller::facts::finding::Finding;
use crate::report::catalog::storage::SpareStoreMismatch;
use crate::util::{Name, NameSet};

pub(in crate::controller) fn mismatched_spares(level: &Level<'_>, intakes: &[Intake]) -> Vec<Finding> {
    let would_refuse = |spare: &&Intake| {
        let Some(demand @ Demand::FirstSet { .. }) = level.demands.get(&(&spare.aggregator, &spare.policy)) else {
            return false;
        };
        kinds_of(intakes, &spare.policy).any(|kind| !kind.acceptance.is_refused() && refuses(level, *demand, kind))
    };
    let finding = |spare: &Intake| {
        let policy = spare.policy.clone();
        Finding::new(move |all| SpareStoreMismatch { aggregators: all.objects, policy: policy.clone() })
            .with_objects([spare.aggregator.clone()].into_iter().collect())
    };
    intakes.iter().filter(|intake| intake.kinds.is_empty()).filter(would_refuse).map(finding).collect()
}

/// Returns the policies of an aggregator that refuse all their metric sets in the group. A policy that accepts some does
/// not count, because no other member can accept several kinds either.
pub(in crate::controller) fn refusing_policies(level: &Level<'_>, intakes: &[Intake], aggregator: &Name) -> NameSet {
    let refuses_all = |policy: &&Name| {
        let Some(demand) = level.demands.get(&(aggregator, *policy)) else { return false };
        let mut kinds = kinds_of(intakes, policy).peekable();
        kinds.peek().is_some() && kinds.all(|kind| refuses(level, *demand, kind))
    };
    level.group.stores.keys().filter(refuses_all).cloned().collect()
}

fn kinds_of<'i>(intakes: &'i [Intake], policy: &Name) -> impl Iterator<Item = &'i SetKind> {
    intakes.iter().filter(move |intake| intake.policy == *policy).flat_map(|intake| &intake.kinds)
}

fn refuses(level: &Level<'_>, demand: Demand<'_>, kind: &SetKind) -> bool {
    demand.judge(kind.shape, level.metric_names.get(&kind.shape.digest).map(Vec::as_slice)).is_refused()
}
