//! The invariants of standby connections.

use std::collections::BTreeMap;

use maestro::config::model::{AggregatorGroup, Producer};
use maestro::ldmsd::Numbering;
use maestro::ldmsd::observation::ProducerState;
use maestro::util::Name;

use super::bystanders::is_broken;
use super::world::World;

impl World {
    pub(crate) fn keeps_standbys(&self, group: &AggregatorGroup) -> bool {
        let samples =
            |producer: &Producer| self.cluster.samplers.values().any(|one| one.daemons.contains(&producer.daemon));
        self.settings.standby
            && group.producers.values().any(|producer| !producer.is_advertised())
            && group.aggregators.len() > 1
            && group.subscriptions.is_empty()
            && (self.numbering() != Numbering::V44 || group.producers.values().all(samples))
    }

    /// Checks that each producer is connected, but not collected, on exactly one aggregator besides its preferred one,
    /// and that the standbys for each aggregator are spread evenly.
    pub(crate) fn check_standbys(&mut self, group: &AggregatorGroup, faults: &mut Vec<String>) {
        let homes = self.homes(group);
        let mut standbys: BTreeMap<Name, Vec<&Name>> = BTreeMap::new();
        for aggregator in &group.aggregators {
            let collected = self.collected_on(aggregator);
            for (producer, found) in self.producers_on(aggregator) {
                if homes.get(&producer).is_none_or(|home| home == aggregator) || !found.state.is_started() {
                    continue;
                }
                if collected.contains(&producer) || found.sets.iter().any(|set| set.state.is_ready()) {
                    faults.push(format!("{aggregator} collects {producer}, which stands by there: {found:?}"));
                }
                let lacks_sets = found.sets.is_empty() && !self.has_only_broken_sources(&producer);
                if lacks_sets || (found.state != ProducerState::Connected && !is_broken(&producer)) {
                    faults.push(format!("{producer} is not connected to {aggregator}, where it stands by: {found:?}"));
                }
                standbys.entry(producer).or_default().push(aggregator);
            }
        }
        for home in &group.aggregators {
            let others = group.aggregators.iter().filter(|other| *other != home);
            let mut loads: BTreeMap<&Name, usize> = others.map(|other| (other, 0)).collect();
            let configured = group.producers.values().filter(|producer| !producer.is_advertised());
            for producer in configured.map(|producer| &producer.name).filter(|producer| homes[*producer] == *home) {
                match standbys.get(producer).map(Vec::as_slice) {
                    Some([aggregator]) => *loads.entry(aggregator).or_default() += 1,
                    other => faults.push(format!("{producer} stands by on {other:?}")),
                }
            }
            // An aggregator that owns one producer fewer takes one more standby.
            if loads.values().max() > loads.values().min().map(|least| least + 2).as_ref() {
                faults.push(format!("the standbys of {home} are spread as {loads:?}"));
            }
        }
    }
}
