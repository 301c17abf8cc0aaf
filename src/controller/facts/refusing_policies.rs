//! Tracks the running storage policies of an aggregator that refuse the metrics of all their sets in the group.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::util::{MonoTime, Name};

/// How long an aggregator must have been without a storage policy before its producers are taken away.
pub(in crate::controller) const REFUSAL_GRACE: Duration = Duration::from_secs(60);

/// What a survey shows of a policy that accepts no metric set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::controller) enum RefusedSets {
    /// The aggregator holds some of the sets, so rows are being lost.
    Own,
    /// Only other members hold such sets. The aggregator's own nodes may be off.
    OfOthers,
    /// The group has no set for the policy, which neither begins nor ends a refusal.
    NoneArrive,
}

/// Each policy has the time since which it has refused the aggregator's own sets, if it has.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(in crate::controller) struct RefusingPolicies(BTreeMap<Name, Option<MonoTime>>);

impl RefusingPolicies {
    /// Records a survey. Returns whether a refusal has begun or ended.
    pub(in crate::controller) fn update(&mut self, found: &BTreeMap<Name, RefusedSets>, now: MonoTime) -> bool {
        let previous = std::mem::take(&mut self.0);
        for (policy, sets) in found {
            let since = previous.get(policy).copied().flatten();
            let since = match sets {
                RefusedSets::Own => since.or(Some(now)),
                RefusedSets::NoneArrive if !previous.contains_key(policy) => continue,
                // The drain takes the sets away, which must not end it.
                RefusedSets::OfOthers | RefusedSets::NoneArrive => since.filter(|since| now >= *since + REFUSAL_GRACE),
            };
            self.0.insert(policy.clone(), since);
        }
        !self.names().eq(previous.keys())
    }

    pub(in crate::controller) fn names(&self) -> impl Iterator<Item = &Name> {
        self.0.keys()
    }

    /// Returns the policies that have refused the aggregator's own sets for [`REFUSAL_GRACE`].
    pub(in crate::controller) fn proven(&self, now: MonoTime) -> impl Iterator<Item = &Name> {
        self.names().filter(move |policy| self.0[*policy].is_some_and(|since| now >= since + REFUSAL_GRACE))
    }

    pub(in crate::controller) fn clear(&mut self) {
        self.0.clear();
    }
}
