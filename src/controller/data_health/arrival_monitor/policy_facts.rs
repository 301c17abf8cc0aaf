//! Gathers the facts that decide whether a storage policy accepts a metric set, and that no survey shows: the names of
//! the metrics, and what the policy has first received.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use super::comparison::ArrivedSets;
use crate::controller::cluster::views::DaemonViews;
use crate::controller::data_health::{Acceptance, Intake};
use crate::controller::facts::finding::Finding;
use crate::controller::facts::view::reports_stores_by_set;
use crate::controller::state::ClusterState;
use crate::ldmsd::codec::{Arrays, MetricList};
use crate::report::catalog::metric_sets::BlindSpot;
use crate::util::{ExponentialBackoff, MonoTime, Name, NameSet};

const MAX_LOOKUPS_PER_SURVEY: usize = 8;
const LOOKUP_BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_secs(10), max: Duration::from_hours(1) };
/// Up to this number, digests are remembered although no set has them. The next job may bring one back.
const MAX_UNUSED_DIGESTS: usize = 256;

#[derive(Debug, Default)]
pub(super) struct PolicyFacts {
    /// By digest.
    pub(super) metric_names: BTreeMap<u64, Vec<String>>,
    /// By digest.
    pub(super) arrays: BTreeMap<u64, Arrays>,
    /// The number of lookups for each digest, and the earliest time for another.
    lookups: BTreeMap<u64, (u32, MonoTime)>,
}

/// A step that adds to the facts about an aggregator.
#[derive(Debug)]
pub(crate) enum Inquiry {
    LookUp { set: Arc<str> },
    ReadWritten { set: String },
    PollPolicies,
    RecordFirstDigest { policy: Name, digest: u64 },
}

impl PolicyFacts {
    pub(super) fn on_metrics_read(&mut self, list: MetricList) {
        self.metric_names.insert(list.digest, list.names);
        self.arrays.insert(list.digest, list.arrays);
    }

    /// Returns the next steps, each with its aggregator.
    pub(super) fn inquiries(
        &mut self,
        state: &ClusterState,
        intakes: &[Intake],
        now: MonoTime,
    ) -> Vec<(Name, Inquiry)> {
        let mut inquiries = self.lookups(state, intakes, now);
        inquiries.extend(intakes.iter().filter_map(|intake| {
            Some((intake.aggregator.clone(), about_first_set(state, intake, &self.metric_names)?))
        }));
        inquiries
    }

    fn lookups(&mut self, state: &ClusterState, intakes: &[Intake], now: MonoTime) -> Vec<(Name, Inquiry)> {
        let used: BTreeSet<u64> =
            intakes.iter().flat_map(|intake| &intake.kinds).map(|kind| kind.shape.digest).collect();
        if self.lookups.len() > used.len() + MAX_UNUSED_DIGESTS {
            self.lookups.retain(|digest, _| used.contains(digest));
            self.metric_names.retain(|digest, _| used.contains(digest));
            self.arrays.retain(|digest, _| used.contains(digest));
        }
        let mut inquiries = Vec::new();
        let is_safe = |intake: &&Intake| {
            state
                .daemons
                .observed(&intake.aggregator)
                .is_some_and(|observed| !observed.build.line.lookup_can_leak_set())
        };
        for intake in intakes.iter().filter(is_safe) {
            for kind in intake.kinds.iter().filter(|kind| !self.metric_names.contains_key(&kind.shape.digest)) {
                let (attempts, not_before) = self.lookups.entry(kind.shape.digest).or_default();
                if *not_before <= now
                    && inquiries.len() < MAX_LOOKUPS_PER_SURVEY
                    && let Some(set) = kind.sets.first()
                {
                    *attempts += 1;
                    *not_before = now + LOOKUP_BACKOFF.delay(*attempts);
                    inquiries.push((intake.aggregator.clone(), Inquiry::LookUp { set: Arc::clone(set) }));
                }
            }
        }
        inquiries
    }
}

/// Returns the step that finds out what a policy without a decomposition has first received, if that is unknown. Sets
/// that differ from each other do not show it.
fn about_first_set(state: &ClusterState, intake: &Intake, names: &BTreeMap<u64, Vec<String>>) -> Option<Inquiry> {
    let daemon = state.daemons.get(&intake.aggregator)?;
    let policy = daemon.observed().policies.get(&intake.policy).filter(|policy| policy.decomposition.is_none())?;
    let mut candidates = intake.kinds.iter().filter(|kind| !kind.acceptance.is_refused());
    let digest = candidates.next()?.shape.digest;
    if policy.metrics.is_empty() {
        return Some(Inquiry::PollPolicies);
    }
    // The names may still show that the policy refuses these sets.
    let is_judged = names.contains_key(&digest) || daemon.observed().build.line.lookup_can_leak_set();
    let is_new = is_judged
        && daemon.first_digest(&intake.policy).is_none()
        && candidates.all(|kind| kind.shape.digest == digest);
    is_new.then(|| Inquiry::RecordFirstDigest { policy: intake.policy.clone(), digest })
}

/// Returns a finding for each policy of a group that maestro cannot check for some metric sets.
pub(super) fn unverified(state: &ClusterState, intakes: &[Intake], arrived: &ArrivedSets) -> Vec<Finding> {
    let mut policies: BTreeMap<&Name, (BlindSpot, NameSet)> = BTreeMap::new();
    for intake in intakes {
        let daemon = state.daemons.get(&intake.aggregator);
        if daemon.is_some_and(|it| reports_stores_by_set(it.observed()) && it.copies().unreadable.is_empty()) {
            continue;
        }
        for kind in &intake.kinds {
            if let Acceptance::Unverified(reason) = kind.acceptance {
                let (_, samplers) = policies.entry(&intake.policy).or_insert((reason, NameSet::default()));
                samplers.extend(kind.sets.iter().filter_map(|set| Some(arrived.get(set)?.sampler.clone())));
            }
        }
    }
    policies
        .into_iter()
        .map(|(policy, (reason, samplers))| Finding::unverified(format!("storage policy {policy}"), reason, samplers))
        .collect()
}
