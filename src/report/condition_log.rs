//! Turns successive lists of conditions into the events for their starts and ends.

use std::collections::BTreeMap;

use super::{ClusterEvent, Condition, ConditionId};

/// The events for the ends of conditions whose outcome is known: a recovery, or a number of lost samples.
pub(crate) type Endings = BTreeMap<ConditionId, ClusterEvent>;

/// The conditions whose start has been logged. One condition covers any number of daemons, so it takes two events.
#[derive(Debug, Default)]
pub(crate) struct ConditionLog(BTreeMap<ConditionId, Condition>);

impl ConditionLog {
    pub(crate) fn get(&self, id: &ConditionId) -> Option<&Condition> {
        self.0.get(id)
    }

    /// Returns the events for the difference to the `current` conditions. A condition without an entry in `endings` is
    /// not said to be cured.
    #[must_use]
    pub(crate) fn update(
        &mut self,
        current: BTreeMap<ConditionId, Condition>,
        endings: &mut Endings,
    ) -> Vec<ClusterEvent> {
        let previous = std::mem::replace(&mut self.0, current);
        let ended = previous.iter().filter(|(id, _)| !self.0.contains_key(id));
        let ends = ended.map(|(id, condition)| endings.remove(id).unwrap_or_else(|| condition.withdrawn()));
        let started = self.0.iter().filter(|(id, _)| !previous.contains_key(id));
        ends.chain(started.map(|(_, condition)| condition.started())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::catalog::daemon_settings::ConflictingWriter;

    #[test]
    fn condition_is_logged_when_it_starts_and_ends_but_not_when_it_spreads() {
        let mut log = ConditionLog::default();
        let mut update = |count: usize| -> Vec<(usize, bool)> {
            let daemons = (0..count).map(|number| format!("node-{number}").into()).collect();
            let condition = Condition::from(ConflictingWriter { daemons });
            let current = (count > 0).then(|| (condition.id(), condition)).into_iter().collect();
            log.update(current, &mut Endings::new())
                .iter()
                .map(|event| (event.daemons.len(), event.is_resolved))
                .collect()
        };
        assert_eq!([1, 2, 10_000, 0, 3].map(&mut update).concat(), [(1, false), (10_000, true), (3, false)]);
    }
}
