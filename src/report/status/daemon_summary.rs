//! Sums up the details of some daemons, for `maestro_ctrl status NAME` and the search of the web UI.

use serde::{Deserialize, Serialize};

use super::nodes::findings_for;
use super::{DaemonCondition, DaemonDetail, DaemonState, DataPath, Status, Verdict};
use crate::report::Severity;
use crate::report::catalog::daemons::ClockSkew;
use crate::report::catalog::plugins::NoPlugins;
use crate::util::words::plural;
use crate::util::{NameSet, hostlist, serde_hostlist};

const MAX_DETAILS: usize = 20;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct DaemonSummary {
    /// The first line of `maestro_ctrl status` for these daemons.
    pub headline: String,
    #[serde(with = "serde_hostlist")]
    pub daemons: NameSet,
    /// The details of the worst daemons, the worst first.
    #[serde(rename = "stories")]
    pub worst: Vec<DaemonDetail>,
}

impl DaemonSummary {
    pub(crate) fn of(mut all: Vec<DaemonDetail>, status: &Status) -> DaemonSummary {
        let (headline, daemons) = (headline(&all, status), all.iter().map(|detail| detail.daemon.clone()).collect());
        all.sort_by_cached_key(|detail| {
            (
                is_healthy(detail, status),
                warnings(std::slice::from_ref(detail)).next().is_none(),
                detail.drained.is_none(),
            )
        });
        all.truncate(MAX_DETAILS);
        DaemonSummary { headline, daemons, worst: all }
    }
}

/// Returns whether a daemon is drained, or has no critical condition and is collected at every level. A daemon that is
/// down is critical for itself, even where it is only a warning for the cluster.
fn is_healthy(detail: &DaemonDetail, status: &Status) -> bool {
    match &detail.state {
        _ if detail.drained.is_some() => true,
        DaemonState::Down { .. } => false,
        _ if is_critical(detail) => false,
        _ if detail.paths.is_empty() && is_unchecked(detail, status) => true,
        state if detail.paths.is_empty() => *state == DaemonState::Up && status.aggregator(&detail.daemon).is_some(),
        _ => detail.paths.iter().all(is_collected),
    }
}

/// Returns whether a daemon is in a group that maestro does not manage, or its samples pass through one.
fn is_unchecked(detail: &DaemonDetail, status: &Status) -> bool {
    !detail.unmanaged_groups().is_empty() || status.unmanaged_notes().any(|note| note.names.contains(&detail.daemon))
}

fn is_critical(detail: &DaemonDetail) -> bool {
    detail.conditions.iter().any(|condition| condition.severity == Severity::Critical)
}

fn is_collected(way: &DataPath) -> bool {
    way.why.is_none() && (way.aggregator.is_some() || way.is_unmanaged) && way.on.iter().all(is_collected)
}

/// Returns the warnings that count towards the result.
fn warnings(daemons: &[DaemonDetail]) -> impl Iterator<Item = &DaemonCondition> {
    let conditions = daemons.iter().filter(|detail| detail.drained.is_none()).flat_map(|detail| &detail.conditions);
    conditions.filter(|condition| condition.severity == Severity::Warning && condition.affects_result)
}

pub(crate) fn verdict_for_daemons(daemons: &[DaemonDetail], status: &Status) -> Verdict {
    if !daemons.iter().all(|detail| is_healthy(detail, status)) {
        Verdict::Critical
    } else if warnings(daemons).next().is_some() {
        Verdict::Warning
    } else {
        Verdict::Ok
    }
}

/// Returns the first line of the output, with the verdict on all of these daemons.
pub(crate) fn headline(daemons: &[DaemonDetail], status: &Status) -> String {
    let bad: Vec<&DaemonDetail> = daemons.iter().filter(|detail| !is_healthy(detail, status)).collect();
    let is_down = |detail: &DaemonDetail| matches!(detail.state, DaemonState::Down { .. });
    match bad.as_slice() {
        [] => {}
        [one] if is_down(one) => return format!("CRITICAL: {} is down", one.daemon),
        [one]
            if !findings_for(&one.daemon, status).is_empty()
                || (is_critical(one) && one.paths.iter().all(is_collected)) =>
        {
            return format!("CRITICAL: not all metric sets of {} are collected and stored", one.daemon);
        }
        [one] => return format!("CRITICAL: {} is not collected", one.daemon),
        _ => {
            let names: Vec<&str> = bad.iter().map(|detail| detail.daemon.as_str()).collect();
            let (count, all) = (bad.len(), daemons.len());
            return format!("CRITICAL: {count} of {all} daemons are down or not collected: {}", hostlist::fold(&names));
        }
    }
    if daemons.iter().all(|detail| detail.drained.is_some()) {
        return match daemons {
            [one] => format!("OK: {} is out of service", one.daemon),
            _ => format!("OK: all {} daemons are out of service", daemons.len()),
        };
    }
    let verdict = verdict_for_daemons(daemons, status);
    let has_no_plugin =
        |detail: &DaemonDetail| detail.conditions.iter().any(|condition| condition.code == NoPlugins::CODE);
    let remark = if verdict == Verdict::Ok && daemons.iter().all(has_no_plugin) {
        plural(daemons.len(), ", but has no plugin", ", but have no plugin")
    } else if verdict == Verdict::Ok {
        ""
    } else if warnings(daemons).any(|warning| warning.code == ClockSkew::CODE) {
        ", with a wrong clock"
    } else {
        ", with a warning"
    };
    let daemons: Vec<&DaemonDetail> = daemons.iter().filter(|detail| detail.drained.is_none()).collect();
    if daemons.iter().any(|detail| is_unchecked(detail, status)) {
        let names = hostlist::fold(daemons.iter().map(|detail| &detail.daemon));
        return format!("{verdict}: the path of {names} has aggregators that maestro cannot check{remark}");
    }
    let are_up = daemons.iter().all(|detail| detail.state == DaemonState::Up);
    let are_collected = daemons.iter().all(|detail| !detail.paths.is_empty());
    let how = match (are_up, are_collected) {
        (true, true) => "up and collected",
        (true, false) => "up",
        (false, true) => "collected",
        (false, false) => "up or collected",
    };
    match daemons.as_slice() {
        [one] => format!("{verdict}: {} is {how}{remark}", one.daemon),
        _ => format!("{verdict}: all {} daemons are {how}{remark}", daemons.len()),
    }
}
