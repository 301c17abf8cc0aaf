//! Remembers the moves that have failed, and says where a producer may therefore not go.
//!
//! | What has failed | Record | Ends before [`RETRY_PAUSE`] has passed, if |
//! |---|---|---|
//! | A handover | The producer is *pinned* to its owner | The target is undrained, or the owner fails |
//! | A new owner in a failover | The member is *avoided* | It is undrained, or fails |
//! | The path through a member | The member is *bypassed* ([`detours`]) | The same, or its downstream connection is back |
//!
//! Three searches look for a member that delivers, and each yields to the previous one: [`super::takeover`] after a
//! failover, then the moves and the scouts of [`super::blocked_paths`].

pub(super) mod detours;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use self::detours::{Detour, Detours};
use super::plan::PlanContext;
use crate::util::{MonoTime, Name, NameSet};

/// The time until a move that has failed is tried again.
pub(super) const RETRY_PAUSE: Duration = Duration::from_mins(5);

#[derive(Debug, Default)]
pub(super) struct FailedMoves {
    pinned: BTreeMap<Name, Pin>,
    /// Until when each member is avoided.
    avoided: BTreeMap<Name, MonoTime>,
    pub(super) detours: Detours,
}

#[derive(Debug)]
struct Pin {
    until: MonoTime,
    /// The aggregator that has failed to take the producer over.
    target: Name,
}

/// Why a member is considered for a producer.
#[derive(Debug, Clone, Copy)]
pub(super) enum Purpose<'a> {
    /// The member is a choice of the balancer or of a search. `cut_off` are the members that deliver nothing at all.
    Path { cut_off: &'a BTreeSet<&'a Name> },
    /// A handover to that choice is to begin. It is optional unless it is for a drain, or a return to the preferred member.
    Handover { is_optional: bool, now: MonoTime },
    /// The member is ranked among equally ready substitutes. An obstacle only puts it last.
    Ranking,
}

/// Why a producer may not go to a member.
#[derive(Debug, Clone, Copy)]
pub(super) enum Obstacle<'a> {
    Pinned { until: MonoTime },
    Avoided { until: MonoTime },
    Bypassed(&'a Detour),
}

impl FailedMoves {
    /// Returns why a producer may not go to a member; `None` if it may.
    ///
    /// | Purpose | Pinned | Avoided | Bypassed |
    /// |---|---|---|---|
    /// | `Path` | | | If it has failed with this producer, or is cut off |
    /// | `Handover` | Always | If optional | |
    /// | `Ranking` | | Always | Always |
    pub(super) fn obstacle(&self, producer: &Name, member: &Name, purpose: Purpose<'_>) -> Option<Obstacle<'_>> {
        let avoided = || self.avoided.get(member).map(|until| Obstacle::Avoided { until: *until });
        let detour = self.detours.of(member);
        match purpose {
            Purpose::Path { cut_off } => detour
                .filter(|detour| cut_off.contains(member) || detour.peers.contains_key(producer))
                .map(Obstacle::Bypassed),
            Purpose::Handover { is_optional, now } => {
                let pin = self.pinned.get(producer).filter(|pin| now < pin.until);
                avoided().filter(|_| is_optional).or(pin.map(|pin| Obstacle::Pinned { until: pin.until }))
            }
            Purpose::Ranking => avoided().or(detour.map(Obstacle::Bypassed)),
        }
    }

    pub(super) fn known_cuts(&self, context: PlanContext<'_>) -> KnownCuts<'_> {
        KnownCuts { failed: self, cut_off: self.detours.cut_off(context) }
    }

    /// Returns the producers that wait for the retry of a move.
    pub(super) fn waiting(&self, context: PlanContext<'_>) -> NameSet {
        let pinned = self.pinned.iter().filter(|(_, pin)| context.now.mono < pin.until).map(|(producer, _)| producer);
        pinned.chain(self.detours.pausing(context)).cloned().collect()
    }

    pub(super) fn pin(&mut self, producer: &Name, target: &Name, now: MonoTime) {
        self.pinned.insert(producer.clone(), Pin { until: now + RETRY_PAUSE, target: target.clone() });
    }

    pub(super) fn avoid(&mut self, member: &Name, now: MonoTime) {
        self.avoided.insert(member.clone(), now + RETRY_PAUSE);
    }

    /// Ends the avoidance of members that have all failed with one producer, whose own fault that probably is.
    pub(super) fn acquit(&mut self, members: &[Name]) {
        self.avoided.retain(|member, _| !members.contains(member));
    }

    pub(super) fn expire(&mut self, now: MonoTime) {
        self.avoided.retain(|_, until| *until > now);
    }

    pub(super) fn retain_producers(&mut self, keep: impl Fn(&Name) -> bool) {
        self.pinned.retain(|producer, _| keep(producer));
    }

    /// Releases the producers of a member that has failed, so that their pins do not follow them to the next. A restart
    /// may also repair the member.
    pub(super) fn on_member_failed(&mut self, member: &Name, is_its_producer: impl Fn(&Name) -> bool, now: MonoTime) {
        self.retain_producers(|producer| !is_its_producer(producer));
        self.forgive(member, now);
    }

    /// Ends the waits that follow failed moves to a member, because an operator may have repaired it.
    pub(super) fn allow_trial(&mut self, member: &Name, now: MonoTime) {
        self.pinned.retain(|_, pin| pin.target != *member);
        self.forgive(member, now);
    }

    fn forgive(&mut self, member: &Name, now: MonoTime) {
        self.avoided.remove(member);
        self.detours.allow_trial(member, now);
    }
}

/// Asks for [`Purpose::Path`] many times in one plan.
pub(super) struct KnownCuts<'a> {
    failed: &'a FailedMoves,
    /// The bypassed members that deliver nothing at all.
    pub(super) cut_off: BTreeSet<&'a Name>,
}

impl<'a> KnownCuts<'a> {
    pub(super) fn detour_for(&self, member: &Name, producer: &Name) -> Option<&'a Detour> {
        let obstacle = self.failed.obstacle(producer, member, Purpose::Path { cut_off: &self.cut_off })?;
        if let Obstacle::Bypassed(detour) = obstacle { Some(detour) } else { None }
    }

    pub(super) fn separate(&self, member: &Name, producer: &Name) -> bool {
        self.detour_for(member, producer).is_some()
    }
}
