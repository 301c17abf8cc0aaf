//! Limits the producers that a member gets on a guess, so that no boot of the machine overloads it.

use std::collections::BTreeMap;

use super::blockages::Blockages;
use super::paths;
use crate::controller::group::plan::PlanContext;
use crate::controller::group::state::GroupState;
use crate::util::Name;

/// The producers that each member has from another one, which is not known to be at fault.
pub(super) struct Guests {
    counts: BTreeMap<Name, usize>,
    /// The most producers that belong to one member. All of those must be able to leave at once.
    limit: usize,
}

impl Guests {
    pub(super) fn has_room(&self, member: &Name, producer: &Name, state: &GroupState) -> bool {
        is_home(member, producer, state) || self.counts.get(member).is_none_or(|count| *count < self.limit)
    }

    pub(super) fn add(&mut self, member: &Name, producer: &Name, state: &GroupState) {
        if !is_home(member, producer, state) {
            *self.counts.entry(member.clone()).or_default() += 1;
        }
    }
}

/// A member's own producers are its share, wherever they come from.
fn is_home(member: &Name, producer: &Name, state: &GroupState) -> bool {
    state.homes.get(producer) == Some(member)
}

impl Blockages {
    pub(super) fn guests(&self, state: &GroupState, context: PlanContext<'_>) -> Guests {
        let is_awaiting = |home: &&Name| {
            let detour = state.failed.detours.of(home);
            let is_at_fault = detour.is_some_and(|detour| detour.is_proven() || paths::is_isolated(context, home));
            paths::is_responsive(context, home) && !context.drains.is_drained(home) && !is_at_fault
        };
        let mut guests = Guests { counts: BTreeMap::new(), limit: 0 };
        let mut loads: BTreeMap<&Name, usize> = BTreeMap::new();
        for (producer, owner) in state.owners() {
            let origin = self.current.get(producer).map(|blockage| &blockage.origin).filter(|origin| *origin != owner);
            let member = origin.or(state.homes.get(producer)).filter(is_awaiting).unwrap_or(owner);
            *loads.entry(member).or_default() += 1;
            if member != owner {
                guests.add(owner, producer, state);
            }
        }
        Guests { limit: loads.into_values().max().unwrap_or_default(), ..guests }
    }
}
