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
                "maestro splits a heavy sampler only if its group has no `auto_interval` updater, and all updaters and \
                 reconnections keep one schedule. If an aggregator cannot keep up, use one plain updater, \
                 or spread the plugins over several ldmsds.",
            )
            .resolution(format!("no sampler is too heavy for group {group} any more"))
            .in_group(group)
            .object(group)
            .affecting(samplers)
    }
}
