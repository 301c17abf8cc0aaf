//! Restarts whole levels repeatedly, together and one daemon at a time. The last restart must cost no more than the
//! first.

use maestro::report::catalog::events::failover::CrashLoop;
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;

use crate::harness::clusters::{Layout, TREE, read};
use crate::harness::faults::FaultKind;
use crate::harness::random_worlds::{Draft, VERSIONS};
use crate::harness::scenarios::{converged_world, name};
use crate::harness::seeds::run_random_worlds;
use crate::harness::timeline::{Incident, Time, Timeline, judge_timeline};
use crate::harness::variants::{Variant, use_variants, use_versions};
use crate::harness::world::{SECOND_US, World};

const ROUNDS: usize = 5;
const DEFAULT_SEED_COUNT: usize = 3;

/// Returns, for each round, the largest number of samples that any set has lost on `top`.
fn max_loss_per_round(world: &mut World, restart: impl Fn(&mut World)) -> Vec<u64> {
    let round = |_| {
        let since_us = world.now_us();
        restart(world);
        world.run_for(30 * SECOND_US);
        // Start at the last sample before the restart.
        world.lost_on(&[name("top")], since_us - SECOND_US).into_values().max().unwrap_or(u64::MAX)
    };
    (0..ROUNDS).map(round).collect()
}

fn aggregators() -> Vec<Name> {
    ["agg-1", "agg-2", "agg-3", "top"].map(name).to_vec()
}

#[test]
fn aggregators_restarted_together_are_configured_at_once_each_time() {
    use_variants(&[Variant::Sets]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, read(TREE));
    let lost = max_loss_per_round(&mut world, |world| {
        aggregators().iter().for_each(|daemon| world.kill(daemon));
        world.run_for(SECOND_US);
        aggregators().iter().for_each(|daemon| world.restart(daemon));
    });
    assert!(lost.iter().all(|of_round| *of_round <= lost[0] + 1), "{lost:?}");
    assert_eq!(world.history.count::<CrashLoop>(), 0);
    assert_eq!(world.end(), [""; 0]);
}

#[test]
fn aggregators_restarted_in_turn_are_configured_at_once_each_time() {
    use_variants(&[Variant::Advertise]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(2, read(TREE));
    let lost = max_loss_per_round(&mut world, |world| {
        for daemon in aggregators() {
            world.kill(&daemon);
            world.run_for(SECOND_US);
            world.restart(&daemon);
            world.run_for(2 * SECOND_US);
            assert!(!world.updaters_on(&daemon).is_empty(), "{daemon} is not configured");
            world.run_for(2 * SECOND_US);
        }
    });
    // The manual's figures for three crashes, and for the restart of the only store.
    assert!(lost.iter().all(|of_round| *of_round <= 3 * 2 + 3), "{lost:?}");
    assert_eq!(world.history.count::<CrashLoop>(), 0);
    assert_eq!(world.end(), [""; 0]);
}

/// Draws restarts and drains of whole levels, even before the previous restart has settled.
fn draw(seed: u64) -> Timeline {
    let layout = if seed.is_multiple_of(2) { Layout::WithTwoTops } else { Layout::Tree };
    let draft = Draft::new(seed, VERSIONS[seed as usize / 2 % 2], layout);
    let (all, nodes) = (draft.daemons(), draft.samplers());
    let (aggregators, tops): (Vec<Name>, Vec<Name>) =
        draft.aggregators().into_iter().partition(|daemon| daemon.starts_with("agg"));
    let Draft { mut timeline, mut dice, .. } = draft;
    let mut at_us = 20 * SECOND_US + dice.roll(0..SECOND_US);
    for _ in 0..8 {
        let level = dice.pick(&[&aggregators, &tops, &nodes, &all]).clone();
        if dice.one_in(4) {
            let drained = vec![dice.pick(&aggregators), dice.pick(&tops)];
            timeline.faults.push(Incident::lasting(at_us, at_us + 20 * SECOND_US, FaultKind::Drained, drained));
            at_us += 20 * SECOND_US;
        } else {
            let at_once = if dice.one_in(2) { level.len() } else { 1 };
            for daemons in level.chunks(at_once) {
                timeline.faults.push(Incident::lasting(at_us, at_us + SECOND_US, FaultKind::Dead, daemons.to_vec()));
                at_us += SECOND_US + dice.roll(0..5 * SECOND_US);
            }
        }
        at_us += dice.roll(5 * SECOND_US..40 * SECOND_US);
    }
    Timeline { healed: Time { us: at_us }, ..timeline }
}

#[test]
pub(crate) fn random_worlds_with_restarting_levels_converge() {
    use_variants(&[Variant::Aliased, Variant::Sets, Variant::Peers, Variant::Advertise]);
    run_random_worlds(DEFAULT_SEED_COUNT, |seed| draw(seed).among_bystanders(), judge_timeline);
}
