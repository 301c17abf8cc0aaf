//! The life cycle of one producer whose samples do not pass its owner.

use std::collections::BTreeMap;
use std::time::Duration;

use tracing::debug;

use super::evidence::Evidence;
use super::paths::{self, MAX_RETRY_PAUSE, Passage, Path};
use super::scouting::Scouting;
use super::verdicts::Delivery;
use crate::config::model::{AggregatorGroup, Producer};
use crate::controller::group::plan::PlanContext;
use crate::util::{MonoTime, Name};

/// A new connection can deliver a sample or two and then hang, as with a wrong MTU. A blockage therefore ends only this
/// long, plus two intervals, after its last sign.
const PROBATION: Duration = Duration::from_secs(15);
/// A substitute that takes longer to connect has only seen the fault end, which says nothing about the earlier owners.
const PROMPT_CONNECTION: Duration = Duration::from_secs(5);
/// A healthy connection looks blocked for less than this while it is being made.
pub(super) const CONFIRMATION: Duration = Duration::from_secs(4);
/// After an overload, maestro has restarted the waiting advertisers within this time.
const CATCH_UP_TIME: Duration = Duration::from_secs(20);

/// A substitute with a working path reaches a running daemon within this time.
pub(super) const SEARCH_TIME: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(super) struct Blockage {
    pub(super) producer: Name,
    /// When the samples were first missed. Neither a reconnection nor a move changes it.
    pub(super) since: MonoTime,
    pub(super) owner: Name,
    /// The member that has last delivered the producer, or else its first owner.
    pub(super) origin: Name,
    /// The search has failed, and has given the producer back to its `origin`.
    pub(super) has_returned: bool,
    /// When the `owner` got its turn.
    pub(super) turn_since: MonoTime,
    /// The neighbor that the owner cannot reach: the producer's daemon, or a downstream aggregator.
    pub(super) peer: Name,
    pub(super) phase: Phase,
    pub(super) last_blocked_at: MonoTime,
    /// `None` if this maestro instance has not seen until when the path worked.
    pub(super) delivered_until: Option<MonoTime>,
    /// A fetch has hung, so the connection was not closed by a daemon.
    pub(super) was_stuck: bool,
    /// The samples are pushed over the blocked connection. No fetch then hangs, and only its closing shows the fault.
    pub(super) is_pushed: bool,
    pub(super) peer_state: PeerState,
    /// About the `peer`, as of the latest check.
    pub(super) evidence: Evidence,
    /// The earlier owners, each with the neighbor that it could not reach.
    pub(super) failed: BTreeMap<Name, Name>,
    pub(super) scouting: Scouting,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    /// The owner is new, or the latest check has shown neither a fault nor samples.
    Undecided,
    /// Every check since this time has found the path blocked. Only this phase leads to a move.
    Blocked { since: MonoTime },
    /// Samples have been passing again since this time. A relapse continues the same blockage.
    Probation { since: MonoTime },
}

/// The presumed state of the unreachable neighbor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PeerState {
    /// The neighbor responds to maestro, or has been connected.
    Seen,
    Unknown,
    /// No member has reached the neighbor since its owner has changed. The producer returns to its home aggregator, and
    /// only scouts search on.
    Off,
}

impl Blockage {
    pub(super) fn new(producer: &Name, owner: &Name, path: &Path<'_>, context: PlanContext<'_>) -> Blockage {
        let now = context.now.mono;
        let is_upstream = context.daemon_of(producer) == Some(path.peer);
        let collecting = if is_upstream { Some(context.group) } else { context.site.group_of(path.peer) };
        let is_pushed = collecting.is_some_and(AggregatorGroup::has_push_updater);
        // A connection that pushes the sets of an aggregator can close long after its last sample.
        let closes_late = is_pushed && context.site.group_of(path.peer).is_some();
        let worked_until = path.view.and_then(|view| {
            if path.is_stuck { Some(view.flow.since) } else { view.connection_since.filter(|_| !closes_late) }
        });
        let peer_up_since = context.views.up(path.peer).and_then(|view| view.since).unwrap_or_default();
        let stuck = path.view.filter(|_| path.is_stuck);
        let since = stuck.and_then(|view| view.flow.pending_since.or(view.flow.overdue_at)).unwrap_or(now);
        // TCP doubles the pause between its attempts, so the next one can be as far away as the outage was long.
        let connecting = path.view.filter(|view| !view.is_connected);
        let outage =
            connecting.map_or_default(|view| peer_up_since - view.connection_since.unwrap_or(view.readiness_since));
        Blockage {
            producer: producer.clone(),
            since,
            owner: owner.clone(),
            origin: owner.clone(),
            has_returned: false,
            turn_since: since.max(peer_up_since + outage.min(MAX_RETRY_PAUSE)),
            peer: path.peer.clone(),
            phase: Phase::Undecided,
            last_blocked_at: now,
            delivered_until: worked_until.map(|time| time.max(peer_up_since)),
            was_stuck: false,
            is_pushed,
            peer_state: PeerState::Unknown,
            evidence: Evidence::default(),
            failed: BTreeMap::new(),
            scouting: Scouting::default(),
        }
    }

    pub(super) fn holds_producer(&self) -> bool {
        self.is_serious() && !self.is_on_probation()
    }

    pub(super) fn is_on_probation(&self) -> bool {
        matches!(self.phase, Phase::Probation { .. })
    }

    pub(super) fn blocked_since(&self) -> Option<MonoTime> {
        if let Phase::Blocked { since } = self.phase { Some(since) } else { None }
    }

    fn enter(&mut self, phase: Phase) {
        let Blockage { producer, owner, peer, .. } = self;
        match phase {
            Phase::Undecided => debug!("the path of {producer} through {owner} is undecided"),
            Phase::Blocked { .. } => debug!("the path of {producer} is blocked between {owner} and {peer}"),
            Phase::Probation { .. } => debug!("the path of {producer} through {owner} delivers, and is on probation"),
        }
        self.phase = phase;
    }

    /// Returns whether this is more than a connection that is being made.
    pub(super) fn is_serious(&self) -> bool {
        self.was_stuck || !self.failed.is_empty() || self.scouting.is_visiting()
    }

    /// Notes a change of owner that had another cause, such as a failover.
    pub(super) fn follow_owner(&mut self, context: PlanContext<'_>, owner: &Name) {
        if self.owner == *owner {
            return;
        }
        // Balancing takes an advertiser from an owner to which it does not connect.
        let was_unreachable = context.group.producers.get(&self.producer).is_some_and(Producer::is_advertised)
            && !context.drains.is_drained(&self.owner);
        // An overloaded maestro restarts advertisers late, so their missing connection says nothing about the owner.
        let is_excused = context.caught_up_at.is_some_and(|time| context.now.mono < time + CATCH_UP_TIME);
        let has_failed = ((was_unreachable && !is_excused) || !self.failed.is_empty())
            && self.blocked_since().is_some_and(|since| context.now.mono >= since + PROMPT_CONNECTION);
        self.pass_to(owner, has_failed, context.now.mono);
    }

    pub(super) fn pass_to(&mut self, owner: &Name, has_failed: bool, now: MonoTime) {
        if has_failed {
            self.failed.insert(self.owner.clone(), self.peer.clone());
        }
        self.failed.remove(owner);
        self.has_returned |= *owner == self.origin && !self.failed.is_empty();
        self.scouting.settle();
        self.begin_turn(owner, now);
    }

    pub(super) fn begin_turn(&mut self, owner: &Name, now: MonoTime) {
        self.owner = owner.clone();
        self.turn_since = now;
        if !self.is_on_probation() {
            self.enter(Phase::Undecided);
        }
    }

    /// Returns how another member than the `origin` delivers the producer. A path that works again on the `origin` shows
    /// only that its fault has passed.
    pub(super) fn delivery(&self, path: &Path<'_>, evidence: Evidence) -> Option<Delivery> {
        let view = path.view.filter(|_| path.delivers() && self.owner != self.origin)?;
        Some(Delivery {
            is_by_scout: self.scouting.has_moved_last(),
            is_prompt: paths::connected_at(view) <= self.turn_since + PROMPT_CONNECTION,
            has_just_advertised: view
                .advertising_since
                .is_some_and(|since| self.turn_since < since + PROMPT_CONNECTION),
            origin_is_stalled: evidence.origin_is_stalled,
        })
    }

    /// Takes in a check, with the `evidence` about the neighbor in `path`. Returns whether the blockage continues.
    pub(super) fn record(&mut self, path: &Path<'_>, evidence: Evidence, context: PlanContext<'_>) -> bool {
        let origin = self.origin.clone();
        let continues = self.advance(path, evidence, context);
        // A path that is not blocked now can have another neighbor, and a relapse gives the blockage another origin.
        self.evidence = if self.peer == *path.peer && self.origin == origin {
            evidence
        } else {
            Evidence::gather(context, Some(&self.peer), path.view.filter(|_| self.peer == *path.peer), &self.origin)
        };
        continues
    }

    fn advance(&mut self, path: &Path<'_>, evidence: Evidence, context: PlanContext<'_>) -> bool {
        let now = context.now.mono;
        self.scouting.count_connection(context.views.running(&self.owner, &self.producer), self.since);
        if !evidence.has_no_sign_of_life() {
            self.peer_state = PeerState::Seen;
        } else if self.peer_state == PeerState::Unknown
            && !self.failed.is_empty()
            && now >= self.turn_since + SEARCH_TIME
        {
            debug!("{} counts as off, because no substitute reaches it either", self.peer);
            self.peer_state = PeerState::Off;
            self.failed.clear();
        }
        // The views of an overloaded maestro can be out of date.
        if path.passage != Passage::Blocked || context.is_overloaded {
            if path.delivers() && !self.is_on_probation() {
                self.enter(Phase::Probation { since: now });
            } else if self.blocked_since().is_some() {
                self.enter(Phase::Undecided);
            }
            return (path.passage != Passage::Open || self.is_serious())
                && now < self.last_blocked_at + probation(context);
        }
        if self.is_on_probation() {
            self.origin = self.owner.clone();
            self.scouting.settle();
        }
        if self.peer != *path.peer || self.blocked_since().is_none() {
            self.peer = path.peer.clone();
            self.enter(Phase::Blocked { since: now });
        }
        self.last_blocked_at = now;
        self.was_stuck |= path.is_stuck;
        true
    }
}

pub(super) fn probation(context: PlanContext<'_>) -> Duration {
    PROBATION + 2 * context.intervals().leading_interval()
}

#[cfg(test)]
mod tests {
    use super::Passage::{Blocked, Open, Undecided};
    use super::*;
    use crate::controller::facts::view::ProducerView;
    use crate::controller::fakes::{at, collecting, name, with_context};

    /// Calls `test` with a path to `peer`. Of the peers, only `s-1` responds to maestro.
    fn with_path<T>(
        peer: &str,
        passage: Passage,
        second: u64,
        test: impl FnOnce(&Path<'_>, PlanContext<'_>) -> T,
    ) -> T {
        let is_open = passage == Open;
        let view = ProducerView {
            ready: is_open.into(),
            connection_since: is_open.then(|| at(second).mono),
            ..ProducerView::default()
        };
        let path = Path { passage, peer: &name(peer), view: Some(&view), is_stuck: false };
        with_context(&collecting(), &name("a-[1-2]"), second, |context| test(&path, context))
    }

    /// Returns whether the blockage continues.
    fn check(blockage: &mut Blockage, passage: Passage, second: u64) -> bool {
        with_path(&blockage.peer.clone(), passage, second, |path, context| {
            blockage.record(path, Evidence::gather(context, Some(path.peer), path.view, &blockage.origin), context)
        })
    }

    fn blocked_at_100(peer: &str) -> Blockage {
        let mut blockage =
            with_path(peer, Blocked, 100, |path, context| Blockage::new(&name("s-1-ep"), &name("a-1"), path, context));
        assert!(check(&mut blockage, Blocked, 100));
        blockage
    }

    fn moved_at_120(peer: &str) -> Blockage {
        let mut blockage = blocked_at_100(peer);
        check(&mut blockage, Blocked, 120);
        blockage.pass_to(&name("a-2"), true, at(120).mono);
        blockage
    }

    #[test]
    fn connection_that_was_only_being_made_needs_no_probation() {
        let mut blockage = blocked_at_100("s-1");
        assert!(!blockage.holds_producer());
        assert!(!check(&mut blockage, Open, 101));
    }

    #[test]
    fn only_consecutive_checks_confirm_a_blocked_path() {
        let mut blockage = blocked_at_100("s-1");
        let starts = [(Blocked, 101), (Undecided, 102), (Blocked, 103)].map(|(passage, second)| {
            check(&mut blockage, passage, second);
            blockage.blocked_since()
        });
        assert_eq!(starts, [Some(at(100).mono), None, Some(at(103).mono)]);
    }

    #[test]
    fn relapse_continues_the_blockage_and_restarts_its_probation() {
        let mut blockage = moved_at_120("s-1");
        assert_eq!(blockage.phase, Phase::Undecided);
        assert!(check(&mut blockage, Open, 121) && !blockage.holds_producer());
        assert!(check(&mut blockage, Blocked, 130) && blockage.holds_producer());
        assert_eq!(blockage.since, at(100).mono);
        assert_eq!([131, 146, 147].map(|second| check(&mut blockage, Open, second)), [true, true, false]);
        assert_eq!(blockage.phase, Phase::Probation { since: at(131).mono });
    }

    #[test]
    fn substitute_is_prompt_if_it_connects_within_five_seconds() {
        let blockage = moved_at_120("s-1");
        let delivery = |second| with_path("s-1", Open, second, |path, _| blockage.delivery(path, Evidence::default()));
        assert_eq!([125, 126].map(|second| delivery(second).unwrap().is_prompt), [true, false]);
    }

    #[test]
    fn daemon_that_nothing_has_reached_is_released_as_off() {
        let is_held = ["s-1", "unmanaged"].map(|peer| {
            let mut blockage = moved_at_120(peer);
            check(&mut blockage, Blocked, 130);
            blockage.holds_producer()
        });
        assert_eq!(is_held, [true, false]);
    }
}
