//! Derives from an aggregator's metric sets whether samples still flow from each producer, and chooses the producers to
//! probe between two surveys (listings of all sets). The history is kept in each aggregator's
//! [`SetCopies`](crate::controller::facts::copies::SetCopies).
//!
//! A producer can be connected, with all sets ready, and still deliver nothing because a plugin or the sampler hangs.
//! Only the timestamp of the newest sample shows that. The clocks of other hosts may be wrong, so a sample counts as
//! late when its timestamp stays the same for too long on maestro's own clock.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::controller::cluster::views::DaemonViews;
use crate::controller::facts::copies::{ProducerProgress, SetCopy, is_late};
use crate::controller::facts::update_schedule::Due;
use crate::controller::facts::view::{Flow, SetTiming};
use crate::controller::facts::workload::tick_work;
use crate::controller::state::{ClusterState, Connection};
use crate::util::time::fraction;
use crate::util::{MonoTime, Name, Now};

/// A fetch in progress is overdue once no sample has arrived for the fetch interval plus this margin.
const FETCH_MARGIN: Duration = Duration::from_millis(300);
/// How many polls may see a fetch in progress without counting towards [`Flow::stuck_polls`], until the fetch is
/// overdue.
const IGNORED_PENDING_POLLS: u32 = 3;

/// The maximum number of producers in one probe. An urgent order may have to wait behind that many commands anyway.
const MAX_PRODUCERS_PER_PROBE: usize = 250;
/// The maximum number of producers that the routine probe of each second makes an aggregator scan, in about 20 ms.
///
/// An aggregator scans all its producers for each requested set, which takes 2 ms with 10,000 producers. It is
/// therefore asked for fewer sets the more producers it has.
const MAX_SCANNED_PER_PROBE: usize = 100_000;

/// The maximum number of schemas from which [`evidence_sets`] chooses sets.
const MAX_EVIDENCE_SCHEMAS: usize = 32;

/// A metric set that represents its producer in probes.
#[derive(Debug)]
struct WatchedSet<'a> {
    copy: &'a SetCopy,
    timing: Option<SetTiming>,
    /// The time between two fetches; `None` if the set is pushed only when it changes.
    fetch_interval: Option<Duration>,
    /// Whether the producer may have a newer sample.
    may_be_behind: bool,
}

/// Returns the new [`Flow`] of each producer that an aggregator's response covers.
pub(crate) fn flows(
    state: &ClusterState,
    aggregator: &Name,
    response: BTreeMap<Name, ProducerProgress>,
    now: Now,
) -> Vec<(Name, Flow)> {
    let Some(daemon) = state.daemons.get(aggregator) else { return Vec::new() };
    let Some(group_name) = state.site.relations.group_of(aggregator) else { return Vec::new() };
    let Some(group) = state.group(group_name) else { return Vec::new() };
    let fastest = state.schedule.intervals(group_name).first_loss_after();
    let last_survey = daemon.copies().polled_at;
    // A fetch also stays in progress while the aggregator works through a large tick.
    let tick_time = tick_work(daemon.view().offered_sets()).min(fraction(fastest, 2));

    let mut flows = Vec::with_capacity(response.len());
    for (producer, progress) in response {
        let Some(previous) = daemon.view().producers.get(&producer) else { continue };
        let watched = daemon.copies().watched(&producer).map(|(set, copy)| WatchedSet {
            copy,
            timing: state.timing(group_name, set, copy),
            fetch_interval: fetch_interval(state, group_name, set, copy),
            may_be_behind: source_may_have_newer(state, group_name, set, copy),
        });
        let mut watched = Vec::from_iter(watched);
        // The copies of a failed source are forgotten, so a slow hinted set would pass for a fast one that does not hang.
        let hangs = |set: &WatchedSet<'_>| {
            set.copy.pending_polls > 0 && state.daemons.contact(source_daemon(state, group_name, set.copy)).is_hung()
        };
        if watched.iter().any(hangs) {
            watched.retain(hangs);
        }
        let mut flow = next_flow(previous.flow, &progress, &watched, last_survey, now);
        let source = group.producers.get(&producer).and_then(|producer| state.daemons.up(&producer.daemon));
        let is_fetching = flow.pending_since.is_some_and(|since| now.mono < since + tick_time);
        if is_fetching || source.is_some_and(|source| source.contact.is_excused(now.mono)) {
            flow.stuck_polls = 0;
        }
        flows.push((producer, flow));
    }
    flows
}

/// Returns the producers to include in an aggregator's next routine probe: upstream aggregators first, then producers
/// whose flow is suspect.
///
/// Upstream aggregators are always probed, so that recent data is at hand when one of them becomes unresponsive.
pub(crate) fn producers_to_probe(state: &ClusterState, aggregator: &Name) -> Vec<Name> {
    let Some(group) = state.site.relations.group_of(aggregator) else { return Vec::new() };
    let Some(daemon) = state.daemons.up(aggregator) else { return Vec::new() };
    let producers = &daemon.producers;
    let upstream = state.site.aggregators_below(group).unwrap_or(const { &BTreeSet::new() });
    let suspects = producers
        .iter()
        .filter(|(name, producer)| producer.flow.is_suspect && !upstream.contains(*name))
        .map(|(name, _)| name);
    let limit = (MAX_SCANNED_PER_PROBE / producers.len().max(1)).clamp(2, MAX_PRODUCERS_PER_PROBE);
    upstream
        .iter()
        .chain(suspects)
        .filter(|name| producers.get(*name).is_some_and(|producer| producer.state().is_ready()))
        .take(limit)
        .cloned()
        .collect()
}

/// Returns the metric sets to probe for evidence about a producer that has been unresponsive since `since`.
///
/// The watched sets (the one or two that routine probes query) are enough to show that fetches hang. To show that the
/// producer works, a set needs a new sample, which the watched sets may not get in time. So once they have been fetched
/// without hanging, the first and the last set of each schema are added. They are not probed from the start, because
/// they would look freshly updated and delay the verdict on a hung producer.
pub(crate) fn evidence_sets(state: &ClusterState, connection: &Connection, since: MonoTime) -> Vec<String> {
    let Connection { aggregator, producer } = connection;
    let Some(daemon) = state.daemons.get(aggregator) else { return Vec::new() };
    let mut sets = daemon.watched_sets(producer);
    let Some(group) = state.site.relations.group_of(aggregator) else { return sets };
    let watched = || daemon.copies().watched(producer);
    let intervals = watched().filter_map(|(set, copy)| fetch_interval(state, group, set, copy));
    let Some(interval) = intervals.min() else { return sets };
    if !watched().all(|(_, copy)| copy.seen_at >= since + interval && copy.pending_polls == 0) {
        return sets;
    }
    let mut by_schema: BTreeMap<&str, [&str; 2]> = BTreeMap::new();
    for (set, copy) in daemon.copies().all().filter(|(_, copy)| copy.producer == *producer && copy.is_ready) {
        let [_, last] = by_schema.entry(&copy.schema).or_insert([set, set]);
        *last = set;
    }
    sets.extend(by_schema.into_values().take(MAX_EVIDENCE_SCHEMAS).flatten().map(str::to_owned));
    sets.sort();
    sets.dedup();
    sets
}

/// Returns the time between two fetches of a set; `None` if it is pushed only when it changes.
fn fetch_interval(state: &ClusterState, group: &Name, set: &str, copy: &SetCopy) -> Option<Duration> {
    state.due(group, set, copy).map_or(Some(Duration::ZERO), Due::fetch_interval)
}

/// Returns the daemon from which an aggregator of `group` fetches `copy`.
fn source_daemon<'a>(state: &'a ClusterState, group: &Name, copy: &'a SetCopy) -> &'a Name {
    let configured = state.group(group).and_then(|group| group.producers.get(&copy.producer));
    configured.map_or(&copy.producer, |producer| &producer.daemon)
}

/// Returns `false` if the source of `copy` is an aggregator that has no newer sample itself. Such an aggregator is not
/// at fault when a sampler hangs.
fn source_may_have_newer(state: &ClusterState, group: &Name, set: &str, copy: &SetCopy) -> bool {
    match state.aggregator(source_daemon(state, group, copy)) {
        Some(source) => source.copies().newest(set).is_some_and(|newest| newest.sampled_at > copy.sampled_at),
        None => true,
    }
}

/// Returns the [`Flow`] of one producer after one more response from its aggregator.
///
/// The fastest `watched` set decides. `last_survey` is when the aggregator last listed all its sets.
fn next_flow(
    previous: Flow,
    progress: &ProducerProgress,
    watched: &[WatchedSet<'_>],
    last_survey: Option<MonoTime>,
    now: Now,
) -> Flow {
    let since = progress.since.max(previous.since);
    let unchanged_for = now.mono - since;
    let fetched_after = progress.fetched_after.max(previous.fetched_after);
    let timing = watched.iter().filter_map(|set| set.timing).min();
    let arrival_interval =
        watched.iter().filter(|set| set.may_be_behind).filter_map(|set| Some(set.timing?.at_most)).min();
    let fetch_interval = watched.iter().filter_map(|set| set.fetch_interval).min();
    let fastest = watched.iter().filter(|set| set.fetch_interval == fetch_interval);
    let pending_polls = fastest.map(|set| set.copy.pending_polls).min().unwrap_or(0);
    let stuck_polls = match fetch_interval {
        Some(interval) if unchanged_for >= interval + FETCH_MARGIN => pending_polls,
        _ => pending_polls.saturating_sub(IGNORED_PENDING_POLLS),
    };
    let is_late = match (last_survey, arrival_interval) {
        (Some(last_survey), Some(interval)) => is_late(last_survey - since, interval),
        _ => false,
    };

    let interval = timing.map(|timing| timing.interval).max(fetch_interval);
    // One look at a set does not show that it stands still, and the watched ones may belong to an idle plugin.
    let changed_at = progress.changed_at.max(previous.changed_at);
    let overdue_at = interval.map(|interval| changed_at + interval + FETCH_MARGIN);
    let stands_still = overdue_at.is_some() && last_survey >= overdue_at;
    // The age compares the clocks of two hosts, so it is bounded by what maestro has observed on its own clock.
    let age = watched.iter().filter_map(|set| set.copy.sampled_at).max().map(|sampled_at| {
        let mut age = now.wall - sampled_at;
        if let Some(fetched_after) = fetched_after {
            age = age.min(now.mono - fetched_after + arrival_interval.unwrap_or_default());
        }
        age.max(unchanged_for)
    });
    let pending_since = (pending_polls > 0).then(|| previous.pending_since.unwrap_or(now.mono));
    Flow {
        fetched_after,
        polled_at: Some(now.mono),
        since,
        age,
        timing,
        is_late,
        changed_at,
        overdue_at,
        stands_still,
        is_suspect: is_late || pending_polls > 0,
        pending_since,
        stuck_polls,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::agent::Collected;
    use crate::controller::facts::copies::SetCopies;
    use crate::controller::fakes::at;
    use crate::ldmsd::status::{CollectedSet, SetState};

    const SECOND: Duration = Duration::from_secs(1);

    /// Returns the flow of a producer after ten polls in ten seconds. `response` gives the timestamp and the state of
    /// each of its sets for each second.
    fn after_ten_polls(response: impl Fn(u64) -> Vec<(u64, SetState)>) -> Flow {
        let producer = Name::from("s-1");
        let mut copies = SetCopies::default();
        let mut flow = Flow::default();
        for second in 1..=10 {
            let now = Now { mono: at(second).mono, wall: at(1_000 + second).wall };
            let sets = response(second).into_iter().enumerate().map(|(number, (timestamp_s, state))| CollectedSet {
                instance: format!("s-1/{number}"),
                schema: "meminfo".into(),
                state,
                producer: "s-1".into(),
                timestamp_s: Some(timestamp_s),
                timestamp_us: None,
            });
            let collected = Collected { sets: sets.collect(), ..Collected::default() };
            let progress = copies.record(collected, now.mono).remove(&producer).unwrap();
            let watched: Vec<WatchedSet<'_>> =
                copies.watched(&producer).map(|(_, copy)| fetched_every(copy, SECOND)).collect();
            flow = next_flow(flow, &progress, &watched, copies.polled_at, now);
        }
        flow
    }

    fn fetched_every(copy: &SetCopy, interval: Duration) -> WatchedSet<'_> {
        let timing = Some(SetTiming { interval, at_most: interval });
        WatchedSet { copy, timing, fetch_interval: Some(interval), may_be_behind: true }
    }

    #[test]
    fn sample_is_late_when_no_newer_one_arrives_regardless_of_clock_skew() {
        for clock_s in [500, 1_000, 4_000] {
            let fresh = after_ten_polls(|second| vec![(clock_s + second, SetState::Ready)]);
            assert!(!fresh.is_late && fresh.age <= Some(2 * SECOND), "{fresh:?}");
            let late = after_ten_polls(|second| vec![(clock_s + second.min(2), SetState::Ready)]);
            assert!(late.is_late && late.age >= Some(8 * SECOND), "{late:?}");
        }
    }

    #[test]
    fn producer_is_late_only_if_none_of_its_sets_gets_samples() {
        let flow = after_ten_polls(|second| vec![(1_000, SetState::Ready), (1_000 + second, SetState::Ready)]);
        assert!(!flow.is_late && !flow.is_suspect, "{flow:?}");
    }

    #[test]
    fn rarely_fetched_set_does_not_hide_that_another_set_hangs() {
        let slow = SetCopy::default();
        let fast = SetCopy { pending_polls: 3, ..SetCopy::default() };
        let stuck_polls = |interval| {
            let watched = [(&slow, interval), (&fast, SECOND)];
            let watched = watched.map(|(copy, interval)| fetched_every(copy, interval));
            next_flow(Flow::default(), &ProducerProgress::default(), &watched, None, at(2)).stuck_polls
        };
        assert_eq!(stuck_polls(5 * SECOND), 3);
        assert_eq!(stuck_polls(SECOND), 0);
    }

    #[test]
    fn fetch_is_stuck_only_if_the_timestamp_does_not_advance() {
        let hung = after_ten_polls(|second| vec![(1_000 + second.min(7), SetState::Updating)]);
        assert_eq!(hung.stuck_polls, 4, "{hung:?}");
        let busy = after_ten_polls(|second| vec![(1_000 + second, SetState::Updating)]);
        assert_eq!(busy.stuck_polls, 0, "{busy:?}");
    }
}
