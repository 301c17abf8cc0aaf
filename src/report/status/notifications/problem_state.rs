//! The state of one problem on one daemon, which is called a case.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::util::{Name, NameSet};

/// The longest quiet period that a flapping problem needs before it counts as resolved.
const MAX_QUIET_PERIOD_MS: u64 = 3_600_000;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct ProblemState {
    /// When the problem began on this daemon, in milliseconds since the epoch; 0 if unknown.
    pub(super) since_ms: u64,
    #[serde(rename = "seen_ms")]
    pub(super) first_seen_ms: u64,
    /// Whether the start has been notified, and the end has not.
    #[serde(rename = "is_told")]
    pub(super) is_notified: bool,
    #[serde(rename = "over_ms")]
    pub(super) recovered_ms: Option<u64>,
    /// The number of recoveries that have been notified.
    #[serde(rename = "ends")]
    pub(super) recoveries: u32,
    /// Whether to notify again if the problem is reported again after `is_suspended` was set.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) needs_reminder: bool,
    /// The problem has been notified and is no longer reported, but the recovery is not confirmed.
    #[serde(skip)]
    pub(super) is_suspended: bool,
    /// When the problem was reported again after `is_suspended` was last set; 0 if it never was.
    #[serde(skip)]
    pub(super) resumed_ms: u64,
    /// When a notified problem ceased to be reported; `None` while it is.
    #[serde(skip)]
    pub(super) vanished_ms: Option<u64>,
    /// For a problem that periodic checks find: until when its absence does not count as a recovery, because the check
    /// may not have run yet. `None` until this process has updated this state.
    #[serde(skip)]
    pub(super) awaited_until_ms: Option<u64>,
}

impl ProblemState {
    pub(super) fn new(since_ms: u64, now_ms: u64) -> ProblemState {
        ProblemState { since_ms, first_seen_ms: now_ms, ..ProblemState::default() }
    }

    /// Returns when the problem began or, if that is unknown, when maestro first saw it.
    pub(super) fn began_ms(&self) -> u64 {
        if self.since_ms == 0 { self.first_seen_ms } else { self.since_ms }
    }

    /// Returns whether the problem is currently reported for this daemon.
    pub(super) fn is_ongoing(&self) -> bool {
        self.recovered_ms.is_none() && !self.is_suspended
    }

    /// Returns whether the problem is ongoing, and the next notification has to name this daemon.
    pub(super) fn is_new(&self) -> bool {
        self.is_ongoing() && (!self.is_notified || self.needs_reminder)
    }

    /// Returns whether a notified problem has been absent for long enough. The quiet period doubles with each
    /// recurrence, so that a flapping daemon causes few notifications.
    pub(super) fn is_resolved(&self, delay_ms: u64, now_ms: u64) -> bool {
        let quiet_ms = delay_ms.saturating_mul(1 << self.recoveries.min(12)).min(MAX_QUIET_PERIOD_MS.max(delay_ms));
        self.is_notified && self.recovered_ms.is_some_and(|recovered| now_ms >= recovered.saturating_add(quiet_ms))
    }

    /// Records that the daemon has recovered. Returns whether this state is still needed, to notify the recovery or to
    /// detect flapping.
    pub(super) fn record_recovery(&mut self, now_ms: u64) -> bool {
        self.is_suspended = false;
        let recovered_ms = *self.recovered_ms.get_or_insert(now_ms);
        self.is_notified || (self.recoveries > 0 && now_ms < recovered_ms.saturating_add(MAX_QUIET_PERIOD_MS))
    }
}

/// Writes equal states once, with a list of their daemons, because there may be thousands.
pub(super) fn serialize<S: Serializer>(cases: &BTreeMap<Name, ProblemState>, serializer: S) -> Result<S::Ok, S::Error> {
    let mut grouped: BTreeMap<ProblemState, NameSet> = BTreeMap::new();
    for (name, case) in cases {
        grouped.entry(*case).or_default().insert(name.clone());
    }
    serializer.collect_seq(grouped)
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<BTreeMap<Name, ProblemState>, D::Error> {
    let mut cases = BTreeMap::new();
    for (case, names) in Vec::<(ProblemState, NameSet)>::deserialize(deserializer)? {
        cases.extend(names.iter().map(|name| (name.clone(), case)));
    }
    Ok(cases)
}
