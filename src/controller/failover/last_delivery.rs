//! Estimates how many samples are lost between the failure of an aggregator and the takeover of its producers.

use std::cell::LazyCell;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::iter::successors;
use std::sync::Arc;
use std::time::Duration;

use crate::config::model::{Routes, SetIdentity, Ticks};
use crate::controller::cluster::views::DaemonViews;
use crate::controller::data_health::{GapEstimate, newest_arrived};
use crate::controller::facts::copies::{SetCopies, SetCopy};
use crate::controller::group::plan::Interruption;
use crate::controller::state::ClusterState;
use crate::ldmsd::timing::SETTLING_TIME;
use crate::report::catalog::events::failover::BlockedProducersDelivered;
use crate::report::{ClusterEvent, Gap};
use crate::util::{MonoTime, Name, Now, WallTime};

/// The time from when maestro sees that a metric set is ready until the set is first fetched.
///
/// A daemon does not update a set during its first second ([`crate::ldmsd::operations::ticks`]), and maestro sees the
/// set about 0.2 s late. The downstream levels look the set up in the meantime.
pub(crate) const FIRST_FETCH_DELAY: Duration = SETTLING_TIME.saturating_sub(Duration::from_millis(100));

/// The metric sets that a failed aggregator held, and the time up to which their samples were delivered.
#[derive(Debug, Clone)]
pub(crate) struct LastDelivery {
    /// Since when the aggregator has fetched nothing.
    failed_at: WallTime,
    /// The downstream level has shown that the samples taken up to this time were delivered.
    delivered_until: Option<WallTime>,
    /// The metric sets that the aggregator held when it failed.
    copies: Arc<SetCopies>,
}

impl LastDelivery {
    /// Describes an aggregator that held `copies`, and has fetched nothing since `since`; `None` if maestro has not
    /// listed its sets.
    pub(crate) fn at_failure(
        state: &ClusterState,
        aggregator: &Name,
        copies: SetCopies,
        since: MonoTime,
        now: Now,
    ) -> Option<LastDelivery> {
        copies.polled_at?;

        // While an aggregator is unresponsive, the downstream level is probed continuously and shows what was
        // delivered.
        let was_unresponsive = since < now.mono;
        let delivered_until = if was_unresponsive { observed_delivery(state, aggregator, now) } else { None };
        Some(LastDelivery { failed_at: now.wall_at(since), delivered_until, copies: Arc::new(copies) })
    }

    pub(crate) fn is_observed(&self) -> bool {
        self.delivered_until.is_some()
    }

    /// Returns the metric sets that the aggregator held when it failed.
    pub(crate) fn copies(&self) -> &SetCopies {
        &self.copies
    }

    /// Returns the lost samples, or `None` if there are none or they are unknown. `ready_at` has the time at which each
    /// producer's sets became ready on its new owner.
    pub(crate) fn gap(
        &self,
        state: &ClusterState,
        group: &Name,
        ready_at: &BTreeMap<Name, MonoTime>,
        now: Now,
    ) -> Option<Gap> {
        let mut estimate = GapEstimate::default();
        self.add_losses(&mut estimate, state, group, ready_at, &self.copies, now);
        estimate.gap()
    }

    fn add_losses(
        &self,
        estimate: &mut GapEstimate,
        state: &ClusterState,
        group: &Name,
        ready_at: &BTreeMap<Name, MonoTime>,
        copies: &SetCopies,
        now: Now,
    ) {
        // An aggregator does not report which sampler a set comes from.
        let samplers = LazyCell::new(|| samplers_by_set(state));

        let routes = Routes::of(&state.site.cluster, &state.site.relations);
        // No updater selects the members of a set group, and yet they are fetched.
        let was_fetched = |set: &str| self.copies.newest(set).is_some_and(|copy| copy.sampled_at.is_some());

        let mut held: HashMap<&Name, Vec<_>> = HashMap::new();
        for (set, copy) in copies.all() {
            held.entry(&copy.producer).or_default().push((set, copy));
        }

        for (producer, ready_at) in ready_at {
            let Some(source) = state.site.cluster.daemon_behind(group, producer) else { continue };
            // If the producer is an aggregator, its current sets count: it may have taken some over just before.
            let upstream = state.aggregator(source);
            let copies = match upstream {
                Some(upstream) => upstream.copies().all().collect(),
                None => held.remove(producer).unwrap_or_default(),
            };
            let offered = LazyCell::new(|| offered_by(state, group, producer));
            for (set, copy) in copies {
                let is_left_out =
                    routes.is_pulled(group, producer, copy.identity(set)) == Some(false) && !was_fetched(set);
                if !copy.is_ready || copy.sampled_at.is_none() || is_left_out {
                    continue;
                }
                let sampler = if upstream.is_some() { samplers.get(&**set).copied() } else { Some(source) };
                if let Some(sampler) = sampler
                    && let Some(interval) = state
                        .sampling_interval(sampler, set, &copy.schema)
                        .or_else(|| assumed_interval(state, sampler, copy.identity(set)))
                    && !interval.is_zero()
                {
                    let ticks_in = |group, producer| {
                        Some(state.schedule.intervals(group).due(producer, copy.identity(set), Some(interval))?.ticks)
                    };
                    let Some(fetch_ticks) = ticks_in(group, Some(producer)) else { continue };
                    // An upstream aggregator offers the previous sample until its own tick.
                    let upstream_ticks =
                        state.site.relations.group_of(source).and_then(|group| ticks_in(group, Some(&copy.producer)));
                    let resumed_at =
                        newest_arrived(upstream_ticks.as_slice(), now.wall_at(*ready_at + FIRST_FETCH_DELAY));
                    let mut since = self.delivered_until.unwrap_or_else(|| {
                        newest_arrived(
                            &fetch_schedules(state, group, copy.identity(set), Some(interval)),
                            self.failed_at,
                        )
                    });
                    if state.daemons.report(sampler).is_some_and(|report| report.set(set).is_none()) {
                        // A job may have begun or ended during the outage.
                        if upstream.is_none() && !offered.contains(&**set) {
                            continue;
                        }
                        since = since.max(now.wall_at(copy.first_seen_at)).min(resumed_at);
                    }
                    estimate.add(sampler, copy.ticks(interval), fetch_ticks, since..resumed_at);
                }
            }
        }
    }
}

/// Returns the interval at which a set is fetched from its sampler, if neither the file nor a report describes the set.
fn assumed_interval(state: &ClusterState, sampler: &Name, set: SetIdentity<'_>) -> Option<Duration> {
    let relations = &state.site.relations;
    let is_described =
        relations.plugins_of(&state.site.cluster, sampler).next().is_some() || state.daemons.report(sampler).is_some();
    let (group, producer) = relations.collected_by(sampler).first().filter(|_| !is_described)?;
    state.schedule.intervals(group).due(Some(producer), set, None)?.fetch_interval()
}

/// Returns a member that has fetched metric sets of a producer. During a handover, that may not be its owner.
fn holder_of<'s>(state: &'s ClusterState, group: &Name, producer: &Name) -> Option<&'s Name> {
    state.members(group).iter().find(|member| {
        let mut copies = state.daemons.get(member).into_iter().flat_map(|daemon| daemon.copies().watched(producer));
        state.daemons.is_up(member) && copies.any(|(_, copy)| copy.is_ready && copy.sampled_at.is_some())
    })
}

pub(crate) fn is_reportable(state: &ClusterState, group: &Name, interruption: &Interruption, now: Now) -> bool {
    now.mono >= interruption.due_at || holder_of(state, group, &interruption.producer).is_some()
}

/// Returns the event for producers whose samples pass again, with their loss. The blocked connections have taken their
/// copies with them, so the current ones stand in.
pub(crate) fn end_of_blockage(
    state: &ClusterState,
    group: &Name,
    interruptions: &[Interruption],
    now: Now,
) -> Option<ClusterEvent> {
    if interruptions.is_empty() {
        return None;
    }
    let mut alike: BTreeMap<_, BTreeMap<Name, MonoTime>> = BTreeMap::new();
    for Interruption { producer, delivered_until, ready_at, .. } in interruptions {
        let holder = holder_of(state, group, producer);
        alike.entry((holder, *delivered_until)).or_default().insert(producer.clone(), *ready_at);
    }
    let (mut estimate, mut is_unknown) = (GapEstimate::default(), false);
    for ((holder, delivered_until), ready_at) in alike {
        let Some((holder, until)) = holder.and_then(|holder| state.daemons.get(holder)).zip(delivered_until) else {
            is_unknown = true;
            continue;
        };
        let before = LastDelivery { failed_at: now.wall_at(until), delivered_until: None, copies: Arc::default() };
        before.add_losses(&mut estimate, state, group, &ready_at, holder.copies(), now);
    }
    let producers = interruptions.iter().map(|each| each.producer.clone()).collect();
    let event = ClusterEvent::from(BlockedProducersDelivered { group: group.clone(), producers });
    Some(event.with_loss(estimate.gap(), is_unknown))
}

/// Returns the metric sets that a producer offers to the aggregators of a group that are up.
fn offered_by<'a>(state: &'a ClusterState, group: &Name, producer: &Name) -> HashSet<&'a str> {
    let up = state.members(group).iter().filter(|member| state.daemons.is_up(member));
    let found = up.filter_map(|member| state.daemons.observed(member)?.producers.get(producer));
    found.flat_map(|found| &found.sets).map(|offered| offered.instance.as_str()).collect()
}

/// Returns the time up to which an aggregator's samples have reached the downstream level, or `None` if maestro has not
/// seen a sample arrive there.
fn observed_delivery(state: &ClusterState, aggregator: &Name, now: Now) -> Option<WallTime> {
    let group = state.site.relations.group_of(aggregator)?;
    state
        .connections_to(aggregator)
        .iter()
        .filter_map(|connection| {
            let interval = state
                .daemons
                .running(&connection.aggregator, &connection.producer)?
                .flow
                .timing
                .map(|timing| timing.interval);
            let copies = state.daemons.get(&connection.aggregator)?.copies().watched(&connection.producer);
            copies
                .filter_map(|(set, copy)| {
                    newest_fetch_time(copy, &fetch_schedules(state, group, copy.identity(set), interval), now)
                })
                .max()
        })
        .max()
}

/// Returns when the first of `schedules` fetched the newest sample in a copy, and with it those of slower samplers;
/// `None` if maestro has not seen a sample arrive. The sampler's clock may be wrong, so the result is limited to what
/// the time of the arrival allows.
fn newest_fetch_time(copy: &SetCopy, schedules: &[Ticks], now: Now) -> Option<WallTime> {
    let earliest = newest_arrived(schedules, now.wall_at(copy.fetched_after?));
    let latest = now.wall_at(copy.since);
    let sampled_at = copy.sampled_at?;
    // A pushed sample waits for no tick, so the next tick may belong to the next sample.
    let wait = schedules.first().map(|ticks| ticks.until_next(sampled_at).min(ticks.interval() / 2));
    Some((sampled_at + wait.unwrap_or_default()).max(earliest).min(latest))
}

/// Returns when a group fetches a set, followed by the same for each downstream level.
pub(crate) fn fetch_schedules(
    state: &ClusterState,
    group: &Name,
    set: SetIdentity<'_>,
    sampled: Option<Duration>,
) -> Vec<Ticks> {
    let levels = successors(Some(group), |group| state.downstream_groups(group).next());
    // The limit ends the iteration if groups collect from each other in a cycle.
    let levels = levels.take(state.site.cluster.groups.len());
    levels.filter_map(|group| Some(state.schedule.intervals(group).due(None, set, sampled)?.ticks)).collect()
}

/// Maps each metric set that an aggregator collects directly from a sampler to that sampler.
fn samplers_by_set(state: &ClusterState) -> HashMap<&str, &Name> {
    let mut samplers = HashMap::new();
    for group in state.site.cluster.groups.keys() {
        let aggregators = state.members(group).iter().filter_map(|aggregator| state.daemons.get(aggregator));
        for (set, copy) in aggregators.flat_map(|aggregator| aggregator.copies().all()) {
            if let Some(source) = state.site.cluster.daemon_behind(group, &copy.producer)
                && !state.is_aggregator(source)
            {
                samplers.insert(&**set, source);
            }
        }
    }
    samplers
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::{at, collecting, listing, name};

    #[test]
    fn wrong_clock_of_a_sampler_does_not_move_the_start_of_a_gap() {
        let schedules = [Ticks { interval_us: 1_000_000, offset_us: 0 }];
        let time_for = |timestamp_s| {
            let copy = SetCopy {
                sampled_at: Some(at(timestamp_s).wall),
                fetched_after: Some(at(5_000).mono),
                since: at(5_001).mono,
                ..SetCopy::default()
            };
            newest_fetch_time(&copy, &schedules, at(5_003))
        };
        assert_eq!(time_for(5_000), Some(at(5_000).wall + Duration::from_millis(500)));
        assert_eq!(time_for(1), Some(at(4_999).wall));
        assert_eq!(time_for(9_000), Some(at(5_001).wall));
    }

    #[test]
    fn sampler_that_is_later_than_the_watched_one_loses_no_delivered_sample() {
        let every_20_s = |offset_ms: u64| Ticks { interval_us: 20_000_000, offset_us: offset_ms * 1_000 };
        let schedules = [every_20_s(2_000), every_20_s(8_000)];
        let watched = SetCopy {
            sampled_at: Some(at(100).wall),
            fetched_after: Some(at(107).mono),
            since: at(109).mono,
            ..SetCopy::default()
        };
        let delivered_until = newest_fetch_time(&watched, &schedules, at(130)).unwrap();
        let lost_until = |resumed_s| {
            let mut estimate = GapEstimate::default();
            estimate.add(&name("late"), every_20_s(700), schedules[0], delivered_until..at(resumed_s).wall);
            estimate.gap().map_or(0, |gap| gap.samples)
        };
        assert_eq!(lost_until(137), 0, "the sample of second 120 is still on offer");
        assert_eq!(lost_until(141), 1);
    }

    #[test]
    fn samples_between_the_failure_and_the_takeover_are_counted() {
        let mut state = collecting();
        // The configuration gives the interval of a sampler that another instance manages.
        state.daemons.release(&name("s-1"), &state.site);
        let mut copies = SetCopies::default();
        copies.record(listing(&[("s-1/meminfo", "s-1-ep")], 100), at(100).mono);
        let before = LastDelivery::at_failure(&state, &name("a-1"), copies, at(100).mono, at(100)).unwrap();

        let ready_at = [(name("s-1-ep"), at(105).mono)].into();
        let gap = before.gap(&state, &name("a-[1-2]"), &ready_at, at(106)).unwrap();
        // The sample of second 99 was the last to reach `top`, and that of second 105 is fetched late.
        assert_eq!(gap.samples, 5);
        assert_eq!(gap.samplers, [name("s-1")].into_iter().collect());
    }
}
