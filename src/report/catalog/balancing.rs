//! Conditions about the balance of a group.

use super::declare::conditions;
use super::wording::list;
use crate::report::{Condition, Impact};
use crate::util::{Name, NameSet};

conditions! {
    /// Only a split would balance a group, whose updaters rule that out.
    SAMPLER_TOO_HEAVY = SamplerTooHeavy { group: Name, samplers: NameSet } => {
        Condition::new(Impact::None, format!("the weight of {} keeps group {group} out of balance", list(samplers)))
            .advice(
                "maestro splits a heavy sampler only if all updaters of its group have the same interval and offset, \
                 and none is `auto_interval`. If an aggregator cannot keep up, use such updaters, \
                 or spread the plugins over several ldmsds.",
            )
            .resolution(format!("no sampler is too heavy for group {group} any more"))
            .in_group(group)
            .object(group)
            .affecting(samplers)
    }
}
