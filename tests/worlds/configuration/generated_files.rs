//! Property test: daemons start from their generated files, and maestro takes them over without an interruption.

use std::sync::Arc;

use maestro::config::parse::read_cluster;
use maestro::desired::startup::StartupFiles;
use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::simulation::daemon::LdmsVersion;
use proptest::prelude::*;
use proptest::sample::select;

use super::initial_states::proptest_config;
use super::initial_states::variants::variant;
use crate::harness::variants::as_written;
use crate::harness::world::{SECOND_US, World};

/// Runs the file of each daemon. Returns the refused lines, each of which would end a real ldmsd.
fn run_files(world: &mut World, version: LdmsVersion) -> Vec<String> {
    let cluster = Arc::clone(&world.cluster);
    let files = StartupFiles::of(&cluster).for_version(version.numbering());
    let mut refused = Vec::new();
    for (name, daemon) in cluster.daemons.iter() {
        for line in files.file(name).unwrap().lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let command = Command::from_words(line.split(' ')).unwrap();
            if world.network.request_from_other_client(&daemon.host, &command).unwrap().code != 0 {
                refused.push(format!("{name}: {line}"));
            }
        }
    }
    refused
}

/// Returns whether a command ends something that a file has started. maestro does add the producers of the other
/// aggregators, replaces updaters to include them, and repeats the settings that ldmsd does not report.
fn interrupts(command: &Command) -> bool {
    let is_advertised = command.get(Attribute::Name).is_some_and(|name| name.contains(':'));
    match command.verb {
        Verb::PrdcrStop | Verb::PrdcrDel => !is_advertised,
        verb => matches!(verb, Verb::Stop | Verb::Term | Verb::StrgpStop | Verb::StrgpDel | Verb::PrdcrUnsubscribe),
    }
}

proptest! {
    #![proptest_config(proptest_config())]

    #[test]
    fn daemons_start_from_files_and_keep_running_under_maestro(
        variant in variant(),
        version in select(vec![LdmsVersion::V44, LdmsVersion::V45]),
    ) {
        as_written("the configurations are drawn with and without advertisers");
        let mut world = World::new(1, version, variant.cluster());
        world.skip_convergence_check();
        let refused = run_files(&mut world, version);
        let has_warnings = !read_cluster("variant.yaml", &variant.yaml()).1.is_empty();
        prop_assume!(refused.is_empty() || !has_warnings);
        prop_assert_eq!(refused, [""; 0]);

        world.run_for(10 * SECOND_US);
        let begin_us = world.now_us();
        world.start_maestro();
        world.run_for(80 * SECOND_US);
        let sent = world.history.commands_since(begin_us).filter(|sent| interrupts(&sent.command));
        let sent: Vec<String> = sent.map(|sent| format!("{}: {}", sent.daemon, sent.command)).collect();
        prop_assert_eq!(sent, [""; 0]);
    }
}
