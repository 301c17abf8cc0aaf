//! Continues a search that has failed, for as long as the producer delivers nothing.
//!
//! No member to wait on is right for every order of faults. In each *round*, a member therefore sends one of its waiting
//! producers on a short *visit* to another member. If this *scout* delivers, it stays, and the others follow.
//!
//! Nodes can be off for weeks, so visits have no event, and no boost, which would leak memory. They also blame nobody,
//! because the fault may just have ended. The handover back to the preferred member decides that.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tracing::debug;

use super::blockage::{Blockage, CONFIRMATION, SEARCH_TIME};
use super::blockages::Blockages;
use super::moves::TURN;
use super::paths;
use super::scouting::{Place, Purpose, Rounds};
use super::stays::{Stay, Stays};
use super::witnesses::Witness;
use crate::controller::group::assignments;
use crate::controller::group::failed_moves::{KnownCuts, RETRY_PAUSE};
use crate::controller::group::plan::{PlanContext, PlanOutcome};
use crate::controller::group::state::{Cause, GroupState, HandoverKey};
use crate::controller::group::substitutes::Substitutes;
use crate::controller::group::takeover::Takeovers;
use crate::placement::Candidate;
use crate::util::{ExponentialBackoff, MonoTime, Name};

/// The time between two rounds for the blockages that are younger than [`RECENT`]. The older ones have separate rounds,
/// [`RETRY_PAUSE`] apart, so that the nodes that are off delay no new blockage.
const SHORT_PAUSE: Duration = Duration::from_secs(40);
const RECENT: Duration = Duration::from_mins(10);
/// A producer whose daemon responds to maestro visits each member this often, whatever the rounds do.
const LONGEST_WAIT: Duration = Duration::from_hours(1);
/// The wait between two rounds of a producer that connects without delivering, as with a wrong MTU. Each connection may
/// get a boost.
const CONNECTION_BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 2, initial: SHORT_PAUSE, max: LONGEST_WAIT };
/// How often a visit is tried that an earlier attempt to connect holds up.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// The number of producers that an `undrain` sends out. Some of them may be off.
const SCOUTS_PER_REQUEST: usize = 8;

impl Blockages {
    /// Begins the visits that are due, and ends those that have found nothing.
    pub(crate) fn scout(
        &mut self,
        state: &mut GroupState,
        context: PlanContext<'_>,
        candidates: &[Candidate],
        takeovers: &Takeovers,
        outcome: &mut PlanOutcome,
    ) -> Stays {
        let (now, mut stays) = (context.now.mono, Stays::new());
        self.call_followers();
        self.drop_needless_requests(context);
        if self.is_scouting_due(state, context) {
            let witnesses = self.witnesses(state, context, candidates);
            let mut free = self.free_producers(state, context);
            free.retain(|producer| !takeovers.is_trying(producer, context));
            self.begin_rounds(&free, &witnesses, context);
            stays = self.move_scouts(&free, &witnesses, state, context, candidates);
        }
        let cuts = state.failed.known_cuts(context);
        for blockage in self.current.values().filter(|each| !each.is_on_probation()) {
            let is_busy = blockage.scouting.is_visiting() || blockage.scouting.order.is_some();
            let next = blockage.next_step_at(&self.rounds, context, &cuts).filter(|time| now < *time);
            let fallback = if is_busy { RETRY_INTERVAL } else { blockage.round_pause(now) };
            outcome.requeue_by(next.unwrap_or(now + fallback));
            if !is_busy && next.is_some() && blockage.next_move_at(context, &cuts).is_err() {
                stays.push((blockage.producer.clone(), Stay::RoundNotDue(blockage.round_pause(now))));
            }
        }
        stays
    }

    pub(super) fn is_scouting_due(&self, state: &GroupState, context: PlanContext<'_>) -> bool {
        let cuts = state.failed.known_cuts(context);
        let mut times = self.current.values().filter_map(|each| each.next_step_at(&self.rounds, context, &cuts));
        times.any(|time| time <= context.now.mono)
    }

    /// Sends some of the producers that wait on a member at once. They show whether the member is cut off.
    pub(super) fn request_scouts(&mut self, member: &Name) {
        let mut waiting: Vec<&mut Blockage> =
            self.current.values_mut().filter(|each| each.sender() == member && !each.is_on_probation()).collect();
        waiting.sort_by_key(|each| Reverse(each.since));
        for blockage in waiting.into_iter().take(SCOUTS_PER_REQUEST) {
            blockage.scouting.order = Some(Purpose::Request);
        }
    }

    /// Returns the members whose requested scouts have yet to show a result.
    pub(crate) fn under_test(&self) -> impl Iterator<Item = &Name> {
        let is_requested = |each: &&Blockage| {
            each.scouting.order == Some(Purpose::Request)
                || matches!(each.scouting.place, Place::Visiting { purpose: Purpose::Request, .. })
        };
        self.current.values().filter(|each| !each.is_on_probation()).filter(is_requested).map(Blockage::sender)
    }

    /// Returns whether a producer is on a visit or back from one, and still delivers nothing.
    pub(crate) fn is_scout(&self, producer: &Name) -> bool {
        self.current.get(producer).is_some_and(|each| each.scouting.has_moved_last() && !each.is_on_probation())
    }

    /// A member that gets samples is not cut off.
    fn drop_needless_requests(&mut self, context: PlanContext<'_>) {
        for each in self.current.values_mut().filter(|each| each.scouting.order == Some(Purpose::Request)) {
            if paths::delivering(context, each.sender()).next().is_some() {
                each.scouting.order = None;
            }
        }
    }

    /// Lets the waiting producers of each member follow its scout that has begun to deliver.
    fn call_followers(&mut self) {
        let mut leads = BTreeMap::new();
        for scout in self.current.values_mut().filter(|each| each.is_on_probation()) {
            if let Place::Visiting { sender, purpose } = &mut scout.scouting.place
                && !matches!(purpose, Purpose::Follow(_))
            {
                // Followers call nobody, or the nodes that are off would follow each batch.
                *purpose = Purpose::Follow(scout.owner.clone());
                leads.insert(sender.clone(), purpose.clone());
            }
        }
        for each in self.current.values_mut().filter(|each| !each.is_on_probation()) {
            if let Some(lead) = leads.get(each.sender()) {
                each.scouting.order = Some(lead.clone());
            }
        }
    }

    /// Returns the producers that may move now, those first that have waited longest.
    fn free_producers(&self, state: &GroupState, context: PlanContext<'_>) -> Vec<Name> {
        let cuts = state.failed.known_cuts(context);
        let is_free = |each: &&Blockage| each.free_at(context, &cuts).is_some_and(|time| time <= context.now.mono);
        let mut free: Vec<&Blockage> = self.current.values().filter(is_free).collect();
        free.sort_by_key(|each| each.turn_since);
        free.into_iter().map(|each| each.producer.clone()).collect()
    }

    /// Chooses one scout of each member for each round that is due.
    fn begin_rounds(&mut self, free: &[Name], witnesses: &[Witness<'_>], context: PlanContext<'_>) {
        let now = context.now.mono;
        let (mut begun, mut senders) = (BTreeMap::new(), BTreeSet::new());
        for producer in free {
            let Some(each) = self.current.get_mut(producer) else { continue };
            if each.scouting.is_visiting() || now < each.next_round_at(&self.rounds, now) {
                continue;
            }
            let pause = each.round_pause(now);
            begun.insert(pause, now);
            if each.hosts(&Purpose::Round, witnesses, context).next().is_some()
                && senders.insert((each.owner.clone(), pause))
            {
                each.scouting.order.get_or_insert(Purpose::Round);
            }
        }
        self.rounds.0.extend(begun);
    }

    /// Sends each free producer on the visit that is due. Without one, a visitor goes back to its sender.
    fn move_scouts(
        &mut self,
        free: &[Name],
        witnesses: &[Witness<'_>],
        state: &mut GroupState,
        context: PlanContext<'_>,
        candidates: &[Candidate],
    ) -> Stays {
        let (now, mut stays) = (context.now.mono, Stays::new());
        let mut substitutes = Substitutes::of(state);
        let mut tried_at = self.latest_visits();
        let is_following = |each: &&Blockage| {
            matches!(each.scouting.place, Place::Visiting { purpose: Purpose::Follow(_), .. })
                && !each.is_on_probation()
        };
        let mut followers = self.current.values().filter(is_following).count();
        let mut guests = self.guests(state, context);
        for producer in free {
            let Some(each) = self.current.get_mut(producer) else { continue };
            let sender = each.sender().clone();
            let order = each.scouting.order.take();
            let stay = if let Some(purpose) = order.clone().or_else(|| each.overdue_visit(witnesses, context)) {
                let is_follower = matches!(purpose, Purpose::Follow(_));
                // In a boot, a scout delivers merely because the attempts of its sender are in TCP's backoff.
                let is_guess = purpose != Purpose::Request && each.evidence.is_silent_without_cause();
                let (held, mut hosts): (Vec<&Candidate>, Vec<&Candidate>) =
                    each.hosts(&purpose, witnesses, context).partition(|host| {
                        paths::is_stopping(context, &host.name, producer)
                            || (is_follower && followers >= context.settings.max_handovers)
                            || (is_guess && !guests.has_room(&host.name, producer, state))
                    });
                // Each producer visits all members in turn, and the scouts of one sender take different ways.
                hosts.sort_by_key(|host| {
                    let is_lead = matches!(&purpose, Purpose::Follow(lead) if *lead == host.name);
                    let by_sender = tried_at.get(&(sender.clone(), host.name.clone())).copied();
                    (!is_lead, each.scouting.visited_at.get(&host.name).copied(), by_sender)
                });
                let choose = |host| substitutes.choose(producer, std::iter::once(host), state, context);
                if let Some(host) = hosts.into_iter().find_map(choose) {
                    followers += usize::from(is_follower);
                    guests.add(host, producer, state);
                    tried_at.insert((sender.clone(), host.clone()), now);
                    each.scouting.visited_at.insert(host.clone(), now);
                    each.move_quietly(host, Place::Visiting { sender, purpose }, state, now);
                    continue;
                }
                each.scouting.order = order.filter(|_| !held.is_empty());
                if held.is_empty() { Stay::NoHost } else { Stay::HostsBusy }
            } else if each.hosts(&Purpose::Round, witnesses, context).next().is_none() {
                Stay::NoHost
            } else {
                Stay::AwaitsRound
            };
            if !each.scouting.is_visiting() {
                stays.push((producer.clone(), stay));
            } else if candidates.iter().any(|member| member.name == sender && member.readiness().is_spare()) {
                each.move_quietly(&sender, Place::Back, state, now);
            } else {
                each.scouting.place = Place::Back;
                stays.push((producer.clone(), Stay::SenderUnavailable(sender)));
            }
        }
        stays
    }

    /// Returns when a producer of each sender has last visited each other member.
    fn latest_visits(&self) -> BTreeMap<(Name, Name), MonoTime> {
        let mut latest: BTreeMap<(Name, Name), MonoTime> = BTreeMap::new();
        for each in self.current.values() {
            for (host, time) in &each.scouting.visited_at {
                let known = latest.entry((each.sender().clone(), host.clone())).or_default();
                *known = (*known).max(*time);
            }
        }
        latest
    }
}

impl Blockage {
    /// Returns the member on which the producer waits between its visits.
    pub(super) fn sender(&self) -> &Name {
        if let Place::Visiting { sender, .. } = &self.scouting.place { sender } else { &self.owner }
    }

    /// Returns from when the producer may move; `None` if its path is not blocked now. The first search has precedence.
    fn free_at(&self, context: PlanContext<'_>, cuts: &KnownCuts<'_>) -> Option<MonoTime> {
        let blocked_since = self.blocked_since()?;
        let earliest = if !self.scouting.is_visiting() {
            self.next_move_at(context, cuts).unwrap_or_default()
        } else if context.drains.is_drained(&self.owner) {
            return Some(blocked_since);
        } else {
            self.turn_since + SEARCH_TIME
        };
        Some(earliest.max(blocked_since + CONFIRMATION))
    }

    /// Returns when the producer may next begin or end a visit.
    fn next_step_at(&self, rounds: &Rounds, context: PlanContext<'_>, cuts: &KnownCuts<'_>) -> Option<MonoTime> {
        let free_at = self.free_at(context, cuts)?;
        if self.scouting.is_visiting() || self.scouting.order.is_some() {
            return Some(free_at);
        }
        let others = context.up().map(|(name, _)| name).filter(|name| !context.drains.is_drained(name));
        let others: Vec<&Name> = others.filter(|name| **name != self.owner).collect();
        let overdue_at = others.iter().filter_map(|member| self.overdue_at(member));
        let due_at = overdue_at.fold(self.next_round_at(rounds, context.now.mono), MonoTime::min);
        (!others.is_empty()).then(|| due_at.max(free_at))
    }

    fn round_pause(&self, now: MonoTime) -> Duration {
        if now < self.since + RECENT { SHORT_PAUSE } else { RETRY_PAUSE }
    }

    fn next_round_at(&self, rounds: &Rounds, now: MonoTime) -> MonoTime {
        let pause = self.round_pause(now);
        let rested_at = self.turn_since + TURN.initial.max(CONNECTION_BACKOFF.delay(self.scouting.connections));
        rounds.0.get(&pause).map_or(rested_at, |time| rested_at.max(*time + pause))
    }

    fn overdue_at(&self, member: &Name) -> Option<MonoTime> {
        let visited_at = self.scouting.visited_at.get(member).copied().unwrap_or(self.since);
        self.evidence.responds.then(|| visited_at + LONGEST_WAIT)
    }

    fn overdue_visit(&self, witnesses: &[Witness<'_>], context: PlanContext<'_>) -> Option<Purpose> {
        let is_overdue = |host: &&Candidate| {
            self.overdue_at(&host.name).is_some_and(|time| time <= context.now.mono)
                && !paths::is_stopping(context, &host.name, &self.producer)
        };
        self.reachable_hosts(witnesses, context).find(is_overdue).map(|host| Purpose::Overdue(host.name.clone()))
    }

    /// Returns the members that suit the purpose of a visit.
    fn hosts<'c>(
        &self,
        purpose: &Purpose,
        witnesses: &[Witness<'c>],
        context: PlanContext<'_>,
    ) -> impl Iterator<Item = &'c Candidate> {
        self.reachable_hosts(witnesses, context).filter(move |host| match purpose {
            // Each move replaces the updaters that name their producers, which leaks much memory. An idle connection shows
            // without a move that the path works.
            Purpose::Round => {
                let view = context.views.up(&host.name).and_then(|host| host.producers.get(&self.producer));
                view.is_some_and(|view| view.is_connected || view.is_advertising())
                    || !assignments::always_names_producers(context)
            }
            Purpose::Request | Purpose::Follow(_) => true,
            Purpose::Overdue(member) => *member == host.name,
        })
    }

    fn reachable_hosts<'c>(
        &self,
        witnesses: &[Witness<'c>],
        context: PlanContext<'_>,
    ) -> impl Iterator<Item = &'c Candidate> {
        let working = witnesses.iter().filter(move |witness| witness.may_work_since(self.since, context.now.mono));
        working.map(|witness| witness.candidate).filter(move |host| {
            ![&self.owner, self.sender()].contains(&&host.name)
                && !host.is_drained
                && context.can_connect(&host.name, &self.producer)
        })
    }

    fn move_quietly(&mut self, to: &Name, place: Place, state: &mut GroupState, now: MonoTime) {
        debug!("the search for {} continues on {to}", self.producer);
        state.begin_handover(HandoverKey::new(&self.producer, &self.owner), to, Cause::Scout, now);
        self.scouting.place = place;
        self.begin_turn(to, now);
    }
}

/// Gives back the producers that an earlier maestro instance may have left on a visit.
pub(super) fn end_inherited_visits(state: &mut GroupState, context: PlanContext<'_>) {
    let is_visiting = |(producer, owner): &(&Name, &Name)| {
        context.views.running(owner, producer).is_some_and(|view| !view.is_connected && !view.is_advertised)
            && !context.is_down(producer)
            && paths::is_responsive(context, owner)
    };
    let returns = state.owners().iter().filter(is_visiting).filter_map(|(producer, owner)| {
        let home = state.homes.get(producer).filter(|home| {
            *home != owner
                && paths::is_responsive(context, home)
                && !context.drains.is_drained(home)
                && !state.failed.detours.bypasses(home)
        })?;
        Some((HandoverKey::new(producer, owner), home.clone()))
    });
    for (key, home) in returns.collect::<Vec<_>>() {
        state.begin_handover(key, &home, Cause::Scout, context.now.mono);
    }
}
