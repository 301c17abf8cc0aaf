//! Carries the reports of all agents to the controller.
//!
//! Samplers and aggregators have separate capacities, so the report of an aggregator never waits for room behind those
//! of thousands of samplers. There is only one queue, because a daemon can change its role, and its reports must stay
//! in order.

use std::sync::Arc;

use futures_util::FutureExt;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

use super::Report;
use crate::util::Name;

/// The number of waiting reports of samplers, and of aggregators. Further agents wait until the controller takes them.
const CAPACITY: usize = 512;

type Entry = (Name, Report, OwnedSemaphorePermit);

/// The agents' end of the queue.
#[derive(Debug)]
pub struct ReportSender {
    entries: mpsc::UnboundedSender<Entry>,
    sampler_room: Arc<Semaphore>,
    aggregator_room: Arc<Semaphore>,
}

/// The controller's end of the queue.
#[derive(Debug)]
pub struct ReportReceiver(mpsc::UnboundedReceiver<Entry>);

pub fn report_queue() -> (Arc<ReportSender>, ReportReceiver) {
    let (entries, receiver) = mpsc::unbounded_channel();
    let room = || Arc::new(Semaphore::new(CAPACITY));
    (Arc::new(ReportSender { entries, sampler_room: room(), aggregator_room: room() }), ReportReceiver(receiver))
}

impl ReportSender {
    /// Queues a report when there is room for it. The report is dropped if the controller has stopped.
    pub(super) async fn send(&self, daemon: &Name, is_aggregator: bool, report: Report) {
        if let Some(permit) = self.reserve(is_aggregator).await {
            let _has_stopped = self.entries.send((daemon.clone(), report, permit));
        }
    }

    /// Takes as long as a sampler now waits for room.
    pub(crate) async fn wait_like_a_sampler(&self) {
        drop(self.reserve(false).await);
    }

    async fn reserve(&self, is_aggregator: bool) -> Option<OwnedSemaphorePermit> {
        let room = if is_aggregator { &self.aggregator_room } else { &self.sampler_room };
        Arc::clone(room).acquire_owned().await.ok()
    }
}

impl ReportReceiver {
    /// Waits for a report, and returns all that are waiting. Cancel safe.
    pub async fn recv_all(&mut self) -> Vec<(Name, Report)> {
        let mut entries = Vec::new();
        self.0.recv_many(&mut entries, 2 * CAPACITY).await;
        entries.into_iter().map(|(daemon, report, _)| (daemon, report)).collect()
    }

    /// Returns the reports that are waiting, if any.
    pub fn take_all(&mut self) -> Vec<(Name, Report)> {
        self.recv_all().now_or_never().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::agent::Silence;

    #[tokio::test]
    async fn aggregator_does_not_wait_for_the_room_of_samplers() {
        let (sender, mut receiver) = report_queue();
        let is_sent = |daemon: &str, is_aggregator| {
            let daemon = Name::from(daemon);
            let sending = sender.send(&daemon, is_aggregator, Report::Silence(Silence::Late));
            tokio::task::unconstrained(sending).now_or_never().is_some()
        };
        let samplers = std::iter::repeat_n("node", 10_000).take_while(|daemon| is_sent(daemon, false)).count();
        assert_eq!(samplers, CAPACITY);

        assert!(is_sent("agg", true));

        let reports = receiver.recv_all().await;
        assert_eq!((reports.len(), reports[CAPACITY].0.as_str()), (CAPACITY + 1, "agg"));
        assert!(is_sent("node", false));
    }
}
