//! Groups the faults of a world into *episodes*, and tells one event from several.
//!
//! Faults that overlap share an episode, and an episode lasts until the next begins. All of this follows from the
//! configuration and the injected faults, and not from what maestro did.

use std::collections::BTreeSet;
use std::ops::Range;

use maestro::util::Name;

use super::bystanders::is_bystander;
use super::excuses::{Repair, RouteFaults, overlap};
use super::history::{FaultCategory, FaultPeriod};
use super::judgement::{Class, Rule};
use super::loss_table::Event;
use super::routes::Route;
use super::world::{MS_US, SECOND_US, World};

/// Within this time and two intervals, a failover or a handover is over.
const MOVE_US: u64 = 10 * SECOND_US;
/// The same for a failure that a closed connection or a downstream aggregator reveals.
const FAILOVER_US: u64 = 6 * SECOND_US;
/// Within this time, an instance that has got its daemons has reached them.
const RESUMING_US: u64 = 5 * SECOND_US;
/// The default `--return-delay`, its cap, and the period in which failures make it double.
pub(crate) const RETURN_DELAY_US: u64 = 5 * SECOND_US;
const LONGEST_RETURN_DELAY_US: u64 = 300 * SECOND_US;
const FLAPPING_US: u64 = 600 * SECOND_US;
/// "Failure detection" in failover.md: how long silences are remembered, how long a single one of more than an
/// interval is, and the least cap of the resulting wait on the last level.
const SILENCES_COUNT_US: u64 = 600 * SECOND_US;
const SINGLE_SILENCE_COUNTS_US: u64 = 45 * SECOND_US;
const LAST_LEVEL_WAIT_US: u64 = 15 * SECOND_US;
/// A sampler that is down for less than this is restarted "at once".
const AT_ONCE_US: u64 = 100 * MS_US;

/// The start or the end of a fault, with the moves that follow from it.
#[derive(Debug)]
pub(crate) struct Cause<'w> {
    pub(crate) during_us: Range<u64>,
    /// `None` if the manual promises nothing.
    pub(crate) event: Option<Event>,
    pub(crate) fault: Option<&'w FaultPeriod>,
    pub(super) is_on_route: bool,
}

impl Cause<'_> {
    pub(super) fn is_move(&self) -> bool {
        matches!(self.event, Some(Event::Move { .. }))
    }
}

/// Returns how long the effects of a cause may outlast it, however many faults coincide.
pub(super) fn aftermath_us(route: &Route) -> u64 {
    60 * SECOND_US + 3 * route.step_us
}

impl World {
    /// Records that a rule was broken at a time, if the rule applied then.
    pub(crate) fn fail_at(&mut self, at_us: u64, rule: Rule, text: String) {
        let needs_lone_event =
            rule == Rule::NeedlessStop || (rule.class() == Class::PromisedCost && self.promises_only_lone_events());
        if needs_lone_event && self.has_several_events(at_us) {
            self.history.log(self.now_us(), || format!("not promised for several events: {rule:?} {text}"));
        } else {
            self.history.fail(rule, text);
        }
    }

    /// Returns whether several events are judged only for safety and recovery.
    pub(super) fn promises_only_lone_events(&self) -> bool {
        self.is_development_branch() || self.history.routes.iter().any(|route| route.step_us < SECOND_US)
    }

    /// Returns whether a time falls into an episode of several events anywhere in the cluster, or into its aftermath.
    fn has_several_events(&self, at_us: u64) -> bool {
        let routes = self.history.routes.iter().filter(|route| !is_bystander(&route.set));
        let Some(route) = routes.max_by_key(|route| route.step_us) else { return false };
        let mut causes = self.all_causes(route);
        causes.retain(|cause| cause.during_us.start <= at_us);
        let Some(episode) = merged(causes).pop() else { return false };
        // A fault and its end are one event, and so are all changes among maestro's instances.
        let faults = episode.iter().filter_map(|cause| cause.fault);
        let faults: BTreeSet<_> = faults.map(|fault| fault.daemon.as_ref().map(|on| (on, fault.since_us))).collect();
        let edits_us = self.history.configurations_us.iter().skip(1);
        let edits = edits_us.filter(|edit_us| (episode[0].during_us.start..=at_us).contains(edit_us)).count();
        faults.len() + edits > 1 && episode.iter().any(|cause| at_us < cause.during_us.end + aftermath_us(route))
    }

    /// Returns the causes on a route and elsewhere, in the order of their start.
    pub(super) fn all_causes<'w>(&'w self, route: &'w Route) -> Vec<Cause<'w>> {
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
        causes.sort_by_key(|cause| cause.during_us.start);
        causes
    }

    /// Returns the episodes of the causes that concern a route.
    pub(super) fn episodes<'w>(&'w self, route: &'w Route) -> Vec<Vec<Cause<'w>>> {
        let (faults, mut causes) = (RouteFaults::of(self, route), self.all_causes(route));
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
        // "Rarer losses" lists a handover that coincides with another move, or with a change of metric sets.
        let elsewhere: Vec<_> = causes.extract_if(.., |cause| !cause.is_on_route).collect();
        for cause in causes.iter_mut().filter(|cause| cause.is_move()) {
            if elsewhere.iter().any(|other| overlap(&other.during_us, &cause.during_us)) {
                cause.event = None;
            }
        }
        merged(causes)
    }

    fn causes_of<'w>(&self, faults: &RouteFaults<'_>, route: &Route, fault: &'w FaultPeriod) -> Vec<Cause<'w>> {
        let level = fault.daemon.as_ref().and_then(|daemon| route.level_of(daemon));
        let on_last_level = level == Some(route.levels.len() - 1);
        let is_on_route = fault.daemon.as_ref().is_none_or(|daemon| route.includes(daemon));
        let cause = |from_us, until_us: u64, event| Cause {
            during_us: from_us..until_us + 2 * route.step_us + faults.slowness_us(Repair::Move),
            event,
            fault: Some(fault),
            is_on_route,
        };
        let handover = Some(Event::Move { on_last_level });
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
                let wait_us =
                    if event == Event::Crash { 0 } else { self.learned_wait_us(faults, fault, on_last_level) };
                let failure = cause(since_us, since_us + wait_us + failover_us, Some(event));
                let returned_us = effect.end + self.return_delay_us(daemon, since_us) + MOVE_US;
                [failure].into_iter().chain(fault.until_us.map(|at_us| cause(at_us, returned_us, handover))).collect()
            }
            (Some(_), FaultCategory::Crashes) if fault.until_us.is_some_and(|at_us| at_us < since_us + AT_ONCE_US) => {
                vec![cause(since_us, since_us + MOVE_US, Some(Event::SamplerRestart))]
            }
            // No failover sends this verb, but the refusal can disturb a move.
            (Some(_), FaultCategory::Refuses(verb)) if !Repair::Move.needs(verb) => {
                vec![Cause { is_on_route: false, ..cause(since_us, effect.end, None) }]
            }
            // A first start has no moves to resume.
            (None, _) if since_us == self.history.configurations_us[0] => {
                vec![cause(since_us, effect.end + RESUMING_US, None)]
            }
            (daemon, _) => {
                let delay_us = daemon.as_ref().map_or(RETURN_DELAY_US, |daemon| self.return_delay_us(daemon, since_us));
                let moves = cause(since_us, effect.end + delay_us + MOVE_US, None);
                let until_us = moves.during_us.end.max(faults.until_reconfigured(effect).end);
                vec![Cause { during_us: since_us..until_us, ..moves }]
            }
        }
    }

    /// Returns the longest wait for an aggregator that hangs after it has recently been unresponsive.
    pub(super) fn learned_wait_us(&self, faults: &RouteFaults<'_>, hang: &FaultPeriod, on_last_level: bool) -> u64 {
        let interval_us = self.slowest_us();
        let cap_us = if on_last_level { interval_us.max(LAST_LEVEL_WAIT_US) } else { interval_us };
        let silences: Vec<(u64, Range<u64>)> = self
            .history
            .silences_of(hang.daemon.as_ref().unwrap(), hang.since_us - SILENCES_COUNT_US..=hang.since_us)
            .filter_map(|fault| Some((fault.until_us? - fault.since_us, faults.effect(fault))))
            // A silence begins for maestro with its next probe.
            .filter(|(lasted_us, _)| *lasted_us <= cap_us + SECOND_US)
            .collect();
        let is_remembered = match &silences[..] {
            [] => false,
            [(lasted_us, effect)] => {
                *lasted_us <= interval_us + SECOND_US || hang.since_us <= effect.end + SINGLE_SILENCE_COUNTS_US
            }
            _ => true,
        };
        if is_remembered { cap_us } else { 0 }
    }

    /// Returns the longest return delay, which doubles with repeated failures, for an aggregator that has failed at `at_us`.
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
}

/// Merges causes, ordered by their start, for as long as each begins before the earlier ones are over.
fn merged(causes: Vec<Cause<'_>>) -> Vec<Vec<Cause<'_>>> {
    let mut episodes: Vec<Vec<Cause<'_>>> = Vec::new();
    for cause in causes {
        let is_pending = |earlier: &Cause<'_>| cause.during_us.start < earlier.during_us.end;
        match episodes.last_mut() {
            Some(episode) if episode.iter().any(is_pending) => episode.push(cause),
            _ => episodes.push(vec![cause]),
        }
    }
    episodes
}
