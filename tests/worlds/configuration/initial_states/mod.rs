//! Property tests: from any initial state, maestro brings daemons to their desired state or reports why it cannot, and
//! then sends no more changes.
//!
//! Before maestro starts, an aggregator and a sampler go through a random history: an earlier configuration, the Python
//! maestro, manual `ldmsd_controller` commands, restarts and interrupted changes. To run more cases than the default,
//! use `PROPTEST_CASES=5000 cargo test --test worlds initial_states`.

mod daemon_history;
mod variants;

use std::collections::BTreeSet;

use maestro::desired::undeletable;
use maestro::ldmsd::Attribute;
use maestro::report::catalog::events::daemons::AggregatorShared;
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;
use proptest::prelude::*;

use crate::harness::drift_check::{Looked, given_otherwise, misconfigured, of_others};
use crate::harness::world::{SECOND_US, World};
use daemon_history::{InitialState, known_past, past};
use variants::{AGGREGATOR, SAMPLER};

/// By then producers are handed over, with temporary updaters, unless the new owner cannot collect them. Maestro gives up
/// after a minute.
const MOVE_US: u64 = 30 * SECOND_US;
/// How often that may be waited for again: one move may follow another.
const MOVES: usize = 6;
/// How long maestro may then take to make daemons right that it has had for itself, and those that others have changed:
/// what they may have undone unseen is sent again within a minute from the beginning.
const MAKING_RIGHT_US: u64 = 10 * SECOND_US;
const MAKING_RIGHT_AFTER_OTHERS_US: u64 = 70 * SECOND_US;
/// Long enough for a look at everything, and for one more try of what is refused.
const AT_REST_US: u64 = 75 * SECOND_US;
/// How many pasts the usual run tries on each line of development.
const PASTS: u32 = 7;

/// So many pasts unless `PROPTEST_CASES` says otherwise. A file of failures would be written among the sources.
fn proptest_config() -> ProptestConfig {
    let default = ProptestConfig { failure_persistence: None, ..ProptestConfig::default() };
    let is_told = std::env::var_os("PROPTEST_CASES").is_some();
    if is_told { default } else { ProptestConfig { cases: PASTS, ..default } }
}

fn converges(past: &InitialState, imitation: LdmsVersion) -> Result<(), TestCaseError> {
    made_right(past, imitation, MAKING_RIGHT_AFTER_OTHERS_US).map(drop)
}

/// Of daemons that only maestro has configured, even what they do not show is right.
fn converges_in_all(past: &InitialState, imitation: LdmsVersion) -> Result<(), TestCaseError> {
    let mut world = made_right(past, imitation, MAKING_RIGHT_US)?;
    for daemon in [AGGREGATOR, SAMPLER].map(Name::from) {
        let config = world.wanted(&world.site(), &daemon);
        let mut at = Looked { world: &mut world, daemon: &daemon };
        let mut faults = misconfigured(&config, &at);
        faults.extend(given_otherwise(&config, &mut at));
        prop_assert!(faults.is_empty(), "{daemon}: {faults:#?}");
    }
    Ok(())
}

fn made_right(past: &InitialState, imitation: LdmsVersion, within_us: u64) -> Result<World, TestCaseError> {
    let mut world = past.live(imitation);
    world.skip_convergence_check();
    let before = made_by_others(&mut world);
    for _ in 0..=MOVES {
        world.run_for(MOVE_US);
        if !hands_over(&world) {
            break;
        }
    }
    prop_assert!(!hands_over(&world), "producers are handed over for ever");
    world.run_for(within_us);
    if world.history.count::<AggregatorShared>() > 0 {
        // Without notes, maestro may take what its predecessor left for another cluster's, and leaves that alone.
        return Err(TestCaseError::reject("taken for another cluster"));
    }

    let begin_us = world.now_us();
    world.run_for(AT_REST_US);
    for daemon in [AGGREGATOR, SAMPLER].map(Name::from) {
        let refused = refused(&world, &daemon);
        let sent = world.history.commands_since(begin_us).filter(|sent| sent.daemon == daemon && !sent.refused);
        let needless = sent.map(|sent| &sent.command).filter(|command| {
            let names = [Attribute::Name, Attribute::Regex].map(|attribute| command.get(attribute).unwrap_or_default());
            !refused.iter().any(|refused| names.iter().any(|name| name.contains(refused)))
        });
        let needless: Vec<String> = needless.map(ToString::to_string).collect();
        prop_assert!(needless.is_empty(), "{daemon} is right, and is sent {needless:#?}");
        let mut faults = world.faults_of(&world.site(), &daemon);
        faults.retain(|(name, _)| !refused.contains(name));
        prop_assert!(faults.is_empty(), "{daemon} is not right, and has refused nothing of it: {faults:#?}");
    }
    prop_assert_eq!(made_by_others(&mut world), before, "what others made");
    Ok(world)
}

fn hands_over(world: &World) -> bool {
    world.status().groups.iter().any(|group| !group.moving.is_empty())
}

/// The names in what a daemon has refused, and of the producers there that cannot be deleted.
fn refused(world: &World, daemon: &Name) -> BTreeSet<String> {
    let refusals = world.status().refusals.into_iter().filter(|refusal| refusal.daemons.contains(daemon));
    let words = refusals.flat_map(|refusal| refusal.subject.split([' ', ':']).map(str::to_owned).collect::<Vec<_>>());
    let record = world.entries.daemons.get(daemon);
    let group = world.cluster.groups.values().find(|group| group.aggregators.contains(daemon));
    let producers = group.into_iter().flat_map(|group| group.producers.keys());
    let kept = producers.filter(|name| record.is_some_and(|record| record.sent.holds(&undeletable(name))));
    words.chain(kept.map(|name| name.to_string())).collect()
}

fn made_by_others(world: &mut World) -> Vec<(String, String)> {
    let daemons = [AGGREGATOR, SAMPLER].map(Name::from);
    daemons.iter().flat_map(|daemon| of_others(&mut Looked { world, daemon })).collect()
}

proptest! {
    #![proptest_config(proptest_config())]

    #[test]
    fn daemons_of_the_development_branch_converge(past in past()) {
        converges(&past, LdmsVersion::Main)?;
    }

    #[test]
    fn daemons_of_4_5_converge(past in past()) {
        converges(&past, LdmsVersion::V45)?;
    }

    #[test]
    fn daemons_of_4_4_converge(past in past()) {
        converges(&past, LdmsVersion::V44)?;
    }

    #[test]
    fn daemons_configured_only_by_maestro_converge_completely(
        past in known_past(),
        imitation in proptest::sample::select(vec![LdmsVersion::Main, LdmsVersion::V45, LdmsVersion::V44]),
    ) {
        converges_in_all(&past, imitation)?;
    }
}
