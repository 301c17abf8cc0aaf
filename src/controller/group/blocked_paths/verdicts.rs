//! The four decisions of a check: which producer is followed, which counts as off, which is cured, and who is blamed.

use super::paths::Passage;

/// Returns whether a producer without a blockage gets one. On a member that is known to be cut off, an earlier attempt to
/// connect can keep the producer from starting.
pub(super) fn is_followed(passage: Passage, is_started: bool, is_known_cut: bool) -> bool {
    passage == Passage::Blocked && (is_started || is_known_cut)
}

/// What is known of whether the neighbor has ever run.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Life {
    pub(super) has_no_sign: bool,
    /// The blockage has already seen the neighbor, judged it, or moved the producer.
    pub(super) has_history: bool,
    /// This instance has seen the producer connected, on any member.
    pub(super) was_ever_connected: bool,
    pub(super) owner_reaches_others: bool,
    /// The neighbor counts as off, is on no visit, and its first owner has since reached another daemon.
    pub(super) has_cleared_origin: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Presence {
    Unchanged,
    /// Only scouts search for it.
    Off,
    /// Nothing searches for it.
    NeverSeen,
}

impl Life {
    /// A daemon without a sign of life is probably off, unless its owner reaches no other either. Scouts search for one
    /// that was never seen only for as long as its first owner may be at fault.
    pub(super) fn presence(self) -> Presence {
        let is_off = self.has_no_sign && !self.has_history && self.owner_reaches_others;
        if (is_off || self.has_cleared_origin) && !self.was_ever_connected {
            Presence::NeverSeen
        } else if is_off {
            Presence::Off
        } else {
            Presence::Unchanged
        }
    }
}

/// The circumstances in which another member than the origin delivers a producer.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Delivery {
    /// A visit has brought the producer there. The fault may just have ended.
    pub(super) is_by_scout: bool,
    /// A member that takes long to connect has only seen the fault end.
    pub(super) is_prompt: bool,
    /// An advertiser had only just reached this member, and may yet reach the others.
    pub(super) has_just_advertised: bool,
    pub(super) origin_is_stalled: bool,
}

/// What a delivery shows about the earlier owners.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Cure {
    /// The move has cured the producer, so each of them may get the [`Blame`].
    ByMove,
    /// The same, but the verdict waits ([`super::suspects`]).
    Deferred,
    /// Only the origin is at fault.
    OfStall,
    Inconclusive,
}

impl Delivery {
    pub(super) fn cure(self) -> Cure {
        match (self.is_prompt && !self.is_by_scout, self.has_just_advertised) {
            (true, false) => Cure::ByMove,
            (true, true) => Cure::Deferred,
            (false, _) if self.origin_is_stalled => Cure::OfStall,
            (false, _) => Cure::Inconclusive,
        }
    }
}

/// The failure of an earlier owner to reach a neighbor.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Failure {
    /// A fetch has hung, so no daemon has closed the connection.
    pub(super) was_stuck: bool,
    pub(super) peer_responds: bool,
    pub(super) peer_is_collector: bool,
    pub(super) member_reaches_others: bool,
    pub(super) member_is_stalled: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Blame {
    /// The member is bypassed and reported.
    Proven,
    /// The member is bypassed until the handover back to it has decided.
    Unproven,
}

impl Failure {
    /// An unmanaged daemon that has closed its connection may have restarted just in time for the substitute.
    pub(super) fn blame(self) -> Option<Blame> {
        let is_at_fault = self.was_stuck || self.peer_responds || !self.member_reaches_others;
        let is_proven = self.peer_is_collector || self.peer_responds || self.member_is_stalled;
        is_at_fault.then_some(if is_proven { Blame::Proven } else { Blame::Unproven })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_blocked_path_that_is_started_or_known_to_be_cut_is_followed() {
        for (passage, is_started, is_known_cut, expected) in [
            (Passage::Blocked, true, false, true),
            (Passage::Blocked, false, true, true),
            (Passage::Blocked, false, false, false),
            (Passage::Undecided, true, true, false),
        ] {
            assert_eq!(
                is_followed(passage, is_started, is_known_cut),
                expected,
                "{passage:?} {is_started} {is_known_cut}"
            );
        }
    }

    #[test]
    fn silent_daemon_counts_as_off_only_if_its_owner_reaches_others() {
        let silent = Life { has_no_sign: true, owner_reaches_others: true, ..Life::default() };
        let cleared = Life { has_history: true, has_cleared_origin: true, ..silent };
        for (life, expected) in [
            (silent, Presence::NeverSeen),
            (Life { was_ever_connected: true, ..silent }, Presence::Off),
            (Life { owner_reaches_others: false, ..silent }, Presence::Unchanged),
            (Life { has_history: true, ..silent }, Presence::Unchanged),
            (Life { has_no_sign: false, ..silent }, Presence::Unchanged),
            (cleared, Presence::NeverSeen),
            (Life { was_ever_connected: true, ..cleared }, Presence::Unchanged),
        ] {
            assert_eq!(life.presence(), expected, "{life:?}");
        }
    }

    #[test]
    fn only_a_prompt_substitute_proves_the_fault_of_the_earlier_owners() {
        let prompt = Delivery { is_prompt: true, ..Delivery::default() };
        for (delivery, expected) in [
            (prompt, Cure::ByMove),
            (Delivery { has_just_advertised: true, ..prompt }, Cure::Deferred),
            (Delivery { is_by_scout: true, ..prompt }, Cure::Inconclusive),
            (Delivery::default(), Cure::Inconclusive),
            (Delivery { origin_is_stalled: true, ..Delivery::default() }, Cure::OfStall),
        ] {
            assert_eq!(delivery.cure(), expected, "{delivery:?}");
        }
    }

    #[test]
    fn member_is_not_blamed_for_a_silent_daemon_that_may_have_restarted() {
        let closed = Failure { member_reaches_others: true, ..Failure::default() };
        for (failure, expected) in [
            (closed, None),
            (Failure { peer_responds: true, ..closed }, Some(Blame::Proven)),
            (Failure { was_stuck: true, ..closed }, Some(Blame::Unproven)),
            (Failure { member_reaches_others: false, ..closed }, Some(Blame::Unproven)),
            (Failure { was_stuck: true, peer_is_collector: true, ..closed }, Some(Blame::Proven)),
            (Failure { was_stuck: true, member_is_stalled: true, ..closed }, Some(Blame::Proven)),
        ] {
            assert_eq!(failure.blame(), expected, "{failure:?}");
        }
    }
}
