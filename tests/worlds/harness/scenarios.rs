//! The usual first steps of a scenario, and the questions that many scenarios ask.

use std::collections::{BTreeMap, BTreeSet};

use maestro::config::model::Cluster;
use maestro::controller::Rebalance;
use maestro::ldmsd::{Attribute, Verb};
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;

use super::clusters::read;
use super::variants::choose_version;
use super::world::{SECOND_US, World};

/// Returns a healthy world that has converged, in the variant and the LDMS version that the test has stated.
pub(crate) fn converged_world(seed: u64, cluster: Cluster) -> World {
    converged_on(choose_version(seed), seed, cluster)
}

pub(crate) fn converged_on(version: LdmsVersion, seed: u64, cluster: Cluster) -> World {
    converged(World::new(seed, version, cluster), 20 * SECOND_US)
}

/// Starts maestro, and asserts that the world has converged after `us`.
pub(crate) fn converged(mut world: World, us: u64) -> World {
    world.start_maestro();
    world.run_for(us);
    assert_eq!(world.faults_of_state(), [""; 0]);
    world
}

pub(crate) fn name(text: &str) -> Name {
    Name::from(text)
}

/// Counts the started producers of a group on the aggregators that are up, by producer and by aggregator.
pub(crate) fn running(world: &mut World, group: &str) -> (BTreeMap<Name, usize>, BTreeMap<Name, usize>) {
    let group = world.topology.groups[&name(group)].clone();
    let (mut of_producer, mut of_aggregator) = (BTreeMap::new(), BTreeMap::new());
    for aggregator in group.aggregators.iter().filter(|aggregator| world.is_up(aggregator)).cloned().collect::<Vec<_>>()
    {
        let started = world.producers_on(&aggregator).into_iter().filter(|(_, found)| found.state.is_started());
        for (producer, _) in started {
            *of_producer.entry(producer).or_default() += 1;
            *of_aggregator.entry(aggregator.clone()).or_default() += 1;
        }
    }
    (of_producer, of_aggregator)
}

/// Returns the daemon and the `name` attribute of each command with `verb` sent since `begin_us`.
pub(crate) fn sent(world: &World, begin_us: u64, verb: Verb) -> BTreeSet<(String, String)> {
    let commands = world.history.commands_since(begin_us).filter(|sent| sent.command.verb == verb);
    let names =
        commands.filter_map(|sent| Some((sent.daemon.to_string(), sent.command.get(Attribute::Name)?.to_owned())));
    names.collect()
}

pub(crate) fn running_world(version: LdmsVersion, yaml: &str) -> World {
    let mut world = World::new(1, version, read(yaml));
    world.start_maestro();
    world.run_for(40 * SECOND_US);
    world
}

/// Returns the started producers on these aggregators that do not receive their subscribed streams.
pub(crate) fn without_streams(world: &mut World, aggregators: &[&str]) -> Vec<Name> {
    let mut without = Vec::new();
    for aggregator in aggregators.iter().map(|aggregator| name(aggregator)) {
        let started = world.producers_on(&aggregator).into_iter().filter(|(_, found)| found.state.is_started());
        let host = world.host(&aggregator).to_owned();
        without.extend(started.map(|(producer, _)| producer).filter(|name| !world.network.gets_streams(&host, name)));
    }
    without
}

/// Describes each started producer on these aggregators whose active message tags differ from its subscriptions.
pub(crate) fn without_messages(world: &mut World, aggregators: &[&str]) -> Vec<String> {
    let mut without = Vec::new();
    for aggregator in aggregators.iter().map(|aggregator| name(aggregator)) {
        let started = world.producers_on(&aggregator).into_iter().filter(|(_, found)| found.state.is_started());
        let host = world.host(&aggregator).to_owned();
        for (producer, _) in started {
            let slurm = ["node-1-", "node-2-"].iter().any(|begin| producer.starts_with(begin)).then_some("slurm");
            let wanted: BTreeSet<String> = slurm.into_iter().chain(["darshan"]).map(str::to_owned).collect();
            let tags = world.network.active_tags(&host, &producer);
            if tags != wanted {
                without.push(format!("{producer} on {aggregator} has {tags:?}"));
            }
        }
    }
    without
}

pub(crate) fn by_sets(seed: u64, version: LdmsVersion, cluster: Cluster) -> World {
    let mut world = World::new(seed, version, cluster);
    world.settings.rebalance = Rebalance::Sets;
    world
}
