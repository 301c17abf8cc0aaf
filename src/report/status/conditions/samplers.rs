//! The conditions for the faults of single samplers: down, restarting, or with a plugin that is hung, stopped or blocked.
//!
//! One rule rates them all. A fault is critical if it is *widespread*: more than a tenth of the producers of its group have
//! any of them, or more than a tenth of the daemons that run its plugin.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::timing::is_recent;
use crate::report::catalog::daemons::{SamplerDown, SamplerKeepsRestarting};
use crate::report::catalog::plugins::{PluginBlocked, PluginHung, PluginStopped};
use crate::report::status::{Group, Status, UncollectedReason};
use crate::report::{Cases, Condition, Severity, StatusReason};
use crate::util::NameSet;

/// Among thousands of nodes, a few always have a fault. `config/alerts.yaml` uses the same threshold.
const CRITICAL_PERCENT: u8 = 10;

/// Returns the conditions, without those whose samplers a more basic one names already.
pub(super) fn conditions(status: &Status) -> Vec<Condition> {
    let restarting = status.restarting(|name| status.aggregator(name).is_none());
    let restarting = restarting.map(|(samplers, restarts)| {
        let is_widespread = samplers.iter().any(|(_, names)| is_in_faulty_group(names, status) == Some(true));
        Condition::from(SamplerKeepsRestarting { samplers, restarts, is_widespread, now_ms: status.at_ms })
    });
    let mut conditions = down(status, &restarting.as_ref().map_or_default(Condition::daemons));
    conditions.extend(restarting);
    let drains = status.drains();
    for code in [PluginHung::CODE, PluginStopped::CODE, PluginBlocked::CODE] {
        let explained: NameSet = conditions.iter().flat_map(|condition| &condition.names).cloned().collect();
        let mut named = explained.clone();
        let mut faults =
            Vec::from_iter(status.plugin_faults().filter(|it| it.code == code).map(|it| rated(it, status)));
        faults.sort_by_key(|fault| (fault.severity, Reverse(fault.names.len())));
        for fault in faults {
            // Plugins that fail on many nodes may each have a cause of their own.
            let covered = if fault.severity == Severity::Critical { &explained } else { &named };
            if !fault.names.iter().all(|name| covered.contains(name) || drains.contains_key(name)) {
                named.extend(fault.names.iter().cloned());
                conditions.push(fault);
            }
        }
    }
    conditions
}

/// Returns one condition for each reason why samplers are down, except for those that are `restarting`.
fn down(status: &Status, restarting: &NameSet) -> Vec<Condition> {
    let mut by_reason: BTreeMap<&StatusReason, Cases> = BTreeMap::new();
    for down in &status.samplers.down {
        let daemons: NameSet = down.daemons.difference(restarting).cloned().collect();
        if !daemons.is_empty() {
            by_reason.entry(&down.reason).or_default().push((if down.is_older { 0 } else { down.since_ms }, daemons));
        }
    }
    let condition = |(reason, samplers): (&StatusReason, Cases)| {
        let why = UncollectedReason::DaemonDown { reason: reason.clone() };
        let is_affected = |group: &Group| group.level == 1 && group.uncollected.iter().any(|entry| entry.why == why);
        let is_widespread = status.groups.iter().any(|group| is_affected(group) && has_many_faults(group));
        SamplerDown { samplers, reason: reason.clone(), is_widespread, now_ms: status.at_ms }.into()
    };
    by_reason.into_iter().map(condition).collect()
}

/// A fault stays critical unless it is known not to be widespread.
fn rated(fault: &Condition, status: &Status) -> Condition {
    let of_plugin = status.share_of_plugin(fault).map(|share| share.exceeds(CRITICAL_PERCENT));
    let is_widespread = of_plugin.max(is_in_faulty_group(&fault.names, status)).unwrap_or(true);
    Condition { severity: if is_widespread { Severity::Critical } else { Severity::Warning }, ..fault.clone() }
}

/// Returns whether a group of any of these sick samplers has many faults; `None` if no group has reported them.
fn is_in_faulty_group(samplers: &NameSet, status: &Status) -> Option<bool> {
    // The quick restart of another node must not page anybody for these.
    let share = |group: &Group| group.faulty_share_with(|entry| !is_recent(entry.since_ms, status.at_ms));
    let groups = status.groups.iter().filter(|group| !group.sick.samplers.is_disjoint(samplers));
    groups.map(|group| share(group).exceeds(CRITICAL_PERCENT)).max()
}

pub(super) fn has_many_faults(group: &Group) -> bool {
    group.faulty_share().exceeds(CRITICAL_PERCENT)
}

/// Returns whether the faults of single samplers stay within a percentage of the nodes concerned, and no producer is
/// missing for another cause. `conditions` are all those of the status.
pub(super) fn are_tolerable(status: &Status, conditions: &[Condition], percent: u8) -> bool {
    let has_few = |group: &Group| {
        group.uncollected.iter().all(|entry| group.blames_samplers(entry) || group.unexplained(entry).is_empty())
            && !group.faulty_share().exceeds(percent)
    };
    let mut shares = conditions.iter().filter_map(|condition| status.share_of_plugin(condition));
    !status.groups.is_empty() && status.groups.iter().all(has_few) && shares.all(|share| !share.exceeds(percent))
}
