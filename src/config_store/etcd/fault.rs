//! How a request to one etcd member has failed, which decides whether another is tried.

use super::errors::Cause;
use crate::config_store::StoreError;

/// The reason why a request to one etcd member failed.
pub(super) enum Fault {
    /// The etcd member is not responding. Another member may respond.
    Unresponsive(Cause),
    /// The etcd member is up but temporarily unable to serve the request. A retry or another member may succeed.
    Busy(Cause),
    /// An error that every etcd member would return.
    Refused(StoreError),
}
