//! Finds out why a producer is not being collected.
//!
//! A producer has no problem if it has no sets to collect, or if no updater matches its sets.

mod absent_advertisers;
mod advertised_hosts;

use std::cell::OnceCell;
use std::collections::{BTreeMap, HashSet};
use std::time::Duration;

use self::advertised_hosts::AdvertisedHosts;
use super::GroupPlanner;
use super::unused_producers::{arrives_by_other_path, is_certainly_matched};
use crate::config::model::{Coverage, Producer, ProducerKind, UpdaterMode};
use crate::controller::facts::view::{CollectionState, DaemonView, ProducerView};
use crate::controller::group::plan::PlanContext;
use crate::ldmsd::timing::{CONNECT_TIME, SETTLING_TIME};
use crate::report::catalog::collection::CollectionObstacle;
use crate::report::severity::GRACE_PERIOD;
use crate::report::status::UncollectedReason;
use crate::util::time::times;
use crate::util::{MonoTime, Name};

/// Metric sets are configured, looked up and fetched for the first time within this time plus one update interval.
const FIRST_SAMPLE_TIMEOUT: Duration =
    CONNECT_TIME.saturating_add(SETTLING_TIME).saturating_add(Duration::from_secs(1));
/// How long a group that has just started waits for the first sample of each producer, unless two update intervals are
/// longer. Also how long a connection may be missing before the network is suspected.
const STARTUP_TIMEOUT: Duration = Duration::from_mins(1);
/// How long the start of a cluster may take, for each of its daemons. 3,000 advertising samplers took 30 s.
const START_GRACE_PER_DAEMON: Duration = Duration::from_millis(20);
const MAX_START_GRACE: Duration = Duration::from_mins(2);
/// How long a daemon that is up may take to advertise itself, and its aggregator to start the producer.
const ADVERTISEMENT_TIMEOUT: Duration = Duration::from_secs(10);

/// The reason why a producer is not being collected.
pub(super) struct Problem<'a> {
    pub(super) why: UncollectedReason,
    /// The aggregator that should collect the producer, if there is one.
    pub(super) aggregator: Option<&'a Name>,
    pub(super) since: MonoTime,
}

/// Everything that is needed to diagnose the producers of one group at one moment.
pub(super) struct Diagnosis<'a> {
    planner: &'a GroupPlanner,
    context: PlanContext<'a>,
    /// The planners of all groups.
    planners: &'a BTreeMap<Name, GroupPlanner>,
    /// The producers and sets that each updater matches; `None` if only the daemon can evaluate the updater.
    coverage: Vec<Option<Coverage>>,
    /// The producers that some aggregator is collecting.
    collected: HashSet<&'a Name>,
    advertised_hosts: OnceCell<AdvertisedHosts<'a>>,
    /// The hosts and ports that are collected through producers which maestro did not create.
    unmanaged: OnceCell<HashSet<(&'a str, u16)>>,
}

impl<'a> Diagnosis<'a> {
    pub(super) fn new(
        planner: &'a GroupPlanner,
        context: PlanContext<'a>,
        planners: &'a BTreeMap<Name, GroupPlanner>,
    ) -> Diagnosis<'a> {
        Diagnosis {
            planner,
            context,
            planners,
            coverage: context.group.updaters.iter().map(Coverage::of).collect(),
            collected: collected_producers(context),
            advertised_hosts: OnceCell::new(),
            unmanaged: OnceCell::new(),
        }
    }

    /// Returns since when the group has had a plan, or has been waiting for one.
    pub(super) fn group_since(&self) -> MonoTime {
        self.planner.placed_at.unwrap_or(self.planner.known_since)
    }

    /// Returns since when the group should have been collecting a daemon.
    fn expected_since(&self, daemon: Option<&Name>) -> MonoTime {
        daemon.and_then(|daemon| self.planner.added_at.get(daemon)).copied().unwrap_or(self.group_since())
    }

    /// Returns why a producer is not being collected; `None` if nothing is missing.
    pub(super) fn problem_of(&self, name: &Name) -> Option<Problem<'a>> {
        let context = self.context;
        if let Some(since) = self.planner.restarts.since(name) {
            return Some(Problem {
                why: UncollectedReason::Stale,
                aggregator: self.planner.state.owners().get(name),
                since,
            });
        }
        if self.is_collected(name) || self.has_nothing_to_collect(name) {
            return None;
        }
        let owner = self.planner.state.owners().get(name);
        if context.unreadable().any(|member| owner.is_none_or(|owner| owner == member)) {
            return Some(Problem { why: UncollectedReason::Unknown, aggregator: owner, since: self.group_since() });
        }
        let aggregators = &context.group.aggregators;
        if aggregators.iter().all(|aggregator| context.views.contact(aggregator).is_down()) {
            let last_failure = aggregators.iter().filter_map(|aggregator| context.views.of(aggregator)?.since).max();
            let since = last_failure.unwrap_or(self.group_since());
            return Some(Problem { why: UncollectedReason::NoAggregator, aggregator: None, since });
        }
        let Some(owner) = owner.filter(|owner| context.views.is_up(owner)) else {
            let since = self.planner.takeovers.failed_at(name).unwrap_or(self.expected_since(context.daemon_of(name)));
            return Some(Problem { why: UncollectedReason::NotPlanned, aggregator: None, since });
        };
        if let Some(since) = self.context.views.contact(owner).in_doubt_since() {
            return Some(Problem { why: UncollectedReason::AggregatorSilent, aggregator: Some(owner), since });
        }
        self.problem_on_owner(name, owner)
    }

    /// Returns why a working aggregator is not collecting a producer that it owns.
    fn problem_on_owner(&self, name: &Name, owner: &'a Name) -> Option<Problem<'a>> {
        let context = self.context;
        if self.is_too_early_to_judge(name) {
            return None;
        }
        let view = context.views.running(owner, name);
        let why = self.classify(name, owner, view.map_or(CollectionState::Stopped, ProducerView::state))?;
        let since = match view {
            // The sets are ready, but their samples have stopped.
            Some(view) if view.state().is_ready() => view.flow.since,
            _ => self.unready_since(name, view).max(self.source_available_since(name)).max(self.first_sets_at(name)),
        };
        // A producer that has yet to start on a new owner has no time of its own.
        let since = self.planner.blockages.since(name).filter(|time| view.is_none() || *time < since).unwrap_or(since);
        Some(Problem { why, aggregator: Some(owner), since })
    }

    /// Returns when the aggregator behind a producer got the metric sets that it offers. Until then, their absence was a
    /// problem of its own level. Sets that come with jobs advance the time, so it is limited to the aggregator's startup.
    fn first_sets_at(&self, producer: &Name) -> MonoTime {
        let first_ready = |aggregator: &Name| {
            let startup_end = self.works_since(aggregator)? + STARTUP_TIMEOUT;
            let ready = self.context.views.up(aggregator)?.producers.values().filter(|view| view.ready > 0);
            Some(ready.map(|view| view.ready_since).min()?.min(startup_end))
        };
        self.context.daemon_of(producer).and_then(first_ready).unwrap_or(MonoTime::ORIGIN)
    }

    /// A source that has always been available counts from the start of the process.
    fn source_available_since(&self, producer: &Name) -> MonoTime {
        self.context.daemon_of(producer).and_then(|daemon| self.available_since(daemon)).unwrap_or(MonoTime::ORIGIN)
    }

    /// Returns whether a producer may still be on its way to its first sample. A connection does not wait for a tick.
    fn is_too_early_to_judge(&self, producer: &Name) -> bool {
        let context = self.context;
        let owner = self.planner.state.owners().get(producer);
        let is_connected =
            owner.and_then(|owner| context.views.running(owner, producer)).is_some_and(|view| view.is_connected);
        let wait =
            if is_connected && !context.is_down(producer) { self.first_interval(producer) } else { Duration::ZERO };
        context.now.mono < self.source_available_since(producer) + wait + FIRST_SAMPLE_TIMEOUT
    }

    /// Returns the interval of a producer's fastest metric set. Some plugins create theirs only with the first sample.
    fn first_interval(&self, producer: &Name) -> Duration {
        let context = self.context;
        let fetched =
            self.planner.state.owners().get(producer).map(|owner| context.first_lookup_after(owner, producer));
        let sampled = context.daemon_of(producer).and_then(|daemon| context.site.first_sample_after(daemon));
        fetched.max(sampled.min(Some(context.intervals().all_arrived_after()))).unwrap_or_default()
    }

    /// Translates the state of a producer on its owner into a reason; `None` if that state is correct.
    fn classify(&self, name: &Name, owner: &Name, state: CollectionState) -> Option<UncollectedReason> {
        let down_or = |why: UncollectedReason| {
            self.context.daemon_of(name).and_then(|daemon| self.down_reason(daemon)).unwrap_or(why)
        };
        match state {
            CollectionState::Fresh | CollectionState::Stuck { is_confirmed: false } => None,
            CollectionState::NoSets | CollectionState::NotReady
                if self.context.awaits_missed_tick(owner, name) || self.context.may_be_idle(name) =>
            {
                None
            }
            CollectionState::NoSets => {
                self.should_have_sets(self.context.daemon_of(name)?).then_some(UncollectedReason::NoSets)
            }
            CollectionState::NotReady | CollectionState::StandsBy | CollectionState::Late
                if !self.context.is_matched_by_updater(&self.coverage, owner, name) =>
            {
                None
            }
            CollectionState::NotReady if !is_certainly_matched(self.context, &self.coverage, owner, name) => None,
            // An aggregator holds each set only once. `DUPLICATE_PRODUCERS` reports an unmanaged producer.
            CollectionState::NotReady
                if self.has_unmanaged_producer(name)
                    || arrives_by_other_path(
                        self.context,
                        |other| self.collected.contains(other),
                        &self.coverage,
                        owner,
                        name,
                    ) =>
            {
                None
            }
            CollectionState::NotReady => Some(UncollectedReason::NotReady),
            CollectionState::StandsBy => Some(down_or(UncollectedReason::NotReady)),
            CollectionState::Late | CollectionState::Stuck { is_confirmed: true } => {
                Some(down_or(UncollectedReason::Stale))
            }
            CollectionState::Stopped | CollectionState::Connecting => Some(down_or(UncollectedReason::NotConnected)),
        }
    }

    /// Returns since when a producer has had no ready sets for its current reason.
    fn unready_since(&self, name: &Name, view: Option<&ProducerView>) -> MonoTime {
        let unready_since = view.map_or(self.expected_since(self.context.daemon_of(name)), |view| view.readiness_since);
        // While the source was down, that was its only problem. Its owner may be the first to see that it is back.
        let connected_at = view.filter(|view| view.is_connected).and_then(|view| view.connection_since);
        let last_change = connected_at.max(self.planner.takeovers.failed_at(name));
        last_change.map_or(unready_since, |changed_at| changed_at.max(unready_since))
    }

    /// Returns whether the group has just started, and awaits the first sample of a producer that has been up since
    /// then.
    pub(super) fn awaits_first_sample(&self, name: &Name) -> bool {
        let context = self.context;

        let view_on_owner = || context.views.running(self.planner.state.owners().get(name)?, name);
        // The group counts as started without the producers that have no sets yet.
        let awaits_sets = || {
            !self.planner.state.was_collecting
                && !self.is_collected(name)
                && self.is_too_early_to_judge(name)
                && context.daemon_of(name).is_some_and(|daemon| self.should_have_sets(daemon))
        };
        (!self.planner.state.has_delivered || awaits_sets())
            && context.now.mono < self.group_since() + startup_timeout(self.first_interval(name))
            && !self.has_nothing_to_collect(name)
            && !context.may_be_idle(name)
            && context.source(name).is_none_or(|view| view.since.is_none())
            && view_on_owner().is_none_or(|view| view.flow.age.is_none() && !view.is_idle)
    }

    /// Returns whether the start of a large cluster explains why a problem has outlasted the usual grace period. It
    /// explains nothing once an aggregator of the group or the producer's daemon has failed. `name` may also be a
    /// daemon's name.
    pub(super) fn is_slow_start(&self, name: &Name, problem: &Problem<'_>) -> bool {
        use UncollectedReason::{NoSets, NotConnected, NotPlanned, NotReady};
        let context = self.context;
        let grace = times(START_GRACE_PER_DAEMON, context.site.cluster.daemons.len()).min(MAX_START_GRACE);
        let source = context.daemon_of(name).unwrap_or(name);
        let has_never_failed = |daemon: &Name| context.views.of(daemon).is_none_or(|view| view.since.is_none());
        (problem.since + GRACE_PERIOD..self.planner.known_since + grace).contains(&context.now.mono)
            && !self.planner.state.was_collecting
            && matches!(problem.why, NotPlanned | NotConnected | NoSets | NotReady)
            && context.group.aggregators.iter().chain([source]).all(has_never_failed)
    }

    /// Returns the likely cause of a problem, if more is known than its [`UncollectedReason`].
    pub(super) fn explain(&self, name: &Name, problem: &Problem<'_>) -> Option<CollectionObstacle> {
        let context = self.context;
        let is_collected = |daemon: &Name| self.producers_of(daemon).any(|producer| self.collected.contains(producer));
        let is_lasting = context.now.mono >= problem.since + STARTUP_TIMEOUT;
        let is_visible = || context.up().any(|(_, view)| view.producers.contains_key(name));
        let is_paused = || self.context.daemon_of(name).is_some_and(|daemon| context.drains.is_paused(daemon));
        let is_overdue = context.now.mono >= problem.since + ADVERTISEMENT_TIMEOUT;
        // ldmsd accepts the command that starts the producer, and only logs that it has failed.
        let stays_in_standby = || {
            let owner = problem.aggregator.filter(|owner| context.views.has_ignored_start(owner));
            owner.and_then(|owner| context.views.up(owner)?.producers.get(name)).is_some_and(|view| view.is_waiting)
        };
        let is_stranded_on = |owner: &Name| {
            let found = context.views.observed(owner).and_then(|observed| observed.producers.get(name));
            context.views.is_undeletable(owner, name)
                && found.is_some_and(|found| context.site.has_old_address(owner, found))
        };
        let is_source_suspected = || is_lasting && self.planner.blockages.points_to_source(name, context);
        match (context.group.producers.get(name), &problem.why) {
            _ if self.planner.restarts.since(name).is_some() => Some(CollectionObstacle::KeepsRestarting),
            (_, UncollectedReason::Unknown) => Some(CollectionObstacle::AggregatorUnreadable),
            (Some(Producer { kind: ProducerKind::Advertised, .. }), UncollectedReason::NotPlanned) => {
                (self.planner.is_placed() && !is_visible()).then_some(CollectionObstacle::NotAdvertisedToLiveAggregator)
            }
            (Some(Producer { kind: ProducerKind::Advertised, daemon, .. }), UncollectedReason::NotConnected) => {
                if is_overdue && stays_in_standby() {
                    Some(CollectionObstacle::HostNameNotResolved)
                } else if context.views.is_up(daemon)
                    && is_source_suspected()
                    && !context.up().any(|(member, _)| context.can_connect(member, name))
                {
                    Some(CollectionObstacle::SourceUnreachable)
                } else {
                    (is_overdue && context.site.cluster.is_managed(daemon))
                        .then_some(CollectionObstacle::MustAdvertiseAgain)
                }
            }
            (_, UncollectedReason::NotConnected) if problem.aggregator.is_some_and(is_stranded_on) => {
                Some(CollectionObstacle::ProducerUndeletable)
            }
            // The shares of one producer also have the same daemon, but each has its own sets.
            (Some(Producer { share: None, daemon, .. }), UncollectedReason::NotReady | UncollectedReason::NoSets)
                if is_collected(daemon) =>
            {
                Some(CollectionObstacle::DuplicateSets)
            }
            (Some(Producer { kind: ProducerKind::Passive, .. }), UncollectedReason::NotConnected) => {
                Some(CollectionObstacle::AwaitsBridge)
            }
            (Some(Producer { daemon, .. }), UncollectedReason::NotConnected)
                if is_lasting && context.views.is_up(daemon) =>
            {
                Some(if is_source_suspected() {
                    CollectionObstacle::SourceUnreachable
                } else {
                    CollectionObstacle::AggregatorCannotConnect { uses_munge: context.source_uses_munge(name) }
                })
            }
            (_, UncollectedReason::NoSets | UncollectedReason::Stale) if is_paused() => {
                Some(CollectionObstacle::DaemonPaused)
            }
            (Some(producer), UncollectedReason::NotReady | UncollectedReason::Stale) if self.awaits_push(producer) => {
                Some(CollectionObstacle::NeverPushed)
            }
            _ => None,
        }
    }

    /// Returns whether a producer is a sampler, and has only updaters with `mode: push`.
    fn awaits_push(&self, producer: &Producer) -> bool {
        let updaters = self.context.group.updaters.iter().zip(&self.coverage);
        let mut own = updaters.filter(|(_, coverage)| coverage.as_ref().is_none_or(|all| all.has(&producer.name)));
        self.context.site.relations.group_of(&producer.daemon).is_none()
            && own.clone().next().is_some()
            && own.all(|(updater, _)| updater.mode == UpdaterMode::Push)
    }

    /// Returns whether an operator has drained the daemon behind a producer. `name` may also be a daemon's name.
    pub(super) fn is_drained(&self, name: &Name) -> bool {
        self.context.drains.commanded_drain(self.context.daemon_of(name).unwrap_or(name)).is_some()
    }

    /// Returns whether a producer is being collected. A share (one part of a split producer) also counts while the
    /// unsplit producer is collected.
    fn is_collected(&self, name: &Name) -> bool {
        self.collected.contains(name)
            || self.context.share(name).is_some_and(|share| self.collected.contains(&share.of))
    }

    /// Returns whether the daemon behind a producer is being collected through one that maestro did not create.
    fn has_unmanaged_producer(&self, name: &Name) -> bool {
        let context = self.context;
        let addresses = self.unmanaged.get_or_init(|| {
            let observed = context.up().filter_map(|(aggregator, _)| context.views.observed(aggregator));
            let producers = observed.flat_map(|observed| observed.producers.values());
            producers
                .filter(|found| {
                    self.collected.contains(&found.name) && !context.group.producers.contains_key(&found.name)
                })
                .map(|found| (found.host.as_str(), found.port))
                .collect()
        });
        let daemon = context.daemon_of(name).and_then(|daemon| context.site.cluster.daemons.get(daemon));
        daemon.is_some_and(|daemon| {
            daemon.endpoints.iter().any(|endpoint| addresses.contains(&(daemon.host_of(endpoint), endpoint.port)))
        })
    }

    /// Returns whether a producer cannot have metric sets.
    fn has_nothing_to_collect(&self, name: &Name) -> bool {
        let Some(producer) = self.context.group.producers.get(name) else { return false };
        let (site, daemon) = (self.context.site, &producer.daemon);
        // No plan shows what the member of an unmanaged group collects.
        let may_collect = !site.cluster.is_drained(daemon)
            && site
                .group_of(daemon)
                .is_some_and(|group| !group.aggregators.iter().any(|member| site.cluster.is_managed(member)));
        !self.should_have_sets(daemon) && !site.may_sample(daemon) && !may_collect
    }

    /// Returns whether a daemon should have metric sets, because it samples them or collects them.
    fn should_have_sets(&self, daemon: &Name) -> bool {
        let has_collected = |view: &DaemonView| view.producers.values().any(|producer| producer.state().is_ready());
        self.context.site.should_sample(daemon)
            || (self.works_since(daemon).is_some() && self.context.views.up(daemon).is_none_or(has_collected))
    }

    /// Returns since when an aggregator of any group has had something to collect. An upstream aggregator counts only
    /// while it has something itself.
    fn works_since(&self, aggregator: &Name) -> Option<MonoTime> {
        let site = self.context.site;
        let group = site.relations.group_of(aggregator)?;
        let (planner, level) = (self.planners.get(group)?, site.relations.level_of(group));
        let since = planner.works_since(aggregator)?;
        if level == 1 {
            return Some(since);
        }
        let source_works_since = |producer: &Name| {
            let source = site.cluster.daemon_behind(group, producer)?;
            let upstream = site
                .relations
                .group_of(source)
                .filter(|upstream| site.relations.level_of(upstream) < level && self.planners.contains_key(*upstream));
            if upstream.is_some() && !site.should_sample(source) { self.works_since(source) } else { Some(since) }
        };
        Some(planner.state.owned_by(aggregator).filter_map(source_works_since).min()?.max(since))
    }

    /// Returns when a daemon last came back up or got something to collect; `None` if neither has happened.
    fn available_since(&self, daemon: &Name) -> Option<MonoTime> {
        let up_since = self.context.views.up(daemon).and_then(|view| view.since);
        self.works_since(daemon).max(up_since)
    }

    /// Returns the group's producers for a daemon.
    fn producers_of(&self, daemon: &Name) -> impl Iterator<Item = &'a Name> {
        let in_all_groups = self.context.site.relations.collected_by(daemon).iter();
        in_all_groups.filter(|(group, _)| group == self.context.name).map(|(_, producer)| producer)
    }

    /// Returns [`UncollectedReason::DaemonDown`] if a daemon is down.
    fn down_reason(&self, daemon: &Name) -> Option<UncollectedReason> {
        let reason = self.context.views.of(daemon)?.source.down.as_ref()?;
        Some(UncollectedReason::DaemonDown { reason: reason.into() })
    }
}

/// Returns how long a group that has just started waits for the first sample at an interval.
pub(super) fn startup_timeout(interval: Duration) -> Duration {
    STARTUP_TIMEOUT.max(2 * interval)
}

/// Returns the producers that deliver new samples to an aggregator which is known to be working.
fn collected_producers<'a>(context: PlanContext<'a>) -> HashSet<&'a Name> {
    let working = context.up().filter(|(aggregator, _)| context.views.contact(aggregator).in_doubt_since().is_none());
    let delivers = |view: &ProducerView| {
        matches!(view.state(), CollectionState::Fresh | CollectionState::Stuck { is_confirmed: false })
    };
    working.flat_map(|(_, daemon)| &daemon.producers).filter(|(_, view)| delivers(view)).map(|(name, _)| name).collect()
}
