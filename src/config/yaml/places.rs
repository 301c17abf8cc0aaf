//! Identifies the parts of a cluster whose file positions are recorded, for checks that need the complete cluster.

use crate::util::Name;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ClusterPart {
    /// The names of a daemons entry.
    Daemons(Name),
    /// The endpoints of the daemons of an entry.
    Endpoints(Name),
    /// The daemons of a samplers entry.
    Samplers(Name),
    /// The `peers` of a group of aggregators.
    Peers(Name),
    /// The `reconnect` of a `peers` entry, by its group and its first producer.
    Reconnect(Name, Name),
    /// The offset of an updater.
    Offset(Name),
    /// The mode of an updater.
    Mode(Name),
    /// The producers that an updater fetches from.
    Producers(Name),
    /// The sets that an updater fetches.
    Sets(Name),
    /// The `schema` or `regex` of a storage policy of a group.
    Selection(Name, Name),
}
