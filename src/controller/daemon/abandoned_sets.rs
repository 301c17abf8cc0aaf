//! Finds the metric sets that the previous maestro instance may have left waiting for a temporary updater.
//!
//! Nothing records which tick they were waiting for. A set without a sample is therefore fetched at once, which at worst
//! stores a sample twice.

use std::collections::BTreeSet;

use super::Reconciler;
use super::returns::collects;
use crate::agent::Scope;
use crate::config::model::Coverage;
use crate::controller::facts::boost_request::ReturnedSets;
use crate::controller::facts::update_schedule::UpdateSchedule;
use crate::desired::{Assignment, IndexedCluster};
use crate::ldmsd::status::CollectedSet;
use crate::util::Name;

/// The search on one aggregator, which begins when this maestro instance first connects to it.
#[derive(Debug, Default)]
pub(super) enum AbandonedSets {
    #[default]
    Handled,
    ToQuery,
    Queried,
    /// The sets of which the aggregator has no sample, through any producer.
    Found(Vec<CollectedSet>),
}

impl AbandonedSets {
    pub(super) fn take_query(&mut self) -> Option<Scope> {
        matches!(self, AbandonedSets::ToQuery).then(|| {
            *self = AbandonedSets::Queried;
            Scope { all_samples: true, ..Scope::default() }
        })
    }

    /// Takes in the response to [`Self::take_query`].
    pub(super) fn record(&mut self, listed: &[CollectedSet]) {
        if !matches!(self, AbandonedSets::Queried) {
            return;
        }
        let sampled: BTreeSet<&String> =
            listed.iter().filter(|set| set.sampled_us() > 0).map(|set| &set.instance).collect();
        *self = AbandonedSets::Found(listed.iter().filter(|set| !sampled.contains(&set.instance)).cloned().collect());
    }
}

impl Reconciler {
    /// Adds the abandoned sets that this aggregator should fetch to the next batch of temporary updaters.
    pub(super) fn recover_abandoned_sets(
        &mut self,
        site: &IndexedCluster,
        schedule: &UpdateSchedule,
        assignment: &Assignment,
    ) {
        let found = match &mut self.abandoned {
            // At short intervals, the regular updaters have fetched the sets by the time a new instance could.
            AbandonedSets::ToQuery if !schedule.is_fetched_slowly(&site.relations, &self.target.daemon) => Vec::new(),
            AbandonedSets::Found(found) => std::mem::take(found),
            _ => return,
        };
        self.abandoned = AbandonedSets::Handled;
        let Some(group) = site.group_of(&self.target.daemon) else { return };
        let coverages: Vec<Option<Coverage>> = group.updaters.iter().map(Coverage::of).collect();
        for CollectedSet { instance, schema, producer, .. } in found {
            let producer = Name::from(producer);
            let fetches = |coverage: &Coverage| coverage.has(&producer) && coverage.may_fetch(&instance, &schema);
            if !collects(assignment, &producer)
                || !coverages.iter().any(|coverage| coverage.as_ref().is_none_or(fetches))
            {
                continue;
            }
            match group.producers.get(&producer).and_then(|config| config.share.as_ref()) {
                // A share offers all sets of its sampler, and must fetch only its own.
                Some(share) if share.sets.contains_key(&instance) => self.returns.expect_sets(&producer),
                Some(_) => {}
                None => self
                    .returns
                    .add_named(producer, ReturnedSets { sets: [(instance, schema)].into(), served_until: None }),
            }
        }
    }
}
