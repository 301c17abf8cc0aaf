//! What maestro reports about a world, in a form that scenarios can compare.

use maestro::report::catalog::plugins::{PluginBlocked, PluginHung, PluginIdle, PluginNoSamples, PluginStopped};
use maestro::report::{ClusterEvent, Code};

use super::world::World;

/// The fields that identify a condition, without its text.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Problem {
    code: Code,
    object: String,
    /// As a hostlist.
    daemons: String,
}

pub(crate) fn problem(code: Code, object: &str, daemons: &str) -> Problem {
    Problem { code, object: object.to_owned(), daemons: daemons.to_owned() }
}

/// Returns the current conditions that the controller has raised, ordered by code.
pub(crate) fn problems(world: &World) -> Vec<Problem> {
    let conditions = world.status().findings;
    conditions.iter().map(|each| problem(each.code.clone(), &each.object, &each.daemons().folded())).collect()
}

/// Returns the events which report that a plugin is sampling again.
pub(crate) fn recoveries(world: &World) -> Vec<&ClusterEvent> {
    let codes = [PluginBlocked::CODE, PluginHung::CODE, PluginIdle::CODE, PluginNoSamples::CODE, PluginStopped::CODE];
    let events = world.history.events.iter().map(|(_, event)| event);
    events
        .filter(|event| {
            event.is_resolved && !event.what.starts_with("no longer reported") && codes.contains(&event.code)
        })
        .collect()
}

/// Returns the codes of the current conditions that the controller has raised.
pub(crate) fn codes(world: &World) -> Vec<String> {
    world.status().findings.iter().map(|found| found.code.to_string()).collect()
}
