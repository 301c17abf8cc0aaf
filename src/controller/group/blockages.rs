//! Follows the producers whose owner responds to maestro, but gets no samples from them or cannot pass those on.
//!
//! A reconnection comes first ([`crate::controller::repairs::connection_repair`]). If that does not help, [`moves`] tries
//! the other members. [`super::detours`] remembers the aggregators that a move has shown to be at fault.

mod moves;

use std::collections::{BTreeMap, HashSet};
use std::time::Duration;

use super::paths::{self, MAX_RETRY_PAUSE, Outlet, Passage};
use super::state::GroupState;
use crate::config::model::Producer;
use crate::controller::facts::view::{DaemonView, ProducerView};
use crate::controller::group::plan::{Interruption, PlanContext};
use crate::util::{MonoTime, Name};

/// A new connection can deliver a sample or two and then hang, as with a wrong MTU. A blockage therefore ends only this
/// long, plus two intervals, after its last sign.
const PROBATION: Duration = Duration::from_secs(15);
/// A substitute that takes longer to connect has only seen the fault end, which says nothing about the earlier owners.
const PROMPT_CONNECTION: Duration = Duration::from_secs(5);
/// A substitute with a working path reaches a running daemon within this time.
const SEARCH_TIME: Duration = Duration::from_secs(10);

/// After this time without a move, the members that have failed are tried again for a daemon that is up.
const FAILURE_MEMORY: Duration = Duration::from_hours(1);
/// A shorter blockage is an ordinary restart or failover, whose loss is counted there.
const MIN_REPORTED_TIME: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct Blockages {
    current: BTreeMap<Name, Blockage>,
    /// The blockages whose end has yet to be reported.
    pub(super) ended: Vec<Interruption>,
}

#[derive(Debug)]
struct Blockage {
    /// When the samples were first missed. Neither a reconnection nor a move changes it.
    since: MonoTime,
    owner: Name,
    /// When the `owner` got its turn.
    turn_since: MonoTime,
    /// The neighbor that the owner cannot reach: the producer's daemon, or a downstream aggregator.
    peer: Name,
    /// Since when every check has found the path blocked; `None` if the latest has not.
    blocked_since: Option<MonoTime>,
    last_blocked_at: MonoTime,
    /// Since when samples have been passing again.
    open_since: Option<MonoTime>,
    /// `None` if this maestro instance has not seen the path work.
    delivered_until: Option<MonoTime>,
    /// A fetch has hung, so the connection was not closed by a daemon.
    was_stuck: bool,
    peer_state: PeerState,
    /// The earlier owners, each with the neighbor that it could not reach.
    failed: BTreeMap<Name, Name>,
}

/// The presumed state of the unreachable neighbor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PeerState {
    /// The neighbor responds to maestro, or has been connected.
    Seen,
    Unknown,
    /// Neither the owner nor a substitute has ever reached the neighbor. The producer returns to its home aggregator.
    Off,
}

/// The state of the path of one producer through its owner.
struct Path<'a> {
    passage: Passage,
    /// The neighbor and the connection at which `passage` was found.
    peer: &'a Name,
    view: Option<&'a ProducerView>,
}

type Outlets<'a> = BTreeMap<&'a Name, Outlet<'a>>;

impl Blockages {
    /// Takes in the current views. Returns whether the group needs a plan.
    pub(super) fn update(&mut self, state: &mut GroupState, context: PlanContext<'_>) -> bool {
        let mut previous = std::mem::take(&mut self.current);
        let held = previous.values().filter(|blockage| blockage.holds_producer()).count();
        let outlets: Outlets<'_> =
            context.up().filter_map(|(name, _)| Some((name, paths::outlet(context, name)?))).collect();
        let covered = covered_producers(state, context, &outlets, &previous);
        let connected: HashSet<&Name> =
            context.up().map(|(name, _)| name).filter(|name| paths::reaches_any(context, name)).collect();
        let mut cured = Vec::new();
        for (producer, owner) in state.owners() {
            let known = previous.remove(producer);
            let Some(path) = Path::of(context, &outlets, producer, owner) else { continue };
            // A daemon without a sign of life is probably off, unless its owner reaches no other either.
            let is_off = !path.has_sign_of_life(context) && connected.contains(owner);
            if (known.is_none() && (path.passage != Passage::Blocked || path.view.is_none()))
                || (is_off
                    && known
                        .as_ref()
                        .is_none_or(|known| known.peer_state == PeerState::Unknown && known.failed.is_empty()))
                || covered.contains(producer)
                || !paths::may_have_samples(context, producer)
            {
                self.ended.extend(known.and_then(|blockage| blockage.into_interruption(state, context, producer)));
                continue;
            }
            let mut blockage = known.unwrap_or_else(|| Blockage::new(owner, &path, context));
            blockage.follow_owner(context, producer, owner);
            if blockage.is_cured_by_move(&path) {
                // An unmanaged daemon that has closed its connection may have restarted just in time for the substitute.
                // The handover back to its owner then decides.
                let mut at_fault = blockage.failed.clone();
                at_fault.retain(|owner, peer| {
                    blockage.was_stuck || context.views.is_up(peer) || !connected.contains(owner)
                });
                cured.push((producer.clone(), at_fault));
            }
            if blockage.record(&path, context) {
                self.current.insert(producer.clone(), blockage);
            } else {
                self.ended.extend(blockage.into_interruption(state, context, producer));
            }
        }
        for (producer, failed) in cured {
            for (aggregator, peer) in failed {
                state.detours.add(&aggregator, &producer, &peer, context.now.mono);
            }
        }
        self.current.values().filter(|blockage| blockage.holds_producer()).count() < held
            || self.current.iter().any(|(producer, blockage)| blockage.next_move_at(context, producer).is_some())
    }

    /// Returns the producers whose fetch has hung on `owner`, and that have yet to be moved.
    pub(super) fn stuck_on(&self, owner: &Name) -> impl Iterator<Item = &Name> {
        let is_waiting = move |each: &Blockage| each.owner == *owner && each.holds_producer() && each.failed.is_empty();
        self.current.iter().filter(move |(_, blockage)| is_waiting(blockage)).map(|(producer, _)| producer)
    }

    /// Takes up a blockage that an earlier maestro instance has seen. After the reconnection, its daemon looks as if it
    /// were off.
    pub(super) fn inherit(&mut self, context: PlanContext<'_>, producer: &Name, owner: &Name) {
        let path = Path::of(context, &Outlets::new(), producer, owner);
        if let Some(path) = path.filter(|path| path.passage == Passage::Blocked) {
            let blockage =
                Blockage { was_stuck: true, peer_state: PeerState::Seen, ..Blockage::new(owner, &path, context) };
            self.current.insert(producer.clone(), blockage);
        }
    }

    /// Returns whether balancing must leave a producer where it is. It would undo a move, or give an advertiser to the
    /// first aggregator that recovers from a common outage.
    pub(super) fn holds(&self, producer: &Name) -> bool {
        self.current.get(producer).is_some_and(Blockage::holds_producer)
    }

    /// Returns since when a producer has been losing its samples, through all reconnections and moves.
    pub(super) fn since(&self, producer: &Name) -> Option<MonoTime> {
        self.current.get(producer).filter(|blockage| blockage.holds_producer()).map(|blockage| blockage.since)
    }

    pub(super) fn contains(&self, producer: &Name) -> bool {
        self.current.contains_key(producer)
    }

    /// Returns by when the current substitute should have reached a producer; `None` if it has not been moved.
    pub(super) fn tried_until(&self, producer: &Name) -> Option<MonoTime> {
        let moved = self.current.get(producer).filter(|blockage| !blockage.failed.is_empty());
        moved.map(|blockage| blockage.turn_since + SEARCH_TIME)
    }
}

impl Blockage {
    fn new(owner: &Name, path: &Path<'_>, context: PlanContext<'_>) -> Blockage {
        let now = context.now.mono;
        let worked_until =
            path.view.and_then(|view| if view.is_dead() { Some(view.flow.since) } else { view.connection_since });
        let peer_up_since = context.views.up(path.peer).and_then(|view| view.since).unwrap_or_default();
        let since = path.view.filter(|view| view.is_dead()).and_then(|view| view.flow.pending_since).unwrap_or(now);
        // TCP doubles the pause between its attempts, so the next one can be as far away as the outage was long.
        let connecting = path.view.filter(|view| !view.is_connected);
        let outage = connecting
            .map_or(Duration::ZERO, |view| peer_up_since - view.connection_since.unwrap_or(view.readiness_since));
        Blockage {
            since,
            owner: owner.clone(),
            turn_since: since.max(peer_up_since + outage.min(MAX_RETRY_PAUSE)),
            peer: path.peer.clone(),
            blocked_since: None,
            last_blocked_at: now,
            open_since: None,
            delivered_until: worked_until.map(|time| time.max(peer_up_since)),
            was_stuck: false,
            peer_state: PeerState::Unknown,
            failed: BTreeMap::new(),
        }
    }

    fn holds_producer(&self) -> bool {
        self.is_serious() && self.open_since.is_none()
    }

    /// Returns whether this is more than a connection that is being made.
    fn is_serious(&self) -> bool {
        self.was_stuck || !self.failed.is_empty()
    }

    /// Returns `None` unless samples are known to have been lost, and pass again.
    fn into_interruption(self, state: &GroupState, context: PlanContext<'_>, producer: &Name) -> Option<Interruption> {
        let ready_at = self.open_since.filter(|_| self.last_blocked_at >= self.since + MIN_REPORTED_TIME)?;
        let is_aggregator = context.site.group_of(&self.peer).is_some();
        let is_counted_upstream = is_aggregator && context.daemon_of(producer) == Some(&self.peer);
        let was_running = match context.views.up(&self.peer) {
            Some(peer) => is_aggregator || !self.is_part_of_outage(peer),
            None => state.detours.has_producer(producer),
        };
        (self.is_serious() && was_running && !is_counted_upstream).then(|| Interruption {
            producer: producer.clone(),
            owner: self.owner,
            delivered_until: self.delivered_until,
            ready_at,
        })
    }

    /// Returns whether the blockage has only lasted while TCP recovered from an outage of the sampler, which has its own
    /// report.
    fn is_part_of_outage(&self, peer: &DaemonView) -> bool {
        peer.since.is_some_and(|back_at| {
            self.failed.is_empty()
                && self.delivered_until.is_none_or(|time| time <= back_at)
                && self.since < back_at + MIN_REPORTED_TIME
                && self.last_blocked_at < self.since + MAX_RETRY_PAUSE
        })
    }

    /// Notes a change of owner that had another cause, such as a failover.
    fn follow_owner(&mut self, context: PlanContext<'_>, producer: &Name, owner: &Name) {
        if self.owner == *owner {
            return;
        }
        // Balancing takes an advertiser from an owner to which it does not connect.
        let was_unreachable = context.group.producers.get(producer).is_some_and(Producer::is_advertised)
            && !context.drains.is_drained(&self.owner);
        let has_failed = (was_unreachable || !self.failed.is_empty())
            && self.blocked_since.is_some_and(|since| context.now.mono >= since + PROMPT_CONNECTION);
        self.pass_to(owner, has_failed, context.now.mono);
    }

    fn pass_to(&mut self, owner: &Name, has_failed: bool, now: MonoTime) {
        let previous = std::mem::replace(&mut self.owner, owner.clone());
        if has_failed {
            self.failed.insert(previous, self.peer.clone());
        }
        self.failed.remove(owner);
        (self.turn_since, self.blocked_since) = (now, None);
    }

    fn is_cured_by_move(&self, path: &Path<'_>) -> bool {
        let is_prompt =
            |view: &ProducerView| view.ready > 0 && paths::connected_at(view) <= self.turn_since + PROMPT_CONNECTION;
        path.passage == Passage::Open && path.view.is_some_and(is_prompt)
    }

    /// Returns whether the blockage continues.
    fn record(&mut self, path: &Path<'_>, context: PlanContext<'_>) -> bool {
        let now = context.now.mono;
        if path.has_sign_of_life(context) {
            self.peer_state = PeerState::Seen;
        } else if self.peer_state == PeerState::Unknown
            && !self.failed.is_empty()
            && now >= self.turn_since + SEARCH_TIME
        {
            self.peer_state = PeerState::Off;
            self.failed.clear();
        }
        // The views of an overloaded maestro can be out of date.
        if path.passage != Passage::Blocked || context.is_overloaded {
            self.blocked_since = None;
            if path.passage == Passage::Open && path.view.is_some_and(|view| view.ready > 0) {
                self.open_since.get_or_insert(now);
            }
            let probation = PROBATION + 2 * context.intervals().leading_interval();
            return (path.passage != Passage::Open || self.is_serious()) && now < self.last_blocked_at + probation;
        }
        if self.peer != *path.peer {
            (self.peer, self.blocked_since) = (path.peer.clone(), None);
        }
        self.open_since = None;
        self.blocked_since.get_or_insert(now);
        self.last_blocked_at = now;
        self.was_stuck |= path.view.is_some_and(ProducerView::is_dead);
        if now >= self.turn_since + FAILURE_MEMORY
            && context.views.is_up(&self.peer)
            && self.failed.len() + 1 >= context.group.aggregators.len()
        {
            self.failed.clear();
        }
        true
    }
}

impl<'a> Path<'a> {
    /// Returns `None` if the owner is down, silent or paused, for which other rules apply.
    fn of(context: PlanContext<'a>, outlets: &Outlets<'a>, producer: &Name, owner: &Name) -> Option<Path<'a>> {
        let source = context.daemon_of(producer).filter(|_| paths::is_responsive(context, owner))?;
        let view = context.views.running(owner, producer);
        // A producer can take minutes to stop for a reconnection.
        let unstarted = if view.is_none() { Passage::Blocked } else { Passage::Open };
        let passage = paths::judge(context, owner, producer, source).unwrap_or(unstarted);
        let has_samples = passage == Passage::Open && view.is_some_and(|view| view.ready > 0 && !view.flow.is_late);
        Some(match outlets.get(owner).filter(|outlet| has_samples && outlet.passage != Passage::Open) {
            Some(outlet) => Path { passage: outlet.passage, peer: outlet.collector, view: Some(outlet.view) },
            None => Path { passage, peer: source, view },
        })
    }

    fn has_sign_of_life(&self, context: PlanContext<'_>) -> bool {
        context.views.is_up(self.peer) || self.view.is_some_and(|view| view.connection_since.is_some())
    }
}

/// Returns the producers that lose nothing, because their previous owner still delivers them.
fn covered_producers<'s>(
    state: &'s GroupState,
    context: PlanContext<'s>,
    outlets: &Outlets<'s>,
    blockages: &BTreeMap<Name, Blockage>,
) -> HashSet<&'s Name> {
    let delivering = state.handovers().keys().filter(|key| {
        // A collector that is reconnecting or down shows no outlet, which does not mean that its path works again.
        let unreached = blockages.get(&key.producer).and_then(|blockage| blockage.failed.get(&key.from));
        let is_unproven = unreached.is_some_and(|peer| context.daemon_of(&key.producer) != Some(peer))
            && !outlets.contains_key(&key.from);
        let path = Path::of(context, outlets, &key.producer, &key.from);
        !is_unproven
            && path.is_some_and(|path| path.passage == Passage::Open && path.view.is_some_and(|view| view.ready > 0))
    });
    delivering.flat_map(|key| state.successors(context.group, &key.producer)).map(|(producer, _)| producer).collect()
}
