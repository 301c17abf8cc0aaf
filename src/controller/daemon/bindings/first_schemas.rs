//! Holds back a policy whose list would crash SOS as the first of a new container, until another schema has opened it.
//!
//! In the configured container, that is the schema of another policy. A derived container gets a temporary policy, the
//! *opener*, which selects a metric and therefore stores no row. Its empty table would be in the way of a later policy
//! in the configured container.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::containers::{Family, Place, Step};
use super::opening::{Opening, Progress};
use super::round::{Mode, Round};
use crate::controller::facts::metric_lists::Shape;
use crate::desired::{PolicyWanted, Suffix};
use crate::ldmsd::observation::ObservedProducerSet;
use crate::ldmsd::timing::CONNECT_TIME;
use crate::ldmsd::{PluginLibrary, PluginProperty};
use crate::util::Name;

/// The new nodes lose their rows during the wait, so a schema with a longer interval is worse than the one crash.
const MAX_OPENING_INTERVAL: Duration = Duration::from_mins(1);

fn can_crash(configured: &PolicyWanted) -> bool {
    PluginLibrary::named(&configured.library).has(PluginProperty::CrashesOn200Metrics)
        && configured.policy.metrics.is_empty()
}

impl<'a> Round<'a> {
    /// Returns whether one of the `live` lists would crash the configured container, if that is new.
    pub(super) fn may_open(&self, configured: &PolicyWanted, live: &[Shape], table: &str) -> bool {
        can_crash(configured)
            && live.iter().any(|shape| shape.crashes_new_container())
            && !self.records.columns.contains_key(table)
    }

    /// Returns the places that have no table yet, each with a list that would crash a new container.
    pub(super) fn hazards(&self, configured: &PolicyWanted, family: &Family<'_>) -> BTreeSet<(Place, u64)> {
        if !can_crash(configured) || self.mode == Mode::Preview {
            return BTreeSet::new();
        }
        let fatal = family.shapes().filter(|shape| shape.crashes_new_container()).map(|shape| shape.digest);
        let places = fatal.flat_map(|digest| [(None, digest), (Some(Suffix::new(digest, false)), digest)]);
        let is_new = |place| {
            !family.members.get(&place).is_some_and(|member| member.is_in_place)
                && !self.records.columns.contains_key(&family.table_of(place))
        };
        places.filter(|(place, _)| is_new(*place)).collect()
    }

    /// Removes the steps that must wait. Their tables stay unrecorded, so that the next maestro waits too.
    pub(super) fn hold_hazards(
        &mut self,
        configured: &PolicyWanted,
        family: &Family<'_>,
        hazards: &BTreeSet<(Place, u64)>,
        steps: &mut BTreeMap<Place, Step>,
    ) {
        for &(place, digest) in hazards {
            let table = family.table_of(place);
            // The only list has no record yet. Before its sets are offered, a wait would delay every first start.
            let is_only_list = self.mode == Mode::Acting
                && steps.get(&place) == Some(&Step::Run(Some(digest)))
                && family.offers.lists.contains_key(&digest);
            if !is_only_list && self.records.columns.get(&table) != Some(&digest) {
                continue;
            }
            if self.mode == Mode::Paused
                || !steps.contains_key(&place)
                || self.awaits_opening(configured, family, place, digest)
            {
                self.records.columns.remove(&table);
                steps.remove(&place);
            } else {
                self.records.columns.insert(table, digest);
            }
        }
    }

    fn awaits_opening(&mut self, configured: &PolicyWanted, family: &Family<'_>, place: Place, digest: u64) -> bool {
        let (table, policy) = (family.table_of(place), self.policy_at(configured, place));
        let previous = self.openings.remove(&table);
        if !family.offers.lists.contains_key(&digest) {
            return true;
        }
        let siblings = self
            .config
            .policies
            .values()
            .filter(|other| other.library == policy.library && other.policy.container == policy.policy.container);
        let siblings: BTreeMap<String, Name> = siblings
            .filter_map(|other| Some((self.config.expand(other.policy.schema.as_ref()?), other.policy.name.clone())))
            .collect();
        let can_open = |schema: &str| schema != family.schema && (place.is_some() || siblings.contains_key(schema));
        let plugins = self.site.cluster.plugins.values();
        let intervals: BTreeMap<&str, Duration> =
            plugins.filter_map(|plugin| Some((plugin.schema()?, plugin.interval.as_ref()?.duration()?))).collect();
        let patience = intervals.get(family.schema).map_or(MAX_OPENING_INTERVAL, |own| MAX_OPENING_INTERVAL.max(*own));
        let is_useful = |schema: &str| can_open(schema) && intervals.get(schema).is_none_or(|own| *own <= patience);
        let Some((producer, set, interval)) = self.fastest_set(is_useful, &intervals, previous.as_ref()) else {
            return false;
        };

        let longest =
            self.group.updaters.iter().filter_map(|updater| updater.interval.duration()).chain(interval).max();
        // The set may first need a lookup and a fetch, which shows only its old sample.
        let until = self.now.mono + 3 * (longest.unwrap_or_default().min(patience) + CONNECT_TIME);
        let mut opening = Opening { set: set.instance.clone(), until, progress: Progress::Unwatched };
        if let Some(previous) = previous {
            opening = if previous.set == opening.set { previous } else { Opening { until: previous.until, ..opening } };
        }
        if opening.progress == Progress::Opened || opening.until <= self.now.mono {
            return false;
        }
        let container = policy.policy.container.as_ref().map(|own| self.config.expand(own));
        let name = if place.is_some() {
            let opener = policy.opener(&set.schema, producer);
            let name = opener.policy.name.clone();
            self.config.policies.insert(name.clone(), opener);
            Some(name)
        } else {
            siblings.get(&*set.schema).cloned()
        };
        let found = name.and_then(|name| self.observed.policies.get(&name));
        if found.is_some_and(|found| found.running && found.container == container) {
            if opening.progress == Progress::Unwatched {
                opening.progress = Progress::Watched(None);
            }
            self.bindings.queries.awaited.samples.push(opening.set.clone());
        }
        self.outcome.requeue_by(opening.until);
        self.bindings.openings.insert(table, opening);
        true
    }

    /// Returns the set that is likely to get a sample first, with its producer and its interval.
    fn fastest_set(
        &self,
        can_open: impl Fn(&str) -> bool,
        intervals: &BTreeMap<&str, Duration>,
        previous: Option<&Opening>,
    ) -> Option<(&'a Name, &'a ObservedProducerSet, Option<Duration>)> {
        let sets = self.observed.offered_sets().filter(|(_, set)| can_open(&set.schema));
        let sets = sets.map(|(producer, set)| (producer, set, intervals.get(&*set.schema).copied()));
        sets.min_by_key(|(_, set, interval)| {
            let is_previous = previous.is_some_and(|own| own.set == set.instance);
            (!set.state.is_ready(), !is_previous, interval.unwrap_or(Duration::MAX))
        })
    }
}
