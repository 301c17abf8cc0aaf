//! Decides which problems keep the samples of a node from a store, although they do not name the node.
//!
//! The status and the events of a node share this rule. The status knows the aggregators that carry the samples now. The
//! record does not, so the way of a past sample has every aggregator that may have carried it.

use super::Code;
use super::catalog::collection::{CollectionUnknown, DataPathBlocked, ProducersNotCollected};
use super::catalog::daemon_settings::{CommandRejected, ConfigWithheld, ConflictingWriter};
use super::catalog::daemons::AggregatorDown;
use super::catalog::events::failover::{CrashLoop, FailoverComplete, FailoverIncomplete, FailoverRetried};
use super::catalog::host::{DiskFull, DiskReadOnly, DiskUnresponsive, StorePathMissing};
use super::catalog::metric_sets::SlowStore;
use super::catalog::storage::{StoragePolicyCrashes, StoreChangeBlocked, StoreLocked};
use crate::util::{Name, NameSet};

/// The problems that affect the samples which pass through the daemons that they name. All others name their victims.
const OF_CARRIERS: [Code; 18] = [
    AggregatorDown::CODE,
    CollectionUnknown::CODE,
    CommandRejected::CODE,
    ConfigWithheld::CODE,
    ConflictingWriter::CODE,
    CrashLoop::CODE,
    DataPathBlocked::CODE,
    DiskFull::CODE,
    DiskReadOnly::CODE,
    DiskUnresponsive::CODE,
    FailoverComplete::CODE,
    FailoverIncomplete::CODE,
    FailoverRetried::CODE,
    ProducersNotCollected::CODE,
    StoragePolicyCrashes::CODE,
    StoreChangeBlocked::CODE,
    StoreLocked::CODE,
    StorePathMissing::CODE,
];

/// The aggregators between a node and its stores, and their groups.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Way {
    pub(super) aggregators: NameSet,
    pub(super) groups: NameSet,
}

/// What a condition and its events have in common.
pub(super) struct Problem<'a> {
    pub(super) code: &'a Code,
    pub(super) daemons: &'a NameSet,
    pub(super) object: &'a str,
}

impl Way {
    pub(super) fn is_obstructed_by(&self, Problem { code, daemons, object }: Problem<'_>) -> bool {
        if *code == SlowStore::CODE {
            daemons.is_empty() && self.aggregators.contains(&Name::from(object))
        } else {
            (code.is_empty() || OF_CARRIERS.contains(code)) && !self.aggregators.is_disjoint(daemons)
        }
    }
}
