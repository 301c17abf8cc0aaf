//! The probe: a query that is cheap on both sides, and takes a few hundred bytes however many producers there are.

use super::{Fingerprint, has_producers};
use crate::agent::Sections;
use crate::ldmsd::{Command, Response, Verb};

/// Returns the commands of a probe. A daemon without producers gets only one, because there can be tens of thousands of
/// samplers.
pub(crate) fn commands(sections: Sections) -> Vec<Command> {
    let verbs: &[Verb] =
        if has_producers(sections) { &[Verb::DaemonStatus, Verb::CfgCntr, Verb::PrdcrStats] } else { &[Verb::CfgCntr] };
    verbs.iter().copied().map(Command::new).collect()
}

/// Parses the responses to [`commands`], in the same order.
pub(crate) fn parse(responses: &[Response], sections: Sections) -> Fingerprint {
    let counter_index = usize::from(has_producers(sections));
    Fingerprint {
        cfg_cntr: responses.get(counter_index).and_then(Response::config_counter),
        producers: responses.get(counter_index + 1).and_then(|response| response.json().ok()),
    }
}

/// Returns whether a probe shows a sampler without producers that has never received a configuration command, so that a
/// status query would add nothing. The responses can then be parsed as the beginning of a
/// [`StatusQuery`](super::StatusQuery).
pub(crate) fn shows_unconfigured_sampler(responses: &[Response], sections: Sections) -> bool {
    !has_producers(sections) && !sections.starts_with && parse(responses, sections).cfg_cntr == Some(0)
}
