//! Connects the [`Coordinator`], which decides the role of this instance among its peers, to etcd.

use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;

use rand::seq::IndexedRandom;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::checkpoint_writer::{CheckpointReader, WriteFence};
use super::task::{Task, result_of};
use crate::agent::LeaseCheck;
use crate::config_store::{Absence, EtcdStore, Membership, Presence, Publication, StoreError, Topic};
use crate::controller::{Bulletin, CheckpointEntries, Event};
use crate::ha::{
    Arrivals, Coordinator, CoordinatorActions, Liveness, NO_RESPONSE, PROBE_INTERVAL, Role, decode, decode_bulletin,
    encode, encode_bulletin,
};
use crate::report::status::Maestro;
use crate::util::Name;

/// How long an attempt to reach a daemon may take.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// The membership of this maestro instance in the group of instances that share a cluster.
#[derive(Debug)]
pub(super) struct Peers {
    pub(super) coordinator: Coordinator,
    membership: Membership,
    presence: watch::Receiver<Presence>,
    /// Shares [`Coordinator::active_revision`] with the orders that wait in the agents.
    active_revision: watch::Sender<Option<i64>>,
    /// Reads the checkpoint of daemons that this instance takes over.
    checkpoint: CheckpointReader,
    checkpoint_read: Task<CheckpointEntries>,
    /// Probes one of the daemons that other instances took over because this instance could reach none.
    probe: Task<bool>,
}

impl Peers {
    /// Joins the cluster `prefix` as the `coordinator`'s member, with a lease of the duration `lease`.
    ///
    /// # Errors
    /// `prefix` is invalid.
    pub(super) fn join(
        store: &EtcdStore,
        prefix: &str,
        coordinator: Coordinator,
        lease: Duration,
    ) -> Result<Peers, StoreError> {
        let membership = store.join(prefix, coordinator.me(), lease)?;
        Ok(Peers {
            coordinator,
            presence: membership.live.presence(),
            membership,
            active_revision: watch::Sender::new(None),
            checkpoint: CheckpointReader::new(store, prefix),
            checkpoint_read: Task::default(),
            probe: Task::default(),
        })
    }

    /// Returns whether this instance considers itself the leader.
    pub(super) fn is_leader(&self) -> bool {
        let (me, maestros) = self.maestros();
        maestros.iter().any(|maestro| maestro.name == me && maestro.leads)
    }

    /// Returns whether the first attempt to register in etcd is still in progress.
    pub(super) fn is_registering(&self) -> bool {
        matches!(*self.presence.borrow(), Presence::Absent(Absence::Starting))
    }

    /// Returns a check that passes while the current lease is valid and this instance has a quorum, for the commands that
    /// the controller issues now.
    pub(super) fn lease_check(&self) -> LeaseCheck {
        let presence = self.presence.clone();
        let active_revision = self.active_revision.subscribe();
        let decided_in = self.coordinator.since_revision();
        LeaseCheck::new(Arc::new(move || {
            let presence = presence.borrow();
            presence.is_valid()
                && *active_revision.borrow() == Some(decided_in)
                && matches!(&*presence, Presence::Present { since_revision, .. } if *since_revision == decided_in)
        }))
    }

    /// Returns the permission to write the checkpoint. Writes require that this instance has held its lease without
    /// interruption since the controller last received its shard, and are blocked before the first shard.
    pub(super) fn write_fence(&self) -> WriteFence {
        match self.coordinator.since_revision() {
            0 => WriteFence::Blocked,
            since_revision => WriteFence::Token(self.membership.live.fencing_token(since_revision)),
        }
    }

    /// Waits for events for the controller.
    pub(super) async fn next(&mut self) -> Vec<Event> {
        let valid_until = match &*self.presence.borrow_and_update() {
            Presence::Present { valid_until, .. } if self.coordinator.role() != Role::Suspended => Some(*valid_until),
            _ => None,
        };
        let mut events = Vec::new();
        tokio::select! {
            Ok(()) = self.presence.changed() => {}
            () = result_of(valid_until.map(|time| sleep(time.time_remaining()))) => {}
            is_reached = self.probe.result() => self.coordinator.on_probe_result(is_reached),
            entries = self.checkpoint_read.result() => events.extend(self.coordinator.adopt_checkpoint(entries)),
            Some(publication) = self.membership.next_publication() => events.extend(self.on_publication(publication)),
        }
        events.extend(self.poll());
        events
    }

    /// Returns the events that the controller must handle before any other. Call this before each decision, because the
    /// lease may have expired in the meantime.
    pub(super) fn poll(&mut self) -> Vec<Event> {
        let CoordinatorActions { events, statement, arrivals } = self.coordinator.review(&self.liveness());
        self.active_revision.send_replace(self.coordinator.active_revision());
        if let Some(statement) = statement {
            self.membership.publish(self.coordinator.since_revision(), Topic::Itself, encode(&statement));
        }
        if let Some(Arrivals { daemons, delay }) = arrivals {
            let checkpoint = self.checkpoint.clone();
            self.checkpoint_read = Task::start(async move {
                sleep(delay).await;
                checkpoint.read_daemons(|daemon| daemons.contains(daemon)).await
            });
        }
        let probe_targets = self.coordinator.probe_targets();
        if probe_targets.is_empty() {
            self.probe = Task::default();
        } else if !self.probe.is_running() {
            self.probe = Task::start(probe_one(probe_targets));
        }
        events
    }

    /// Publishes a bulletin for the other instances.
    pub(super) fn publish(&mut self, bulletin: Bulletin) {
        let (topic, value) = encode_bulletin(bulletin);
        self.membership.publish(self.coordinator.since_revision(), topic, value);
    }

    /// Returns the name of this instance, and the status of all instances.
    pub(super) fn maestros(&self) -> (Name, Vec<Maestro>) {
        self.coordinator.maestros(&self.liveness())
    }

    /// Returns the other live maestro instances with their listen addresses.
    pub(super) fn others(&self) -> Vec<(Name, Option<String>)> {
        let (me, _) = self.maestros();
        let live = self.liveness().live.into_iter().filter(|member| member.name != me);
        live.map(|member| (member.name, member.address)).collect()
    }

    /// Releases the lease, so that the other instances can take over immediately.
    pub(super) async fn leave(mut self) {
        self.membership.live.release().await;
    }

    fn on_publication(&mut self, publication: Publication) -> Option<Event> {
        let Publication { member, topic, value } = publication;
        if topic == Topic::Itself {
            self.coordinator.on_member_record(&member, decode(value, &member));
            return None;
        }
        Some(Event::Published { bulletin: decode_bulletin(&member, topic, value)?, member })
    }

    fn liveness(&self) -> Liveness {
        let presence = self.presence.borrow();
        match &*presence {
            Presence::Absent(absence) => Liveness { doubt: Some(absence.clone()), ..Liveness::default() },
            Presence::Present { since_revision, live, problem, .. } => {
                let late = || Absence::Unknown(problem.clone().unwrap_or_else(|| NO_RESPONSE.into()));
                let doubt = (!presence.is_valid()).then(late);
                Liveness { since_revision: *since_revision, live: live.clone(), doubt }
            }
        }
    }
}

/// Waits for [`PROBE_INTERVAL`], and returns whether a randomly chosen target accepts or refuses a TCP connection.
async fn probe_one(targets: Vec<(String, u16)>) -> bool {
    sleep(PROBE_INTERVAL).await;
    let Some((host, port)) = targets.choose(&mut rand::rng()).cloned() else { return false };
    let attempt = timeout(PROBE_TIMEOUT, TcpStream::connect((host, port))).await;
    attempt.is_ok_and(|attempt| attempt.err().is_none_or(|error| error.kind() == ErrorKind::ConnectionRefused))
}
