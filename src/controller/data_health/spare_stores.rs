//! Finds the storage policies that would refuse the metric sets of their group after a move.
//!
//! A policy keeps the metrics of its first set while its aggregator is drained, and not every store can have derived
//! policies. The check of stored sets does not fit,
//! because it judges only the sets that an aggregator has.

use std::collections::BTreeMap;

use super::intake::SetKind;
use super::{Demand, Intake, Level};
use crate::controller::facts::finding::Finding;
use crate::controller::facts::refusing_policies::RefusedSets;
use crate::report::catalog::storage::SpareStoreMismatch;
use crate::util::Name;

pub(crate) fn mismatched_spares(level: &Level<'_>, intakes: &[Intake]) -> Vec<Finding> {
    let would_refuse = |spare: &&Intake| {
        let Some(demand @ Demand::FirstSet { .. }) = level.demands.get(&(&spare.aggregator, &spare.policy)) else {
            return false;
        };
        !level.can_bind(&spare.aggregator, &spare.policy)
            && kinds_of(intakes, &spare.policy)
                .any(|kind| !kind.acceptance.is_refused() && refuses(level, *demand, kind))
    };
    let finding = |spare: &Intake| {
        let policy = spare.policy.clone();
        Finding::new(move |all| SpareStoreMismatch { aggregators: all.objects, policy: policy.clone() })
            .with_objects([spare.aggregator.clone()].into_iter().collect())
    };
    intakes.iter().filter(|intake| intake.kinds.is_empty()).filter(would_refuse).map(finding).collect()
}

/// Returns the running policies of an aggregator that accept none of their metric sets in the group. A policy that
/// accepts some does not count, because no other member can accept several kinds either.
pub(crate) fn refusing_policies(
    level: &Level<'_>,
    intakes: &[Intake],
    aggregator: &Name,
) -> BTreeMap<Name, RefusedSets> {
    let refused_sets = |policy: &Name| {
        let demand = level.demands.get(&(aggregator, policy)).filter(|_| !level.can_bind(aggregator, policy))?;
        let mut holders =
            intakes.iter().filter(|intake| intake.policy == *policy && !intake.kinds.is_empty()).peekable();
        if holders.peek().is_none() {
            Some(RefusedSets::NoneArrive)
        } else if !kinds_of(intakes, policy).all(|kind| refuses(level, *demand, kind)) {
            None
        } else if holders.any(|intake| intake.aggregator == *aggregator) {
            Some(RefusedSets::Own)
        } else {
            Some(RefusedSets::OfOthers)
        }
    };
    level.group.stores.keys().filter_map(|policy| Some((policy.clone(), refused_sets(policy)?))).collect()
}

fn kinds_of<'i>(intakes: &'i [Intake], policy: &Name) -> impl Iterator<Item = &'i SetKind> {
    intakes.iter().filter(move |intake| intake.policy == *policy).flat_map(|intake| &intake.kinds)
}

fn refuses(level: &Level<'_>, demand: Demand<'_>, kind: &SetKind) -> bool {
    demand.judge(kind.shape, level.metric_names.get(&kind.shape.digest).map(Vec::as_slice)).is_refused()
}
