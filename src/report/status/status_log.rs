//! Finds the starts and ends of the conditions that only the joined status shows.

use std::collections::BTreeMap;

use super::Status;
use crate::report::catalog::events;
use crate::report::severity::{GRACE_PERIOD, age};
use crate::report::{ClusterEvent, Condition, ConditionId, ConditionLog, Endings};
use crate::util::{Name, NameSet};

#[derive(Default)]
pub struct StatusLog {
    log: ConditionLog,
    /// When each current condition was first seen, as a whole and for each of its daemons. Every start and every failover
    /// causes some for a moment.
    seen_ms: BTreeMap<(ConditionId, Option<Name>), u64>,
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
        let seen_before = std::mem::take(&mut self.seen_ms);
        let mut current: BTreeMap<ConditionId, Condition> = BTreeMap::new();
        for condition in status.assessment.conditions.iter().filter(is_unlogged) {
            let mut is_lasting = |daemon: Option<&Name>| {
                let key = (id(condition), daemon.cloned());
                let seen_ms = seen_before.get(&key).copied().unwrap_or(status.at_ms);
                self.seen_ms.insert(key, seen_ms);
                age(seen_ms, status.at_ms) >= GRACE_PERIOD
            };
            let daemons = condition.daemons();
            let mut lasting: NameSet = daemons.iter().filter(|daemon| is_lasting(Some(daemon))).cloned().collect();
            if is_lasting(None) && lasting.is_empty() == daemons.is_empty() {
                let unnamed = || Condition { names: NameSet::default(), cases: Vec::new(), ..condition.clone() };
                current.entry(id(condition)).or_insert_with(unnamed).names.append(&mut lasting);
            }
        }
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
