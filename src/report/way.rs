//! Decides which problems keep the samples of a node from a store, although they do not name the node.
//!
//! The status and the events of a node share this rule. The status knows the aggregators that carry the samples now. The
//! record does not, so the way of a past sample has every aggregator that may have carried it.

use super::Code;
use crate::report::catalog::meaning::Affects;
use crate::util::{Name, NameSet};

/// The aggregators between a node and its stores, and their groups.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Way {
    pub(super) aggregators: NameSet,
    pub(super) groups: NameSet,
}

/// What a condition and its events have in common.
pub(super) struct Problem<'a> {
    pub(super) code: &'a Code,
    pub(super) daemons: &'a NameSet,
    pub(super) object: &'a str,
}

impl Way {
    pub(super) fn is_obstructed_by(&self, Problem { code, daemons, object }: Problem<'_>) -> bool {
        let affects = code.meaning().affects;
        if affects == Affects::CarriedByObject {
            daemons.is_empty() && self.aggregators.contains(&Name::from(object))
        } else {
            (code.is_empty() || affects.is_of_carriers()) && !self.aggregators.is_disjoint(daemons)
        }
    }
}
