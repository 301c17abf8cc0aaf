//! Decides which lost and doubled samples the faults of a world excuse. These are the ceilings that apply under any
//! faults. Where the manual promises less, `promised_cost` also applies.
//!
//! A *cause* stops the samples of the sets on its route: a failure, a manual command or a changed configuration. An
//! *obstacle* stops no samples, but delays the repair of a cause that it overlaps: maestro is down, or cannot reach or
//! command a daemon of the route. An aggregator failure has a *loss limit* if neither a lasting obstacle nor a slow
//! daemon delays its repair.

use std::ops::Range;

use maestro::ldmsd::{Attribute, Verb};
use maestro::util::Name;

use super::history::{FaultCategory, FaultPeriod};
use super::routes::Route;
use super::sample_loss::Gap;
use super::world::{MS_US, SECOND_US, World};

/// A crash costs the samples of this period, and each level after the second adds a second.
const CRASH_US: u64 = 2 * SECOND_US;
/// A hang, or a loss of power or network, costs the samples of this period.
const HANG_US: u64 = 4 * SECOND_US;
/// The period for a hang on the top level, where no downstream aggregator can reveal the failure.
const HANG_AT_THE_TOP_US: u64 = 6 * SECOND_US;
/// A downstream aggregator cannot update a set for this long after the set has moved.
pub(crate) const HANDOVER_GAP_US: u64 = 1_500 * MS_US;
/// The cost of a move that maestro cannot speed up on every level.
const UNAIDED_MOVE_SAMPLES: u64 = 3;
/// The cost of the reconnection that protects a handover during another move or soon after a fault, or a daemon of the
/// development branch from which several groups collect.
const RECONNECTION_SAMPLES: u64 = 2;
/// The moves that follow from a fault end within this time after it.
const AFTERMATH_US: u64 = 30 * SECOND_US;
/// The time to reach and configure a daemon, to connect to it, and to look its sets up.
const REPAIR_US: u64 = 10 * SECOND_US;
/// The time for a lease to expire, and for another instance to take the daemons over.
const TAKEOVER_US: u64 = 5 * SECOND_US;
/// TCP and maestro double their delay with each failed attempt, up to this time.
const LONGEST_BACKOFF_US: u64 = 64 * SECOND_US;
/// A repair takes up to this many exchanges with a slow daemon.
const EXCHANGES: u64 = 6;

/// Permits the loss of samples that were due in a period.
#[derive(Debug)]
struct Excuse {
    during_us: Range<u64>,
    /// `None` for all samples of the period.
    samples: Option<u64>,
    /// The excuse applies only to a set that was moving, or had another excuse.
    needs_move: bool,
}

#[derive(Debug)]
struct Obstacle<'a> {
    during_us: Range<u64>,
    fault: &'a FaultPeriod,
}

/// The work that ends a loss. It determines which daemons and commands have a part.
#[derive(Debug, Clone, Copy)]
pub(super) enum Repair<'a> {
    /// The rest of this aggregator's level takes over, and the downstream levels fetch the sets. An aggregator that is
    /// back before maestro acts keeps its producers.
    Failover(&'a Name),
    /// Producers are started and stopped on any aggregator.
    Move,
    /// A daemon is configured, and the aggregators fetch its sets.
    Configuration,
}

impl Repair<'_> {
    pub(super) fn needs(self, verb: Verb) -> bool {
        matches!(self, Repair::Configuration) || verb.word().starts_with("prdcr_") || verb.word().starts_with("updtr_")
    }

    fn involves(self, route: &Route, daemon: &Name) -> bool {
        match self {
            Repair::Failover(failed) => route.level_of(daemon) >= route.level_of(failed),
            Repair::Move => route.level_of(daemon).is_some(),
            Repair::Configuration => route.includes(daemon),
        }
    }
}

/// The faults of a world that concern one route.
pub(super) struct RouteFaults<'a> {
    world: &'a World,
    route: &'a Route,
    faults: Vec<&'a FaultPeriod>,
    /// Ordered by their start.
    obstacles: Vec<Obstacle<'a>>,
}

/// How many aggregator failures have happened, and how many of them had a loss limit for most of their sets.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct LimitCount {
    pub(crate) failures: usize,
    pub(crate) limited: usize,
}

impl World {
    /// Records that the scenario has kept the samples of a daemon from arriving for the last `seconds`, by other means
    /// than a fault of the harness.
    pub(crate) fn excuse_loss(&mut self, daemon: &str, seconds: u64) {
        let (daemon, now_us) = (Some(daemon.into()), self.now_us());
        let since_us = now_us - seconds * SECOND_US;
        self.history.fault_periods.push(FaultPeriod {
            daemon,
            category: FaultCategory::Impaired,
            since_us,
            until_us: Some(now_us),
        });
    }

    pub(crate) fn count_loss_limits(&self) -> LimitCount {
        let mut count = LimitCount::default();
        for failure in self.history.fault_periods.iter().filter(|fault| fault.category.is_failure()) {
            let routes = self.history.routes.iter().filter(|route| {
                (route.since_us..route.until_us.unwrap_or(u64::MAX)).contains(&failure.since_us)
                    && failure.daemon.as_ref().is_some_and(|daemon| route.level_of(daemon).is_some())
            });
            let limits: Vec<bool> = routes.map(|route| RouteFaults::of(self, route).has_limit(failure)).collect();
            count.failures += usize::from(!limits.is_empty());
            count.limited += usize::from(2 * limits.iter().filter(|has_limit| **has_limit).count() > limits.len());
        }
        count
    }
}

impl<'a> RouteFaults<'a> {
    pub(super) fn of(world: &'a World, route: &'a Route) -> RouteFaults<'a> {
        let all = world.history.fault_periods.iter().filter(|fault| fault.category != FaultCategory::Drained);
        let faults = all.filter(|fault| fault.daemon.as_ref().is_none_or(|daemon| route.includes(daemon))).collect();
        let mut this = RouteFaults { world, route, faults, obstacles: Vec::new() };
        let hindering = this.faults.iter().filter(|fault| fault.category.is_obstacle());
        this.obstacles = hindering.map(|fault| Obstacle { during_us: this.effect(fault), fault }).collect();
        this.obstacles.sort_by_key(|obstacle| obstacle.during_us.start);
        this
    }

    /// Returns, for each gap, how many of its samples no fault excuses, or `None` if no fault has caused it. Each
    /// excused sample is spent once.
    pub(super) fn excesses(&self, gaps: &[Gap]) -> Vec<Option<u64>> {
        if gaps.is_empty() {
            return Vec::new();
        }
        let mut excuses = self.excuses();
        excuses.sort_by_key(|excuse| excuse.during_us.end);
        gaps.iter().map(|gap| self.spend(&mut excuses, gap)).collect()
    }

    fn spend(&self, excuses: &mut [Excuse], gap: &Gap) -> Option<u64> {
        let (route, (from_us, to_us)) = (self.route, gap.between_us);
        // A sample can be lost on its way, after it was due.
        let lost: Vec<_> = gap.due_us(route).into_iter().map(|due_us| due_us..due_us + route.transit_us()).collect();
        let applies = |excuse: &&mut Excuse| lost.iter().any(|sample| overlap(sample, &excuse.during_us));
        let excuses: Vec<&mut Excuse> = excuses.iter_mut().filter(applies).collect();
        let has_moved = self.stops().any(|(at_us, _)| (from_us..to_us + route.transit_us()).contains(&at_us));
        if !has_moved && excuses.iter().all(|excuse| excuse.needs_move) {
            return None;
        }
        let is_covered = |sample| excuses.iter().any(|one| one.samples.is_none() && overlap(sample, &one.during_us));
        let handover = if has_moved && route.step_us < SECOND_US { HANDOVER_GAP_US / route.step_us } else { 0 };
        let uncovered = lost.iter().filter(|sample| !is_covered(sample)).count() as u64;
        let mut excess = uncovered.saturating_sub(handover + route.steps_behind);
        for left in excuses.into_iter().filter_map(|excuse| excuse.samples.as_mut()) {
            let spent = excess.min(*left);
            *left -= spent;
            excess -= spent;
        }
        Some(excess)
    }

    /// Returns the doubled samples that are near neither a fault nor the stop of a producer.
    pub(super) fn unexcused_duplicates(&self, mut doubled: Vec<u64>) -> Vec<u64> {
        let faults = self.faults.iter().map(|fault| self.effect(fault));
        let stops = self.stops().map(|(at_us, _)| at_us - self.repair_us() - self.slowness_us(Repair::Move)..at_us);
        for cause in faults.chain(stops).chain(std::iter::once(self.route.since_us..self.route.since_us)) {
            let period = self.until_reconfigured(cause);
            doubled.retain(|due_us| !overlap(&(*due_us..due_us + self.route.transit_us()), &period));
        }
        doubled
    }

    /// Returns the time that the slow daemons add to a repair in which they have a part.
    pub(super) fn slowness_us(&self, repair: Repair<'_>) -> u64 {
        let has_failed = |daemon: &Name| matches!(repair, Repair::Failover(failed) if failed == daemon);
        let delays = self.world.history.reply_delays_us.iter();
        let delays = delays.filter(|(daemon, _)| repair.involves(self.route, daemon) && !has_failed(daemon));
        EXCHANGES * delays.map(|(_, delay_us)| *delay_us).max().unwrap_or(0)
    }

    /// Returns the obstacles to a repair. A refusal is one only if the repair needs that command on that daemon.
    fn obstacles_to(&self, repair: Repair<'_>) -> impl Iterator<Item = &Obstacle<'a>> {
        self.obstacles.iter().filter(move |obstacle| match (obstacle.fault.category, &obstacle.fault.daemon) {
            (FaultCategory::Refuses(verb), Some(daemon)) => repair.needs(verb) && repair.involves(self.route, daemon),
            _ => true,
        })
    }

    /// Returns the period of a fault, up to the first attempt that can succeed after it.
    pub(super) fn effect(&self, fault: &FaultPeriod) -> Range<u64> {
        let until_us = fault.until_us.unwrap_or(self.world.now_us());
        let after_us = match fault.category {
            FaultCategory::Crashes | FaultCategory::Hangs | FaultCategory::Paused | FaultCategory::Drained => 0,
            FaultCategory::Unmanaged | FaultCategory::Takeover => TAKEOVER_US,
            FaultCategory::Silent | FaultCategory::OutOfReach | FaultCategory::Refuses(_) | FaultCategory::Impaired => {
                (until_us - fault.since_us).clamp(SECOND_US, LONGEST_BACKOFF_US)
            }
        };
        fault.since_us..until_us + after_us
    }

    /// Returns the period from the start of a cause until its repair, which needs `repair_us` without an obstacle.
    fn until_repaired(&self, cause: Range<u64>, repair: Repair<'_>, repair_us: u64) -> Range<u64> {
        let slowness_us = self.slowness_us(repair);
        let mut period = cause.start..cause.end + repair_us + slowness_us;
        for obstacle in self.obstacles_to(repair) {
            if overlap(&period, &obstacle.during_us) {
                let is_takeover = obstacle.fault.category == FaultCategory::Takeover;
                let repair_us = if is_takeover { repair_us } else { self.repair_us() };
                period.end = period.end.max(obstacle.during_us.end + repair_us + slowness_us);
            }
        }
        period
    }

    pub(super) fn until_reconfigured(&self, cause: Range<u64>) -> Range<u64> {
        self.until_repaired(cause, Repair::Configuration, self.repair_us())
    }

    fn until_failed_over(&self, failure: &FaultPeriod) -> Range<u64> {
        let repair = Repair::Failover(failure.daemon.as_ref().unwrap());
        self.until_repaired(failure.since_us..failure.since_us, repair, self.limit_us(failure))
    }

    fn repair_us(&self) -> u64 {
        REPAIR_US + self.route.transit_us()
    }

    /// Returns the periods in which no failover can help.
    fn outages(&self) -> Vec<Range<u64>> {
        let stops_samples = |fault: &&&FaultPeriod| {
            fault.category == FaultCategory::Impaired
                || (fault.category.is_failure() && fault.daemon.as_ref() == Some(&self.route.sampler))
        };
        let mut causes: Vec<_> = self.faults.iter().filter(stops_samples).map(|fault| self.effect(fault)).collect();
        causes.push(self.route.since_us..self.route.since_us);
        causes.into_iter().map(|cause| self.until_reconfigured(cause)).chain(self.periods_without_survivor()).collect()
    }

    pub(super) fn periods_without_survivor(&self) -> Vec<Range<u64>> {
        self.route.levels.iter().flatten().flat_map(|group| self.without_survivor(group)).collect()
    }

    /// Returns the periods in which each aggregator of a group has failed, or has yet to be repaired.
    fn without_survivor(&self, group: &[Name]) -> Vec<Range<u64>> {
        let out_of_service = |aggregator: &Name| -> Vec<Range<u64>> {
            let own = self.aggregator_failures().filter(|(daemon, _)| *daemon == aggregator);
            own.map(|(_, failure)| self.until_reconfigured(self.effect(failure))).collect()
        };
        let common = group.iter().map(out_of_service).reduce(|some, others| {
            let pairs = some.iter().flat_map(|one| others.iter().map(move |other| (one, other)));
            pairs.map(|(one, other)| one.start.max(other.start)..one.end.min(other.end)).collect()
        });
        common.into_iter().flatten().filter(|period| !period.is_empty()).collect()
    }

    fn aggregator_failures(&self) -> impl Iterator<Item = (&'a Name, &'a FaultPeriod)> {
        let failures = self.faults.iter().filter(|fault| fault.category.is_failure());
        let named = failures.filter_map(|failure| Some((failure.daemon.as_ref()?, *failure)));
        named.filter(|(daemon, _)| **daemon != self.route.sampler)
    }

    /// Returns the time whose samples the failure of an aggregator may cost.
    fn limit_us(&self, failure: &FaultPeriod) -> u64 {
        let levels_after = self.route.levels.len() - 1 - self.route.level_of(failure.daemon.as_ref().unwrap()).unwrap();
        match failure.category {
            FaultCategory::Crashes => CRASH_US + levels_after.saturating_sub(1) as u64 * SECOND_US,
            _ if levels_after == 0 => HANG_AT_THE_TOP_US,
            _ => HANG_US,
        }
    }

    fn has_limit(&self, failure: &FaultPeriod) -> bool {
        let (repair, period) = (Repair::Failover(failure.daemon.as_ref().unwrap()), self.until_failed_over(failure));
        let mut lasting =
            self.obstacles_to(repair).filter(|obstacle| obstacle.fault.category != FaultCategory::Takeover);
        self.slowness_us(repair) == 0
            && !lasting.any(|obstacle| overlap(&period, &obstacle.during_us))
            && !self.outages().iter().any(|outage| overlap(&period, outage))
    }

    fn excuses(&self) -> Vec<Excuse> {
        let all_of = |during_us| Excuse { during_us, samples: None, needs_move: false };
        let mut excuses: Vec<Excuse> = self.outages().into_iter().map(all_of).collect();
        for (aggregator, failure) in self.aggregator_failures() {
            let during_us = self.until_failed_over(failure);
            let samples = (during_us.end - during_us.start).div_ceil(self.route.step_us);
            let needs_move = !self.has_carried(aggregator, failure.since_us);
            excuses.push(Excuse { during_us, samples: Some(samples), needs_move });
        }
        let needs_renewals =
            self.world.is_development_branch() && self.route.levels.iter().any(|level| level.len() > 1);
        for (at_us, source) in self.stops() {
            let during_us = at_us..at_us + 2 * HANDOVER_GAP_US;
            let obstacles =
                || self.obstacles_to(Repair::Move).filter(|obstacle| overlap(&during_us, &obstacle.during_us));
            let follows_fault =
                self.faults.iter().any(|fault| overlap(&self.effect(fault), &(at_us - AFTERMATH_US..at_us)));
            let is_reconnection = *source != self.route.sampler;
            if obstacles()
                .any(|obstacle| !matches!(obstacle.fault.category, FaultCategory::OutOfReach | FaultCategory::Paused))
            {
                excuses.push(all_of(self.until_repaired(at_us..at_us, Repair::Move, 2 * HANDOVER_GAP_US)));
            } else if obstacles().next().is_some() || (follows_fault && self.slowness_us(Repair::Move) > 0) {
                excuses.push(Excuse { during_us, samples: Some(UNAIDED_MOVE_SAMPLES), needs_move: false });
            } else if is_reconnection
                && (follows_fault || needs_renewals || self.has_overlapping_drains(at_us))
                && self.is_undone(at_us)
            {
                excuses.push(Excuse { during_us, samples: Some(RECONNECTION_SAMPLES), needs_move: false });
            }
        }
        excuses
    }

    /// Returns whether an operator has begun two moves on the route shortly before a time.
    fn has_overlapping_drains(&self, at_us: u64) -> bool {
        let drains = self.world.history.fault_periods.iter().filter(|fault| {
            fault.category == FaultCategory::Drained
                && fault.daemon.as_ref().is_some_and(|daemon| self.route.level_of(daemon).is_some())
        });
        let edges = drains.flat_map(|drain| [drain.since_us].into_iter().chain(drain.until_us));
        edges.filter(|edge_us| (at_us - self.repair_us()..=at_us).contains(edge_us)).count() > 1
    }

    /// Returns whether an aggregator was collecting the set at a time.
    fn has_carried(&self, aggregator: &Name, at_us: u64) -> bool {
        let series = self.world.history.series.get(&(self.route.hosts[aggregator].clone(), self.route.set.clone()));
        let recent_us = at_us - self.route.transit_us() - self.route.step_us..=at_us;
        series.is_some_and(|times| times.iter().any(|time_us| recent_us.contains(time_us)))
    }

    /// Returns when maestro has stopped a producer of the route, and the daemon behind that producer.
    fn stops(&self) -> impl Iterator<Item = (u64, &Name)> {
        let stops = self.world.history.commands.iter().filter(|sent| sent.command.verb == Verb::PrdcrStop);
        stops.filter(|sent| !sent.refused).filter_map(|sent| {
            let whole = sent.command.get(Attribute::Name)?.split('~').next()?;
            let (_, daemon) = self.route.producers.iter().find(|(producer, _)| producer.as_str() == whole)?;
            Some((sent.at_us, daemon))
        })
    }

    /// Returns whether the daemon that was sent a stop at this time has started a producer right afterwards.
    fn is_undone(&self, stopped_us: u64) -> bool {
        let soon = || self.world.history.commands_since(stopped_us).filter(|sent| sent.at_us < stopped_us + SECOND_US);
        let stopped_on = soon().last().map(|stop| &stop.daemon);
        soon().any(|sent| sent.command.verb == Verb::PrdcrStartRegex && Some(&sent.daemon) == stopped_on)
    }
}

pub(super) fn overlap(one: &Range<u64>, other: &Range<u64>) -> bool {
    one.start <= other.end && other.start <= one.end
}
