//! Logs what the changes of a daemon wait for, once for each new reason.

use std::collections::BTreeMap;

use tracing::{Level, debug, enabled};

use super::wait::{Reason, Wait};
use crate::desired::Subject;
use crate::util::Name;

/// The reasons of the previous reconciliation. Empty unless debug messages are enabled.
#[derive(Debug, Default)]
pub(crate) struct WaitLog(BTreeMap<Subject, Reason>);

impl WaitLog {
    /// Logs one line for all changes with the same new reason, because an aggregator may have thousands.
    pub(crate) fn update(&mut self, daemon: &Name, waiting: &[(Subject, Wait)]) {
        if !enabled!(Level::DEBUG) {
            return;
        }
        let mut new: BTreeMap<&Reason, Vec<&Subject>> = BTreeMap::new();
        for (subject, Wait { reason, .. }) in waiting {
            if self.0.get(subject) != Some(reason) {
                new.entry(reason).or_default().push(subject);
            }
        }
        for (reason, subjects) in new {
            match subjects[..] {
                [first] => debug!("{daemon}: {first} waits for {reason}"),
                [first, ..] => debug!("{daemon}: {first} and {} more wait for {reason}", subjects.len() - 1),
                [] => {}
            }
        }
        self.0 = waiting.iter().map(|(subject, wait)| (subject.clone(), wait.reason.clone())).collect();
    }
}
