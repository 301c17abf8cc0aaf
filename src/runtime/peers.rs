//! Connects the coordinator, which decides what this instance does among its peers, with etcd.

use std::sync::Arc;
use std::time::Duration;

use rand::seq::IndexedRandom;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::checkpoint_writer::{Footing, Reader};
use super::task::{Task, result_of};
use crate::agent::LeaseCheck;
use crate::controller::{CheckpointEntries, Event, SourceView};
use crate::facts::ClusterEvent;
use crate::facts::catalog::events::instances::{ReportNotEncoded, ReportUnreadable, SamplerReportTooLarge};
use crate::notation::Name;
use crate::peers::{Coordinator, Liveness, NO_ANSWER, Role, Statement, Steps, TRY_INTERVAL};
use crate::status::Maestro;
use crate::store::{Absence, EtcdStore, Membership, Presence, Publication, StoreError, Topic};

/// How long an attempt to reach a daemon may take.
const TRY_DEADLINE: Duration = Duration::from_secs(2);

/// The longest text about a sampler that is published, because etcd refuses a request of more than 1.5 MiB. If the text
/// is longer, the sampler's sets are published as a whole, not one by one.
const TEXT_SIZE_BYTES: usize = 1 << 20;

/// The place of this instance among several.
#[derive(Debug)]
pub struct Peers {
    pub(super) coordinator: Coordinator,
    membership: Membership,
    presence: watch::Receiver<Presence>,
    /// Reads what other instances have written of their daemons.
    checkpoint: Reader,
    looking_up: Task<CheckpointEntries>,
    /// Tries to reach one of the daemons that other instances have because this instance reached none.
    trying: Task<bool>,
}

impl Peers {
    /// Takes the place of the `coordinator`'s member for the cluster `prefix`, with leases of the length `lease`.
    ///
    /// # Errors
    /// `prefix` is no valid prefix.
    pub fn join(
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
            checkpoint: Reader::new(store, prefix),
            looking_up: Task::default(),
            trying: Task::default(),
        })
    }

    /// Whether this instance leads, as far as it knows.
    pub(super) fn leads(&self) -> bool {
        let (me, maestros) = self.maestros();
        maestros.iter().any(|maestro| maestro.name == me && maestro.leads)
    }

    /// The lease check for what the controller decides now.
    pub(super) fn lease_check(&self) -> LeaseCheck {
        let (presence, decided_in) = (self.presence.clone(), self.coordinator.since_revision());
        LeaseCheck::new(Arc::new(move || {
            let presence = presence.borrow();
            presence.is_valid()
                && matches!(&*presence, Presence::Present { since_revision, .. } if *since_revision == decided_in)
        }))
    }

    /// This instance may write as long as it has been alive without interruption since the controller was last told its
    /// daemons, and not before the first time.
    pub(super) fn footing(&self) -> Footing {
        match self.coordinator.since_revision() {
            0 => Footing::Nothing,
            since_revision => Footing::Life(self.membership.live.fencing_token(since_revision)),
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
            () = result_of(valid_until.map(|time| sleep(time.from_now()))) => {}
            is_reached = self.trying.result() => self.coordinator.tried(is_reached),
            entries = self.looking_up.result() => events.extend(self.coordinator.recall(entries)),
            Some(publication) = self.membership.next_publication() => events.extend(self.hear(publication)),
        }
        events.extend(self.review());
        events
    }

    /// The events that the controller has to take before any other. They are asked for before each decision, because
    /// time may have passed unseen.
    pub(super) fn review(&mut self) -> Vec<Event> {
        let Steps { events, statement, arrivals } = self.coordinator.review(&self.liveness());
        if let Some(statement) = statement {
            self.membership.publish(self.coordinator.since_revision(), Topic::Itself, written(&statement));
        }
        if let Some(daemons) = arrivals {
            self.looking_up = Task::start(self.checkpoint.clone().look_up(move |daemon| daemons.contains(daemon)));
        }
        let to_try = self.coordinator.to_try();
        if to_try.is_empty() {
            self.trying = Task::default();
        } else if !self.trying.is_running() {
            self.trying = Task::start(try_one(to_try));
        }
        events
    }

    /// Publishes the view of a sampler, for the other instances.
    pub(super) fn publish(&mut self, daemon: Name, source: Option<SourceView>) {
        let mut value = source.as_ref().and_then(written);
        if value.as_ref().is_some_and(|value| value.to_string().len() > TEXT_SIZE_BYTES)
            && let Some(mut source) = source
        {
            ClusterEvent::from(SamplerReportTooLarge { sampler: daemon.clone() }).log();
            source.sets.iter_mut().for_each(|sets| sets.each.clear());
            value = written(&source);
        }
        self.membership.publish(self.coordinator.since_revision(), Topic::Sampler(daemon), value);
    }

    /// The name of this instance, and what operators are told of all.
    pub(super) fn maestros(&self) -> (Name, Vec<Maestro>) {
        self.coordinator.maestros(&self.liveness())
    }

    /// The other members that are alive, and where they listen.
    pub(super) fn others(&self) -> Vec<(Name, Option<String>)> {
        let (me, _) = self.maestros();
        let live = self.liveness().live.into_iter().filter(|member| member.name != me);
        live.map(|member| (member.name, member.address)).collect()
    }

    /// Gives up the place of this instance, so that the other instances know at once.
    pub(super) async fn leave(mut self) {
        self.membership.live.release().await;
    }

    fn hear(&mut self, publication: Publication) -> Option<Event> {
        let Publication { member, topic, value } = publication;
        match topic {
            Topic::Itself => {
                let statement = value.and_then(|value| read::<Statement>(value, &member));
                self.coordinator.hear(&member, statement);
                None
            }
            Topic::Sampler(daemon) => {
                let source = value.and_then(|value| read(value, &member));
                self.coordinator.hear_of_sampler(daemon, source)
            }
        }
    }

    fn liveness(&self) -> Liveness {
        let presence = self.presence.borrow();
        match &*presence {
            Presence::Absent(absence) => Liveness { doubt: Some(absence.clone()), ..Liveness::default() },
            Presence::Present { since_revision, live, trouble, .. } => {
                let late = || Absence::Unknown(trouble.clone().unwrap_or_else(|| NO_ANSWER.into()));
                let doubt = (!presence.is_valid()).then(late);
                Liveness { since_revision: *since_revision, live: live.clone(), doubt }
            }
        }
    }
}

/// Waits a moment, and says whether one of these hosts and ports can be reached then.
async fn try_one(targets: Vec<(String, u16)>) -> bool {
    sleep(TRY_INTERVAL).await;
    let Some((host, port)) = targets.choose(&mut rand::rng()).cloned() else { return false };
    matches!(timeout(TRY_DEADLINE, TcpStream::connect((host, port))).await, Ok(Ok(_)))
}

fn written(value: &impl Serialize) -> Option<serde_json::Value> {
    let log = |error: &serde_json::Error| ClusterEvent::from(ReportNotEncoded { error: error.to_string() }).log();
    serde_json::to_value(value).inspect_err(log).ok()
}

fn read<T: DeserializeOwned>(value: serde_json::Value, member: &Name) -> Option<T> {
    let told = |error: &serde_json::Error| {
        ClusterEvent::from(ReportUnreadable { instance: member.clone(), error: error.to_string() }).log();
    };
    serde_json::from_value(value).inspect_err(told).ok()
}
