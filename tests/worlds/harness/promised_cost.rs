//! Holds the lost and doubled samples of each episode against the manual: the table in failover.md for one event on
//! prompt daemons, and "Rarer losses" in tests/worlds/README.md for the cases that it lists. Other episodes have no limit here.

use super::bystanders::is_bystander;
use super::episodes::Cause;
use super::excuses::{Repair, RouteFaults};
use super::history::{FaultCategory, FaultPeriod};
use super::judgement::Rule;
use super::loss_table::{Cost, Event, RareLoss};
use super::routes::Route;
use super::world::{MS_US, SECOND_US, World};

/// first_fetch/mod.rs permits a duplicate after a failure within this time of the storing tick.
const STORING_US: u64 = 250 * MS_US;

/// How many aggregator failures have happened, and how many of them had a loss limit for most of their sets.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct LimitCount {
    pub(crate) failures: usize,
    pub(crate) limited: usize,
}

/// The samples that an episode may lose and store twice.
struct Promise {
    lost: u64,
    /// `None` in the cases of "When a sample is stored twice".
    doubled: Option<u64>,
}

/// The samples of one metric set that an episode has lost and stored twice.
pub(crate) struct EpisodeCost<'w> {
    pub(crate) episode: Vec<Cause<'w>>,
    pub(crate) lost_us: Vec<u64>,
    pub(crate) doubled_us: Vec<u64>,
}

impl World {
    pub(super) fn check_promised_cost(&mut self) {
        let failures: Vec<_> = self.history.routes.iter().flat_map(|route| self.broken_promises(route)).collect();
        for (rule, text) in failures {
            self.history.fail(rule, text);
        }
    }

    pub(super) fn count_loss_limits(&self) -> LimitCount {
        let routes = self.history.routes.iter().filter(|route| !is_bystander(&route.set));
        let routes: Vec<_> = routes.map(|route| (route, self.episodes(route))).collect();
        let mut count = LimitCount::default();
        for failure in self.history.fault_periods.iter().filter(|fault| fault.category.is_failure()) {
            let affected = routes.iter().filter(|(route, _)| {
                (route.since_us..route.until_us.unwrap_or(u64::MAX)).contains(&failure.since_us)
                    && level_of(route, failure).is_some()
            });
            let has_limit = |(route, episodes): &(&Route, Vec<Vec<Cause<'_>>>)| {
                let own = episodes.iter().rfind(|episode| episode[0].during_us.start <= failure.since_us);
                own.is_some_and(|episode| self.promise(route, episode).is_some())
            };
            let limits: Vec<bool> = affected.map(has_limit).collect();
            count.failures += usize::from(!limits.is_empty());
            count.limited += usize::from(2 * limits.iter().filter(|has_limit| **has_limit).count() > limits.len());
        }
        count
    }

    /// Assigns each lost and doubled sample of a route to its episode.
    pub(crate) fn episode_costs<'w>(&'w self, route: &'w Route) -> Vec<EpisodeCost<'w>> {
        let mut lost: Vec<u64> = self.gaps_of(route, 0).iter().flat_map(|gap| gap.due_us(route)).collect();
        let mut doubled = self.doubled(route);
        let mut costs = Vec::new();
        for episode in self.episodes(route).into_iter().rev() {
            // The sample before a fault may still be on its way.
            let first_us = episode[0].during_us.start - route.step_us;
            let take = |samples: &mut Vec<u64>| samples.extract_if(.., |due_us| *due_us >= first_us).collect();
            costs.push(EpisodeCost { episode, lost_us: take(&mut lost), doubled_us: take(&mut doubled) });
        }
        costs.reverse();
        costs
    }

    fn broken_promises(&self, route: &Route) -> Vec<(Rule, String)> {
        // Finding the episodes of every route would slow the large worlds down.
        if self.gaps_of(route, 0).is_empty() && self.doubled(route).is_empty() {
            return Vec::new();
        }
        let mut failures = Vec::new();
        for EpisodeCost { episode, lost_us, doubled_us } in &self.episode_costs(route) {
            let Some(promise) = self.promise(route, episode) else { continue };
            for (rule, samples, allowed, what) in [
                (Rule::LostBeyondTable, lost_us, Some(promise.lost), "lost"),
                (Rule::DoubledBeyondTable, doubled_us, promise.doubled, "doubled"),
            ] {
                let own: Vec<f64> = samples.iter().map(|due_us| World::seconds_at(*due_us)).collect();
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

    /// Returns what the manual promises for an episode, if anything.
    fn promise(&self, route: &Route, episode: &[Cause<'_>]) -> Option<Promise> {
        let events: Vec<Event> = episode.iter().map(|cause| cause.event).collect::<Option<_>>()?;
        let faults: Vec<&FaultPeriod> = episode.iter().filter_map(|cause| cause.fault).collect();
        let moves = episode.iter().filter(|cause| cause.is_move()).count();
        let is_one_event = moves <= 1 && faults.iter().all(|fault| std::ptr::eq(*fault, faults[0]));
        let route_faults = RouteFaults::of(self, route);
        let is_prompt = route_faults.slowness_us(Repair::Move) == 0;
        let mut rare_us: u64 =
            episode.iter().map(|cause| self.rare_loss_us(route, &route_faults, cause)).sum::<Option<_>>()?;
        if !is_one_event {
            rare_us += coincidence_us(route, episode).filter(|_| is_prompt && !self.promises_only_lone_events())?;
        }
        // A group that is balanced by sets can rebalance after any event, which has its own cell.
        let rebalancing =
            route.is_balanced_by_sets(self).then_some(Event::Move { on_last_level: route.levels.len() == 1 });
        let mut is_in_table = true;
        let mut sum = Cost::default();
        for event in events.iter().copied().chain(rebalancing) {
            let cell = event.promised(route.step_us).filter(|_| route.fits_table);
            is_in_table &= cell.is_some();
            let cell = cell.or_else(|| scaled_cell(route, event))?;
            // The further duplicates in these cells need one of the two causes below.
            let doubled = match event {
                Event::Crash => 0,
                Event::Hang { .. } => cell.doubled.min(1),
                _ => cell.doubled,
            };
            sum = Cost { lost: sum.lost + cell.lost, doubled: sum.doubled + doubled };
        }

        // "When a sample is stored twice" in src/controller/first_fetch/mod.rs.
        let fault = faults[0];
        let is_last = level_of(route, fault) == Some(route.levels.len() - 1);
        let may_store_again =
            is_last && moves == 1 && matches!(fault.category, FaultCategory::Hangs | FaultCategory::Silent);
        let is_during_tick = !episode[0].is_move()
            && fault.since_us % route.step_us < route.last_offset_us + STORING_US + self.longest_tick_us();
        // Without a store, no row can be doubled, and so a new copy does not wait for a slow tick.
        let has_rows = route.storing_groups > 0 || route.step_us <= 2 * SECOND_US;
        let is_exact = has_rows && is_in_table && is_one_event && is_prompt && route.is_in_step && !may_store_again;
        let doubled = is_exact.then_some(sum.doubled.max(u64::from(is_during_tick)));
        Some(Promise { lost: sum.lost + rare_us.div_ceil(route.step_us), doubled })
    }

    /// Returns the time whose samples an event may lose beyond its cell, or `None` if the manual has no figure.
    fn rare_loss_us(&self, route: &Route, faults: &RouteFaults<'_>, cause: &Cause<'_>) -> Option<u64> {
        let (event, fault) = (cause.event?, cause.fault?);
        let daemon = fault.daemon.as_ref()?;
        let is_slow = |repair| faults.slowness_us(repair) > 0;
        match event {
            // `check_data_paths` judges these.
            Event::DataCut => None,
            Event::Move { .. } if is_slow(Repair::Move) => {
                let reconnects =
                    faults.stops().any(|(at_us, source)| *source != route.sampler && cause.during_us.contains(&at_us));
                Some(if reconnects { RareLoss::SlowReconnection } else { RareLoss::SlowHandover }.us())
            }
            // A return on the last level "rarely" loses one sample.
            Event::Move { on_last_level } => {
                let is_return = fault.until_us == Some(cause.during_us.start);
                Some(if on_last_level && is_return && route.step_us <= SECOND_US { route.step_us } else { 0 })
            }
            Event::Hang { .. } if is_slow(Repair::Move) => Some(RareLoss::SlowFailover.us()),
            Event::Hang { on_last_level } => Some(self.learned_wait_us(faults, fault, on_last_level)),
            Event::Crash => (!is_slow(Repair::Failover(daemon))).then_some(0),
            Event::SamplerRestart => (!is_slow(Repair::Configuration)).then_some(0),
        }
    }
}

/// Returns the loss for a route that has no column, as with mixed intervals. The event may interrupt it for as long as it
/// does at 1 s, or at 250 ms for a faster route.
fn scaled_cell(route: &Route, event: Event) -> Option<Cost> {
    let column_us = if route.step_us < SECOND_US { 250 * MS_US } else { SECOND_US };
    let lost_us = event.promised(column_us)?.lost * column_us;
    Some(Cost { lost: lost_us.div_ceil(route.step_us) + route.steps_behind, doubled: 0 })
}

/// Returns the time whose samples two coinciding events may lose beyond their cells, if the manual lists the pair.
fn coincidence_us(route: &Route, episode: &[Cause<'_>]) -> Option<u64> {
    let [first, second] = episode else { return None };
    let level = |cause: &Cause<'_>| level_of(route, cause.fault?);
    let disturbs = |handover: &Cause<'_>, other: &Cause<'_>| {
        handover.is_move() && (other.is_move() || level(other) > level(handover))
    };
    if episode.iter().all(|cause| cause.event == Some(Event::Hang { on_last_level: true })) {
        Some(RareLoss::JointHang.us())
    } else if disturbs(first, second) || disturbs(second, first) {
        Some(RareLoss::DisturbedHandover.us())
    } else {
        None
    }
}

fn level_of(route: &Route, fault: &FaultPeriod) -> Option<usize> {
    route.level_of(fault.daemon.as_ref()?)
}

fn describe(episode: &[Cause<'_>]) -> String {
    let parts = episode.iter().filter_map(|cause| {
        let (event, daemon) = (cause.event?, cause.fault?.daemon.as_ref()?);
        Some(format!("{event:?} of {daemon} at {:.3} s", World::seconds_at(cause.during_us.start)))
    });
    parts.collect::<Vec<_>>().join(" with ")
}
