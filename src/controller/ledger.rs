//! Takes in what aggregators tell of their metric sets, and says what that means for each producer. In between the looks
//! at all sets, has them asked for a few.
//!
//! A producer can be connected with all its sets ready, and yet no new sample arrives, because a plugin or the sampler
//! hangs. Only the time of the newest sample shows that. The clocks of other hosts may be wrong, so a sample is late if
//! its time stays the same for too long on maestro's own clock.

use std::collections::BTreeSet;

use super::calendar::{interval_us, slowest_interval_us};
use super::daemons::collectors;
use super::event::Action;
use super::view::{Collecting, Flow, ProducerView, Views};
use super::{Controller, Now};
use crate::agent::{Collected, Message};
use crate::arrival::{Copy, Shown, is_late};
use crate::cluster::{AggregatorGroup, Updater, UpdaterMode};
use crate::notation::Name;

/// A fetch that is seen under way is late if no sample has come for the interval of the updaters and this.
const FETCHED_WITHIN_US: u64 = 300_000;
/// A fetch that is seen under way in more looks than this hangs, even if a sample has come lately.
const LOOKS_WITHOUT_AGE: u32 = 3;

/// The most producers that are asked for at a time. An urgent order may wait behind so many commands anyway.
const MOST_AT_ONCE: usize = 250;
/// An aggregator looks for a set through all of its producers: among 10 000, that takes 2 ms. So it is asked for fewer
/// the more it has: the questions of a second may pass so many producers, which takes 20 ms.
const PASSED_AT_ONCE: usize = 100_000;

/// The times of a metric set on its way.
#[derive(Debug, Clone, Copy)]
struct Timing {
    sampled_every_us: u64,
    /// How often a new sample arrives at least: after the slowest intervals of the updaters of all levels, too.
    arrives_every_us: u64,
}

/// A metric set that stands for a producer.
#[derive(Debug)]
struct Watched<'a> {
    copy: &'a Copy,
    /// How often a new sample arrives at least; `None` if that is not known, or if the producer has no newer one itself.
    arrives_every_us: Option<u64>,
    /// How long it need not be fetched after a sample, where updaters have different intervals.
    idle_us: u64,
}

impl Controller {
    pub(super) fn take_collected(&mut self, aggregator: &Name, session: u64, collected: Collected, now: Now) {
        let is_of_all = collected.of.is_none();
        let Some(own) = self.daemons.own.get_mut(aggregator).filter(|own| own.session == session) else { return };
        let shown = own.take_collected(collected, now);
        let flows = shown.into_iter().filter_map(|(producer, shown)| {
            let flow = self.flow_of(aggregator, &producer, &shown, now)?;
            Some((producer, flow))
        });
        let flows = flows.collect();
        if self.daemons.own.get_mut(aggregator).is_some_and(|own| own.take_flows(flows)) {
            self.plan_at_once(aggregator, "has fetches that hang, or not any more", now);
        }
        self.look_at_samples(aggregator);
        if is_of_all {
            self.judge_arrivals(aggregator, now);
        }
    }

    fn flow_of(&self, aggregator: &Name, producer: &Name, shown: &Shown, now: Now) -> Option<Flow> {
        let group = self.site.relations.group_of(aggregator)?;
        let own = self.daemons.own.get(aggregator)?;
        let collecting = self.site.cluster.groups.get(group)?;
        let slowest_us = fetched_every_us(collecting);
        // One of the mode `auto` fetches each set as often as it is sampled.
        let every_us = |updater: &Updater| match updater.mode {
            UpdaterMode::Auto => 0,
            _ => interval_us(&updater.interval).unwrap_or_default(),
        };
        let fastest_us = collecting.updaters.iter().map(every_us).min().unwrap_or_default();
        let is_mixed = slowest_us.is_some_and(|us| us > fastest_us);
        let watched: Vec<Watched<'_>> = own
            .copies
            .watched(producer)
            .map(|(set, copy)| {
                let timing = self.timing_of(group, set, copy);
                let expected = timing.filter(|_| self.is_newer_below(group, set, copy));
                let arrives_every_us = expected.map(|timing| timing.arrives_every_us);
                let sampled_every_us = timing.map(|timing| timing.sampled_every_us.max(fastest_us)).or(slowest_us);
                let idle_us = sampled_every_us.filter(|_| is_mixed).unwrap_or(0);
                Watched { copy, arrives_every_us, idle_us }
            })
            .collect();
        let soonest_us = watched.iter().map(|watched| watched.idle_us).filter(|us| *us > 0).min();
        let fetched_every_us = slowest_us.map(|us| us.min(soonest_us.unwrap_or(us)));
        let before = own.view.producers.get(producer)?.flow;
        Some(flow(before, shown, &watched, fetched_every_us, own.copies.looked_us, now))
    }

    /// Whether the producer of a copy may have a newer sample. An aggregator below cannot be blamed for a sampler that
    /// hangs.
    fn is_newer_below(&self, group: &Name, set: &str, copy: &Copy) -> bool {
        let source = self.source_of(group, copy);
        let below = self.daemons.own.get(source).filter(|_| self.site.relations.group_of(source).is_some());
        below.is_none_or(|below| below.copies.newest(set).is_some_and(|newest| newest.sampled_us > copy.sampled_us))
    }

    /// How often a set is sampled, and fetched on its way to a group; `None` if nobody knows.
    fn timing_of(&self, group: &Name, set: &str, copy: &Copy) -> Option<Timing> {
        let level = |group: &Name| self.site.relations.level_of(group);
        let source = self.source_of(group, copy);
        let below = match self.site.relations.group_of(source).filter(|below| level(below) < level(group)) {
            Some(below) => self.timing_of(below, set, self.daemons.own.get(source)?.copies.newest(set)?)?,
            // Of one that has never sampled, the plugin is judged.
            None => {
                let sampled_every_us =
                    self.sampled_every_us(source, set, &copy.schema).filter(|_| copy.sampled_us > 0)?;
                Timing { sampled_every_us, arrives_every_us: sampled_every_us }
            }
        };
        let fetched_every_us = fetched_every_us(self.site.cluster.groups.get(group)?)?;
        Some(Timing { arrives_every_us: below.arrives_every_us + fetched_every_us, ..below })
    }

    /// The daemon that a copy is from.
    fn source_of<'a>(&'a self, group: &Name, copy: &'a Copy) -> &'a Name {
        let configured = self.site.cluster.groups.get(group).and_then(|group| group.producers.get(&copy.producer));
        configured.map_or(&copy.producer, |producer| &producer.daemon)
    }

    /// The aggregators that are connected to a daemon, each with the producer that the daemon is there.
    pub(super) fn collectors_of(&self, daemon: &Name) -> Vec<(Name, Name)> {
        let advertised =
            self.site.relations.advertises_to(daemon).filter_map(|group| self.groups.get(group)?.collector_of(daemon));
        let connected = collectors(&self.site, daemon).chain(advertised).filter(|(above, producer)| {
            let found = self.daemons.running(above, producer).map(ProducerView::collecting);
            found.is_some_and(|found| found.has_sets() || found == Collecting::NoSets)
        });
        connected.map(|(above, producer)| (above.clone(), producer.clone())).collect()
    }

    /// Has an aggregator asked, with its next probe, for its aggregators below and for the producers that seem to be ill.
    /// Whether an aggregator works is known soon when it falls silent only if the level above is asked all the time.
    pub(super) fn look_at_samples(&mut self, aggregator: &Name) {
        let Some(group) = self.site.relations.group_of(aggregator) else { return };
        let below = self.site.aggregators_below(group).unwrap_or(const { &BTreeSet::new() });
        let Some(view) = self.daemons.up(aggregator) else { return };
        let producers = &view.producers;
        let is_ready = |name: &&Name| producers.get(*name).is_some_and(|found| found.collecting().is_ready());
        let doubtful = producers.iter().filter(|(_, found)| found.flow.is_doubtful).map(|(name, _)| name);
        let next = below.iter().chain(doubtful.filter(|name| !below.contains(*name))).filter(is_ready);
        let most = (PASSED_AT_ONCE / producers.len().max(1)).clamp(2, MOST_AT_ONCE);
        let next: Vec<Name> = next.take(most).cloned().collect();
        self.ask_for_samples(aggregator, &next, false);
    }

    /// Has an aggregator asked for the newest samples of some producers.
    pub(super) fn ask_for_samples(&mut self, aggregator: &Name, producers: &[Name], is_urgent: bool) {
        let Some(own) = self.daemons.own.get(aggregator) else { return };
        let sets: Vec<String> = producers.iter().flat_map(|producer| own.watched(producer)).collect();
        if !sets.is_empty() {
            let message = Message::Sample { session: own.session, sets, is_urgent };
            self.actions.push(Action::Tell { daemon: aggregator.clone(), message });
        }
    }
}

/// The flow of a producer after a look. `watched` are the sets that stand for it, of which one is fetched every so often;
/// `None` if that depends on their values. `looked_us` says when all sets of the aggregator were last looked at.
fn flow(
    before: Flow,
    shown: &Shown,
    watched: &[Watched<'_>],
    fetched_every_us: Option<u64>,
    looked_us: u64,
    now: Now,
) -> Flow {
    let since_us = shown.since_us.max(before.since_us);
    let fetched_after_us = shown.fetched_after_us.max(before.fetched_after_us);
    let arrives_every_us = watched.iter().filter_map(|watched| watched.arrives_every_us).max();
    let is_awaited = |Watched { copy, idle_us, .. }: &&Watched<'_>| {
        copy.fetching_looks > 0 || now.mono_us >= copy.since_us + idle_us
    };
    let awaited = watched.iter().filter(is_awaited);
    let fetching_looks = awaited.map(|watched| watched.copy.fetching_looks).min().unwrap_or(0);
    let is_old = fetched_every_us.is_some_and(|us| now.mono_us - since_us >= us + FETCHED_WITHIN_US);
    let stuck_looks = match fetched_every_us {
        Some(_) if is_old => fetching_looks,
        Some(_) => fetching_looks.saturating_sub(LOOKS_WITHOUT_AGE),
        None => 0,
    };
    let is_late = arrives_every_us.is_some_and(|us| is_late(looked_us.saturating_sub(since_us), us));
    let newest_us = watched.iter().map(|watched| watched.copy.sampled_us).max().filter(|sampled_us| *sampled_us > 0);
    // By the clocks of both hosts, corrected by what maestro has seen itself.
    let age_us = newest_us.map(|newest_us| {
        let most_us = now.mono_us - fetched_after_us + arrives_every_us.unwrap_or(0);
        let most_us = if fetched_after_us > 0 { most_us } else { u64::MAX };
        now.wall_us.saturating_sub(newest_us).min(most_us).max(now.mono_us - since_us)
    });
    let is_doubtful = is_late || fetching_looks > 0;
    Flow { fetched_after_us, since_us, age_us, is_late, is_doubtful, stuck_looks }
}

/// How often the aggregators of a group fetch a set at least. Where producers push when a value has changed, samples may
/// stay away for as long as they like.
pub(super) fn fetched_every_us(group: &AggregatorGroup) -> Option<u64> {
    let is_regular = group.updaters.iter().all(|updater| updater.mode != UpdaterMode::OnChange);
    is_regular.then(|| slowest_interval_us(&group.updaters))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arrival::Copies;
    use crate::ldmsd::status::{CollectedSet, SetState};

    const SECOND_US: u64 = 1_000_000;

    /// The flow of a producer after ten looks in ten seconds. `told` says when the newest samples of its sets were taken,
    /// and whether they are just being fetched.
    fn after_ten_looks(told: impl Fn(u64) -> Vec<(u64, SetState)>) -> Flow {
        let (mut copies, mut before, producer) = (Copies::default(), Flow::default(), Name::from("s-1"));
        for second in 1..=10 {
            let now = Now { mono_us: second * SECOND_US, wall_us: (1_000 + second) * SECOND_US };
            let set = |(number, (sampled_s, state)): (usize, (u64, SetState))| CollectedSet {
                instance: format!("s-1/{number}"),
                schema: "meminfo".into(),
                state,

                producer: "s-1".into(),
                timestamp_s: Some(sampled_s),
                timestamp_us: None,
            };
            let sets = told(second).into_iter().enumerate().map(set).collect();
            let shown =
                copies.take_in(Collected { sets, ..Collected::default() }, now.mono_us).remove(&producer).unwrap();
            let watched = |(_, copy)| Watched { copy, arrives_every_us: Some(SECOND_US), idle_us: 0 };
            let watched: Vec<Watched<'_>> = copies.watched(&producer).map(watched).collect();
            before = flow(before, &shown, &watched, Some(SECOND_US), copies.looked_us, now);
        }
        before
    }

    #[test]
    fn a_sample_is_late_when_no_newer_one_comes_whatever_the_clocks_say() {
        for clock_s in [500, 1_000, 4_000] {
            let fresh = after_ten_looks(|second| vec![(clock_s + second, SetState::Ready)]);
            assert!(!fresh.is_late && fresh.age_us <= Some(2 * SECOND_US), "{fresh:?}");
            let late = after_ten_looks(|second| vec![(clock_s + second.min(2), SetState::Ready)]);
            assert!(late.is_late && late.age_us >= Some(8 * SECOND_US), "{late:?}");
        }
    }

    #[test]
    fn a_producer_is_late_only_if_its_other_sets_get_no_samples_either() {
        let flow = after_ten_looks(|second| vec![(1_000, SetState::Ready), (1_000 + second, SetState::Ready)]);
        assert!(!flow.is_late && !flow.is_doubtful, "{flow:?}");
    }

    #[test]
    fn a_set_that_is_seldom_fetched_does_not_hide_that_another_hangs() {
        let (slow, fast) = (Copy::default(), Copy { fetching_looks: 3, ..Copy::default() });
        let stuck_looks = |idle_us| {
            let watched = [(&slow, idle_us), (&fast, SECOND_US)];
            let watched = watched.map(|(copy, idle_us)| Watched { copy, arrives_every_us: None, idle_us });
            let now = Now { mono_us: 2 * SECOND_US, wall_us: 0 };
            flow(Flow::default(), &Shown::default(), &watched, Some(SECOND_US), 0, now).stuck_looks
        };
        assert_eq!((stuck_looks(5 * SECOND_US), stuck_looks(SECOND_US)), (3, 0));
    }

    #[test]
    fn only_a_fetch_that_does_not_end_hangs() {
        let hangs = after_ten_looks(|second| vec![(1_000 + second.min(7), SetState::Updating)]);
        assert_eq!(hangs.stuck_looks, 4, "{hangs:?}");
        let goes_on = after_ten_looks(|second| vec![(1_000 + second, SetState::Updating)]);
        assert_eq!(goes_on.stuck_looks, 0, "{goes_on:?}");
    }
}
