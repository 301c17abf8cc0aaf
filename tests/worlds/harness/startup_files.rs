//! Starts simulated daemons from configuration files.

use std::collections::BTreeMap;
use std::sync::Arc;

use maestro::desired::startup::StartupFiles;
use maestro::ldmsd::{Attribute, Command, LdmsVersion, Verb};
use maestro::util::Name;

use super::world::World;

/// Returns the commands in the file of each daemon.
pub(crate) fn commands_of_files(world: &World, version: LdmsVersion) -> BTreeMap<Name, Vec<Command>> {
    let files = StartupFiles::of(&world.cluster).for_version(version.numbering());
    let commands = |name: &Name| {
        let file = files.file(name).unwrap();
        let lines = file.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
        lines.map(|line| Command::from_words(line.split(' ')).unwrap()).collect()
    };
    world.cluster.daemons.keys().map(|name| (name.clone(), commands(name))).collect()
}

/// Runs the file of each daemon. Returns the refused commands, each of which would end a real ldmsd.
pub(crate) fn run_files(world: &mut World, files: &BTreeMap<Name, Vec<Command>>) -> Vec<String> {
    let mut refused = Vec::new();
    for (name, daemon) in Arc::clone(&world.cluster).daemons.iter() {
        for command in &files[name] {
            if world.network.request_from_other_client(&daemon.host, command).unwrap().code != 0 {
                refused.push(format!("{name}: {command}"));
            }
        }
    }
    refused
}

/// Gives generated files the usual form of hand-written ones: own names for updaters, and no `strgp_prdcr_add` for all
/// producers.
pub(crate) fn write_by_hand(files: &mut BTreeMap<Name, Vec<Command>>) {
    for commands in files.values_mut() {
        commands.retain(|command| command.verb != Verb::StrgpPrdcrAdd || command.get(Attribute::Regex) != Some(".*"));
        for (_, value) in commands.iter_mut().flat_map(|command| &mut command.attributes) {
            *value = value.replace("updtr_", "all-");
        }
    }
}
