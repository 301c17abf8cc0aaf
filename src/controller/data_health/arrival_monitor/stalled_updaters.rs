//! Finds an aggregator that responds, but whose updaters start no fetch, as when its timer thread hangs.
//!
//! Old samples only raise the suspicion, because the plugins may be idle. ldmsd's count of fetches decides: it also rises
//! for a fetch that finds nothing new.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use crate::config::model::UpdaterMode;
use crate::controller::daemon::Reconciler;
use crate::controller::state::ClusterState;
use crate::ldmsd::status::{CountedSet, FetchCounts, FetchStats, SET_GROUP_SCHEMA};
use crate::ldmsd::timing::SETTLING_TIME;
use crate::util::{MonoTime, Name};

/// The aggregators on which no producer gets new samples.
#[derive(Debug, Default)]
pub(super) struct StalledUpdaters(BTreeMap<Name, Suspect>);

#[derive(Debug, Default)]
struct Suspect {
    /// The counters of each set, and since when they have not risen.
    counts: Option<(HashMap<String, FetchCounts>, MonoTime)>,
    /// When a reading can prove a stall; `None` once one has given a verdict.
    verdict_at: Option<MonoTime>,
    is_stalled: bool,
}

impl StalledUpdaters {
    /// Takes in a survey. Returns whether each aggregator is stalled, unless it has no set that could show that.
    pub(super) fn update<'r>(
        &mut self,
        state: &ClusterState,
        reading_of: impl Fn(&Name) -> Option<&'r (FetchStats, MonoTime)>,
        now: MonoTime,
    ) -> Vec<(Name, bool)> {
        let mut previous = std::mem::take(&mut self.0);
        let mut verdicts = Vec::new();
        let members = state.planners.keys().flat_map(|group| state.members(group));
        for (name, daemon) in
            members.filter_map(|name| Some((name, state.daemons.get(name).filter(|own| own.is_up())?)))
        {
            let ready = || daemon.view().producers.values().filter(|view| view.state().is_ready());
            if ready().any(|view| !view.flow.stands_still) {
                verdicts.push((name.clone(), false));
            } else if ready().any(|view| view.flow.pending_since.is_none()) {
                let mut suspect =
                    previous.remove(name).unwrap_or(Suspect { verdict_at: Some(now), ..Suspect::default() });
                if let Some((stats, read_at)) = reading_of(name) {
                    suspect.record(stats, shortest_interval(state, name, daemon, stats), *read_at);
                }
                if suspect.verdict_at.is_none() {
                    verdicts.push((name.clone(), suspect.is_stalled));
                }
                self.0.insert(name.clone(), suspect);
            }
        }
        verdicts
    }

    pub(super) fn suspects(&self, aggregator: &Name) -> bool {
        self.0.contains_key(aggregator)
    }

    /// Returns when the counters should be read for a first verdict. Later ones wait for the regular readings.
    pub(super) fn next_reading_at(&self) -> Option<MonoTime> {
        self.0.values().filter_map(|suspect| suspect.verdict_at).min()
    }
}

impl Suspect {
    /// `interval` is the shortest in which the aggregator should start a fetch.
    fn record(&mut self, stats: &FetchStats, interval: Option<Duration>, now: MonoTime) {
        let has_risen = |counts: &HashMap<String, FetchCounts>| {
            stats.0.iter().any(|set| set.counts != counts.get(&set.instance).copied().unwrap_or_default())
        };
        let is_first = self.counts.is_none();
        self.counts.take_if(|(counts, _)| has_risen(counts));
        let is_refuted = !is_first && self.counts.is_none();
        let current = || (stats.0.iter().map(|set| (set.instance.clone(), set.counts)).collect(), now);
        let (_, since) = self.counts.get_or_insert_with(current);
        // An updater that restarts can skip one tick.
        let proven_at = interval.map(|interval| *since + 2 * interval + SETTLING_TIME);
        self.is_stalled = proven_at.is_some_and(|time| time <= now);
        self.verdict_at = self.verdict_at.and(proven_at).filter(|_| !is_refuted && !self.is_stalled);
    }
}

/// Returns the shortest interval of the sets that are waiting for their next fetch.
fn shortest_interval(state: &ClusterState, name: &Name, daemon: &Reconciler, stats: &FetchStats) -> Option<Duration> {
    let group = state.site.relations.group_of(name)?;
    let interval_of = |set: &CountedSet| {
        let copy = daemon.copies().newest(&set.instance).filter(|copy| {
            copy.producer == set.producer
                && copy.is_ready
                && copy.pending_polls == 0
                && *copy.schema != *SET_GROUP_SCHEMA
        })?;
        let updater = daemon.observed().updaters.get(&set.updater).filter(|updater| updater.running)?;
        let own = Duration::from_micros(updater.interval_us.unsigned_abs());
        match updater.mode {
            UpdaterMode::Pull => Some(own),
            UpdaterMode::Auto if state.has_reported_timing(group, &set.instance, copy) => {
                Some(own.max(state.timing(group, &set.instance, copy)?.interval))
            }
            UpdaterMode::Auto | UpdaterMode::Push | UpdaterMode::OnChange => None,
        }
    };
    stats.0.iter().filter_map(interval_of).min()
}
