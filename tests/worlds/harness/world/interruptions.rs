//! Interrupts maestro after a chosen command, and models the delay of the checkpoint.

use maestro::controller::{CheckpointWrite, Event};
use maestro::ldmsd::Command;

use super::{MS_US, SimEvent, World};

/// How long a write takes for which maestro waits.
const AWAITED_WRITE_US: u64 = 60 * MS_US;

/// What happens between two commands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Interruption {
    /// The connection breaks.
    Cut,
    /// maestro is killed. It has written to the checkpoint only what it has waited for.
    Kill,
}

impl World {
    /// Interrupts maestro once the daemons have executed `count` more changing commands.
    pub(crate) fn interrupt_after(&mut self, count: usize, interruption: Interruption) {
        self.interruption = Some((count, interruption));
        if interruption == Interruption::Kill {
            self.unwritten = Some(Vec::new());
        }
    }

    /// Returns how many commands of a batch are executed before the interruption, if that falls into the batch.
    pub(super) fn interruption_in(&mut self, commands: &[Command]) -> Option<(usize, Interruption)> {
        let (remaining, interruption) = self.interruption?;
        let changing: Vec<usize> = (0..commands.len()).filter(|index| !commands[*index].verb.is_query()).collect();
        if changing.is_empty() || remaining > changing.len() {
            self.interruption = Some((remaining - changing.len(), interruption));
            return None;
        }
        self.interruption = None;
        Some((remaining.checked_sub(1).map_or(0, |last| changing[last] + 1), interruption))
    }

    /// Cancels an interruption that has not happened.
    pub(crate) fn cancel_interruption(&mut self) {
        self.flush_checkpoint();
        self.unwritten = None;
        self.interruption = None;
    }

    pub(super) fn kill_maestro(&mut self) {
        self.history.log(self.now_us(), || "*** maestro is killed".to_owned());
        self.unwritten = None;
        self.stop_maestro();
    }

    pub(super) fn queue_checkpoint_write(&mut self, write: CheckpointWrite) {
        match (write, &mut self.unwritten) {
            (CheckpointWrite::Confirm { .. }, _) if self.is_checkpoint_failing => {}
            (CheckpointWrite::Confirm { daemon, requested_at }, _) => {
                self.flush_checkpoint();
                let event = Event::RecordSaved { daemon, requested_at };
                self.at(self.now_us() + AWAITED_WRITE_US, SimEvent::LateReport(event));
            }
            (write, Some(unwritten)) => unwritten.push(write),
            (write, None) => self.write_checkpoint(write),
        }
    }

    /// Makes the writes of the checkpoint fail, or work again.
    pub(crate) fn set_checkpoint_failing(&mut self, is_failing: bool) {
        self.flush_checkpoint();
        self.is_checkpoint_failing = is_failing;
        self.unwritten = is_failing.then(Vec::new);
    }

    fn flush_checkpoint(&mut self) {
        for write in self.unwritten.as_mut().map_or_default(std::mem::take) {
            self.write_checkpoint(write);
        }
    }

    fn write_checkpoint(&mut self, write: CheckpointWrite) {
        self.history.checkpoint_writes += 1;
        match write {
            CheckpointWrite::Daemon { daemon, record: Some(record) } => {
                drop(self.entries.daemons.insert(daemon, *record));
            }
            CheckpointWrite::Daemon { daemon, record: None } => drop(self.entries.daemons.remove(&daemon)),
            CheckpointWrite::Producers { group, part, producers: Some(producers) } => {
                self.entries.producers.insert((group, part), producers);
            }
            CheckpointWrite::Producers { group, part, producers: None } => {
                drop(self.entries.producers.remove(&(group, part)));
            }
            CheckpointWrite::Confirm { .. } => {}
        }
    }
}
