//! Property test: daemons start from their generated files, and maestro takes them over without an interruption.

use std::collections::BTreeSet;

use maestro::config::parse::read_cluster;
use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;
use proptest::prelude::*;
use proptest::sample::select;

use super::initial_states::variants::variant;
use crate::harness::clusters::read;
use crate::harness::invariants::FINDINGS;
use crate::harness::seeds::proptest_config;
use crate::harness::startup_files::{commands_of_files, run_files};
use crate::harness::variants::as_written;
use crate::harness::world::{SECOND_US, World};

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

proptest! {
    #![proptest_config(proptest_config())]

    #[test]
    fn daemons_start_from_files_in_the_state_that_maestro_wants(
        variant in variant(),
        has_second_aggregator in any::<bool>(),
        version in select(vec![LdmsVersion::V44, LdmsVersion::V45]),
    ) {
        as_written("the configurations are drawn with and without advertisers");
        let yaml = if has_second_aggregator { variant.yaml() } else { variant.yaml_with_one_aggregator() };
        let mut world = World::new(1, version, read(&yaml));
        // Random configurations have mistakes, which maestro rightly reports.
        world.history.expected_findings = FINDINGS.into();
        world.skip_convergence_check();
        let files = commands_of_files(&world, version);
        let refused = run_files(&mut world, &files);
        let has_warnings = !read_cluster("variant.yaml", &yaml).1.is_empty();
        prop_assume!(refused.is_empty() || !has_warnings);
        prop_assert_eq!(refused, [""; 0]);

        world.run_for(10 * SECOND_US);
        let begin_us = world.now_us();
        world.start_maestro();
        world.run_for(80 * SECOND_US);
        let is_expected = |daemon: &Name, command: &Command| {
            repeats_unreported_setting(command, &files[daemon])
                || is_temporary(command)
                || (has_second_aggregator && prepares_failover(command))
        };
        prop_assert_eq!(selected_commands(&world, begin_us, |daemon, command| !is_expected(daemon, command)), [""; 0]);

        let settled_us = world.now_us();
        world.run_for(80 * SECOND_US);
        prop_assert_eq!(selected_commands(&world, settled_us, |_, _| true), [""; 0]);
    }
}
