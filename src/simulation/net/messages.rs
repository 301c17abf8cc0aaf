//! Messages between the task of a simulated daemon and those of its connections.

use std::net::Ipv4Addr;

use tokio::sync::{mpsc, oneshot};

use crate::ldmsd::{Attribute, Verb};
use crate::simulation::daemon::{MetricSet, ProducerView, Reply};

#[derive(Debug)]
pub(crate) enum NodeEvent {
    /// A connection was established. `producer` is set if this daemon initiated it.
    Opened {
        connection: u64,
        commands: mpsc::UnboundedSender<PeerCommand>,
        producer: Option<String>,
    },
    ConnectFailed {
        connection: u64,
        producer: String,
    },
    Closed {
        connection: u64,
    },
    Request {
        connection: u64,
        address: Ipv4Addr,
        /// Whether the peer authenticated as root.
        privileged: bool,
        verb: Verb,
        attributes: Vec<(Attribute, String)>,
        answer: oneshot::Sender<Reply>,
    },
    /// A peer requests the directory and, with `follows`, subscribes to its updates.
    ListSets {
        connection: u64,
        follows: bool,
        answer: oneshot::Sender<Vec<String>>,
    },
    Directory {
        connection: u64,
        ticket: u64,
        sets: Vec<MetricSet>,
    },
    /// New or changed sets of a producer.
    Update {
        connection: u64,
        sets: Vec<MetricSet>,
    },
    SetDeleted {
        connection: u64,
        instance: String,
    },
    /// The simulation queries the daemon's state for a report.
    QueryOverview {
        answer: oneshot::Sender<Overview>,
    },
}

/// A snapshot of a daemon, for the simulation's reports.
#[derive(Debug, Clone, Default)]
pub(crate) struct Overview {
    pub(crate) producers: usize,
    pub(crate) running: Vec<ProducerView>,
    pub(crate) own_sets: usize,
}

/// A command from the daemon to one of its connections.
#[derive(Debug)]
pub(super) enum PeerCommand {
    /// Request the peer's set directory, and subscribe to its updates. `ticket` matches the response to the request.
    ReadDirectory { ticket: u64 },
    /// Notify the peer of a new (2) or changed (3) set, if it subscribes to the directory.
    Announce { kind: u32, set: String },
    /// Notify the peer of a deleted set, if it has looked the set up.
    Withdraw { instance: String },
}
