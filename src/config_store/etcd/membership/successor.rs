//! Notices that another instance has taken the place of a standalone one whose heartbeats fail.
//!
//! A standalone instance continues without etcd. If only its password is outdated, its spare takes over too. etcd then
//! denies each new request, but keeps serving a watch that is already open.

use etcd_client::{EventType, KeyValue};
use tokio::time::sleep;

use super::own_keys::LocalMember;
use crate::config_store::StoreError;
use crate::config_store::etcd::changes::KeyWatch;
use crate::config_store::etcd::pages::read_all;
use crate::config_store::etcd::session::Session;
use crate::config_store::etcd::watch::retry_delay;

/// Waits for a live key with another lease than `lease`. Never returns for a member, which stops when its lease ends.
pub(super) async fn wait_for(session: Session, own: LocalMember, lease: i64) -> KeyValue {
    if !own.is_standalone() {
        return std::future::pending().await;
    }
    let mut failures = 0;
    loop {
        match watch(&session, &own.keys.live_keys_root(), lease, &mut failures).await {
            Ok(successor) => return successor,
            Err(error) => tracing::debug!(%error, failures, "cannot watch for another instance"),
        }
        failures += 1;
        sleep(retry_delay(failures)).await;
    }
}

async fn watch(session: &Session, root: &str, lease: i64, failures: &mut u32) -> Result<KeyValue, StoreError> {
    let (mut live, revision) = read_all(session, root).await?;
    let mut changes = KeyWatch::of(session, root, revision + 1).await?;
    *failures = 0;
    loop {
        if let Some(successor) = live.into_iter().find(|entry| entry.lease() != lease) {
            return Ok(successor);
        }
        let change = changes.next().await?;
        let written = change.events().iter().filter(|event| event.event_type() == EventType::Put);
        live = written.filter_map(|event| event.kv().cloned()).collect();
    }
}
