//! From any initial state, maestro brings daemons to their desired state or reports why it cannot, and
//! then sends no more changes.
//!
//! Before maestro starts, an aggregator and a sampler go through a random history: an earlier configuration, the Python
//! maestro, manual `ldmsd_controller` commands, restarts and interrupted changes.

mod daemon_history;
pub(crate) mod variants;

use std::collections::BTreeSet;

use maestro::ldmsd::Attribute;
use maestro::report::catalog::daemon_settings::ConfigWithheld;
use maestro::report::catalog::events::daemons::AggregatorShared;
use maestro::report::catalog::plugins::PluginIdle;
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;

use crate::harness::drift_check::{
    InspectedDaemon, misconfigured, objects_of_other_clients, wrong_unreported_attributes,
};
use crate::harness::judgement::{Judgement, Rule};
use crate::harness::ldmsd_defects::LdmsdDefect;
use crate::harness::random_worlds::VERSIONS;
use crate::harness::seeds::{Dice, run_random_worlds};
use crate::harness::world::{SECOND_US, World};
use daemon_history::{InitialState, any_initial_state, maestro_only_state};
use variants::{AGGREGATOR, SAMPLER};

const DEFAULT_SEED_COUNT: usize = 7;
/// The time for a handover of producers with temporary updaters. If the new owner cannot collect them, maestro gives up
/// after a minute.
const MOVE_US: u64 = 30 * SECOND_US;
/// The manual lets a store refuse the current metrics for this long before it loses its producers.
const REFUSAL_US: u64 = 60 * SECOND_US;
/// How many more times to wait for [`MOVE_US`], because one handover may follow another.
const MOVES: usize = 6;
/// The time to converge after the handovers, if only maestro has configured the daemons.
const CONVERGENCE_US: u64 = 10 * SECOND_US;
/// The same if other clients have changed the daemons. Settings that they may have undone undetectably are resent
/// within a minute of the start.
const CONVERGENCE_AFTER_DRIFT_US: u64 = 70 * SECOND_US;
/// Long enough for a full probe of every daemon, and for one more retry of rejected commands.
const STEADY_STATE_US: u64 = 75 * SECOND_US;

pub(crate) fn judge_initial_state(state: &InitialState) -> Judgement {
    judge(state, CONVERGENCE_AFTER_DRIFT_US, |_| {})
}

/// Also checks the settings that ldmsd does not report. They must be correct if only maestro has configured the
/// daemons.
pub(crate) fn judge_maestros_own_state(state: &InitialState) -> Judgement {
    judge(state, CONVERGENCE_US, |world| {
        for daemon in [AGGREGATOR, SAMPLER].map(Name::from) {
            let config = world.wanted(&world.site(), &daemon);
            let withheld = withheld(world, &daemon);
            let mut at = InspectedDaemon { world, daemon: &daemon };
            let mut faults = misconfigured(&config, &at);
            faults.retain(|(name, _)| !withheld.contains(name));
            faults.extend(wrong_unreported_attributes(&config, &mut at));
            world.violations(Rule::WrongState, faults.iter().map(|(name, what)| format!("{daemon}: {name} {what}")));
        }
    })
}

fn judge(state: &InitialState, within_us: u64, check_more: impl Fn(&mut World)) -> Judgement {
    let mut world = state.replay();
    let before = foreign_objects(&mut world);
    for _ in 0..=MOVES {
        world.run_for(MOVE_US);
        if has_refusing_store(&world) {
            world.run_for(REFUSAL_US);
        }
        if !is_handing_over(&world) {
            break;
        }
    }
    if is_handing_over(&world) {
        world.violation(Rule::NoRest, "producers are still being handed over".to_owned());
    }
    world.run_for(within_us);
    let begin_us = world.now_us();
    world.run_for(STEADY_STATE_US);
    let after = foreign_objects(&mut world);
    if after != before {
        world.violation(Rule::ForeignObjectChanged, format!("{before:?} have become {after:?}"));
    }
    // Without a checkpoint, maestro may attribute its predecessor's objects to another cluster, and then leaves them
    // unchanged.
    if !state.has_unknown_objects() || world.history.count::<AggregatorShared>() == 0 {
        for daemon in [AGGREGATOR, SAMPLER].map(Name::from) {
            check_steady_state(&mut world, &daemon, begin_us);
        }
        check_more(&mut world);
        world.check_flow();
        world.fail_over_in_each_group();
    }
    world.judge_without_routes()
}

/// Checks that a daemon has its desired state, and has been sent no change since `begin_us`. An object is exempt if
/// maestro reports why it cannot configure it, or if ldmsd cannot delete it.
fn check_steady_state(world: &mut World, daemon: &Name, begin_us: u64) {
    let mut faults = world.faults_of(&world.site(), daemon);
    let mut exempt = refused(world, daemon);
    for producer in world.undeletable(daemon, faults.iter().map(|(name, _)| name.as_str())) {
        world.accept_defect(daemon, LdmsdDefect::UndeletableProducer);
        exempt.insert(producer);
    }
    faults.retain(|(name, _)| !exempt.contains(name));
    world.violations(Rule::WrongState, faults.iter().map(|(name, what)| format!("{daemon}: {name} {what}")));

    let sent = world.history.commands_since(begin_us).filter(|sent| sent.daemon == *daemon && !sent.refused);
    let redundant = sent.map(|sent| &sent.command).filter(|command| {
        let names = [Attribute::Name, Attribute::Regex].map(|attribute| command.get(attribute).unwrap_or_default());
        !exempt.iter().any(|exempt| names.iter().any(|name| name.contains(exempt)))
    });
    let redundant: Vec<String> = redundant.map(|command| format!("{daemon} still receives {command}")).collect();
    world.violations(Rule::NoRest, redundant);
}

fn has_refusing_store(world: &World) -> bool {
    let sets = world.flow().sets;
    let policies = || world.cluster.groups.values().flat_map(|group| group.stores.keys());
    let mut daemons = world.cluster.daemons.keys().filter_map(|name| world.network.daemon(world.host(name)));
    daemons.any(|daemon| policies().any(|policy| sets.values().any(|(_, set)| daemon.refuses(policy, set))))
}

fn is_handing_over(world: &World) -> bool {
    world.status().groups.iter().any(|group| !group.moving.is_empty())
}

/// Returns the names in the commands that a daemon has rejected, and its withheld objects.
fn refused(world: &World, daemon: &Name) -> BTreeSet<String> {
    let refusals = world.status().refusals.into_iter().filter(|refusal| refusal.daemons.contains(daemon));
    let words = refusals.flat_map(|refusal| refusal.subject.split([' ', ':']).map(str::to_owned).collect::<Vec<_>>());
    let findings = world.status().findings;
    let idle = findings.iter().filter_map(|condition| condition.details.get::<PluginIdle>());
    let quoted = idle.filter(|idle| idle.rejection.is_some() && idle.samplers.contains(daemon));
    words.chain(quoted.map(|idle| idle.plugin.to_string())).chain(withheld(world, daemon)).collect()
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

fn draw(seed: u64, version: LdmsVersion) -> InitialState {
    Dice::new(seed).sample(any_initial_state(version, seed))
}

#[test]
pub(crate) fn daemons_of_the_development_branch_converge() {
    run_random_worlds(DEFAULT_SEED_COUNT, |seed| draw(seed, LdmsVersion::Main), judge_initial_state);
}

#[test]
pub(crate) fn daemons_of_4_5_converge() {
    run_random_worlds(DEFAULT_SEED_COUNT, |seed| draw(seed, LdmsVersion::V45), judge_initial_state);
}

#[test]
pub(crate) fn daemons_of_4_4_converge() {
    run_random_worlds(DEFAULT_SEED_COUNT, |seed| draw(seed, LdmsVersion::V44), judge_initial_state);
}

#[test]
pub(crate) fn daemons_configured_only_by_maestro_converge_completely() {
    let draw = |seed| Dice::new(seed).sample(maestro_only_state(VERSIONS[seed as usize % 3], seed));
    run_random_worlds(DEFAULT_SEED_COUNT, draw, judge_maestros_own_state);
}
