//! Property tests: from any initial state, maestro brings daemons to their desired state or reports why it cannot, and
//! then sends no more changes.
//!
//! Before maestro starts, an aggregator and a sampler go through a random history: an earlier configuration, the Python
//! maestro, manual `ldmsd_controller` commands, restarts and interrupted changes. To run more cases than the default,
//! use `PROPTEST_CASES=5000 cargo test --test worlds initial_states`.

mod daemon_history;
pub(crate) mod variants;

use std::collections::BTreeSet;

use maestro::desired::undeletable;
use maestro::ldmsd::Attribute;
use maestro::report::catalog::daemon_settings::ConfigWithheld;
use maestro::report::catalog::events::daemons::AggregatorShared;
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;
use proptest::prelude::*;
use proptest::test_runner::{RngSeed, TestRunner};

use crate::harness::drift_check::{
    InspectedDaemon, misconfigured, objects_of_other_clients, wrong_unreported_attributes,
};
use crate::harness::seeds::proptest_config;
use crate::harness::variants::as_written;
use crate::harness::world::{SECOND_US, World};
use daemon_history::{InitialState, any_initial_state, maestro_only_state};
use variants::{AGGREGATOR, SAMPLER};

/// The time for a handover of producers with temporary updaters. If the new owner cannot collect them, maestro gives up
/// after a minute.
const MOVE_US: u64 = 30 * SECOND_US;
/// How many more times to wait for [`MOVE_US`], because one handover may follow another.
const MOVES: usize = 6;
/// The time to converge after the handovers, if only maestro has configured the daemons.
const CONVERGENCE_US: u64 = 10 * SECOND_US;
/// The same if other clients have changed the daemons. Settings that they may have undone undetectably are resent
/// within a minute of the start.
const CONVERGENCE_AFTER_DRIFT_US: u64 = 70 * SECOND_US;
/// Long enough for a full probe of every daemon, and for one more retry of rejected commands.
const STEADY_STATE_US: u64 = 75 * SECOND_US;

fn converges(state: &InitialState, version: LdmsVersion) -> Result<(), TestCaseError> {
    run_to_convergence(state, version, CONVERGENCE_AFTER_DRIFT_US).map(drop)
}

/// Also checks the settings that ldmsd does not report. They must be correct if only maestro has configured the
/// daemons.
fn converges_completely(state: &InitialState, version: LdmsVersion) -> Result<(), TestCaseError> {
    let mut world = run_to_convergence(state, version, CONVERGENCE_US)?;
    for daemon in [AGGREGATOR, SAMPLER].map(Name::from) {
        let config = world.wanted(&world.site(), &daemon);
        let withheld = withheld(&world, &daemon);
        let mut at = InspectedDaemon { world: &mut world, daemon: &daemon };
        let mut faults = misconfigured(&config, &at);
        faults.retain(|(name, _)| !withheld.contains(name));
        faults.extend(wrong_unreported_attributes(&config, &mut at));
        prop_assert!(faults.is_empty(), "{daemon}: {faults:#?}");
    }
    Ok(())
}

fn run_to_convergence(state: &InitialState, version: LdmsVersion, within_us: u64) -> Result<World, TestCaseError> {
    as_written("the states are drawn with and without advertisers, and with commands that name producers");
    let mut world = state.replay(version);
    world.skip_convergence_check();
    let before = foreign_objects(&mut world);
    for _ in 0..=MOVES {
        world.run_for(MOVE_US);
        if !is_handing_over(&world) {
            break;
        }
    }
    prop_assert!(!is_handing_over(&world), "producers are still being handed over");
    world.run_for(within_us);
    if world.history.count::<AggregatorShared>() > 0 {
        // Without a checkpoint, maestro may attribute its predecessor's objects to another cluster, and then leaves
        // them unchanged.
        return Err(TestCaseError::reject("taken for another cluster"));
    }

    let begin_us = world.now_us();
    world.run_for(STEADY_STATE_US);
    for daemon in [AGGREGATOR, SAMPLER].map(Name::from) {
        let refused = refused(&world, &daemon);
        let sent = world.history.commands_since(begin_us).filter(|sent| sent.daemon == daemon && !sent.refused);
        let redundant = sent.map(|sent| &sent.command).filter(|command| {
            let names = [Attribute::Name, Attribute::Regex].map(|attribute| command.get(attribute).unwrap_or_default());
            !refused.iter().any(|refused| names.iter().any(|name| name.contains(refused)))
        });
        let redundant: Vec<String> = redundant.map(ToString::to_string).collect();
        prop_assert!(redundant.is_empty(), "{daemon} has converged, but still receives {redundant:#?}");
        let mut faults = world.faults_of(&world.site(), &daemon);
        faults.retain(|(name, _)| !refused.contains(name));
        prop_assert!(faults.is_empty(), "{daemon} has faults that no rejected command explains: {faults:#?}");
    }
    prop_assert_eq!(foreign_objects(&mut world), before, "objects of other clients must be unchanged");
    Ok(world)
}

fn is_handing_over(world: &World) -> bool {
    world.status().groups.iter().any(|group| !group.moving.is_empty())
}

/// Returns the names in the commands that a daemon has rejected, its undeletable producers and its withheld objects.
fn refused(world: &World, daemon: &Name) -> BTreeSet<String> {
    let refusals = world.status().refusals.into_iter().filter(|refusal| refusal.daemons.contains(daemon));
    let words = refusals.flat_map(|refusal| refusal.subject.split([' ', ':']).map(str::to_owned).collect::<Vec<_>>());
    let record = world.entries.daemons.get(daemon);
    let group = world.cluster.groups.values().find(|group| group.aggregators.contains(daemon));
    let producers = group.into_iter().flat_map(|group| group.producers.keys());
    let kept = producers.filter(|name| record.is_some_and(|record| record.sent.holds(&undeletable(name))));
    words.chain(kept.map(|name| name.to_string())).chain(withheld(world, daemon)).collect()
}

/// Returns the names of the objects that maestro reports as withheld from a daemon.
fn withheld(world: &World, daemon: &Name) -> Vec<String> {
    let conditions = world.status().findings.into_iter();
    let own = conditions.filter(|condition| condition.code == ConfigWithheld::CODE && condition.names.contains(daemon));
    own.filter_map(|condition| condition.object.rsplit(' ').next().map(str::to_owned)).collect()
}

fn foreign_objects(world: &mut World) -> Vec<(String, String)> {
    let daemons = [AGGREGATOR, SAMPLER].map(Name::from);
    daemons.iter().flat_map(|daemon| objects_of_other_clients(&mut InspectedDaemon { world, daemon })).collect()
}

/// Runs the first case that proptest draws with `PROPTEST_RNG_SEED=seed`.
fn run_case(seed: u64, version: LdmsVersion) {
    let config = ProptestConfig { cases: 1, rng_seed: RngSeed::Fixed(seed), ..proptest_config() };
    TestRunner::new(config).run(&any_initial_state(), |state| converges(&state, version)).unwrap();
}

#[test]
fn states_that_once_failed_converge() {
    run_case(100_003, LdmsVersion::V44);
    run_case(67_801_453, LdmsVersion::V44);
    run_case(55_126_753, LdmsVersion::V45);
    run_case(86_620_867, LdmsVersion::V45);
    run_case(97_028_464, LdmsVersion::V45);
}

proptest! {
    #![proptest_config(proptest_config())]

    #[test]
    fn daemons_of_the_development_branch_converge(state in any_initial_state()) {
        converges(&state, LdmsVersion::Main)?;
    }

    #[test]
    fn daemons_of_4_5_converge(state in any_initial_state()) {
        converges(&state, LdmsVersion::V45)?;
    }

    #[test]
    fn daemons_of_4_4_converge(state in any_initial_state()) {
        converges(&state, LdmsVersion::V44)?;
    }

    #[test]
    fn daemons_configured_only_by_maestro_converge_completely(
        state in maestro_only_state(),
        version in proptest::sample::select(vec![LdmsVersion::Main, LdmsVersion::V45, LdmsVersion::V44]),
    ) {
        converges_completely(&state, version)?;
    }
}
