//! Daemons start from their generated files, and maestro takes them over without an interruption.

use std::collections::BTreeSet;

use maestro::config::parse::read_cluster;
use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;
use serde::{Deserialize, Serialize};

use super::initial_states::variants::{ConfigVariant, variant};
use crate::harness::clusters::read;
use crate::harness::invariants::MISTAKES;
use crate::harness::judgement::{Judgement, Rule};
use crate::harness::replay::Scenario;
use crate::harness::seeds::{Dice, run_random_worlds};
use crate::harness::shape::SHAPE;
use crate::harness::startup_files::{commands_of_files, run_files};
use crate::harness::timeline::VersionText;
use crate::harness::variants::Variant;
use crate::harness::world::{SECOND_US, World};

const DEFAULT_SEED_COUNT: usize = 7;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields, bound(deserialize = "'de: 'static"))]
pub(crate) struct GeneratedFiles {
    #[serde(with = "VersionText")]
    version: LdmsVersion,
    latencies: u64,
    has_second_aggregator: bool,
    config: ConfigVariant,
}

impl Scenario for GeneratedFiles {
    fn smaller(&self) -> Vec<GeneratedFiles> {
        self.config.smaller().into_iter().map(|config| GeneratedFiles { config, ..self.clone() }).collect()
    }
}

impl GeneratedFiles {
    /// Starts the daemons from their files. Returns `None` if a daemon refuses a line, and `check` has warned.
    fn boot(&self) -> Option<World> {
        let yaml = if self.has_second_aggregator { self.config.yaml() } else { self.config.yaml_with_one_aggregator() };
        // The configurations are drawn with and without advertisers.
        let mut world = World::in_variant(self.latencies, self.version, Variant::Peers, read(&yaml));
        // Random configurations have mistakes, which maestro rightly reports.
        world.history.expected_findings = MISTAKES.into();
        world.skip_convergence_check();
        let files = commands_of_files(&world, self.version);
        let refused = run_files(&mut world, &files);
        if !refused.is_empty() && !read_cluster("variant.yaml", &yaml).1.is_empty() {
            return None;
        }
        world.violations(Rule::DaemonCrashed, refused.iter().map(|line| format!("this line ends its daemon: {line}")));
        Some(world)
    }
}

/// Returns whether a command repeats a line of the `file` whose effect ldmsd does not report.
fn repeats_unreported_setting(command: &Command, file: &[Command]) -> bool {
    use Verb::{AuthAdd, Config, Env, Listen, MsgEnable, PrdcrSubscribe, Start, StreamEnable};
    let words = |command: &Command| command.to_string().split_whitespace().map(str::to_owned).collect::<BTreeSet<_>>();
    matches!(command.verb, AuthAdd | Config | Env | Listen | MsgEnable | PrdcrSubscribe | Start | StreamEnable)
        && file.iter().any(|line| words(line) == words(command))
}

/// Returns whether a command is for a temporary updater, with which maestro looks for sets that have not arrived.
fn is_temporary(command: &Command) -> bool {
    command.get(Attribute::Name).is_some_and(|name| name.starts_with("boost-"))
}

/// Returns whether a command sets the `reconnect` of advertised producers, which no file can.
fn shortens_advertised_timers(command: &Command) -> bool {
    let is_advertised = |regex: &str| regex.split('|').all(|name| name.contains(':'));
    command.verb == Verb::PrdcrStartRegex
        && command.get(Attribute::Reconnect).is_some()
        && command.get(Attribute::Regex).is_some_and(is_advertised)
}

/// Returns whether a command only prepares a failover, for which a file has no use: an aggregator gets the stopped
/// producers of the others, with updaters that list them, and an advertising sampler connects to every aggregator.
fn prepares_failover(command: &Command) -> bool {
    let is_advertised = command.get(Attribute::Name).is_some_and(|name| name.contains(':'));
    match command.verb {
        Verb::PrdcrAdd | Verb::AdvertiserAdd | Verb::AdvertiserStart | Verb::AdvertiserStop => true,
        Verb::PrdcrStop => is_advertised,
        verb => verb.word().starts_with("updtr_"),
    }
}

fn selected_commands(world: &World, since_us: u64, is_selected: impl Fn(&Name, &Command) -> bool) -> Vec<String> {
    let sent = world.history.commands_since(since_us).filter(|sent| is_selected(&sent.daemon, &sent.command));
    sent.map(|sent| format!("{}: {}", sent.daemon, sent.command)).collect()
}

pub(crate) fn judge_generated_files(scenario: &GeneratedFiles) -> Judgement {
    let Some(mut world) = scenario.boot() else { return Judgement::default() };
    let files = commands_of_files(&world, scenario.version);
    world.run_for(10 * SECOND_US);
    let begin_us = world.now_us();
    world.start_maestro();
    world.run_for(80 * SECOND_US);
    let is_expected = |daemon: &Name, command: &Command| {
        repeats_unreported_setting(command, &files[daemon])
            || is_temporary(command)
            || shortens_advertised_timers(command)
            || (scenario.has_second_aggregator && prepares_failover(command))
    };
    let needless = selected_commands(&world, begin_us, |daemon, command| !is_expected(daemon, command));
    world.violations(Rule::NeedlessCommand, needless);

    let settled_us = world.now_us();
    world.run_for(80 * SECOND_US);
    world.violations(Rule::NoRest, world.sent_since(settled_us));
    world.check_flow();
    world.fail_over_in_each_group();
    world.judge_without_routes()
}

fn draw(seed: u64) -> GeneratedFiles {
    let mut dice = Dice::new(seed);
    loop {
        let scenario = GeneratedFiles {
            version: dice.pick(&[LdmsVersion::V44, LdmsVersion::V45]),
            latencies: seed,
            has_second_aggregator: dice.one_in(2),
            config: dice.sample(variant()),
        };
        if scenario.boot().map(|mut world| world.judge_without_routes()).is_some() {
            return scenario;
        }
    }
}

#[test]
pub(crate) fn daemons_start_from_files_in_the_state_that_maestro_wants() {
    run_random_worlds(DEFAULT_SEED_COUNT, draw, judge_generated_files);
}

#[test]
fn daemon_that_boots_from_an_outdated_file_gets_the_changed_options_again() {
    let yaml = SHAPE.yaml();
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(&yaml));
    let (top, mut files) = (Name::from("top-1"), commands_of_files(&world, LdmsVersion::V45));
    assert_eq!(run_files(&mut world, &files), [""; 0]);
    files.iter_mut().filter(|(name, _)| **name != top).for_each(|(_, commands)| commands.clear());
    SHAPE.settle(&mut world, 0);
    let reboot = |world: &mut World| {
        world.restart_maestro();
        world.run_for(20 * SECOND_US);
        world.kill(&top);
        world.restart(&top);
        assert_eq!(run_files(world, &files), [""; 0]);
        let begin_us = world.now_us();
        world.run_for(60 * SECOND_US);
        world.sent_since(begin_us).join("\n")
    };
    assert!(!reboot(&mut world).contains("top-1: term"));

    world.configure(read(&yaml.replace("/data", "/new")));
    world.run_for(60 * SECOND_US);
    for _ in 0..2 {
        let sent = reboot(&mut world);
        assert!(sent.contains("top-1: config name=store_csv path=/new\ntop-1: load"), "{sent}");
    }
    assert_eq!(world.conditions_beside_bystanders(), []);
    world.skip_convergence_check();
}
