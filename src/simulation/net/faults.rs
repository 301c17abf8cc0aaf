//! Faults that can be injected into a simulated daemon, to test the robustness of clients
//! ([`crate::ldmsd::protocol::traps`]).

use std::sync::{Arc, Mutex, PoisonError};

use serde::{Deserialize, Serialize};

use crate::ldmsd::Verb;
use crate::ldmsd::codec::record::MAX_RECORD_BYTES;

/// One way to go wrong.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, clap::Subcommand)]
pub enum FaultKind {
    /// Answer with this result code, without doing anything.
    Refuse {
        /// The result code.
        code: i32,
    },
    /// Answer so many milliseconds late.
    Delay {
        /// How many milliseconds.
        ms: u64,
    },
    /// Do it, but never answer.
    Silent,
    /// Close the connection in the middle of the answer.
    Cut,
    /// Answer with invalid JSON: an unescaped backslash.
    Garble,
    /// Answer with code 0 and the text of a malformed request.
    BadRequest,
    /// Hold the answer back until after the next one.
    Swap,
    /// Cut answers into records of so many bytes.
    Records {
        /// How many bytes a record has at most.
        bytes: usize,
    },
    /// Send directories in messages of so many sets.
    SplitDirectory {
        /// How many sets a message has at most.
        sets: usize,
    },
    /// Send a SEND_QUOTA to every peer before each answer.
    Quota,
    /// Send a request record to every peer before each answer.
    Request,
    /// Announce the deletion of a set to every peer before each answer.
    SetDelete {
        /// The instance name of the set.
        instance: String,
    },
    /// Remove the injected faults.
    Off,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    /// The verb whose replies are affected, or `None` for all verbs.
    pub verb: Option<String>,
    pub kind: FaultKind,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Faults(Arc<Mutex<Vec<Fault>>>);

impl Faults {
    /// Adds a fault. [`FaultKind::Off`] removes the faults of its verb, or all faults if it has no verb.
    pub(crate) fn add(&self, fault: Fault) {
        let mut faults = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if fault.kind == FaultKind::Off {
            faults.retain(|kept| fault.verb.is_some() && kept.verb != fault.verb);
        } else {
            faults.push(fault);
        }
    }

    /// Returns the faults that affect the reply to a verb, in the order in which they were added.
    pub(super) fn of(&self, verb: Option<Verb>) -> Vec<FaultKind> {
        let faults = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let concerns = |fault: &&Fault| fault.verb.as_deref().is_none_or(|word| verb.is_some_and(|v| v.word() == word));
        faults.iter().filter(concerns).map(|fault| fault.kind.clone()).collect()
    }

    /// Returns the limit that [`FaultKind::SplitDirectory`] puts on the sets in a directory message, or `usize::MAX`.
    pub(super) fn max_directory_sets(&self) -> usize {
        let split = self.of(None).into_iter().find_map(|kind| match kind {
            FaultKind::SplitDirectory { sets } => Some(sets.max(1)),
            _ => None,
        });
        split.unwrap_or(usize::MAX)
    }
}

/// Returns the maximum record size of a reply with these faults.
pub(super) fn record_bytes(faults: &[FaultKind]) -> usize {
    let shortened = faults.iter().find_map(|kind| match kind {
        FaultKind::Records { bytes } => Some(*bytes),
        _ => None,
    });
    shortened.unwrap_or(MAX_RECORD_BYTES)
}
