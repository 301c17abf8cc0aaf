//! Asks etcd: first the preferred member, and the next one as soon as that is late or has failed. The first answer counts.
//! So a member that hangs costs little time, and an etcd that is slow as a whole is still heard.
//!
//! The client library can spread its requests over all members, but then every request that meets a dead one fails.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use etcd_client::{Client, Error, Txn, TxnResponse};
use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout};

use super::connection::{Connection, Request};
use super::errors::Cause;
use super::members::{CONNECT_DEADLINE, Etcd, Fault, Members};
use crate::store::StoreError;

/// The pause after no member has answered.
const PAUSE: Duration = Duration::from_millis(200);
/// No answer that occurs here is larger: even a page of the longest values that etcd takes is far smaller.
pub(super) const ANSWER_SIZE_LIMIT_BYTES: usize = 1 << 30;

#[derive(Debug, Clone, Copy)]
pub(super) struct Patience {
    /// For a member to accept a connection and to report its state.
    pub(super) connect: Duration,
    /// For a member to answer one request.
    pub(super) request: Duration,
    /// Until the next member is asked as well.
    pub(super) late: Duration,
    /// For any member, once one has answered.
    pub(super) recovery: Duration,
}

impl Patience {
    pub(super) const USUAL: Patience = Patience {
        connect: CONNECT_DEADLINE,
        // etcd itself gives up a write after five seconds and two election timeouts: seven seconds by default.
        request: Duration::from_secs(8),
        // A page of the largest cluster is read sooner.
        late: Duration::from_secs(4),
        // Enough for etcd to elect a leader.
        recovery: Duration::from_secs(10),
    };

    /// For a command of `maestro_ctrl`. When hundreds of commands read a large cluster together, etcd is slow, and
    /// repeating a request would add to its load. Pings still detect a member that hangs.
    pub(super) const OF_COMMANDS: Patience =
        Patience { connect: Duration::from_secs(5), request: Duration::from_mins(1), ..Patience::USUAL };

    /// For an instance among others, which has to be heard through a slow etcd as long as its lease holds.
    pub(super) const OF_INSTANCES: Patience =
        Patience { connect: Patience::USUAL.request, late: Duration::from_secs(1), ..Patience::USUAL };
}

/// A conversation with etcd, over connections of its own. Several requests may be on their way at the same time.
/// Clones share the connections.
#[derive(Clone)]
pub(super) struct Session {
    etcd: Arc<Etcd>,
    patience: Patience,
    links: Arc<Mutex<Option<Arc<Links>>>>,
    /// Whether any member has answered yet, even if only that it cannot at the moment. An etcd that never has is down
    /// or does not exist, which is reported at once. An etcd that has answered gets time to recover.
    has_answered: Arc<AtomicBool>,
}

/// The members, and the connection to each as far as there is one.
type Links = (Arc<Members>, Vec<Mutex<Option<Arc<Connection>>>>);

impl fmt::Debug for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Session").field("etcd", &self.etcd).finish_non_exhaustive()
    }
}

impl Session {
    pub(super) fn new(etcd: &Arc<Etcd>, patience: Patience) -> Session {
        Session { etcd: Arc::clone(etcd), patience, links: Arc::default(), has_answered: Arc::default() }
    }

    /// Sends a request, and returns the first answer.
    ///
    /// # Errors
    ///
    /// [`StoreError::Unreachable`] if no member answers; another error if a member refuses the request.
    pub(super) async fn call<T>(&self, request: impl Request<T>) -> Result<T, StoreError> {
        Ok(self.call_any(request).await?.0)
    }

    /// Makes a transaction, as [`Session::call`] does.
    pub(super) async fn transact(&self, transaction: &Txn) -> Result<TxnResponse, StoreError> {
        self.call(|mut client: Client| async move { client.txn(transaction.clone()).await }).await
    }

    /// The same as [`Session::call`], and says which of which members has answered.
    pub(super) async fn call_any<T>(&self, request: impl Request<T>) -> Result<(T, Arc<Members>, usize), StoreError> {
        let give_up = Instant::now() + self.patience.recovery;
        loop {
            let links = &*self.links().await;
            let (members, request) = (&links.0, &request);
            let first = *members.preferred.borrow();
            let mut rest = (first..members.endpoints.len()).chain(0..first);
            let (mut asked, mut silent) = (FuturesUnordered::new(), Vec::new());
            loop {
                asked.extend(rest.next().map(|member| async move { (member, self.ask(links, member, request).await) }));
                let Ok(answer) = timeout(self.patience.late, asked.next()).await else { continue };
                match answer {
                    None => break,
                    Some((member, Ok(value))) => {
                        if member != first {
                            members.preferred.send_replace(member);
                        }
                        return Ok((value, Arc::clone(members), member));
                    }
                    Some((member, Err(Fault::Silent(cause) | Fault::Busy(cause)))) => silent.push((member, cause)),
                    Some((_, Err(Fault::Refused(error)))) => {
                        if let StoreError::NoSpace { .. } = error {
                            self.etcd.out_of_space.notify_one();
                        }
                        return Err(error);
                    }
                }
            }
            if !self.has_answered.load(Ordering::Relaxed) || Instant::now() >= give_up {
                return Err(members.unreachable(silent));
            }
            sleep(PAUSE).await;
        }
    }

    /// All members, for a message.
    pub(super) fn endpoints(&self) -> String {
        self.etcd.members().endpoints.join(", ")
    }

    /// The connections to the members that are configured now.
    async fn links(&self) -> Arc<Links> {
        let (members, mut links) = (self.etcd.members(), self.links.lock().await);
        links.take_if(|links| !Arc::ptr_eq(&links.0, &members));
        let none = members.endpoints.iter().map(|_| Mutex::default()).collect();
        Arc::clone(links.get_or_insert(Arc::new((members, none))))
    }

    /// Sends a request to one member, and to no other.
    async fn ask<T>(&self, (members, links): &Links, member: usize, request: &impl Request<T>) -> Result<T, Fault> {
        let answer = async {
            let mut link = links[member].lock().await;
            let connection = match link.clone() {
                Some(connection) => connection,
                None => Arc::new(within(self.patience.connect, members, member, members.connect(member)).await?),
            };
            *link = Some(Arc::clone(&connection));
            drop(link);
            let answer = within(self.patience.request, members, member, connection.ask(request)).await;
            if let Err(Fault::Silent(_)) = answer {
                // Another request may have connected anew already.
                links[member].lock().await.take_if(|link| Arc::ptr_eq(link, &connection));
            }
            answer
        };
        let answer = answer.await;
        self.has_answered.fetch_or(!matches!(answer, Err(Fault::Silent(_))), Ordering::Relaxed);
        answer
    }
}

async fn within<T>(
    deadline: Duration,
    members: &Members,
    member: usize,
    answer: impl Future<Output = Result<T, Error>>,
) -> Result<T, Fault> {
    match timeout(deadline, answer).await {
        Ok(answer) => answer.map_err(|error| members.fault(member, error)),
        Err(_) => Err(Fault::Silent(Cause::Timeout(deadline))),
    }
}
