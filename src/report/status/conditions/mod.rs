//! Derives the current conditions from the status, and orders them by severity.

mod aggregators;
mod collection;
mod samplers;
mod service;
mod summary;
mod timing;

use std::cmp::Reverse;

pub(super) use aggregators::lost_stores;
pub(super) use collection::is_lost;
pub use summary::CodeSummary;
pub(super) use summary::summarize;

use super::{Refusal, Status, exempted};
use crate::report::catalog::daemon_settings::CommandIneffective;
use crate::report::catalog::meaning::Alarm;
use crate::report::{Condition, Severity};
use crate::util::Name;

/// Returns all conditions, the most severe first.
pub(crate) fn conditions(status: &Status) -> Vec<Condition> {
    if status.is_spare {
        return Vec::new();
    }
    let mut conditions = service::instances(status);
    conditions.extend(service::configuration(status));
    for group in &status.groups {
        conditions.extend(collection::uncollected(group, status));
        conditions.extend(aggregators::conditions(group, status));
    }
    conditions.extend(samplers::conditions(status));
    conditions.extend(status.versions.iter().filter_map(|version| version.condition()));
    conditions.extend(exempted::conditions(status));
    conditions.extend(status.refusals.iter().map(|refusal| rejection(refusal, status)));
    let others = status.findings.iter().filter(|finding| finding.code.meaning().alarm != Alarm::Sickness);
    conditions.extend(others.filter(|finding| !follows_from_denial(finding, status)).cloned());
    conditions.extend(status.groups.iter().filter_map(|group| aggregators::handovers(group, status)));
    conditions.sort_by_key(severity_sort_key);
    conditions
}

/// Returns whether a finding only repeats that daemons deny maestro's user. Such a daemon still accepts
/// `prdcr_start_regex`, which then has no effect.
fn follows_from_denial(finding: &Condition, status: &Status) -> bool {
    finding.code == CommandIneffective::CODE && finding.names.iter().all(|daemon| status.denies_user(daemon))
}

/// Orders by severity, with harmless warnings after the other warnings, and critical conditions by their extent.
fn severity_sort_key(condition: &Condition) -> (Severity, Reverse<usize>) {
    match condition.severity {
        Severity::Critical => (Severity::Critical, Reverse(condition.names.len().max(condition.lost.unwrap_or(0)))),
        Severity::Warning if condition.is_harmless => (Severity::Moving, Reverse(0)),
        severity => (severity, Reverse(0)),
    }
}

/// Returns the highest severity among the conditions that affect the overall result.
pub(super) fn worst(status: &Status, tolerated_percent: u8) -> Option<Severity> {
    let all = conditions(status);
    let tolerates_samplers = tolerated_percent > 0 && samplers::are_tolerable(status, &all, tolerated_percent);
    let is_tolerated = |condition: &Condition| {
        tolerates_samplers
            && matches!(condition.code.meaning().alarm, Alarm::Pending | Alarm::Absence | Alarm::Sickness)
    };
    all.iter().filter(|condition| !condition.is_harmless && !is_tolerated(condition)).map(|one| one.severity).min()
}

/// Returns the condition for a rejected command.
pub(crate) fn rejection(refusal: &Refusal, status: &Status) -> Condition {
    let has_data = |daemon: &Name| status.aggregator(daemon).is_none_or(|aggregator| !aggregator.producers.is_empty());
    let condition =
        refusal.condition(!refusal.policies.is_empty() && refusal.daemons.iter().any(has_data), status.at_ms);
    Condition { policies: refusal.policies.iter().cloned().collect(), ..condition }
}
