//! Says how soon maestro notices a condition, which decides how long its absence must last to count as its end.

use super::collection::{CollectionUnknown, ProducersNotCollected};
use super::configuration::{ConfigHeldBack, FileInvalid, FileUnreadable};
use super::daemon_settings::CommandRejected;
use super::daemons::{AggregatorDown, SamplerDown, SpareAggregatorPaused, StoredTwice};
use super::etcd::EtcdUnreachable;
use super::instances::{InstanceDown, InstanceSuspended, InstanceUnreachable, NoLeader};
use crate::report::Code;

/// The warnings that follow directly from the state of maestro's connections and of its configuration.
const IMMEDIATE: [Code; 15] = [
    AggregatorDown::CODE,
    CollectionUnknown::CODE,
    CommandRejected::CODE,
    ConfigHeldBack::CODE,
    EtcdUnreachable::CODE,
    FileInvalid::CODE,
    FileUnreadable::CODE,
    InstanceDown::CODE,
    InstanceSuspended::CODE,
    InstanceUnreachable::CODE,
    NoLeader::CODE,
    ProducersNotCollected::CODE,
    SamplerDown::CODE,
    SpareAggregatorPaused::CODE,
    StoredTwice::CODE,
];

/// Returns whether only a periodic check finds a condition, so that it may be absent for a while although it lasts.
pub(in crate::report) fn is_found_periodically(code: &Code) -> bool {
    !IMMEDIATE.contains(code)
}
