//! Decides whether the faults of a world can have cost a metric set any samples. `promised_cost` limits how many.
//!
//! A *cause* stops the samples of the sets on its route: a failure, a manual command or a changed configuration. An
//! *obstacle* stops no samples, but delays the repair of a cause that it overlaps: maestro is down, or cannot reach or
//! command a daemon of the route.

use std::ops::Range;

use maestro::ldmsd::{Attribute, Verb};
use maestro::util::Name;

use super::history::{FaultCategory, FaultPeriod};
use super::routes::Route;
use super::sample_loss::Gap;
use super::world::{SECOND_US, World};

/// The time to reach and configure a daemon, to connect to it, and to look its sets up.
const REPAIR_US: u64 = 10 * SECOND_US;
/// The time for a lease to expire, and for another instance to take the daemons over.
const TAKEOVER_US: u64 = 5 * SECOND_US;
/// TCP and maestro double their delay with each failed attempt, up to this time.
const LONGEST_BACKOFF_US: u64 = 64 * SECOND_US;
/// A repair takes up to this many exchanges with a slow daemon.
const EXCHANGES: u64 = 6;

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
    obstacles_us: Vec<Range<u64>>,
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
}

impl<'a> RouteFaults<'a> {
    pub(super) fn of(world: &'a World, route: &'a Route) -> RouteFaults<'a> {
        let all = world.history.fault_periods.iter().filter(|fault| fault.category != FaultCategory::Drained);
        let faults = all.filter(|fault| fault.daemon.as_ref().is_none_or(|daemon| route.includes(daemon))).collect();
        let mut this = RouteFaults { world, route, faults, obstacles_us: Vec::new() };
        let hindering = this.faults.iter().filter(|fault| fault.category.is_obstacle());
        this.obstacles_us = hindering.map(|fault| this.effect(fault)).collect();
        this.obstacles_us.sort_by_key(|obstacle_us| obstacle_us.start);
        this
    }

    /// Returns whether the set had an outage, was on an aggregator that failed, or was moving during a gap.
    pub(super) fn explains(&self, gap: &Gap) -> bool {
        // A sample can be lost on its way, after it was due.
        let (from_us, to_us) = gap.between_us;
        let during_us = from_us..to_us + self.route.transit_us();
        let has_hit = |(aggregator, failure): (&Name, &FaultPeriod)| {
            overlap(&during_us, &self.until_reconfigured(failure.since_us..failure.since_us))
                && self.has_carried(aggregator, failure.since_us)
        };
        self.aggregator_failures().any(has_hit)
            || self.outages().iter().any(|outage| overlap(&during_us, outage))
            || self.stops().any(|(at_us, _)| (from_us - self.route.transit_us()..during_us.end).contains(&at_us))
    }

    /// Returns the time that the slow daemons add to a repair in which they have a part.
    pub(super) fn slowness_us(&self, repair: Repair<'_>) -> u64 {
        let has_failed = |daemon: &Name| matches!(repair, Repair::Failover(failed) if failed == daemon);
        let delays = self.world.history.reply_delays_us.iter();
        let delays = delays.filter(|(daemon, _)| repair.involves(self.route, daemon) && !has_failed(daemon));
        EXCHANGES * delays.map(|(_, delay_us)| *delay_us).max().unwrap_or(0)
    }

    /// Returns the period of a fault, up to the first attempt that can succeed after it.
    pub(super) fn effect(&self, fault: &FaultPeriod) -> Range<u64> {
        let until_us = fault.until_us.unwrap_or(self.world.now_us());
        let after_us = match fault.category {
            FaultCategory::Crashes | FaultCategory::Hangs | FaultCategory::Paused | FaultCategory::Drained => 0,
            FaultCategory::Unmanaged | FaultCategory::Takeover => TAKEOVER_US,
            FaultCategory::Silent
            | FaultCategory::DataCut
            | FaultCategory::OutOfReach
            | FaultCategory::Refuses(_)
            | FaultCategory::Impaired => (until_us - fault.since_us).clamp(SECOND_US, LONGEST_BACKOFF_US),
        };
        fault.since_us..until_us + after_us
    }

    /// Returns the period from the start of a cause until its repair, which each obstacle in its way delays.
    pub(super) fn until_reconfigured(&self, cause: Range<u64>) -> Range<u64> {
        let repair_us = REPAIR_US + self.route.transit_us() + self.slowness_us(Repair::Configuration);
        let mut period = cause.start..cause.end + repair_us;
        for obstacle_us in &self.obstacles_us {
            if overlap(&period, obstacle_us) {
                period.end = period.end.max(obstacle_us.end + repair_us);
            }
        }
        period
    }

    /// Returns the periods in which no failover can help.
    fn outages(&self) -> Vec<Range<u64>> {
        let stops_samples = |fault: &&&FaultPeriod| {
            matches!(fault.category, FaultCategory::Impaired | FaultCategory::DataCut)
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
        let drained = |aggregator: &Name| -> Vec<Range<u64>> {
            let own = self.aggregator_failures().filter(|(daemon, _)| *daemon == aggregator);
            own.map(|(_, failure)| self.until_reconfigured(self.effect(failure))).collect()
        };
        let common = group.iter().map(drained).reduce(|some, others| {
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

    /// Returns whether an aggregator was collecting the set at a time.
    fn has_carried(&self, aggregator: &Name, at_us: u64) -> bool {
        let series = self.world.history.series.get(&(self.route.hosts[aggregator].clone(), self.route.set.clone()));
        let recent_us = at_us - self.route.transit_us() - self.route.step_us..=at_us;
        series.is_some_and(|times| times.iter().any(|time_us| recent_us.contains(time_us)))
    }

    /// Returns when maestro has stopped a producer of the route, and the daemon behind that producer.
    pub(super) fn stops(&self) -> impl Iterator<Item = (u64, &Name)> {
        let stops = self.world.history.commands.iter().filter(|sent| sent.command.verb == Verb::PrdcrStop);
        stops.filter(|sent| !sent.refused).filter_map(|sent| {
            let whole = sent.command.get(Attribute::Name)?.split('~').next()?;
            let (_, daemon) = self.route.producers.iter().find(|(producer, _)| producer.as_str() == whole)?;
            Some((sent.at_us, daemon))
        })
    }
}

pub(super) fn overlap(one: &Range<u64>, other: &Range<u64>) -> bool {
    one.start <= other.end && other.start <= one.end
}
