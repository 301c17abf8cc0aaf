//! Starting maestro beside a healthy, balanced cluster that matches its file moves nothing, and loses and doubles no
//! row.

use std::sync::Arc;

use maestro::ha::Role;
use maestro::ldmsd::Verb;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::{LdmsVersion, SetCosts};
use serde::{Deserialize, Serialize};

use super::with_narrow_offsets;
use crate::harness::agents::HostService;
use crate::harness::clusters::read;
use crate::harness::costs::{Costs, draw_costs};
use crate::harness::judgement::{Judgement, Rule};
use crate::harness::random_worlds::VERSIONS;
use crate::harness::replay::{Scenario, changed};
use crate::harness::scenarios::name;
use crate::harness::seeds::{Dice, run_random_worlds};
use crate::harness::shape::{SHAPE, Shape, names};
use crate::harness::startup_files::{commands_of_files, run_files};
use crate::harness::timeline::{Time, VersionText};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{MS_US, SECOND_US, World};

/// The origin of the daemons' configuration, before maestro starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Origin {
    GeneratedFiles,
    /// The files have the offsets of maestro 0.5.0, so the updaters are replaced.
    EarlierFiles,
    KilledMaestro,
    /// Three instances run, and the leader is killed.
    KilledLeader,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Start {
    shape: Shape,
    #[serde(with = "VersionText")]
    version: LdmsVersion,
    variant: Variant,
    latencies: u64,
    costs: Costs,
    origin: Origin,
    /// The time from a sample to the start.
    phase: Time,
    /// A service on maestro's host, and how long after maestro it starts.
    late: Option<(HostService, Time)>,
}

impl Scenario for Start {
    fn smaller(&self) -> Vec<Start> {
        let without = |daemon| changed(self, |start| start.costs.retain(|other, _| other != daemon));
        let punctual = self.late.map(|_| Start { late: None, ..self.clone() });
        self.costs.keys().map(without).chain(punctual).collect()
    }
}

fn draw(seed: u64) -> Start {
    let mut dice = Dice::new(seed);
    let interval_us = dice.pick(&[1, 2, 5, 10, 20, 60]) * SECOND_US;
    let shape = Shape { interval_us, levels: dice.pick(&[1, 2, 2, 3]), tops: dice.pick(&[1, 2, 2, 4]), ..SHAPE };
    let variant = Variant::choose(seed);
    // Generated files neither balance advertisers nor split a sampler, so their cluster is not balanced in those
    // variants.
    let origins = [Origin::KilledMaestro, Origin::KilledLeader, Origin::GeneratedFiles, Origin::EarlierFiles];
    let origin = dice.pick(if variant == Variant::Peers { &origins[1..] } else { &origins[..2] });
    let mut costs = draw_costs(&mut dice, shape, shape.nodes);
    if origin == Origin::EarlierFiles {
        // With these offsets, a level has only 150 ms.
        costs.values_mut().for_each(|costs| costs.fetch_us = costs.fetch_us.min(10 * MS_US));
    }
    let service = dice.pick(&[HostService::Munged, HostService::Names]);
    let late = (service, Time { us: dice.roll(SECOND_US..40 * SECOND_US) });
    let late = (origin != Origin::KilledLeader && dice.one_in(2)).then_some(late);
    let phase = Time { us: dice.roll(0..interval_us) };
    Start { shape, version: VERSIONS[seed as usize % 3], variant, latencies: seed, costs, origin, phase, late }
}

/// Returns a cluster that has been at rest for three intervals.
fn healthy_world(start: &Start) -> World {
    let mut world = World::in_variant(start.latencies, start.version, start.variant, read(&start.shape.yaml()));
    match start.origin {
        Origin::GeneratedFiles | Origin::EarlierFiles => {
            let cluster = Arc::clone(&world.cluster);
            if start.origin == Origin::EarlierFiles {
                world.cluster = Arc::new(with_narrow_offsets((*cluster).clone()));
            }
            let files = commands_of_files(&world, start.version);
            world.cluster = cluster;
            assert_eq!(run_files(&mut world, &files), [""; 0]);
        }
        Origin::KilledMaestro => world.start_maestro(),
        Origin::KilledLeader => world.start_instances(3),
    }
    world.run_for(40 * SECOND_US + 5 * start.shape.interval_us);
    if start.origin == Origin::KilledMaestro {
        world.stop_maestro();
    }
    world.set_costs(&start.costs);
    let since_us = world.now_us();
    world.run_for((3 + start.shape.levels as u64) * start.shape.interval_us + 3 * SECOND_US);
    assert_eq!(world.inexact_samples(since_us), [""; 0], "the cluster is not healthy before the start");
    world
}

pub(crate) fn judge_start(start: &Start) -> Judgement {
    let mut world = healthy_world(start);
    let interval_us = start.shape.interval_us;
    world.run_to_phase(interval_us, start.phase.us);
    let begin_us = world.now_us();
    let mut alarms = Vec::new();
    if start.origin == Origin::KilledLeader {
        let leader = (1..=3).find(|instance| world.role_of(*instance) == Some(Role::Leader)).unwrap();
        world.stop_instance(leader, false);
        // Until its lease has expired, the status rightly reports that there is no leader.
        world.run_for(5 * SECOND_US);
    } else {
        world.missing_service = start.late.map(|(service, _)| service);
        world.start_maestro();
        alarms = world.watch_for_alarms(start.late.map_or(0, |(_, delay)| delay.us));
        world.missing_service = None;
    }
    alarms.extend(world.watch_for_alarms(30 * SECOND_US + 6 * interval_us));
    alarms.extend(world.reported_down(begin_us));
    alarms.extend(world.reported_losses_since(begin_us));
    world.violations(Rule::FalseAlarm, alarms);

    let moving = [Verb::PrdcrStartRegex, Verb::PrdcrStart, Verb::PrdcrStop];
    let moves = world.history.commands_since(begin_us).filter(|sent| moving.contains(&sent.command.verb));
    let mut harm: Vec<String> = moves.map(|sent| format!("{}: {}", sent.daemon, sent.command)).collect();
    harm.extend(world.inexact_samples(begin_us - 2 * interval_us));
    world.violations(Rule::HarmfulStart, harm);
    let deviations = world.faults_of_state();
    world.violations(Rule::WrongState, deviations);
    if let (Verdict::Warning | Verdict::Critical, sentence) = world.verdict() {
        world.violation(Rule::StatusStaysWrong, sentence);
    }
    world.judge_without_routes()
}

#[test]
pub(crate) fn random_starts_beside_a_healthy_cluster_do_no_harm() {
    use_variants(&[Variant::Peers, Variant::Advertise, Variant::Aliased, Variant::Sets]);
    run_random_worlds(48, draw, judge_start);
}

#[test]
fn first_aggregator_to_respond_does_not_get_the_producers_of_the_others() {
    use_variants(&[Variant::Aliased]);
    let shape = Shape { interval_us: SECOND_US, levels: 1, tops: 3, ..SHAPE };
    let mut world = shape.world(1);
    shape.settle(&mut world, 0);
    world.stop_maestro();
    for (top, delay_ms) in [("top-1", 2_000), ("top-2", 2_100), ("top-3", 2_100)] {
        world.slow_down(&name(top), delay_ms * MS_US);
    }
    let (owners, begin_us) = (world.collected_on(&name("top-1")), world.now_us());
    world.start_maestro();
    world.run_for(10 * SECOND_US);
    assert_eq!(world.collected_on(&name("top-1")), owners);
    assert_eq!(world.reported_down(begin_us), [""; 0]);
    world.slow.clear();
    world.assert_converges();
}

#[test]
fn idle_store_does_not_get_the_producers_of_the_busy_ones() {
    use_variants(&[Variant::Peers]);
    let shape = Shape { aggregators: 2, tops: 3, ..SHAPE };
    let mut world = shape.world(1);
    shape.settle(&mut world, 0);
    world.stop_maestro();
    let costs = SetCosts { store_us: 2_300 * MS_US, ..SetCosts::default() };
    world.set_costs(&names("top", 3).into_iter().map(|top| (top, costs)).collect());
    world.run_to_phase(shape.interval_us, 4_500 * MS_US);
    let begin_us = world.now_us();
    world.start_maestro();
    world.run_for(3 * shape.interval_us);
    assert_eq!(world.reported_down(begin_us), [""; 0]);
    assert_eq!(world.inexact_samples(begin_us - shape.interval_us), [""; 0]);
    world.skip_convergence_check();
}

#[test]
fn missing_service_is_named_once_and_no_restart_is_advised() {
    use_variants(&[Variant::Aliased]);
    for (service, cause) in [(HostService::Munged, "munged"), (HostService::Names, "host name lookup failed")] {
        let mut world = SHAPE.world(1);
        SHAPE.settle(&mut world, 0);
        world.missing_service = Some(service);
        world.start_maestro();
        world.run_for(40 * SECOND_US);
        let status = world.joined_status();
        let lines: Vec<String> = status.assessment.conditions.iter().map(|condition| condition.line()).collect();
        assert_eq!(status.assessment.sentence, "It is unknown whether all producers are collected");
        assert_eq!(status.verdict(0), Verdict::Warning);
        assert_eq!(lines.iter().filter(|line| line.contains(cause)).count(), 1, "{lines:#?}");
        assert!(!lines.concat().to_lowercase().contains("restart"), "{lines:#?}");
        world.missing_service = None;
        world.assert_converges();
    }
}
