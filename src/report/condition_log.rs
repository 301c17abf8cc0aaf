//! Turns successive lists of conditions into the events for their starts and ends.

use std::collections::BTreeMap;

use super::catalog::meaning::Alarm;
use super::{ClusterEvent, Condition, ConditionId};
use crate::util::NameSet;

/// The events for the ends of conditions whose outcome is known: a recovery, or a number of lost samples.
pub(crate) type Endings = BTreeMap<ConditionId, ClusterEvent>;

/// The conditions whose start has been logged. One condition covers any number of daemons, so it takes two events. A
/// loss also has one when it spreads, because the events of each node must explain its missing rows.
#[derive(Debug, Default)]
pub(crate) struct ConditionLog(BTreeMap<ConditionId, Logged>);

#[derive(Debug)]
struct Logged {
    condition: Condition,
    /// The daemons for which a start has been logged, and no end.
    named: NameSet,
}

impl ConditionLog {
    pub(crate) fn get(&self, id: &ConditionId) -> Option<&Condition> {
        self.0.get(id).map(|logged| &logged.condition)
    }

    /// Returns the events for the difference to the `current` conditions. A condition without an entry in `endings` is
    /// not said to be cured.
    #[must_use]
    pub(crate) fn update(
        &mut self,
        current: BTreeMap<ConditionId, Condition>,
        endings: &mut Endings,
    ) -> Vec<ClusterEvent> {
        let mut events = Vec::new();
        for (id, Logged { condition, mut named }) in self.0.extract_if(.., |id, _| !current.contains_key(id)) {
            let mut end = endings.remove(&id).unwrap_or_else(|| condition.withdrawn());
            end.daemons.append(&mut named);
            events.push(end);
        }
        for (id, condition) in current {
            if let Some(logged) = self.0.get_mut(&id) {
                events.extend(logged.update(condition));
            } else {
                events.push(condition.started());
                self.0.insert(id, Logged { named: condition.daemons(), condition });
            }
        }
        for event in &mut events {
            // Only the status of the whole cluster shows whether the fault of a sampler is widespread.
            event.is_critical &= event.code.meaning().alarm != Alarm::Sickness;
        }
        events
    }
}

impl Logged {
    fn update(&mut self, condition: Condition) -> Vec<ClusterEvent> {
        let previous = std::mem::replace(&mut self.condition, condition);
        let is_per_node = previous.code.meaning().is_per_node() && self.condition.is_warning();
        if !is_per_node && self.condition.lost.is_none() {
            return Vec::new();
        }
        let daemons = self.condition.daemons();
        let joined: NameSet = daemons.difference(&self.named).cloned().collect();
        // The victims of a fault on an aggregator come and go with their jobs, which would flood the log.
        let left: NameSet = self.named.difference(&daemons).filter(|_| is_per_node).cloned().collect();
        self.named = self.named.difference(&left).chain(&joined).cloned().collect();
        let end = (!left.is_empty()).then(|| previous.withdrawn_from(left));
        end.into_iter().chain((!joined.is_empty()).then(|| self.condition.spread_to(joined))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::catalog::daemon_settings::ConflictingWriter;
    use crate::report::catalog::metric_sets::TooManySets;

    /// Returns the number of daemons of each event, and whether it is an end, while a condition spreads and recurs.
    fn events(condition: fn(NameSet) -> Condition) -> Vec<(usize, bool)> {
        let mut log = ConditionLog::default();
        let update = |count: usize| {
            let condition = condition((0..count).map(|number| format!("node-{number}").into()).collect());
            let current = (count > 0).then(|| (condition.id(), condition)).into_iter().collect();
            log.update(current, &mut Endings::new())
        };
        [1, 2, 10_000, 0, 3].map(update).concat().iter().map(|event| (event.daemons.len(), event.is_resolved)).collect()
    }

    #[test]
    fn spreading_is_logged_only_for_a_loss() {
        assert_eq!(events(|aggregators| TooManySets { aggregators }.into()), [(1, false), (10_000, true), (3, false)]);
        let of_loss = events(|daemons| ConflictingWriter { daemons }.into());
        assert_eq!(of_loss, [(1, false), (1, false), (9_998, false), (10_000, true), (3, false)]);
    }
}
