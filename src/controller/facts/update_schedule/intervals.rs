//! Answers the questions about the intervals of one group. No single interval stands for all its metric sets.
//!
//! | Question | Method |
//! |---|---|
//! | When is the first sample lost? | [`Intervals::first_loss_after`] |
//! | When is this set due? | [`Intervals::due`] |
//! | When has everything arrived? | [`Intervals::all_arrived_after`] |
//!
//! A handover follows the ticks of the *leading* updaters. The sets of the slower, *trailing* ones move as in a failover,
//! with a boost after the stop. Waiting for their ticks would store the faster sets twice meanwhile. The
//! [`SlowSets`] of an `auto` updater trail for the same reason. So do those with unknown hints, once they have proved slow.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use super::slow_sets::SlowSets;
use super::{IndexedCluster, MAX_FAST_INTERVAL, interval_of, ticks_of};
use crate::config::model::{AggregatorGroup, Coverage, Fetch, SetIdentity, Ticks, UpdaterMode};
use crate::util::{Name, WallTime};

/// The updaters of one group whose intervals maestro knows. Without any, each duration is zero.
#[derive(Debug)]
pub(crate) struct Intervals(Vec<TimedUpdater>);

#[derive(Debug)]
struct TimedUpdater {
    name: Name,
    mode: UpdaterMode,
    /// When the updater looks sets up, and fetches those for which it follows no hint.
    ticks: Ticks,
    /// The schedules that an `auto` updater follows, as far as the configuration shows them.
    hinted: Vec<Ticks>,
    hints: Hints,
    /// `None` if only the daemon can evaluate the expressions.
    coverage: Option<Coverage>,
    is_trailing: bool,
    slow_sets: SlowSets,
}

/// How far the configuration shows the update hints that an updater follows.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Hints {
    /// The updater follows none, or no set can be told from those of the described plugins.
    Known,
    /// Each source is described, but may run further plugins from a file of its own.
    KnownFor { schemas: BTreeSet<String> },
    /// Some source is not described, and its sets may have any schema.
    Unknown,
}

impl Hints {
    /// Judges the samplers whose sets reach a group.
    fn of(site: &IndexedCluster, group: &AggregatorGroup) -> Hints {
        let IndexedCluster { cluster, relations, .. } = site;
        let own = group.aggregators.first().and_then(|member| relations.group_of(member));
        let groups = own.into_iter().flat_map(|own| relations.all_upstream_groups(own).into_iter().chain([own]));
        let producers = groups.filter_map(|name| cluster.groups.get(name)).flat_map(|group| group.producers.values());
        let mut samplers =
            producers.map(|producer| &producer.daemon).filter(|daemon| relations.group_of(daemon).is_none());
        if samplers.any(|daemon| relations.sampler_groups_of(daemon).is_empty()) {
            return Hints::Unknown;
        }
        let sampling = cluster.plugins.values().filter(|plugin| !plugin.stores());
        let schemas: Option<_> = sampling.map(|plugin| plugin.schema().map(str::to_owned)).collect();
        schemas.map_or(Hints::Known, |schemas| Hints::KnownFor { schemas })
    }
}

/// When a group fetches one metric set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Due {
    pub(crate) ticks: Ticks,
    /// The longest wait for a lookup or a fetch; `None` if the set is pushed only when it changes.
    pub(crate) within: Option<Duration>,
}

impl Due {
    /// Returns the time between two fetches; `None` if the set is pushed only when it changes.
    pub(crate) fn fetch_interval(self) -> Option<Duration> {
        self.within.and(Some(self.ticks.interval()))
    }
}

impl TimedUpdater {
    fn may_fetch(&self, producer: Option<&Name>, set: SetIdentity<'_>) -> bool {
        self.coverage.as_ref().is_none_or(|coverage| {
            producer.is_none_or(|producer| coverage.has(producer)) && coverage.may_fetch(set.name, set.schema)
        })
    }

    fn follows_unknown_hint(&self, set: SetIdentity<'_>) -> bool {
        match &self.hints {
            Hints::Known => false,
            Hints::KnownFor { schemas } => !schemas.contains(set.schema),
            Hints::Unknown => true,
        }
    }

    fn all_ticks(&self) -> impl Iterator<Item = Ticks> {
        self.hinted.iter().copied().chain([self.ticks])
    }

    fn due(&self, sampled: Option<Duration>) -> Due {
        let hinted = self.hinted.iter().copied().find(|ticks| Some(ticks.interval()) == sampled);
        let within = match self.mode {
            UpdaterMode::Pull | UpdaterMode::Push => Some(self.ticks.interval()),
            UpdaterMode::Auto => sampled.max(Some(self.ticks.interval())),
            UpdaterMode::OnChange => None,
        };
        Due { ticks: hinted.unwrap_or(self.ticks), within }
    }
}

impl Intervals {
    pub(super) const NONE: Intervals = Intervals(Vec::new());

    /// `fetches` is from `Cluster::schedules`.
    pub(super) fn of(
        site: &IndexedCluster,
        group: &AggregatorGroup,
        fetches: &BTreeMap<Name, Vec<Fetch>>,
    ) -> Intervals {
        let shortest = group.updaters.iter().filter_map(interval_of).min();
        let hints = LazyCell::new(|| Hints::of(site, group));
        let updaters = group.updaters.iter().filter_map(|updater| {
            let fetches = fetches.get(&updater.name).map_or_default(Vec::as_slice);
            let hinted = fetches.iter().filter(|_| updater.mode == UpdaterMode::Auto);
            let hinted: Vec<Ticks> = hinted.map(|fetch| fetch.ticks).collect();
            let ticks = ticks_of(updater).or(Ticks::of(Some(&updater.interval), None))?;
            let has_time_for_boost = fetches.first().is_some_and(|fetch| fetch.on_offer_for > MAX_FAST_INTERVAL);
            Some(TimedUpdater {
                name: updater.name.clone(),
                mode: updater.mode,
                ticks,
                slow_sets: SlowSets::of(site, group, ticks, &hinted),
                hints: match updater.mode {
                    UpdaterMode::Auto if hinted.is_empty() => Hints::Unknown,
                    UpdaterMode::Auto => hints.clone(),
                    UpdaterMode::Pull | UpdaterMode::Push | UpdaterMode::OnChange => Hints::Known,
                },
                hinted,
                coverage: Coverage::of(updater),
                is_trailing: updater.mode == UpdaterMode::Pull && interval_of(updater) > shortest && has_time_for_boost,
            })
        });
        Intervals(updaters.collect())
    }

    /// Returns how long an aggregator can stand still before it loses a sample of its fastest sets.
    pub(crate) fn first_loss_after(&self) -> Duration {
        self.all_ticks().map(Ticks::interval).min().unwrap_or_default()
    }

    /// Returns the time in which each updater has gone through all its sets.
    pub(crate) fn all_arrived_after(&self) -> Duration {
        self.0.iter().map(|updater| updater.ticks.interval()).max().unwrap_or_default()
    }

    /// Returns when the fastest updater that selects a set fetches it, from `producer` or from any. `sampled` is the
    /// set's sampling interval. A set that none selects may be in a set group of any updater, so the slowest counts.
    pub(crate) fn due(&self, producer: Option<&Name>, set: SetIdentity<'_>, sampled: Option<Duration>) -> Option<Due> {
        let fastest =
            self.selecting(producer, set).map(|updater| updater.due(sampled)).min_by_key(|due| due.ticks.interval());
        fastest.or_else(|| Some(self.0.iter().max_by_key(|updater| updater.ticks.interval())?.due(sampled)))
    }

    /// Returns the time until a regular tick has looked up the first of some sets. If no updater selects one, the fastest
    /// updater counts.
    pub(crate) fn first_lookup_after<'s>(
        &self,
        producer: Option<&Name>,
        sets: impl IntoIterator<Item = SetIdentity<'s>>,
    ) -> Duration {
        let interval = |updater: &TimedUpdater| updater.ticks.interval();
        let selecting = sets.into_iter().flat_map(|set| self.selecting(producer, set));
        selecting.map(interval).min().or_else(|| self.0.iter().map(interval).min()).unwrap_or_default()
    }

    /// Returns each schedule on which the sets of a schema may be fetched. An empty schema stands for any.
    pub(crate) fn ticks_for_schema(&self, schema: &str, sampled: Option<Duration>) -> Vec<Ticks> {
        let selecting =
            self.0.iter().filter(|updater| updater.coverage.as_ref().is_none_or(|all| all.may_fetch_schema(schema)));
        if sampled.is_some() {
            selecting.map(|updater| updater.due(sampled).ticks).collect()
        } else {
            selecting.flat_map(TimedUpdater::all_ticks).collect()
        }
    }

    /// Returns how long the work of a tick in `period` may take: the longest interval that has one there, or otherwise the
    /// shortest of all.
    pub(crate) fn time_for_tick_in(&self, period: Range<WallTime>) -> Duration {
        let ticking = self.all_ticks().filter(|ticks| ticks.next_after(period.start) < period.end);
        ticking.map(Ticks::interval).fold(self.first_loss_after(), Duration::max)
    }

    /// Returns the time in which each leading updater ticks.
    pub(crate) fn leading_interval(&self) -> Duration {
        let leading = self.0.iter().filter(|updater| !updater.is_trailing);
        leading.map(|updater| updater.ticks.interval()).max().unwrap_or_default()
    }

    pub(crate) fn has_trailing(&self) -> bool {
        self.0
            .iter()
            .any(|updater| updater.is_trailing || !updater.slow_sets.is_empty() || updater.hints != Hints::Known)
    }

    /// Returns whether an `auto` updater follows plugins that the configuration does not describe, and that may be slow.
    pub(crate) fn has_unknown_hints(&self) -> bool {
        self.0.iter().any(|updater| updater.hints == Hints::Unknown)
    }

    /// Returns whether only the ticks of an unknown hint look a set up.
    pub(crate) fn follows_unknown_hint(&self, producer: &Name, set: SetIdentity<'_>) -> bool {
        let mut selecting = self.selecting(Some(producer), set).peekable();
        selecting.peek().is_some() && selecting.all(|updater| updater.follows_unknown_hint(set))
    }

    pub(super) fn is_leading(&self, name: &Name) -> bool {
        !self.0.iter().any(|updater| updater.is_trailing && updater.name == *name)
    }

    /// Returns whether a set trails in each updater that fetches it. [`SlowSets`] do so only if `slow_sets_may_trail`.
    pub(crate) fn is_trailing(&self, producer: &Name, set: SetIdentity<'_>, slow_sets_may_trail: bool) -> bool {
        let mut selecting = self.selecting(Some(producer), set).peekable();
        selecting.peek().is_some()
            && selecting.all(|updater| updater.is_trailing || (slow_sets_may_trail && updater.slow_sets.contains(set)))
    }

    /// An only updater is taken without a test, which saves most clusters two matches for each set of a survey.
    fn selecting(&self, producer: Option<&Name>, set: SetIdentity<'_>) -> impl Iterator<Item = &TimedUpdater> {
        self.0.iter().filter(move |updater| self.0.len() == 1 || updater.may_fetch(producer, set))
    }

    fn all_ticks(&self) -> impl Iterator<Item = Ticks> {
        self.0.iter().flat_map(TimedUpdater::all_ticks)
    }
}
