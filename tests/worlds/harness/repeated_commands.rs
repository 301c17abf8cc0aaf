//! Checks that no command is repeated endlessly: an effective command is not sent again, and an ineffective command is
//! retried only rarely.

use std::collections::{BTreeMap, VecDeque};

use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::util::Name;

use super::world::SECOND_US;

/// The limits on repeating a command for the same object while nothing changes, as (count, period in microseconds).
const BOUNDS: [(usize, u64); 2] = [(8, 10 * SECOND_US), (16, 300 * SECOND_US)];

/// When each command was sent to each daemon since the last reset.
#[derive(Debug, Default)]
pub(crate) struct Repetitions {
    times_us: BTreeMap<(Name, String), VecDeque<u64>>,
    reset_us: u64,
}

impl Repetitions {
    /// Resets the counts after an event that justifies resending: a fault, a new connection, a configuration change or
    /// a producer move.
    pub(crate) fn reset(&mut self, at_us: u64) {
        if at_us > self.reset_us {
            self.reset_us = at_us;
            self.times_us.clear();
        }
    }

    /// Records a sent command. Returns a violation message if the command exceeds one of the [`BOUNDS`].
    pub(crate) fn sent(&mut self, at_us: u64, daemon: &Name, command: &Command) -> Option<String> {
        let object = match command.get(Attribute::Name) {
            // An updater needs one such command for each of its patterns.
            Some(name) if command.verb != Verb::UpdtrMatchAdd => format!("{} {name}", command.verb),
            _ => command.to_string(),
        };
        // An updater that names its producers is replaced whenever one of them leaves.
        if command.verb == Verb::PrdcrStop && !self.times_us.contains_key(&(daemon.clone(), object.clone())) {
            self.times_us.retain(|(to, object), _| to != daemon || !object.starts_with("updtr_"));
        }
        let times = self.times_us.entry((daemon.clone(), object.clone())).or_default();
        times.push_back(at_us);
        let (most, _) = BOUNDS[BOUNDS.len() - 1];
        if times.len() > most + 1 {
            times.pop_front();
        }
        let is_beyond = |(most, within_us): &&(usize, u64)| {
            let earlier = times.len().checked_sub(most + 1).map(|index| times[index]);
            earlier.is_some_and(|earlier_us| at_us < earlier_us + within_us)
        };
        let (most, within_us) = BOUNDS.iter().find(is_beyond)?;
        // Report the violation only once.
        times.clear();
        Some(format!("{daemon} is sent `{object}` more than {most} times in {} s", within_us / SECOND_US))
    }
}
