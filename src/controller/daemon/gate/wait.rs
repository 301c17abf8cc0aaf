//! Why a change is not sent now.

use std::fmt;

use crate::desired::Subject;
use crate::util::{MonoTime, Name};

/// The reason why a change is not sent yet.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reason {
    /// The plugin of a storage policy has not accepted its configuration.
    StoreConfig,
    /// The last observation does not show whether a sampler plugin hangs.
    PluginReport,
    HungPlugin,
    /// The checkpoint does not show yet that the change has begun.
    Checkpoint,
    /// A timer of a stopped updater may still be about to run.
    LastTimer,
    Retry,
    /// The successor of an updater misses a tick.
    SuccessorTick,
    /// The stop of a push updater cancels the pushes of the others.
    Bridge,
    TickGap,
    /// A storing aggregator is still fetching.
    EndOfUpdates,
    /// No report has shown yet that a temporary updater of a storing aggregator has finished fetching from the producer.
    LastFetch,
    /// A temporary updater downstream fetches the sets that the change deletes.
    Boost,
    /// As above, but maestro cannot reach this store to remove the updater.
    UnreachableStore(Name),
    /// A downstream aggregator may have looked the sets up on two paths, and cannot be disconnected yet.
    LookupRace,
    /// Another writer keeps reverting maestro's changes.
    WriterConflict,
    /// A deletion would lose a set while aggregators are connected.
    Disconnection,
    /// The change must follow this one, which waits.
    Change(Subject),
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Reason::StoreConfig => "its store plugin to accept a configuration",
            Reason::PluginReport => "a report that shows whether a plugin hangs",
            Reason::HungPlugin => "a plugin that hangs",
            Reason::Checkpoint => "a write of the checkpoint",
            Reason::LastTimer => "the end of its last timer",
            Reason::Retry => "its retry",
            Reason::SuccessorTick => "the first tick of the new updater",
            Reason::Bridge => "a temporary updater that pulls its metric sets",
            Reason::TickGap => "a gap between updater ticks",
            Reason::EndOfUpdates => "the end of the running updates",
            Reason::LastFetch => "the last fetch of a temporary updater",
            Reason::Boost => "the end of a temporary updater downstream",
            Reason::LookupRace => "a moment at which the downstream aggregators can disconnect",
            Reason::WriterConflict => "the end of the backoff from another writer",
            Reason::Disconnection => "the downstream aggregators to disconnect",
            Reason::UnreachableStore(store) => return write!(f, "{store} to respond"),
            Reason::Change(subject) => return write!(f, "another change ({subject})"),
        })
    }
}

/// How long a wait may take, which decides what else the daemon's reconciler does meanwhile.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Span {
    /// Perhaps for ever. The daemon counts as configured without the change.
    Indefinite,
    /// Up to minutes. The daemon is polled and reported on as usual.
    Long,
    /// A moment. Only the daemon's boosts are followed.
    Brief,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Wait {
    pub(crate) reason: Reason,
    pub(super) span: Span,
    /// When to try again; `None` if an event ends the wait, and leads to a reconciliation.
    pub(super) until: Option<MonoTime>,
}

impl Wait {
    pub(crate) fn new(reason: Reason, span: Span, until: impl Into<Option<MonoTime>>) -> Wait {
        Wait { reason, span, until: until.into() }
    }
}
