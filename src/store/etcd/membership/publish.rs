//! Publishes for this instance as long as it is alive: only what differs, in as few transactions as etcd takes.
//!
//! A request without an answer may still be on its way, in a member of etcd that hangs. So each transaction holds only
//! directly after the one before: a late one has no effect.

use std::collections::BTreeMap;

use etcd_client::{Compare, CompareOp, PutOptions, Txn, TxnOp};
use serde_json::Value;
use tokio::sync::{mpsc, watch};
use tokio::time::sleep;

use super::keeper::Life;
use super::{Own, Topic};
use crate::store::StoreError;
use crate::store::etcd::pages::found;
use crate::store::etcd::session::Session;
use crate::store::etcd::watch::pause;
use crate::store::etcd::writer::batches;

/// The most topics that are written together. A topic that changes several times meanwhile is then written once.
const TOPICS_AT_ONCE: usize = 1000;

#[derive(Debug)]
pub(super) struct Order {
    /// The life in which it was decided, by the revision at which that life began.
    pub(super) since_revision: i64,
    pub(super) topic: Topic,
    pub(super) value: Option<Value>,
}

pub(super) struct Publisher {
    own: Own,
    session: Session,
    life: watch::Receiver<Option<Life>>,
    orders: mpsc::UnboundedReceiver<Order>,
    /// The life that the fields below belong to.
    since_revision: i64,
    /// The texts that have to be written, or may have been written without an answer.
    pending: BTreeMap<Topic, Option<String>>,
    /// The texts that etcd has of all other topics.
    written: BTreeMap<Topic, String>,
    /// The revision of our last transaction; 0 before the first one in a life.
    last_write: i64,
}

enum Outcome {
    Written,
    /// etcd has given us up.
    Dead,
    /// An earlier transaction, whose answer was lost, has been carried out.
    Behind,
}

impl Publisher {
    pub(super) fn new(
        session: Session,
        own: Own,
        life: watch::Receiver<Option<Life>>,
        orders: mpsc::UnboundedReceiver<Order>,
    ) -> Publisher {
        Publisher {
            own,
            session,
            life,
            orders,
            since_revision: 0,
            pending: BTreeMap::new(),
            written: BTreeMap::new(),
            last_write: 0,
        }
    }

    pub(super) async fn run(mut self) {
        let mut failures = 0;
        loop {
            if self.pending.is_empty() {
                let Some(order) = self.orders.recv().await else { return };
                self.take(order);
            }
            while let Ok(order) = self.orders.try_recv() {
                self.take(order);
            }
            let Some(life) = self.current_life().await else { return };
            if life.since_revision != self.since_revision {
                // Decisions of another life are void: the new life makes its own.
                self.pending.clear();
                continue;
            }
            let texts: BTreeMap<Topic, Option<String>> =
                self.pending.iter().take(TOPICS_AT_ONCE).map(|(topic, text)| (topic.clone(), text.clone())).collect();
            match self.write(&texts, life).await {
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
                Ok(Outcome::Dead) => self.pending.clear(),
                Ok(Outcome::Behind) => {}
                Err(error) => {
                    tracing::debug!(%error, failures, "cannot publish to the other instances");
                    failures += 1;
                    sleep(pause(failures)).await;
                }
            }
        }
    }

    fn take(&mut self, order: Order) {
        if order.since_revision != self.since_revision {
            self.since_revision = order.since_revision;
            self.pending.clear();
            self.written.clear();
            self.last_write = 0;
        }
        let text = order.value.map(|value| value.to_string());
        // Texts that an earlier life published have gone with its lease.
        let is_written = !self.pending.contains_key(&order.topic) && self.written.get(&order.topic) == text.as_ref();
        if !is_written {
            self.pending.insert(order.topic, text);
        }
    }

    async fn current_life(&mut self) -> Option<Life> {
        self.life.wait_for(Option::is_some).await.ok().and_then(|life| *life)
    }

    async fn write(&mut self, texts: &BTreeMap<Topic, Option<String>>, life: Life) -> Result<Outcome, StoreError> {
        let changes = texts.iter().map(|(topic, text)| (self.own.published_key(topic), text.as_deref()));
        for batch in batches(changes.collect::<Vec<_>>(), Some(life.lease)) {
            match self.transact(batch, life).await? {
                Outcome::Written => {}
                other => return Ok(other),
            }
        }
        Ok(Outcome::Written)
    }

    async fn transact(&mut self, batch: Vec<TxnOp>, life: Life) -> Result<Outcome, StoreError> {
        let (live, last) = (self.own.live_key(), self.own.last_write_key());
        let counted = TxnOp::put(&*last, "", Some(PutOptions::new().with_lease(life.lease)));
        let transaction = Txn::new()
            .when([
                Compare::create_revision(&*live, CompareOp::Equal, life.since_revision),
                Compare::mod_revision(&*last, CompareOp::Equal, self.last_write),
            ])
            .and_then(std::iter::once(counted).chain(batch).collect::<Vec<_>>())
            .or_else([TxnOp::get(live, None), TxnOp::get(last, None)]);
        let answer = self.session.transact(&transaction).await?;
        if answer.succeeded() {
            self.last_write = answer.header().map_or(0, etcd_client::ResponseHeader::revision);
            return Ok(Outcome::Written);
        }
        let mut found = found(&answer).map(|mut entries| entries.pop());
        let (live, last) = (found.next().flatten(), found.next().flatten());
        if live.is_none_or(|live| live.create_revision() != life.since_revision) {
            return Ok(Outcome::Dead);
        }
        self.last_write = last.map_or(0, |last| last.mod_revision());
        Ok(Outcome::Behind)
    }
}
