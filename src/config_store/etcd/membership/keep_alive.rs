//! Keeps this instance registered in etcd, and reads which other instances are alive.
//!
//! The instance's key is bound to a lease of a few seconds. Several times per lease, a heartbeat renews the lease and
//! reads the keys of all members with a linearizable read, which requires an etcd quorum. The response is valid for the
//! lease duration minus a margin, counted from when the request was sent. The instance therefore stops acting before
//! etcd lets another instance replace it.
//!
//! Heartbeats overlap: the next one does not wait for the previous response. The instance thus stays alive even if etcd
//! takes most of a lease to respond.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use etcd_client::{Client, GetOptions, GetResponse, KeyValue, PutOptions, Txn, TxnOp};
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::{Absence, LiveMember, LocalMember, Presence, successor};
use crate::config_store::etcd::holder::Holder;
use crate::config_store::etcd::lease_clock::LeaseInstant;
use crate::config_store::etcd::lock::renew;
use crate::config_store::etcd::members::Etcd;
use crate::config_store::etcd::pages::response_revision;
use crate::config_store::etcd::session::{Session, Timeouts};
use crate::config_store::{FencingToken, StoreError};
use crate::util::Name;
use crate::util::address::is_loopback;

/// The number of renewals per lease duration.
const HEARTBEATS_PER_LEASE: u32 = 6;

/// A heartbeat is also sent to the next etcd member after the lease duration divided by this number.
const HEDGE_DELAY_DIVISOR: u32 = 5;

/// The registration counts as expired earlier than in etcd, by the lease duration divided by this number.
const SAFETY_MARGIN_DIVISOR: u32 = 6;

/// The connect timeout in lease durations. Connecting takes several round trips.
const CONNECT_TIMEOUT_LEASES: u32 = 3;

/// The maximum number of heartbeats in flight.
const MAX_IN_FLIGHT: usize = 2 * HEARTBEATS_PER_LEASE as usize;

/// The delay of an extra heartbeat after a membership change, which limits the rate of heartbeats.
const MIN_HEARTBEAT_DELAY: Duration = Duration::from_millis(20);

/// The lease under which this instance is currently registered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct LiveLease {
    pub(super) lease: i64,
    /// The revision at which this maestro instance's live key, which marks it as alive in etcd, was created.
    pub(super) since_revision: i64,
}

struct KeepAlive {
    own: LocalMember,
    etcd: Arc<Session>,
    /// For the watch, which must not hold up a heartbeat.
    watch_session: Session,
    lease: Duration,
    presence: watch::Sender<Presence>,
    live_lease: watch::Sender<Option<LiveLease>>,
    /// Notified when a maestro instance joins or leaves.
    membership_changed: Arc<Notify>,
    /// The ID of the last lease that etcd granted, unless it is known to have expired.
    granted_lease_id: Option<i64>,
}

enum Heartbeat {
    /// This instance has been registered since `since_revision`. `sent_at` is when the answered request was sent.
    Alive { since_revision: i64, live: Vec<LiveMember>, at_revision: i64, sent_at: LeaseInstant },
    /// The live key still exists, but its lease was not renewed.
    Unrenewed,
    /// The lease has expired, or the live key is missing or belongs to another process.
    Dead,
}

impl KeepAlive {
    /// Keeps this instance registered, with a new lease whenever one is lost, until `release` is notified.
    async fn run(mut self, release: Arc<Notify>) {
        tokio::select! {
            () = release.notified() => {}
            () = self.keep_registered() => {}
        }
        if let Some(lease) = self.granted_lease_id {
            self.revoke(lease).await;
        }
    }

    async fn keep_registered(&mut self) {
        loop {
            let absence = match self.join().await {
                Ok(lease) => self.renew_until_lost(lease).await,
                Err(absence) => absence,
            };
            // A refusal persists until an operator intervenes. Each attempt may leave a lease behind, so wait for that
            // lease to expire.
            let is_refused = matches!(absence, Absence::Refused(_));
            self.live_lease.send_replace(None);
            self.presence.send_replace(Presence::Absent(absence));
            sleep(if is_refused { self.lease } else { self.lease / HEARTBEATS_PER_LEASE }).await;
        }
    }

    /// Creates the live key, which marks this maestro instance as alive, with a new lease, and returns the lease ID.
    async fn join(&mut self) -> Result<i64, Absence> {
        let root = self.own.keys.live_keys_root();
        let live = self.etcd.call(|client: Client| read(client, root.clone())).await;
        let live = live.map_err(|error| match error {
            StoreError::Denied { .. } => Absence::Denied(error.message_with_reload_hint()),
            _ => Absence::Unknown(error.to_string()),
        })?;
        for other in live.kvs() {
            let Some(LiveMember { name, .. }) = live_member(&root, other) else { continue };
            if !self.own.is_excluded_by(&name) {
                continue;
            }
            // An earlier attempt succeeded, but its response was lost.
            if let Some(lease) = self.granted_lease_id.filter(|lease| *lease == other.lease()) {
                return Ok(lease);
            }
            if !Holder::read(other.value()).as_ref().is_some_and(Holder::is_gone) {
                return Err(self.occupied_by(other));
            }
            // The holder ran on this machine and has exited, so there is no need to wait for its lease to expire.
            self.revoke(other.lease()).await;
        }
        let refused = |error: StoreError| match error {
            StoreError::Unreachable { .. } => Absence::Unknown(error.to_string()),
            _ => Absence::Refused(error.message_with_reload_hint()),
        };
        // Round up, so that etcd never expires the lease earlier than expected.
        let seconds = i64::try_from(self.lease.as_millis().div_ceil(1000)).unwrap_or(i64::MAX);
        let grant = move |mut client: Client| async move { client.lease_grant(seconds, None).await };
        let lease = self.etcd.call(grant).await.map_err(refused)?.id();
        self.granted_lease_id = Some(lease);
        let options = PutOptions::new().with_lease(lease);
        let put = TxnOp::put(self.own.live_key(), self.own.holder().to_json(), Some(options));
        let take = Txn::new().when(self.own.no_conflict_conditions()).and_then([put]);
        // With a slow etcd, the lease would expire before the first heartbeat, so renew it concurrently. The first
        // heartbeat shows whether both requests succeeded, even if a response was lost.
        let renewal = self.etcd.call(|client: Client| renew(client, lease));
        let (_, taken) = tokio::join!(renewal, self.etcd.transact(&take));
        taken.map_err(refused)?;
        Ok(lease)
    }

    fn occupied_by(&self, live_key: &KeyValue) -> Absence {
        let address = Holder::read(live_key.value()).and_then(|process| {
            process.address(&process.host).filter(|address| !is_loopback(address) || process.is_here())
        });
        let name = live_member(&self.own.keys.live_keys_root(), live_key).map_or_default(|member| member.name);
        Absence::Occupied { holder: self.own.describe_conflict(&name, &Holder::describe(live_key.value())), address }
    }

    /// Renews the lease until it is lost, and returns why it was.
    async fn renew_until_lost(&mut self, lease: i64) -> Absence {
        let mut heartbeats = JoinSet::new();
        let mut next = Instant::now();
        let mut newest = (0, Vec::new());
        let mut newest_received_at = LeaseInstant::now();
        let mut valid_until = LeaseInstant::now();
        let mut problem = None;
        // Many versions of etcd renew a lease without a login. A denied instance would then never give way to another.
        let mut is_denied = false;
        let mut successor = pin!(successor::wait_for(self.watch_session.clone(), self.own.clone(), lease));
        loop {
            let result = tokio::select! {
                live_key = &mut successor => return self.occupied_by(&live_key),
                () = sleep_until(next), if heartbeats.len() < MAX_IN_FLIGHT => {
                    heartbeats.spawn(heartbeat(Arc::clone(&self.etcd), self.own.clone(), lease, !is_denied));
                    next = Instant::now() + self.lease / HEARTBEATS_PER_LEASE;
                    continue;
                }
                () = self.membership_changed.notified() => {
                    next = next.min(Instant::now() + MIN_HEARTBEAT_DELAY);
                    continue;
                }
                Some(Ok(result)) = heartbeats.join_next() => result,
            };
            match result {
                Ok(Heartbeat::Alive { since_revision, live, at_revision, sent_at }) => {
                    problem = None;
                    let live_lease = Some(LiveLease { lease, since_revision });
                    self.live_lease.send_if_modified(|known| std::mem::replace(known, live_lease) != live_lease);
                    // Responses may arrive out of order. Only those of overlapping requests are ordered by revision,
                    // because a restored etcd continues at a lower one.
                    if sent_at >= newest_received_at || at_revision >= newest.0 {
                        newest_received_at = LeaseInstant::now();
                        newest = (at_revision, live);
                    }
                    valid_until = valid_until.max(sent_at + (self.lease - self.lease / SAFETY_MARGIN_DIVISOR));
                    let live = newest.1.clone();
                    self.presence.send_replace(Presence::Present { since_revision, valid_until, live, problem: None });
                }
                Ok(Heartbeat::Unrenewed) => (is_denied, next) = (false, Instant::now()),
                // An expired lease never becomes valid again, so the responses still in flight do not matter.
                Ok(Heartbeat::Dead) => {
                    self.granted_lease_id = None;
                    let expired = || format!("the etcd lease of instance {} has expired", self.own.me);
                    return Absence::Unknown(problem.unwrap_or_else(expired));
                }
                Err(error) => {
                    tracing::debug!(%error, "cannot renew the etcd lease of this instance");
                    is_denied |= matches!(error, StoreError::Denied { .. });
                    let reason = error.message_with_reload_hint();
                    self.presence.send_if_modified(|presence| match presence {
                        Presence::Present { problem, .. } => problem.replace(reason.clone()).as_ref() != Some(&reason),
                        Presence::Absent(_) => false,
                    });
                    problem = Some(reason);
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

/// Reads which maestro instances are alive, and renews the lease in the same round trip if it `renews`.
async fn heartbeat(etcd: Arc<Session>, own: LocalMember, lease: i64, renews: bool) -> Result<Heartbeat, StoreError> {
    let root = own.keys.live_keys_root();
    let key = own.live_key();
    let both = |client: Client| {
        let root = root.clone();
        async move {
            let renewed = async { Ok(renews && renew(client.clone(), lease).await?) };
            Ok((LeaseInstant::now(), tokio::try_join!(renewed, read(client.clone(), root))?))
        }
    };
    let position = etcd.timeline().position();
    let (sent_at, (is_renewed, found)) = etcd.call(both).await?;
    etcd.timeline().observe(position, &found);
    let own = found.kvs().iter().find(|entry| entry.key() == key.as_bytes() && entry.lease() == lease);
    Ok(match own {
        Some(own) if is_renewed => Heartbeat::Alive {
            since_revision: own.create_revision(),
            live: found.kvs().iter().filter_map(|entry| live_member(&root, entry)).collect(),
            at_revision: response_revision(&found),
            sent_at,
        },
        Some(_) if !renews => Heartbeat::Unrenewed,
        _ => Heartbeat::Dead,
    })
}

pub(super) async fn read(mut client: Client, root: String) -> Result<GetResponse, etcd_client::Error> {
    client.get(root, Some(GetOptions::new().with_prefix())).await
}

fn live_member(root: &str, entry: &KeyValue) -> Option<LiveMember> {
    let name = std::str::from_utf8(entry.key()).ok()?.strip_prefix(root)?;
    let host = name.rsplit_once(':').map_or(name, |(host, _)| host);
    let address = Holder::read(entry.value()).and_then(|holder| holder.address(host));
    // The loopback address of another machine is not reachable from here.
    let address = address.filter(|address| !is_loopback(address) || is_loopback(name));
    Some(LiveMember { name: Name::from(name), since_revision: entry.create_revision(), address })
}

/// The timeout for revoking the lease on shutdown. Without a response, the lease expires instead.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(1);

/// The etcd key that announces this instance to the others. After a drop, the key expires with its lease.
#[derive(Debug)]
pub struct LiveKey {
    key: String,
    presence: watch::Receiver<Presence>,
    release: Arc<Notify>,
    /// The keep-alive task, which is aborted on drop.
    keeper: JoinSet<()>,
}

impl LiveKey {
    /// Spawns the task that registers this instance as soon as etcd allows it. Notifying `membership_changed` triggers
    /// an early heartbeat. Also returns a receiver for the current lease.
    pub(super) fn spawn(
        etcd: &Arc<Etcd>,
        own: LocalMember,
        lease: Duration,
        membership_changed: Arc<Notify>,
    ) -> (LiveKey, watch::Receiver<Option<LiveLease>>) {
        let (sender, presence) = watch::channel(Presence::Absent(Absence::Starting));
        let key = own.live_key();
        let release = Arc::new(Notify::new());
        let live_lease = watch::Sender::new(None);
        let live_leases = live_lease.subscribe();
        // A response is useful for at most one lease duration, so that is the request timeout.
        let connect = lease * CONNECT_TIMEOUT_LEASES;
        let hedge_delay = lease / HEDGE_DELAY_DIVISOR;
        let timeouts = Timeouts { connect, request: lease, hedge_delay, recovery: Duration::ZERO };
        let keeper = KeepAlive {
            own,
            etcd: Arc::new(Session::for_lease(etcd, timeouts)),
            watch_session: Session::new(etcd, Timeouts::FOR_MEMBERSHIP),
            lease,
            presence: sender,
            live_lease,
            membership_changed,
            granted_lease_id: None,
        };
        let keeper = [keeper.run(Arc::clone(&release))].into_iter().collect();
        (LiveKey { key, presence, release, keeper }, live_leases)
    }

    /// Returns a receiver for the registration state of this instance and the list of live members.
    pub fn presence(&self) -> watch::Receiver<Presence> {
        self.presence.clone()
    }

    /// Returns a fencing token for other writes. It is valid while the registration from `since_revision` lasts.
    pub fn fencing_token(&self, since_revision: i64) -> FencingToken {
        FencingToken { key: self.key.clone(), create_revision: since_revision }
    }

    /// Revokes the lease, so that the other instances notice the shutdown immediately.
    pub async fn release(&mut self) {
        self.release.notify_one();
        if timeout(RELEASE_TIMEOUT, self.keeper.join_next()).await.is_err() {
            tracing::debug!("etcd is not responding, so this instance stays registered until its lease expires");
        }
    }
}
