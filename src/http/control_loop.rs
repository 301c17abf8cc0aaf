//! Queries from the HTTP server and the notifiers to the control loop, with a timeout and cached responses.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::cache::{Freshness, TtlCache};
use crate::config::model::Cluster;
use crate::placement::PlacementInput;
use crate::report::status::{Gaps, Status};
use crate::util::Name;

/// How long the control loop may take to respond.
const QUERY_TIMEOUT: Duration = Duration::from_secs(5);

/// A query to the control loop, with the channel for the response.
#[derive(Debug)]
pub enum ControlQuery {
    /// Checks that the control loop is responsive.
    Alive(oneshot::Sender<()>),
    /// Requests a snapshot of this instance's state.
    Overview(oneshot::Sender<Overview>),
    /// Requests the placement input of each group that this instance plans.
    Placement(oneshot::Sender<BTreeMap<Name, PlacementInput>>),
}

impl ControlQuery {
    /// Sends the response. Calls only the closure that the query needs.
    pub fn respond(
        self,
        overview: impl FnOnce() -> Overview,
        placement: impl FnOnce() -> BTreeMap<Name, PlacementInput>,
    ) {
        // The client may have disconnected in the meantime.
        let _ = match self {
            ControlQuery::Alive(sender) => sender.send(()).is_ok(),
            ControlQuery::Overview(sender) => sender.send(overview()).is_ok(),
            ControlQuery::Placement(sender) => sender.send(placement()).is_ok(),
        };
    }
}

/// A snapshot of the state of one maestro instance.
#[derive(Debug, Clone)]
pub struct Overview {
    /// The name of this instance among the [`Status::maestros`].
    pub me: Name,
    /// The status as this maestro instance sees it, not yet merged with that of the others.
    pub status: Status,
    /// The active cluster configuration.
    pub cluster: Arc<Cluster>,
    /// Why this maestro instance is not ready, or `None` if it is ready.
    pub unready: Option<String>,
    /// Whether this instance is not ready only because its own start is still in progress. An instance that waits for
    /// etcd or for other instances has finished its start.
    pub is_starting: bool,
    /// The other live maestro instances, each with its HTTP address, or `None` if it has none.
    pub others: Vec<(Name, Option<String>)>,
    /// For a spare, the HTTP address of the working instance, if this host can reach it.
    pub working_address: Option<String>,
    /// The losses that the instances which are not running have recorded.
    pub gaps_of_absent: Gaps,
}

/// The control loop has stopped, or did not respond in time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("maestro is stopping, or its control loop has not answered for {} s: its log may say why", QUERY_TIMEOUT.as_secs())]
pub(crate) struct ControlLoopUnavailable;

/// A handle for querying the control loop.
#[derive(Debug)]
pub(crate) struct ControlLoop {
    queries: mpsc::Sender<ControlQuery>,
    overview: TtlCache<Arc<Overview>>,
    placement: TtlCache<BTreeMap<Name, PlacementInput>>,
}

impl ControlLoop {
    pub(super) fn new(queries: mpsc::Sender<ControlQuery>) -> ControlLoop {
        ControlLoop { queries, overview: TtlCache::default(), placement: TtlCache::default() }
    }

    /// Checks that the control loop responds. The result is not cached.
    pub(crate) async fn ping(&self) -> Result<(), ControlLoopUnavailable> {
        self.query(ControlQuery::Alive).await
    }

    /// Returns the overview of this instance, cached for one second.
    pub(crate) async fn overview(&self) -> Result<Arc<Overview>, ControlLoopUnavailable> {
        self.overview_with(Freshness::Cached).await
    }

    pub(crate) async fn overview_with(&self, freshness: Freshness) -> Result<Arc<Overview>, ControlLoopUnavailable> {
        self.overview.get_with(freshness, async { self.query(ControlQuery::Overview).await.map(Arc::new) }).await
    }

    /// Returns the placement input of each group that this instance plans, cached for one second.
    pub(super) async fn placement(&self) -> Result<BTreeMap<Name, PlacementInput>, ControlLoopUnavailable> {
        self.placement.get(self.query(ControlQuery::Placement)).await
    }

    async fn query<T>(
        &self,
        make_query: impl FnOnce(oneshot::Sender<T>) -> ControlQuery,
    ) -> Result<T, ControlLoopUnavailable> {
        let (sender, response) = oneshot::channel();
        let exchange = async {
            self.queries.send(make_query(sender)).await.map_err(|_| ControlLoopUnavailable)?;
            response.await.map_err(|_| ControlLoopUnavailable)
        };
        timeout(QUERY_TIMEOUT, exchange).await.map_err(|_| ControlLoopUnavailable)?
    }
}
