//! The input and the output of the controller.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::checkpoint::{CheckpointEntries, CheckpointWrite};
use super::daemons::Shard;
use super::view::SourceView;
use crate::agent::{Message, Report, Target};
use crate::cluster::{Cluster, Exemptions};
use crate::facts::Fact;
use crate::notation::{Name, NameSet, Shared};

#[derive(Debug, Clone)]
pub enum Event {
    /// The checkpoint has been read: before the first configuration, what an earlier maestro has noted; later, what
    /// another instance has noted of daemons that this instance is about to get.
    CheckpointRead(CheckpointEntries),
    /// There is a configuration, the first or a changed one.
    Configured(Arc<Cluster>),
    Daemon {
        daemon: Name,
        event: Report,
    },
    /// This instance has other daemons from now on, or it may not act any more, or it may act again. Before the first
    /// such event, it has all daemons.
    ///
    /// Before this event, [`Event::CheckpointRead`] tells what was noted of daemons that come from another instance.
    Sharded(Shard),
    /// Another instance has published its view of a sampler.
    Reported {
        daemon: Name,
        source: SourceView,
    },
    /// All that operators have said of daemons by command. Comes before the first configuration, so that a restart of maestro
    /// gives drained aggregators nothing, and with each change.
    Exempted(Exemptions),
    /// The disks of these aggregators take nothing, and those of no others.
    StoringNothing(NameSet),
    /// The time that [`super::Controller::next_wake`] named has come.
    Wake,
}

#[derive(Debug, Clone)]
pub enum Action {
    /// Keep a connection to a daemon, observe and probe it. Replaces an earlier target.
    Connect(Shared<Target>),
    Tell {
        daemon: Name,
        message: Message,
    },
    /// Have nothing more to do with a daemon.
    Forget(Name),
    /// Write to the checkpoint, for the next maestro; there is no hurry.
    WriteCheckpoint(CheckpointWrite),
    /// Tell operators what has happened.
    Happened(Fact),
    /// All that lasts now, by its keys, in place of what was told before. Operators are told what is new.
    Lasting(BTreeMap<String, Fact>),
    /// Publish what the other instances have to know of a sampler of this instance, in place of what was published
    /// before.
    Publish {
        daemon: Name,
        /// `None` if the other instances need not know of the sampler any more.
        source: Option<SourceView>,
    },
}
