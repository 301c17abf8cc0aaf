//! Conditions about etcd.

use std::time::Duration;

use super::configuration::SOURCE_KEY;
use super::declare::conditions;
use crate::report::Condition;

/// How long etcd may be unreachable before the overall result becomes `WARNING`: enough for a restart of etcd.
pub(crate) const TOLERATED_OUTAGE: Duration = Duration::from_secs(60);

/// The configuration that maestro uses while etcd is unreachable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fallback {
    /// The configuration that maestro read before the outage.
    LastRead,
    /// maestro has started during the outage, from the copy in its state directory.
    LocalCopy { prefix: String },
    /// `maestro_ctrl --local` has started during the outage, from its copy. It reads the configuration only once.
    Supervising { prefix: String },
    /// maestro has started during the outage, and has no copy that it may use.
    Nothing,
}

conditions! {
    /// maestro cannot watch the configuration, because etcd is not responding or is rejecting its requests. The overall
    /// result becomes `WARNING` after [`TOLERATED_OUTAGE`].
    ETCD_UNREACHABLE = EtcdUnreachable { reason: String, fallback: Fallback } => {
        let effect = match fallback {
            Fallback::LastRead => {
                "Collection continues with the current configuration, which cannot be changed until etcd is back. \
                 Check etcd.".to_owned()
            }
            Fallback::LocalCopy { prefix } => {
                format!("maestro is using its local copy of `{prefix}` until etcd is back. Check etcd.")
            }
            Fallback::Supervising { prefix } => {
                format!(
                    "The ldmsds of this host are starting from the last good configuration of `{prefix}`. If it has \
                     changed since, restart this program when etcd is back."
                )
            }
            Fallback::Nothing => {
                "maestro sends no commands until etcd is back. Check etcd, or run without it by using `maestro \
                 --ldms_config FILE`.".to_owned()
            }
        };
        Condition::advisory(reason)
            .advice(effect)
            .resolution("etcd is available again")
            .key(SOURCE_KEY)
    }

    /// etcd has reached its storage quota.
    ETCD_FULL = EtcdFull {} => {
        Condition::advisory("etcd is out of space and is rejecting all writes")
            .advice(
                "Collection and failover continue, but loads, drains and pauses fail, and a newly started \
                 instance cannot register. Compact and defragment etcd, then run `etcdctl alarm disarm`.",
            )
            .resolution("etcd has free space and is accepting writes again")
            .key("found etcd has no space left and refuses all writes")
    }

    /// etcd has raised its `CORRUPT` alarm, because its members have different data.
    ETCD_CORRUPT = EtcdCorrupt {} => {
        Condition::advisory("etcd is corrupt and is rejecting all writes")
            .advice(
                "The etcd members have inconsistent data. Collection and failover continue, but loads, drains and \
                 pauses fail. Run `etcdctl alarm list` to find the affected member.",
            )
            .resolution("etcd is no longer corrupt")
            .key("found etcd is corrupt and refuses all writes")
    }
}
