//! Finds the starts and ends of the conditions that only the joined status shows.

use std::collections::BTreeMap;

use super::Status;
use crate::report::catalog::events;
use crate::report::catalog::severity::{GRACE_PERIOD, age};
use crate::report::{ClusterEvent, Condition, ConditionId, ConditionLog, Endings};

#[derive(Default)]
pub struct StatusLog {
    log: ConditionLog,
    /// When each current condition was first seen. Every start and every failover causes some for a moment.
    seen_ms: BTreeMap<ConditionId, u64>,
}

impl StatusLog {
    pub fn update(&mut self, status: &Status) -> Vec<ClusterEvent> {
        let raised =
            || status.findings.iter().chain(&status.configuration.condition).map(|condition| condition.code.clone());
        let is_unlogged = |condition: &&Condition| raised().chain(events::codes()).all(|code| code != condition.code);
        // The cause, which is part of the ID, changes while an outage lasts.
        let id = |condition: &Condition| {
            ConditionId::new(condition.code.clone(), condition.group.as_deref().unwrap_or(&condition.object))
        };
        let unlogged = status.assessment.conditions.iter().rev().filter(is_unlogged);
        let mut current: BTreeMap<_, _> = unlogged.map(|condition| (id(condition), condition.clone())).collect();
        self.seen_ms.retain(|id, _| current.contains_key(id));
        current
            .retain(|id, _| age(*self.seen_ms.entry(id.clone()).or_insert(status.at_ms), status.at_ms) >= GRACE_PERIOD);
        self.log.update(current, &mut Endings::new())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::catalog::instances::NoLeader;

    #[test]
    fn lasting_condition_has_one_start_and_one_end() {
        let mut log = StatusLog::default();
        let mut at_ms = 0;
        let mut poll = |has_leader: bool| -> Vec<bool> {
            at_ms += 10_000;
            let mut status = Status { at_ms, ..Status::default() };
            status.assessment.conditions.extend((!has_leader).then(|| NoLeader {}.into()));
            log.update(&status).iter().map(|event| event.is_resolved).collect()
        };
        assert!([false, false, true].map(&mut poll).concat().is_empty());
        assert_eq!([false, false, false, false, true, true].map(&mut poll).concat(), [false, true]);
    }
}
