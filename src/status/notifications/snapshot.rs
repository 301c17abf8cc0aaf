//! The part of the status that notifications depend on.

use crate::facts::catalog::collection::{CollectionUnknown, ProducersNotCollected};
use crate::facts::catalog::daemon_settings::CommandRejected;
use crate::facts::catalog::daemons::{AggregatorDown, ClusterPaused, SamplerDown};
use crate::facts::catalog::notifier;
use crate::facts::catalog::plugins::{PluginBlocked, PluginHung, PluginNoSamples, PluginStopped};
use crate::facts::{Code, Condition};
use crate::notation::{Name, NameSet};
use crate::status::{DaemonState, Status};

#[derive(Debug, Default)]
pub struct Snapshot<'s> {
    pub(super) now_ms: u64,
    /// The conditions that deserve a notification, the most severe first.
    pub(super) conditions: Vec<&'s Condition>,
    /// The daemons that an operator or the configuration has drained.
    pub(super) drained: NameSet,
    /// The daemons that are down, or whose state is not known yet.
    pub(super) not_up: NameSet,
    pub(super) uncollected: NameSet,
    /// The daemons that reject any command, including drained ones.
    pub(super) rejecting: NameSet,
    /// The samplers with a plugin that takes no samples.
    pub(super) not_sampling: NameSet,
}

impl<'s> Snapshot<'s> {
    /// Takes the snapshot of a joined status.
    pub fn of(status: &'s Status) -> Snapshot<'s> {
        // A pause is planned, and a failing notifier cannot report itself.
        let is_notified = |condition: &&Condition| {
            condition.is_warning() && condition.code != ClusterPaused::CODE && !notifier::is_failure(condition)
        };
        let conditions: Vec<&Condition> = status.assessment.matters.iter().filter(is_notified).collect();
        let plugin_faults = [PluginStopped::CODE, PluginHung::CODE, PluginBlocked::CODE, PluginNoSamples::CODE];
        let faults = conditions.iter().filter(|condition| plugin_faults.contains(&condition.code));

        let mut drained: NameSet = status.out_of_service.iter().flat_map(|drain| &drain.daemons).cloned().collect();
        let mut not_up = status.samplers.unknown.clone();
        not_up.extend(status.samplers.down.iter().flat_map(|down| &down.daemons).cloned());
        for aggregator in status.aggregators() {
            // If maestro has drained an aggregator because it cannot store, operators still need to know.
            if aggregator.drained.as_ref().is_some_and(|drain| !drain.is_unable) {
                drained.insert(aggregator.name.clone());
            }
            if matches!(aggregator.state, DaemonState::Down { .. } | DaemonState::Unknown) {
                not_up.insert(aggregator.name.clone());
            }
        }
        Snapshot {
            now_ms: status.at_ms,
            not_sampling: faults.flat_map(|fault| &fault.names).cloned().collect(),
            conditions,
            drained,
            not_up,
            uncollected: status.assessment.uncollected.clone(),
            rejecting: status.refusals.iter().flat_map(|refusal| &refusal.daemons).cloned().collect(),
        }
    }

    /// Returns whether a condition is not notified for a daemon: the daemon is drained, or the condition only follows
    /// from another one.
    pub(super) fn is_muted(&self, code: &Code, daemon: &Name) -> bool {
        self.drained.contains(daemon) || (*code == ProducersNotCollected::CODE && self.not_sampling.contains(daemon))
    }

    /// Returns whether a daemon has recovered from a problem that is no longer reported for it. A problem also
    /// disappears when the daemon is drained, or when a worse problem hides it.
    pub(super) fn confirms_recovery(&self, code: &Code, daemon: &Name) -> bool {
        if self.not_up.contains(daemon) {
            return false;
        }
        let is_drained = self.drained.contains(daemon);
        if [SamplerDown::CODE, AggregatorDown::CODE].contains(code) {
            true
        } else if *code == CommandRejected::CODE {
            !(is_drained && self.rejecting.contains(daemon))
        } else if [ProducersNotCollected::CODE, CollectionUnknown::CODE].contains(code) {
            !self.uncollected.contains(daemon)
        } else {
            // The other problems are not checked on drained samplers, and most need samples to be observed.
            !is_drained && !self.uncollected.contains(daemon)
        }
    }
}
