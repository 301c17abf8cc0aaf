//! Conditions about etcd.

use std::path::PathBuf;
use std::time::SystemTime;

use super::declare::conditions;
use crate::report::severity::age;
use crate::report::{Condition, Impact};
use crate::util::Name;

/// Returns an [`EtcdUnreachable`] condition with its severity at the time `now_ms`.
pub(crate) fn outage_at(outage: Condition, now_ms: u64) -> Condition {
    let age = age(outage.since_ms.unwrap_or(now_ms), now_ms);
    outage.rated(Impact::ServiceOutage, age)
}

/// The configuration that maestro uses while etcd is unreachable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fallback {
    /// The configuration that maestro read before the outage.
    LastRead,
    /// maestro has started during the outage, from the copy in its state directory.
    LocalCopy { prefix: String },
    /// `maestro_ctrl local` has started during the outage, from its copy. It reads the configuration only once.
    Supervising { prefix: String },
    /// maestro has started during the outage, and has no copy that it may use.
    Nothing,
}

conditions! {
    /// maestro cannot watch the configuration, because etcd is not responding or is rejecting its requests.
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
        Condition::new(Impact::ServiceOutage, reason)
            .advice(effect)
            .resolution("etcd is available again")
    }

    /// etcd has reached its storage quota.
    ETCD_FULL = EtcdFull {} => {
        Condition::advisory("etcd is out of space and is rejecting all writes")
            .advice(
                "Collection and failover continue, but loads, drains and pauses fail, and a newly started \
                 instance cannot register. Compact and defragment etcd as `maestro_ctrl explain ETCD_FULL` shows.",
            )
            .resolution("etcd has free space and is accepting writes again")
    }

    /// A certificate for etcd expires within 14 days, or has expired.
    ETCD_CERTIFICATE_EXPIRING = CertificateExpiring { host: Name, path: PathBuf, expiry: SystemTime, now: SystemTime } => {
        let certificate = format!("the certificate in {} on {host}", path.display());
        let verb = if expiry > now { "expires" } else { "expired" };
        Condition::advisory(format!("{certificate} {verb} at {}", humantime::format_rfc3339_seconds(*expiry)))
            .advice("After that time, maestro cannot connect to etcd. Renew the certificate; maestro needs no restart.")
            .resolution(format!("{certificate} has been renewed"))
            .object(format!("{host}:{}", path.display()))
    }

    /// etcd has raised its `CORRUPT` alarm, because its members have different data.
    ETCD_CORRUPT = EtcdCorrupt {} => {
        Condition::advisory("etcd is corrupt and is rejecting all writes")
            .advice(
                "The etcd members have inconsistent data. Collection and failover continue, but loads, drains and \
                 pauses fail. Run `etcdctl alarm list` to find the affected member.",
            )
            .resolution("etcd is no longer corrupt")
    }
}
