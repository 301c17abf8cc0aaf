//! Says what operators are told of a group: its aggregators, and what they hand over.

use std::collections::BTreeMap;
use std::time::Duration;

use super::state::{GroupState, Moves};
use super::uncollected::uncollected;
use super::{GroupPlanner, balancer};
use crate::cluster::Exemption;
use crate::controller::drains::{Drain, DrainCause};
use crate::controller::failure_detector::FailureDetector;
use crate::controller::plan::PlanContext;
use crate::controller::view::reports_rows_by_set;
use crate::controller::view::{CollectionState, DaemonView, Health};
use crate::facts::Moving;
use crate::notation::time::{micros, millis};
use crate::notation::{Name, NameSet};
use crate::status::{Aged, Aggregator, DaemonState, Drained, Group, Newest};

impl GroupPlanner {
    /// `groups` are the planners of all groups.
    pub(in crate::controller) fn status(
        &self,
        c: PlanContext<'_>,
        groups: &BTreeMap<Name, GroupPlanner>,
        failure_detector: &FailureDetector,
    ) -> Group {
        let advertised = self.advertisers(c.site, c.name, c.views).into_iter();
        let pinned = self.state.pinned.iter().filter(|(_, until)| c.now.mono < **until);
        let (missing, producers) = uncollected(self, c, groups, failure_detector);
        let is_unseen =
            |(name, _): (&Name, _)| c.views.observed(name).is_some_and(|observed| !reports_rows_by_set(observed));
        Group {
            name: c.name.clone(),
            level: c.site.relations.level_of(c.name),
            is_placed: self.is_placed(),
            producers,
            aggregators: self.aggregators(c, failure_detector),
            uncollected: missing,
            moving: moving(&self.state, c),
            pinned: pinned.map(|(producer, _)| producer.clone()).collect(),
            ages: self.ages(c),
            stores: c.group.stores.keys().cloned().collect(),
            stores_unseen: !c.group.stores.is_empty() && c.up().any(is_unseen),
            advertised: advertised.map(|(daemon, producer)| (daemon.clone(), producer.clone())).collect(),
        }
    }

    fn aggregators(&self, c: PlanContext<'_>, failure_detector: &FailureDetector) -> Vec<Aggregator> {
        let aggregator = |name: &Name| {
            let view = c.views.of(name);
            let drained = |Drain { cause: by, since }| Drained {
                terms: match c.drains.commanded_drain(name).filter(|_| by == DrainCause::Command) {
                    Some(terms) => terms.clone(),
                    None => Exemption { since_ms: since.map(|since| since.as_millis()), ..Exemption::default() },
                },
                is_configured: matches!(by, DrainCause::Configuration | DrainCause::Removal),
                is_unable: by == DrainCause::StoreFailure,
                left: self.state.left_on(name),
            };
            let (newest, stalest) = view.map_or((None, None), ages);
            // An aggregator that does not answer counts as up until others take over from it.
            let (state, since) = match failure_detector.reported_outage(name) {
                Some((reason, since)) => (DaemonState::Down { reason }, Some(since)),
                None => {
                    (self.state_of(c, name), view.filter(|view| !view.is_since_unknown).and_then(|view| view.since))
                }
            };
            Aggregator {
                name: name.clone(),
                state,
                since_ms: since.map(|since| c.now.wall_at(since).as_millis()),
                drained: c.drains.of(name).map(drained),
                weight_percent: c.site.cluster.workload_of(name).weight.percent(),
                sets: sets_on(c, name),
                load_bytes_per_s: (c.is_weighed && c.views.is_up(name))
                    .then(|| balancer::load_of(c, self.state.owned_by(name)).weight.bytes_per_s()),
                producers: self.state.owned_by(name).cloned().collect(),
                newest,
                stalest,
            }
        };
        c.group.aggregators.iter().map(aggregator).collect()
    }

    /// How old the newest samples of the producers are, to the second. Of one that is well, it is that of the last look.
    fn ages(&self, c: PlanContext<'_>) -> Vec<Aged> {
        let mut ages: BTreeMap<u64, NameSet> = BTreeMap::new();
        for (producer, owner) in &self.state.owners {
            let Some(found) = c.views.of(owner).and_then(|view| view.producers.get(producer)) else { continue };
            let Some(age) = found.flow.age else { continue };
            let stalled_for = c.now.mono - found.flow.since;
            let age = if found.state() == CollectionState::Fresh { age } else { age.max(stalled_for) };
            ages.entry(age.as_secs()).or_default().insert(producer.clone());
        }
        ages.into_iter().map(|(age_s, producers)| Aged { age_s, producers }).collect()
    }

    fn state_of(&self, c: PlanContext<'_>, aggregator: &Name) -> DaemonState {
        let remaining_delay = self.eligibility.remaining_delay(aggregator, c.now.mono);
        match c.views.of(aggregator).map(|view| (view.health, &view.source.down)) {
            Some((Health::Up, _)) if !remaining_delay.is_zero() && !c.drains.is_paused(aggregator) => {
                DaemonState::Returning { in_s: micros(remaining_delay).div_ceil(1_000_000) }
            }
            Some((Health::Up, _)) => DaemonState::Up,
            Some((Health::Down, Some(reason))) => DaemonState::Down { reason: reason.to_string() },
            _ => DaemonState::Unknown,
        }
    }
}

/// How many metric sets an aggregator has of its producers, some of which may be shares.
fn sets_on(c: PlanContext<'_>, aggregator: &Name) -> usize {
    let found = c.views.of(aggregator).into_iter().flat_map(|view| &view.producers);
    let collected = found.filter(|(_, found)| found.state().has_sets());
    // A share shows all sets of its sampler.
    collected.map(|(name, found)| c.share(name).map_or(found.offered, |share| share.sets.len())).sum()
}

/// The newest sample of an aggregator, and the producer whose newest sample is the oldest.
fn ages(view: &DaemonView) -> (Option<Newest>, Option<Newest>) {
    let ready = || view.producers.iter().filter(|(_, found)| found.state().is_ready());
    let ages = || ready().filter_map(|(producer, found)| Some((found.flow.age?, producer)));
    let told = |(age, producer): (Duration, &Name)| Newest { producer: producer.clone(), age_ms: millis(age) };
    (ages().min().map(told), ages().max().map(told))
}

fn moving(state: &GroupState, c: PlanContext<'_>) -> Vec<Moving> {
    let mut moving = Moves::default();
    for (producer, from) in state.handovers.keys() {
        for (successor, to) in state.successors(c.group, producer) {
            moving.add(from, to, successor);
        }
    }
    moving.all().collect()
}
