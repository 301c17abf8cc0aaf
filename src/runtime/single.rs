//! Connects the [`Claim`] of an instance without peers to etcd, so that two such instances never manage one cluster.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use super::checkpoint_writer::{CheckpointReader, WriteFence};
use super::task::Task;
use crate::config_store::{Absence, EtcdStore, LiveKey, Presence, StoreError};
use crate::controller::{CheckpointEntries, Event, Shard};
use crate::ha::{Claim, ClaimState};
use crate::report::EventRecorder;
use crate::util::address::host_for_messages;

/// How long the start waits for etcd to report whether another instance manages the cluster.
const START_TIMEOUT: Duration = Duration::from_secs(5);

/// The claim of a maestro instance without peers to be the only one that manages its cluster.
#[derive(Debug)]
pub(super) struct SingleMaestro {
    pub(super) claim: Claim,
    /// Where the instance listens for which this one last waited. It stays known while etcd is down.
    pub(super) working_address: Option<String>,
    key: LiveKey,
    presence: watch::Receiver<Presence>,
    /// When this instance starts managing the cluster even if etcd has not responded.
    start_deadline: Instant,
    /// Reads the checkpoint of the previous instance during a takeover.
    checkpoint: CheckpointReader,
    checkpoint_read: Task<CheckpointEntries>,
}

impl SingleMaestro {
    /// Claims the cluster `prefix`, with a lease of the duration `lease`.
    ///
    /// # Errors
    /// `prefix` is invalid.
    pub(super) fn claim(
        store: &EtcdStore,
        prefix: &str,
        lease: Duration,
        recorder: &EventRecorder,
    ) -> Result<SingleMaestro, StoreError> {
        let key = store.claim(prefix, lease)?;
        Ok(SingleMaestro {
            claim: Claim::on(prefix, host_for_messages(), recorder.clone()),
            presence: key.presence(),
            key,
            working_address: None,
            start_deadline: Instant::now() + START_TIMEOUT,
            checkpoint: CheckpointReader::new(store, prefix),
            checkpoint_read: Task::default(),
        })
    }

    /// Returns the event that the controller must handle before any other. Until etcd responds, the controller only
    /// connects to the daemons and observes them, so that it can act without delay afterwards.
    pub(super) fn initial_event(&mut self) -> Event {
        self.review(false);
        match self.claim.state() {
            ClaimState::Starting => Event::Sharded(Shard { daemons: None, is_suspended: true }),
            ClaimState::Managing => managing_event(),
            ClaimState::Waiting => waiting_event(),
        }
    }

    /// Returns whether this instance is waiting because another one manages the cluster.
    pub(super) fn is_waiting(&self) -> bool {
        self.claim.state() == ClaimState::Waiting
    }

    /// Returns the permission to write the checkpoint, which is granted unless another instance manages the cluster.
    pub(super) fn write_fence(&self) -> WriteFence {
        if self.is_waiting() { WriteFence::Blocked } else { WriteFence::Alone }
    }

    /// Describes the other instance that has claimed the cluster, if there is one.
    pub(super) fn describe_other_instance(&self) -> Option<String> {
        match &*self.presence.borrow() {
            Presence::Absent(absence @ Absence::Occupied { .. }) => Some(absence.to_string()),
            _ => None,
        }
    }

    /// Returns the reason if etcd denies this instance.
    pub(super) fn denial(&self) -> Option<String> {
        match &*self.presence.borrow() {
            Presence::Absent(Absence::Denied(reason)) => Some(reason.clone()),
            _ => None,
        }
    }

    /// Waits for events for the controller.
    pub(super) async fn next(&mut self) -> Vec<Event> {
        let before = self.claim.state();
        tokio::select! {
            Ok(()) = self.presence.changed() => {}
            () = sleep_until(self.start_deadline), if before == ClaimState::Starting => {}
            entries = self.checkpoint_read.result() => return vec![Event::CheckpointRead(entries), managing_event()],
        }
        self.review(Instant::now() >= self.start_deadline);
        match (before, self.claim.state()) {
            (before, now) if before == now => Vec::new(),
            (ClaimState::Waiting, _) => {
                self.checkpoint_read = Task::start(self.checkpoint.clone().read_daemons(|_| true));
                Vec::new()
            }
            (_, ClaimState::Waiting) => {
                self.checkpoint_read = Task::default();
                vec![waiting_event()]
            }
            _ => vec![managing_event()],
        }
    }

    fn review(&mut self, is_overdue: bool) {
        let presence = self.presence.borrow_and_update();
        if let Presence::Absent(Absence::Occupied { address, .. }) = &*presence {
            self.working_address.clone_from(address);
        }
        self.claim.review(&presence, is_overdue);
    }

    /// Releases the claim, so that another instance can take over immediately.
    pub(super) async fn leave(mut self) {
        self.key.release().await;
    }
}

fn managing_event() -> Event {
    Event::Sharded(Shard { daemons: None, is_suspended: false })
}

/// Returns the event that releases all daemons. The state of a waiting instance would be stale at the takeover.
fn waiting_event() -> Event {
    Event::Sharded(Shard { daemons: Some(BTreeSet::new()), is_suspended: true })
}
