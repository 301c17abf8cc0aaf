//! Sends hedged requests to etcd: first to the preferred member, and to the next member as soon as the previous one is
//! slow or fails. The first response wins. A hanging member thus costs little time, and a uniformly slow etcd still
//! works.
//!
//! The load balancing of the client library is not used, because it fails every request that reaches a dead member.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use etcd_client::{Client, Error, Txn, TxnResponse};
use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, sleep, timeout};

use super::account::{Account, Lane};
use super::connection::{Connection, Request};
use super::errors::Cause;
use super::fault::Fault;
use super::members::{CONNECT_TIMEOUT, Etcd, Members};
use super::timeline::Timeline;
use crate::config_store::StoreError;

/// The delay before a retry after all etcd members have failed.
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// The maximum response size. Even a page of the longest values that etcd accepts is far smaller.
pub(super) const MAX_RESPONSE_BYTES: usize = 1 << 30;

#[derive(Debug, Clone, Copy)]
pub(super) struct Timeouts {
    /// The time for an etcd member to accept a connection and to report its status.
    pub(super) connect: Duration,
    /// The time for an etcd member to respond to one request.
    pub(super) request: Duration,
    /// The delay before the request is also sent to the next etcd member.
    pub(super) hedge_delay: Duration,
    /// How long a request is retried while all members fail, provided that etcd has responded before.
    pub(super) recovery: Duration,
}

impl Timeouts {
    pub(super) const DEFAULT: Timeouts = Timeouts {
        connect: CONNECT_TIMEOUT,
        // etcd itself times out a write after five seconds plus two election timeouts: seven seconds by default.
        request: Duration::from_secs(8),
        // Reading a page of the largest cluster takes less time than this.
        hedge_delay: Duration::from_secs(4),
        // Enough for etcd to elect a leader.
        recovery: Duration::from_secs(10),
    };

    /// For a command of `maestro_ctrl`. When hundreds of commands read a large cluster together, etcd is slow, and
    /// repeating a request would add to its load. Pings still detect a member that hangs.
    pub(super) const FOR_COMMANDS: Timeouts =
        Timeouts { connect: Duration::from_secs(5), request: Duration::from_mins(1), ..Timeouts::DEFAULT };

    /// For the membership tasks, which must keep working with a slow etcd as long as the lease is valid.
    pub(super) const FOR_MEMBERSHIP: Timeouts =
        Timeouts { connect: Timeouts::DEFAULT.request, hedge_delay: Duration::from_secs(1), ..Timeouts::DEFAULT };
}

/// A set of connections to the etcd members. Requests may run concurrently. Clones share the connections.
#[derive(Clone)]
pub(super) struct Session {
    etcd: Arc<Etcd>,
    timeouts: Timeouts,
    lane: Lane,
    links: Arc<Mutex<Option<Arc<Links>>>>,
    /// Whether any member has responded yet, even with an error. An etcd that has never responded is down or does not
    /// exist, which is reported immediately. Otherwise etcd gets time to recover.
    has_responded: Arc<AtomicBool>,
}

/// The etcd members, and the connection to each member if one is open.
type Links = (Arc<Members>, Vec<Mutex<Option<Arc<Connection>>>>);

impl fmt::Debug for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Session").field("etcd", &self.etcd).finish_non_exhaustive()
    }
}

impl Session {
    pub(super) fn new(etcd: &Arc<Etcd>, timeouts: Timeouts) -> Session {
        let (links, has_responded) = (Arc::default(), Arc::default());
        Session { etcd: Arc::clone(etcd), timeouts, lane: Lane::Common, links, has_responded }
    }

    /// Creates a session that shares no connection with those of [`Session::new`].
    pub(super) fn for_lease(etcd: &Arc<Etcd>, timeouts: Timeouts) -> Session {
        Session { lane: Lane::Lease, ..Session::new(etcd, timeouts) }
    }

    /// Sends a request, and returns the first response.
    ///
    /// # Errors
    ///
    /// [`StoreError::Unreachable`] if no member answers; another error if a member refuses the request.
    pub(super) async fn call<T>(&self, request: impl Request<T>) -> Result<T, StoreError> {
        Ok(self.call_any(request).await?.0)
    }

    /// Executes a transaction through [`Session::call`].
    pub(super) async fn transact(&self, transaction: &Txn) -> Result<TxnResponse, StoreError> {
        self.call(|mut client: Client| async move { client.txn(transaction.clone()).await }).await
    }

    /// Like [`Session::call`], but also returns the member list and the index of the member that responded.
    pub(super) async fn call_any<T>(&self, request: impl Request<T>) -> Result<(T, Arc<Members>, usize), StoreError> {
        let deadline = Instant::now() + self.timeouts.recovery;
        loop {
            let links = &*self.links().await;
            let members = &links.0;
            let request = &request;
            let first = *members.preferred.borrow();
            let mut rest = (first..members.endpoints.len()).chain(0..first);
            let mut in_flight = FuturesUnordered::new();
            let mut failures = Vec::new();
            loop {
                in_flight
                    .extend(rest.next().map(|member| async move { (member, self.send(links, member, request).await) }));
                let Ok(response) = timeout(self.timeouts.hedge_delay, in_flight.next()).await else { continue };
                match response {
                    None => break,
                    Some((member, Ok(value))) => {
                        if member != first {
                            members.preferred.send_replace(member);
                        }
                        return Ok((value, Arc::clone(members), member));
                    }
                    Some((member, Err(Fault::Unresponsive(cause) | Fault::Busy(cause)))) => {
                        failures.push((member, cause));
                    }
                    Some((_, Err(Fault::Refused(error)))) => {
                        if let StoreError::NoSpace { .. } = error {
                            self.etcd.out_of_space.notify_one();
                        }
                        return Err(error);
                    }
                }
            }
            if !self.has_responded.load(Ordering::Relaxed) || Instant::now() >= deadline {
                return Err(members.unreachable(failures));
            }
            sleep(RETRY_DELAY).await;
        }
    }

    pub(super) fn timeline(&self) -> &Timeline {
        &self.etcd.timeline
    }

    pub(super) fn members(&self) -> watch::Receiver<Arc<Members>> {
        self.etcd.members.subscribe()
    }

    /// Returns the comma-separated endpoints of all members, for messages.
    pub(super) fn endpoints(&self) -> String {
        self.etcd.members().endpoints.join(", ")
    }

    /// Returns the connections to the currently configured members.
    async fn links(&self) -> Arc<Links> {
        let members = self.etcd.members();
        let mut links = self.links.lock().await;
        links.take_if(|links| !Arc::ptr_eq(&links.0, &members));
        let none = members.endpoints.iter().map(|_| Mutex::default()).collect();
        Arc::clone(links.get_or_insert(Arc::new((members, none))))
    }

    /// Sends a request to one etcd member only, connecting first if necessary.
    async fn send<T>(&self, (members, links): &Links, member: usize, request: &impl Request<T>) -> Result<T, Fault> {
        let account = members.account(self.lane, member);
        let mut used = account.and_then(Account::connection);
        let response = async {
            // The wait for the lock counts toward the timeout. Otherwise the timeouts of concurrent requests add up.
            let connect = async {
                let mut link = links[member].lock().await;
                let connection = match link.clone() {
                    Some(connection) => connection,
                    None => members.connect(self.lane, member).await?,
                };
                Ok(Arc::clone(link.insert(connection)))
            };
            let connection = await_member_response(self.timeouts.connect, members, member, connect).await?;
            used = Some(Arc::clone(&connection));
            let response = self.send_logged_in(&connection, members, member, request).await;
            if let Err(Fault::Unresponsive(_)) = response {
                // Another request may have reconnected already.
                links[member].lock().await.take_if(|link| Arc::ptr_eq(link, &connection));
            }
            response
        };
        let response = response.await;
        if !matches!(response, Err(Fault::Unresponsive(_))) {
            self.has_responded.store(true, Ordering::Relaxed);
        } else if let Some((account, broken)) = account.zip(used) {
            account.discard(&broken);
        }
        response
    }

    /// Sends a request after a login. If etcd requires a new login, logs in and retries once.
    async fn send_logged_in<T>(
        &self,
        connection: &Arc<Connection>,
        members: &Arc<Members>,
        member: usize,
        request: &impl Request<T>,
    ) -> Result<T, Fault> {
        let limit = self.timeouts.request;
        if let Some(account) = members.account(self.lane, member) {
            // A lease is short, but its login is still useful later.
            let login_limit = limit.max(Timeouts::DEFAULT.request);
            let log_in = |outdated_at| {
                let (endpoint, members) = (&members.endpoints[member], Arc::clone(members));
                account
                    .log_in(connection, outdated_at, endpoint, login_limit, move |error| members.fault(member, error))
            };
            log_in(None).await?;
            let sent_at = Instant::now();
            let unless_rejected = async {
                match connection.send(request).await {
                    Err(error) if connection.needs_login(&error, sent_at) => Ok(None),
                    response => response.map(Some),
                }
            };
            if let Some(response) = await_member_response(limit, members, member, unless_rejected).await? {
                return Ok(response);
            }
            log_in(Some(sent_at)).await?;
        }
        await_member_response(limit, members, member, connection.send(request)).await
    }
}

async fn await_member_response<T>(
    deadline: Duration,
    members: &Members,
    member: usize,
    response: impl Future<Output = Result<T, Error>>,
) -> Result<T, Fault> {
    match timeout(deadline, response).await {
        Ok(response) => response.map_err(|error| members.fault(member, error)),
        Err(_) => Err(Fault::Unresponsive(Cause::Timeout(deadline))),
    }
}
