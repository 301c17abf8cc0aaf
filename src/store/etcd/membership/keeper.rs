//! Keeps this instance alive in the eyes of etcd, and reads which others are alive.
//!
//! A lease of a few seconds holds our key. Several times in that span, the lease is renewed and the keys of all members
//! are read, in a way that only a majority of etcd can answer. The answer is valid for the length of the lease, counted
//! from when the question went out, less a margin. So we stop by ourselves before etcd lets another instance take our
//! place.
//!
//! The next question does not wait for the answer to the last one. So an etcd that needs most of a lease for an answer
//! still keeps us alive.

use std::sync::Arc;
use std::time::Duration;

use etcd_client::{Client, GetOptions, GetResponse, KeyValue, PutOptions, Txn, TxnOp};
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::{Absence, LiveMember, Own, Presence};
use crate::notation::Name;
use crate::notation::address::is_loopback;
use crate::store::etcd::holder::Holder;
use crate::store::etcd::lock::renew;
use crate::store::etcd::members::Etcd;
use crate::store::etcd::moment::Moment;
use crate::store::etcd::pages::revision_of;
use crate::store::etcd::session::{Patience, Session};
use crate::store::{FencingToken, StoreError};

/// How many times the lease is renewed within its length.
const BEATS_IN_A_LEASE: u32 = 6;

/// When a member of etcd needs more than this part of a lease for an answer, another one is asked as well.
const LATE_ANSWERS_IN_A_LEASE: u32 = 5;

/// We stop counting ourselves as alive earlier than etcd does, by this part of a lease.
const MARGINS_IN_A_LEASE: u32 = 6;

/// How many leases a member of etcd may need to accept a connection: that takes several answers.
const LEASES_TO_CONNECT: u32 = 3;

/// The most questions that wait for an answer at the same time.
const MOST_QUESTIONS: usize = 2 * BEATS_IN_A_LEASE as usize;

/// The shortest time between two questions, whatever happens.
const SHORTEST_PAUSE: Duration = Duration::from_millis(20);

/// The lease under which we are alive at the moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Life {
    pub(super) lease: i64,
    /// When our key was created.
    pub(super) since_revision: i64,
}

struct Keeper {
    own: Own,
    etcd: Arc<Session>,
    lease: Duration,
    presence: watch::Sender<Presence>,
    life: watch::Sender<Option<Life>>,
    /// Notified when a member has come or gone.
    look: Arc<Notify>,
    /// The lease that etcd has granted us.
    granted: Option<i64>,
}

enum Seen {
    /// We are among them, since this revision. The member of etcd that says so was `asked` then.
    Alive { since_revision: i64, live: Vec<LiveMember>, at_revision: i64, asked: Moment },
    /// Our place is empty, or another instance has it.
    Dead,
}

impl Keeper {
    /// Keeps us alive, with a new lease whenever one is lost, until `resign` is notified.
    async fn run(mut self, resign: Arc<Notify>) {
        tokio::select! {
            () = resign.notified() => {}
            () = self.keep_living() => {}
        }
        if let Some(lease) = self.granted {
            self.revoke(lease).await;
        }
    }

    async fn keep_living(&mut self) {
        loop {
            let absence = match self.join().await {
                Ok(lease) => self.stay(lease).await,
                Err(absence) => absence,
            };
            // A refusal lasts until an operator does something. Each try may leave a lease behind, which has to end first.
            let is_refused = matches!(absence, Absence::Refused(_));
            self.life.send_replace(None);
            self.presence.send_replace(Presence::Absent(absence));
            sleep(if is_refused { self.lease } else { self.lease / BEATS_IN_A_LEASE }).await;
        }
    }

    /// Takes our place with a new lease. Returns the lease, or why this is not possible.
    async fn join(&mut self) -> Result<i64, Absence> {
        let root = self.own.keys.live();
        let live = self.etcd.call(|client: Client| read(client, root.clone())).await;
        for other in live.map_err(|error| Absence::Unknown(error.while_running()))?.kvs() {
            let Some(LiveMember { name, .. }) = live_member(&root, other) else { continue };
            if !self.own.is_excluded_by(&name) {
                continue;
            }
            // An earlier try of ours succeeded, but its answer was lost.
            if let Some(lease) = self.granted.filter(|lease| *lease == other.lease()) {
                return Ok(lease);
            }
            if !Holder::read(other.value()).is_some_and(|holder| holder.is_gone()) {
                return Err(Absence::Occupied(self.own.tell_of(&name, &Holder::describe(other.value()))));
            }
            // The other one was killed on this machine, so nobody has to wait for the end of its lease.
            self.revoke(other.lease()).await;
        }
        let refused = |error: StoreError| match error {
            StoreError::Unreachable { .. } => Absence::Unknown(error.to_string()),
            _ => Absence::Refused(error.while_running()),
        };
        // Rounded up, so that etcd never ends the lease before we expect it.
        let seconds = i64::try_from(self.lease.as_millis().div_ceil(1000)).unwrap_or(i64::MAX);
        let grant = move |mut client: Client| async move { client.lease_grant(seconds, None).await };
        let lease = self.etcd.call(grant).await.map_err(refused)?.id();
        self.granted = Some(lease);
        let options = PutOptions::new().with_lease(lease);
        let put = TxnOp::put(self.own.live_key(), self.own.holder().written(), Some(options));
        let take = Txn::new().when(self.own.is_free()).and_then([put]);
        // With a slow etcd, the lease would end before the first look, so it is renewed at the same time. The first look
        // shows whether both have succeeded, even if an answer was lost.
        let renewal = self.etcd.call(|client: Client| renew(client, lease));
        let (_, taken) = tokio::join!(renewal, self.etcd.transact(&take));
        taken.map_err(refused)?;
        Ok(lease)
    }

    /// Renews the lease until it is lost, and returns why it was.
    async fn stay(&mut self, lease: i64) -> Absence {
        let mut looks = JoinSet::new();
        let mut next = Instant::now();
        let mut newest = (0, Vec::new());
        let mut valid_until = Moment::now();
        let mut trouble = None;
        loop {
            let seen = tokio::select! {
                () = sleep_until(next), if looks.len() < MOST_QUESTIONS => {

                    looks.spawn(look(Arc::clone(&self.etcd), self.own.clone(), lease));
                    next = Instant::now() + self.lease / BEATS_IN_A_LEASE;
                    continue;
                }
                () = self.look.notified() => {
                    next = next.min(Instant::now() + SHORTEST_PAUSE);
                    continue;
                }
                Some(Ok(seen)) = looks.join_next() => seen,
            };
            match seen {
                Ok(Seen::Alive { since_revision, live, at_revision, asked }) => {
                    trouble = None;
                    let life = Some(Life { lease, since_revision });
                    self.life.send_if_modified(|known| std::mem::replace(known, life) != life);
                    // An answer may overtake another.
                    if at_revision >= newest.0 {
                        newest = (at_revision, live);
                    }
                    valid_until = valid_until.max(asked + (self.lease - self.lease / MARGINS_IN_A_LEASE));
                    let live = newest.1.clone();
                    self.presence.send_replace(Presence::Present { since_revision, valid_until, live, trouble: None });
                }
                // A lease that has ended never comes back, whatever answers are still on their way.
                Ok(Seen::Dead) => {
                    self.granted = None;
                    let given_up = || format!("the etcd lease of instance {} has expired", self.own.me);
                    return Absence::Unknown(trouble.unwrap_or_else(given_up));
                }
                Err(error) => {
                    tracing::debug!(%error, "cannot renew the etcd lease of this instance");
                    let reason = error.while_running();
                    self.presence.send_if_modified(|presence| match presence {
                        Presence::Present { trouble, .. } => trouble.replace(reason.clone()).as_ref() != Some(&reason),
                        Presence::Absent(_) => false,
                    });
                    trouble = Some(reason);
                }
            }
        }
    }

    async fn revoke(&self, lease: i64) {
        let revoke = move |mut client: Client| async move { client.lease_revoke(lease).await };
        if let Err(error) = self.etcd.call(revoke).await {
            tracing::debug!(%error, "cannot revoke an unused etcd lease, which will expire instead");
        }
    }
}

/// Renews the lease and reads which members are alive.
async fn look(etcd: Arc<Session>, own: Own, lease: i64) -> Result<Seen, StoreError> {
    let (root, key) = (own.keys.live(), own.live_key());
    let both = |client: Client| {
        let (renewed, found) = (renew(client.clone(), lease), read(client, root.clone()));
        async move { Ok((Moment::now(), tokio::try_join!(renewed, found)?)) }
    };
    let (asked, (is_renewed, found)) = etcd.call(both).await?;
    let own = found.kvs().iter().find(|entry| entry.key() == key.as_bytes() && entry.lease() == lease);
    Ok(match own.filter(|_| is_renewed) {
        Some(own) => Seen::Alive {
            since_revision: own.create_revision(),
            live: found.kvs().iter().filter_map(|entry| live_member(&root, entry)).collect(),
            at_revision: revision_of(&found),
            asked,
        },
        None => Seen::Dead,
    })
}

pub(super) async fn read(mut client: Client, root: String) -> Result<GetResponse, etcd_client::Error> {
    client.get(root, Some(GetOptions::new().with_prefix())).await
}

fn live_member(root: &str, entry: &KeyValue) -> Option<LiveMember> {
    let name = std::str::from_utf8(entry.key()).ok()?.strip_prefix(root)?;
    let host = name.rsplit_once(':').map_or(name, |(host, _)| host);
    let address = Holder::read(entry.value()).and_then(|holder| holder.address(host));
    // On another machine, a loopback address leads elsewhere.
    let address = address.filter(|address| !is_loopback(address) || is_loopback(name));
    Some(LiveMember { name: Name::from(name), since_revision: entry.create_revision(), address })
}

/// How long etcd may take to release our place when we leave; without an answer, our lease runs out.
const RELEASE_DEADLINE: Duration = Duration::from_secs(1);

/// The key that tells other instances of this one. When this is dropped, the key ends with its lease.
#[derive(Debug)]
pub struct LiveKey {
    key: String,
    presence: watch::Receiver<Presence>,
    release: Arc<Notify>,
    /// Ends with this.
    keeper: JoinSet<()>,
}

impl LiveKey {
    /// Takes our place as soon as etcd allows it. The keeper reads who else is alive at once when `look` is notified. Also
    /// returns the lives that we have.
    pub(super) fn keep(
        etcd: &Arc<Etcd>,
        own: Own,
        lease: Duration,
        look: Arc<Notify>,
    ) -> (LiveKey, watch::Receiver<Option<Life>>) {
        let (sender, presence) = watch::channel(Presence::Absent(Absence::Starting));
        let (key, release) = (own.live_key(), Arc::new(Notify::new()));
        let life = watch::Sender::new(None);
        let lives = life.subscribe();
        // An answer counts for the length of a lease.
        let (connect, late) = (lease * LEASES_TO_CONNECT, lease / LATE_ANSWERS_IN_A_LEASE);
        let etcd = Arc::new(Session::new(etcd, Patience { connect, request: lease, late, recovery: Duration::ZERO }));
        let keeper = Keeper { own, etcd, lease, presence: sender, life, look, granted: None };
        let keeper = [keeper.run(Arc::clone(&release))].into_iter().collect();
        (LiveKey { key, presence, release, keeper }, lives)
    }

    /// Whether we are alive, and which others are.
    pub fn presence(&self) -> watch::Receiver<Presence> {
        self.presence.clone()
    }

    /// A fencing token for what we write elsewhere: it holds as long as we have been alive since `since_revision`.
    pub fn fencing_token(&self, since_revision: i64) -> FencingToken {
        FencingToken { key: self.key.clone(), create_revision: since_revision }
    }

    /// Gives up our place, so that others know at once.
    pub async fn release(&mut self) {
        self.release.notify_one();
        if timeout(RELEASE_DEADLINE, self.keeper.join_next()).await.is_err() {
            tracing::debug!("etcd is not responding, so this instance stays registered until its lease expires");
        }
    }
}
