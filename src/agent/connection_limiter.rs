//! Distributes the connections that the limit of open files allows.
//!
//! If the limit is lower than the number of daemons, all aggregators are connected, and as many samplers as fit. A
//! daemon without a connection is left as it is. It is not reported as down, because it may be healthy.

use std::io;
use std::sync::atomic::{AtomicI32, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

/// The budget of connections that all agents share. Only connections to samplers need a permit.
#[derive(Debug)]
pub struct ConnectionLimiter {
    max_connections: usize,
    samplers: Mutex<SamplerBudget>,
    permit_available: Notify,
    /// The number of live [`WaitingGuard`]s.
    waiting_agents: AtomicUsize,
    /// The errno of the last connection that failed for lack of local resources. Reset to 0 when no agent waits.
    shortage_errno: AtomicI32,
}

#[derive(Debug)]
struct SamplerBudget {
    /// The connections that are not reserved for aggregators.
    limit: usize,
    in_use: usize,
}

/// The right to hold one connection to a sampler. Dropping the permit releases it.
#[derive(Debug)]
pub(super) struct ConnectionPermit(Arc<ConnectionLimiter>);

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        self.0.lock_samplers().in_use -= 1;
        self.0.permit_available.notify_one();
    }
}

/// Counts an agent as waiting for resources on this host.
#[derive(Debug)]
pub(super) struct WaitingGuard(Arc<ConnectionLimiter>);

impl Drop for WaitingGuard {
    fn drop(&mut self) {
        if self.0.waiting_agents.fetch_sub(1, Ordering::Relaxed) == 1 {
            self.0.shortage_errno.store(0, Ordering::Relaxed);
        }
    }
}

impl ConnectionLimiter {
    pub fn new(max_connections: usize) -> Arc<ConnectionLimiter> {
        Arc::new(ConnectionLimiter {
            max_connections,
            samplers: Mutex::new(SamplerBudget { limit: max_connections, in_use: 0 }),
            permit_available: Notify::new(),
            waiting_agents: AtomicUsize::new(0),
            shortage_errno: AtomicI32::new(0),
        })
    }

    /// Reserves one connection for each aggregator, connected or not. Samplers that are connected stay connected.
    pub(crate) fn reserve_for_aggregators(&self, aggregators: usize) {
        self.lock_samplers().limit = self.max_connections.saturating_sub(aggregators);
        self.permit_available.notify_one();
    }

    /// Returns the number of agents that cannot connect because of the limit or a shortage on this host.
    pub(crate) fn waiting_agents(&self) -> usize {
        self.waiting_agents.load(Ordering::Relaxed)
    }

    /// Returns the error with which this host refuses connections that are within the limit, if it does.
    pub(crate) fn shortage(&self) -> Option<io::Error> {
        let errno = self.shortage_errno.load(Ordering::Relaxed);
        (errno != 0).then(|| io::Error::from_raw_os_error(errno))
    }

    /// Waits until the limit allows another connection to a sampler.
    pub(super) async fn acquire(self: &Arc<ConnectionLimiter>) -> ConnectionPermit {
        let mut waiting = None;
        loop {
            if let Some(permit) = self.try_acquire() {
                return permit;
            }
            if waiting.is_none() {
                waiting = Some(self.track_waiting());
            }
            self.permit_available.notified().await;
        }
    }

    /// Records that a connection failed with `errno` for lack of local resources. The agent counts as waiting until the
    /// guard is dropped.
    pub(super) fn record_shortage(self: &Arc<ConnectionLimiter>, errno: i32) -> WaitingGuard {
        self.shortage_errno.store(errno, Ordering::Relaxed);
        self.track_waiting()
    }

    fn track_waiting(self: &Arc<ConnectionLimiter>) -> WaitingGuard {
        self.waiting_agents.fetch_add(1, Ordering::Relaxed);
        WaitingGuard(Arc::clone(self))
    }

    fn try_acquire(self: &Arc<ConnectionLimiter>) -> Option<ConnectionPermit> {
        let mut samplers = self.lock_samplers();
        if samplers.in_use >= samplers.limit {
            return None;
        }
        samplers.in_use += 1;
        let has_more = samplers.in_use < samplers.limit;
        drop(samplers);
        // Permits that become available at the same moment wake only one agent, so each agent wakes the next.
        if has_more {
            self.permit_available.notify_one();
        }
        Some(ConnectionPermit(Arc::clone(self)))
    }

    fn lock_samplers(&self) -> MutexGuard<'_, SamplerBudget> {
        // A poisoned lock is harmless, because no update can panic halfway.
        self.samplers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::task::JoinHandle;
    use tokio::time::timeout;

    use super::*;

    const TEST_TIMEOUT: Duration = Duration::from_secs(30);

    fn spawn_acquire(limiter: &Arc<ConnectionLimiter>) -> JoinHandle<ConnectionPermit> {
        let limiter = Arc::clone(limiter);
        tokio::spawn(async move { limiter.acquire().await })
    }

    async fn until_waiting(limiter: &ConnectionLimiter, agents: usize) {
        let waiting = async {
            while limiter.waiting_agents() < agents {
                tokio::task::yield_now().await;
            }
        };
        timeout(TEST_TIMEOUT, waiting).await.unwrap();
    }

    #[tokio::test]
    async fn samplers_get_the_connections_that_aggregators_leave() {
        let limiter = ConnectionLimiter::new(5);
        limiter.reserve_for_aggregators(3);
        let first = limiter.acquire().await;
        let _second = limiter.acquire().await;
        let third = spawn_acquire(&limiter);
        until_waiting(&limiter, 1).await;
        assert!(!third.is_finished());
        drop(first);
        let _third = timeout(TEST_TIMEOUT, third).await.unwrap().unwrap();
        assert_eq!(limiter.waiting_agents(), 0);
    }

    #[tokio::test]
    async fn all_waiting_agents_wake_when_many_permits_become_available_at_once() {
        let limiter = ConnectionLimiter::new(100);
        limiter.reserve_for_aggregators(100);
        let agents: Vec<_> = (0..100).map(|_| spawn_acquire(&limiter)).collect();
        until_waiting(&limiter, 100).await;
        limiter.reserve_for_aggregators(0);
        let mut permits = Vec::new();
        for agent in agents {
            permits.push(timeout(TEST_TIMEOUT, agent).await.unwrap().unwrap());
        }
    }
}
