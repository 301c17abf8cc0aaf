//! Limits the load that the agents of samplers cause together: first connections, read-backs and reconnection attempts.
//!
//! When thousands of samplers are changed at once, all changes are sent before any result is read back, because only
//! the changes are urgent.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};
use std::time::Duration;

use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, SemaphorePermit};
use tokio::time::timeout;

/// The limit for concurrent first connections to samplers. Responses of aggregators queue behind at most this many, and
/// a sampler's data is still in the CPU cache when the sampler responds.
const MAX_CONCURRENT_STARTUPS: usize = 128;
/// While unresponsive hosts hold all startup permits, one more agent starts without a permit at this interval.
const STARTUP_OVERFLOW_INTERVAL: Duration = Duration::from_micros(500);

const MAX_CONCURRENT_READ_BACKS: usize = 64;
/// The longest time for which a daemon that hangs can delay the read-back of other daemons.
const MAX_READ_BACK_DELAY: Duration = Duration::from_millis(500);

/// The limit for attempts to reach samplers that are down, over all agents. This rate takes half of a CPU core.
const MAX_RECONNECTS_PER_SECOND: u32 = 10_000;

/// The concurrency and rate limits that all agents share.
#[derive(Debug)]
pub struct Throttle {
    startup_permits: Arc<Semaphore>,
    /// The number of agents that wait for a startup permit.
    startup_queue_length: AtomicU32,
    down_samplers: AtomicUsize,
    /// The number of live [`PendingChangesGuard`]s.
    pending_changes: AtomicUsize,
    no_pending_changes: Notify,
    read_back_permits: Semaphore,
}

/// Counts the changes of one request as pending, from when they are queued until the daemon has responded or never
/// will.
#[derive(Debug)]
pub(super) struct PendingChangesGuard(Arc<Throttle>);

impl Drop for PendingChangesGuard {
    fn drop(&mut self) {
        if self.0.pending_changes.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.0.no_pending_changes.notify_waiters();
        }
    }
}

/// Counts a sampler as down.
#[derive(Debug)]
pub(super) struct DownSamplerGuard(Arc<Throttle>);

impl Drop for DownSamplerGuard {
    fn drop(&mut self) {
        self.0.down_samplers.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Throttle {
    pub fn new() -> Arc<Throttle> {
        Arc::new(Throttle {
            startup_permits: Arc::new(Semaphore::new(MAX_CONCURRENT_STARTUPS)),
            startup_queue_length: AtomicU32::new(0),
            down_samplers: AtomicUsize::new(0),
            pending_changes: AtomicUsize::new(0),
            no_pending_changes: Notify::new(),
            read_back_permits: Semaphore::new(MAX_CONCURRENT_READ_BACKS),
        })
    }

    /// Waits until the agent may connect to its sampler for the first time. Returns `None` if the wait timed out; the
    /// agent then connects without a permit.
    pub(super) async fn acquire_startup_permit(&self) -> Option<OwnedSemaphorePermit> {
        let position = self.startup_queue_length.fetch_add(1, Ordering::Relaxed);
        let max_wait = STARTUP_OVERFLOW_INTERVAL * position;
        let permit = timeout(max_wait, Arc::clone(&self.startup_permits).acquire_owned()).await;
        self.startup_queue_length.fetch_sub(1, Ordering::Relaxed);
        permit.ok()?.ok()
    }

    /// Counts a sampler as down until the guard is dropped.
    pub(super) fn track_down_sampler(self: &Arc<Throttle>) -> DownSamplerGuard {
        self.down_samplers.fetch_add(1, Ordering::Relaxed);
        DownSamplerGuard(Arc::clone(self))
    }

    /// Returns the minimum delay between two attempts to reach a sampler. The delay is long while a large machine is
    /// powered off.
    pub(super) fn min_reconnect_delay(&self) -> Duration {
        let down_samplers = u32::try_from(self.down_samplers.load(Ordering::Relaxed)).unwrap_or(u32::MAX);
        Duration::from_secs(1) * down_samplers / MAX_RECONNECTS_PER_SECOND
    }

    /// Postpones the read-backs (status queries after changes) of all samplers until the guard is dropped.
    pub(super) fn track_pending_changes(self: &Arc<Throttle>) -> PendingChangesGuard {
        self.pending_changes.fetch_add(1, Ordering::AcqRel);
        PendingChangesGuard(Arc::clone(self))
    }

    /// Waits until no changes are pending and few other agents are reading back. Returns `None` after
    /// [`MAX_READ_BACK_DELAY`]; the agent then reads back without a permit.
    pub(super) async fn acquire_read_back_permit(&self) -> Option<SemaphorePermit<'_>> {
        let permit = async {
            loop {
                // Registered before the check, so that no notification is missed.
                let notified = self.no_pending_changes.notified();
                if self.pending_changes.load(Ordering::Acquire) == 0 {
                    break;
                }
                notified.await;
            }
            self.read_back_permits.acquire().await.ok()
        };
        timeout(MAX_READ_BACK_DELAY, permit).await.ok().flatten()
    }
}

#[cfg(test)]
mod tests {
    use std::future::{Future, poll_fn};
    use std::pin::Pin;
    use std::task::Poll;

    use super::*;

    /// Returns the result of a future if it is ready without waiting.
    async fn poll_once<T>(mut future: Pin<&mut impl Future<Output = T>>) -> Option<T> {
        poll_fn(|context| match future.as_mut().poll(context) {
            Poll::Ready(value) => Poll::Ready(Some(value)),
            Poll::Pending => Poll::Ready(None),
        })
        .await
    }

    #[tokio::test]
    async fn read_back_waits_for_all_pending_changes() {
        let throttle = Throttle::new();
        let first = throttle.track_pending_changes();
        let second = throttle.track_pending_changes();
        let permit = throttle.acquire_read_back_permit();
        tokio::pin!(permit);
        assert!(poll_once(permit.as_mut()).await.is_none());
        drop(first);
        assert!(poll_once(permit.as_mut()).await.is_none(), "another change is pending");
        drop(second);
        assert!(poll_once(permit).await.flatten().is_some());
    }

    #[test]
    fn reconnect_delay_grows_with_the_number_of_down_samplers() {
        let throttle = Throttle::new();
        let guards: Vec<DownSamplerGuard> = (0..20_000).map(|_| throttle.track_down_sampler()).collect();
        assert_eq!(throttle.min_reconnect_delay(), Duration::from_secs(2));
        drop(guards);
        assert_eq!(throttle.min_reconnect_delay(), Duration::ZERO);
    }

    #[tokio::test]
    async fn startups_are_limited_but_not_blocked_by_unresponsive_hosts() {
        let throttle = Throttle::new();
        let mut permits = Vec::new();
        for _ in 0..MAX_CONCURRENT_STARTUPS {
            permits.extend(throttle.acquire_startup_permit().await);
        }
        assert_eq!(permits.len(), MAX_CONCURRENT_STARTUPS);
        assert!(throttle.acquire_startup_permit().await.is_none(), "the wait ends without a permit");
        permits.pop();
        assert!(throttle.acquire_startup_permit().await.is_some());
    }

    #[tokio::test]
    async fn concurrent_read_backs_are_limited() {
        let throttle = Throttle::new();
        let mut permits = Vec::new();
        for _ in 0..MAX_CONCURRENT_READ_BACKS {
            permits.extend(throttle.acquire_read_back_permit().await);
        }
        let next = throttle.acquire_read_back_permit();
        tokio::pin!(next);
        assert!(poll_once(next.as_mut()).await.is_none());
        permits.pop();
        assert!(poll_once(next).await.flatten().is_some());
    }

    #[tokio::test]
    async fn hung_daemon_delays_read_backs_only_briefly() {
        let throttle = Throttle::new();
        let _never_answered = throttle.track_pending_changes();
        assert!(throttle.acquire_read_back_permit().await.is_none(), "the wait ends without a permit");
    }
}
