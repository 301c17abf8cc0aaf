//! Adds the losses that events report to the record. Many of them end before the next look, or began before maestro
//! could know.

use std::collections::BTreeMap;

use super::journal::Journal;
use super::record::{Entry, GapKind, lines_about};
use crate::config::model::{Cluster, Relations, Routes};
use crate::report::ClusterEvent;
use crate::report::catalog::daemons::{AggregatorDown, SamplerDown};
use crate::report::catalog::events::failover::FailoverComplete;
use crate::report::{Code, Extent, Lack};
use crate::util::{Name, NameSet};

/// The nodes of each gap, by its start, its end and its extent.
type Gaps = BTreeMap<(u64, u64, Extent), NameSet>;

impl Journal {
    /// Takes in events, each with the time at which it was reported.
    pub fn add_losses(&mut self, events: &[(u64, ClusterEvent)], cluster: &Cluster, relations: &Relations) {
        // Thousands of nodes may restart together, and then lose the same samples.
        let mut restarts = Gaps::new();
        for (at_ms, event) in events {
            self.add_loss(*at_ms, event, cluster, relations);
            for gap in unsampled_periods(event) {
                restarts.entry(gap).or_default().extend(event.daemons.iter().cloned());
            }
        }
        if let Some((at_ms, _)) = events.last() {
            self.add_gaps(*at_ms, restarts, &SamplerDown::CODE);
        }
    }

    pub(super) fn add_loss(&mut self, at_ms: u64, event: &ClusterEvent, cluster: &Cluster, relations: &Relations) {
        if event.is_loss_unknown {
            self.add(at_ms, [Entry::Uncounted { at_ms }.line()]);
        }
        let Some(gap) = &event.gap else { return };
        let routes = Routes::of(cluster, relations);
        let group = event.group.as_ref().or_else(|| relations.group_of(event.daemons.first()?));
        let towards_stores = relations.groups_towards_stores(cluster);
        if !towards_stores.is_empty() && group.is_some_and(|group| !towards_stores.contains(group)) {
            return;
        }
        // The loss of a failover is reported by its end.
        let code = if event.code == FailoverComplete::CODE { &AggregatorDown::CODE } else { &event.code };
        let has_lost_all = |sampler: &Name, lost_sets: usize| {
            let sets = relations.plugins_of(cluster, sampler).filter(|plugin| plugin.makes_sets()).count();
            // Only the end of a condition is about some sets of a daemon, and not about its producer.
            let has_all_sets = if sets == 0 { !event.is_resolved } else { lost_sets >= sets };
            has_all_sets && !group.is_some_and(|group| routes.has_store_beside(sampler, group))
        };
        let mut alike = Gaps::new();
        for sampler in &gap.samplers {
            let key = match gap.each.get(sampler) {
                Some(own) if has_lost_all(sampler, own.sets) => (own.from_ms, own.until_ms, Extent::NoData),
                Some(own) => (own.from_ms, own.until_ms, Extent::Partial),
                None => (gap.from_ms, gap.until_ms, Extent::Partial),
            };
            alike.entry(key).or_default().insert(sampler.clone());
        }
        self.add_gaps(at_ms, alike, code);
    }

    fn add_gaps(&mut self, at_ms: u64, gaps: Gaps, code: &Code) {
        let mut alike: BTreeMap<(u64, u64, GapKind), NameSet> = BTreeMap::new();
        for ((from_ms, until_ms, extent), nodes) in gaps {
            for node in &nodes {
                // A drain does not excuse what was lost before it began.
                let (reason, since_ms) = self.drain_of_loss(node).cloned().unzip();
                let drained_ms = since_ms.unwrap_or(until_ms).max(from_ms).min(until_ms);
                let parts = [(from_ms, drained_ms, None), (drained_ms, until_ms, reason)];
                for (from_ms, until_ms, drain) in parts.into_iter().filter(|(from_ms, until_ms, _)| from_ms < until_ms)
                {
                    let kind = GapKind { lack: Lack { extent, code: code.clone() }, drain };
                    alike.entry((from_ms, until_ms, kind)).or_default().insert(node.clone());
                }
            }
        }
        for ((from_ms, until_ms, kind), nodes) in alike {
            self.add(at_ms, lines_about(&nodes, |nodes| Entry::gap(from_ms, until_ms, &kind, nodes)));
        }
    }
}

/// Returns the gaps of a sampler's restart. It has no data while all its plugins lack their samples.
fn unsampled_periods(event: &ClusterEvent) -> Vec<(u64, u64, Extent)> {
    let periods = event.unsampled_ms.iter().cloned();
    let common = periods.clone().reduce(|one, other| one.start.max(other.start)..one.end.min(other.end));
    let partial = periods.filter(|period| Some(period) != common.as_ref()).map(|period| (period, Extent::Partial));
    let all = partial.chain(common.clone().map(|period| (period, Extent::NoData)));
    all.filter(|(period, _)| !period.is_empty()).map(|(period, extent)| (period.start, period.end, extent)).collect()
}
