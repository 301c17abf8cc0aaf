//! Queries the metric sets that an aggregator collects from its producers.

use super::{Unreadable, reading, set_memory_command};
use crate::agent::Collected;
use crate::ldmsd::status::{CollectedSet, FetchStats, PolicyStats};
use crate::ldmsd::{Attribute, Command, Numbering, Response, Verb};
use crate::util::Name;

/// Returns the query for one metric set. The command does not name the producer, because ldmsd can never delete a
/// producer that this command has named.
pub(crate) fn command_for_set(set: &str) -> Command {
    Command::new(Verb::PrdcrSetStatus).with(Attribute::Instance, set)
}

/// Parses the responses to [`command_for_set`], one for each of `names`. A set without a readable response does not
/// count as queried.
pub(crate) fn parse_named(names: Vec<String>, responses: &[Response]) -> Collected {
    let read = names.into_iter().zip(responses).filter_map(|(name, response)| Some((name, parse_sets([response])?)));
    let (queried, sets): (Vec<String>, Vec<Vec<CollectedSet>>) = read.unzip();
    Collected { sets: sets.into_iter().flatten().collect(), queried_sets: Some(queried), ..Collected::default() }
}

/// Parses responses to `prdcr_set_status`. Returns `None` unless all are readable.
pub(super) fn parse_sets<'r>(responses: impl IntoIterator<Item = &'r Response>) -> Option<Vec<CollectedSet>> {
    let lists = responses.into_iter().map(|response| reading::json::<Vec<_>>(Verb::PrdcrSetStatus, response).ok());
    Some(lists.collect::<Option<Vec<_>>>()?.into_iter().flatten().collect())
}

/// Returns the queries for all collected metric sets, and optionally for their memory, writes and fetches.
pub(crate) fn commands_for_all(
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

/// Parses the responses to [`commands_for_all`].
pub(crate) fn parse_all(commands: &[Command], responses: &[Response], numbering: Numbering) -> Collected {
    let mut collected = Collected { queried_sets: Some(Vec::new()), ..Collected::default() };
    for (command, response) in commands.iter().zip(responses).filter(|(_, response)| !response.is_daemon_busy()) {
        let result = match command.verb {
            Verb::DaemonStatus => continue,
            Verb::StrgpPiStats => {
                // The statistics are missing during the first seconds of a store.
                let stats = command.get(Attribute::Name).map(Name::from).zip(response.json().ok());
                collected.senders.extend(stats);
                continue;
            }
            Verb::PrdcrSetStatus if response.is_too_large() => {
                collected.is_too_large = true;
                Ok(())
            }
            verb => add_response(&mut collected, verb, response, numbering),
        };
        collected.readings.push((command.verb, result));
    }
    if collected.queried_sets.is_some() {
        // The statistics can be judged only beside the sets.
        (collected.stored, collected.fetches) = (None, None);
    }
    collected
}

fn add_response(all: &mut Collected, verb: Verb, response: &Response, numbering: Numbering) -> Result<(), Unreadable> {
    match verb {
        Verb::PrdcrSetStatus => (all.sets, all.queried_sets) = (reading::json(verb, response)?, None),
        Verb::SetStats => all.memory = Some(reading::json(verb, response)?),
        Verb::StoreTimeStats => {
            all.stored = Some(reading::with(verb, response, |it| PolicyStats::read(it, numbering))?);
        }
        Verb::UpdateTimeStats => {
            all.fetches = Some(reading::with(verb, response, |it| FetchStats::read(it, numbering))?);
        }
        _ => {}
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ldmsd::hazards::HazardContext;

    #[test]
    fn query_for_one_set_is_not_hazardous() {
        for numbering in [Numbering::V44, Numbering::V45] {
            assert_eq!(HazardContext::new(numbering).check([&command_for_set("n1/meminfo")]), Ok(()));
        }
    }
}
