//! Judges the crashes of simulated daemons, and counts the defects of ldmsd that maestro cannot avoid.
//!
//! A defect is accepted only on evidence from the simulator, never on what maestro has recorded.

use std::collections::BTreeSet;

use maestro::config::model::Producer;
use maestro::util::Name;

use super::judgement::Rule;
use super::world::World;

/// The simulator's reason for an exit that a scenario has asked for with `fatal_policies`.
const FATAL_POLICY: &str = "a fatal storage policy got its second sample";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum LdmsdDefect {
    /// A copy of a metric set waits for an update for ever. Only a restart of its producer ends that.
    HungCopy,
    /// A producer stays, because ldmsd has leaked a reference to it.
    UndeletableProducer,
}

impl World {
    pub(crate) fn accept_defect(&mut self, daemon: &Name, defect: LdmsdDefect) {
        self.history.log(self.now_us(), || format!("*** {daemon} shows the ldmsd defect {defect:?}"));
        *self.history.ldmsd_defects.entry(defect).or_default() += 1;
    }

    /// Records the daemons that have exited without an injected fault. They stay down until the faults are cleared.
    pub(super) fn judge_crashes(&mut self) {
        for (host, reason) in std::mem::take(&mut self.network.ended) {
            let daemon = self.hosts.iter().find(|(_, other)| **other == host).map(|(daemon, _)| daemon.clone());
            if reason != FATAL_POLICY && self.expected_crash != Some(reason) {
                self.violation(Rule::DaemonCrashed, format!("the daemon on {host} has died: {reason}"));
            }
            if let Some(daemon) = daemon {
                self.record_exit(&daemon, "has died");
            }
        }
    }

    /// Returns whether an aggregator cannot collect a producer, because it has an undeletable one of that name with
    /// another port.
    pub(super) fn is_stranded(&mut self, aggregator: &Name, producer: &Producer) -> bool {
        let port = self.cluster.endpoint(&producer.daemon, &producer.endpoint).map(|(_, endpoint)| endpoint.port);
        port.is_some()
            && !self.undeletable(aggregator, [producer.name.as_str()].into_iter()).is_empty()
            && self.producers_on(aggregator).get(&producer.name).is_some_and(|found| Some(found.port) != port)
    }

    /// Returns the daemons that a partner of `failed` cannot take over for that reason.
    pub(super) fn stranded_samplers(&mut self, failed: &Name) -> BTreeSet<Name> {
        let (_, group) = self.group_of(failed).unwrap();
        let mut stranded = BTreeSet::new();
        for partner in group.aggregators.iter().filter(|aggregator| *aggregator != failed) {
            for producer in group.producers.values() {
                if self.is_stranded(partner, producer) {
                    self.accept_defect(partner, LdmsdDefect::UndeletableProducer);
                    stranded.insert(producer.daemon.clone());
                }
            }
        }
        stranded
    }

    /// Returns those of `producers` that exist on an aggregator and cannot be deleted.
    pub(crate) fn undeletable<'n>(
        &self,
        aggregator: &Name,
        producers: impl Iterator<Item = &'n str>,
    ) -> BTreeSet<String> {
        let daemon = self.network.daemon(self.host(aggregator));
        producers.filter(|name| daemon.is_some_and(|daemon| daemon.is_undeletable(name))).map(str::to_owned).collect()
    }
}
