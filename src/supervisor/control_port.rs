//! Waits until another process has given up the port of an aggregator that maestro is to start.

use std::time::Duration;

use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};

use crate::config::model::Daemon;
use crate::report::catalog::host::AggregatorNotSupervised;
use crate::report::{ConditionId, EventRecorder};
use crate::util::Name;

/// How long a port that was in use must stay free. Another supervisor restarts its ldmsd sooner.
const FREE_PERIOD: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_secs(2);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Clone, PartialEq)]
pub(super) struct ControlPort {
    aggregator: Name,
    host: String,
    port: u16,
}

impl ControlPort {
    pub(super) fn of(aggregator: &Daemon) -> Option<ControlPort> {
        let (host, port, _) = aggregator.address()?;
        Some(ControlPort { aggregator: aggregator.name.clone(), host: host.to_owned(), port })
    }

    pub(super) fn condition_id(&self) -> ConditionId {
        ConditionId::new(AggregatorNotSupervised::CODE, self.aggregator.as_str())
    }

    /// Returns at once if the port has not been seen in use. Otherwise raises a condition until it has stayed free.
    pub(super) async fn wait_until_free(&self, recorder: &EventRecorder) {
        let mut free_since = None;
        loop {
            if self.is_in_use().await {
                free_since = None;
                let aggregator = self.aggregator.clone();
                recorder.raise(AggregatorNotSupervised { aggregator, port: self.port, free_for: FREE_PERIOD });
            } else if recorder.condition(self.condition_id()).is_none()
                || free_since.get_or_insert_with(Instant::now).elapsed() >= FREE_PERIOD
            {
                return recorder.clear(self.condition_id());
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// A timeout counts as use, because a hung process stops accepting connections.
    async fn is_in_use(&self) -> bool {
        !matches!(timeout(CONNECT_TIMEOUT, TcpStream::connect((self.host.as_str(), self.port))).await, Ok(Err(_)))
    }
}
