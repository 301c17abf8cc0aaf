//! Remembers the advertised producers whose host names the aggregators can resolve.
//!
//! Only a connection proves that. Without the proof, a new owner cannot give a producer a short timer while its daemon is
//! down ([`crate::ldmsd::operations::advertising`]).

use std::collections::HashSet;

use super::plan::PlanContext;
use super::state::GroupState;
use crate::util::Name;

/// The producers that their owner collected when their daemon last reached it.
#[derive(Debug, Default)]
pub(super) struct KnownHosts(HashSet<Name>);

impl KnownHosts {
    pub(super) fn update(&mut self, state: &GroupState, context: PlanContext<'_>) {
        for producer in context.group.advertised().map(|producer| &producer.name) {
            match state.owners().get(producer).and_then(|owner| context.views.up(owner)?.producers.get(producer)) {
                Some(view) if view.is_connected && !self.0.contains(producer) => _ = self.0.insert(producer.clone()),
                Some(view) if view.is_waiting => _ = self.0.remove(producer),
                _ => {}
            }
        }
        if self.0.len() > state.owners().len() {
            self.0.retain(|producer| state.owners().contains_key(producer));
        }
    }

    pub(super) fn contains(&self, producer: &Name) -> bool {
        self.0.contains(producer)
    }
}
