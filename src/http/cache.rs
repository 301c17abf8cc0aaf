//! A cache for one value, which is computed at most once a second regardless of the number of callers, unless a caller
//! needs a fresh one.

use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::Instant;

const TTL: Duration = Duration::from_secs(1);

/// How recent a value must be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Freshness {
    Cached,
    /// The computation must not have begun before this time.
    Since(Instant),
}

#[derive(Debug)]
pub(super) struct TtlCache<T>(Mutex<Option<Entry<T>>>);

#[derive(Debug)]
struct Entry<T> {
    value: T,
    started: Instant,
    /// The TTL starts after the computation. Otherwise, a slow value would be recomputed for each waiting caller.
    finished: Instant,
}

impl<T> Default for TtlCache<T> {
    fn default() -> TtlCache<T> {
        TtlCache(Mutex::new(None))
    }
}

impl<T: Clone> TtlCache<T> {
    /// Returns the cached value, or computes a new one if it has expired. Concurrent callers share one computation.
    pub(super) async fn get<E>(&self, compute: impl Future<Output = Result<T, E>>) -> Result<T, E> {
        self.get_with(Freshness::Cached, compute).await
    }

    /// Like [`TtlCache::get`], but also computes a new value if the cached one is not fresh enough.
    pub(super) async fn get_with<E>(
        &self,
        freshness: Freshness,
        compute: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let mut last = self.0.lock().await;
        let is_usable = |entry: &&Entry<T>| match freshness {
            Freshness::Cached => entry.finished.elapsed() < TTL,
            Freshness::Since(time) => entry.started >= time,
        };
        if let Some(entry) = last.as_ref().filter(is_usable) {
            return Ok(entry.value.clone());
        }
        let started = Instant::now();
        let value = compute.await?;
        *last = Some(Entry { value: value.clone(), started, finished: Instant::now() });
        Ok(value)
    }
}

#[cfg(test)]
mod tests {

    use tokio::time::sleep;

    use super::*;

    #[tokio::test]
    async fn slow_value_is_computed_once_for_all_callers() {
        let cache = TtlCache::default();
        let mut times = 0;
        for _ in 0..3 {
            let slow = async {
                times += 1;
                sleep(TTL + Duration::from_millis(100)).await;
                Ok::<_, !>(())
            };
            let Ok(()) = cache.get(slow).await;
        }
        assert_eq!(times, 1);
    }
}
