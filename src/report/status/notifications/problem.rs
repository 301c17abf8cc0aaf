//! One problem, from its first notification to its last.

use std::collections::BTreeMap;
use std::time::Duration;

use itertools::Itertools;
use serde::{Deserialize, Serialize};

use super::notification::{Notification, Transition};
use super::problem_state::{self, ProblemState};
use super::snapshot::Snapshot;
use crate::report::catalog::meaning::Detection;
use crate::report::{Condition, ConditionId, MessageTemplate, Severity, utc};
use crate::util::time::millis;
use crate::util::words::{NAMES_WIDTH, truncated_hostlist};
use crate::util::{ExponentialBackoff, Name, NameSet, printable};

/// The delay before a failed notification is retried.
const RETRY_BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_secs(5), max: Duration::from_mins(5) };

/// How long periodic checks may take to find a problem again, after maestro has restarted or the daemon has returned.
const REDISCOVERY_TIMEOUT_MS: u64 = 90_000;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Problem {
    #[serde(default)]
    pub(super) id: ConditionId,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    group: Option<Name>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    aggregator: Option<Name>,
    /// Whether another condition with the same key has replaced the one that was notified.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_replaced: bool,
    /// The severity in the last notification.
    #[serde(rename = "tone")]
    severity: Severity,
    #[serde(rename = "called_ms")]
    notified_ms: u64,
    /// When the problem began, until it ends. Earlier releases did not store it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    began_ms: Option<u64>,
    /// The texts of the condition, which are needed after it has ended.
    phrase: Option<Box<MessageTemplate>>,
    what: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    resolution: String,
    /// The state of the problem on each daemon. A problem that affects no particular daemon has one entry with an empty
    /// name, the unnamed case.
    #[serde(with = "problem_state")]
    cases: BTreeMap<Name, ProblemState>,
    /// The number of failed deliveries in a row.
    #[serde(skip)]
    failures: u32,
    #[serde(skip)]
    retry_at_ms: u64,
}

/// The daemons of a problem, grouped by how a notification reports them.
#[derive(Default)]
struct Changes {
    new: NameSet,
    recovered: NameSet,
    unchanged: NameSet,
    suspended: NameSet,
}

impl Problem {
    pub(super) fn is_empty(&self) -> bool {
        self.cases.is_empty()
    }

    /// Returns whether the problem is ongoing or its end is still to be notified, as opposed to being only remembered.
    pub(super) fn is_active(&self) -> bool {
        self.cases.is_empty() || self.cases.values().any(|case| case.is_notified || case.recovered_ms.is_none())
    }

    /// Updates the state of each daemon from the current conditions of this problem.
    /// The `unexamined` daemons are left out.
    pub(super) fn update(&mut self, conditions: &[&Condition], unexamined: &NameSet, snapshot: &Snapshot<'_>) {
        let now_ms = snapshot.now_ms;
        if let Some(worst) = conditions.first() {
            self.describe(worst);
        }
        let mut affected = self.affected(conditions, snapshot);
        affected.retain(|name, _| !unexamined.contains(name));
        self.name_unnamed_case(&affected);
        for (name, since_ms) in &affected {
            let case = self.cases.entry(name.clone()).or_insert(ProblemState::new(*since_ms, now_ms));
            if std::mem::take(&mut case.is_suspended) {
                case.resumed_ms = now_ms;
            }
            if case.recovered_ms.take().is_some() && !case.is_notified {
                *case = ProblemState { recoveries: case.recoveries, ..ProblemState::new(*since_ms, now_ms) };
            }
            (case.awaited_until_ms, case.vanished_ms) = (Some(0), None);
        }
        let is_found_periodically = self.id.code.meaning().detection.is_periodic();
        self.cases.retain(|name, case| {
            if affected.contains_key(name) {
                return true;
            }
            if !case.is_notified {
                return case.record_recovery(now_ms);
            }
            case.vanished_ms.get_or_insert(now_ms);
            let is_confirmed = snapshot.confirms_recovery(&self.id, self.aggregator.as_ref(), name);
            if !is_confirmed || case.awaited_until_ms.is_none() {
                case.awaited_until_ms = Some(if is_found_periodically { now_ms + REDISCOVERY_TIMEOUT_MS } else { 0 });
            }
            if is_confirmed && case.awaited_until_ms <= Some(now_ms) {
                return case.record_recovery(now_ms);
            }
            case.is_suspended = true;
            case.recovered_ms = None;
            case.needs_reminder |= snapshot.drained.contains(name);
            true
        });
        self.limit_times(now_ms);
    }

    /// Returns the daemons whose own fault has been notified, and has just ceased to be reported. That also happens while
    /// a daemon passes to another maestro instance, and its group still lacks it.
    pub(super) fn just_vanished(&self, now_ms: u64) -> impl Iterator<Item = &Name> {
        let meaning = self.id.code.meaning();
        let is_of_daemons = meaning.detection == Detection::Connection || meaning.affects.is_fault_of_sampler();
        let is_recent = move |vanished_ms: u64| now_ms.abs_diff(vanished_ms) < REDISCOVERY_TIMEOUT_MS;
        let cases = self.cases.iter().filter(move |_| is_of_daemons);
        cases.filter(move |(_, case)| case.is_notified && case.vanished_ms.is_some_and(is_recent)).map(|(name, _)| name)
    }

    /// Keeps every wait within its usual length, although the clock may have been set back.
    fn limit_times(&mut self, now_ms: u64) {
        self.notified_ms = self.notified_ms.min(now_ms);
        self.retry_at_ms = self.retry_at_ms.min(now_ms + millis(RETRY_BACKOFF.max));
        for case in self.cases.values_mut() {
            case.since_ms = case.since_ms.min(now_ms);
            case.first_seen_ms = case.first_seen_ms.min(now_ms);
            case.resumed_ms = case.resumed_ms.min(now_ms);
            case.recovered_ms = case.recovered_ms.min(Some(now_ms));
            case.awaited_until_ms = case.awaited_until_ms.min(Some(now_ms + REDISCOVERY_TIMEOUT_MS));
        }
    }

    /// Copies the identity and the texts of the problem's most severe condition.
    fn describe(&mut self, condition: &Condition) {
        let is_notified = self.cases.get(&unnamed_case_key()).is_some_and(|case| case.is_notified);
        if is_notified && condition.code != self.id.code {
            self.is_replaced = true;
        }
        self.id = condition.id();
        self.group.clone_from(&condition.group);
        self.aggregator.clone_from(&condition.aggregator);
        self.phrase.clone_from(&condition.phrase);
        self.what.clone_from(&condition.what);
        self.resolution.clone_from(&condition.resolution);
    }

    /// Returns the daemons for which the problem is reported and not muted, each with the start time or 0.
    fn affected(&self, conditions: &[&Condition], snapshot: &Snapshot<'_>) -> BTreeMap<Name, u64> {
        let has_begun = self.cases.values().any(ProblemState::is_ongoing);
        let mut affected = BTreeMap::new();
        for condition in conditions {
            let inhibited = snapshot.inhibited(condition);
            let mut add = |name: &Name, since_ms: u64| {
                if !snapshot.drained.contains(name) && !inhibited.is_some_and(|names| names.contains(name)) {
                    affected.insert(name.clone(), since_ms);
                }
            };
            let since_ms = condition.since_ms.unwrap_or_default();
            if !condition.cases.is_empty() {
                for (since_ms, names) in &condition.cases {
                    for name in names {
                        add(name, snapshot.found_down_ms.get(name).copied().unwrap_or(*since_ms));
                    }
                }
            } else if condition.names.is_empty() {
                add(&unnamed_case_key(), since_ms);
            } else {
                // The start of the condition does not apply to a daemon that joins it later.
                for name in &condition.names {
                    add(name, if has_begun { 0 } else { since_ms });
                }
            }
        }
        affected
    }

    /// Gives each affected daemon a copy of the state stored under the empty name. Earlier releases did not track the
    /// daemons of most problems, and their notification covered all of them.
    fn name_unnamed_case(&mut self, affected: &BTreeMap<Name, u64>) {
        if affected.is_empty() || affected.contains_key(&unnamed_case_key()) {
            return;
        }
        let Some(case) = self.cases.remove(&unnamed_case_key()) else { return };
        for name in affected.keys() {
            self.cases.entry(name.clone()).or_insert(case);
        }
    }

    /// Returns the severity of the notification that is due now, if one is due.
    pub(super) fn due(&self, conditions: &[&Condition], delay_ms: u64, now_ms: u64) -> Option<Severity> {
        let severity = self.current_severity(conditions);
        let has_lasted = |since_ms: u64| now_ms >= since_ms.saturating_add(delay_ms);
        let has_changed = |case: &ProblemState| {
            (case.is_new() && has_lasted(case.began_ms().max(case.resumed_ms)))
                || case.is_resolved(delay_ms, now_ms)
                || (case.is_notified && case.is_ongoing() && (severity < self.severity || self.is_replaced))
        };
        let may_send = now_ms >= self.retry_at_ms && (has_lasted(self.notified_ms) || severity == Severity::Critical);
        (may_send && self.cases.values().any(has_changed)).then_some(severity.min(self.severity))
    }

    fn current_severity(&self, conditions: &[&Condition]) -> Severity {
        match conditions.first() {
            Some(worst) if self.cases.values().any(ProblemState::is_ongoing) => worst.severity,
            _ => self.severity,
        }
    }

    pub(super) fn back_off(&mut self, now_ms: u64) {
        self.failures = self.failures.saturating_add(1);
        self.retry_at_ms = now_ms + millis(RETRY_BACKOFF.delay(self.failures));
    }

    /// Returns the notification for all changes since the last one, and records it as delivered.
    pub(super) fn notify(&mut self, key: &str, conditions: &[&Condition], delay_ms: u64, now_ms: u64) -> Notification {
        let changes = self.take_changes(delay_ms, now_ms);
        let event = match (changes.new.is_empty(), changes.unchanged.is_empty()) {
            (true, true) => Transition::Ends,
            (false, true) if changes.recovered.is_empty() => Transition::Begins,
            _ => Transition::Changes,
        };
        let listed = match event {
            Transition::Ends => &changes.recovered,
            // Only the severity or the code has changed.
            _ if changes.new.is_empty() && changes.recovered.is_empty() => &changes.unchanged,
            _ => &changes.new,
        };
        let new_since_ms = self.earliest_start(changes.new.iter());
        let began_ms = match self.began_ms {
            Some(began_ms) if event != Transition::Begins => Some(began_ms),
            _ => self.earliest_start(changes.new.iter().chain(&changes.recovered).chain(&changes.unchanged)),
        };
        self.began_ms = if event == Transition::Ends { None } else { began_ms };
        self.severity = self.current_severity(conditions);
        self.notified_ms = now_ms;
        self.failures = 0;
        self.is_replaced = false;
        if event == Transition::Ends {
            // The receiver now considers the problem closed, so a suspended case has to reopen it.
            for case in self.cases.values_mut().filter(|case| case.is_suspended) {
                case.needs_reminder = true;
            }
        }

        let advice = match event {
            Transition::Ends if changes.suspended.is_empty() => "No action is needed.".to_owned(),
            Transition::Ends => {
                format!("Recovery is not confirmed for {} (drained or unavailable).", list(&changes.suspended))
            }
            _ => advice(conditions, listed),
        };
        let is_in_text = self.phrase.as_ref().is_some_and(|phrase| phrase.names_single_daemon(listed));
        let names = if is_in_text { NameSet::default() } else { without_unnamed_case(listed) };
        Notification {
            event,
            code: self.id.code.clone(),
            severity: self.severity,
            what: printable(&self.summary(event, &changes)).into_owned(),
            advice: printable(&advice).into_owned(),
            since: new_since_ms.or(began_ms).map(utc),
            names: names.folded(),
            count: names.len(),
            over: if event == Transition::Changes {
                without_unnamed_case(&changes.recovered).folded()
            } else {
                String::new()
            },
            group: self.group.clone(),
            key: key.to_owned(),
        }
    }

    /// Marks the newly affected and the recovered daemons as notified, and returns them.
    fn take_changes(&mut self, delay_ms: u64, now_ms: u64) -> Changes {
        let mut changes = Changes::default();
        for (name, case) in &mut self.cases {
            // Include the recoveries that would be due before the next notification may be sent.
            let is_resolved = case.is_resolved(delay_ms, now_ms.saturating_add(delay_ms));
            let list = if case.is_new() {
                case.is_notified = true;
                case.needs_reminder = false;
                &mut changes.new
            } else if is_resolved {
                case.is_notified = false;
                case.needs_reminder = false;
                case.recoveries = case.recoveries.saturating_add(1);
                &mut changes.recovered
            } else if case.is_suspended {
                &mut changes.suspended
            } else if case.is_notified {
                &mut changes.unchanged
            } else {
                continue;
            };
            list.insert(name.clone());
        }
        changes
    }

    fn earliest_start<'n>(&self, names: impl Iterator<Item = &'n Name>) -> Option<u64> {
        names.filter_map(|name| self.cases.get(name)).map(ProblemState::began_ms).min()
    }

    fn summary(&self, event: Transition, Changes { new, recovered, unchanged, .. }: &Changes) -> String {
        let Some(phrase) = &self.phrase else {
            return match event {
                Transition::Ends if self.resolution.is_empty() => format!("resolved: {}", self.what),
                Transition::Ends => self.resolution.clone(),
                _ => self.what.clone(),
            };
        };
        let mut begun = phrase.begun(new);
        if !unchanged.is_empty() {
            begun += &format!(" ({} in total)", new.len() + unchanged.len());
        }
        match (new.len(), recovered.len(), unchanged.len()) {
            (0, 0, _) => phrase.begun(unchanged),
            (0, _, 0) => phrase.over(recovered),
            (0, count, remaining) => format!("{} ({remaining} still affected)", phrase.describe_end_by_count(count)),
            (_, 0, _) => begun,
            (_, count, _) => format!("{begun}, and {}", phrase.describe_end_by_count(count)),
        }
    }
}

/// Returns the advice for these daemons. If they are affected for different reasons, each reason lists its daemons.
fn advice(conditions: &[&Condition], daemons: &NameSet) -> String {
    let mut by_reason: Vec<(NameSet, &str)> = Vec::new();
    for condition in conditions {
        let affected: NameSet = condition.daemons().intersection(daemons).cloned().collect();
        if !affected.is_empty() {
            by_reason.push((affected, &condition.advice));
        }
    }
    match &by_reason[..] {
        [] => conditions.first().map_or_default(|worst| worst.advice.clone()),
        [(_, advice)] => (*advice).to_owned(),
        all => all.iter().map(|(names, advice)| format!("{}: {advice}", list(names))).join(" "),
    }
}

fn unnamed_case_key() -> Name {
    Name::from("")
}

/// Returns the names without the empty name, which stands for a problem that affects no particular daemon.
fn without_unnamed_case(names: &NameSet) -> NameSet {
    names.iter().filter(|name| !name.is_empty()).cloned().collect()
}

fn list(names: &NameSet) -> String {
    truncated_hostlist(names, Some(NAMES_WIDTH))
}
