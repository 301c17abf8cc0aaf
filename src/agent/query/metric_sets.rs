//! Queries the metric sets that an aggregator collects from its producers.

use super::{parse_json, set_memory_command};
use crate::agent::Collected;
use crate::ldmsd::status::CollectedSet;
use crate::ldmsd::{Attribute, Command, Response, Verb};
use crate::util::Name;

/// Returns the query for one metric set. The command does not name the producer, because ldmsd can never delete a
/// producer that this command has named.
pub(in crate::agent) fn command_for_set(set: &str) -> Command {
    Command::new(Verb::PrdcrSetStatus).with(Attribute::Instance, set)
}

/// Parses the responses to [`command_for_set`], one for each of `names`.
pub(in crate::agent) fn parse_named(names: Vec<String>, responses: &[Response]) -> Collected {
    Collected { sets: parse_sets(responses.iter()), queried_sets: Some(names), ..Collected::default() }
}

/// Parses responses to `prdcr_set_status`.
pub(super) fn parse_sets<'r>(responses: impl Iterator<Item = &'r Response>) -> Vec<CollectedSet> {
    responses.filter_map(parse_json::<Vec<CollectedSet>>).flatten().collect()
}

/// Returns the queries for all collected metric sets, and optionally for their memory, writes and fetches.
pub(in crate::agent) fn commands_for_all(
    include_memory: bool,
    include_stores: bool,
    include_fetches: bool,
    senders: &[Name],
) -> Vec<Command> {
    // `daemon_status` comes first because its timeout is short, so a daemon that hangs is noticed sooner.
    let mut commands = vec![Command::new(Verb::DaemonStatus)];
    if include_memory {
        commands.push(set_memory_command());
    }
    commands.push(Command::new(Verb::PrdcrSetStatus));
    if include_stores {
        commands.push(Command::new(Verb::StoreTimeStats));
    }
    if include_fetches {
        // Without `summary`, the development branch can respond with invalid JSON. With `name`, ldmsd leaks the updater.
        commands.push(Command::new(Verb::UpdateTimeStats).with(Attribute::Summary, "true"));
    }
    commands.extend(senders.iter().map(|policy| Command::new(Verb::StrgpPiStats).with(Attribute::Name, policy)));
    commands
}

/// Parses the responses to [`commands_for_all`]. Returns `None` if the daemon did not list its sets.
pub(in crate::agent) fn parse_all(commands: &[Command], responses: &[Response]) -> Option<Collected> {
    let responses_to = |verb| commands.iter().zip(responses).filter(move |(command, _)| command.verb == verb);
    let (_, sets) = responses_to(Verb::PrdcrSetStatus).next()?;
    if sets.is_too_large() {
        return Some(Collected { queried_sets: Some(Vec::new()), is_too_large: true, ..Collected::default() });
    }
    let senders = responses_to(Verb::StrgpPiStats)
        .filter_map(|(command, response)| Some((command.get(Attribute::Name)?.into(), response.json().ok()?)));
    Some(Collected {
        sets: parse_json(sets)?,

        memory: responses_to(Verb::SetStats).find_map(|(_, response)| parse_json(response)),
        stored: responses_to(Verb::StoreTimeStats).find_map(|(_, response)| parse_json(response)),
        fetches: responses_to(Verb::UpdateTimeStats).find_map(|(_, response)| parse_json(response)),
        senders: senders.collect(),
        ..Collected::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ldmsd::Numbering;
    use crate::ldmsd::hazards::HazardContext;

    #[test]
    fn query_for_one_set_is_not_hazardous() {
        for numbering in [Numbering::V44, Numbering::V45] {
            assert_eq!(HazardContext::new(numbering).check([&command_for_set("n1/meminfo")]), Ok(()));
        }
    }
}
