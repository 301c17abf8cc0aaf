//! Checks that no command is repeated endlessly: an effective command is not sent again, and an ineffective command is
//! retried only rarely.

use std::collections::{BTreeMap, VecDeque};

use maestro::ldmsd::{Attribute, Command};
use maestro::util::Name;

use super::world::SECOND_US;

/// How often a daemon may be sent the same for the same object within a time, if nothing has happened meanwhile.
const BOUNDS: [(usize, u64); 2] = [(8, 10 * SECOND_US), (16, 300 * SECOND_US)];

/// The times of the same commands, since something last happened.
#[derive(Debug, Default)]
pub(crate) struct Repetitions {
    times_us: BTreeMap<(Name, String), VecDeque<u64>>,
    forgiven_us: u64,
}

impl Repetitions {
    /// Something has happened for which commands may be sent again: a fault, a connection, a configuration, a move.
    pub(crate) fn forgive(&mut self, at_us: u64) {
        if at_us > self.forgiven_us {
            self.forgiven_us = at_us;
            self.times_us.clear();
        }
    }

    /// A command was sent; gives what is wrong with that.
    pub(crate) fn sent(&mut self, at_us: u64, daemon: &Name, command: &Command) -> Option<String> {
        let object = match command.get(Attribute::Name) {
            Some(name) => format!("{} {name}", command.verb),
            None => command.to_string(),
        };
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
        // Told once.
        times.clear();
        Some(format!("{daemon} is sent `{object}` more than {most} times in {} s", within_us / SECOND_US))
    }
}
