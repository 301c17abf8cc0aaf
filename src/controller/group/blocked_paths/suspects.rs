//! Defers the verdict on an owner that has lost an advertiser to a member which the daemon has only just reached.
//!
//! After an outage of its own link, a daemon connects to the members one by one. The first of them proves nothing against
//! the others.

use std::collections::BTreeMap;

use super::paths::ADVERTISEMENT_TIME;
use crate::controller::group::failed_moves::RETRY_PAUSE;
use crate::controller::group::plan::PlanContext;
use crate::controller::group::state::{GroupState, HandoverKey};
use crate::util::{MonoTime, Name};

/// The members that have lost a producer, each with the time of the verdict.
#[derive(Debug, Default)]
pub(super) struct Suspects(BTreeMap<HandoverKey, MonoTime>);

impl Suspects {
    pub(super) fn add(&mut self, member: &Name, producer: &Name, now: MonoTime) {
        self.0.entry(HandoverKey::new(producer, member)).or_insert(now + ADVERTISEMENT_TIME);
    }

    /// Bypasses each member that a daemon has not reached in time, although it is still connected to its new owner.
    pub(super) fn judge(&mut self, state: &mut GroupState, context: PlanContext<'_>) {
        let now = context.now.mono;
        self.0.retain(|HandoverKey { producer, from }, _| {
            let is_reached = |member: &Name| context.can_connect(member, producer);
            context.views.is_up(from) && !is_reached(from) && state.owners().get(producer).is_some_and(is_reached)
        });
        for (HandoverKey { producer, from }, _) in self.0.extract_if(.., |_, verdict_at| *verdict_at <= now) {
            if let Some(daemon) = context.daemon_of(&producer) {
                state.failed.detours.add(&from, &producer, daemon, now + RETRY_PAUSE);
            }
        }
    }
}
