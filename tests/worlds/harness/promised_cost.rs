//! Holds the lost and doubled samples of each metric set against the table in failover.md.
//!
//! The faults of a route fall into *episodes*. Faults that overlap share an episode, and an episode lasts until the
//! next begins. If the table has a row for each of its faults, and the manual makes no exception, the episode may cost
//! the sum of their cells. All of this follows from the configuration and the injected faults, and not from what
//! maestro did.

use std::ops::Range;

use maestro::util::Name;

use super::excuses::{Repair, RouteFaults, overlap};
use super::history::{FaultCategory, FaultPeriod};
use super::judgement::Rule;
use super::loss_table::{Cost, Event};
use super::routes::Route;
use super::world::{MS_US, SECOND_US, World};

/// Within this time and two intervals, a failover or a handover is over.
const MOVE_US: u64 = 10 * SECOND_US;
/// The same for a failure that a closed connection or a downstream aggregator reveals.
const FAILOVER_US: u64 = 6 * SECOND_US;
/// Within this time, an instance that has got its daemons has reached them.
const RESUMING_US: u64 = 5 * SECOND_US;
/// The default `--return-delay`, its cap, and the period in which failures make it double.
const RETURN_DELAY_US: u64 = 5 * SECOND_US;
const LONGEST_RETURN_DELAY_US: u64 = 300 * SECOND_US;
const FLAPPING_US: u64 = 600 * SECOND_US;
/// A sampler that is down for less than this is restarted "at once".
const AT_ONCE_US: u64 = 100 * MS_US;
/// failover_rules.md permits a duplicate after a failure within this time of the storing tick.
const STORING_US: u64 = 250 * MS_US;

/// The start or the end of a fault, with the moves that follow from it.
#[derive(Debug)]
struct Cause<'w> {
    during_us: Range<u64>,
    /// `None` if the manual promises nothing.
    event: Option<Event>,
    fault: Option<&'w FaultPeriod>,
    is_on_route: bool,
}

impl Cause<'_> {
    fn is_move(&self) -> bool {
        matches!(self.event, Some(Event::Move { .. }))
    }
}

/// The samples that an episode may lose and store twice.
struct Promise {
    lost: u64,
    /// `None` in the cases of "When a sample is stored twice".
    doubled: Option<u64>,
}

impl World {
    pub(super) fn check_promised_cost(&mut self) {
        let failures: Vec<_> = self.history.routes.iter().flat_map(|route| self.broken_promises(route)).collect();
        for (rule, text) in failures {
            self.history.fail(rule, text);
        }
    }

    fn broken_promises(&self, route: &Route) -> Vec<(Rule, String)> {
        let lost: Vec<u64> = self.gaps_of(route, 0).iter().flat_map(|gap| gap.due_us(route)).collect();
        let doubled = self.doubled(route);
        if !route.fits_table || (lost.is_empty() && doubled.is_empty()) {
            return Vec::new();
        }
        let episodes = episodes(self.causes(route), route);
        let mut failures = Vec::new();
        for (index, episode) in episodes.iter().enumerate() {
            let Some(promise) = self.promise(route, episode) else { continue };
            // The sample before a fault may still be on its way.
            let first_us = |episode: &Vec<Cause<'_>>| episode[0].during_us.start - route.step_us;
            let during_us = first_us(episode)..episodes.get(index + 1).map_or(u64::MAX, first_us);
            for (rule, samples, allowed, what) in [
                (Rule::LostBeyondTable, &lost, Some(promise.lost), "lost"),
                (Rule::DoubledBeyondTable, &doubled, promise.doubled, "doubled"),
            ] {
                let own = samples.iter().filter(|due_us| during_us.contains(due_us));
                let own: Vec<f64> = own.map(|due_us| World::seconds_at(*due_us)).collect();
                if let Some(allowed) = allowed.filter(|allowed| own.len() as u64 > *allowed) {
                    let (set, count, first) = (&route.set, own.len(), own[0]);
                    let cause = describe(episode);
                    let text =
                        format!("{set}: {count} samples are {what} from {first} s on, and {cause} may cost {allowed}");
                    failures.push((rule, text));
                }
            }
        }
        failures
    }

    /// Returns the causes that concern a route, in the order of their start.
    fn causes<'w>(&'w self, route: &'w Route) -> Vec<Cause<'w>> {
        let faults = RouteFaults::of(self, route);
        let unpromised = |during_us, is_on_route| Cause { during_us, event: None, fault: None, is_on_route };
        let mut causes = Vec::new();
        for fault in &self.history.fault_periods {
            causes.extend(self.causes_of(&faults, route, fault));
        }
        causes.extend(faults.periods_without_survivor().into_iter().map(|outage| unpromised(outage, true)));
        for at_us in self.history.configurations_us.iter().copied() {
            causes.push(unpromised(faults.until_reconfigured(at_us..at_us), at_us == route.since_us));
        }
        // By failover.md, an outage of maestro alone loses nothing. It matters only if it meets another cause.
        let is_of_maestro = |cause: &Cause<'_>| cause.fault.is_some_and(|fault| fault.daemon.is_none());
        let others = causes.iter().filter(|cause| !is_of_maestro(cause));
        let others: Vec<_> = others.map(|cause| cause.during_us.clone()).collect();
        causes.retain(|cause| {
            let Some(outage) = cause.fault.filter(|_| is_of_maestro(cause)).map(|fault| faults.effect(fault)) else {
                return true;
            };
            others.iter().any(|other| overlap(other, &(outage.start..outage.end + RESUMING_US)))
        });
        // failover_rules.md lists a handover that coincides with another move, or with a change of metric sets.
        let elsewhere: Vec<_> = causes.extract_if(.., |cause| !cause.is_on_route).collect();
        for cause in causes.iter_mut().filter(|cause| cause.is_move()) {
            if elsewhere.iter().any(|other| overlap(&other.during_us, &cause.during_us)) {
                cause.event = None;
            }
        }
        causes.sort_by_key(|cause| cause.during_us.start);
        causes
    }

    fn causes_of<'w>(&self, faults: &RouteFaults<'_>, route: &Route, fault: &'w FaultPeriod) -> Vec<Cause<'w>> {
        let level = fault.daemon.as_ref().and_then(|daemon| route.level_of(daemon));
        let on_last_level = level == Some(route.levels.len() - 1);
        let is_on_route = fault.daemon.as_ref().is_none_or(|daemon| route.includes(daemon));
        let cause = |from_us, until_us: u64, event| Cause {
            during_us: from_us..until_us + 2 * route.step_us,
            event,
            fault: Some(fault),
            is_on_route,
        };
        // The table does not cover overloaded hosts.
        let unless_slow = |event, repair| (faults.slowness_us(repair) == 0).then_some(event);
        let handover = unless_slow(Event::Move { on_last_level }, Repair::Move);
        let effect = faults.effect(fault);
        let since_us = fault.since_us;
        let is_aggregator = fault.daemon.as_ref().is_some_and(|daemon| self.group_of(daemon).is_some());
        match (&fault.daemon, fault.category) {
            (Some(_), FaultCategory::Drained) => {
                let edges = [since_us].into_iter().chain(fault.until_us).filter(|_| is_aggregator);
                edges.map(|at_us| cause(at_us, at_us + MOVE_US, handover)).collect()
            }
            (Some(daemon), category) if category.is_failure() && is_aggregator => {
                let event =
                    if category == FaultCategory::Crashes { Event::Crash } else { Event::Hang { on_last_level } };
                let failover_us = if event == (Event::Hang { on_last_level: true }) { MOVE_US } else { FAILOVER_US };
                let failure = cause(since_us, since_us + failover_us, unless_slow(event, Repair::Failover(daemon)));
                let returned_us = effect.end + self.return_delay_us(daemon, since_us) + MOVE_US;
                [failure].into_iter().chain(fault.until_us.map(|at_us| cause(at_us, returned_us, handover))).collect()
            }
            (Some(_), FaultCategory::Crashes) if fault.until_us.is_some_and(|at_us| at_us < since_us + AT_ONCE_US) => {
                vec![cause(since_us, since_us + MOVE_US, unless_slow(Event::SamplerRestart, Repair::Configuration))]
            }
            // No failover sends this verb, but the refusal can disturb a move.
            (Some(_), FaultCategory::Refuses(verb)) if !Repair::Move.needs(verb) => {
                vec![Cause { is_on_route: false, ..cause(since_us, effect.end, None) }]
            }
            (daemon, _) => {
                let delay_us = daemon.as_ref().map_or(RETURN_DELAY_US, |daemon| self.return_delay_us(daemon, since_us));
                let moves = cause(since_us, effect.end + delay_us + MOVE_US, None);
                let until_us = moves.during_us.end.max(faults.until_reconfigured(effect).end);
                vec![Cause { during_us: since_us..until_us, ..moves }]
            }
        }
    }

    /// Returns the longest return delay by failover_rules.md, for an aggregator that has failed at `at_us`.
    fn return_delay_us(&self, aggregator: &Name, at_us: u64) -> u64 {
        let own = self.history.fault_periods.iter().filter(|fault| fault.daemon.as_ref() == Some(aggregator));
        let recent = own.filter(|fault| (at_us - FLAPPING_US..=at_us).contains(&fault.since_us));
        let (mut crashes, mut hangs) = (0_u32, 0_u32);
        for fault in recent {
            match fault.category {
                FaultCategory::Crashes => crashes += 1,
                FaultCategory::Hangs | FaultCategory::Silent | FaultCategory::OutOfReach => hangs += 1,
                _ => {}
            }
        }
        let doublings = hangs.saturating_sub(1) + crashes.saturating_sub(3);
        RETURN_DELAY_US.saturating_mul(2_u64.saturating_pow(doublings)).min(LONGEST_RETURN_DELAY_US)
    }

    /// Returns what the manual promises for an episode, if anything.
    fn promise(&self, route: &Route, episode: &[Cause<'_>]) -> Option<Promise> {
        let events: Vec<Event> = episode.iter().map(|cause| cause.event).collect::<Option<_>>()?;
        let faults: Vec<&FaultPeriod> = episode.iter().filter_map(|cause| cause.fault).collect();
        let moves = episode.iter().filter(|cause| cause.is_move()).count();
        let is_one_fault = faults.iter().all(|fault| std::ptr::eq(*fault, faults[0]));
        let last_hangs = events.iter().filter(|event| **event == Event::Hang { on_last_level: true }).count();
        // The development branch needs reconnections if several groups collect from one daemon.
        let needs_renewals = self.is_development_branch() && route.levels.iter().any(|level| level.len() > 1);
        // "Rarer losses" in failover_rules.md.
        if moves > 1 || (moves == 1 && (!is_one_fault || needs_renewals)) || last_hangs > 1 {
            return None;
        }
        // A group that is balanced by sets can rebalance after any event, which has its own cell.
        let rebalancing =
            route.is_balanced_by_sets(self).then_some(Event::Move { on_last_level: route.levels.len() == 1 });
        let mut sum = Cost::default();
        for event in events.iter().copied().chain(rebalancing) {
            let cell = event.promised(route.step_us)?;
            sum = Cost { lost: sum.lost + cell.lost, doubled: sum.doubled + cell.doubled };
        }

        // "When a sample is stored twice" in failover_rules.md.
        let fault = faults[0];
        let is_last = fault.daemon.as_ref().and_then(|daemon| route.level_of(daemon)) == Some(route.levels.len() - 1);
        let may_store_again =
            is_last && moves == 1 && matches!(fault.category, FaultCategory::Hangs | FaultCategory::Silent);
        let is_during_tick = !episode[0].is_move()
            && fault.since_us % route.step_us < route.last_offset_us + STORING_US + self.longest_tick_us();
        let is_exact = is_one_fault && route.is_in_step && !may_store_again;
        let doubled = is_exact.then_some(sum.doubled.max(u64::from(is_during_tick)));
        Some(Promise { lost: sum.lost, doubled })
    }
}

/// Merges causes, ordered by their start, for as long as each begins before the earlier ones are over.
fn episodes<'w>(causes: Vec<Cause<'w>>, route: &Route) -> Vec<Vec<Cause<'w>>> {
    let mut episodes: Vec<Vec<Cause<'_>>> = Vec::new();
    for cause in causes {
        let is_pending = |earlier: &Cause<'_>| cause.during_us.start - route.step_us < earlier.during_us.end;
        match episodes.last_mut() {
            Some(episode) if episode.iter().any(is_pending) => episode.push(cause),
            _ => episodes.push(vec![cause]),
        }
    }
    episodes
}

fn describe(episode: &[Cause<'_>]) -> String {
    let parts = episode.iter().filter_map(|cause| {
        let (event, daemon) = (cause.event?, cause.fault?.daemon.as_ref()?);
        Some(format!("{event:?} of {daemon} at {:.3} s", World::seconds_at(cause.during_us.start)))
    });
    parts.collect::<Vec<_>>().join(" with ")
}
