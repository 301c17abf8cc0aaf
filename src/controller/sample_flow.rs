//! Takes in what aggregators tell of their metric sets, and says what that means for each producer. In between the looks
//! at all sets, has them asked for a few.
//!
//! A producer can be connected with all its sets ready, and yet no new sample arrives, because a plugin or the sampler
//! hangs. Only the time of the newest sample shows that. The clocks of other hosts may be wrong, so a sample is late if
//! its time stays the same for too long on maestro's own clock.

use std::collections::BTreeSet;
use std::time::Duration;

use super::Controller;
use super::daemons::collectors;
use super::event::Action;
use super::update_schedule::{interval_of, slowest_interval};
use super::view::{CollectionState, DaemonViews, Flow, ProducerView};
use crate::agent::{Collected, Message};
use crate::arrival::{ProducerProgress, SetCopy, is_late};
use crate::cluster::{AggregatorGroup, Updater, UpdaterMode};
use crate::notation::Name;
use crate::notation::time::{MonoTime, Now};

/// A fetch that is seen under way is late if no sample has come for the interval of the updaters and this.
const FETCHED_WITHIN: Duration = Duration::from_millis(300);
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
    sampling_interval: Duration,
    /// How often a new sample arrives at least: after the slowest intervals of the updaters of all levels, too.
    arrival_interval: Duration,
}

/// A metric set that stands for a producer.
#[derive(Debug)]
struct Watched<'a> {
    copy: &'a SetCopy,
    /// How often a new sample arrives at least; `None` if that is not known, or if the producer has no newer one itself.
    arrival_interval: Option<Duration>,
    /// How long it need not be fetched after a sample, where updaters have different intervals.
    idle: Duration,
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
        if self.daemons.own.get_mut(aggregator).is_some_and(|own| own.update_flows(flows)) {
            self.plan_at_once(aggregator, "has fetches that hang, or not any more", now);
        }
        self.look_at_samples(aggregator);
        if is_of_all {
            self.judge_arrivals(aggregator, now);
        }
    }

    fn flow_of(&self, aggregator: &Name, producer: &Name, shown: &ProducerProgress, now: Now) -> Option<Flow> {
        let group = self.site.relations.group_of(aggregator)?;
        let own = self.daemons.own.get(aggregator)?;
        let collecting = self.site.cluster.groups.get(group)?;
        let slowest = fetch_interval(collecting);
        // One of the mode `auto` fetches each set as often as it is sampled.
        let interval = |updater: &Updater| match updater.mode {
            UpdaterMode::Auto => Duration::ZERO,
            _ => interval_of(updater).unwrap_or_default(),
        };
        let fastest = collecting.updaters.iter().map(interval).min().unwrap_or_default();
        let is_mixed = slowest.is_some_and(|us| us > fastest);
        let watched: Vec<Watched<'_>> = own
            .copies
            .watched(producer)
            .map(|(set, copy)| {
                let timing = self.timing_of(group, set, copy);
                let expected = timing.filter(|_| self.is_newer_below(group, set, copy));
                let arrival_interval = expected.map(|timing| timing.arrival_interval);
                let sampling_interval = timing.map(|timing| timing.sampling_interval.max(fastest)).or(slowest);
                let idle = sampling_interval.filter(|_| is_mixed).unwrap_or_default();
                Watched { copy, arrival_interval, idle }
            })
            .collect();
        let soonest = watched.iter().map(|watched| watched.idle).filter(|idle| !idle.is_zero()).min();
        let fetch_interval = slowest.map(|us| us.min(soonest.unwrap_or(us)));
        let before = own.view.producers.get(producer)?.flow;
        Some(flow(before, shown, &watched, fetch_interval, own.copies.polled_at, now))
    }

    /// Whether the producer of a copy may have a newer sample. An aggregator below cannot be blamed for a sampler that
    /// hangs.
    fn is_newer_below(&self, group: &Name, set: &str, copy: &SetCopy) -> bool {
        let source = self.source_of(group, copy);
        let below = self.daemons.own.get(source).filter(|_| self.site.relations.group_of(source).is_some());
        below.is_none_or(|below| below.copies.newest(set).is_some_and(|newest| newest.sampled_at > copy.sampled_at))
    }

    /// How often a set is sampled, and fetched on its way to a group; `None` if nobody knows.
    fn timing_of(&self, group: &Name, set: &str, copy: &SetCopy) -> Option<Timing> {
        let level = |group: &Name| self.site.relations.level_of(group);
        let source = self.source_of(group, copy);
        let below = match self.site.relations.group_of(source).filter(|below| level(below) < level(group)) {
            Some(below) => self.timing_of(below, set, self.daemons.own.get(source)?.copies.newest(set)?)?,
            // Of one that has never sampled, the plugin is judged.
            None => {
                let sampling_interval =
                    self.sampling_interval(source, set, &copy.schema).filter(|_| copy.sampled_at.is_some())?;
                Timing { sampling_interval, arrival_interval: sampling_interval }
            }
        };
        let fetch_interval = fetch_interval(self.site.cluster.groups.get(group)?)?;
        Some(Timing { arrival_interval: below.arrival_interval + fetch_interval, ..below })
    }

    /// The daemon that a copy is from.
    fn source_of<'a>(&'a self, group: &Name, copy: &'a SetCopy) -> &'a Name {
        let configured = self.site.cluster.groups.get(group).and_then(|group| group.producers.get(&copy.producer));
        configured.map_or(&copy.producer, |producer| &producer.daemon)
    }

    /// The aggregators that are connected to a daemon, each with the producer that the daemon is there.
    pub(super) fn collectors_of(&self, daemon: &Name) -> Vec<(Name, Name)> {
        let advertised =
            self.site.relations.advertises_to(daemon).filter_map(|group| self.groups.get(group)?.collector_of(daemon));
        let connected = collectors(&self.site, daemon).chain(advertised).filter(|(above, producer)| {
            let found = self.daemons.running(above, producer).map(ProducerView::state);
            found.is_some_and(|found| found.has_sets() || found == CollectionState::NoSets)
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
        let is_ready = |name: &&Name| producers.get(*name).is_some_and(|found| found.state().is_ready());
        let doubtful = producers.iter().filter(|(_, found)| found.flow.is_suspect).map(|(name, _)| name);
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
/// `None` if that depends on their values. `polled_at` says when all sets of the aggregator were last looked at.
fn flow(
    before: Flow,
    shown: &ProducerProgress,
    watched: &[Watched<'_>],
    fetch_interval: Option<Duration>,
    polled_at: Option<MonoTime>,
    now: Now,
) -> Flow {
    let since = shown.since.max(before.since);
    let fetched_after = shown.fetched_after.max(before.fetched_after);
    let arrival_interval = watched.iter().filter_map(|watched| watched.arrival_interval).max();
    let is_awaited =
        |Watched { copy, idle, .. }: &&Watched<'_>| copy.pending_polls > 0 || now.mono >= copy.since + *idle;
    let awaited = watched.iter().filter(is_awaited);
    let pending_polls = awaited.map(|watched| watched.copy.pending_polls).min().unwrap_or(0);
    let is_old = fetch_interval.is_some_and(|us| now.mono - since >= us + FETCHED_WITHIN);
    let stuck_polls = match fetch_interval {
        Some(_) if is_old => pending_polls,
        Some(_) => pending_polls.saturating_sub(LOOKS_WITHOUT_AGE),
        None => 0,
    };
    let is_late = arrival_interval.is_some_and(|us| is_late(polled_at.unwrap_or(since) - since, us));
    let newest = watched.iter().filter_map(|watched| watched.copy.sampled_at).max();
    // By the clocks of both hosts, corrected by what maestro has seen itself.
    let age = newest.map(|newest| {
        let most = fetched_after.map_or(Duration::MAX, |at| now.mono - at + arrival_interval.unwrap_or_default());
        (now.wall - newest).min(most).max(now.mono - since)
    });
    let is_suspect = is_late || pending_polls > 0;
    Flow { fetched_after, since, age, is_late, is_suspect, stuck_polls }
}

/// How often the aggregators of a group fetch a set at least. Where producers push when a value has changed, samples may
/// stay away for as long as they like.
pub(super) fn fetch_interval(group: &AggregatorGroup) -> Option<Duration> {
    let is_regular = group.updaters.iter().all(|updater| updater.mode != UpdaterMode::OnChange);
    is_regular.then(|| slowest_interval(&group.updaters))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arrival::SetCopies;
    use crate::ldmsd::status::{CollectedSet, SetState};

    const SECOND: Duration = Duration::from_secs(1);

    /// The flow of a producer after ten looks in ten seconds. `told` says when the newest samples of its sets were taken,
    /// and whether they are just being fetched.
    fn after_ten_looks(told: impl Fn(u64) -> Vec<(u64, SetState)>) -> Flow {
        let (mut copies, mut before, producer) = (SetCopies::default(), Flow::default(), Name::from("s-1"));
        for second in 1..=10 {
            let now = Now::from_micros(second * 1_000_000, (1_000 + second) * 1_000_000);
            let set = |(number, (sampled_s, state)): (usize, (u64, SetState))| CollectedSet {
                instance: format!("s-1/{number}"),
                schema: "meminfo".into(),
                state,

                producer: "s-1".into(),
                timestamp_s: Some(sampled_s),
                timestamp_us: None,
            };
            let sets = told(second).into_iter().enumerate().map(set).collect();
            let shown = copies.record(Collected { sets, ..Collected::default() }, now.mono).remove(&producer).unwrap();
            let watched = |(_, copy)| Watched { copy, arrival_interval: Some(SECOND), idle: Duration::ZERO };
            let watched: Vec<Watched<'_>> = copies.watched(&producer).map(watched).collect();
            before = flow(before, &shown, &watched, Some(SECOND), copies.polled_at, now);
        }
        before
    }

    #[test]
    fn a_sample_is_late_when_no_newer_one_comes_whatever_the_clocks_say() {
        for clock_s in [500, 1_000, 4_000] {
            let fresh = after_ten_looks(|second| vec![(clock_s + second, SetState::Ready)]);
            assert!(!fresh.is_late && fresh.age <= Some(2 * SECOND), "{fresh:?}");
            let late = after_ten_looks(|second| vec![(clock_s + second.min(2), SetState::Ready)]);
            assert!(late.is_late && late.age >= Some(8 * SECOND), "{late:?}");
        }
    }

    #[test]
    fn a_producer_is_late_only_if_its_other_sets_get_no_samples_either() {
        let flow = after_ten_looks(|second| vec![(1_000, SetState::Ready), (1_000 + second, SetState::Ready)]);
        assert!(!flow.is_late && !flow.is_suspect, "{flow:?}");
    }

    #[test]
    fn a_set_that_is_seldom_fetched_does_not_hide_that_another_hangs() {
        let (slow, fast) = (SetCopy::default(), SetCopy { pending_polls: 3, ..SetCopy::default() });
        let stuck_polls = |idle| {
            let watched = [(&slow, idle), (&fast, SECOND)];
            let watched = watched.map(|(copy, idle)| Watched { copy, arrival_interval: None, idle });
            let now = Now::from_micros(2_000_000, 0);
            flow(Flow::default(), &ProducerProgress::default(), &watched, Some(SECOND), None, now).stuck_polls
        };
        assert_eq!((stuck_polls(5 * SECOND), stuck_polls(SECOND)), (3, 0));
    }

    #[test]
    fn only_a_fetch_that_does_not_end_hangs() {
        let hangs = after_ten_looks(|second| vec![(1_000 + second.min(7), SetState::Updating)]);
        assert_eq!(hangs.stuck_polls, 4, "{hangs:?}");
        let goes_on = after_ten_looks(|second| vec![(1_000 + second, SetState::Updating)]);
        assert_eq!(goes_on.stuck_polls, 0, "{goes_on:?}");
    }
}
