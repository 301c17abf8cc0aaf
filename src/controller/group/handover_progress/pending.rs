//! Chooses the moment at which the previous owner stops a producer that both owners collect.

use std::collections::HashSet;
use std::time::Duration;

use super::{BOOSTED_UPDATE_DELAY, REPORT_LEAD, Step, handover_timeout, has_missed_gaps, regular_update_delay};
use crate::config::model::Coverage;
use crate::controller::cluster::downstream;
use crate::controller::cluster::downstream::{Edges, Hop};
use crate::controller::facts::update_schedule::{MAX_FAST_INTERVAL, TICK_MARGIN, until_best_handover};
use crate::controller::facts::view::{CollectionState, DaemonView, ProducerView};
use crate::controller::facts::workload::tick_work;
use crate::controller::group::balancer::load_of;
use crate::controller::group::blocked_paths::paths;
use crate::controller::group::handover::begins_with_boost;
use crate::controller::group::holds::Wait;
use crate::controller::group::lookup_races::{Link, MAX_OBSERVATION_DELAY, contested_links, links_from};
use crate::controller::group::plan::{Disconnection, PlanContext};
use crate::controller::group::state::{GroupState, Handover, HandoverKey, is_split};
use crate::ldmsd::observation::ObservedProducerSet;
use crate::ldmsd::status::SetState;
use crate::ldmsd::timing::TICK_TIME;
use crate::report::status::Hold;
use crate::util::{MonoTime, Name};

/// How long after a request, plus one interval, the downstream aggregators are asked again.
const REPORT_LIFETIME: Duration = Duration::from_secs(4);

/// A handover whose producer has not been stopped on the previous owner yet.
pub(super) struct PendingHandover<'a> {
    pub(super) state: &'a GroupState,
    pub(super) context: PlanContext<'a>,
    pub(super) key: &'a HandoverKey,
    pub(super) handover: &'a Handover,
    pub(super) asked_downstream_at: Option<MonoTime>,
    /// The view of the producer on the previous owner.
    pub(super) previous: &'a ProducerView,
    /// The number of sets for which the stop must leave a tick time.
    pub(super) sets_per_tick: usize,
    /// The configured updaters of the group; `None` for one that only the daemons can evaluate.
    pub(super) updaters: &'a [Option<Coverage>],
}

impl PendingHandover<'_> {
    pub(super) fn deadline(&self) -> MonoTime {
        self.handover.timed_since + handover_timeout(self.context)
    }

    /// Returns since when the producer, or each of its parts if it is split, has been ready on its new owner; `None` if
    /// one is not ready, or if a new owner lacks its downstream connection.
    pub(super) fn successors_ready_since(&self) -> Option<MonoTime> {
        let successors = self.state.successors(self.context.group, &self.key.producer);
        let mut latest = None;
        for (successor, owner) in &successors {
            latest = latest.max(Some(self.successor_ready_since(successor, owner)?));
        }
        let are_connected = successors.iter().all(|(_, owner)| self.context.is_connected_downstream(owner));
        if are_connected { latest } else { None }
    }

    /// Returns since when `owner` has had as many ready sets of `successor` as it should; `None` if it has fewer.
    fn successor_ready_since(&self, successor: &Name, owner: &Name) -> Option<MonoTime> {
        let context = self.context;
        let from = &self.key.from;
        // A report from before the handover does not count: the new owner may have been stopping the producer then.
        let view = context.views.running(owner, successor).filter(|view| view.seen_at >= Some(self.handover.since))?;
        if matches!(view.state(), CollectionState::Stuck { .. }) {
            return None;
        }
        // A producer may have only trailing sets.
        let ready_since = if view.ready > 0 { view.ready_since } else { view.connection_since? };
        match context.share(successor) {
            // A daemon has each set only once, so a share can do no more than connect while its whole producer runs on
            // the same aggregator. It then counts as having always been ready. If the whole producer runs on several
            // aggregators, they stop it one after the other.
            Some(share) if owner == from || (owner < from && context.views.running(owner, &share.of).is_some()) => {
                (view.offered > 0).then_some(MonoTime::ORIGIN)
            }
            Some(share) => {
                let own = self.sets_on(owner, successor).filter(|set| share.sets.contains_key(&set.instance));
                let trailing = own.filter(|set| !set.state.is_ready() && self.may_trail(successor, owner, set)).count();
                (view.ready + trailing >= load_of(context, [successor]).unwrap_or_default().sets).then_some(ready_since)
            }
            None => self.has_moving_sets(successor, owner, view).then_some(ready_since),
        }
    }

    /// Divides the sets that are ready on the previous owner into those that move and those that are left behind,
    /// because only an earlier or a foreign updater has pulled them.
    fn ready_sets(&self) -> (Vec<&ObservedProducerSet>, Vec<&ObservedProducerSet>) {
        let HandoverKey { producer, from } = self.key;
        self.sets_on(from, producer).filter(|set| set.state.is_ready()).partition(|set| {
            let pulls = |updater: &Coverage| updater.has(producer) && updater.may_fetch(&set.instance, &set.schema);
            self.updaters.iter().any(|updater| updater.as_ref().is_none_or(pulls))
        })
    }

    pub(super) fn leaves_all_sets_behind(&self) -> bool {
        let (_, left_behind) = self.ready_sets();
        left_behind.len() >= self.previous.ready
    }

    /// Returns whether the new owner may look a set up after the stop ([`Intervals`]).
    ///
    /// [`Intervals`]: crate::controller::facts::update_schedule::Intervals
    fn may_trail(&self, successor: &Name, owner: &Name, set: &ObservedProducerSet) -> bool {
        let context = self.context;
        // If set memory is scarce, only a lookup shows whether a set fits.
        let is_safe = || !context.producer_limits.contains_key(owner);
        let is_slow = || {
            context.intervals().follows_unknown_hint(successor, set.into())
                && set.state == SetState::Unready
                && self.has_had_fast_tick(successor, owner)
        };
        context.intervals().has_trailing()
            && (context.intervals().is_trailing(successor, set.into(), is_safe()) || (is_slow() && is_safe()))
            && !begins_with_boost(context)
    }

    /// Returns whether the latest report of a new owner would show the lookup of each set with a fast hint.
    fn has_had_fast_tick(&self, successor: &Name, owner: &Name) -> bool {
        self.context.views.running(owner, successor).filter(|view| view.is_connected).is_some_and(|view| {
            let offered_at = view.connection_since.unwrap_or_default().max(self.handover.since);
            view.seen_at >= Some(offered_at + MAX_FAST_INTERVAL + TICK_MARGIN)
        })
    }

    /// Returns whether `owner` is offered all sets that move, and has looked up those that may not trail.
    fn has_moving_sets(&self, successor: &Name, owner: &Name, view: &ProducerView) -> bool {
        let (moving, left_behind) = self.ready_sets();
        // The numbers alone do not show whether the owner has other sets instead.
        let unready = self.sets_on(owner, successor).filter(|set| !set.state.is_ready());
        let (trailing, unready): (Vec<_>, Vec<_>) = unready.partition(|set| self.may_trail(successor, owner, set));
        let unready: HashSet<&str> = unready.iter().map(|set| &*set.instance).collect();
        view.ready + trailing.len() + left_behind.len() >= self.previous.ready
            && moving.iter().all(|set| !unready.contains(&*set.instance))
    }

    fn sets_on(&self, aggregator: &Name, producer: &Name) -> impl Iterator<Item = &ObservedProducerSet> {
        let found = self.context.views.observed(aggregator).and_then(|observed| observed.producers.get(producer));
        found.into_iter().flat_map(|found| &found.sets)
    }

    /// Waits for the new owner until the deadline, and then gives up.
    pub(super) fn step_when_not_ready(&self) -> Step {
        let now = self.context.now.mono;
        let have_sets = || {
            let successors = self.state.successors(self.context.group, &self.key.producer);
            successors.iter().all(|(successor, owner)| self.successor_ready_since(successor, owner).is_some())
        };
        // An aggregator that stores would do so twice for as long as the handover takes.
        if self.context.group.stores.is_empty() && is_downstream_group_silent(self.context) && have_sets() {
            return Step::Extend;
        }
        // A handover can outlast its deadline while it is ready. A reconnection downstream then says nothing against it.
        let is_reconnecting = || {
            let successors = self.state.successors(self.context.group, &self.key.producer);
            successors.iter().any(|(_, owner)| paths::is_being_reconnected(self.context, owner))
        };
        // A split is never undone, so the handover of a split producer is never abandoned.
        let may_wait = || is_split(self.context.group, &self.key.producer) || (is_reconnecting() && have_sets());
        if now >= self.deadline() && !may_wait() {
            Step::Abandon
        } else {
            Step::wait(
                Hold::NewOwner,
                if now < self.deadline() { self.deadline() } else { now + MAX_OBSERVATION_DELAY },
            )
        }
    }

    /// Chooses a safe moment to stop the producer, whose new owner has been ready since `ready_since`.
    pub(super) fn step_when_ready(&self, ready_since: MonoTime) -> Step {
        let context = self.context;
        let now = context.now;
        // No moment is far enough from the ticks of a temporary updater. The group is planned again when it ends.
        let is_boosted =
            context.first_fetch_start(&self.key.from, &self.key.producer).is_some_and(|start| start <= now.mono);
        let disconnection = Disconnection::downstream_of(context.disconnections, &self.key.from);
        if disconnection.is_none() {
            if is_boosted {
                return Step::wait(Hold::FirstFetch, self.deadline().max(now.mono + MAX_OBSERVATION_DELAY));
            }
            let successors = self.state.successors(context.group, &self.key.producer);
            if successors.iter().any(|(_, owner)| context.disconnections.contains_key(*owner)) {
                return Step::wait(Hold::NewOwner, now.mono + MAX_OBSERVATION_DELAY);
            }
            // An aggregator that stores would do so twice for as long as the handover takes.
            if self.may_have_raced_unseen() && (context.group.stores.is_empty() || now.mono < self.deadline()) {
                return Step::wait(Hold::Report, now.mono + MAX_OBSERVATION_DELAY);
            }
            // If the new owner has failed, the producer stays here without a loss.
            if now.mono < self.deadline() && self.has_silent_successor() {
                return Step::wait(Hold::NewOwner, now.mono + TICK_MARGIN);
            }
            if now.mono < self.deadline()
                && successors
                    .iter()
                    .any(|(_, owner)| context.would_fetch_early(&self.key.from, &self.key.producer, owner))
            {
                return Step::wait(Hold::FirstFetch, self.deadline());
            }
        }
        let earliest = self.earliest_stop(ready_since).max(now.mono);
        let links = self.contested_links();
        if let Some(disconnection) = disconnection {
            if !disconnection.is_complete {
                return Step::wait(Hold::Disconnection, disconnection.until);
            }
            // No samples of the previous owner get through, so the ticks of the updaters do not matter.
            if earliest <= now.mono {
                return self.last_step(&links);
            }
        }
        if let Some(until) = self.path_busy_until() {
            return Step::wait(Hold::Tick, until);
        }
        let ticks = context.schedule.ticks_affecting(&context.site.relations, &self.key.from);
        let stop_at = if has_missed_gaps(context, self.handover) {
            earliest
        } else {
            earliest + until_best_handover(now.wall + (earliest - now.mono), &ticks, self.sets_per_tick)
        };
        let unproven = self.unproven_links();
        if let Some(step) = self.step_to_report(&[&links[..], &unproven].concat(), stop_at) {
            step
        } else if stop_at > now.mono {
            Step::wait(Hold::Tick, stop_at)
        } else if unproven.is_empty() {
            self.last_step(&links)
        } else if now.mono < self.deadline() {
            Step::wait(Hold::NewOwner, now.mono + TICK_MARGIN)
        } else {
            self.step_when_not_ready()
        }
    }

    /// Returns whether others have been delivering the producer since a failover. That needs no new report, for which a
    /// slow store does not respond long enough.
    pub(super) fn has_been_replaced(&self) -> bool {
        !self.handover.is_planned()
            && self.all_successors(|view| view.state() == CollectionState::Fresh && view.flow.age.is_some())
    }

    /// Returns the downstream connections of the new owners that list no set yet, or are about to be renewed. An idle
    /// connection can be dead unnoticed.
    fn unproven_links(&self) -> Vec<Link<'_>> {
        let direct = |owner| links_from(self.context, owner).into_iter().filter(move |link| link.upstream == owner);
        if !direct(&self.key.from).any(|link| link.view.ready > 0) {
            return Vec::new();
        }
        let successors = self.state.successors(self.context.group, &self.key.producer).into_iter();
        let with_sets = successors.filter(|(successor, owner)| {
            self.context.views.running(owner, successor).is_some_and(|view| view.ready > 0)
        });
        let links = with_sets.flat_map(|(_, owner)| direct(owner));
        let is_unproven = |link: &Link<'_>| {
            link.view.offered == 0 || link.view.connection_since < self.state.failed.detours.renewed_at(link.upstream)
        };
        links.filter(|link| is_unproven(link) && !self.context.views.contact(link.aggregator).has_timed_out()).collect()
    }

    pub(super) fn has_silent_successor(&self) -> bool {
        let successors = self.state.successors(self.context.group, &self.key.producer);
        let mut others = successors.iter().filter(|(_, owner)| **owner != self.key.from);
        others.any(|(_, owner)| self.context.views.of(owner).is_some_and(DaemonView::is_silent))
    }

    /// Returns whether the previous owner has got the sets while a whole group downstream was out of reach. That group
    /// may have looked them up on both owners, and can be neither asked nor disconnected.
    fn may_have_raced_unseen(&self) -> bool {
        let context = self.context;
        let was_silent = |member: &Name| {
            let since = context.views.contact(member).silence().map(|silence| silence.since);
            since.is_some_and(|since| since < self.previous.readiness_since)
                && (!context.views.is_up(member) || context.views.contact(member).has_timed_out())
        };
        let groups = context.site.groups_downstream_of(&context.group.aggregators).into_iter();
        groups
            .filter_map(|name| context.site.cluster.groups.get(name))
            .any(|group| group.aggregators.iter().all(was_silent))
    }

    /// Returns when to check again, if the previous owner or an aggregator downstream of it may be behind with a tick.
    /// At short intervals, a slow aggregator is always behind, so there is no wait.
    fn path_busy_until(&self) -> Option<MonoTime> {
        let (context, now) = (self.context, self.context.now.mono);
        if context.schedule.handover_interval(context.name) <= MAX_FAST_INTERVAL {
            return None;
        }
        let collects = |hop: &Hop<'_>| {
            let producer = context.views.observed(hop.aggregator).and_then(|found| found.producers.get(hop.producer));
            producer.is_some_and(|producer| producer.state.is_started()) && !context.replaced.contains(hop.aggregator)
        };
        let hops = downstream::walk(context.site, &self.key.from, Edges::Configured, collects);
        let path = hops.iter().map(|hop| hop.aggregator).chain([&self.key.from]);
        let busy_until = path.filter_map(|name| context.views.of(name)).filter_map(|view| {
            if view.is_silent() {
                Some(self.deadline().min(now + TICK_MARGIN))
            } else {
                Some(view.responsiveness.recovered_at? + tick_work(self.sets_per_tick).max(TICK_TIME))
            }
        });
        busy_until.max().filter(|until| now < *until)
    }

    /// Returns from when the new owner supplies every sample that the downstream levels have not fetched yet.
    fn earliest_stop(&self, ready_since: MonoTime) -> MonoTime {
        let PendingHandover { context, handover, .. } = *self;
        // Sets that the new owner has kept through an outage of its own are trusted no more than those of a new
        // connection.
        let start = if handover.is_planned() { ready_since.max(handover.since) } else { ready_since };
        let now = context.now;
        let by_regular_updaters = match context.exact_timing().last_tick_to_serve(now.wall_at(start)) {
            Some(tick) => now.mono + (tick - now.wall),
            None => start + regular_update_delay(context),
        };
        let fetched_at = if self.all_successors(|view| view.boosted_until > Some(start)) {
            now.mono
        } else if !handover.is_planned() && self.all_successors(|view| view.flow.age.is_some()) {
            by_regular_updaters.min(ready_since + BOOSTED_UPDATE_DELAY)
        } else {
            by_regular_updaters
        };
        // A paused aggregator gets no boost, so its own tick must look the sets up.
        let successors = self.state.successors(context.group, &self.key.producer);
        let paused: Vec<_> = successors.into_iter().map(|(_, owner)| context.paused_downstream(owner)).collect();
        let ticks = paused.iter().flatten().filter_map(|aggregator| {
            context.schedule.next_slow_tick(context.site.relations.group_of(aggregator)?, now.wall_at(start))
        });
        ticks.map(|tick| now.mono + (tick + TICK_MARGIN - now.wall)).fold(fetched_at, MonoTime::max)
    }

    /// Returns whether the producer, or each of its parts if it is split, meets a condition on its new owner.
    fn all_successors(&self, condition: impl Fn(&ProducerView) -> bool) -> bool {
        let successors = self.state.successors(self.context.group, &self.key.producer);
        let mut views = successors.iter().map(|(successor, owner)| self.context.views.running(owner, successor));
        views.all(|view| view.is_some_and(&condition))
    }

    pub(super) fn contested_links(&self) -> Vec<Link<'_>> {
        let successors = self.state.successors(self.context.group, &self.key.producer);
        // Two previous owners can also race with each other.
        let producer = &self.key.producer;
        let is_leaving = |name: &&Name| {
            **name != self.key.from && self.state.handovers().contains_key(&HandoverKey::new(producer, name))
        };
        let leaving = self.context.group.aggregators.iter().filter(is_leaving).map(|name| (producer, name));
        let owners = successors
            .into_iter()
            .chain(leaving)
            .filter_map(|(successor, name)| self.context.views.running(name, successor).and(Some(name)));
        contested_links(self.context, &self.key.from, owners)
    }

    /// Returns the step that obtains a current report about `links`; `None` if there is one. The previous report of an
    /// aggregator that maestro cannot reach counts as current.
    fn step_to_report(&self, links: &[Link<'_>], stop_at: MonoTime) -> Option<Step> {
        let now = self.context.now.mono;
        if links.is_empty() {
            return None;
        }
        if now + REPORT_LEAD < stop_at {
            return Some(Step::wait(Hold::Tick, stop_at - REPORT_LEAD));
        }
        // A report that came too late for one safe moment serves the next.
        let lifetime = REPORT_LIFETIME + self.context.schedule.handover_interval(self.context.name);
        let Some(asked_at) = self.asked_downstream_at.filter(|time| now <= *time + lifetime) else {
            return Some(Step::Ask(
                links.iter().map(|link| (link.aggregator.clone(), link.producer.clone())).collect(),
            ));
        };
        let is_awaited = |link: &Link<'_>| {
            link.view.seen_at < Some(asked_at) && !self.context.views.contact(link.aggregator).has_timed_out()
        };
        links.iter().any(is_awaited).then(|| Step::wait(Hold::Report, now + REPORT_LEAD))
    }

    /// Stops the producer, unless one of `links` must be closed first.
    pub(super) fn last_step(&self, links: &[Link<'_>]) -> Step {
        let moving = self.sets_on(&self.key.from, &self.key.producer).map(|set| &*set.instance).collect();
        let endangered: Vec<_> = links.iter().filter(|link| link.may_have_lost(self.context, &moving)).collect();
        if endangered.iter().any(|link| self.context.drains.is_paused(link.aggregator)) {
            return Step::Wait(Wait::for_paused_downstream(self.context.now.mono));
        }
        // A link that has outlasted its disconnection cannot be closed.
        let is_over = |daemon: &Name| self.context.disconnections.get(daemon).is_some_and(|each| each.is_complete);
        let daemons: Vec<Name> =
            endangered.iter().map(|link| link.upstream).filter(|daemon| !is_over(daemon)).cloned().collect();
        if daemons.is_empty() {
            Step::Stop { may_race: true }
        } else if self.context.now.mono < self.deadline()
            && daemons.iter().any(|daemon| has_distant_boost(self.context, daemon))
        {
            Step::wait(Hold::FirstFetch, self.context.now.mono + MAX_OBSERVATION_DELAY)
        } else {
            Step::Disconnect(daemons)
        }
    }
}

/// Returns whether a boost is running two or more levels downstream of a daemon. A disconnection from the daemon would
/// delete sets that the boost may be fetching. A store on the next level suspends its own boosts for the stop.
fn has_distant_boost(context: PlanContext<'_>, daemon: &Name) -> bool {
    let is_connected =
        |hop: &Hop<'_>| context.views.running(hop.aggregator, hop.producer).is_some_and(|view| view.is_connected);
    let hops = downstream::walk(context.site, daemon, Edges::Configured, is_connected);
    hops.into_iter()
        .filter(|hop| hop.upstream != daemon)
        .filter_map(|hop| context.views.boosts(hop.aggregator)?.start_for(hop.producer))
        .any(|start| start <= context.now.mono)
}

/// Returns whether no aggregator of some group downstream responds, so that none can report a new connection.
fn is_downstream_group_silent(context: PlanContext<'_>) -> bool {
    let is_silent = |member: &Name| {
        context.views.contact(member).has_timed_out()
            || context.views.of(member).is_some_and(|view| view.contact.is_down())
    };
    let mut groups = context.group.aggregators.iter().flat_map(|member| context.site.relations.groups_above(member));
    groups.any(|group| {
        context.site.cluster.groups.get(group).is_some_and(|group| group.aggregators.iter().all(is_silent))
    })
}
