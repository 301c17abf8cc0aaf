//! Generates a world and its faults from a seed.

use maestro::config::model::Cluster;
use maestro::controller::Rebalance;
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;

use super::clusters::{fixture, generated, uneven};
use super::faults::FaultKind;
use super::seeds::record_loss_limits;
use super::world::{MS_US, SECOND_US, World};

/// The length of the period in which faults are injected.
pub(crate) const FAULTS_US: u64 = 90 * SECOND_US;
/// The operator drains aggregators in one out of this many worlds.
pub(crate) const DRAINS_IN_ONE_OF: u64 = 5;

pub(crate) fn world(seed: u64) -> World {
    let version = [LdmsVersion::Main, LdmsVersion::V45, LdmsVersion::V44][seed as usize % 3];
    let cluster = match seed / 3 % 16 {
        0..5 => fixture("basic-current"),
        5..9 => fixture("three-levels-current"),
        9..14 => fixture("two-groups-current"),
        14 => generated(12, 4, 2),
        _ => generated(24, 5, 2),
    };
    let mut world = World::new(seed, version, cluster);
    // Batched work must give the same result for any batch size.
    world.settings.max_daemons_per_step = [256, 3][seed as usize / 2 % 2];
    world.settings.max_handovers = [500, 2][seed as usize / 4 % 2];
    // In some worlds, a few daemons are overloaded and respond slowly.
    if (seed / 5).is_multiple_of(3) {
        let daemons: Vec<Name> = world.cluster.daemons.keys().cloned().collect();
        for _ in 0..3 {
            let daemon = daemons[world.random(0..daemons.len() as u64) as usize].clone();
            let latency_us = world.random(50 * MS_US..1_500 * MS_US);
            world.slow.insert(daemon, latency_us);
        }
    }
    world
}

/// The world of a seed, balanced by sets.
pub(crate) fn world_by_sets(seed: u64) -> World {
    let cluster = if (seed / 2).is_multiple_of(3) { fixture("sets-current") } else { uneven() };
    // On 4.4 a plugin has one instance, and these clusters need several.
    let mut world = by_sets(seed, [LdmsVersion::Main, LdmsVersion::V45][seed as usize % 2], cluster);
    world.settings.standby = seed % 5 == 3;
    world
}

pub(crate) fn by_sets(seed: u64, version: LdmsVersion, cluster: Cluster) -> World {
    let mut world = World::new(seed, version, cluster);
    world.settings.rebalance = Rebalance::Sets;
    world
}

/// Runs a world through the faults of its seed.
pub(crate) fn run_with_faults(world: &mut World, seed: u64) {
    world.start_maestro();
    let converges_first = seed.is_multiple_of(2);
    if converges_first {
        world.run_for(15 * SECOND_US);
    }
    world.draw_faults(FAULTS_US);
    if seed % DRAINS_IN_ONE_OF == 4 {
        world.draw_drains(FAULTS_US);
    }
    world.run_for(FAULTS_US + 5 * SECOND_US);
}

/// Runs the final checks. Then lets aggregators fail one at a time, which shows whether the earlier faults have left
/// the cluster able to keep the loss limits. Returns the failed checks.
pub(crate) fn end_with_lone_failures(world: &mut World) -> Vec<String> {
    const KINDS: [FaultKind; 4] =
        [FaultKind::Dead, FaultKind::Hanging, FaultKind::WithoutNetwork, FaultKind::WithoutPower];
    let mut failed = world.end();
    if !failed.is_empty() {
        return failed;
    }
    for group in world.cluster.clone().groups.values() {
        let mut working = group.aggregators.clone();
        for _ in 1..working.len().min(3) {
            let aggregator = working.remove(world.random(0..working.len() as u64) as usize);
            let (kind, phase_us) = (KINDS[world.random(0..KINDS.len() as u64) as usize], world.random(0..SECOND_US));
            world.begin_fault(&aggregator, kind);
            world.run_for(20 * SECOND_US + phase_us);
        }
    }
    record_loss_limits(world.count_loss_limits());
    failed.extend(world.samples_lost_on_the_way(0));
    failed.append(&mut world.history.violations);
    failed
}
