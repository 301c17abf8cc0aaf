//! Decides which notifications are due, from the current conditions and from what has been delivered before.
//!
//! All conditions with one ID form a problem, which is notified when it begins, changes and ends. The
//! state of a problem on one daemon is a case. A notification counts as sent only once its delivery is confirmed.

mod extent;
mod notification;
mod problem;
mod problem_state;
mod snapshot;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::Duration;

pub(crate) use extent::Extent;
pub use notification::{Notification, Transition};
use serde::{Deserialize, Deserializer, Serialize};
pub use snapshot::Snapshot;

use self::problem::Problem;
use crate::report::catalog::meaning::Family;
use crate::report::{Condition, ConditionId, Severity};
use crate::util::NameSet;
use crate::util::time::millis;

/// The rate limit for warnings allows a burst of this size.
const WARNING_BURST_SIZE: u64 = 10;
/// After a burst, the rate limit allows one warning per this interval.
const REFILL_INTERVAL_MS: u64 = 300_000;

/// The problems that have been notified, or will be. This is stored, so that it survives a restart and a change of
/// leader, and other releases read it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct NotificationState {
    /// The problems, by the `key` of their notifications.
    #[serde(rename = "matters", deserialize_with = "read_problems")]
    problems: BTreeMap<String, Problem>,
    /// When the rate limit allows a full burst of warnings again. After a restart, it does so at once.
    #[serde(skip)]
    refilled_at_ms: u64,
    /// When the last warning was delivered.
    #[serde(skip)]
    spent_at_ms: u64,
}

/// Drops the problems that were stored without an ID. One that lasts is notified once more.
fn read_problems<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BTreeMap<String, Problem>, D::Error> {
    let mut problems = BTreeMap::<String, Problem>::deserialize(deserializer)?;
    problems.retain(|_, problem| !problem.id.code.is_empty());
    Ok(problems)
}

/// A notification that is due. Pass it to [`NotificationState::record_delivery`] or
/// [`NotificationState::record_failure`].
#[derive(Debug)]
pub struct Pending {
    pub notification: Notification,
    /// The state of the problem after the delivery.
    delivered: Problem,
    /// Critical notifications neither wait for the rate limit, nor count towards it.
    is_limited: bool,
}

impl NotificationState {
    /// Returns the notifications that are due, the most severe first. A change must last for `delay` to be notified.
    pub fn poll(&mut self, snapshot: &Snapshot<'_>, delay: Duration) -> Vec<Pending> {
        let delay_ms = millis(delay);
        let now_ms = snapshot.now_ms;
        let current = self.update(snapshot);
        let mut due = Vec::new();
        for (key, problem) in &self.problems {
            if let Some(severity) = problem.due(&current[key], delay_ms, now_ms) {
                due.push((severity, key));
            }
        }
        due.sort();
        // The clock may have been set back.
        self.refilled_at_ms -= self.spent_at_ms.saturating_sub(now_ms);
        self.spent_at_ms = self.spent_at_ms.min(now_ms);
        let mut spent = self.refilled_at_ms.saturating_sub(now_ms).div_ceil(REFILL_INTERVAL_MS);
        let mut pending = Vec::new();
        for (severity, key) in due {
            let is_limited = severity != Severity::Critical;
            // A delayed warning loses nothing: the next notification names all daemons that were left out.
            if is_limited && spent >= WARNING_BURST_SIZE {
                break;
            }
            spent += u64::from(is_limited);
            let mut delivered = self.problems[key].clone();
            let notification = delivered.notify(key, &current[key], delay_ms, now_ms);
            pending.push(Pending { notification, delivered, is_limited });
        }
        pending
    }

    pub fn record_delivery(&mut self, pending: Pending, now_ms: u64) {
        if pending.is_limited {
            self.refilled_at_ms = self.refilled_at_ms.max(now_ms) + REFILL_INTERVAL_MS;
            self.spent_at_ms = now_ms;
        }
        self.problems.insert(pending.notification.key, pending.delivered);
    }

    /// Schedules a retry. The retry describes the problem as it is then, and is dropped if nothing is left to report.
    pub(crate) fn record_failure(&mut self, pending: &Pending, now_ms: u64) {
        if let Some(problem) = self.problems.get_mut(&pending.notification.key) {
            problem.back_off(now_ms);
        }
    }

    /// Updates all problems. Returns the current conditions of each problem, the most severe first.
    fn update<'s>(&mut self, snapshot: &Snapshot<'s>) -> BTreeMap<String, Vec<&'s Condition>> {
        let mut current: BTreeMap<String, Vec<&Condition>> = BTreeMap::new();
        let earlier_keys = self.earlier_keys();
        for condition in &snapshot.conditions {
            let id = condition.id();
            let key = id.key();
            let earlier = earlier_keys.iter().filter(|(other, _)| other.key() == key);
            let key = earlier.max_by_key(|(other, _)| *other == id).map_or(key.clone(), |(_, key)| key.clone());
            self.problems.entry(key.clone()).or_default();
            current.entry(key).or_default().push(condition);
        }
        // A group's lack of a producer can be the mere effect of a problem that has been notified.
        let is_of_collection = |(key, problem): &(&String, &mut Problem)| {
            let code = current.get(*key).and_then(|all| all.first()).map_or(&problem.id.code, |worst| &worst.code);
            code.meaning().family == Family::Collection
        };
        let (effects, others): (Vec<_>, Vec<_>) = self.problems.iter_mut().partition(is_of_collection);
        let mut unexamined = NameSet::default();
        for (key, problem) in others {
            problem.update(current.entry(key.clone()).or_default(), &NameSet::default(), snapshot);
            unexamined.extend(problem.just_vanished(snapshot.now_ms).cloned());
        }
        for (key, problem) in effects {
            problem.update(current.entry(key.clone()).or_default(), &unexamined, snapshot);
        }
        self.problems.retain(|_, problem| !problem.is_empty());
        current
    }

    /// Returns the open problems that maestro 0.10.0 or earlier has stored, each with its key. They keep it until they
    /// end, so that a receiver finds its ticket.
    fn earlier_keys(&self) -> Vec<(ConditionId, String)> {
        let earlier = self.problems.iter().filter(|(key, problem)| problem.is_active() && problem.id.key() != **key);
        earlier.map(|(key, problem)| (problem.id.clone(), key.clone())).collect()
    }
}
