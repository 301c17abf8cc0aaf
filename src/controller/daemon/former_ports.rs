//! Remembers the listeners that a process had before maestro reached it at another port. They stay open until it exits.

use std::collections::BTreeSet;

use crate::config::model::Daemon;
use crate::desired::{AppliedKey, DaemonRecord, Subject};
use crate::ldmsd::ProcessMark;

/// The listeners of the process, as `transport:port`.
#[derive(Debug, Default)]
pub(super) struct FormerPorts {
    listeners: BTreeSet<String>,
    /// The process that had them, until the daemon has responded at its new address.
    unconfirmed: Option<FormerProcess>,
}

#[derive(Debug)]
struct FormerProcess {
    mark: Option<ProcessMark>,
    command_count: Option<u64>,
    pid: Option<u32>,
    is_same_host: bool,
    /// Whether it was running when the address changed.
    was_up: bool,
}

impl FormerPorts {
    /// Returns those in a record for the daemon's current address.
    pub(super) fn recorded(record: &DaemonRecord) -> Option<Box<FormerPorts>> {
        let listeners = record.former_listeners.clone();
        (!listeners.is_empty()).then(|| Box::new(FormerPorts { listeners, unconfirmed: None }))
    }

    /// Returns all listeners in the record of a daemon's previous address. The daemon is now expected on `host`.
    pub(super) fn before_move(record: &DaemonRecord, host: &str, was_up: bool) -> Option<Box<FormerPorts>> {
        let (previous_host, port) = record.address.rsplit_once(':')?;
        let sent = record.sent.keys().filter_map(|key| match key {
            AppliedKey::Of(Subject::Listener(address)) => address.split(' ').next().map(str::to_owned),
            _ => None,
        });
        let listeners = sent.chain(record.former_listeners.clone()).chain([format!("sock:{port}")]).collect();
        let process = FormerProcess {
            mark: record.process,
            command_count: record.cfg_cntr,
            pid: record.pid,
            is_same_host: previous_host == host,
            was_up,
        };
        Some(Box::new(FormerPorts { listeners, unconfirmed: Some(process) }))
    }

    /// Returns whether the listeners belong to the process that has responded.
    pub(super) fn confirm(&mut self, mark: Option<ProcessMark>, pid: Option<u32>, command_count: Option<u64>) -> bool {
        self.unconfirmed.take().is_none_or(|former| match former.mark {
            Some(ProcessMark::Worker(..)) => former.mark == mark,
            _ => {
                // LDMS 4.4 shows no process ID.
                let is_same = former.pid.zip(pid).map_or(former.was_up, |(former, now)| former == now);
                is_same && former.is_same_host && former.command_count <= command_count
            }
        })
    }

    pub(super) fn confirmed(&self) -> impl Iterator<Item = &String> {
        self.listeners.iter().filter(|_| self.unconfirmed.is_none())
    }

    /// Returns the listeners for which the daemon has no endpoint any more.
    pub(super) fn removed(&self, daemon: &Daemon) -> impl Iterator<Item = Subject> {
        let is_configured =
            |address: &str| daemon.endpoints.iter().any(|own| format!("{}:{}", own.xprt, own.port) == address);
        self.confirmed().filter(move |address| !is_configured(address)).cloned().map(Subject::Listener)
    }
}
