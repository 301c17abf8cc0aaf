//! The part of the status that notifications depend on.

use std::collections::BTreeMap;

use crate::report::catalog::collection::{CollectionObstacle, CollectionUnknown, ProducersNotCollected};
use crate::report::catalog::daemon_settings::CommandRejected;
use crate::report::catalog::instances::InstanceUnreachable;
use crate::report::catalog::meaning::{Affects, Alarm, Detection};
use crate::report::catalog::storage::SUSPECT_SUFFIX;
use crate::report::status::{DaemonState, Status};
use crate::report::{Condition, ConditionId};
use crate::util::{Name, NameSet};

#[derive(Debug, Default)]
pub struct Snapshot<'s> {
    pub(super) now_ms: u64,
    /// The conditions that deserve a notification, the most severe first.
    pub(super) conditions: Vec<&'s Condition>,
    /// The daemons that an operator or the configuration has drained.
    pub(super) drained: NameSet,
    /// The daemons and maestro instances that are down, or whose state is not known yet.
    pub(super) not_up: NameSet,
    /// When maestro first found each sampler down whose time of failure is unknown.
    pub(super) found_down_ms: BTreeMap<Name, u64>,
    /// All daemons that are known to be up, if the status lacks the daemons of an unreachable instance.
    pub(super) known_up: Option<NameSet>,
    /// The aggregators that maestro has drained because they cannot store.
    pub(super) unable_to_store: NameSet,
    pub(super) uncollected: NameSet,
    /// The daemons that reject any command, including drained ones.
    pub(super) rejecting: NameSet,
    /// The samplers with a plugin that takes no samples.
    pub(super) not_sampling: NameSet,
    /// The faults of plugins, including those for which `conditions` has another fault of the same samplers.
    pub(super) plugin_faults: Vec<&'s Condition>,
}

impl<'s> Snapshot<'s> {
    /// Takes the snapshot of a joined status.
    pub fn of(status: &'s Status) -> Snapshot<'s> {
        let is_notified =
            |condition: &&Condition| condition.is_warning() && condition.code.meaning().alarm != Alarm::Unnotified;
        let conditions: Vec<&Condition> = status.assessment.conditions.iter().filter(is_notified).collect();
        let faults = conditions.iter().filter(|condition| condition.code.meaning().affects == Affects::Sampling);

        let mut drained: NameSet = status.drained.iter().flat_map(|drain| &drain.daemons).cloned().collect();
        let mut not_up = status.samplers.unknown.clone();
        not_up.extend(status.samplers.down.iter().flat_map(|down| &down.daemons).cloned());
        let dead_instances = status.maestros.iter().filter(|instance| !instance.is_alive);
        not_up.extend(dead_instances.map(|instance| instance.name.clone()));
        let mut unable_to_store = NameSet::default();
        for aggregator in status.aggregators() {
            if let Some(drain) = &aggregator.drained {
                let list = if drain.is_unable { &mut unable_to_store } else { &mut drained };
                list.insert(aggregator.name.clone());
            }
            if matches!(aggregator.state, DaemonState::Down { .. } | DaemonState::Unknown) {
                not_up.insert(aggregator.name.clone());
            }
        }
        let mut found_down_ms = BTreeMap::new();
        for down in status.samplers.down.iter().filter(|down| down.is_older) {
            found_down_ms.extend(down.daemons.iter().map(|name| (name.clone(), down.since_ms)));
        }
        let is_incomplete = status.maestros.iter().any(|instance| instance.silent.is_some());
        let aggregators = status.aggregators().map(|aggregator| &aggregator.name);
        Snapshot {
            now_ms: status.at_ms,
            known_up: is_incomplete.then(|| status.samplers.up.iter().chain(aggregators).cloned().collect()),
            found_down_ms,
            unable_to_store,
            not_sampling: faults.flat_map(|fault| &fault.names).cloned().collect(),
            plugin_faults: status.plugin_faults().collect(),
            conditions,
            drained,
            not_up,
            uncollected: status.assessment.uncollected.clone(),
            rejecting: status.refusals.iter().flat_map(|refusal| &refusal.daemons).cloned().collect(),
        }
    }

    /// Returns the daemons for which a condition only follows from another one, and so is not notified.
    pub(super) fn inhibited(&self, condition: &Condition) -> Option<&NameSet> {
        if condition.code == CollectionUnknown::CODE {
            return Some(&self.not_up);
        }
        let obstacle = &condition.details.get::<ProducersNotCollected>()?.obstacle;
        CollectionObstacle::PLUGIN_SYMPTOMS.contains(obstacle).then_some(&self.not_sampling)
    }

    /// Returns whether a daemon has recovered from a problem that is no longer reported for it. A problem also
    /// disappears when a daemon is drained, or when a worse problem hides it.
    ///
    /// `aggregator` is where the problem was observed, if that is not the daemon itself.
    pub(super) fn confirms_recovery(&self, id: &ConditionId, aggregator: Option<&Name>, daemon: &Name) -> bool {
        let ConditionId { code, object } = id;
        let is_missing = !daemon.is_empty() && self.known_up.as_ref().is_some_and(|up| !up.contains(daemon));
        let is_hidden = self.plugin_faults.iter().any(|fault| fault.id() == *id && fault.names.contains(daemon));
        if self.not_up.contains(daemon)
            || is_missing
            || is_hidden
            || aggregator.is_some_and(|name| self.is_inactive(name))
        {
            return false;
        }
        let is_drained = self.drained.contains(daemon);
        if code.meaning().detection == Detection::Connection {
            true
        } else if *code == CommandRejected::CODE {
            !(is_drained && self.rejecting.contains(daemon))
        } else if code.meaning().affects == Affects::Producers {
            !self.uncollected.contains(daemon)
        } else if *code == InstanceUnreachable::CODE {
            !self.not_up.contains(&Name::from(object.as_str()))
        } else {
            // The other problems are not checked on drained samplers, and most need samples to be observed.
            !is_drained && !self.uncollected.contains(daemon) && !self.has_other_problem(id, daemon)
        }
    }

    fn is_inactive(&self, aggregator: &Name) -> bool {
        [&self.not_up, &self.drained, &self.unable_to_store].iter().any(|names| names.contains(aggregator))
    }

    /// Returns whether the same object now has another problem, as when a nearly full disk has become full, or a
    /// suspected storage policy has been disabled.
    fn has_other_problem(&self, id: &ConditionId, daemon: &Name) -> bool {
        let object = id.object.trim_suffix(SUSPECT_SUFFIX);
        let is_successor = |other: &&Condition| other.object == object && other.names.contains(daemon);
        !object.is_empty() && self.conditions.iter().any(is_successor)
    }
}
