//! Tracks the running storage policies of an aggregator that refuse the metrics of all their sets in the group.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::util::{MonoTime, Name};

/// How long an aggregator must have been without a storage policy before its producers are taken away.
pub(crate) const REFUSAL_GRACE: Duration = Duration::from_mins(1);

/// The survey result for a storage policy that accepts no metric set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RefusedSets {
    /// The aggregator holds some of the sets, so rows are being lost.
    Own,
    /// Only other members hold such sets. The aggregator's own nodes may be off.
    OfOthers,
    /// The group has no set for the policy, which neither begins nor ends a refusal.
    NoneArrive,
}

#[derive(Debug, Default)]
pub(crate) struct RefusingPolicies(BTreeMap<Name, Refusal>);

#[derive(Debug, Clone, Copy)]
struct Refusal {
    since: MonoTime,
    /// The aggregator holds refused sets, or did so when the grace period was over.
    has_own_sets: bool,
}

impl Refusal {
    fn is_proven(self, now: MonoTime) -> bool {
        self.has_own_sets && now >= self.since + REFUSAL_GRACE
    }
}

impl RefusingPolicies {
    /// Records a survey. Returns whether a refusal has begun or ended.
    pub(crate) fn update(&mut self, found: &BTreeMap<Name, RefusedSets>, now: MonoTime) -> bool {
        let previous = std::mem::take(&mut self.0);
        for (policy, sets) in found {
            let known = previous.get(policy);
            if known.is_none() && *sets == RefusedSets::NoneArrive {
                continue;
            }
            // The drain takes the sets away, which must not end it.
            let has_own_sets = *sets == RefusedSets::Own || known.is_some_and(|known| known.is_proven(now));
            self.0.insert(policy.clone(), Refusal { since: known.map_or(now, |known| known.since), has_own_sets });
        }
        !self.names().eq(previous.keys())
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &Name> {
        self.0.keys()
    }

    /// Returns the policies whose refusal has lasted for [`REFUSAL_GRACE`], and has hit the aggregator's own sets.
    pub(crate) fn proven(&self, now: MonoTime) -> impl Iterator<Item = &Name> {
        self.names().filter(move |policy| self.0[*policy].is_proven(now))
    }

    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }
}
