//! Finds out whether the data of a group arrive. The operator is told that a group is balanced when its producers are
//! collected, not when commands have been accepted; and when the producers of a lost aggregator are collected again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::handover::first_update_delay;
use super::state::GroupState;
use crate::cluster::{Producer, ProducerKind};
use crate::controller::plan::{CompletedTakeover, PlanContext, PlanOutcome};
use crate::controller::view::{CollectionState, ProducerView};
use crate::desired::Assignment;
use crate::facts::{Fact, Measured};
use crate::notation::time::MonoTime;
use crate::notation::words::{NAMES_WIDTH, are, fitted, many};
use crate::notation::{Name, NameSet};

/// If nothing more has arrived for so long, the group counts as balanced without the rest.
const PATIENCE: Duration = Duration::from_secs(15);
/// After this time, the operator is told what is still not collected.
const LATE: Duration = Duration::from_secs(60);

/// The wait for the metric sets of a group that is at rest.
#[derive(Debug, Default)]
pub(super) struct Arrival {
    /// The least that was yet to come, and since when it has not been less.
    least: Option<(usize, MonoTime)>,
}

impl Arrival {
    /// Until when the group waits for its metric sets, as an error. If they have been fetched, or nothing more is expected,
    /// says which producers deliver none: `; 2 of them are not connected: node-[3,7]-ep`.
    pub(super) fn review(&mut self, state: &GroupState, c: PlanContext<'_>) -> Result<String, MonoTime> {
        let (mut not_connected, mut without_sets) = (NameSet::default(), NameSet::default());
        // Metric sets that the groups below still wait for cannot arrive in this group.
        let mut to_come = usize::from(!c.is_upstream_ready);
        let mut ready_at = MonoTime::ORIGIN;
        for (producer, owner) in &state.owners {
            let found = c.views.running(owner, producer);
            let collecting = found.map_or(CollectionState::Stopped, ProducerView::state);
            if let Some(found) = found.filter(|_| collecting.is_ready()) {
                ready_at = found.ready_since.max(ready_at);
                continue;
            }
            if collecting == CollectionState::StandsBy || !should_deliver(c, producer) {
                continue;
            }
            to_come += usize::from(!c.is_down(producer));
            match collecting {
                CollectionState::NoSets => &mut without_sets,
                // The updaters may leave out all sets of this producer.
                CollectionState::NotReady => continue,
                _ => &mut not_connected,
            }
            .insert(producer.clone());
        }
        let now = c.now.mono;
        let (least, since) = self.least.filter(|(least, _)| *least <= to_come).unwrap_or((to_come, now));
        self.least = Some((least, since));
        let given_up = since + PATIENCE;
        let until = if to_come > 0 { given_up } else { given_up.min(ready_at + first_update_delay(c)) };
        if now < until {
            return Err(until);
        }
        let absent = [
            (not_connected, ["is not connected", "are not connected"]),
            (without_sets, ["has no metric sets", "have no metric sets"]),
        ];
        let told = absent.iter().filter(|(names, _)| !names.is_empty()).map(|(names, [one, many])| {
            let fault = if names.len() == 1 { one } else { many };
            format!("; {} of them {fault}: {}", names.len(), fitted(names, Some(NAMES_WIDTH)))
        });
        Ok(told.collect())
    }
}

/// Whether a producer should have metric sets. An aggregator only connects to a bridge, and collects nothing from it.
/// One that advertises itself may be unknown to the configuration.
fn should_deliver(c: PlanContext<'_>, producer: &Name) -> bool {
    c.group.producers.get(producer).is_none_or(|Producer { daemon, kind, .. }| {
        let aggregator = c.views.of(daemon).filter(|_| c.site.relations.group_of(daemon).is_some());
        let has_collected =
            || aggregator.is_some_and(|view| view.producers.values().any(|found| found.state().has_sets()));
        *kind != ProducerKind::Bridge && (c.site.should_sample(daemon) || has_collected())
    })
}

/// The producers of a lost aggregator, until others collect all of them.
#[derive(Debug)]
pub(super) struct Takeover {
    pub(super) aggregator: Name,
    pub(super) lost_at: MonoTime,
    pub(super) producers: BTreeSet<Name>,
    /// The operator has been told that some are still not collected.
    is_late: bool,
}

impl Takeover {
    /// An aggregator has been lost. This has to be called before its producers get other owners.
    pub(super) fn begin(state: &GroupState, c: PlanContext<'_>, aggregator: &Name) -> Takeover {
        let handed_over = state.handed_over_by(c.group, aggregator).map(|(producer, _)| producer);
        let collected = state.owned_by(aggregator).chain(handed_over);
        // Nobody knows what those deliver that only advertise themselves.
        let is_configured = |producer: &Name| c.group.producers.contains_key(producer);
        let producers =
            collected.filter(|producer| is_configured(producer) && should_deliver(c, producer)).cloned().collect();
        Takeover { aggregator: aggregator.clone(), lost_at: c.now.mono, producers, is_late: false }
    }

    /// Tells the operator how far the takeover is, if that is news. Says whether it goes on.
    pub(super) fn review(&mut self, state: &GroupState, c: PlanContext<'_>, changes: &mut PlanOutcome) -> bool {
        self.producers.retain(|producer| state.owners.contains_key(producer) && !c.is_down(producer));
        let (mut ready_at, mut missing) = (BTreeMap::new(), BTreeSet::new());
        for producer in &self.producers {
            let found = state.owners.get(producer).and_then(|owner| c.views.running(owner, producer));
            match found.filter(|found| found.state().is_ready()) {
                Some(found) => drop(ready_at.insert(producer.clone(), found.ready_since)),
                None => drop(missing.insert(producer.clone())),
            }
        }
        let elapsed = c.now.mono - self.lost_at;
        let whose = format!("{} of aggregator {}", many(self.producers.len(), "producer"), self.aggregator);
        let after = format!("{} after its loss", seconds(elapsed));
        if missing.is_empty() {
            let fact = Fact::news(format!("{whose} {} collected again, {after}", are(self.producers.len())));
            let fact = fact.of([&self.aggregator]).measured(Measured::Takeover(elapsed));
            let aggregator = self.aggregator.clone();
            let taken_over = CompletedTakeover { aggregator, ready_at, fact };
            changes.taken_over.extend((!self.producers.is_empty()).then_some(taken_over));
            return false;
        }
        if self.is_late {
            return true;
        }
        if elapsed < LATE {
            changes.requeue_by(self.lost_at + LATE);
            return true;
        }
        self.is_late = true;
        let what = format!("{} of {whose} {} still not collected, {after}", missing.len(), are(missing.len()));
        let fact = Fact::warning(what).because("the log of the aggregators that took over may say why");
        changes.facts.push(Fact { uncollected: missing.into_iter().collect(), ..fact.of([&self.aggregator]) });
        true
    }

    /// Has the new owners asked about the producers. The list stays the same until all are there, because each change of
    /// an assignment has a daemon looked at.
    pub(super) fn await_producers(&self, state: &GroupState, assignments: &mut BTreeMap<Name, Assignment>) {
        for producer in self.producers.iter().filter(|_| !self.is_late) {
            if let Some(assignment) = state.owners.get(producer).and_then(|owner| assignments.get_mut(owner)) {
                assignment.awaited.insert(producer.clone());
            }
        }
    }
}

/// `0.9 s`
fn seconds(duration: Duration) -> String {
    let tenths = duration.as_micros().div_ceil(100_000);
    format!("{}.{} s", tenths / 10, tenths % 10)
}
