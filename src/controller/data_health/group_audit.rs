//! Checks a group after each survey: whether its storage policies and updaters match any metric set,
//! and whether its updaters lose samples by ticking at the wrong moment.
//!
//! `config::parse::warnings` reports such errors in a file by its own rules. It has to guess which metric sets will
//! exist, and is silent where it cannot. Here the sets are known, each with its producer.

mod schemas;
mod unmatched;

use std::cell::OnceCell;
use std::collections::BTreeMap;

use self::schemas::Schemas;
use self::unmatched::{OfferedSet, Supply};
use crate::config::model::SharedIds;
use crate::controller::cluster::views::DaemonViews;
use crate::controller::data_health::arrival_monitor::{ArrivedSets, surveyed_copies};
use crate::controller::facts::finding::Finding;
use crate::controller::group::GroupPlanner;
use crate::controller::state::ClusterState;
use crate::report::catalog::metric_sets::{BlindSpot, SelectedBySetGroup};
use crate::report::catalog::plugins::SamplersNotListed;
use crate::report::catalog::storage::RowsUnidentified;
use crate::util::regex::matches_any;
use crate::util::{Name, NameSet};

/// No report with fewer metric sets is too large to publish.
const MIN_SETS_OF_LARGE_REPORT: usize = 1_000;

/// What the configuration alone shows about each group.
#[derive(Debug, Default)]
pub(crate) struct GroupAudit {
    /// The samplers whose stored rows do not identify them, by storing group.
    unidentified: BTreeMap<Name, NameSet>,
    /// The samplers with plugins that no group is configured to collect.
    unlisted: Vec<Name>,
}

impl GroupAudit {
    pub(crate) fn on_configured(&mut self, state: &ClusterState) {
        let site = &state.site;
        let ids = SharedIds::of(&site.cluster, &site.relations);
        let unidentified = site.cluster.groups.iter().map(|(name, group)| {
            // A decomposition may add the producer name, and only the aggregator can read its file.
            let policies = group.stores.values().filter(|policy| policy.decomposition.is_none());
            let mut samplers = NameSet::default();
            for policy in policies {
                samplers.extend(ids.ambiguous_in(name, policy).iter().cloned());
            }
            (name.clone(), samplers)
        });
        self.unidentified = unidentified.filter(|(_, samplers)| !samplers.is_empty()).collect();
        // A daemon may advertise itself to an aggregator of another cluster.
        let is_unlisted = |daemon: &&Name| {
            site.relations.groups_above(daemon).next().is_none()
                && site.relations.group_of(daemon).is_none()
                && site.advertisers.get(*daemon).is_none_or(BTreeMap::is_empty)
                && site.should_sample(daemon)
        };
        self.unlisted = site.cluster.daemons.keys().filter(is_unlisted).cloned().collect();
    }

    /// Finds the samplers that the configuration leaves out of every group, unless a producer that maestro did not
    /// create still collects them.
    pub(crate) fn unlisted_samplers(&self, state: &ClusterState) -> Option<Finding> {
        let copies: Vec<_> = state.planners.keys().flat_map(|group| surveyed_copies(state, group)).collect();
        let is_collected =
            |set: &str| copies.iter().any(|(_, copies)| copies.newest(set).is_some_and(|copy| copy.is_ready));
        let (mut samplers, mut lost_sets) = (NameSet::default(), 0);
        for sampler in self.unlisted.iter().filter(|_| !copies.is_empty()) {
            let Some(report) = state.daemons.report(sampler).filter(|report| report.is_up()) else { continue };
            if report.sets().next().is_some() && !report.sets().any(|(set, _)| is_collected(&set)) {
                samplers.insert(sampler.clone());
                lost_sets += report.sets().count();
            }
        }
        let finding = Finding::new(|all| SamplersNotListed { samplers: all.objects, lost_sets: all.unstored_sets });
        (lost_sets > 0).then(|| finding.with_objects(samplers).with_unstored_sets(lost_sets))
    }

    /// Returns the findings of a group; `None` while it is offered no metric set, so that the earlier ones stand.
    pub(crate) fn audit(
        &self,
        state: &ClusterState,
        name: &Name,
        arrived: &BTreeMap<Name, ArrivedSets>,
    ) -> Option<Vec<Finding>> {
        let (group, arrived_here) = (state.group(name)?, arrived.get(name)?);
        let copies = surveyed_copies(state, name).into_iter().flat_map(|(_, copies)| copies.all());
        let copies = copies.filter(|(_, copy)| !copy.schema.is_empty());
        let offered: Vec<_> = copies
            .map(|(set, copy)| OfferedSet { name: set, schema: &copy.schema, producer: &copy.producer })
            .collect();
        if offered.is_empty() {
            return None;
        }
        let schemas = OnceCell::new();
        let mut findings = Supply {
            group,
            offered,
            sampler_of: &|set| Some(arrived_here.get(set)?.sampler.clone()),
            schemas: &|| schemas.get_or_init(|| Schemas::of(state, arrived)),
            may_advertise: &|pattern| may_advertise(state, name, pattern),
        }
        .findings();
        if let Some(samplers) = self.unidentified.get(name) {
            let finding = Finding::new(|all| RowsUnidentified { groups: all.places, samplers: all.objects });
            findings.push(finding.with_objects(samplers.clone()));
        }
        let members = arrived_here.values().filter(|set| set.is_by_set_group);
        let samplers: NameSet = members.map(|set| set.sampler.clone()).collect();
        if !samplers.is_empty() {
            let group = name.clone();
            let finding = Finding::new(move |all| SelectedBySetGroup { group: group.clone(), samplers: all.objects });
            findings.push(finding.with_objects(samplers).without_delay());
        }
        let undescribed = undescribed_samplers(state, name);
        if !undescribed.is_empty() {
            findings.push(Finding::unverified("the data".to_owned(), BlindSpot::UnsharedSets, undescribed));
        }
        Some(findings)
    }
}

/// Returns the samplers that offer a group many metric sets, although their report has none. The report was too large
/// for the maestro instance that manages them to publish.
fn undescribed_samplers(state: &ClusterState, name: &Name) -> NameSet {
    let owners = state.planners.get(name).into_iter().flat_map(GroupPlanner::owners);
    let large = owners.filter(|(producer, owner)| {
        state.daemons.running(owner, producer).is_some_and(|view| view.offered >= MIN_SETS_OF_LARGE_REPORT)
    });
    let is_undescribed = |daemon: &&Name| {
        !state.is_aggregator(daemon)
            && !state.daemons.manages(daemon)
            && state.daemons.report(daemon).is_some_and(|report| report.profile.sets.is_empty())
    };
    let samplers = large.filter_map(|(producer, _)| state.site.cluster.daemon_behind(name, producer));
    samplers.filter(is_undescribed).cloned().collect()
}

/// Returns whether a producer that matches `pattern` may still advertise itself to a group.
fn may_advertise(state: &ClusterState, name: &Name, pattern: &str) -> bool {
    let relations = &state.site.relations;
    let has_unlisted =
        state.group(name).is_some_and(|group| group.advertised().any(|producer| producer.name == producer.daemon));
    let absent = relations
        .daemons_advertising_to(name)
        .filter(|daemon| relations.collected_by(daemon).iter().all(|(group, _)| group != name));
    let names: Vec<Name> = absent
        .filter_map(|daemon| state.site.cluster.daemons.get(daemon))
        .flat_map(|daemon| [format!("{}:", daemon.host).into(), format!("{}:", daemon.name).into()])
        .collect();
    has_unlisted || matches_any(pattern, names.iter())
}
