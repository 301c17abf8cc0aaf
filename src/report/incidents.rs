//! Selects the events that explain a period. An incident may have begun before it, and its loss is reported after it.
//!
//! The time without maestro is an incident from its last event to `MAESTRO_STARTING`. After a crash, that event can be
//! much older than the crash. A problem that clears meanwhile also ends with `MAESTRO_STARTING`.

use std::collections::BTreeSet;
use std::ops::Range;

use super::catalog::collection::{DataPathBlocked, ProducersNotCollected};
use super::catalog::events::service::{MaestroStarting, MaestroStopping};
use super::catalog::metric_sets::SetsStale;
use super::catalog::{condition_codes, meaning};
use super::recent::MERGE_WINDOW_MS;
use super::{Code, LoggedEvent};
use crate::util::NameSet;

/// A new process reports the conditions that persist within this time. The others have ended unobserved.
const REDISCOVERY_MS: u64 = 600_000;
/// Uncollected producers are logged only after their grace period, and a poll or two.
const UNCOLLECTED_DELAY_MS: u64 = 30_000;
/// A process records its last event within this time after `MAESTRO_STOPPING`.
const EXIT_MS: u64 = 10_000;

struct Incident {
    during_ms: Range<u64>,
    /// Positions in the record.
    events: Vec<usize>,
}

/// Returns the selected events of a period, and all events of the incidents that overlap it. The `record` is in the order
/// of time. An incident of several daemons ends separately for each, and only `daemons` matter if it has any of them.
pub fn overlapping(
    record: &[LoggedEvent],
    is_selected: impl Fn(&LoggedEvent) -> bool,
    daemons: &NameSet,
    period_ms: &Range<u64>,
) -> Vec<LoggedEvent> {
    let overlaps = |during_ms: &Range<u64>| during_ms.start < period_ms.end && during_ms.end >= period_ms.start;
    let lasting = condition_codes();
    let mut incidents = Vec::new();
    for (position, event) in record.iter().enumerate() {
        incidents.extend(absence(record, position));
        if !is_selected(event) {
            continue;
        }
        let lost_ms = event.gap.iter().map(|gap| gap.from_ms..gap.until_ms);
        let own_ms = lost_ms.chain(std::iter::once(event.at_ms..event.at_ms));
        incidents.extend(own_ms.map(|during_ms| Incident { during_ms, events: vec![position] }));
        if starts_condition(event, &lasting) {
            incidents.push(condition(record, position, daemons));
        }
    }
    let found: BTreeSet<usize> =
        incidents.into_iter().filter(|one| overlaps(&one.during_ms)).flat_map(|one| one.events).collect();
    found.into_iter().map(|position| record[position].clone()).collect()
}

fn starts_condition(event: &LoggedEvent, lasting: &BTreeSet<Code>) -> bool {
    // A reconnection and a move have these codes too, but no end.
    let is_repair = (event.code == SetsStale::CODE && !event.is_critical)
        || (event.code == DataPathBlocked::CODE && event.object.is_empty());
    let is_problem = event.is_warning && lasting.contains(&event.code) && !is_repair;
    !event.is_resolved && (is_problem || event.code.meaning().gap == meaning::Gap::Expected)
}

/// Returns the time without any maestro instance that an event ends, or begins for good. It concerns every node. A killed
/// process records no exit, so the time counts from its last event.
fn absence(record: &[LoggedEvent], position: usize) -> Option<Incident> {
    let event = &record[position];
    if event.code == MaestroStopping::CODE && position + 1 == record.len() {
        return Some(Incident { during_ms: event.at_ms..u64::MAX, events: vec![position] });
    }
    if event.code != MaestroStarting::CODE {
        return None;
    }
    let earlier = &record[..record.partition_point(|other| other.at_ms < event.at_ms)];
    let last_ms = earlier.last()?.at_ms;
    let exit =
        earlier.iter().rposition(|other| other.code == MaestroStopping::CODE && other.at_ms + EXIT_MS >= last_ms);
    Some(Incident { during_ms: last_ms..event.at_ms, events: exit.into_iter().chain([position]).collect() })
}

/// Follows the condition that an event starts, until it has ended or has been reported again for all that matter.
fn condition(record: &[LoggedEvent], position: usize, daemons: &NameSet) -> Incident {
    let start = &record[position];
    let later = || record.iter().enumerate().skip(position + 1);
    let mut open: NameSet = start.daemons.intersection(daemons).cloned().collect();
    if open.is_empty() {
        open.clone_from(&start.daemons);
    }
    let restart = later().find(|(_, event)| event.code == MaestroStarting::CODE);
    let is_in_time =
        |event: &LoggedEvent| restart.is_none_or(|(_, restart)| event.at_ms < restart.at_ms + REDISCOVERY_MS);
    let mut events = vec![position];
    let mut end_ms = None;
    for (position, event) in later().filter(|(_, event)| continues(start, event) && is_in_time(event)) {
        if !open.is_empty() && !event.daemons.is_empty() && open.is_disjoint(&event.daemons) {
            continue;
        }
        events.extend((!event.is_warning).then_some(position));
        open = open.difference(&event.daemons).cloned().collect();
        if open.is_empty() || event.daemons.is_empty() {
            // A merged event has the time of its first daemon.
            end_ms = Some(event.at_ms + if event.daemons.len() > 1 { MERGE_WINDOW_MS } else { 0 });
            break;
        }
    }
    if let Some((position, restart)) = restart.filter(|_| end_ms.is_none()) {
        events.push(position);
        end_ms = Some(restart.at_ms);
    }
    // An unknown loss has no period of its own.
    let next =
        later().find(|(_, event)| (event.is_warning || event.is_loss_unknown) && have_same_subject(start, event));
    events.extend(next.filter(|(_, event)| event.is_loss_unknown).map(|(position, _)| position));
    let delay_ms = if start.code == ProducersNotCollected::CODE { UNCOLLECTED_DELAY_MS } else { 0 };
    Incident { during_ms: start.at_ms.saturating_sub(delay_ms)..end_ms.unwrap_or(u64::MAX), events }
}

fn continues(start: &LoggedEvent, later: &LoggedEvent) -> bool {
    start.code == later.code
        && (start.object == later.object || start.object.is_empty() || later.object.is_empty())
        && have_same_subject(start, later)
}

fn have_same_subject(one: &LoggedEvent, other: &LoggedEvent) -> bool {
    if one.daemons.is_empty() || other.daemons.is_empty() {
        one.group == other.group
    } else {
        !one.daemons.is_disjoint(&other.daemons)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::Gap;
    use crate::report::catalog::daemons::{AggregatorDown, SamplerDown};
    use crate::util::Name;

    fn event(at_s: u64, code: Code, daemons: &[&str]) -> LoggedEvent {
        let daemons = daemons.iter().map(|name| Name::from(*name)).collect();
        LoggedEvent { at_ms: at_s * 1_000, code, daemons, ..LoggedEvent::default() }
    }

    /// Returns the times of the events that explain one second of a node.
    fn explaining(record: &[LoggedEvent], node: &str, at_s: u64) -> Vec<u64> {
        let node = NameSet::from_iter([Name::from(node)]);
        let found =
            overlapping(record, |event| event.daemons.is_superset(&node), &node, &(at_s * 1_000..(at_s + 1) * 1_000));
        found.iter().map(|event| event.at_ms / 1_000).collect()
    }

    #[test]
    fn common_outage_ends_for_each_node_and_at_the_latest_with_a_restart() {
        let record = [
            event(10, SamplerDown::CODE, &["a", "b"]),
            LoggedEvent { is_resolved: true, ..event(20, SamplerDown::CODE, &["a"]) },
            event(50, MaestroStopping::CODE, &[]),
            event(70, MaestroStarting::CODE, &[]),
        ];
        assert_eq!([15, 30, 60].map(|at_s| explaining(&record, "a", at_s)), [vec![10, 20], vec![], vec![50, 70]]);
        assert_eq!([30, 80].map(|at_s| explaining(&record, "b", at_s)), [vec![10, 70], vec![]]);
    }

    #[test]
    fn outage_explains_each_period_that_it_overlaps_and_no_other() {
        let daemons = NameSet::from_iter([Name::from("top")]);
        let at = |at_ms| LoggedEvent {
            at_ms,
            code: AggregatorDown::CODE,
            daemons: daemons.clone(),
            ..LoggedEvent::default()
        };
        let gap = Gap { samples: 9, from_ms: 10, until_ms: 51, samplers: NameSet::default(), ..Gap::default() };
        let events = [
            LoggedEvent { is_warning: true, ..at(10) },
            LoggedEvent { is_resolved: true, ..at(50) },
            LoggedEvent { gap: Some(Box::new(gap)), ..at(52) },
            LoggedEvent { is_warning: true, ..at(90) },
        ];
        let times = |period| {
            overlapping(&events, |_| true, &daemons, &period).iter().map(|event| event.at_ms).collect::<Vec<_>>()
        };
        assert_eq!([0..9, 20..30, 60..70, 95..99].map(times), [vec![], vec![10, 50, 52], vec![], vec![90]]);
    }
}
