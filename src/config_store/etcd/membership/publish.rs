//! Publishes the values of this instance while it is registered. Only changed values are written, in as few
//! transactions as etcd's limits allow.
//!
//! An unanswered request may still be pending in a hanging etcd member. Each transaction is therefore conditional on
//! the revision of the previous one, so that a delayed transaction has no effect.

use std::collections::BTreeMap;
use std::sync::Arc;

use etcd_client::{Compare, CompareOp, PutOptions, Txn, TxnOp};
use serde_json::Value;
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::sleep;

use super::keep_alive::LiveLease;
use super::{LocalMember, MemberKey, Topic};
use crate::config_store::StoreError;
use crate::config_store::etcd::pages::{entries_by_operation, read_all};
use crate::config_store::etcd::session::Session;
use crate::config_store::etcd::watch::retry_delay;
use crate::config_store::etcd::writer::batches;

/// The maximum number of published values per write. A value that changes repeatedly during a write is written once.
const MAX_TOPICS_PER_WRITE: usize = 1000;

#[derive(Debug)]
pub(super) struct PublishRequest {
    /// The registration during which the value was produced, identified by its creation revision.
    pub(super) since_revision: i64,
    pub(super) topic: Topic,
    pub(super) value: Option<Value>,
}

pub(super) struct Publisher {
    own: LocalMember,
    session: Session,
    live_lease: watch::Receiver<Option<LiveLease>>,
    reconnected: Arc<Notify>,
    requests: mpsc::UnboundedReceiver<PublishRequest>,
    /// The creation revision of this maestro instance's registration in etcd, to which the fields below belong.
    since_revision: i64,
    /// The values that must be written, including those whose write was not acknowledged.
    pending: BTreeMap<Topic, Option<String>>,
    /// The values that etcd holds for all topics that are not in `pending`.
    written: BTreeMap<Topic, String>,
    /// The revision of the last transaction, or 0 before the first one of a registration.
    last_write_revision: i64,
}

enum Outcome {
    Written,
    /// The registration has expired.
    RegistrationExpired,
    /// An earlier transaction, whose response was lost, has been applied. The write must be retried.
    StaleRevision,
}

impl Publisher {
    pub(super) fn new(
        session: Session,
        own: LocalMember,
        live_lease: watch::Receiver<Option<LiveLease>>,
        reconnected: Arc<Notify>,
        requests: mpsc::UnboundedReceiver<PublishRequest>,
    ) -> Publisher {
        Publisher {
            own,
            session,
            live_lease,
            reconnected,
            requests,
            since_revision: 0,
            pending: BTreeMap::new(),
            written: BTreeMap::new(),
            last_write_revision: 0,
        }
    }

    pub(super) async fn run(mut self) {
        let mut failures = 0;
        loop {
            if self.pending.is_empty() {
                tokio::select! {
                    request = self.requests.recv() => match request {
                        Some(request) => self.enqueue(request),
                        None => return,
                    },
                    () = self.reconnected.notified() => self.compare_with_etcd().await,
                }
            }
            while let Ok(request) = self.requests.try_recv() {
                self.enqueue(request);
            }
            let Some(live_lease) = self.current_lease().await else { return };
            if live_lease.since_revision != self.since_revision {
                // Values from another registration are obsolete. The new registration publishes its own.
                self.pending.clear();
                continue;
            }
            let texts: BTreeMap<Topic, Option<String>> = self
                .pending
                .iter()
                .take(MAX_TOPICS_PER_WRITE)
                .map(|(topic, text)| (topic.clone(), text.clone()))
                .collect();
            match self.write(&texts, live_lease).await {
                Ok(Outcome::Written) => {
                    failures = 0;
                    for (topic, text) in texts {
                        self.pending.remove(&topic);
                        match text {
                            Some(text) => drop(self.written.insert(topic, text)),
                            None => drop(self.written.remove(&topic)),
                        }
                    }
                }
                Ok(Outcome::RegistrationExpired) => self.pending.clear(),
                Ok(Outcome::StaleRevision) => {}
                Err(error) => {
                    tracing::debug!(%error, failures, "cannot publish to the other instances");
                    failures += 1;
                    sleep(retry_delay(failures)).await;
                }
            }
        }
    }

    fn enqueue(&mut self, request: PublishRequest) {
        if request.since_revision != self.since_revision {
            self.since_revision = request.since_revision;
            self.pending.clear();
            self.written.clear();
            self.last_write_revision = 0;
        }
        let text = request.value.map(|value| value.to_string());
        // Values from an earlier registration have expired with its lease.
        let is_written =
            !self.pending.contains_key(&request.topic) && self.written.get(&request.topic) == text.as_ref();
        if !is_written {
            self.pending.insert(request.topic, text);
        }
    }

    /// Queues the topics for which etcd does not hold what was last written.
    async fn compare_with_etcd(&mut self) {
        if self.last_write_revision == 0 {
            return;
        }
        let Ok((entries, _)) = read_all(&self.session, &self.own.keys.instances_root()).await else {
            sleep(retry_delay(1)).await;
            return self.reconnected.notify_one();
        };
        let mut stored = BTreeMap::new();
        for entry in &entries {
            if let Some(MemberKey::Published { member, topic }) =
                entry.key_str().ok().and_then(|key| self.own.parse_key(key))
                && member == self.own.me
            {
                stored.insert(topic, String::from_utf8_lossy(entry.value()).into_owned());
            }
        }
        for topic in stored.keys().chain(self.written.keys()) {
            if stored.get(topic) != self.written.get(topic) {
                self.pending.insert(topic.clone(), self.written.get(topic).cloned());
            }
        }
    }

    async fn current_lease(&mut self) -> Option<LiveLease> {
        self.live_lease.wait_for(Option::is_some).await.ok().and_then(|live_lease| *live_lease)
    }

    async fn write(
        &mut self,
        texts: &BTreeMap<Topic, Option<String>>,
        live_lease: LiveLease,
    ) -> Result<Outcome, StoreError> {
        let changes = texts.iter().map(|(topic, text)| (self.own.published_key(topic), text.as_deref()));
        for batch in batches(changes.collect::<Vec<_>>(), Some(live_lease.lease)) {
            match self.transact(batch, live_lease).await? {
                Outcome::Written => {}
                other => return Ok(other),
            }
        }
        Ok(Outcome::Written)
    }

    async fn transact(&mut self, batch: Vec<TxnOp>, live_lease: LiveLease) -> Result<Outcome, StoreError> {
        let live = self.own.live_key();
        let last = self.own.last_write_key();
        let counted = TxnOp::put(&*last, "", Some(PutOptions::new().with_lease(live_lease.lease)));
        let transaction = Txn::new()
            .when([
                Compare::create_revision(&*live, CompareOp::Equal, live_lease.since_revision),
                Compare::mod_revision(&*last, CompareOp::Equal, self.last_write_revision),
            ])
            .and_then(std::iter::once(counted).chain(batch).collect::<Vec<_>>())
            .or_else([TxnOp::get(live, None), TxnOp::get(last, None)]);
        let response = self.session.transact(&transaction).await?;
        if response.succeeded() {
            self.last_write_revision = response.header().map_or(0, etcd_client::ResponseHeader::revision);
            return Ok(Outcome::Written);
        }
        let mut found = entries_by_operation(&response).map(|mut entries| entries.pop());
        let (live, last) = (found.next().flatten(), found.next().flatten());
        if live.is_none_or(|live| live.create_revision() != live_lease.since_revision) {
            return Ok(Outcome::RegistrationExpired);
        }
        self.last_write_revision = last.map_or(0, |last| last.mod_revision());
        Ok(Outcome::StaleRevision)
    }
}
