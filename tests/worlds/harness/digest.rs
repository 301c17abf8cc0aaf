//! A fingerprint of everything that maestro does in a world, which proves that a refactoring changed no behavior.
//!
//! The digest covers times, commands, stored bytes and published JSON. It contains no Rust names and no test names, so
//! renaming does not change it. `tests/digest.sh` prints the digests of all worlds.

use std::fmt::Display;
use std::fs::OpenOptions;
use std::hash::{DefaultHasher, Hasher};
use std::io::Write;
use std::path::PathBuf;

use maestro::agent::{Batch, Message};
use maestro::controller::{Action, CheckpointWrite, Controller, Now};
use maestro::report::ClusterEvent;
use maestro::util::{MonoTime, Name};
use serde::Serialize;

/// The environment variable that names the output file. Without it, nothing is hashed.
const OUTPUT_VARIABLE: &str = "MAESTRO_SIMULATION_DIGESTS";

/// The running hash of one world. Dropping it appends a line to the output file.
pub(crate) struct Digest {
    output: PathBuf,
    hasher: DefaultHasher,
    events: u64,
}

impl Digest {
    pub(crate) fn from_env() -> Option<Digest> {
        let output = std::env::var_os(OUTPUT_VARIABLE)?.into();
        Some(Digest { output, hasher: DefaultHasher::new(), events: 0 })
    }

    /// Adds the controller's reaction to one event.
    pub(crate) fn record_step(&mut self, controller: &Controller, actions: &[Action], now: Now) {
        self.events += 1;
        self.json(&(now.mono.as_micros(), controller.next_wake().map(MonoTime::as_micros)));
        for action in actions {
            self.action(action);
        }
        // The status is expensive, so it is sampled only when there is something to report.
        if actions.iter().any(|action| matches!(action, Action::Emit(_) | Action::SetConditions(_))) {
            self.json(&controller.status(now));
            self.json(&controller.placement(now));
        }
    }

    /// Adds the requests that an agent sends to its daemon, including queries.
    pub(crate) fn record_batch(&mut self, daemon: &Name, batch: &Batch, now_us: u64) {
        self.json(&(now_us, daemon, batch.directory));
        for command in batch.commands.iter() {
            self.text(command);
        }
    }

    fn action(&mut self, action: &Action) {
        match action {
            Action::Connect(target) => self.json(&("connect", &target.daemon, &target.host, target.port)),
            Action::Forget(daemon) => self.json(&("forget", daemon)),
            Action::Send { daemon, message } => {
                self.text(daemon);
                self.message(message);
            }
            Action::WriteCheckpoint(write) => self.checkpoint(write),
            Action::EndDrain { daemon, .. } => self.json(&("end drain", daemon)),
            Action::Emit(event) => self.event(event),
            Action::SetConditions(conditions) => {
                self.text("conditions");
                for condition in conditions.values() {
                    self.json(condition);
                }
            }
            Action::Publish(bulletin) => self.json(&("publish", bulletin)),
        }
    }

    fn message(&mut self, message: &Message) {
        match message {
            Message::SetSections(_) => self.text("sections"),
            Message::QuerySets { sets, is_urgent, .. } => self.json(&("some sets", sets, is_urgent)),
            Message::ListSets { stores, .. } => self.json(&("all sets", stores)),
            Message::ApplyRequest(order) => {
                self.json(&("commands", order.within.map(maestro::util::time::micros)));
                for step in order.changes.iter().flat_map(|change| &change.steps) {
                    self.text(&step.command);
                }
            }
        }
    }

    fn checkpoint(&mut self, write: &CheckpointWrite) {
        match write {
            CheckpointWrite::Daemon { daemon, record } => self.json(&("daemon", daemon, record)),
            CheckpointWrite::Producers { group, part, producers } => self.json(&("producers", group, part, producers)),
        }
    }

    fn event(&mut self, event: &ClusterEvent) {
        self.text(event.in_log());
        self.json(&(&event.code, event.is_warning, event.is_resolved, &event.daemons, &event.group));
        self.json(&(&event.moves, &event.uncollected, &event.gap));
    }

    fn json(&mut self, value: &impl Serialize) {
        self.text(serde_json::to_string(value).unwrap());
    }

    fn text(&mut self, text: impl Display) {
        self.hasher.write(text.to_string().as_bytes());
        self.hasher.write_u8(b'\n');
    }
}

impl Drop for Digest {
    fn drop(&mut self) {
        let thread = std::thread::current();
        let test = thread.name().unwrap_or("-");
        let line = format!("{:016x} {} {test}\n", self.hasher.finish(), self.events);
        let mut file = OpenOptions::new().create(true).append(true).open(&self.output).unwrap();
        file.write_all(line.as_bytes()).unwrap();
    }
}
